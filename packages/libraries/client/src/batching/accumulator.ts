/**
 * Accumulates records into per-partition batches, within buffer.memory.
 *
 * Invariants:
 *   AC1  a partition's records enter batches in the order of the `add` calls
 *   AC2  a record's promise is settled exactly once: by its batch, or here if it never entered one
 *   AC3  unsettled batches hold at most buffer.memory
 *   AC4  a batch is sent as a whole transaction only if that transaction never had another batch
 */
import type { Timer } from '@barnabas/common';
import type { BarnabasError, BatchBuilderOptions, Record as BatchRecord } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import type { TopicMetadata } from '../cluster/cluster-view.js';
import { extendedBatchSize } from '../options/producer-options.js';
import type { ResolvedProducerOptions } from '../options/producer-options.js';
import type { AppendResult, WireCondition } from '../dispatch/outbound.js';
import type { ProduceDispatcher } from '../dispatch/produce-dispatcher.js';
import { dropWithdrawnRetries } from '../dispatch/partition-sender.js';
import type { ProducerRecord } from '../records/records.js';
import type { BufferMemory } from './buffer-memory.js';
import { encodeRecord } from './encode.js';
import { LingerQueue } from './linger-queue.js';
import { ProducerBatch } from './producer-batch.js';
import type { FlushToken, ProducerBatchParts, Resolve } from './producer-batch.js';
import type { ProducerIdSource } from './producer-ids.js';
import { ProducerPartition } from './producer-partition.js';
import { ProducerTopic } from './producer-topic.js';
import { PendingRecords } from './pending-records.js';
import type { WaitingRecord } from './pending-records.js';

export interface AccumulatorParts {
  readonly router: ClusterRouter;
  readonly dispatcher: ProduceDispatcher;
  readonly ids: ProducerIdSource | undefined;
  readonly options: ResolvedProducerOptions;
  readonly memory: BufferMemory;
  /** Called after a batch and its records' promises are settled. */
  readonly onSettled: (batch: ProducerBatch, outcome: AppendResult | BarnabasError) => void;
  /** Called when a record fails outside a batch. One that is withdrawn from a batch may have no `source`. */
  readonly onRefused: (source: ProducerRecord | undefined, error: BarnabasError) => void;
}

/**
 * With linger.ms 0, a transaction's first batch is held for this many microtask turns, so that a transaction committed
 * right after its sends needs only that batch.
 */
const HOLD_MICROTASKS = 16;
/**
 * After this many small records without a response, a send loop is asked to yield to the event loop. Otherwise it fills
 * buffer.memory before anything is sent and keeps it full, and the records' promises cost more than sending them. The
 * limit scales with the number of partitions written to, or their batches would be small.
 */
const BURST_RECORDS = 1024;
const SMALL_VALUE_BYTES = 512;

export class Accumulator {
  readonly #parts: AccumulatorParts;
  readonly #builderOptions: BatchBuilderOptions;
  readonly #topics = new Map<string, ProducerTopic>();
  readonly #memory: BufferMemory;
  readonly #waiting: PendingRecords;
  readonly #linger: LingerQueue;
  readonly #incomplete = new Set<ProducerBatch>();
  #drainWaiters: (() => void)[] = [];
  /**
   * The application has called `drained`. One that only checks `isWritable` may drop records, so it is not asked to
   * pause.
   */
  #awaitsDrain = false;
  /** Small records added since the last outcome or pause. */
  #burst = 0;
  #pause: Timer | undefined;
  /** Flushes in progress. Batches do not linger during a flush. */
  #flushes = 0;
  /** Batches created in the open transaction. */
  #batches = 0;
  #isInTransaction = false;
  /** The partitions of those batches. */
  readonly #written = new Set<ProducerPartition>();

