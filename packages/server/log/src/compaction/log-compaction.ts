/**
 * Compacts one log. Each pass reads the dirty part into a map of keys, then removes every record up to there that the map
 * has a later offset for.
 *
 *   compaction-plan   what may be compacted       key-map             the last offset of each key
 *   segment-rewriter  removes records             cleaner-checkpoint  how far the log is clean, and since when
 *   segment-merger    stores summaries, and merges small segments
 *   transaction-markers  which markers are still needed
 *
 * Appends and reads continue. Truncation, retention and closing get their turn between any two chunks of half a MiB, and a
 * pass is abandoned after a truncation.
 *
 * Invariants: CL1 to CL3 of cleaner-checkpoint.ts; offsets, epochs and the order of records do not change; the last record
 * of a key stays, unless it is an expired tombstone; a delayed record stays until it is due.
 * Protocol: docs/protocols/partition-log.md, section 8.
 */
import type { DestructionPermit } from '@barnabas/common';
import { isCoordinatorsMarker } from '@barnabas/protocol';
import type { BatchHeader, StoredRecord } from '@barnabas/protocol';
import { scanIfValid } from '../format/sliced-decoding.js';
import type { LogConfig } from '../api/log-config.js';
import type { LogDestruction } from '../storage/log-destruction.js';
import type { LogState } from '../state/log-state.js';
import { abortedBatches } from '../state/log-transactions.js';
import type { AbortedTransaction, TransactionLists } from '../state/log-transactions.js';
import { MAX_SEGMENT_BYTES } from '../state/segments.js';
import type { SegmentSummary } from '../state/segments.js';
import { CorruptEntry, batchOf, batchStart } from '../storage/stored-batches.js';
import { afterPass, tombstonesEndAt, truncatedTo } from '../checkpoints/cleaner-checkpoint.js';
import type { CleanerCheckpoint } from '../checkpoints/cleaner-checkpoint.js';
import { planCompaction } from './compaction-plan.js';
import { deadlineOf, earlier, isPending } from './delayed-deadline.js';
import type { Deadline } from './delayed-deadline.js';
import { expiryTime } from '../api/cleanup-time.js';
import type { CleanupTime } from '../api/cleanup-time.js';
import type { KeyMap } from '../api/key-map.js';
import { mergeSmallSegments, storeSummaries } from './segment-merger.js';
import { SegmentRewriter } from './segment-rewriter.js';
import type { RecordFilter } from './segment-rewriter.js';
import { SegmentMarkers, storeTransactionLists } from './transaction-markers.js';
import type { MarkerExpiry } from './transaction-markers.js';
import type { CompactOptions, CompactionInput, CompactionPlan, CompactionResult } from '../api/compaction.js';
import type { LogStorage } from '../storage/log-storage.js';
import type { Slicing } from '../format/sliced-decoding.js';

export interface CompactionParts {
  readonly timers: Slicing;
  readonly destruction: LogDestruction;
  readonly storage: LogStorage;
  readonly state: () => LogState;
  readonly config: () => LogConfig;
  /** Batches below are only in tiered storage, and cannot be rewritten. */
  readonly localStartOffset: () => number;
  /** Syncs everything appended so far. */
  readonly flush: () => Promise<void>;
  /** Runs a job serialized with the other structural changes to the log. */
  readonly runSerialized: <T>(job: () => Promise<T>) => Promise<T>;
  /** Runs a rewrite of stored batches, which concurrent readers may see partially done. */
  readonly rewriting: <T>(change: () => Promise<T>) => Promise<T>;
  /** Restarts the reads in progress, which may hold batches that have been removed since. */
  readonly restartReads: () => void;
  /** Drops cached batches below the offset. */
  readonly invalidateCache: (endOffset: number) => void;
  /** Aborted transactions with records in the range. */
  readonly abortedIn: (from: number, to: number) => Promise<readonly AbortedTransaction[]>;
  readonly removed: (key: Uint8Array, offset: number) => void;
  /** Called once for each batch whose records cannot be decoded. */
  readonly undecodable: (baseOffset: number, error: Error) => void;
}

