/** Both ends of a request: the caller's call, and the worker's reply (docs/protocols/calls.md). */
import { messageOf, sleep } from '@barnabas/common';
import {
  BarnabasError,
  LIBRARY_FAILURES,
  REPLY_HEADERS,
  REQUEST_FAILURES,
  REQUEST_HEADERS,
  replyTopicOf,
  toBarnabasError,
} from '@barnabas/protocol';
import { countdown } from '../cluster/backoff.js';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import type { ConsumerRecord, ProducerRecord } from '../records/records.js';
import { RequestFailedError } from './queue-errors.js';
import { QUEUE_HEADERS, headerList, headerOf, toProducerRecord } from './queue-records.js';
import type { QueueMessage } from './queue-records.js';
import type { Operation, QueueResources } from './queue-resources.js';
import { noReply } from './replies.js';

interface Destination {
  readonly topic: string;
  readonly groupId: string;
  readonly allowAutoCreateTopics: boolean;
}

interface CallOptions {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
  readonly requireWorker?: boolean;
}

const REQUEST_MS = 30_000;
const WORKER_RETRY_MS = 100;
/** A caller creates its reply topic before it sends. One that stays unknown for this long has no reader. */
const MISSING_TOPIC_MS = 5_000;
const MAX_MESSAGE_LENGTH = 1_000;
/** A handler may forward the headers of the request that it is serving, or of a reply. */
const OWN_HEADERS: ReadonlySet<string> = new Set([
  REQUEST_HEADERS.replyTo,
  REQUEST_HEADERS.correlationId,
  REQUEST_HEADERS.acceptsFailure,
  REPLY_HEADERS.failureCode,
  REPLY_HEADERS.failureMessage,
  QUEUE_HEADERS.expiresAt,
]);
const GIVEN_UP = new BarnabasError(
  'REQUEST_TIMED_OUT',
  'The caller stopped waiting before the request was acknowledged',
);

export function startRequest(
  resources: QueueResources,
  queue: Destination,
  message: QueueMessage,
  { timeoutMs = REQUEST_MS, signal, requireWorker = false }: CallOptions,
): Operation<ConsumerRecord> {
  // The timeout is also the request's expiry, unless it has its own.
  const isUnlimited = timeoutMs === Infinity && message.expiresInMs !== undefined;
  if (!Number.isFinite(timeoutMs) && !isUnlimited) {
    throw new BarnabasError('INVALID_REQUEST', `timeoutMs must be a finite number, not ${String(timeoutMs)}`);
  }
  signal?.throwIfAborted();
  const { router, time } = resources;
  const { topic } = queue;
  const given = headerList(message.headers).filter(({ key }) => !OWN_HEADERS.has(key));
  const remainingMs = countdown(router.environment.clock, timeoutMs);
  const replies = resources.replies(replyTopicOf(topic));
  let isStored = false;
  const explain = (): string =>
    isStored
      ? adviceOnWorkers(topic)
      : `The request was not acknowledged. Check that the cluster is reachable, and that topic ${topic} exists.`;
  const { correlationId, ready, reply, cancel } = replies.expect(
    isUnlimited ? undefined : Math.max(0, timeoutMs),
    explain,
  );
  let isWaiting = true;
  let deadlineMs = Infinity;

  const checkWorker = async (): Promise<void> => {
    while (isWaiting) {
      try {
        if (await resources.workers.has(queue.groupId, topic, remainingMs())) return;
      } catch (error) {
        if (!toBarnabasError(error).retriable) throw error;
        await sleep(router.environment.timers, WORKER_RETRY_MS);
        continue;
      }
      throw new RequestFailedError(
        topic,
        LIBRARY_FAILURES.noWorker,
        `no worker of group ${queue.groupId} is connected`,
      );
    }
  };
  const build = (): ProducerRecord => {
    const headers = [
      ...given,
      { key: REQUEST_HEADERS.replyTo, value: replies.topic },
      { key: REQUEST_HEADERS.correlationId, value: correlationId },
      { key: REQUEST_HEADERS.acceptsFailure, value: '1' },
    ];
    const [nowMs, leftMs] = [time.now(), remainingMs()];
    deadlineMs = Math.floor(nowMs + leftMs);
    return toProducerRecord(topic, { ...message, expiresInMs: message.expiresInMs ?? leftMs, headers }, nowMs);
  };
  const prepared = Promise.all([ready, time.ready(true), requireWorker && checkWorker()]);
  const sending = resources.send(prepared, build, queue.allowAutoCreateTopics);
  sending.result.then(() => (isStored = true), cancel);

  const giveUp = (reason: unknown): void => {
    cancel(reason);
    sending.cancel(GIVEN_UP);
  };
  const onAbort = (): void => giveUp(signal?.reason);
  signal?.addEventListener('abort', onAbort);
  const finish = async (): Promise<ConsumerRecord> => {
    try {
      return checkReply(topic, await reply, deadlineMs, timeoutMs);
    } catch (error) {
      sending.cancel(GIVEN_UP);
      throw error;
    } finally {
      isWaiting = false;
      signal?.removeEventListener('abort', onAbort);
    }
  };
  return { result: finish(), cancel: giveUp };
}

