/**
 * A partition log stored in one database. This class wires together the following parts, which own the logic:
 *
 *   append-plan    validates appends           log-state      tracks the in-memory state
 *   log-writer     writes to disk              log-reader     reads batches
 *   recovery       rebuilds the state          log-start      deletes the oldest data
 *   log-health     takes the log offline       compaction/    removes superseded records
 *   key-index/     maps keys to offsets        tier/          handles tiered storage
 *
 * Invariants: L1 to L8 of docs/protocols/partition-log.md. Structural changes (truncation, retention, closing and
 * verification) run one at a time. Appends and reads do not wait for them.
 */
import { assert, EventQueue } from '@barnabas/common';
import type { Clock, DestructionRule, Logger, Timers } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { NewSeal } from '@barnabas/store';
import { planFollowerAppend, planLeaderAppend } from './append/append-plan.js';
import type { PlannedBatch } from './append/append-plan.js';
import type { ProducerMemory } from './append/producer-memory.js';
import { LogCompaction } from './compaction/log-compaction.js';
import type { CompactOptions, CompactionInput, CompactionPlan, CompactionResult } from './compaction/types.js';
import type { ConditionView } from './key-index/append-condition.js';
import { LogKeys } from './key-index/log-keys.js';
import type { KeyIndexStore } from './key-index/key-index.js';
import type { KeyReadRequest, KeyReadResult } from './key-index/types.js';
import { rollingConfig } from './log-config.js';
import type { LogConfig } from './log-config.js';
import type { LogMetrics } from './log-metrics.js';
import { LogDestruction } from './log-destruction.js';
import { LogHealth } from './log-health.js';
import { LogReader } from './read/log-reader.js';
import { LogStart } from './retention/log-start.js';
import type { LogState } from './log-state.js';
import { outcomeOf } from './append/log-transactions.js';
import { LogWriter } from './append/log-writer.js';
import { recover } from './recovery/recovery.js';
import { encodeStateCheckpoint } from './recovery/state-checkpoint.js';
import type { LogOutline } from './repair/closed-repair.js';
import { OnlineRepair } from './repair/online-repair.js';
import type { RangeFetcher } from './repair/range-fetcher.js';
import type { ScrubStep } from './repair/types.js';
import { isDueToClose } from './retention/retention.js';
import type { RetentionInput } from './retention/retention.js';
import { encodeSegmentEnd, SUMMARIES } from './segments/segment-end.js';
import { nameOf } from './storage-errors.js';
import { batchStart } from './read/stored-batches.js';
import type { LogTail } from './read/tail-cache.js';
import { StoredLogTier } from './tier/log-tier.js';
import { decodeRemotePart } from './tier/tiered-log-state.js';
import type { RemotePart } from './tier/tiered-log-state.js';
import { DelayedRecords } from './retention/delayed-records.js';
import type { SegmentSummary } from './segments/segments.js';
import type {
  AcceptedLoss,
  AppendResult,
  CopySource,
  EpochEndOffset,
  FollowerAppendOptions,
  LeaderAppendOptions,
  LeaderAppendResult,
  LogLimits,
  LogSummary,
  OpenTransaction,
  PartitionLog,
  ProducerDescription,
  ReadRequest,
  ReadResult,
  RemoteSegments,
  RetentionResult,
  TimestampAndOffset,
  TopicPartition,
  VerifyReport,
} from './types.js';
import type { LogStorage } from './storage/log-storage.js';
import type { LogCheckpoint } from './directories/checkpoints.js';

export interface LogEnvironment {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: LogMetrics;
  readonly rule: DestructionRule;
  readonly limits: LogLimits;
  readonly storage: LogStorage;
  readonly tail: LogTail;
  readonly producerMemory?: ProducerMemory | undefined;
  readonly keyIndex: KeyIndexStore;
  readonly fetcher: () => RangeFetcher;
  /** See DirectoryRepairs.requestReopen. */
  readonly requestRepair: (outline: LogOutline | undefined) => boolean;
  /** The remote storage for older segments, or undefined if the broker has none. */
  readonly remote: RemoteSegments | undefined;
  readonly mayUseStateCheckpoints: () => boolean;
  readonly mayUseValueFiles: () => boolean;
  readonly onOffline: (log: PartitionLog, error: BarnabasError) => void;
}

