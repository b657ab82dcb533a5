/**
 * Holds one caller's pending records at one acks level, in a queue of batches per partition. Until it is full, a
 * partition's batch keeps accepting records while the previous batch is unsettled. This makes batches larger under
 * load, and adds no delay when the partition is idle.
 *
 * A caller keeps its queues while they hold unsettled batches, because records in other queues could overtake them.
 * With acks ALL, batches carry a producer id and sequence numbers, so that retries create no duplicates. Queues outlive
 * their caller's records, and the next caller reuses the producer id (see record-queues.ts).
 */
import { partitionForKey } from '@barnabas/client';
import { isBehindOthers, lastRefusalOf, ProducerIds, ProducerPartition } from '@barnabas/client/internals';
import type { ClusterRouter, LingerQueue, ProduceDispatcher, TopicMetadata } from '@barnabas/client/internals';
import { BarnabasError } from '@barnabas/protocol';
import type { CompressionType, Record as BatchRecord } from '@barnabas/protocol';
import type { ServerEnvironment } from '@barnabas/rpc';
import type { BatchBuffers } from './batch-buffers.js';
import { RecordBatch } from './record-batch.js';
import type { RecordBatchParts } from './record-batch.js';
import type { RecordOutcomes } from './record-outcomes.js';
import type { RecordRules } from './record-rules.js';
import type { StickyTopic, StickyTopics } from './sticky-topics.js';

/** Settings for batches that the gateway builds from individual records. */
export interface BatchSettings {
  readonly lingerMs: number;
  readonly batchSize: number;
  readonly compression: CompressionType;
  readonly deliveryTimeoutMs: number;
}

export interface CallerQueuesParts {
  readonly router: ClusterRouter<ServerEnvironment>;
  readonly dispatcher: ProduceDispatcher;
  readonly isIdempotent: boolean;
  readonly buffers: BatchBuffers;
  /** See RecordBatchParts. */
  readonly isCopiedOnSuccess: boolean;
  readonly settings: BatchSettings;
  /** Makes a batch due after linger.ms, or after MAX_HOLD_MS if that is 0. */
  readonly linger: LingerQueue<RecordBatch>;
  /** Shared by all callers. */
  readonly sticky: StickyTopics;
  /** Called when the caller has no more pending batches. */
  readonly onIdle: (queues: CallerQueues) => void;
}

/** A batch waits this long at most for the previous one, so that a stalled partition still reports its errors. */
export const MAX_HOLD_MS = 50;

class RecordQueue extends ProducerPartition<RecordBatch> {
  lastBatchBytes = 0;
  /** Its batches that are not settled, including the open one. */
  unsettled = 0;
  /** The batch that the leader rejected with NOT_ENOUGH_REPLICAS while an earlier batch was still in flight. */
  blocked: { readonly batch: RecordBatch; readonly error: BarnabasError } | undefined;

  readonly lastRefusal = (): BarnabasError | undefined => lastRefusalOf(this.lane);

  /** Nothing can be sent until the earlier batch completes, so new records fail immediately with the same error. */
  get refusal(): BarnabasError | undefined {
    if (this.blocked !== undefined && !isBehindOthers(this.lane, this.blocked.batch)) this.blocked = undefined;
    return this.blocked?.error;
  }
}

class TopicQueues {
  readonly byPartition = new Map<number, RecordQueue>();
  readonly hasOpenBatch = (partition: number): boolean => this.byPartition.get(partition)?.open !== undefined;
}

export class CallerQueues {
  readonly #parts: CallerQueuesParts;
  readonly #ids: ProducerIds | undefined;
  readonly #topics = new Map<string, TopicQueues>();
  /** The topic of the last record, which saves two lookups for the next one. */
  #last: { readonly topic: TopicMetadata; readonly queues: TopicQueues; readonly sticky: StickyTopic } | undefined;
  #queueCount = 0;
  #unsettled = 0;
  #isStuck = false;

  constructor(parts: CallerQueuesParts) {
    this.#parts = parts;
    this.#ids = parts.isIdempotent ? this.#producerIds() : undefined;
  }

  /** The number of partitions that have received records. */
  get size(): number {
    return this.#queueCount;
  }

  /**
   * Whether an abandoned batch may still be in flight. If so, the queues are not reused, as it could block a caller.
   */
  get isStuck(): boolean {
    return this.#isStuck;
  }

  /** Runs `add`, which may call `append`. The queues are not released to another caller while it runs. */
  keepWhile(add: () => void): void {
    this.#unsettled += 1;
    add();
    this.#settled();
  }

