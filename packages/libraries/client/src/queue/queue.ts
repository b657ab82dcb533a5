/** Queues, which are implemented as share groups. The cluster handles retries, delays and dead letters. */
import { sleep } from '@barnabas/common';
import { BarnabasError, v1, shareResetToProto } from '@barnabas/protocol';
import { countdown } from '../cluster/backoff.js';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { watchClose } from '../loops/loop-body.js';
import { resolveQueueOptions } from '../options/queue-options.js';
import type { QueueOptions } from '../options/queue-options.js';
import { Producer } from '../producer/producer.js';
import type { ConsumerRecord, RecordMetadata } from '../records/records.js';
import { ClusterTime } from './cluster-time.js';
import { QueueConsumer } from './queue-consumer.js';
import { QUEUE_HEADERS, headerList, headerOf, toProducerRecord } from './queue-records.js';
import type { QueueMessage } from './queue-records.js';
import { QueueWorker } from './queue-worker.js';
import type { QueueHandler } from './queue-worker.js';
import { Replies } from './replies.js';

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
  /** How long to wait for the reply. ms, default 30,000. */
  readonly timeoutMs?: number;
}

const DEFAULT_CONCURRENCY = 10;
const DEFAULT_MAX_RECORDS = 100;
const REQUEST_MS = 30_000;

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
  readonly #time: ClusterTime;
  /** Sends that wait for the cluster's time, and have not reached the producer yet. */
  readonly #preparing = new Set<Promise<unknown>>();
  #isStopping = false;
  #isClosed = false;
  #producer: Producer | undefined;
  #replies: Replies | undefined;
  #closing: Promise<void> | undefined;

  /** @internal Use BarnabasClient.queue to create a queue. */
  constructor(
    private readonly router: ClusterRouter,
    readonly name: string,
    given: QueueOptions,
    private readonly onClosed: () => void,
  ) {
    this.#options = resolveQueueOptions(given);
    this.#time = new ClusterTime(router);
  }

  /** Sends a record, and resolves when it is durably stored. It will then be either processed or dead-lettered. */
  async send(message: QueueMessage): Promise<RecordMetadata> {
    const sender = this.#sender();
    const { delayMs, expiresInMs } = message;
    const ready = this.#time.ready(delayMs !== undefined || expiresInMs !== undefined);
    this.#preparing.add(ready);
    try {
      await ready;
    } finally {
      this.#preparing.delete(ready);
    }
    return sender.send(toProducerRecord(this.name, message, this.#time.now()));
  }

  /** Runs the handler for each record. The record is accepted if the handler returns, and released if it throws. */
  process(
    handler: QueueHandler,
    { concurrency = DEFAULT_CONCURRENCY, lowerPriority = [] }: ProcessOptions = {},
  ): QueueWorker {
    const consumer = this.#consume(concurrency, lowerPriority);
    const worker: QueueWorker = new QueueWorker({
      name: this.name,
      onClosed: () => this.#open.delete(worker),
      consumer,
      handler,
      timers: this.router.environment.timers,
      logger: this.router.environment.logger,
      reply: async (record, value) => {
        const topic = headerOf(record, QUEUE_HEADERS.replyTo);
        const correlationId = headerOf(record, QUEUE_HEADERS.correlationId) ?? '';
        if (topic === undefined) return;
        await this.#sender().send({ topic, value, headers: { [QUEUE_HEADERS.correlationId]: correlationId } });
      },
    });
    this.#open.add(worker);
    return worker;
  }

  /** Creates a consumer whose records the application acknowledges explicitly. */
  consumer({ maxRecords = DEFAULT_MAX_RECORDS, lowerPriority = [] }: ReceiveOptions = {}): QueueConsumer {
    const consumer = this.#consume(maxRecords, lowerPriority);
    this.#open.add(consumer);
    return consumer;
  }

  /** Sends a record and resolves with its handler's reply. Rejects with REQUEST_TIMED_OUT if none arrives in time. */
  async request(message: QueueMessage, { timeoutMs = REQUEST_MS }: QueueRequestOptions = {}): Promise<ConsumerRecord> {
    this.#checkOpen();
    this.#replies ??= new Replies(this.router, `${this.name}.replies`);
    const { topic } = this.#replies;
    const { correlationId, ready, reply } = this.#replies.expect(timeoutMs);
    await ready;
    await this.#time.ready(true);
    // A handler may forward the headers of the request that it is serving.
    const own: readonly string[] = [QUEUE_HEADERS.replyTo, QUEUE_HEADERS.correlationId, QUEUE_HEADERS.expiresAt];
    const headers = [
      ...headerList(message.headers).filter(({ key }) => !own.includes(key)),
      { key: QUEUE_HEADERS.replyTo, value: topic },
      { key: QUEUE_HEADERS.correlationId, value: correlationId },
    ];
    const request = { expiresInMs: timeoutMs, ...message, headers };
    await this.#sender().send(toProducerRecord(this.name, request, this.#time.now()));
    return reply;
  }

  /** Waits for running handlers and pending sends, for at most `timeoutMs` if given, and closes the queue. */
  close(timeoutMs?: number): Promise<void> {
    return watchClose(this.router.environment, () => (this.#closing ??= this.#close(timeoutMs)));
  }

  /** @internal For BarnabasClient: closes the queue's workers and consumers. Sending remains possible until `close`. */
  async stopConsuming(timeoutMs?: number): Promise<void> {
    this.#isStopping = true;
    await Promise.all([...this.#open].map((item) => item.close(timeoutMs)));
  }

  async #close(timeoutMs: number | undefined): Promise<void> {
    const { clock, timers } = this.router.environment;
    const remainingMs = countdown(clock, timeoutMs ?? Number.POSITIVE_INFINITY);
    if (this.#open.size > 0) await this.stopConsuming(timeoutMs);
    this.#isClosed = true;
    if (this.#preparing.size > 0) {
      const prepared = Promise.allSettled(this.#preparing);
      await (Number.isFinite(remainingMs()) ? Promise.race([prepared, sleep(timers, remainingMs())]) : prepared);
    }
    this.#replies?.close();
    await this.#producer?.close(remainingMs());
    this.onClosed();
  }

  #sender(): Producer {
    const { allowAutoCreateTopics } = this.#options;
    if (this.#producer === undefined) {
      this.#checkOpen();
      this.#producer = new Producer(this.router, { allowAutoCreateTopics, lingerMs: 0 });
    }
    return this.#producer;
  }

  #consume(maxRecords: number, lowerPriority: readonly string[]): QueueConsumer {
    this.#checkOpen(this.#isStopping || this.#isClosed);
    const { groupId = this.name, allowAutoCreateTopics: allowAutoTopicCreation } = this.#options;
    const settings = this.#settings();
    const topics = [this.name, ...lowerPriority];
    const consumer: QueueConsumer = new QueueConsumer(this.router, {
      start: { groupId, topics, maxRecords, settings },
      topics: settings.deadLetterTopic === '' ? topics : [...topics, settings.deadLetterTopic],
      allowAutoTopicCreation,
      onClosed: () => this.#open.delete(consumer),
    });
    return consumer;
  }

  #settings(): v1.ShareGroupSettings {
    const { deadLetterTopic = `${this.name}.dead`, order, autoOffsetReset, ...rest } = this.#options;
    const { deliveryCountLimit, recordLockDurationMs, retryBackoffMs, retryBackoffMaxMs } = rest;
    return {
      deliveryCountLimit,
      recordLockDurationMs,
      retryBackoffMs,
      retryBackoffMaxMs,
      deadLetterTopic,
      order: order === 'key' ? v1.ShareOrder.KEY : v1.ShareOrder.NONE,
      ...shareResetToProto(autoOffsetReset),
    };
  }

  #checkOpen(isClosed = this.#isClosed): void {
    if (isClosed) throw new BarnabasError('INVALID_REQUEST', `Queue ${this.name} is closed`);
  }
}