/** Bytes read per step. Hashing their keys blocks the event loop for a few milliseconds. */
const READ_STEP_BYTES = 512 * 1024;

/** One call of `run` or `pruneSegments`. */
interface Job {
  readonly isOver: () => boolean;
  readonly pace: (bytes: number) => Promise<void>;
  readonly totals: { passes: number; recordsRemoved: number; bytesRead: number; bytesWritten: number };
}

/** Delayed records that a pass had to keep. The checkpoint stays before them, so that a later pass removes them. */
interface DelayedHold {
  /** Everything else below this offset has been compacted. */
  readonly compactedTo: number;
  readonly deadline: Deadline;
}

/** The lowest offsets of the records that a pass kept only temporarily. */
interface RetainedOffsets {
  tombstoneAt: number;
  delayedAt: number;
  deadline: Deadline | undefined;
}

/** The rules of one rewrite. */
interface Rules {
  readonly permit: DestructionPermit;
  readonly retains: RecordFilter['retains'];
  /** Undefined if all markers stay. */
  readonly markers?: MarkerExpiry | undefined;
}

interface Rewritten {
  readonly before: SegmentSummary;
  readonly after: SegmentSummary;
}

export class LogCompaction {
  /** Counts truncations, which may remove data that a pass has already read. */
  #truncations = 0;
  #isRunning = false;
  #hold: DelayedHold | undefined;
  /** `tombstonesExpiredTo` has been raised in memory only. */
  #isUnsaved = false;
  /** Whether the current rewrite removes markers, and has prepared for that. */
  #markerRemoval: 'none' | 'pending' | 'prepared' = 'none';
  readonly #undecodable = new Set<number>();

  constructor(
    private readonly parts: CompactionParts,
    private checkpoint: CleanerCheckpoint,
  ) {}

  get cleanedTo(): number {
    return this.checkpoint.cleanedTo;
  }

  /** `cleanedTo` lags behind a running pass, and behind one that had to keep delayed records. */
  get isUnfinished(): boolean {
    return this.#isRunning || this.#hold !== undefined;
  }

  get tombstonesExpiredTo(): number {
    return this.checkpoint.tombstonesExpiredTo;
  }

  /** While this is true, a new segment end must list no segment but its own (segment-merger.ts). */
  get mayMergeSegments(): boolean {
    return this.#isRunning || this.parts.config().cleanupPolicy.includes('compact');
  }

  plan(input: CompactionInput): CompactionPlan | undefined {
    const hold = this.#hold;
    const isHeld = hold !== undefined && isPending(hold.deadline, input);
    const startOffset = this.parts.localStartOffset();
    const view = {
      closed: this.parts.state().segments.closed,
      startOffset,
      cleanedTo: isHeld ? hold.compactedTo : this.cleanedTo,
      hasReleasedRecords: hold !== undefined && !isHeld,
      hasExpiredTombstones: Math.max(this.checkpoint.firstTombstone, startOffset) < this.#tombstonesEnd(input),
    };
    return planCompaction(view, this.parts.config(), input);
  }

  /**
   * Called before the log is truncated to the offset. Otherwise, after a crash, the log would treat the next appends as
   * clean, and drop their tombstones without the records that they delete.
   */
  async truncating(offset: number): Promise<void> {
    this.#truncations++;
    this.#hold = undefined;
    const { tombstonesExpiredTo } = this.checkpoint;
    const next = truncatedTo(this.checkpoint, offset);
    if (next === this.checkpoint && tombstonesExpiredTo <= offset) return;
    await this.#remember({ ...next, tombstonesExpiredTo: Math.min(tombstonesExpiredTo, offset) });
  }

  /** Called before a repair replaces batches. It abandons a running pass, which may be past them. */
  async replacingBatches(change: (checkpoint: CleanerCheckpoint) => CleanerCheckpoint): Promise<void> {
    this.#truncations++;
    this.#hold = undefined;
    const next = change(this.checkpoint);
    if (next !== this.checkpoint) await this.#remember(next);
  }

  /** The log is empty, and will copy a log in which any tombstone below the offset may have expired. */
  async copiesLogCompactedTo(offset: number): Promise<void> {
    if (offset > 0) await this.#remember({ ...this.checkpoint, tombstonesExpiredTo: offset });
  }