/** A log as recovery hands it over. */
export interface OpenedLog extends Omit<LogCheckpoint, 'state' | 'doubt'> {
  readonly state: LogState;
  /** The disk space below the log start is known to have been reclaimed. */
  readonly isReclaimed: boolean;
}

export class StoredPartitionLog implements PartitionLog {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly checkpointedHighWatermark: number;
  readonly #health: LogHealth;
  readonly #writer: LogWriter;
  readonly #reader: LogReader;
  readonly #compaction: LogCompaction;
  readonly #start: LogStart;
  readonly #waiting: DelayedRecords;
  readonly tier: StoredLogTier;
  readonly repair: OnlineRepair;
  readonly #maintenance = new EventQueue();
  /** Set if the topic has key.index.enable. */
  #keys: LogKeys | undefined;
  /** Serializes the creation and removal of the key index. */
  #keysChanging: Promise<void> = Promise.resolve();
  #state: LogState;
  #highWatermark: number;
  #losses: readonly AcceptedLoss[];
  #rollConfig: LogConfig;
  /** Whether the last append was as leader. Only a leader keeps the tail in memory. */
  #isLeading = false;
  /** Stays set if a truncation fails, because the state then no longer describes the disk. */
  #isTruncating = false;

  constructor(
    partition: TopicPartition,
    private currentConfig: LogConfig,
    private readonly environment: LogEnvironment,
    opened: OpenedLog,
  ) {
    this.topic = partition.topic;
    this.topicId = partition.topicId;
    this.partition = partition.partition;
    this.#rollConfig = this.#rollConfigOf(currentConfig);
    this.#state = opened.state;
    this.#state.segments.estimateAppendTimes(environment.clock.now());
    this.#losses = opened.losses;
    this.checkpointedHighWatermark = opened.highWatermark;
    this.#highWatermark = Math.min(opened.highWatermark, this.logEndOffset);
    this.#writer = new LogWriter(
      {
        storage: environment.storage,
        clock: environment.clock,
        timers: environment.timers,
        metrics: environment.metrics,
        maxWriteBytes: environment.limits.maxWriteBytes,
        maxUnstableBytes: environment.limits.maxUnstableBytes,
        policy: () => this.currentConfig,
        usesValueFile: (bytes) => bytes >= environment.limits.minValueFileBytes && environment.mayUseValueFiles(),
        onWritten: (endOffset) => environment.tail.written(endOffset, this.#isLeading),
        onFailure: (error) => this.#health.handleWriteFailure(error),
      },
      this.logEndOffset,
    );
    this.#health = new LogHealth(this, {
      logger: environment.logger,
      requestRepair: () => environment.requestRepair(this.#isTruncating ? undefined : this.repair.outline),
      onOffline: (error) => {
        this.#writer.stop(error);
        environment.tail.forget();
        environment.onOffline(this, error);
      },
    });
    this.#reader = new LogReader({
      log: this,
      health: this.#health,
      repair: () => this.repair,
      metrics: environment.metrics,
      storage: environment.storage,
      tail: environment.tail,
      state: () => this.#state,
      tier: () => this.tier,
      writtenTo: () => this.stableEndOffset,
    });
    const destruction = new LogDestruction(partition, environment.rule);
    this.tier = new StoredLogTier(
      {
        destruction,
        logger: environment.logger,
        checkpointedStart: () => this.#start.checkpointed,
        log: partition,
        remote: environment.remote,
        storage: environment.storage,
        state: () => this.#state,
        config: () => this.currentConfig,
        read: (request) => this.#reader.read(request),
        abortedIn: (from, to) => this.#reader.abortedIn(from, to),
        runSerialized: (job) => this.#maintain(job),
      },
      opened.localStartOffset,
    );
    this.#compaction = new LogCompaction(
      {
        destruction,
        storage: environment.storage,
        state: () => this.#state,
        config: () => this.currentConfig,
        localStartOffset: () => this.tier.localStartOffset,
        flush: () => this.#writer.flush(),
        runSerialized: (job) => this.repair.runRepeatable(job),
        rewriting: (change) => this.#reader.rewriting(change),
        restartReads: () => this.#reader.restartReads(),
        invalidateCache: (endOffset) => environment.tail.evictBelow(endOffset),
        abortedIn: (from, to) => this.#reader.abortedIn(from, to),
        removed: (key, offset) => this.#keys?.removed(key, offset),
        undecodable: (baseOffset, error) =>
          environment.logger.warn('Log cleanup retained a batch whose records cannot be decoded', {
            partition: nameOf(this),
            baseOffset,
            action: 'fix the producer that wrote it; consumers cannot decode this batch either',
            error,
          }),
      },
      opened.cleaner,
    );
    this.repair = new OnlineRepair({
      environment,
      log: this,
      health: this.#health,
      compaction: this.#compaction,
      state: () => this.#state,
      runSerialized: (job) => this.#maintain(job),
      rewriting: (change) => this.#reader.rewriting(change),
    });
    this.#waiting = new DelayedRecords({
      state: () => this.#state,
      config: () => this.currentConfig,
      read: (request) => this.#reader.read(request),
    });
    this.#start = new LogStart(
      {
        destruction,
        storage: environment.storage,
        state: () => this.#state,
        config: () => this.#rollConfig,
        flush: () => this.#writer.flush(),
        closeSegment: () => this.#closeSegment(),
        runSerialized: (job) => this.#maintain(job),
        persist: () => environment.storage.checkpoint({ offsets: this }),
        producerIdExpirationMs: environment.limits.producerIdExpirationMs,
        contentOf: (segment) => this.#waiting.in(segment),
      },
      Math.min(opened.logStartOffset, this.logStartOffset),
      opened.isReclaimed,
    );
  }

  /** Call it once, before the log is used. */
  async openKeyIndex(): Promise<void> {
    if (this.currentConfig.keyIndexEnable !== true) return this.environment.keyIndex.destroy();
    this.#keys = this.#newKeys();
    await this.#keys.open();
  }

  get config(): LogConfig {
    return this.currentConfig;
  }

  get logStartOffset(): number {
    return this.#state.logStartOffset;
  }

  get logEndOffset(): number {
    return this.#state.logEndOffset;
  }

  get stableEndOffset(): number {
    return this.#writer.stableEndOffset;
  }

  get recoveryPoint(): number {
    return this.#writer.recoveryPoint;
  }

  get sizeInBytes(): number {
    return this.#state.segments.sizeInBytes;
  }

  get latestEpoch(): number {
    return this.#state.epochs.latest;
  }

  get highWatermark(): number {
    return this.#highWatermark;
  }

  get offline(): BarnabasError | undefined {
    return this.#health.offline;
  }

  get unstableBytes(): number {
    return this.#writer.unstableBytes;
  }

  get isSaturated(): boolean {
    return this.#writer.isSaturated;
  }

  get losses(): readonly AcceptedLoss[] {
    return this.#losses;
  }

  setLosses(losses: readonly AcceptedLoss[]): Promise<void> {
    return this.#maintain(async () => {
      await this.#writer.flush();
      await this.environment.storage.checkpoint({ losses });
      this.#losses = losses;
    });
  }

  summary(): LogSummary {
    const { logStartOffset, logEndOffset, highWatermark } = this;
    const epochs = [...this.#state.epochs.starts];
    const undecidedFromOffset = this.#state.transactions.open[0]?.firstOffset ?? -1;
    return {
      logStartOffset,
      logEndOffset,
      highWatermark,
      gaps: [],
      epochs,
      isEndKnown: true,
      undecidedFromOffset,
    };
  }

  get #lastLossEpoch(): number {
    return this.#losses.at(-1)?.leaderEpoch ?? -1;
  }

  lastStableOffset(highWatermark: number): number {
    return Math.max(this.logStartOffset, this.#state.transactions.lastStableOffset(highWatermark));
  }

  isInTransaction(producerId: number, producerEpoch: number): boolean {
    const { producers, transactions } = this.#state;
    return transactions.isOpen(producerId) && producers.entry(producerId)?.producerEpoch === producerEpoch;
  }

  openTransactions(): readonly OpenTransaction[] {
    const { producers, transactions } = this.#state;
    return transactions.open.map(({ producerId, firstOffset }) => {
      const open = { producerId, firstOffset, producerEpoch: producers.entry(producerId)?.producerEpoch ?? -1 };
      return this.#state.isOpenSinceBefore(producerId, this.#lastLossEpoch) ? { ...open, isInDoubt: true } : open;
    });
  }

  producers(): readonly ProducerDescription[] {
    const { producers, transactions } = this.#state;
    return [...producers.entries()].map(({ producerId, producerEpoch, lastSeenMs, batches }) => ({
      producerId,
      producerEpoch,
      lastSeenMs,
      lastSequence: batches.at(-1)?.lastSequence ?? -1,
      transactionStart: transactions.startOf(producerId),
    }));
  }

  get producerCount(): number {
    return this.#state.producers.size;
  }

  get keyCacheBytes(): number {
    return this.#keys?.cacheBytes ?? 0;
  }

  clearKeyCache(): void {
    this.#keys?.clearCache();
  }

  configure(config: LogConfig): void {
    this.currentConfig = config;
    this.#rollConfig = this.#rollConfigOf(config);
    const before = this.#keys;
    if ((config.keyIndexEnable === true) === (before !== undefined)) return;
    const keys = before === undefined ? this.#newKeys() : undefined;
    this.#keys = keys;
    this.#keysChanging = this.#keysChanging
      .then(async () => {
        await before?.stop();
        await (keys === undefined ? this.environment.keyIndex.destroy() : keys.begin());
      })
      .catch((error: unknown) => this.#keysFailed(error));
  }

  /** Uses smaller segments on a small disk, because space is freed only in whole segments. */
  #rollConfigOf(config: LogConfig): LogConfig {
    const { maxSegmentBytes = Infinity } = this.environment.limits;
    const rolling = rollingConfig(config, this);
    return rolling.segmentBytes <= maxSegmentBytes ? rolling : { ...rolling, segmentBytes: maxSegmentBytes };
  }

  noteHighWatermark(offset: number): void {
    assert(offset <= this.logEndOffset, 'the high watermark must not exceed the log end offset', {
      highWatermark: offset,
      logEndOffset: this.logEndOffset,
    });
    this.#highWatermark = offset;
    this.#state.transactions.committed(offset);
  }

  appendAsLeader(batches: Buffer, options: LeaderAppendOptions): LeaderAppendResult {
    this.#health.checkUsable();
    const plan = planLeaderAppend(
      this.#state,
      this.currentConfig,
      batches,
      options,
      this.#conditionView,
      this.#lastLossEpoch,
    );
    if (plan.kind === 'append') {
      if ((options.origin ?? 'client') === 'client') this.#admitProducers(plan.batches);
      if (this.tombstonesExpiredTo > this.logEndOffset) this.#leadWithPartialCopy();
      const { baseOffset, lastOffset, stable } = this.#append(plan.batches, options.now, true);
      return { baseOffset, lastOffset, logAppendTime: plan.logAppendTime, duplicate: false, stable };
    }
    const { baseOffset, lastOffset } = plan;
    const stable = lastOffset < this.stableEndOffset ? Promise.resolve() : this.#writer.whenStable();
    return { baseOffset, lastOffset, logAppendTime: -1, duplicate: true, stable };
  }

  #admitProducers(batches: readonly PlannedBatch[]): void {
    const { producers } = this.#state;
    for (const { header } of batches) {
      if (header.producerId !== -1 && producers.entry(header.producerId) === undefined)
        this.environment.producerMemory?.admit(header.producerId, producers.size);
    }
  }

  /** After an unclean election, new records take offsets that the copied log had already compacted. */
  #leadWithPartialCopy(): void {
    this.#compaction.truncating(this.logEndOffset).catch((error: unknown) => this.#health.handleFailure(error));
  }

  appendAsFollower(
    batches: Buffer,
    { ownsBuffer = false, expiredRequestsEndOffset }: FollowerAppendOptions = {},
  ): AppendResult {
    this.#health.checkUsable();
    const planned = planFollowerAppend(this.#state, batches, ownsBuffer);
    const result = this.#append(planned, this.environment.clock.now(), false);
    if (expiredRequestsEndOffset !== undefined) {
      for (const { header } of planned) this.#state.producers.expireRequest(header, expiredRequestsEndOffset);
    }
    return result;
  }

  expiredRequestsEndOffset(): number {
    return this.#state.producers.expiredRequestsEndOffset(this.logEndOffset);
  }

  whenDrained(): Promise<void> {
    return this.#writer.whenDrained();
  }

  whenStable(): Promise<void> {
    return this.#writer.whenStable();
  }

  flush(): Promise<void> {
    return this.#writer.flush();
  }

  read(request: ReadRequest): Promise<ReadResult> {
    return this.#reader.read(request);
  }

  offsetForTimestamp(
    timestamp: number,
    options: { readonly maxOffset: number },
  ): Promise<TimestampAndOffset | undefined> {
    return this.#reader.offsetForTimestamp(timestamp, options.maxOffset);
  }

  recordAtOrAfter(
    offset: number,
    { maxOffset, committedOnly }: Pick<ReadRequest, 'maxOffset' | 'committedOnly'>,
  ): Promise<TimestampAndOffset | undefined> {
    return this.#reader.recordAtOrAfter(offset, maxOffset, committedOnly);
  }

  countRecords(from: number, to: number): Promise<number> {
    return this.#reader.countRecords(from, to, this.losses);
  }

  offsetOfMaxTimestamp(): Promise<TimestampAndOffset | undefined> {
    return this.#reader.offsetOfMaxTimestamp();
  }

  endOffsetForEpoch(leaderEpoch: number): EpochEndOffset | undefined {
    return this.#state.epochs.endOffsetFor(leaderEpoch, this.logEndOffset);
  }

  async learnKeys(keys: readonly Uint8Array[]): Promise<void> {
    this.#health.checkUsable();
    await this.#requireKeyIndex().learn(keys);
  }

  knowsKeys(keys: readonly Uint8Array[]): boolean {
    return keys.every((key) => this.#keys?.lastOffsetOf(key) !== undefined);
  }

  async readKey(request: KeyReadRequest): Promise<KeyReadResult> {
    this.#health.checkUsable();
    return this.#requireKeyIndex().read(request);
  }

  truncateTo(offset: number): Promise<void> {
    if (offset < this.logStartOffset) return this.truncateFullyAndStartAt(offset);
    if (offset >= this.logEndOffset) return Promise.resolve();
    return this.#modifyAndRecover(async (storage) => {
      const from = await this.#truncateAt(storage, offset);
      await this.#compaction.truncating(from);
      await this.#keys?.hold(from);
      // If the batch starts below the log start, the log becomes empty and keeps its start offset.
      if (from < this.logStartOffset) await storage.restartAt(this.logStartOffset);
      else await storage.truncate(from);
      // Truncation within the active segment is the usual case after a failover. It must be fast and frees little
      // space.
      if (from < this.#state.segments.active.baseOffset) await storage.reclaim({ from: Math.max(0, from - 1) });
    });
  }

  /** The start of the batch that contains the offset, or of its segment if that is only in remote storage. */
  #truncateAt(storage: LogStorage, offset: number): Promise<number> {
    if (offset >= this.tier.localStartOffset) return batchStart(storage, offset);
    const segment = this.#state.segments.closed.find(({ endOffset }) => endOffset > offset);
    return Promise.resolve(segment?.baseOffset ?? this.logStartOffset);
  }

  async truncateFullyAndStartAt(offset: number, source?: CopySource): Promise<void> {
    const offered = source?.remotePart && decodeRemotePart(source.remotePart);
    const part = offered !== undefined && (await this.#canAdopt(offered)) ? offered : undefined;
    const baseOffset = offered?.segments[0]?.baseOffset ?? offset;
    await this.#modifyAndRecover(async (storage) => {
      if (baseOffset < this.#highWatermark) {
        // First, or a crash would leave a log that ends below its checkpointed high watermark and counts as lost.
        this.#highWatermark = baseOffset;
        await this.environment.storage.checkpoint({ offsets: this });
      }
      const hadBatches = this.sizeInBytes > 0;
      await this.#compaction.truncating(0);
      await this.#keys?.hold(0);
      await storage.restartAt(baseOffset);
      if (hadBatches) await storage.reclaim({});
      await this.#compaction.copiesLogCompactedTo(source?.compactedTo ?? 0);
      if (part !== undefined) await this.tier.adopt(part);
    }, part?.logStartOffset ?? baseOffset);
  }

  async #canAdopt(part: RemotePart): Promise<boolean> {
    try {
      await this.tier.verifyRemotePart(part);
      return true;
    } catch (error) {
      this.environment.logger.warn("Cannot use the leader's tiered storage; replicating the whole log instead", {
        partition: nameOf(this),
        action: 'check that remote.log.storage.location is the same on all brokers, and that the store is reachable',
        error,
      });
      return false;
    }
  }

  delayedRecordsBelow(offset: number, now: number): Promise<number> {
    this.#health.checkUsable();
    return this.#waiting.countBelow(Math.min(offset, this.logEndOffset), now);
  }

  async deleteRecordsBefore(offset: number): Promise<void> {
    this.#health.checkUsable();
    if (offset < 0 || offset > this.logEndOffset) throw this.#reader.outOfRange(offset);
    await this.#start.raiseTo(offset);
    this.#keys?.logStartMoved();
  }

  async applyRetention(input: RetentionInput): Promise<RetentionResult> {
    await this.closeSegmentIfDue(input);
    await this.#waiting.scan(input);
    const { pruneFrom, pruneTo, ...result } = await this.#start.applyRetention(input);
    this.#keys?.logStartMoved();
    await this.#prune(pruneFrom, Math.min(pruneTo, this.lastStableOffset(input.highWatermark)), input.now);
    return result;
  }

  async closeSegmentIfDue(input: RetentionInput): Promise<void> {
    // `now` is 0 while the clock is suspect.
    if (input.now > 0) this.#state.segments.correctAppendTimes(input.now);
    const isDue = (): boolean => isDueToClose(this.#state.segments.active, this.#rollConfig, input);
    if (isDue()) await this.#maintain(async () => (isDue() ? this.#closeSegment() : undefined));
  }

  /** Segments of a tiered log are not rewritten. */
  async #prune(from: number, to: number, now: number): Promise<void> {
    const { segments } = this.#state;
    if (to <= from || this.tier.isUsed || this.currentConfig.remoteStorageEnable === true) return;
    const isDue = (segment: SegmentSummary): boolean =>
      segment.endOffset > from && segment.endOffset <= to && !this.#waiting.isPruned(segment, now);
    const due = segments.closed.filter(isDue);
    if (due.length === 0) return;
    if (await this.#compaction.pruneSegments(due, now)) this.#waiting.markPruned(due);
  }

  get compactedTo(): number {
    return Math.max(this.#compaction.cleanedTo, this.tombstonesExpiredTo);
  }

  get tombstonesExpiredTo(): number {
    return this.#compaction.tombstonesExpiredTo;
  }

  compactionPlan(input: CompactionInput): CompactionPlan | undefined {
    return this.#compaction.plan(input);
  }

  compact(options: CompactOptions): Promise<CompactionResult> {
    this.#health.checkUsable();
    return this.#compaction.run(options);
  }

  verify(): Promise<VerifyReport> {
    return this.#maintain(() => this.#reader.verify());
  }

  scrub(offset: number): Promise<ScrubStep> {
    return this.repair.scrub(offset);
  }

  /** A write in the background has failed: the log goes offline. */
  writeFailed(error: unknown): void {
    this.#health.handleWriteFailure(error);
  }

  /** Runs the job while no structural change is in progress. */
  runExclusive(job: () => Promise<void>): Promise<void> {
    return this.#maintain(job);
  }

  get mayCheckpoint(): boolean {
    return this.offline === undefined && this.recoveryPoint === this.stableEndOffset;
  }

  /** Returns undefined if it is not known where the sealed database ends. */
  encodeState(seal: NewSeal): Buffer | undefined {
    if (seal.firstPendingKey === undefined && !this.#writer.isIdle) return undefined;
    return encodeStateCheckpoint(seal, this.#state, this.#start.isReclaimed);
  }

  /** Flushes the log and writes a final segment end, so that no recovery is needed. */
  async close(): Promise<void> {
    try {
      if (this.#health.isClosed) return;
      await this.#maintain(async () => {
        await this.#writer.flush();
        if (this.#state.segments.active.isEmpty) return;
        await this.#writer.finish(this.logEndOffset, this.#encodedSegmentEnd(this.environment.clock.now()));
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
    this.#writer.stop(this.#health.close());
    this.environment.tail.forget();
    await this.#maintenance.close();
    await this.#writer.whenIdle();
    await this.#keys?.stop();
    await this.#keysChanging;
    await this.environment.storage.close();
  }

  #append(batches: readonly PlannedBatch[], now: number, asLeader: boolean): AppendResult {
    const [first, last] = [batches[0], batches.at(-1)];
    assert(first !== undefined && last !== undefined, 'an append must contain a batch');
    this.#isLeading = asLeader;
    const { active } = this.#state.segments;
    const segmentEnd = active.isFull(first.header, this.#rollConfig) ? this.#encodedSegmentEnd(now) : undefined;
    let hasAborted = false;
    for (const batch of batches) {
      const outcome = outcomeOf(batch.header, batch.bytes);
      hasAborted ||= outcome === 'abort';
      this.#state.appended(batch.header, now, outcome);
      this.environment.tail.append(batch);
    }
    this.#keys?.appended(batches, asLeader && !hasAborted);
    const stable = this.#writer.enqueue(first.header.baseOffset, segmentEnd, batches);
    return { baseOffset: first.header.baseOffset, lastOffset: last.header.lastOffset, logAppendTime: -1, stable };
  }

  expireProducers(now: number): void {
    const { producers, transactions } = this.#state;
    producers.expire(
      Math.min(now, this.environment.clock.expiryNow?.() ?? now),
      this.environment.limits.producerIdExpirationMs,
      transactions,
    );
  }

  #encodedSegmentEnd(now: number): Buffer {
    this.expireProducers(now);
    return encodeSegmentEnd(this.#state.closeSegment(this.#compaction.mayMergeSegments ? 1 : SUMMARIES));
  }

  /** Closes the active segment without waiting for it to fill. */
  #closeSegment(): Promise<void> {
    return this.#writer.enqueue(this.logEndOffset, this.#encodedSegmentEnd(this.environment.clock.now()), []);
  }

  /** Modifies the database and then recovers the state from it, so that no stale state can survive. */
  #modifyAndRecover(change: (storage: LogStorage) => Promise<void>, newStart?: number): Promise<void> {
    return this.#maintain(async () => {
      this.#isTruncating = true;
      const { storage, clock, mayUseStateCheckpoints } = this.environment;
      // Even without a journal: an earlier run may have had one.
      if (mayUseStateCheckpoints()) await storage.checkpoint({ state: undefined });
      await this.#writer.whileIdle(async () => {
        this.#health.checkUsable();
        const endBefore = this.logEndOffset;
        await this.#reader.changing(async () => {
          await change(storage);
          const recovered = await recover(storage, newStart ?? this.logStartOffset, clock.now());
          if (recovered.defect !== undefined) throw recovered.defect.error;
          assert(this.logEndOffset === endBefore, 'nothing may be appended during truncation');
          this.#state = recovered.state;
          this.#state.segments.estimateAppendTimes(this.environment.clock.now());
          await this.tier.cutTo(this.logEndOffset);
        });
        this.#keys?.resume();
        return this.logEndOffset;
      });
      this.#isTruncating = false;
      this.#highWatermark = Math.min(this.#highWatermark, this.logEndOffset);
      if (newStart !== undefined) await this.#start.persist();
    });
  }

  readonly #conditionView = (): ConditionView => ({
    logEndOffset: this.logEndOffset,
    prunedBelow: Math.max(this.logStartOffset, this.compactedTo),
    lastOffsetOf: (key) => this.#requireKeyIndex().lastOffsetOf(key),
  });

  #requireKeyIndex(): LogKeys {
    if (this.#keys !== undefined) return this.#keys;
    throw new BarnabasError(
      'INVALID_REQUEST',
      `Topic ${this.topic} has no key index. Set key.index.enable=true on the topic.`,
    );
  }

  #newKeys(): LogKeys {
    return new LogKeys({
      store: this.environment.keyIndex,
      log: () => this.#state,
      read: (request) => this.#reader.read(request),
      onFailure: (error) => this.#keysFailed(error),
    });
  }

  #keysFailed(error: unknown): void {
    if (this.#health.isClosed || this.offline !== undefined) return;
    this.environment.logger.warn('Failed to use the key index of a partition', {
      partition: nameOf(this),
      action: 'none; the index is rebuilt. If this recurs, check the disk',
      error,
    });
  }

  /** Runs maintenance jobs one at a time. A disk failure or corruption takes the log offline. */
  async #maintain<T>(job: () => Promise<T>): Promise<T> {
    this.#health.checkUsable();
    try {
      return await this.#maintenance.push(async () => {
        this.#health.checkUsable();
        return job();
      });
    } catch (error) {
      throw this.#health.handleFailure(error);
    }
  }
}