  /**
   * Queues the record. Throws MESSAGE_TOO_LARGE or INVALID_TIMESTAMP if no batch can hold it, and NOT_ENOUGH_REPLICAS
   * while its partition is blocked. `requestedPartition` is the partition that the client specified.
   */
  append(
    topic: TopicMetadata,
    requestedPartition: number | undefined,
    record: BatchRecord,
    rules: RecordRules,
    outcomes: RecordOutcomes,
    index: number,
  ): void {
    if (this.#last?.topic !== topic) {
      this.#last = { topic, queues: this.#queuesOf(topic.name), sticky: this.#parts.sticky.of(topic) };
    }
    const { queues, sticky } = this.#last;
    const isSticky = requestedPartition === undefined && record.key === null;
    for (;;) {
      const partition = isSticky
        ? sticky.choose(queues.hasOpenBatch)
        : (requestedPartition ?? partitionForKey(record.key as Uint8Array, topic.partitions.length));
      const queue = queues.byPartition.get(partition) ?? this.#newQueue(queues, topic.name, partition);
      outcomes.lastRefusal ??= queue.lastRefusal;
      const { open, refusal } = queue;
      if (refusal !== undefined) {
        // The next record without a key tries another partition.
        if (isSticky) sticky.wrote(this.#parts.settings.batchSize);
        throw refusal;
      }
      if (open === undefined) {
        const batch = this.#newBatch(queue, sticky, rules);
        batch.tryAppend(record, outcomes, index);
        if (isSticky) sticky.wrote(batch.sizeInBytes);
        this.#open(queue, batch);
        return;
      }
      const before = open.sizeInBytes;
      if (open.tryAppend(record, outcomes, index)) {
        if (isSticky) sticky.wrote(open.sizeInBytes - before);
        return;
      }
      queue.closeOpen();
      this.#parts.dispatcher.ready(queue.lane, open.deadlineMs);
      if (isSticky) sticky.batchFull();
    }
  }

  /** Fails all unacknowledged batches. */
  abort(error: BarnabasError): void {
    for (const queue of this.#queues()) {
      queue.lane.abort(error);
      queue.abort(error);
    }
  }

  #open(queue: RecordQueue, batch: RecordBatch): void {
    const { settings, dispatcher, linger } = this.#parts;
    this.#began(queue, batch);
    queue.open = batch;
    if (settings.lingerMs === 0 && queue.unsettled === 1) makeDue(queue, dispatcher);
    else linger.add(queue, batch);
  }

  #newBatch(queue: RecordQueue, sticky: StickyTopic, rules: RecordRules): RecordBatch {
    const { settings, router, isIdempotent, buffers, isCopiedOnSuccess } = this.#parts;
    const { batchSize, compression, deliveryTimeoutMs } = settings;
    const createdMs = router.environment.clock.monotonic();
    const parts: RecordBatchParts = {
      partition: queue.partition,
      sticky,
      compression,
      maxBytes: batchSize,
      rules,
      buffers,
      isCopiedOnSuccess,
      isIdempotent,
      createdMs,
      deadlineMs: createdMs + deliveryTimeoutMs,
      onSettled: (batch, outcome) => {
        queue.lastBatchBytes = Math.min(batchSize, batch.sizeInBytes);
        if (outcome instanceof BarnabasError) this.#failed(queue, batch, outcome);
        this.#ended(queue, batch);
      },
    };
    return new RecordBatch(parts, queue.lastBatchBytes);
  }

  #failed(queue: RecordQueue, batch: RecordBatch, error: BarnabasError): void {
    this.#isStuck ||= error.errorName === 'REQUEST_TIMED_OUT';
    if (error.errorName !== 'NOT_ENOUGH_REPLICAS' || batch.attempts === 0 || !isBehindOthers(queue.lane, batch)) return;
    queue.blocked = { batch, error };
    queue.abort(error);
  }

  #queuesOf(topic: string): TopicQueues {
    let queues = this.#topics.get(topic);
    if (queues === undefined) {
      queues = new TopicQueues();
      this.#topics.set(topic, queues);
    }
    return queues;
  }

  #newQueue(queues: TopicQueues, topic: string, partition: number): RecordQueue {
    const queue = new RecordQueue({
      topic,
      partition,
      ids: this.#ids,
      retries: Number.POSITIVE_INFINITY,
      tellsOfDisks: true,
      onSplit: (batch, parts) => {
        for (const part of parts) this.#began(queue, part);
        this.#ended(queue, batch);
      },
    });
    queues.byPartition.set(partition, queue);
    this.#queueCount += 1;
    return queue;
  }

  #began(queue: RecordQueue, batch: RecordBatch): void {
    queue.unsettled += 1;
    this.#unsettled += 1;
    batch.sticky.began(batch.partition);
  }

  #ended(queue: RecordQueue, batch: RecordBatch): void {
    queue.unsettled -= 1;
    if (queue.unsettled === 1 && this.#parts.settings.lingerMs === 0) makeDue(queue, this.#parts.dispatcher);
    batch.sticky.ended(batch.partition);
    this.#settled();
  }

  #settled(): void {
    this.#unsettled -= 1;
    if (this.#unsettled === 0) this.#parts.onIdle(this);
  }

  *#queues(): Generator<RecordQueue> {
    for (const queues of this.#topics.values()) yield* queues.byPartition.values();
  }

  #producerIds(): ProducerIds {
    const { router, settings, dispatcher } = this.#parts;
    return new ProducerIds({
      router,
      timeoutMs: settings.deliveryTimeoutMs,
      onReady: () => {
        for (const queue of this.#queues()) {
          queue.idReady();
          dispatcher.ready(queue.lane, Number.POSITIVE_INFINITY);
        }
      },
      onFailed: (error: BarnabasError) => {
        for (const queue of this.#queues()) queue.abort(error);
      },
    });
  }
}

/** Marks the queue's open batch as ready to send. */
export function makeDue(queue: ProducerPartition<RecordBatch>, dispatcher: ProduceDispatcher): void {
  const { open } = queue;
  if (open === undefined) return;
  open.isDue = true;
  dispatcher.ready(queue.lane, open.deadlineMs, true);
}