  /** Carries out the current plan, in as many passes as the size of the key map requires. */
  async run(options: CompactOptions): Promise<CompactionResult> {
    const job = this.#newJob(options);
    const plan = this.plan(options);
    if (plan !== undefined) await this.#exclusively(() => this.#execute(plan, options, job));
    return { cleanedTo: this.cleanedTo, ...job.totals };
  }

  /** Removes all but the delayed records from segments that retention would otherwise delete. False if it did not finish. */
  async pruneSegments(
    segments: readonly SegmentSummary[],
    time: CleanupTime,
    permit: DestructionPermit,
  ): Promise<boolean> {
    const job = this.#newJob({ pace: () => Promise.resolve() });
    const retains = (record: StoredRecord): boolean => isPending(deadlineOf(record), time);
    return (await this.#exclusively(() => this.#rewrite(segments, { permit, retains }, job))) === true;
  }

  #newJob({ pace, isOver }: Pick<CompactOptions, 'pace' | 'isOver'>): Job {
    const truncations = this.#truncations;
    return {
      pace,
      isOver: () => isOver?.() === true || truncations !== this.#truncations,
      totals: { passes: 0, recordsRemoved: 0, bytesRead: 0, bytesWritten: 0 },
    };
  }

  /** Does nothing while another job runs: two rewriters in one segment would move each other's batch boundaries. */
  async #exclusively<T>(work: () => Promise<T>): Promise<T | undefined> {
    if (this.#isRunning) return undefined;
    this.#isRunning = true;
    try {
      // The last batches of a closed segment may still be in flight.
      await this.parts.flush();
      return await work();
    } finally {
      this.#isRunning = false;
    }
  }

