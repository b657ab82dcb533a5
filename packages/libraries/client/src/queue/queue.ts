/** Queues, which are implemented as share groups. The cluster handles retries, delays and dead letters. */
import { sleep } from '@barnabas/common';
import { BarnabasError, v1, shareResetToProto } from '@barnabas/protocol';
import { countdown } from '../cluster/backoff.js';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { watchClose } from '../loops/loop-body.js';
import { resolveQueueOptions } from '../options/queue-options.js';
import type { QueueOptions } from '../options/queue-options.js';
import { toWireFilter } from '../records/record-filter.js';
import type { ConsumerRecord, ProducerRecord, RecordMetadata } from '../records/records.js';
import { QueueConsumer } from './queue-consumer.js';
import { toProducerRecord } from './queue-records.js';
import type { QueueMessage } from './queue-records.js';
import { queueResourcesOf } from './queue-resources.js';
import type { Operation, QueueResources } from './queue-resources.js';
import { QueueWorker } from './queue-worker.js';
import type { QueueHandler } from './queue-worker.js';
import { sendReply, startRequest } from './requests.js';

/** Options of `Queue.process`. */
export interface ProcessOptions {
  /** Maximum number of records processed concurrently. Default 10. */
  readonly concurrency?: number;
  /**
   * Additional queues of the same group, highest priority first. They are served while this queue has no records ready.
   */
  readonly lowerPriority?: readonly string[];
}

/** Options of `Queue.consumer`. */
export interface ReceiveOptions {
  /** Maximum number of unacknowledged records that the consumer may hold. Default 100. */
  readonly maxRecords?: number;
  /** As in ProcessOptions. */
  readonly lowerPriority?: readonly string[];
}

/** Options of `Queue.request`. */
export interface QueueRequestOptions {
  /** The limit for the whole call, including sending the request. ms, default 30,000. */
  readonly timeoutMs?: number;
  /** Cancels the call, which rejects with the signal's reason. A request that has been written may still be processed. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Fail with the failure code NO_WORKER, without sending, if the queue's `groupId` has no connected worker. The answer
   * may be a second old. Requires DESCRIBE on the group. Default false.
   */
  readonly requireWorker?: boolean;
}

const DEFAULT_CONCURRENCY = 10;
const DEFAULT_MAX_RECORDS = 100;

/**
 * A topic whose records are shared among any number of workers, and accepted or released individually. The cluster
 * handles retries, delays and dead letters.
 *
 * @example
 * const queue = client.queue('emails');
 * queue.process((record) => console.log(record.value?.toString()), { concurrency: 20 });
 * await queue.send({ value: 'Welcome!', delayMs: 60_000 });
 */
export class Queue {
  readonly #options: Readonly<Required<QueueOptions>>;
  readonly #open = new Set<{ close(timeoutMs?: number): Promise<void> }>();
  /** Sends and replies in progress, which `close` waits for. */
  readonly #sends = new Set<Operation<unknown>>();
  readonly #requests = new Set<Operation<unknown>>();
  readonly #router: ClusterRouter;
  readonly #resources: QueueResources;
  #isStopping = false;
  #isClosed = false;
  #closing: Promise<void> | undefined;

  /** @internal Use BarnabasClient.queue to create a queue. */
  constructor(
    router: ClusterRouter,
    readonly name: string,
    given: QueueOptions,
    private readonly onClosed?: () => void,
  ) {
    this.#router = router;
    this.#resources = queueResourcesOf(router);
    this.#options = resolveQueueOptions(given);
  }

  /** Sends a record, and resolves when it is durably stored. It will then be either processed or dead-lettered. */
  async send(message: QueueMessage): Promise<RecordMetadata> {
    this.#checkOpen();
    const { time } = this.#resources;
    const ready = time.ready(message.delayMs !== undefined || message.expiresInMs !== undefined);
    const record = (): ProducerRecord => toProducerRecord(this.name, message, time.now());
    return this.#track(this.#sends, this.#resources.send(ready, record, this.#options.allowAutoCreateTopics));
  }

