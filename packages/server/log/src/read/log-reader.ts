/**
 * Reads from one log: from the tail cache if possible, and otherwise from disk, with verification. Enforces the bounds
 * of a read and performs timestamp lookups. Its only side effect is to have corruption repaired.
 *
 * Reads are not serialized with retention and truncation, which may remove the data being read. That is
 * OFFSET_OUT_OF_RANGE rather than corruption, and `changing` distinguishes the two.
 */
import { formatPartition } from '@barnabas/common';
import type { ServerTimers } from '@barnabas/common';
import { BarnabasError, hasAdjacentGaps, mergeGaps, readBatchHeader } from '@barnabas/protocol';
import type { LogHealth } from '../storage/log-health.js';
import type { LogMetrics } from '../storage/log-metrics.js';
import type { LogState } from '../state/log-state.js';
import { abortedBatches } from '../state/log-transactions.js';
import type { AbortedTransaction } from '../state/log-transactions.js';
import { loadAborted } from '../storage/segment-chain.js';
import type { TierReader } from '../storage/segment-chain.js';
import { isCorruption, readUpToDamage } from '../storage/stored-ranges.js';
import { contiguousBatches, CorruptEntry, readBatches } from '../storage/stored-batches.js';
import { skipAbortedRun } from './aborted-runs.js';
import { RecordCounter } from './record-counter.js';
import type { LogTail } from './tail-cache.js';
import { findAtOrAfter, findMaxTimestamp, findTimestamp } from './timestamp-lookup.js';
import type { LookupSource } from './timestamp-lookup.js';
import type { ReadRequest, ReadResult, TimestampAndOffset, VerifyReport } from '../api/partition-log.js';
import type { AcceptedLoss } from '../api/repair.js';
import type { TopicPartition } from '../api/topic-partition.js';
import type { LogStorage } from '../storage/log-storage.js';

export interface LogReaderOptions {
  readonly log: TopicPartition;
  readonly health: LogHealth;
  readonly repair: () => { readonly hasPeers: boolean; afterFailedRead(error: unknown): Promise<void> };
  readonly metrics: LogMetrics;
  readonly storage: LogStorage;
  readonly tail: LogTail;
  readonly timers: ServerTimers;
  readonly state: () => LogState;
  readonly tier: () => TierReader;
  /** Everything below can be read from disk. */
  readonly writtenTo: () => number;
}

/** The batch moved from the local disk to remote storage during the read. */
class MovedToRemoteError extends BarnabasError {
  constructor(log: TopicPartition) {
    super(
      'KAFKA_STORAGE_ERROR',
      `The requested records of ${formatPartition(log)} have just been moved to remote storage. Retry.`,
    );
  }
}

/** After this many reads, the search for a committed record accepts an aborted one. */
const MAX_COMMITTED_LOOKUP_READS = 64;

export class LogReader {
  /** Incremented at the start and end of each truncation, so it is odd during one. */
  #changes = 0;
  /** Incremented at the start and end of each compaction step. */
  #rewrites = 0;
  #restarts = 0;
  #rewriting: Promise<unknown> = Promise.resolve();
  /** The most recently loaded list, cached because a reader needs many reads per segment. */
  #listed: { readonly endOffset: number; readonly aborted: readonly AbortedTransaction[] } | undefined;
  #counters: Partial<Record<'stored' | 'committed', RecordCounter>> | undefined;

  constructor(private readonly options: LogReaderOptions) {}

  /** Runs a change during which missing data is not treated as corruption. */
  async changing<T>(change: () => Promise<T>): Promise<T> {
    this.#changes++;
    this.#listed = undefined;
    this.options.tail.forget();
    try {
      return await change();
    } finally {
      this.#changes++;
      this.#counters = undefined;
    }
  }

  /**
   * Runs a change that replaces batches with others covering the same offsets. A read that accesses the store twice may
   * see inconsistent old and new batches, and is then retried.
   */
  async rewriting<T>(change: () => Promise<T>): Promise<T> {
    this.#rewrites++;
    const changing = change().finally(() => {
      this.#rewrites++;
      this.#counters = undefined;
    });
    this.#rewriting = changing.catch(() => undefined);
    return changing;
  }

  /**
   * Called before compaction forgets how transactions ended. Otherwise:
   *   1. A slow read gets a batch of an aborted transaction from the disk.
   *   2. One pass removes the batch, and the next one its marker and its entry in the list of aborted transactions.
   *   3. The read consults the list, and returns the batch as committed.
   */
  restartReads(): void {
    this.#restarts++;
  }

  read(request: ReadRequest): Promise<ReadResult> {
    const cached = this.readCached(request);
    return cached === undefined ? this.#read(request) : Promise.resolve(cached);
  }