  async #execute(plan: CompactionPlan, options: CompactOptions, job: Job): Promise<void> {
    if (this.#hold !== undefined && !isPending(this.#hold.deadline, options)) this.#hold = undefined;
    if (plan.from === plan.to) await this.#expireTombstones(options, job);
    for (let from = plan.from; from < plan.to; job.totals.passes++) {
      const to = await this.#readKeys({ from, to: plan.to }, options.keys, job);
      if (to === undefined || !(await this.#pass(to, options, job))) return;
      from = to;
    }
    await this.parts.runSerialized(async () => {
      if (job.isOver()) return;
      const { storage, state, config, localStartOffset } = this.parts;
      const range = { from: localStartOffset(), to: this.cleanedTo };
      await mergeSmallSegments(storage, state().segments, range, config());
    });
  }

  /** Returns the offset at which the map was full or the range ended; undefined if the pass is abandoned. */
  async #readKeys(
    range: { readonly from: number; readonly to: number },
    keys: KeyMap,
    { isOver, pace, totals }: Job,
  ): Promise<number | undefined> {
    keys.clear();
    let at = range.from;
    const isPresent = (): boolean => !isOver() && at >= this.parts.localStartOffset();
    const isAborted = await this.#abortedIn(range, isPresent);
    if (isAborted === undefined) return undefined;
    while (at < range.to && !keys.isFull) {
      const read = await this.parts.runSerialized(async () => {
        if (!isPresent()) return undefined;
        return readStep(this.parts, { from: at, to: range.to, keys, isAborted });
      });
      if (read === undefined) return undefined;
      at = read.nextOffset;
      totals.bytesRead += read.bytes;
      await pace(read.bytes);
    }
    return at;
  }

  /** Removes the records below `to` that the map supersedes. False if the pass is abandoned. */
  async #pass(to: number, options: CompactOptions, job: Job): Promise<boolean> {
    const reason = { kind: 'compacted', replacedByOffset: to, committedEndOffset: options.highWatermark } as const;
    const permit = this.parts.destruction.permit({ baseOffset: 0, endOffset: to }, reason);
    if (permit === undefined) return false;
    const { rules, kept } = this.#filter(to, options, permit, options.keys);
    const segments = this.parts.state().segments.closed.filter(({ baseOffset }) => baseOffset < to);
    if (!(await this.#rewrite(segments, rules, job))) return false;
    return this.parts.runSerialized(async () => {
      if (job.isOver()) return false;
      const endOffset = this.#hold === undefined ? Math.min(to, kept.delayedAt) : this.cleanedTo;
      const deadline = earlier(kept.deadline, this.#hold?.deadline);
      if (deadline !== undefined) this.#hold = { compactedTo: to, deadline };
      await this.#remember(afterPass(this.checkpoint, { endOffset, atMs: options.now }, kept.tombstoneAt));
      return true;
    });
  }

  /** Visits only the segments that may have expired tombstones, so an idle log loses them too. */
  async #expireTombstones(input: CompactionInput, job: Job): Promise<void> {
    const [from, to] = [this.checkpoint.firstTombstone, this.#tombstonesEnd(input)];
    const { closed } = this.parts.state().segments;
    const segments = closed.filter(({ baseOffset, endOffset }) => endOffset > from && baseOffset < to);
    const permit = this.parts.destruction.requested('delete.retention.ms', to);
    const { rules, kept } = this.#filter(this.cleanedTo, input, permit);
    if (!(await this.#rewrite(segments, rules, job))) return;
    await this.parts.runSerialized(async () => {
      if (job.isOver()) return;
      const firstTombstone = Math.min(kept.tombstoneAt, segments.at(-1)?.endOffset ?? to, this.cleanedTo);
      await this.#remember({ ...this.checkpoint, firstTombstone });
    });
  }

  /**
   * Tombstones below this offset may be removed. An earlier, synced pass has removed the records that they delete, so a
   * crash cannot bring those back.
   */
  #tombstonesEnd(input: CompactionInput): number {
    const { state, config, localStartOffset } = this.parts;
    // A tombstone may delete a record in tiered storage, which compaction cannot remove.
    if (localStartOffset() > state().logStartOffset) return 0;
    const { deleteRetentionMs } = config();
    const expiredTo = tombstonesEndAt(this.checkpoint, expiryTime(input, deleteRetentionMs), deleteRetentionMs);
    return Math.min(expiredTo, input.followersEndOffset?.() ?? Infinity);
  }

  /** Builds the filter for the records below `to`. */
  #filter(
    to: number,
    input: CompactionInput,
    permit: DestructionPermit,
    keys?: KeyMap,
  ): { rules: Rules; kept: RetainedOffsets } {
    const kept: RetainedOffsets = { tombstoneAt: Infinity, delayedAt: Infinity, deadline: undefined };
    const tombstonesEnd = this.#tombstonesEnd(input);
    const expires = (offset: number): boolean => {
      if (offset >= tombstonesEnd) return false;
      if (offset < this.tombstonesExpiredTo) return true;
      // A follower may have connected since the pass began. One that connects later sees the raised offset.
      const tombstonesExpiredTo = Math.min(tombstonesEnd, input.followersEndOffset?.() ?? Infinity);
      if (offset >= tombstonesExpiredTo) return false;
      this.checkpoint = { ...this.checkpoint, tombstonesExpiredTo };
      this.#isUnsaved = true;
      return true;
    };
    const retains = (record: StoredRecord): boolean => {
      const { key, value, offset } = record;
      if (offset >= to) return true;
      const isObsolete = key === null || (keys?.get(key) ?? -1) > offset;
      if (!isObsolete && value !== null) return true;
      const deadline = deadlineOf(record);
      if (isPending(deadline, input)) {
        kept.delayedAt = Math.min(kept.delayedAt, offset);
        kept.deadline = earlier(kept.deadline, deadline);
        return true;
      }
      if (isObsolete || expires(offset)) return false;
      kept.tombstoneAt = Math.min(kept.tombstoneAt, offset);
      return true;
    };
    const markers: MarkerExpiry = {
      endOffset: tombstonesEnd,
      expires: (offset) => {
        // A follower that is copying the log needs the marker even below `tombstonesExpiredTo`.
        if (offset >= (input.followersEndOffset?.() ?? Infinity) || !expires(offset)) return false;
        if (this.#markerRemoval === 'none') this.#markerRemoval = 'pending';
        return true;
      },
      postponed: (offset) => void (kept.tombstoneAt = Math.min(kept.tombstoneAt, offset)),
    };
    return { rules: { permit, retains, markers: input.mayRemoveMarkers === true ? markers : undefined }, kept };
  }

  /** Rewrites the segments, frees their disk space, and syncs. False if the job is abandoned. */
  async #rewrite(segments: readonly SegmentSummary[], rules: Rules, job: Job): Promise<boolean> {
    const { isOver, totals } = job;
    const changed: SegmentSummary[] = [];
    let unfreed: Rewritten[] = [];
    let unfreedBytes = 0;
    const lists = new Map<number, TransactionLists>();
    this.#markerRemoval = 'none';
    for (const segment of segments) {
      const rewriter = await this.#rewriteSegment(segment, rules, job);
      if (isOver()) return false;
      totals.recordsRemoved += rewriter?.recordsRemoved ?? 0;
      totals.bytesRead += rewriter?.bytesRead ?? 0;
      totals.bytesWritten += rewriter?.bytesWritten ?? 0;
      if (rewriter?.isDone !== true) continue;
      const shortened = rewriter.markers?.finish(segment.endOffset);
      if (shortened !== undefined) lists.set(segment.endOffset, shortened);
      if (!rewriter.hasChanged) continue;
      this.parts.invalidateCache(segment.endOffset);
      if (unfreed.at(-1)?.before.endOffset !== segment.baseOffset || unfreedBytes >= MAX_SEGMENT_BYTES) {
        await this.#free(unfreed, job);
        [unfreed, unfreedBytes] = [[], 0];
      }
      unfreed.push({ before: segment, after: rewriter.summary() });
      unfreedBytes += segment.sizeInBytes;
      changed.push(segment);
    }
    await this.#free(unfreed, job);
    return this.parts.runSerialized(async () => {
      if (isOver()) return false;
      if (lists.size > 0) await this.#shortenLists(lists);
      await storeSummaries(this.parts.storage, this.parts.state().segments.closed, changed);
      await this.parts.storage.sync();
      return true;
    });
  }

  async #shortenLists(lists: ReadonlyMap<number, TransactionLists>): Promise<void> {
    const { state, storage, flush, restartReads } = this.parts;
    restartReads();
    state().transactions.shortenLists(lists);
    await flush();
    await storeTransactionLists(storage, state().segments.closed, lists);
  }

  async #beforeWrite(): Promise<void> {
    if (this.#isUnsaved) await this.#remember(this.checkpoint);
    if (this.#markerRemoval !== 'pending') return;
    // TXM1: the pass that emptied the transaction may have been abandoned before its sync.
    await this.parts.storage.sync();
    this.parts.invalidateCache(this.cleanedTo);
    this.parts.restartReads();
    this.#markerRemoval = 'prepared';
  }

  /** Stops early, or returns undefined, if the job is abandoned or retention has deleted the segment. */
  async #rewriteSegment(
    segment: SegmentSummary,
    { permit, retains, markers: expiry }: Rules,
    { isOver, pace }: Job,
  ): Promise<SegmentRewriter | undefined> {
    const isPresent = (): boolean => !isOver() && this.#has(segment);
    const isAborted = await this.#abortedIn({ from: segment.baseOffset, to: segment.endOffset }, isPresent);
    if (isAborted === undefined) return undefined;
    const markers =
      expiry && (await this.parts.runSerialized(() => SegmentMarkers.load(this.parts.storage, segment, expiry)));
    const filter: RecordFilter = {
      permit,
      retains,
      isAborted,
      isProducersLastBatch: (header) => this.#isProducersLastBatch(header),
      removed: ({ key, offset }) => (key === null ? undefined : this.parts.removed(key, offset)),
      undecodable: ({ baseOffset }, error) => this.#reportUndecodable(baseOffset, error),
      beforeWrite: () => this.#beforeWrite(),
    };
    const rewriter = new SegmentRewriter(segment, filter, markers, this.parts.timers);
    while (!rewriter.isDone) {
      const before = rewriter.bytesRead + rewriter.bytesWritten;
      const hasStepped = await this.parts.runSerialized(async () => {
        if (!isPresent()) return false;
        await this.parts.rewriting(() => rewriter.step(this.parts.storage));
        return true;
      });
      if (!hasStepped) break;
      await pace(rewriter.bytesRead + rewriter.bytesWritten - before);
    }
    return rewriter;
  }

  #has({ baseOffset, endOffset }: SegmentSummary): boolean {
    const isMatch = (one: SegmentSummary): boolean => one.baseOffset === baseOffset && one.endOffset === endOffset;
    return endOffset > this.parts.localStartOffset() && this.parts.state().segments.closed.some(isMatch);
  }

  /** Recognizes the aborted batches of a range; undefined if the range is gone. */
  #abortedIn(
    { from, to }: { readonly from: number; readonly to: number },
    isPresent: () => boolean,
  ): Promise<RecordFilter['isAborted'] | undefined> {
    return this.parts.runSerialized(async () =>
      isPresent() ? abortedBatches(await this.parts.abortedIn(from, to)) : undefined,
    );
  }

