/**
 * An open partition log. It creates and connects the parts from the lower folders, holds the state that they share, and
 * applies appends to that state. Truncation is in log-truncation.ts, and retention in apply-retention.ts.
 *
 * Invariants: L1 to L8 of docs/protocols/partition-log.md. Structural changes (truncation, retention, closing and
 * verification) run one at a time. Appends and reads do not wait for them.
 */
import { assert, checkPermit, partitionDataId, EventQueue, formatPartition } from '@barnabas/common';
import type { DestructionPermit } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import type { NewSeal } from '@barnabas/store';
import type { CompactOptions, CompactionInput, CompactionPlan, CompactionResult } from '../api/compaction.js';
import type { KeyReadRequest, KeyReadResult } from '../api/key-lookups.js';
import { rollingConfig } from '../api/log-config.js';
import type { LogConfig } from '../api/log-config.js';
import { encodeStateCheckpoint } from '../recovery/state-checkpoint.js';
import type { AcceptedLoss, ScrubStep } from '../api/repair.js';
import type {
  AppendResult,
  CopySource,
  EpochEndOffset,
  FollowerAppendOptions,
  LeaderAppendOptions,
  LeaderAppendResult,
  LogSummary,
  OpenTransaction,
  PartitionLog,
  ProducerDescription,
  ReadRequest,
  ReadResult,
  RetentionInput,
  RetentionResult,
  TimestampAndOffset,
  VerifyReport,
} from '../api/partition-log.js';
import type { TopicPartition } from '../api/topic-partition.js';
import { LogCompaction } from '../compaction/log-compaction.js';
import { LogDestruction } from '../storage/log-destruction.js';
import { LogHealth } from '../storage/log-health.js';
import { LogReader } from '../read/log-reader.js';
import { LogStart } from '../retention/log-start.js';
import type { LogState } from '../state/log-state.js';
import { LogWriter } from '../append/log-writer.js';
import { OnlineRepair } from '../repair/online-repair.js';
import { encodeSegmentEnd, SUMMARIES } from '../state/segment-end.js';
import { StoredLogTier } from '../tier/log-tier.js';
import { DelayedRecords } from '../retention/delayed-records.js';
import { KeyIndexSwitch } from '../key-index/key-index-switch.js';
import { planFollowerAppend, planLeaderAppend } from '../append/append-plan.js';
import type { ConditionView } from '../append/append-condition.js';
import { outcomeOf } from '../state/log-transactions.js';
import type { LogParts, LogEnvironment, OpenedLog } from './log-parts.js';
import type { StoredBatch } from '../storage/stored-batches.js';
import { truncateFullyAndStartAt, truncateTo } from './log-truncation.js';
import { applyRetention, closeSegmentIfDue } from './apply-retention.js';

export class StoredPartitionLog implements PartitionLog, LogParts {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly checkpointedHighWatermark: number;
  readonly health: LogHealth;
  readonly writer: LogWriter;
  readonly reader: LogReader;
  readonly compaction: LogCompaction;
  readonly start: LogStart;
  readonly delayed: DelayedRecords;
  readonly tier: StoredLogTier;
  readonly repair: OnlineRepair;
  readonly maintenance = new EventQueue();
  readonly keys: KeyIndexSwitch;
  state: LogState;
  highWatermark: number;
  losses: readonly AcceptedLoss[];
  rollConfig: LogConfig;
  /** Whether the last append was as leader. Only a leader keeps the tail in memory. */
  isLeading = false;
  /** Stays set if a truncation fails, because the state then no longer describes the disk. */
  isTruncating = false;

