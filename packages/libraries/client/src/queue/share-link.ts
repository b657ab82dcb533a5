/**
 * A consumer's stream to its share group, reopened whenever it breaks. Acknowledgements made within a millisecond are
 * batched.
 *
 * When a stream breaks, the outcome of an in-flight ACCEPT is unknown. It is resent on the next stream, and the
 * coordinator applies it unless another consumer holds the record by then. Other acknowledgements fail with the
 * stream's error.
 *
 * Behind a proxy that limits the total size of a stream, the stream is drained and closed before that limit, so that no
 * record is delivered twice. The next one is opened only then: two streams would exceed the consumer's concurrency.
 */
import { deferred, sleep } from '@barnabas/common';
import type { Deferred, Timer } from '@barnabas/common';
import { BarnabasError, errorFromProto, toBarnabasError, v1 } from '@barnabas/protocol';
import type { CallOptions, Channel, MessageStream } from '@barnabas/rpc';
import { backoffMs, countdown } from '../cluster/backoff.js';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import type { TopicPartition } from '../records/records.js';

type Stream = MessageStream<v1.ShareConsumeResponse, v1.ShareConsumeRequest>;

export interface ShareLinkOptions {
  readonly start: v1.ShareStart;
  /** Topics that must exist before the stream opens. */
  readonly topics: readonly string[];
  readonly allowAutoTopicCreation: boolean;
  readonly onRecords: (records: readonly v1.SharedRecord[]) => void;
  /**
   * The record will not be delivered again. It may already have been redelivered if the acknowledgement was first sent
   * on a stream that broke.
   */
  readonly onDone: (record: TopicPartition & { readonly offset: number }) => void;
  /** The stream broke, so unacknowledged records are now available to other consumers. */
  readonly onBroken: () => void;
  /** The link has failed permanently. */
  readonly onFailed: (error: BarnabasError) => void;
}

export interface LinkAcknowledgement extends TopicPartition {
  readonly offset: number;
  readonly type: v1.AcknowledgeType;
  readonly reason: string;
  readonly retryDelayMs?: number | undefined;
  readonly failureCode?: string | undefined;
}

interface Batch {
  readonly request: v1.ShareAcknowledge;
  readonly pendingResponses: Map<number, Deferred<void>>;
}

/**
 * A stream is drained when a proxy allows fewer bytes than this, which leaves enough to acknowledge the held records.
 */
const DRAIN_BELOW_BYTES = 384 * 1024;

export class ShareLink {
  /** The record lock duration; 0 until the stream has started. */
  lockDurationMs = 0;
  #stream: Stream | undefined;
  #isClosed = false;
  readonly #closed = deferred<void>();
  #nextId = 1;
  #acceptsMore = false;
  #acceptsControls = false;
  #hasWarnedOfDelays = false;
  readonly #sent = new Map<number, Batch>();
  #waiting: Batch[] = [];
  #isFlushDue = false;
  /** The number of unacknowledged records received on this stream. */
  #held = 0;
  /** The member id of the previous stream, which the next stream replaces. */
  #memberId: string | undefined;
  /** Runs while the stream is drained, and ends it if the held records are neither acknowledged nor renewed. */
  #drainTimer: Timer | undefined;

  constructor(
    private readonly router: ClusterRouter,
    private readonly options: ShareLinkOptions,
  ) {
    void this.#run();
  }