  constructor(parts: AccumulatorParts) {
    const { options, router } = parts;
    this.#parts = parts;
    this.#builderOptions = {
      compression: options.compressionType,
      ...(options.compressionLevel === undefined ? {} : { compressionLevel: options.compressionLevel }),
      maxBytes: options.batchSize,
      maxBatchBytes: options.maxRequestSize,
      limitName: "the producer's max.request.size",
    };
    this.#memory = parts.memory;
    this.#linger = new LingerQueue(options.lingerMs, router.environment, (partition) => this.#makeDue(partition));
    this.#waiting = new PendingRecords({
      router,
      ...options,
      onTopicKnown: (metadata) => this.#topicKnown(metadata),
      tryPlace: (entry) => this.#appendWaiting(entry),
      onRefused: (entry, error) => this.#reject(entry, error),
      onMemoryAwaited: () => this.#linger.hurry(),
      onTopicsServed: () => this.#notifyDrained(),
    });
  }

  get isWritable(): boolean {
    return this.#pause === undefined && this.#hasCapacity;
  }

  /** Whether memory allows a record to be placed now or soon. */
  get #hasCapacity(): boolean {
    if (this.#waiting.isMemoryAwaited || this.#waiting.isTopicAwaited) return false;
    return this.#memory.hasRoom;
  }

  /** Resolves when isWritable is true. */
  drained(): Promise<void> {
    this.#awaitsDrain = true;
    if (this.isWritable) return Promise.resolve();
    if (!this.#hasCapacity) this.#linger.hurry();
    return new Promise((resolve) => this.#drainWaiters.push(resolve));
  }

  /** Adds a record, whose promise is settled later. Throws if the record can never be sent. */
  add(source: ProducerRecord, resolve: Resolve, condition?: WireCondition): void {
    const record = encodeRecord(source, this.#parts.router.environment.clock.now());
    const topic = this.#topics.get(source.topic) ?? this.#topicInView(source.topic);
    if (topic === undefined) this.#waiting.waitForTopic({ source, record, resolve, condition });
    else if (this.#waiting.isMemoryAwaited || !this.#place(topic, source, record, resolve, condition)) {
      this.#waiting.waitForMemory({ source, record, resolve, condition });
    }
    if (this.#awaitsDrain && (record.value?.length ?? 0) < SMALL_VALUE_BYTES) this.#addToBurst();
  }

  /** Fails a record at once. It is not sent, unless an attempt to send its batch has already been made. */
  withdraw(resolve: Resolve, error: BarnabasError): void {
    for (const batch of this.#incomplete) {
      if (!batch.withdraw(resolve, error)) continue;
      const { topic, partition: index } = batch.destination;
      const partition = [...(this.#topics.get(topic)?.partitions ?? [])].find((one) => one.partition === index);
      if (partition === undefined || batch.withdrawal === undefined) return;
      if (batch.isSealed) dropWithdrawnRetries(partition.lane);
      else ProducerPartition.failUnsent(partition, batch, error);
      this.#parts.dispatcher.ready(partition.lane, Number.POSITIVE_INFINITY);
      return;
    }
    this.#waiting.withdraw(resolve, error);
  }

  transactionBegins(): void {
    this.#batches = 0;
    this.#written.clear();
    this.#isInTransaction = true;
    for (const topic of this.#topics.values()) topic.sticky.transactionBegins();
  }

  /** Marks and returns the batch that holds the whole open transaction. Returns undefined if there is no such batch. */
  sendDirectly(): ProducerBatch | undefined {
    const [only] = this.#incomplete;
    if (only === undefined || this.#batches > 1 || this.#waiting.all.length > 0) return undefined;
    if (only.isSealed || only.condition !== undefined) return undefined;
    only.isDirect = true;
    return only;
  }

  /**
   * Queues a commit marker after the open transaction's batches. Returns undefined unless they are all in one
   * partition.
   */
  sendMarker(): ProducerBatch | undefined {
    const [partition] = this.#written;
    if (partition === undefined || this.#written.size > 1 || this.#waiting.all.length > 0) return undefined;
    const { clock } = this.#parts.router.environment;
    const marker = ProducerBatch.marker(this.#batchParts(partition.lane.topic, partition.partition), clock.now());
    this.#incomplete.add(marker);
    partition.add(marker);
    this.#parts.dispatcher.ready(partition.lane, marker.deadlineMs);
    return marker;
  }

  /** Sends everything now, and resolves when all records added so far are settled. */
  async flush(): Promise<void> {
    const holders = [...this.#incomplete, ...this.#waiting.all];
    if (holders.length === 0) return;
    this.#flushes++;
    this.#linger.hurry();
    await new Promise<void>((done) => {
      const token: FlushToken = { remaining: holders.length, done };
      for (const { flushTokens } of holders) flushTokens.push(token);
    });
    this.#flushes--;
  }

  /** Fails the records that no sender has taken yet. */
  abort(error: BarnabasError): void {
    this.#linger.close();
    this.#waiting.abort(error);
    for (const partition of this.#partitions()) partition.abort(error);
    this.#endBurst();
  }

  /** Like `abort`, but also fails batches in flight. Late responses are ignored. */
  abandon(error: BarnabasError): void {
    this.abort(error);
    for (const partition of this.#partitions()) partition.lane.abort(error);
  }

  /** Called when the metadata has changed. */
  refreshTopics(): void {
    for (const topic of this.#topics.values()) topic.refresh();
  }

  /** Called when a producer id may have become available. */
  idReady(): void {
    for (const partition of this.#partitions()) {
      partition.idReady();
      this.#parts.dispatcher.ready(partition.lane, Number.POSITIVE_INFINITY);
    }
  }

  *#partitions(): Generator<ProducerPartition> {
    for (const topic of this.#topics.values()) yield* topic.partitions;
  }

  /** Uses cached metadata, unless earlier records are waiting for the topic and must go first. */
  #topicInView(name: string): ProducerTopic | undefined {
    const metadata = this.#waiting.hasTopic(name) ? undefined : this.#parts.router.view.topic(name);
    if (metadata === undefined) return undefined;
    this.#topicKnown(metadata);
    return this.#topics.get(name);
  }

  #topicKnown(metadata: TopicMetadata): void {
    if (this.#topics.has(metadata.name)) return;
    const { router, options, ids } = this.#parts;
    const makePartition = (partition: number): ProducerPartition =>
      new ProducerPartition({
        topic: metadata.name,
        partition,
        ids,
        retries: options.retries,
        onSplit: (batch, halves) => this.#split(batch, halves),
      });
    const { random, clock } = router.environment;
    const topic = new ProducerTopic({ metadata, view: router.view, random, clock, options, makePartition });
    if (this.#isInTransaction) topic.sticky.transactionBegins();
    this.#topics.set(metadata.name, topic);
  }

  /** Adds a record to a batch. Returns undefined if there is no memory for a new batch. */
  #place(
    topic: ProducerTopic,
    source: ProducerRecord,
    record: BatchRecord,
    resolve: Resolve,
    condition?: WireCondition,
  ): ProducerBatch | undefined {
    const isSticky = topic.isSticky(source, record);
    for (;;) {
      const partition = topic.choose(source, record, isSticky);
      const { open } = partition;
      if (open === undefined) {
        const batch = this.#appendFirst(topic, partition, isSticky, source, record, resolve);
        if (batch !== undefined && condition !== undefined) this.#appendAsOwnBatch(partition, batch, condition);
        return batch;
      }
      if (isSticky && open.isExtended && topic.sticky.batchFull()) continue;
      const before = open.sizeInBytes;
      if (condition === undefined && this.#append(partition, open, record, source, resolve)) {
        if (isSticky) topic.sticky.wrote(open.sizeInBytes - before);
        return open;
      }
      partition.closeOpen();
      this.#parts.dispatcher.ready(partition.lane, open.deadlineMs);
      if (isSticky) topic.sticky.batchFull();
    }
  }

  #append(
    partition: ProducerPartition,
    open: ProducerBatch,
    record: BatchRecord,
    source: ProducerRecord,
    resolve: Resolve,
  ): boolean {
    if (open.tryAppend(record, source, resolve)) return true;
    if (open.isExtended || !partition.mayExtend) return false;
    open.isDue = true;
    open.extend();
    this.#parts.dispatcher.ready(partition.lane, open.deadlineMs);
    return open.tryAppend(record, source, resolve);
  }

  /** Closes the batch, so that its condition applies to no other records. */
  #appendAsOwnBatch(partition: ProducerPartition, batch: ProducerBatch, condition: WireCondition): void {
    batch.condition = condition;
    partition.closeOpen();
    this.#parts.dispatcher.ready(partition.lane, batch.deadlineMs);
  }

  /** Opens a batch with this record. */
  #appendFirst(
    topic: ProducerTopic,
    partition: ProducerPartition,
    isSticky: boolean,
    source: ProducerRecord,
    record: BatchRecord,
    resolve: Resolve,
  ): ProducerBatch | undefined {
    const buffer = this.#memory.take();
    if (buffer === undefined) return undefined;
    const batch = this.#newBatch(topic.name, partition.partition, buffer);
    try {
      batch.tryAppend(record, source, resolve);
    } finally {
      if (batch.recordCount === 0) batch.discard();
    }
    if (batch.recordCount === 0) return undefined;
    this.#incomplete.add(batch);
    this.#written.add(partition);
    partition.open = batch;
    if (isSticky) topic.sticky.wrote(batch.sizeInBytes);
    const { options, ids } = this.#parts;
    if (this.#flushes > 0) this.#makeDue(partition);
    else if (options.lingerMs > 0) this.#linger.add(partition, batch);
    else if (ids?.isFixed === true && this.#batches === 1) void this.#hold(partition, batch);
    else this.#makeDue(partition);
    return batch;
  }

  async #hold(partition: ProducerPartition, batch: ProducerBatch): Promise<void> {
    for (let turn = 0; turn < HOLD_MICROTASKS; turn++) await Promise.resolve();
    if (partition.open === batch) this.#makeDue(partition);
  }

  #newBatch(topic: string, partition: number, buffer: Buffer): ProducerBatch {
    this.#batches++;
    const keepsSources = this.#parts.options.interceptors.length > 0;
    const parts = { builder: this.#builderOptions, keepsSources, ...this.#batchParts(topic, partition) };
    return new ProducerBatch(parts, buffer);
  }

  #batchParts(topic: string, partition: number): Omit<ProducerBatchParts, 'builder' | 'keepsSources'> {
    const { options, ids, router } = this.#parts;
    const createdMs = router.environment.clock.monotonic();
    return {
      topic,
      partition,
      memory: this.#memory,
      extendedBytes: extendedBatchSize(options),
      isIdempotent: ids !== undefined,
      createdMs,
      deadlineMs: createdMs + options.deliveryTimeoutMs,
      onSettled: (batch, outcome) => this.#settled(batch, outcome),
      onLeftOut: this.#parts.onRefused,
    };
  }

  #appendWaiting({ source, record, resolve, condition, flushTokens }: WaitingRecord): boolean {
    const topic = this.#topics.get(source.topic);
    const batch = topic === undefined ? undefined : this.#place(topic, source, record, resolve, condition);
    if (batch === undefined) return false;
    batch.flushTokens.push(...flushTokens);
    return true;
  }

  #makeDue(partition: ProducerPartition): void {
    const { open } = partition;
    if (open === undefined) return;
    open.isDue = true;
    this.#parts.dispatcher.ready(partition.lane, open.deadlineMs);
  }

  #split(batch: ProducerBatch, halves: readonly ProducerBatch[]): void {
    this.#incomplete.delete(batch);
    for (const half of halves) {
      this.#incomplete.add(half);
      half.flushTokens.push(...batch.flushTokens);
    }
    for (const token of batch.flushTokens) token.remaining += halves.length - 1;
    batch.supersede();
  }

  #settled(batch: ProducerBatch, outcome: AppendResult | BarnabasError): void {
    this.#incomplete.delete(batch);
    this.#parts.onSettled(batch, outcome);
    spend(batch.flushTokens);
    this.#waiting.placeAll();
    this.#endBurst();
    // Newly placed records must not linger while others wait for their memory.
    if (this.#waiting.isMemoryAwaited || this.#drainWaiters.length > 0) this.#linger.hurry();
  }

  #reject({ source, resolve, flushTokens }: WaitingRecord, error: BarnabasError): void {
    resolve(Promise.reject(error));
    this.#parts.onRefused(source, error);
    spend(flushTokens);
  }

  #addToBurst(): void {
    if (++this.#burst < BURST_RECORDS * Math.max(1, this.#written.size)) return;
    this.#pause ??= this.#parts.router.environment.timers.after(0, () => this.#endBurst());
  }

  #endBurst(): void {
    this.#pause?.cancel();
    this.#pause = undefined;
    this.#burst = 0;
    this.#notifyDrained();
  }

  #notifyDrained(): void {
    if (this.#drainWaiters.length === 0 || !this.isWritable) return;
    const waiters = this.#drainWaiters;
    this.#drainWaiters = [];
    for (const resolve of waiters) resolve();
  }
}

function spend(tokens: readonly FlushToken[]): void {
  for (const token of tokens) {
    token.remaining--;
    if (token.remaining === 0) token.done();
  }
}