  constructor(
    partition: TopicPartition,
    public config: LogConfig,
    readonly environment: LogEnvironment,
    opened: OpenedLog,
  ) {
    this.topic = partition.topic;
    this.topicId = partition.topicId;
    this.partition = partition.partition;
    this.checkpointedHighWatermark = opened.highWatermark;
    this.rollConfig = this.#rollConfigOf(config);
    this.state = opened.state;
    this.state.segments.estimateAppendTimes(environment.clock.now());
    this.losses = opened.losses;
    this.highWatermark = Math.min(opened.highWatermark, this.state.logEndOffset);
    const shared = {
      ...environment,
      log: this,
      destruction: new LogDestruction(this, environment.rule),
      state: () => this.state,
      config: () => this.config,
      flush: () => this.writer.flush(),
      read: (request: ReadRequest) => this.reader.read(request),
      abortedIn: (from: number, to: number) => this.reader.abortedIn(from, to),
      runSerialized: <T>(job: () => Promise<T>) => this.runExclusive(job),
    };
    this.keys = new KeyIndexSwitch(this.topic, {
      store: environment.keyIndex,
      timers: environment.timers,
      log: shared.state,
      read: shared.read,
      onFailure: (error) => {
        if (this.health.isClosed || this.health.offline !== undefined) return;
        const action = 'none; the index is rebuilt. If this recurs, check the disk';
        environment.logger.warn('Failed to use the key index of a partition', {
          partition: formatPartition(this),
          action,
          error,
        });
      },
    });
    this.writer = new LogWriter(
      {
        ...shared,
        maxWriteBytes: environment.limits.maxWriteBytes,
        maxUnstableBytes: environment.limits.maxUnstableBytes,
        policy: () => this.config,
        usesValueFile: (bytes) => bytes >= environment.limits.minValueFileBytes && environment.mayUseValueFiles(),
        onWritten: (endOffset) => environment.tail.written(endOffset, this.isLeading),
        onFailure: (error) => this.health.handleWriteFailure(error),
      },
      this.state.logEndOffset,
    );
    this.health = new LogHealth(this, {
      ...shared,
      requestRepair: () => environment.requestRepair(this.isTruncating ? undefined : this.repair.outline),
      onOffline: (error) => {
        this.writer.stop(error);
        environment.tail.forget();
        environment.onOffline(this, error);
      },
    });
    this.reader = new LogReader({
      ...shared,
      health: this.health,
      repair: () => this.repair,
      tier: () => this.tier,
      writtenTo: () => this.writer.stableEndOffset,
    });
    this.tier = new StoredLogTier(
      { ...shared, checkpointedStart: () => this.start.checkpointed },
      opened.localStartOffset,
    );
    this.compaction = new LogCompaction(
      {
        ...shared,
        localStartOffset: () => this.tier.localStartOffset,
        runSerialized: (job) => this.repair.runRepeatable(job),
        rewriting: (change) => this.reader.rewriting(change),
        restartReads: () => this.reader.restartReads(),
        invalidateCache: (endOffset) => environment.tail.evictBelow(endOffset),
        removed: (key, offset) => this.keys.current?.removed(key, offset),
        undecodable: (baseOffset, error) =>
          environment.logger.warn('Log cleanup retained a batch whose records cannot be decoded', {
            partition: formatPartition(this),
            baseOffset,
            action: 'fix the producer that wrote it; consumers cannot decode this batch either',
            error,
          }),
      },
      opened.cleaner,
    );
    this.repair = new OnlineRepair({
      ...shared,
      environment,
      health: this.health,
      compaction: this.compaction,
      rewriting: (change) => this.reader.rewriting(change),
    });
    this.delayed = new DelayedRecords(shared);
    this.start = new LogStart(
      {
        ...shared,
        config: () => this.rollConfig,
        closeSegment: () => this.closeSegment(),
        persist: () => environment.storage.checkpoint({ offsets: this }),
        producerIdExpirationMs: environment.limits.producerIdExpirationMs,
        contentOf: (segment) => this.delayed.in(segment),
      },
      Math.min(opened.logStartOffset, this.state.logStartOffset),
      opened.isReclaimed,
    );
  }

  /** Call it once, before the log is used. */
  openKeyIndex(): Promise<void> {
    return this.keys.open(this.config.keyIndexEnable === true);
  }

  get logStartOffset(): number {
    return this.state.logStartOffset;
  }

  get logEndOffset(): number {
    return this.state.logEndOffset;
  }

  get stableEndOffset(): number {
    return this.writer.stableEndOffset;
  }

  get recoveryPoint(): number {
    return this.writer.recoveryPoint;
  }

  get sizeInBytes(): number {
    return this.state.segments.sizeInBytes;
  }

  get latestEpoch(): number {
    return this.state.epochs.latest;
  }

  get offline(): BarnabasError | undefined {
    return this.health.offline;
  }

  get unstableBytes(): number {
    return this.writer.unstableBytes;
  }

  get isSaturated(): boolean {
    return this.writer.isSaturated;
  }