  /**
   * Frees the disk space of adjacent segments, and only then updates their summaries. After an interruption the next pass
   * finds the old summaries, and frees the space again.
   */
  async #free(segments: readonly Rewritten[], { isOver }: Job): Promise<void> {
    const [first, last] = [segments[0], segments.at(-1)];
    if (first === undefined || last === undefined) return;
    await this.parts.runSerialized(async () => {
      if (isOver()) return;
      await this.parts.storage.reclaim({ from: first.before.baseOffset, to: last.before.endOffset });
      for (const { before, after } of segments) this.parts.state().segments.replace(before, after);
    });
  }

  #isProducersLastBatch(header: BatchHeader): boolean {
    const { producerId, producerEpoch, lastOffset } = header;
    const entry = producerId === -1 ? undefined : this.parts.state().producers.entry(producerId);
    if (entry?.producerEpoch !== producerEpoch) return false;
    // The marker that began the producer's epoch fences its earlier epochs, also on a new replica.
    return isCoordinatorsMarker(header) || entry.batches.at(-1)?.lastOffset === lastOffset;
  }

  #reportUndecodable(baseOffset: number, error: Error): void {
    if (this.#undecodable.has(baseOffset)) return;
    this.#undecodable.add(baseOffset);
    this.parts.undecodable(baseOffset, error);
  }

  async #remember(checkpoint: CleanerCheckpoint): Promise<void> {
    this.checkpoint = checkpoint;
    await this.parts.storage.checkpoint({ cleaner: checkpoint });
    this.#isUnsaved = false;
  }
}

