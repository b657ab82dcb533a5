/**
 * Manages the partitions that a consumer reads: which are fetched, and which supplies the next batch. RecordDelivery tracks
 * delivered and processed records, and PositionFinder looks up unknown positions.
 *
 * Prefetched data stays within fetch.max.bytes, because leaders get credit only for bytes that were consumed. This
 * class is unaware of groups and commits; its callers assign the partitions.
 */
import { toBarnabasError, v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { FetchSession } from '../fetch/fetch-session.js';
import type { FetchedData } from '../fetch/partition-fetcher.js';
import type { ResolvedConsumerOptions } from '../options/consumer-options.js';
import { partitionName } from '../records/records.js';
import type { ConsumerRecord, TopicPartition } from '../records/records.js';
import type { AssignedPartition } from './assigned-partition.js';
import { BatchReader, unreadableBatchError } from './batch-reader.js';
import type { NextItem } from './batch-reader.js';
import { commitsSkippedRecords } from '../options/consumer-options.js';
import { ConsumerLag } from './consumer-lag.js';
import { RecordDelivery, decodeBatch } from './record-delivery.js';
import type { AssignedBatch } from './record-delivery.js';
import { toWireFilter } from '../records/record-filter.js';
import { InterceptorChain } from './interceptor-chain.js';
import { EarlierReads } from './earlier-reads.js';
import { PositionFinder } from './position-finder.js';
import type { StartPositionsParts } from './start-positions.js';
import { traceReceipts } from '../observability/tracing.js';
import { UnreadablePartitions } from './unreadable-partitions.js';

/** Bytes delivered before yielding to the event loop. */
const YIELD_AFTER_BYTES = 1024 * 1024;

/** A batch that is corrupt in this many fetches is assumed to be corrupt at its source. */
const MAX_CORRUPT_FETCHES = 3;
const NO_CORRUPTION = { place: '', times: 0 };

export interface ReadingMode {
  /** Suppresses tracing spans and warnings about unavailable partitions. */
  readonly isQuiet?: boolean;
  /** `waitForRecords` also resolves when a lookup has moved a position. */
  readonly wakesOnLookup?: boolean;
}

export class Reading {
  readonly delivery: RecordDelivery;
  readonly earlier = new EarlierReads();
  /** Returns false while partition ownership is in doubt. Nothing is then delivered until its owner calls `signal`. */
  canDeliver: () => boolean = () => true;
  readonly #router: ClusterRouter;
  readonly #tracksMatches: boolean;
  readonly #options: ResolvedConsumerOptions;
  readonly #isolationLevel: v1.IsolationLevel;
  readonly #session: FetchSession;
  readonly #reader: BatchReader;
  readonly #lag: ConsumerLag;
  readonly #finder: PositionFinder;
  readonly #unreadable: UnreadablePartitions | undefined;
  #assigned = new Map<string, AssignedPartition>();
  #failure: BarnabasError | undefined;
  #wake: (() => void) | undefined;
  /** The application has started reading, so data is prefetched. */
  #isStarted = false;
  #isClosed = false;
  /** The location of the last corrupt batch, and how many consecutive times it was seen. */
  #corruption = NO_CORRUPTION;
  #yieldedAtBytes = 0;

  constructor(
    router: ClusterRouter,
    options: ResolvedConsumerOptions,
    { isQuiet = false, wakesOnLookup = false }: ReadingMode = {},
  ) {
    this.#router = router;
    this.#options = options;
    this.#tracksMatches = commitsSkippedRecords(options);
    this.#isolationLevel =
      options.isolationLevel === 'read_committed'
        ? v1.IsolationLevel.READ_COMMITTED
        : v1.IsolationLevel.READ_UNCOMMITTED;
    this.#session = new FetchSession(router, {
      windowBytes: options.fetchMaxBytes,
      maxBytes: Math.min(options.maxPartitionFetchBytes, options.fetchMaxBytes),
      minBytes: options.fetchMinBytes,
      maxWaitMs: options.fetchMaxWaitMs,
      isolationLevel: this.#isolationLevel,
      rack: options.clientRack,
      acceptsFollower: true,
      filter: toWireFilter(options.filter),
    });
    this.#reader = new BatchReader({ ...options, intercept: isQuiet ? undefined : this.#interceptor() });
    this.#lag = new ConsumerLag(router, this.#isolationLevel);
    this.#finder = new PositionFinder(this.lookup, options, {
      onFound: () => {
        this.changed();
        if (wakesOnLookup) this.signal();
      },
      onFailed: (assigned, error) => this.#failPartition(assigned, error),
      isClosed: () => this.#isClosed,
    });
    this.#unreadable = isQuiet ? undefined : new UnreadablePartitions(router.environment, () => this.partitions);
    this.delivery = new RecordDelivery((isReady) => this.#nextBatch(isReady));
  }

  /** The dependencies of position lookups. */
  get lookup(): StartPositionsParts {
    return { router: this.#router, options: this.#options, isolationLevel: this.#isolationLevel };
  }

  lagOf(assigned: AssignedPartition): number | undefined {
    const { records, nextOffset } = this.delivery.restOfBatch(assigned);
    const later = this.#lag.recordsFrom(assigned, nextOffset);
    return later === undefined ? undefined : records + later;
  }

  // --- assignment ---

  get partitions(): readonly AssignedPartition[] {
    return [...this.#assigned.values()];
  }

  find({ topic, partition }: TopicPartition): AssignedPartition | undefined {
    return this.#assigned.get(partitionName(topic, partition));
  }

  /** Replaces the assigned partitions. */
  replace(partitions: readonly AssignedPartition[]): void {
    for (const assigned of this.#assigned.values()) this.#leave(assigned);
    this.delivery.forget();
    this.#assigned = new Map(
      partitions.map((partition) => [partitionName(partition.topic, partition.partition), partition]),
    );
    this.changed();
  }

  /** Adds to the assigned partitions. */
  add(partitions: readonly AssignedPartition[]): void {
    for (const partition of partitions)
      this.#assigned.set(partitionName(partition.topic, partition.partition), partition);
    this.changed();
  }

  remove(partitions: readonly AssignedPartition[]): void {
    for (const partition of partitions) {
      this.#leave(partition);
      const name = partitionName(partition.topic, partition.partition);
      if (this.#assigned.get(name) === partition) this.#assigned.delete(name);
    }
    this.changed();
  }

  #leave(assigned: AssignedPartition): void {
    this.earlier.remember(assigned);
    assigned.leave();
  }

  /** Starts prefetching. */
  start(): void {
    this.#isStarted = true;
    this.#unreadable?.start();
    this.#fetch();
  }

  /** Call after any change that affects whether a partition is fetched. */
  changed(): void {
    this.#reader.dropStale();
    this.#fetch();
  }

  /** Fails the application's next read with an error that affects all partitions. */
  fail(error: BarnabasError): void {
    this.#logUnreadFailure();
    this.#failure = error;
    if (this.#isClosed) this.#logUnreadFailure();
    this.signal();
  }

  /** Logs a failure that no read will throw. */
  #logUnreadFailure(): void {
    if (this.#failure === undefined) return;
    this.#router.environment.logger.warn('A consumer error occurred after the last read', {
      group: this.#options.groupId,
      error: this.#failure,
      action: 'fix the cause; uncommitted records are redelivered',
    });
    this.#failure = undefined;
  }

  /** Reports that the partition cannot be read from its position. */
  #failPartition(assigned: AssignedPartition, error: BarnabasError): void {
    assigned.hold();
    this.#reader.pushEnd(assigned, assigned.generation, error);
    this.signal();
  }

  close(): void {
    this.#isClosed = true;
    this.#logUnreadFailure();
    this.#unreadable?.stop();
    this.#session.close();
    this.signal();
  }

  // --- delivery ---

  /** Total bytes of the delivered batches. */
  get takenBytes(): number {
    return this.#reader.takenBytes;
  }

  /** Whether to yield to the event loop first. */
  shouldYield(): boolean {
    const { takenBytes } = this.#reader;
    if (takenBytes - this.#yieldedAtBytes < YIELD_AFTER_BYTES) return false;
    this.#yieldedAtBytes = takenBytes;
    return true;
  }

  /** Resolves when more data may be available. Supports one waiter at a time. */
  waitForRecords(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  signal(): void {
    const wake = this.#wake;
    this.#wake = undefined;
    wake?.();
  }

  #nextBatch(isReady?: (assigned: AssignedPartition) => boolean): AssignedBatch | undefined {
    if (this.#failure !== undefined) {
      const failure = this.#failure;
      this.#failure = undefined;
      throw failure;
    }
    if (!this.canDeliver()) return undefined;
    for (let item = this.#next(isReady); item !== undefined; item = this.#next(isReady)) {
      if (item.kind === 'batch') {
        this.#trackMatches(item);
        return item;
      }
      this.#onEnd(item.assigned, item.error);
    }
    return undefined;
  }

  /** A filtered batch keeps its offset range, so only its records show where the matches end. */
  #trackMatches({ assigned, batch }: AssignedBatch): void {
    if (!this.#tracksMatches) return;
    const last = decodeBatch(assigned, batch).at(-1);
    if (last !== undefined) assigned.matchedUntil = last.offset + 1;
  }

  /** A corrupt batch is refetched a few times, in case it was corrupted in transit. */
  #next(isReady?: (assigned: AssignedPartition) => boolean): NextItem | undefined {
    for (;;) {
      try {
        return this.#reader.next(isReady);
      } catch (thrown) {
        const error = toBarnabasError(thrown);
        if (error.action !== 'retry-briefly' || this.#isPermanentlyCorrupt(error.facts)) throw error;
        this.changed();
      }
    }
  }

  #isPermanentlyCorrupt({ topic, partition, position }: BarnabasError['facts'] = {}): boolean {
    const place = `${String(topic)}-${String(partition)} ${String(position)}`;
    const isRepeat = this.#corruption.place === place;
    this.#corruption = { place, times: isRepeat ? this.#corruption.times + 1 : 1 };
    if (this.#corruption.times < MAX_CORRUPT_FETCHES) return false;
    this.#corruption = NO_CORRUPTION;
    return true;
  }

  // --- positions that are not in the log ---

  /** Called when a subscription has ended and all its earlier data has been delivered. */
  #onEnd(assigned: AssignedPartition, error: BarnabasError): void {
    const { autoOffsetReset } = this.#options;
    if (error.errorName === 'OFFSET_OUT_OF_RANGE') this.earlier.remember(assigned);
    if (error.errorName === 'OFFSET_OUT_OF_RANGE' && autoOffsetReset !== 'none') {
      const divergingOffset = error.facts?.['divergingOffset'];
      if (typeof divergingOffset === 'number') this.#finder.rewindToDivergence(assigned, divergingOffset);
      else void this.#finder.reset(assigned);
      return;
    }
    // The same position is fetched again if the application continues without a seek.
    throw unreadableBatchError(assigned, error);
  }

  // --- fetching ---

  /** Starts whichever lookup or subscription each partition needs next. */
  #fetch(): void {
    if (!this.#isStarted || this.#isClosed) return;
    for (const assigned of this.#assigned.values()) {
      const { nextPrerequisite } = assigned;
      if (nextPrerequisite === 'leader') void this.#finder.findLeader(assigned);
      else if (nextPrerequisite === 'subscription') this.#subscribe(assigned);
      else if (nextPrerequisite === 'position') void this.#finder.findStartPosition(assigned);
    }
  }

  #subscribe(assigned: AssignedPartition): void {
    const { generation, topic, partition, assignedTopicId } = assigned;
    const position = { offset: assigned.position, lastEpoch: assigned.positionEpoch, topicId: assigned.topicId };
    const subscription = this.#session.subscribe({ topic, topicId: assignedTopicId, partition }, position, {
      onData: (data) => this.#onData(assigned, generation, data),
      onError: (error) => {
        assigned.hold();
        this.#reader.pushEnd(assigned, generation, error);
        this.signal();
      },
    });
    assigned.attach(subscription);
  }

  #onData(assigned: AssignedPartition, generation: number, data: FetchedData): void {
    const isCommitted = this.#isolationLevel === v1.IsolationLevel.READ_COMMITTED;
    assigned.endOffset = isCommitted ? data.lastStableOffset : data.highWatermark;
    if (generation === assigned.generation) this.#lag.fetched(assigned, data);
    this.#reader.push(assigned, generation, data);
    this.signal();
  }

  #interceptor(): ((records: readonly ConsumerRecord[]) => readonly ConsumerRecord[]) | undefined {
    const { logger, tracer } = this.#router.environment;
    const tracing = tracer === undefined ? [] : [traceReceipts(tracer)];
    const chain = new InterceptorChain([...tracing, ...this.#options.interceptors], logger);
    return chain.isEmpty ? undefined : (records) => chain.onConsume(records);
  }
}