  setLosses(losses: readonly AcceptedLoss[]): Promise<void> {
    return this.runExclusive(async () => {
      await this.writer.flush();
      await this.environment.storage.checkpoint({ losses });
      this.losses = losses;
    });
  }

  summary(): LogSummary {
    const { logStartOffset, logEndOffset, highWatermark } = this;
    const epochs = [...this.state.epochs.starts];
    const undecidedFromOffset = this.state.transactions.open[0]?.firstOffset ?? -1;
    return { logStartOffset, logEndOffset, highWatermark, gaps: [], epochs, isEndKnown: true, undecidedFromOffset };
  }

  lastStableOffset(highWatermark: number): number {
    return Math.max(this.logStartOffset, this.state.transactions.lastStableOffset(highWatermark));
  }

  isInTransaction(producerId: number, producerEpoch: number): boolean {
    const { producers, transactions } = this.state;
    return transactions.isOpen(producerId) && producers.entry(producerId)?.producerEpoch === producerEpoch;
  }

  openTransactions(): readonly OpenTransaction[] {
    const { producers, transactions } = this.state;
    return transactions.open.map(({ producerId, firstOffset }) => {
      const open = { producerId, firstOffset, producerEpoch: producers.entry(producerId)?.producerEpoch ?? -1 };
      return this.state.isOpenSinceBefore(producerId, this.lastLossEpoch) ? { ...open, isInDoubt: true } : open;
    });
  }

  producers(): readonly ProducerDescription[] {
    const { producers, transactions } = this.state;
    return [...producers.entries()].map(({ producerId, producerEpoch, lastSeenMs, batches }) => ({
      producerId,
      producerEpoch,
      lastSeenMs,
      lastSequence: batches.at(-1)?.lastSequence ?? -1,
      transactionStart: transactions.startOf(producerId),
    }));
  }

  get producerCount(): number {
    return this.state.producers.size;
  }

  get keyCacheBytes(): number {
    return this.keys.current?.cacheBytes ?? 0;
  }

  clearKeyCache(): void {
    this.keys.current?.clearCache();
  }

  noteHighWatermark(offset: number): void {
    assert(offset <= this.logEndOffset, 'the high watermark must not exceed the log end offset', {
      highWatermark: offset,
      logEndOffset: this.logEndOffset,
    });
    this.highWatermark = offset;
    this.state.transactions.committed(offset);
  }

  appendAsLeader(batches: Buffer, options: LeaderAppendOptions): LeaderAppendResult {
    this.health.checkUsable();
    const plan = planLeaderAppend(
      this.state,
      this.config,
      batches,
      options,
      () => this.#conditionView(),
      this.lastLossEpoch,
    );
    if (plan.kind === 'append') {
      if ((options.origin ?? 'client') === 'client') this.#admitProducers(plan.batches);
      if (this.compaction.tombstonesExpiredTo > this.state.logEndOffset) this.#leadWithPartialCopy();
      const { baseOffset, lastOffset, stable } = this.#append(plan.batches, options.now, true);
      return { baseOffset, lastOffset, logAppendTime: plan.logAppendTime, duplicate: false, stable };
    }
    const { baseOffset, lastOffset } = plan;
    const stable = lastOffset < this.writer.stableEndOffset ? Promise.resolve() : this.writer.whenStable();
    return { baseOffset, lastOffset, logAppendTime: -1, duplicate: true, stable };
  }

  appendAsFollower(
    batches: Buffer,
    { ownsBuffer = false, expiredRequestsEndOffset }: FollowerAppendOptions = {},
  ): AppendResult {
    this.health.checkUsable();
    const planned = planFollowerAppend(this.state, batches, ownsBuffer);
    const result = this.#append(planned, this.environment.clock.now(), false);
    if (expiredRequestsEndOffset !== undefined) {
      for (const { header } of planned) this.state.producers.expireRequest(header, expiredRequestsEndOffset);
    }
    return result;
  }