interface ReadStep {
  readonly from: number;
  readonly to: number;
  readonly keys: KeyMap;
  readonly isAborted: RecordFilter['isAborted'];
}

/** Reads keys starting at the offset, for one chunk or until the map is full. */
async function readStep(
  { storage, timers }: CompactionParts,
  { from, to, keys, isAborted }: ReadStep,
): Promise<{ readonly nextOffset: number; readonly bytes: number }> {
  const put = ({ key, offset }: StoredRecord): boolean => {
    if (offset < from || offset >= to || key === null) return false;
    // Stopping in the middle of a batch is safe: a pass acts only on the offsets that it has read.
    if (keys.isFull && keys.get(key) === undefined) return true;
    keys.put(key, offset);
    return false;
  };
  let bytes = 0;
  let nextOffset = await batchStart(storage, from);
  for (const entry of await storage.read({ from: nextOffset, to, chunkBytes: READ_STEP_BYTES })) {
    const { kind, offset: at } = entry;
    if (kind === 'segmentEnd') continue;
    if (at !== nextOffset)
      throw new CorruptEntry(nextOffset, `the batch is missing, and the next stored batch is at offset ${at}`);
    const { header, bytes: batch } = batchOf(entry, at);
    bytes += batch.length;
    if (!header.isControl && !isAborted(header)) {
      const unread = await scanIfValid(timers, batch, put);
      if (unread !== undefined) return { nextOffset: unread.offset, bytes };
    }
    nextOffset = header.lastOffset + 1;
    if (keys.isFull) break;
  }
  if (bytes === 0)
    throw new CorruptEntry(nextOffset, `the batch is missing, although the log end offset is at least ${to}`);
  return { nextOffset, bytes };
}