  /** The usual read of a consumer or follower that has caught up. Returns undefined for any other. */
  readCached(request: ReadRequest): ReadResult | undefined {
    const { health, tail, state } = this.options;
    const { offset, maxOffset, committedOnly } = request;
    if (health.offline !== undefined || health.isClosed) return undefined;
    const { logStartOffset, logEndOffset, transactions } = state();
    if (offset < logStartOffset || offset >= maxOffset || maxOffset > logEndOffset) return undefined;
    if (committedOnly === true) {
      const { known, onDisk } = transactions.abortedIn(offset, maxOffset);
      if (known.length + onDisk.length > 0) return undefined;
    }
    const cached = tail.read(request);
    if (cached === undefined || (committedOnly === true && hasAdjacentGaps(cached.batches))) return undefined;
    return this.#counted(cached, 'cache');
  }

  async #read(request: ReadRequest): Promise<ReadResult> {
    for (;;) {
      const restarts = this.#restarts;
      const result = await this.#readOnce(request);
      if (restarts === this.#restarts) return result;
    }
  }

  async #readOnce(request: ReadRequest): Promise<ReadResult> {
    const { health, tail, state, writtenTo } = this.options;
    health.checkUsable();
    const { offset } = request;
    const { logStartOffset, logEndOffset } = state();
    if (offset < logStartOffset || offset > logEndOffset) throw this.outOfRange(offset);
    const maxOffset = Math.min(request.maxOffset, logEndOffset);
    if (offset >= maxOffset) return { batches: [], nextOffset: offset };
    const cached = tail.read(maxOffset === request.maxOffset ? request : { ...request, maxOffset });
    if (cached !== undefined) {
      this.#counted(cached, 'cache');
      return request.committedOnly === true ? this.#committed(request, cached) : cached;
    }
    const stored = { ...request, maxOffset: Math.min(maxOffset, writtenTo()) };
    const tier = this.options.tier();
    if (offset >= tier.localStartOffset) {
      try {
        const read = await this.#fromDisk(offset, (storage) => this.#readStored(storage, stored));
        return await this.#committed(request, this.#counted(read, 'disk'));
      } catch (error) {
        if (!(error instanceof MovedToRemoteError)) throw error;
      }
    }
    return this.#committed(request, this.#counted(await tier.read(stored), 'remote'));
  }

  /** Replaces the batches of aborted transactions with gaps if requested. */
  async #committed({ offset, maxOffset, committedOnly }: ReadRequest, result: ReadResult): Promise<ReadResult> {
    if (committedOnly !== true || result.batches.length === 0) return result;
    const aborted = await this.abortedIn(offset, result.nextOffset);
    if (aborted.length === 0 && !hasAdjacentGaps(result.batches)) return result;
    const runEnd = await skipAbortedRun((request) => this.read(request), result.batches, aborted, maxOffset);
    return {
      batches: mergeGaps(runEnd === undefined ? result.batches : [...result.batches, runEnd], abortedBatches(aborted)),
      nextOffset: runEnd === undefined ? result.nextOffset : readBatchHeader(runEnd).lastOffset + 1,
    };
  }

  async countRecords(
    from: number,
    to: number,
    losses: readonly AcceptedLoss[],
    includesAborted: boolean,
  ): Promise<number> {
    const { health, state, tier, timers } = this.options;
    health.checkUsable();
    if (from >= to) return 0;
    const { logStartOffset } = state();
    const log = {
      state: state(),
      localStartOffset: tier().localStartOffset,
      losses,
      read: this.read.bind(this),
      abortedIn: async (first: number, end: number) =>
        includesAborted ? [] : this.abortedIn(Math.max(first, logStartOffset), end),
    };
    this.#counters ??= {};
    const counter = (this.#counters[includesAborted ? 'stored' : 'committed'] ??= new RecordCounter(timers));
    try {
      return await counter.count(log, from, to);
    } catch (error) {
      // Records were deleted in the meantime, so count from the new log start.
      if (!(error instanceof BarnabasError) || state().logStartOffset <= logStartOffset) throw error;
      return this.countRecords(from, to, losses, includesAborted);
    }
  }

  /** Aborted transactions with records in the range. */
  async abortedIn(from: number, to: number): Promise<readonly AbortedTransaction[]> {
    const { known, onDisk } = this.options.state().transactions.abortedIn(from, to);
    for (const endOffset of onDisk) {
      for (const one of await this.#abortedOf(endOffset))
        if (one.lastOffset >= from && one.firstOffset < to) known.push(one);
    }
    return known;
  }

  /** Loads the aborted transactions from the end of a closed segment. */
  async #abortedOf(endOffset: number): Promise<readonly AbortedTransaction[]> {
    if (this.#listed?.endOffset === endOffset) return this.#listed.aborted;
    const { logStartOffset } = this.options.state();
    // The segment was deleted after its batches were read.
    if (endOffset <= logStartOffset) throw this.outOfRange(endOffset - 1);
    const aborted = await this.#fromDisk(endOffset, (storage) =>
      loadAborted(storage, endOffset, logStartOffset, this.options.tier()),
    );
    this.#listed = { endOffset, aborted };
    return aborted;
  }

  async offsetForTimestamp(timestamp: number, maxOffset: number): Promise<TimestampAndOffset | undefined> {
    this.options.health.checkUsable();
    return findTimestamp(this.#lookupSource(), timestamp, Math.min(maxOffset, this.options.state().logEndOffset));
  }

  async recordAtOrAfter(
    offset: number,
    maxOffset: number,
    committedOnly = false,
  ): Promise<TimestampAndOffset | undefined> {
    this.options.health.checkUsable();
    const { logStartOffset, logEndOffset } = this.options.state();
    const from = Math.max(offset, logStartOffset);
    try {
      let reads = 0;
      const read = (request: ReadRequest): Promise<ReadResult> =>
        this.read({ ...request, committedOnly: committedOnly && reads++ < MAX_COMMITTED_LOOKUP_READS });
      return await findAtOrAfter({ read, timers: this.options.timers }, from, Math.min(maxOffset, logEndOffset));
    } catch (error) {
      // The record was deleted in the meantime, so retry from the new log start.
      if (this.options.health.offline !== undefined || this.options.state().logStartOffset <= from) throw error;
      return this.recordAtOrAfter(offset, maxOffset, committedOnly);
    }
  }

  async offsetOfMaxTimestamp(): Promise<TimestampAndOffset | undefined> {
    this.options.health.checkUsable();
    return findMaxTimestamp(this.#lookupSource());
  }

  /** Must not run concurrently with truncation or deletion. */
  async verify(): Promise<VerifyReport> {
    const { health, writtenTo } = this.options;
    const counts = { batches: 0, records: 0, bytes: 0 };
    const [from, to] = [this.options.tier().localStartOffset, writtenTo()];
    try {
      await this.#fromDisk(
        from,
        async (storage) => {
          for await (const { header } of contiguousBatches(storage, from, to)) {
            counts.batches++;
            counts.records += header.recordCount;
            counts.bytes += header.sizeInBytes;
          }
        },
        false,
      );
    } catch (error) {
      if (health.offline === undefined || error !== health.offline) throw error;
    }
    return { ...counts, corruption: health.offline };
  }

  outOfRange(offset: number): BarnabasError {
    const { logStartOffset, logEndOffset } = this.options.state();
    return new BarnabasError(
      'OFFSET_OUT_OF_RANGE',
      `Offset ${offset} is out of range for ${formatPartition(this.options.log)}, which has offsets ${logStartOffset} to ${logEndOffset}. Reset the position.`,
      { offset, logStartOffset, logEndOffset },
    );
  }

  /** If damage can be repaired, the batches before it are served meanwhile. */
  #readStored(storage: LogStorage, request: ReadRequest): Promise<ReadResult> {
    return (this.options.repair().hasPeers ? readUpToDamage : readBatches)(storage, request);
  }

  async #fromDisk<T>(offset: number, work: (storage: LogStorage) => Promise<T>, mayRepair = true): Promise<T> {
    const changes = this.#changes;
    const rewrites = this.#rewrites;
    try {
      return await work(this.options.storage);
    } catch (error) {
      if (isCorruption(error) && (rewrites % 2 === 1 || rewrites !== this.#rewrites)) {
        await this.#rewriting;
        return this.#fromDisk(offset, work, mayRepair);
      }
      const isRemoved = offset < this.options.state().logStartOffset || changes % 2 === 1 || changes !== this.#changes;
      if (error instanceof CorruptEntry && isRemoved) throw this.outOfRange(offset);
      const hasMovedToRemote = offset < this.options.tier().localStartOffset;
      if (error instanceof CorruptEntry && hasMovedToRemote) throw new MovedToRemoteError(this.options.log);
      if (!mayRepair) throw this.options.health.handleLoss(error);
      await this.options.repair().afterFailedRead(error);
      if (changes !== this.#changes && offset >= this.options.writtenTo()) throw this.outOfRange(offset);
      return this.#fromDisk(offset, work);
    }
  }

  #lookupSource(): LookupSource {
    const { logStartOffset, segments } = this.options.state();
    return {
      logStartOffset,
      timers: this.options.timers,
      segments: segments.all(),
      read: (request) => this.read(request),
      timeIndexOf: async (segment) => {
        const { active } = this.options.state().segments;
        if (segment.baseOffset === active.baseOffset) return active.timeIndex.entries;
        const end = await this.#fromDisk(segment.baseOffset, (storage) => storage.readSegmentEnd(segment.endOffset));
        // A corrupt or missing time index only makes the search slower.
        return end?.timeIndex ?? [];
      },
    };
  }

  #counted(result: ReadResult, from: 'cache' | 'disk' | 'remote'): ReadResult {
    let bytes = 0;
    for (const batch of result.batches) bytes += batch.length;
    this.options.metrics.read(bytes, from);
    return result;
  }
}
