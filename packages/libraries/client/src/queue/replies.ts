/**
 * Waits for replies in a reply topic that all requesters share (docs/protocols/calls.md). The correlation ids of one
 * instance have a common prefix, by which the leaders filter the topic. Older leaders send all replies.
 *
 * Invariants:
 *   REP1  once a request is `ready`, no reply that is written later is missed: only the partitions known at the start
 *         are read from their ends, and all others, including those of a recreated topic, from their beginnings
 *   REP2  a request that has ended leaves nothing behind, and reading stops when no request has waited for a while
 */
import { deferred, every, sleep } from '@barnabas/common';
import type { Deferred, Timer } from '@barnabas/common';
import {
  BarnabasError,
  REQUEST_HEADERS,
  decodeRecords,
  splitBatches,
  toBarnabasError,
  v1,
  validateBatch,
} from '@barnabas/protocol';
import { backoffMs } from '../cluster/backoff.js';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import type { TopicMetadata } from '../cluster/cluster-view.js';
import { FetchSession } from '../fetch/fetch-session.js';
import type { FetchSubscription } from '../fetch/fetch-session.js';
import { listOffsets } from '../offsets/list-offsets.js';
import type { ConsumerRecord } from '../records/records.js';
import { headerOf } from './queue-records.js';

/** Options of `Replies`. */
export interface RepliesOptions {
  /** Create the reply topic if it is missing and the cluster allows it. Default true. */
  readonly allowAutoTopicCreation?: boolean;
  /** Called when reading has stopped and no request waits. The next request starts it again. */
  readonly onIdle?: () => void;
  /**
   * Receive only the reply to this request of another requester, which may have been written already. It follows these
   * offsets by partition, and other partitions are read from their beginnings.
   */
  readonly earlier?: { readonly correlationId: string; readonly offsets: ReadonlyMap<number, number> };
}

/** A request that waits for its reply. */
export interface ExpectedReply {
  /** The value of the request's correlation id header. */
  readonly correlationId: string;
  /** Unless undefined, await this before writing the request. It rejects if the request ends first. */
  readonly ready: Promise<void> | undefined;
  /** The reply, which may report a failure in its headers. Its rejection need not be handled. */
  readonly reply: Promise<ConsumerRecord>;
  /** Stops waiting, and rejects `ready` and `reply` with the reason. Has no effect once the request has ended. */
  readonly cancel: (reason: unknown) => void;
}

interface Waiting {
  readonly reply: Deferred<ConsumerRecord>;
  readonly timer: Timer | undefined;
  ready: Deferred<void> | undefined;
}

/** The state from the first request until reading stops. */
interface Reading {
  readonly session: FetchSession;
  readonly subscriptions: Map<number, FetchSubscription>;
  readonly stopped: AbortController;
  readonly idleTimer: Timer;
  readonly stopListening: () => void;
  /** The topic that is being read; undefined until the first positions are known. */
  topicId: string | undefined;
  isLookingUp: boolean;
  /** Why the last lookup failed. */
  obstacle: BarnabasError | undefined;
}

const IDLE_MS = 30_000;
const FETCH = {
  windowBytes: 8 * 1024 * 1024,
  isWindowPerNode: true,
  maxBytes: 1024 * 1024,
  minBytes: 1,
  maxWaitMs: 500,
  isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED,
};
const ignore = (): void => undefined;

/** Receives the replies to one requester's requests. */
export class Replies {
  readonly #waiting = new Map<string, Waiting>();
  readonly #prefix: string;
  #count = 0;
  #lookupTimeoutMs = 0;
  #reading: Reading | undefined;
  #closed: BarnabasError | undefined;

  /** Reads nothing until the first request. */
  constructor(
    private readonly router: ClusterRouter,
    /** The reply topic. */
    readonly topic: string,
    private readonly options: RepliesOptions = {},
  ) {
    const { random } = router.environment;
    this.#prefix =
      options.earlier?.correlationId ??
      `${Array.from({ length: 3 }, () => random.below(2 ** 32).toString(36)).join('-')}.`;
  }