  #admitProducers(batches: readonly StoredBatch[]): void {
    const { producers } = this.state;
    for (const { header } of batches) {
      if (header.producerId !== -1 && producers.entry(header.producerId) === undefined)
        this.environment.producerMemory.admit(header.producerId, producers.size);
    }
  }

  /** After an unclean election, new records take offsets that the copied log had already compacted. */
  #leadWithPartialCopy(): void {
    this.compaction.truncating(this.state.logEndOffset).catch((error: unknown) => this.health.handleFailure(error));
  }

  #append(batches: readonly StoredBatch[], now: number, asLeader: boolean): AppendResult {
    const [first, last] = [batches[0], batches.at(-1)];
    assert(first !== undefined && last !== undefined, 'an append must contain a batch');
    this.isLeading = asLeader;
    const { active } = this.state.segments;
    const segmentEnd = active.isFull(first.header, this.rollConfig) ? this.encodedSegmentEnd(now) : undefined;
    let hasAborted = false;
    for (const batch of batches) {
      const outcome = outcomeOf(batch.header, batch.bytes);
      hasAborted ||= outcome === 'abort';
      this.state.appended(batch.header, now, outcome);
      this.environment.tail.append(batch);
    }
    this.keys.current?.appended(batches, asLeader && !hasAborted);
    const stable = this.writer.enqueue(first.header.baseOffset, segmentEnd, batches);
    return { baseOffset: first.header.baseOffset, lastOffset: last.header.lastOffset, logAppendTime: -1, stable };
  }

  #conditionView(): ConditionView {
    return {
      logEndOffset: this.state.logEndOffset,
      prunedBelow: Math.max(this.state.logStartOffset, this.compactedTo),
      lastOffsetOf: (key) => this.keys.require().lastOffsetOf(key),
    };
  }

  expiredRequestsEndOffset(): number {
    return this.state.producers.expiredRequestsEndOffset(this.logEndOffset);
  }

  whenDrained(): Promise<void> {
    return this.writer.whenDrained();
  }

  whenStable(): Promise<void> {
    return this.writer.whenStable();
  }

  flush(): Promise<void> {
    return this.writer.flush();
  }

  read(request: ReadRequest): Promise<ReadResult> {
    return this.reader.read(request);
  }

  readCached(request: ReadRequest): ReadResult | undefined {
    return this.reader.readCached(request);
  }

  offsetForTimestamp(
    timestamp: number,
    options: { readonly maxOffset: number },
  ): Promise<TimestampAndOffset | undefined> {
    return this.reader.offsetForTimestamp(timestamp, options.maxOffset);
  }

  recordAtOrAfter(
    offset: number,
    { maxOffset, committedOnly }: Pick<ReadRequest, 'maxOffset' | 'committedOnly'>,
  ): Promise<TimestampAndOffset | undefined> {
    return this.reader.recordAtOrAfter(offset, maxOffset, committedOnly);
  }

  countRecords(
    from: number,
    to: number,
    options?: { readonly includesAborted?: boolean | undefined },
  ): Promise<number> {
    return this.reader.countRecords(from, to, this.losses, options?.includesAborted === true);
  }

  offsetOfMaxTimestamp(): Promise<TimestampAndOffset | undefined> {
    return this.reader.offsetOfMaxTimestamp();
  }

  endOffsetForEpoch(leaderEpoch: number): EpochEndOffset | undefined {
    return this.state.epochs.endOffsetFor(leaderEpoch, this.logEndOffset);
  }

  async learnKeys(keys: readonly Uint8Array[]): Promise<void> {
    this.health.checkUsable();
    await this.keys.require().learn(keys);
  }

  restartedKeyLookups(): Promise<void> | undefined {
    return this.keys.current?.restartedLookups();
  }

  knowsKeys(keys: readonly Uint8Array[]): boolean {
    return keys.every((key) => this.keys.current?.lastOffsetOf(key) !== undefined);
  }

  async readKey(request: KeyReadRequest): Promise<KeyReadResult> {
    this.health.checkUsable();
    return this.keys.require().read(request);
  }

  truncateTo(offset: number, permit: DestructionPermit): Promise<void> {
    return truncateTo(this, offset, permit);
  }

  truncateFullyAndStartAt(offset: number, permit: DestructionPermit, source?: CopySource): Promise<void> {
    return truncateFullyAndStartAt(this, offset, permit, source);
  }

  delayedRecordsBelow(offset: number, now: number): Promise<number> {
    this.health.checkUsable();
    return this.delayed.countBelow(Math.min(offset, this.logEndOffset), now);
  }

  async deleteRecordsBefore(offset: number, permit: DestructionPermit): Promise<void> {
    this.health.checkUsable();
    if (offset < 0 || offset > this.logEndOffset) throw this.reader.outOfRange(offset);
    checkPermit(permit, partitionDataId(this), offset);
    await this.start.raiseTo(offset);
    this.keys.current?.logStartMoved();
  }

  applyRetention(input: RetentionInput): Promise<RetentionResult> {
    return applyRetention(this, input);
  }

  closeSegmentIfDue(input: RetentionInput): Promise<void> {
    return closeSegmentIfDue(this, input);
  }

  get compactedTo(): number {
    return Math.max(this.compaction.cleanedTo, this.tombstonesExpiredTo);
  }

  get isPartlyCompacted(): boolean {
    return this.compaction.isUnfinished;
  }

  get tombstonesExpiredTo(): number {
    return this.compaction.tombstonesExpiredTo;
  }

  compactionPlan(input: CompactionInput): CompactionPlan | undefined {
    return this.compaction.plan(input);
  }

  compact(options: CompactOptions): Promise<CompactionResult> {
    this.health.checkUsable();
    return this.compaction.run(options);
  }

  verify(): Promise<VerifyReport> {
    return this.runExclusive(() => this.reader.verify());
  }

  scrub(offset: number): Promise<ScrubStep> {
    return this.repair.scrub(offset);
  }

  /** A write in the background has failed: the log goes offline. */
  writeFailed(error: unknown): void {
    this.health.handleWriteFailure(error);
  }

  get mayCheckpoint(): boolean {
    return this.offline === undefined && this.recoveryPoint === this.stableEndOffset;
  }

  /** Returns undefined if it is not known where the sealed database ends. */
  encodeState(seal: NewSeal): Buffer | undefined {
    if (seal.firstPendingKey === undefined && !this.writer.isIdle) return undefined;
    return encodeStateCheckpoint(seal, this.state, this.start.isReclaimed);
  }

  /** Flushes the log and writes a final segment end, so that no recovery is needed. */
  async close(): Promise<void> {
    try {
      if (this.health.isClosed) return;
      await this.runExclusive(async () => {
        await this.writer.flush();
        if (this.state.segments.active.isEmpty) return;
        await this.writer.finish(this.logEndOffset, this.encodedSegmentEnd(this.environment.clock.now()));
      });
    } catch (error) {
      // If the log is offline, the cause has already been reported.
      if (this.offline === undefined) throw error;
    } finally {
      await this.abandon();
    }
  }

  /** Stops without flushing, for example before a deletion. Closes the storage. */
  async abandon(): Promise<void> {
    this.writer.stop(this.health.close());
    this.environment.tail.forget();
    await this.maintenance.close();
    await this.writer.whenIdle();
    await this.keys.stop();
    await this.environment.storage.close();
  }

  configure(config: LogConfig): void {
    this.config = config;
    this.rollConfig = this.#rollConfigOf(config);
    this.keys.set(config.keyIndexEnable === true);
  }

  get lastLossEpoch(): number {
    return this.losses.at(-1)?.leaderEpoch ?? -1;
  }

  /** Runs structural changes one at a time. A disk failure or corruption takes the log offline. */
  async runExclusive<T>(job: () => Promise<T>): Promise<T> {
    this.health.checkUsable();
    try {
      return await this.maintenance.push(async () => {
        this.health.checkUsable();
        return job();
      });
    } catch (error) {
      throw this.health.handleFailure(error);
    }
  }

  expireProducers(now: number): void {
    const { producers, transactions } = this.state;
    producers.expire(
      { now, expiry: this.environment.clock },
      this.environment.limits.producerIdExpirationMs,
      transactions,
    );
  }

  encodedSegmentEnd(now: number): Buffer {
    this.expireProducers(now);
    return encodeSegmentEnd(this.state.closeSegment(this.compaction.mayMergeSegments ? 1 : SUMMARIES));
  }

  /** Closes the active segment without waiting for it to fill. */
  closeSegment(): Promise<void> {
    return this.writer.enqueue(this.state.logEndOffset, this.encodedSegmentEnd(this.environment.clock.now()), []);
  }

  /** Uses smaller segments on a small disk, because space is freed only in whole segments. */
  #rollConfigOf(config: LogConfig): LogConfig {
    const { maxSegmentBytes = Infinity } = this.environment.limits;
    const rolling = rollingConfig(config, this);
    return rolling.segmentBytes <= maxSegmentBytes ? rolling : { ...rolling, segmentBytes: maxSegmentBytes };
  }
}