  acknowledge(acknowledgement: LinkAcknowledgement): Promise<void> {
    const { topic, partition, offset, type, reason, retryDelayMs, failureCode } = acknowledgement;
    if (this.#isClosed) return Promise.reject(closedError());
    if (retryDelayMs !== undefined && !this.#acceptsControls) this.#warnOfDelays();
    let batch = this.#waiting.find(({ request, pendingResponses }) => {
      const isSamePartition = request.partition === partition && request.topic === topic;
      const isSameEnd =
        request.type === type &&
        request.reason === reason &&
        request.retryDelayMs === retryDelayMs &&
        request.failureCode === failureCode;
      // Only one delivery of a record can be accepted, and the coordinator decides which. If two shared a response:
      //   1. The record's lock expires, or the coordinator moves, and the record is redelivered to the same consumer.
      //   2. Both handlers return within a millisecond, or while the stream is broken.
      //   3. The coordinator accepts the record once, but both handlers are told that they succeeded.
      return isSamePartition && isSameEnd && (type === v1.AcknowledgeType.RENEW || !pendingResponses.has(offset));
    });
    if (batch === undefined) {
      const request = {
        correlationId: this.#nextId++,
        topic,
        partition,
        offsets: [],
        type,
        reason,
        retryDelayMs,
        failureCode,
      };
      batch = { request, pendingResponses: new Map() };
      this.#waiting.push(batch);
    }
    let response = batch.pendingResponses.get(offset);
    if (response === undefined) {
      response = deferred<void>();
      batch.pendingResponses.set(offset, response);
      batch.request.offsets.push(offset);
      if (type !== v1.AcknowledgeType.RENEW) this.#held -= 1;
    }
    // If no records are held, send now: the coordinator delivers more as soon as it receives the acknowledgements.
    if (this.#held <= 0) this.#flush();
    else this.#flushSoon();
    return response.promise;
  }

  #warnOfDelays(): void {
    if (this.#hasWarnedOfDelays) return;
    this.#hasWarnedOfDelays = true;
    this.router.environment.logger.warn("The cluster does not support retry delays, so the group's backoff applies", {
      groupId: this.options.start.groupId,
      action: 'upgrade the cluster',
    });
  }

  /** Waits for pending acknowledgements or the timeout, then returns the remaining records. */
  async close(timeoutMs: number): Promise<void> {
    if (this.#isClosed) return;
    const responses = [...this.#waiting, ...this.#sent.values()].flatMap((batch) => [
      ...batch.pendingResponses.values(),
    ]);
    const responded = Promise.allSettled(responses.map(({ promise }) => promise));
    const { clock, timers } = this.router.environment;
    const remainingMs = countdown(clock, timeoutMs);
    this.#flush();
    if (responses.length > 0) await Promise.race([responded, sleep(timers, timeoutMs)]);
    this.#isClosed = true;
    this.#drainTimer?.cancel();
    this.#rejectAll(closedError());
    this.#closed.resolve();
    if (this.#stream !== undefined) await this.#leave(this.#stream, remainingMs());
  }

  /** Closes the stream gracefully, so that the records still held do not count as delivered. */
  async #leave(stream: Stream, timeoutMs: number): Promise<void> {
    stream.end();
    // An unresponsive coordinator must not block the client.
    const timer = this.router.environment.timers.after(timeoutMs, () => stream.cancel());
    await this.#ended;
    timer.cancel();
  }

  #ended: Promise<void> = Promise.resolve();

  async #run(): Promise<void> {
    const { environment, options } = this.router;
    const policy = { baseMs: options.retryBackoffMs, maxMs: options.retryBackoffMaxMs };
    for (let failures = 0; !this.#isClosed; failures++) {
      const endSignal = deferred<BarnabasError | undefined>();
      this.#ended = endSignal.promise.then(() => undefined);
      try {
        await this.#ensureTopics();
        this.#stream = await this.router.callAnyNode((channel, call) => this.#open(channel, call, endSignal));
        failures = 0;
        if (this.#isClosed) await this.#leave(this.#stream, options.requestTimeoutMs);
        this.#flush();
        const error = await endSignal.promise;
        if (error !== undefined && !error.retriable) throw error;
        if (error === undefined && this.#drainTimer !== undefined) {
          this.#onStreamBroken();
          continue;
        }
      } catch (thrown) {
        const error = toBarnabasError(thrown);
        if (this.#isClosed) return;
        if (!error.retriable || error.errorName === 'UNKNOWN_TOPIC_OR_PARTITION') {
          this.#isClosed = true;
          this.#rejectAll(error);
          this.options.onFailed(error);
          return;
        }
      }
      this.#onStreamBroken();
      await Promise.race([
        sleep(environment.timers, backoffMs(policy, failures + 1, environment.random)),
        this.#closed.promise,
      ]);
    }
  }

  async #ensureTopics(): Promise<void> {
    const { allowAutoTopicCreation, topics } = this.options;
    const { requestTimeoutMs: timeoutMs } = this.router.options;
    await Promise.all(
      topics.map((topic) => this.router.view.ensureTopic(topic, { timeoutMs, allowAutoTopicCreation })),
    );
  }

  /** Resolves once the consumer has joined the group. */
  #open(
    channel: Channel,
    { timeoutMs = 30_000 }: CallOptions,
    ended: Deferred<BarnabasError | undefined>,
  ): Promise<Stream> {
    const started = deferred<Stream>();
    const stream = channel.client(v1.ShareServiceDefinition).shareConsume();
    let isStarted = false;
    let isUnsupported = false;
    const timer = this.router.environment.timers.after(timeoutMs, () => {
      started.reject(
        new BarnabasError('REQUEST_TIMED_OUT', `The share group coordinator did not respond within ${timeoutMs} ms`),
      );
      stream.cancel();
    });
    stream.handle({
      onMessage: ({ response }) => {
        if (isUnsupported) return;
        if (response?.$case === 'started') {
          this.#acceptsControls = response.started.acceptsControls === true;
          const { filter, maxRecordsPerSecond } = this.options.start.settings ?? {};
          isUnsupported = !this.#acceptsControls && (filter ?? maxRecordsPerSecond) !== undefined;
          // A graceful end returns the records that are in flight without counting a delivery.
          if (isUnsupported) return stream.end();
          this.lockDurationMs = response.started.recordLockDurationMs;
          this.#memberId = response.started.memberId;
          this.#acceptsMore = response.started.acceptsMore === true;
          isStarted = true;
          timer.cancel();
          started.resolve(stream);
        } else if (response?.$case === 'records') {
          // The stream has been closed for renewal. These records are returned and do not count as delivered.
          if (this.#drainTimer !== undefined && this.#stream === undefined) return;
          this.#held += response.records.records.length;
          this.options.onRecords(response.records.records);
        } else if (response?.$case === 'acknowledged') {
          this.#onResponse(response.acknowledged);
          for (const result of response.acknowledged.more?.results ?? []) this.#onResponse(result);
        }
      },
      onClose: (error) => {
        timer.cancel();
        if (isStarted) ended.resolve(error);
        else if (isUnsupported) started.reject(unsupportedError());
        else
          started.reject(
            error ?? new BarnabasError('NETWORK_EXCEPTION', 'The share group coordinator closed the stream'),
          );
      },
    });
    stream.write({ request: { $case: 'start', start: { ...this.options.start, replacesMemberId: this.#memberId } } });
    return started.promise;
  }

  #onStreamBroken(): void {
    this.#stream = undefined;
    this.#held = 0;
    this.#drainTimer?.cancel();
    this.#drainTimer = undefined;
    this.options.onBroken();
    const error = new BarnabasError('NETWORK_EXCEPTION', 'The stream was interrupted. The record may be redelivered.');
    const sent = [...this.#sent.values()];
    this.#sent.clear();
    for (const batch of sent) {
      if (batch.request.type === v1.AcknowledgeType.ACCEPT) this.#waiting.push(batch);
      else for (const response of batch.pendingResponses.values()) response.reject(error);
    }
  }

  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    // Batch everything acknowledged by then into one message and one coordinator write.
    this.router.environment.timers.after(0, () => {
      this.#isFlushDue = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#stream === undefined) return;
    const batches = this.#waiting;
    this.#waiting = [];
    for (const batch of batches) this.#sent.set(batch.request.correlationId, batch);
    const requests = batches.map(({ request }) => request);
    for (const acknowledge of this.#acceptsMore ? bundled(requests) : requests)
      this.#stream.write({ request: { $case: 'acknowledge', acknowledge } });
    if ((this.#stream.remainingBytes ?? Infinity) < DRAIN_BELOW_BYTES) this.#drain(this.#stream);
  }

  #drain(stream: Stream): void {
    if (this.#isClosed) return;
    if (this.#drainTimer === undefined) stream.write({ request: { $case: 'drain', drain: {} } });
    const end = (): void => {
      this.#stream = undefined;
      stream.end();
    };
    this.#drainTimer?.cancel();
    this.#drainTimer = this.router.environment.timers.after(this.lockDurationMs, end);
    if (this.#held <= 0) end();
  }

  #onResponse({ correlationId, refusedOffsets: rejectedOffsets, error }: v1.ShareAcknowledged): void {
    const batch = this.#sent.get(correlationId);
    this.#sent.delete(correlationId);
    if (batch === undefined) return;
    const { topic, partition, type } = batch.request;
    for (const [offset, response] of batch.pendingResponses) {
      if (error !== undefined && rejectedOffsets.includes(offset)) {
        response.reject(errorFromProto(error));
        continue;
      }
      if (type !== v1.AcknowledgeType.RENEW) this.options.onDone({ topic, partition, offset });
      response.resolve();
    }
  }

  #rejectAll(error: BarnabasError): void {
    for (const batch of [...this.#sent.values(), ...this.#waiting]) {
      for (const response of batch.pendingResponses.values()) response.reject(error);
    }
    this.#sent.clear();
    this.#waiting = [];
  }
}

const MAX_BUNDLED_OFFSETS = 1_000;

/** Puts consecutive acknowledgements into one message, which the coordinator stores with one write. */
function bundled(requests: readonly v1.ShareAcknowledge[]): v1.ShareAcknowledge[] {
  const messages: v1.ShareAcknowledge[] = [];
  let offsets = 0;
  for (const request of requests) {
    const last = messages.at(-1);
    offsets += request.offsets.length;
    // A reason can be long.
    if (last === undefined || offsets > MAX_BUNDLED_OFFSETS || request.reason !== '') {
      messages.push({ ...request });
      offsets = request.offsets.length;
    } else (last.more ??= { acknowledgements: [] }).acknowledgements.push(request);
  }
  return messages;
}

function closedError(): BarnabasError {
  return new BarnabasError('INVALID_REQUEST', 'The queue consumer is closed');
}

function unsupportedError(): BarnabasError {
  return new BarnabasError(
    'UNSUPPORTED_VERSION',
    'The cluster does not support filters and rate limits for queues. Upgrade it, or remove filter and maxRecordsPerSecond.',
  );
}