  /**
   * Registers a request. It fails with REQUEST_TIMED_OUT after `timeoutMs`; without that, the caller must cancel it.
   * `explain` returns the likely cause of a timeout while the reply topic is readable.
   */
  expect(timeoutMs?: number, explain?: () => string): ExpectedReply {
    if (this.#closed !== undefined) throw this.#closed;
    const { environment, options } = this.router;
    const correlationId = this.options.earlier?.correlationId ?? this.#prefix + (this.#count++).toString(36);
    const cancel = (reason: unknown): void => this.#fail(correlationId, reason);
    const timer =
      timeoutMs === undefined
        ? undefined
        : environment.timers.after(timeoutMs, () => cancel(this.#timedOut(timeoutMs, explain)));
    const waiting: Waiting = { reply: deferred(), timer, ready: undefined };
    waiting.reply.promise.catch(ignore);
    this.#waiting.set(correlationId, waiting);
    this.#lookupTimeoutMs = Math.min(timeoutMs ?? Infinity, options.requestTimeoutMs);
    const reading = (this.#reading ??= this.#start());
    if (reading.topicId === undefined || this.router.view.topic(this.topic) === undefined) {
      waiting.ready = deferred();
      waiting.ready.promise.catch(ignore);
      void this.#follow(reading);
    }
    return { correlationId, ready: waiting.ready?.promise, reply: waiting.reply.promise, cancel };
  }

  /** Fails the waiting requests and all later ones. */
  close(error = new BarnabasError('INVALID_REQUEST', 'The client is closed')): void {
    this.#closed = error;
    this.#stop(error);
  }

  #start(): Reading {
    const headerPrefix = { key: REQUEST_HEADERS.correlationId, value: Buffer.from(this.#prefix) };
    let lastCount = -1;
    const reading: Reading = {
      session: new FetchSession(this.router, { ...FETCH, filter: { headers: [], headerPrefix } }),
      subscriptions: new Map(),
      stopped: new AbortController(),
      idleTimer: every(this.router.environment.timers, IDLE_MS, () => {
        if (this.#waiting.size === 0 && lastCount === this.#count) this.#stop(undefined);
        lastCount = this.#count;
      }),
      stopListening: this.router.onChange(() => void this.#follow(reading)),
      topicId: undefined,
      isLookingUp: false,
      obstacle: undefined,
    };
    return reading;
  }

  #stop(error: BarnabasError | undefined): void {
    const reading = this.#reading;
    if (reading === undefined) return;
    this.#reading = undefined;
    reading.stopped.abort();
    reading.idleTimer.cancel();
    reading.stopListening();
    reading.session.close();
    for (const correlationId of this.#waiting.keys()) this.#fail(correlationId, error);
    this.options.onIdle?.();
  }

  #take(correlationId: string): Waiting | undefined {
    const waiting = this.#waiting.get(correlationId);
    this.#waiting.delete(correlationId);
    waiting?.timer?.cancel();
    return waiting;
  }

  #fail(correlationId: string, reason: unknown): void {
    const waiting = this.#take(correlationId);
    waiting?.ready?.reject(reason as Error);
    waiting?.reply.reject(reason as Error);
  }

  /** The partitions that have a leader and are not being read. */
  #unread({ topicId, subscriptions }: Reading, topic: TopicMetadata): number[] {
    return topic.partitions
      .filter(({ partition, leader }) => leader >= 0 && (topicId !== topic.topicId || !subscriptions.has(partition)))
      .map(({ partition }) => partition);
  }

  /** Subscribes to partitions until all are being read. */
  async #follow(reading: Reading): Promise<void> {
    if (reading.isLookingUp) return;
    reading.isLookingUp = true;
    const { environment, options, view } = this.router;
    const policy = { baseMs: options.retryBackoffMs, maxMs: options.retryBackoffMaxMs };
    for (let failures = 0; this.#reading === reading; ) {
      const topic = view.topic(this.topic);
      if (topic !== undefined && this.#unread(reading, topic).length === 0) break;
      try {
        if (this.#waiting.size === 0) this.#stop(undefined);
        else await this.#subscribe(reading);
        reading.obstacle = undefined;
      } catch (thrown) {
        const error = toBarnabasError(thrown);
        if (this.#reading !== reading) break;
        if (!error.retriable || this.router.isClosed) this.#stop(error);
        if (reading.obstacle?.errorName !== 'UNKNOWN_TOPIC_OR_PARTITION') reading.obstacle = error;
        await sleep(environment.timers, backoffMs(policy, ++failures, environment.random), reading.stopped.signal);
      }
    }
    reading.isLookingUp = false;
    if (this.#reading === reading && reading.topicId !== undefined) this.#markReady();
  }

  async #subscribe(reading: Reading): Promise<void> {
    const { router, topic } = this;
    const { allowAutoTopicCreation = true, earlier } = this.options;
    const timeoutMs = this.#lookupTimeoutMs;
    const metadata = await router.view.ensureTopic(topic, { timeoutMs, allowAutoTopicCreation });
    const { topicId } = metadata;
    const known = reading.topicId === undefined ? earlier?.offsets : undefined;
    const spec = reading.topicId === undefined && earlier === undefined ? ('latest' as const) : ('earliest' as const);
    const queries = this.#unread(reading, metadata).map((partition) => ({ topic, topicId, partition, spec }));
    if (this.#reading !== reading) return;
    const starts = await listOffsets(router, queries, { isolationLevel: FETCH.isolationLevel, timeoutMs });
    if (this.#reading !== reading) return;
    if (reading.topicId !== topicId) {
      for (const subscription of reading.subscriptions.values()) subscription.close();
      reading.subscriptions.clear();
    }
    reading.topicId = topicId;
    for (const { partition, offset } of starts)
      this.#read(reading, partition, Math.max(offset, known?.get(partition) ?? 0));
    this.#markReady();
  }

  #markReady(): void {
    for (const waiting of this.#waiting.values()) {
      waiting.ready?.resolve();
      waiting.ready = undefined;
    }
  }

  #read(reading: Reading, partition: number, offset: number): void {
    const subscription = reading.session.subscribe(
      { topic: this.topic, topicId: reading.topicId, partition },
      { offset },
      {
        onData: (data) => {
          this.#receive(partition, data.batches);
          data.release();
        },
        onError: (error) => {
          reading.subscriptions.delete(partition);
          const divergingOffset = error.facts?.['divergingOffset'];
          if (typeof divergingOffset === 'number' && divergingOffset < subscription.nextOffset) {
            this.#read(reading, partition, divergingOffset);
          } else if (error.errorName === 'OFFSET_OUT_OF_RANGE') void this.#follow(reading);
          else this.#stop(error);
        },
      },
    );
    reading.subscriptions.set(partition, subscription);
  }

  #receive(partition: number, batches: Buffer): void {
    const { topic } = this;
    for (const { header, bytes } of splitBatches(batches)) {
      if (header.isControl || header.recordCount === 0 || this.#waiting.size === 0) continue;
      try {
        validateBatch(bytes);
        for (const record of decodeRecords(bytes) as unknown as ConsumerRecord[]) {
          const { offset, timestamp, key, value, headers } = record;
          const waiting = this.#take(headerOf(record, REQUEST_HEADERS.correlationId) ?? '');
          waiting?.reply.resolve({ topic, partition, offset, timestamp, key, value, headers });
        }
      } catch (error) {
        this.router.environment.logger.warn(`Skipped an unreadable batch in reply topic ${topic}`, {
          partition,
          offset: header.baseOffset,
          error,
          action: 'check the workers that write to the topic; the requests that the batch answers time out',
        });
      }
    }
  }

  #timedOut(timeoutMs: number, explain: (() => string) | undefined): BarnabasError {
    const obstacle = this.#reading?.obstacle;
    if (obstacle?.errorName === 'UNKNOWN_TOPIC_OR_PARTITION') return obstacle;
    const cause = obstacle === undefined ? explain?.() : `Cannot read topic ${this.topic}: ${obstacle.message}`;
    return noReply(timeoutMs, cause);
  }
}

export function noReply(timeoutMs: number, cause: string | undefined): BarnabasError {
  const problem = `No reply was received within ${timeoutMs} ms`;
  return new BarnabasError('REQUEST_TIMED_OUT', cause === undefined ? problem : `${problem}. ${cause}`);
}