function adviceOnWorkers(topic: string): string {
  return `Check that queue ${topic} is not paused, that its workers are running, and that their handler returns a reply.`;
}

function checkReply(topic: string, reply: ConsumerRecord, deadlineMs: number, timeoutMs: number): ConsumerRecord {
  const code = headerOf(reply, REPLY_HEADERS.failureCode);
  if (code === undefined) return reply;
  // The coordinator has noticed the deadline just before the caller's own timer.
  if (code === REQUEST_FAILURES.expired && reply.timestamp >= deadlineMs) {
    throw noReply(timeoutMs, adviceOnWorkers(topic));
  }
  throw new RequestFailedError(topic, code, headerOf(reply, REPLY_HEADERS.failureMessage) ?? '', reply);
}

/** Sends a handler's result if the record is a request. Never rejects, because the handler must not run again. */
export async function sendReply(
  router: ClusterRouter,
  allowAutoTopicCreation: boolean,
  request: ConsumerRecord,
  result: unknown,
  send: (reply: ProducerRecord) => Promise<unknown>,
): Promise<void> {
  const topic = headerOf(request, REQUEST_HEADERS.replyTo);
  if (topic === undefined || isRecordMetadata(result)) return;
  const id = request.headers.find(({ key }) => key === REQUEST_HEADERS.correlationId)?.value ?? '';
  const headers = { [REQUEST_HEADERS.correlationId]: id };
  const warn = (error: unknown): void =>
    router.environment.logger.warn(`Cannot reply to a request of queue ${request.topic}`, {
      partition: request.partition,
      offset: request.offset,
      error,
      action: 'check the result and the reply topic; the record is accepted, because its handler succeeded',
    });
  try {
    if (router.view.topic(topic) === undefined) await checkExists(router, topic, allowAutoTopicCreation);
    if (result !== null && typeof result !== 'string' && !(result instanceof Uint8Array)) {
      throw new BarnabasError(
        'INVALID_RECORD',
        `The handler's result is of type ${typeof result}. Return a string or bytes.`,
      );
    }
    await send({ topic, value: result, headers });
  } catch (error) {
    warn(error);
    // After a timeout the reply may have been written, and another record would fare no better.
    if (toBarnabasError(error).retriable || headerOf(request, REQUEST_HEADERS.acceptsFailure) === undefined) return;
    const failure = {
      [REPLY_HEADERS.failureCode]: LIBRARY_FAILURES.replyNotSent,
      [REPLY_HEADERS.failureMessage]: messageOf(error).slice(0, MAX_MESSAGE_LENGTH),
    };
    try {
      await send({ topic, value: null, headers: { ...headers, ...failure } });
    } catch {
      // The warning above has the cause.
    }
  }
}

/** Throws if the cluster reports that the topic does not exist. The producer deals with all other errors. */
async function checkExists({ view }: ClusterRouter, topic: string, allowAutoTopicCreation: boolean): Promise<void> {
  try {
    await view.ensureTopic(topic, { timeoutMs: MISSING_TOPIC_MS, allowAutoTopicCreation });
  } catch (error) {
    if (toBarnabasError(error).errorName === 'UNKNOWN_TOPIC_OR_PARTITION') throw error;
  }
}

/** A handler that returns the result of `send` has forwarded the request, or has replied itself. */
function isRecordMetadata(result: unknown): boolean {
  if (typeof result !== 'object' || result === null) return false;
  return 'topic' in result && 'partition' in result && 'offset' in result && !('value' in result);
}