  /** Runs the handler for each record. The record is accepted if the handler returns, and released if it throws. */
  process(
    handler: QueueHandler,
    { concurrency = DEFAULT_CONCURRENCY, lowerPriority = [] }: ProcessOptions = {},
  ): QueueWorker {
    const consumer = this.#consume(concurrency, lowerPriority);
    const { clock, timers, logger } = this.#router.environment;
    const worker: QueueWorker = new QueueWorker({
      name: this.name,
      onClosed: () => this.#forget(this.#open, worker),
      consumer,
      handler,
      clock,
      timers,
      logger,
      reply: (record, result) =>
        sendReply(this.#router, this.#options.allowAutoCreateTopics, record, result, (reply) => {
          this.#checkOpen();
          const sending = this.#resources.send(undefined, () => reply, this.#options.allowAutoCreateTopics);
          return this.#track(this.#sends, sending);
        }),
    });
    this.#remember(this.#open, worker);
    return worker;
  }

  /** Creates a consumer whose records the application acknowledges explicitly. */
  consumer({ maxRecords = DEFAULT_MAX_RECORDS, lowerPriority = [] }: ReceiveOptions = {}): QueueConsumer {
    const consumer = this.#consume(maxRecords, lowerPriority);
    this.#remember(this.#open, consumer);
    return consumer;
  }

  /**
   * Sends a record and resolves with its handler's reply. Rejects with a RequestFailedError if the request is rejected
   * or reaches the delivery limit, and with REQUEST_TIMED_OUT if no reply arrives in time.
   */
  async request(message: QueueMessage, options: QueueRequestOptions = {}): Promise<ConsumerRecord> {
    this.#checkOpen();
    const { groupId = this.name, allowAutoCreateTopics } = this.#options;
    const queue = { topic: this.name, groupId, allowAutoCreateTopics };
    return this.#track(this.#requests, startRequest(this.#resources, queue, message, options));
  }

  /** Waits for running handlers and pending sends, for at most `timeoutMs` if given, and closes the queue. */
  close(timeoutMs?: number): Promise<void> {
    return watchClose(
      this.#router.environment,
      () => (this.#closing ??= this.#close(timeoutMs).finally(this.onClosed)),
    );
  }

  /** @internal For BarnabasClient: closes the queue's workers and consumers. Sending remains possible until `close`. */
  async stopConsuming(timeoutMs?: number): Promise<void> {
    this.#isStopping = true;
    await Promise.all([...this.#open].map((item) => item.close(timeoutMs)));
  }

  async #close(timeoutMs: number | undefined): Promise<void> {
    const { clock, timers } = this.#router.environment;
    const remainingMs = countdown(clock, timeoutMs ?? Number.POSITIVE_INFINITY);
    if (this.#open.size > 0) await this.stopConsuming(timeoutMs);
    this.#isClosed = true;
    const closed = new BarnabasError('INVALID_REQUEST', 'The queue is closed');
    for (const request of this.#requests) request.cancel(closed);
    if (this.#sends.size === 0) return;
    const sent = Promise.allSettled([...this.#sends].map(({ result }) => result));
    await (Number.isFinite(remainingMs()) ? Promise.race([sent, sleep(timers, remainingMs())]) : sent);
    const late = new BarnabasError('REQUEST_TIMED_OUT', 'The queue was closed before the acknowledgement arrived');
    for (const send of this.#sends) send.cancel(late);
  }

  #track<T>(operations: Set<Operation<unknown>>, operation: Operation<T>): Promise<T> {
    const forget = (): void => this.#forget(operations, operation);
    this.#remember(operations, operation);
    operation.result.then(forget, forget);
    return operation.result;
  }

  /** The client refers to a queue only while it is busy, because an application may create one for each call. */
  #remember<T>(items: Set<T>, item: T): void {
    items.add(item);
    this.#resources.busyQueues.add(this);
  }

  #forget<T>(items: Set<T>, item: T): void {
    items.delete(item);
    if (this.#open.size + this.#sends.size + this.#requests.size === 0) this.#resources.busyQueues.delete(this);
  }

  #consume(maxRecords: number, lowerPriority: readonly string[]): QueueConsumer {
    this.#checkOpen(this.#isStopping || this.#resources.isStopping || this.#isClosed);
    const { groupId = this.name, allowAutoCreateTopics: allowAutoTopicCreation } = this.#options;
    const settings = this.#settings();
    const topics = [this.name, ...lowerPriority];
    const consumer: QueueConsumer = new QueueConsumer(this.#router, {
      start: { groupId, topics, maxRecords, settings },
      topics: settings.deadLetterTopic === '' ? topics : [...topics, settings.deadLetterTopic],
      allowAutoTopicCreation,
      onClosed: () => this.#forget(this.#open, consumer),
    });
    return consumer;
  }

  #settings(): v1.ShareGroupSettings {
    const { deadLetterTopic = `${this.name}.dead`, order, autoOffsetReset, ...rest } = this.#options;
    const { deliveryCountLimit, recordLockDurationMs, retryBackoffMs, retryBackoffMaxMs, filter, maxRecordsPerSecond } =
      rest;
    return {
      deliveryCountLimit,
      recordLockDurationMs,
      retryBackoffMs,
      retryBackoffMaxMs,
      deadLetterTopic,
      filter: filter && toWireFilter(filter),
      maxRecordsPerSecond,
      order: order === 'key' ? v1.ShareOrder.KEY : v1.ShareOrder.NONE,
      ...shareResetToProto(autoOffsetReset),
    };
  }

  #checkOpen(isClosed = this.#isClosed || this.#resources.isClosed): void {
    if (isClosed) throw new BarnabasError('INVALID_REQUEST', `Queue ${this.name} is closed`);
  }
}
