/**
 * Compaction of one log: passes of reading what is dirty into a map of keys, and of taking out of
 * everything up to there what the map has a later record for.
 *
 *   compaction-plan   what may be compacted       key-map             the last offset of each key
 *   segment-rewriter  how records go              cleaner-checkpoint  how far, and since when
 *
 * Appends and reads go on. What changes the log's shape (truncation, retention, closing) gets its turn
 * between any two stretches of half a MiB; a pass that finds the log cut below what it has read gives up.
 *
 * Invariants: CL1 and CL2 of cleaner-checkpoint.ts; offsets, epochs and the order of records do not
 * change; the last record of a key below the cleaned offset stays, unless it is a tombstone whose time
 * is over. Protocol: docs/protocols/partition-log.md, section 8.
 */
import { assert } from '@barnabas/common';
import { RecordReader, keptUntilMs } from '@barnabas/protocol';
import type { BatchHeader, StoredRecord } from '@barnabas/protocol';
import type { KeyValueStore } from '@barnabas/store';
import { keyAt, keyBehindSegmentEnd } from '../keys.js';
import type { LogConfig } from '../log-config.js';
import type { LogState } from '../log-state.js';
import { abortedBatches } from '../log-transactions.js';
import type { AbortedTransaction } from '../log-transactions.js';
import type { StoreHandle } from '../open-stores.js';
import { SUMMARIES, decodeSegmentEnd, encodeSegmentEnd } from '../segment-end.js';
import type { SegmentSummary } from '../segments.js';
import { CorruptEntry, batchOf, batchStart, keyOf } from '../stored-batches.js';
import { afterPass, tombstonesEndAt, truncatedTo } from './cleaner-checkpoint.js';
import type { CleanerCheckpoint } from './cleaner-checkpoint.js';
import { planCompaction } from './compaction-plan.js';
import type { KeyMap } from './key-map.js';
import { SegmentRewriter } from './segment-rewriter.js';
import type { Sieve } from './segment-rewriter.js';
import type { CompactOptions, CompactionInput, CompactionPlan, CompactionResult } from './types.js';

export interface CompactionParts {
  readonly store: StoreHandle;
  readonly state: () => LogState;
  readonly config: () => LogConfig;
  /** Everything appended so far is on disk. */
  readonly flush: () => Promise<void>;
  /** Runs when nothing else changes the log's shape. */
  readonly inTurn: <T>(job: () => Promise<T>) => Promise<T>;
  /** Runs a change of stored batches that readers may meet halfway. */
  readonly rewriting: <T>(change: () => Promise<T>) => Promise<T>;
  /** Below the offset batches in memory are others than those on disk. */
  readonly forgetCached: (endOffset: number) => void;
  /** Aborted transactions with records in the range. */
  readonly abortedIn: (from: number, to: number) => Promise<readonly AbortedTransaction[]>;
  readonly persist: (checkpoint: CleanerCheckpoint) => Promise<void>;
  /** A record goes. */
  readonly removed: (key: Uint8Array, offset: number) => void;
}

/** Read in one turn: hashing the keys of so much holds the process up for some milliseconds. */
const READ_TURN_BYTES = 512 * 1024;
/** Below this the disk space of a segment is not worth a compaction of LevelDB's. */
const WORTH_FREEING_BYTES = 64 * 1024;

export class LogCompaction {
  /** Counts truncations: what a pass has read may be gone after one. */
  #truncations = 0;

  constructor(
    private readonly parts: CompactionParts,
    private checkpoint: CleanerCheckpoint,
  ) {}

  get cleanedTo(): number {
    return this.checkpoint.cleanedTo;
  }

  plan(input: CompactionInput): CompactionPlan | undefined {
    const { segments, logStartOffset } = this.parts.state();
    const { cleanedTo } = this.checkpoint;
    return planCompaction({ closed: segments.closed, logStartOffset, cleanedTo }, this.parts.config(), input);
  }

  /**
   * The log is about to end at the offset. Before it does, or a crash would leave a log that takes for
   * clean what is appended there next, and drops tombstones whose records it never dropped.
   */
  async truncating(offset: number): Promise<void> {
    this.#truncations++;
    const next = truncatedTo(this.checkpoint, offset);
    if (next !== this.checkpoint) await this.#remember(next);
  }

  /** Compacts what may be compacted, in as many passes as the map's size makes of it. */
  async run(options: CompactOptions): Promise<CompactionResult> {
    const totals = { passes: 0, recordsRemoved: 0, bytesRead: 0, bytesWritten: 0 };
    const truncations = this.#truncations;
    const isOver = (): boolean => options.isOver?.() === true || truncations !== this.#truncations;
    const plan = this.plan(options);
    // Closed segments may have their last batches on their way to the disk.
    if (plan !== undefined) await this.parts.flush();
    for (let from = plan?.from ?? 0; plan !== undefined && from < plan.to && !isOver(); totals.passes++) {
      const to = await this.#readKeys({ from, to: plan.to }, options, isOver, totals);
      if (to === undefined || !(await this.#rewriteTo(to, options, isOver, totals))) break;
      from = to;
    }
    return { cleanedTo: this.cleanedTo, ...totals };
  }

  /** Where the map had to stop; undefined when the pass is given up. */
  async #readKeys(
    range: { readonly from: number; readonly to: number },
    { keys, pace }: CompactOptions,
    isOver: () => boolean,
    totals: { bytesRead: number },
  ): Promise<number | undefined> {
    keys.clear();
    let at = range.from;
    const isAborted = await this.#abortedIn(range, () => !isOver() && at >= this.parts.state().logStartOffset);
    if (isAborted === undefined) return undefined;
    while (at < range.to && !keys.isFull) {
      const read = await this.parts.inTurn(async () => {
        if (isOver() || at < this.parts.state().logStartOffset) return undefined;
        return this.parts.store.use((store) => readTurn(store, { from: at, to: range.to, keys, isAborted }));
      });
      if (read === undefined) return undefined;
      at = read.nextOffset;
      totals.bytesRead += read.bytes;
      await pace(read.bytes);
    }
    return at;
  }

  /** False when the pass is given up. */
  async #rewriteTo(
    to: number,
    options: CompactOptions,
    isOver: () => boolean,
    totals: { recordsRemoved: number; bytesRead: number; bytesWritten: number },
  ): Promise<boolean> {
    const { closed } = this.parts.state().segments;
    const dirty = closed.filter(({ baseOffset }) => baseOffset < to);
    if (!(await this.#rewrite(dirty, this.#sieve(to, options), options, isOver, totals))) return false;
    return this.parts.inTurn(async () => {
      if (isOver()) return false;
      await this.parts.store.use((store) => this.#syncWithSummaries(store));
      await this.#remember(afterPass(this.checkpoint, { endOffset: to, atMs: options.now }));
      return true;
    });
  }

  /**
   * Takes everything out of the segments but records that wait for their time: retention would have deleted them whole.
   * Says how many segments have changed.
   */
  async sieve(segments: readonly SegmentSummary[], now: number): Promise<number> {
    const truncations = this.#truncations;
    const isOver = (): boolean => truncations !== this.#truncations;
    const totals = { segments: 0, recordsRemoved: 0, bytesRead: 0, bytesWritten: 0 };
    const retains = (record: StoredRecord): boolean => {
      const isKept = keptUntilMs(record) > now;
      if (!isKept && record.key !== null) this.parts.removed(record.key, record.offset);
      return isKept;
    };
    await this.parts.flush();
    const sieve = { retains, isProducersLast: (header: BatchHeader) => this.#isProducersLast(header) };
    const isDone = await this.#rewrite(segments, sieve, { pace: () => Promise.resolve() }, isOver, totals);
    if (isDone && totals.segments > 0) {
      await this.parts.inTurn(() => this.parts.store.use((store) => this.#syncWithSummaries(store)));
    }
    return totals.segments;
  }

  /** False when the pass is given up. */
  async #rewrite(
    segments: readonly SegmentSummary[],
    sieve: Omit<Sieve, 'isAborted'>,
    options: Pick<CompactOptions, 'pace'>,
    isOver: () => boolean,
    totals: { segments?: number; recordsRemoved: number; bytesRead: number; bytesWritten: number },
  ): Promise<boolean> {
    for (const segment of segments) {
      const range = { from: segment.baseOffset, to: segment.endOffset };
      const isAborted = await this.#abortedIn(range, () => this.#has(segment));
      // Retention has dropped the segment: there is nothing left to clean in it.
      if (isAborted === undefined) continue;
      const rewriter = new SegmentRewriter(segment, { ...sieve, isAborted });
      while (!rewriter.isDone) {
        const before = rewriter.bytesRead + rewriter.bytesWritten;
        const isHere = await this.#step(segment, rewriter, isOver);
        if (!isHere) break;
        if (isOver()) return false;
        await options.pace(rewriter.bytesRead + rewriter.bytesWritten - before);
      }
      totals.recordsRemoved += rewriter.recordsRemoved;
      totals.bytesRead += rewriter.bytesRead;
      totals.bytesWritten += rewriter.bytesWritten;
      if (!rewriter.isDone || !rewriter.hasChanged) continue;
      await this.#finish(segment, rewriter.summary());
      totals.segments = (totals.segments ?? 0) + 1;
    }
    return true;
  }

  /** False where the segment is no longer there. */
  #step(segment: SegmentSummary, rewriter: SegmentRewriter, isOver: () => boolean): Promise<boolean> {
    return this.parts.inTurn(async () => {
      if (isOver()) return true;
      if (!this.#has(segment)) return false;
      await this.parts.rewriting(() => this.parts.store.use((store) => rewriter.step(store)));
      return true;
    });
  }

  #has({ endOffset }: SegmentSummary): boolean {
    const { segments, logStartOffset } = this.parts.state();
    return endOffset > logStartOffset && segments.closed.some((one) => one.endOffset === endOffset);
  }

  /** Tells what was aborted in the range; undefined where that is no longer there. */
  #abortedIn(
    { from, to }: { readonly from: number; readonly to: number },
    isThere: () => boolean,
  ): Promise<Sieve['isAborted'] | undefined> {
    return this.parts.inTurn(async () =>
      isThere() ? abortedBatches(await this.parts.abortedIn(from, to)) : undefined,
    );
  }

  /** The segment is smaller: that is known from now on, and its disk space is given back. */
  #finish(before: SegmentSummary, after: SegmentSummary): Promise<void> {
    return this.parts.inTurn(async () => {
      this.parts.state().segments.replace(before, after);
      this.parts.forgetCached(before.endOffset);
      if (before.sizeInBytes - after.sizeInBytes < WORTH_FREEING_BYTES) return;
      const range = { gte: keyAt(before.baseOffset), lt: keyAt(before.endOffset) };
      await this.parts.store.use((store) => store.compactRange(range));
    });
  }

  #sieve(to: number, { keys, now }: CompactOptions): Omit<Sieve, 'isAborted'> {
    const tombstonesEnd = tombstonesEndAt(this.checkpoint, now, this.parts.config().deleteRetentionMs);
    // A tombstone goes only in a later pass than the one that took away what it deletes, and that pass
    // was synced: else a crash could bring the record back without it.
    assert(tombstonesEnd <= this.cleanedTo, 'only what is clean has a time', { tombstonesEnd });
    return {
      retains: ({ key, value, offset }: StoredRecord) => {
        if (offset >= to) return true;
        if (key === null) return false;
        const isOver = (keys.get(key) ?? -1) > offset || (value === null && offset < tombstonesEnd);
        if (isOver) this.parts.removed(key, offset);
        return !isOver;
      },
      isProducersLast: (header: BatchHeader) => this.#isProducersLast(header),
    };
  }

  #isProducersLast({ producerId, producerEpoch, lastOffset }: BatchHeader): boolean {
    const entry = producerId === -1 ? undefined : this.parts.state().producers.entry(producerId);
    return entry?.producerEpoch === producerEpoch && entry.batches.at(-1)?.lastOffset === lastOffset;
  }

  /**
   * Puts the sizes of compacted segments into the segment ends that opening reads, and everything on
   * disk. Those are the last of the closed ones and every 128th before it (segment-chain.ts).
   */
  async #syncWithSummaries(store: KeyValueStore): Promise<void> {
    const { closed } = this.parts.state().segments;
    for (let last = closed.length; last > 0; last -= SUMMARIES) {
      const offset = closed[last - 1]?.endOffset ?? 0;
      const stored = await store.get(keyAt(offset));
      const end = stored === undefined ? undefined : decodeSegmentEnd(stored);
      // One that is on its way to the disk still was made after the sizes were known here.
      if (end === undefined) continue;
      const value = encodeSegmentEnd({ ...end, segments: closed.slice(Math.max(0, last - SUMMARIES), last) });
      if (stored?.equals(value) !== true)
        await store.write([{ type: 'put', key: keyAt(offset), value }], { sync: false });
    }
    await store.sync();
  }

  async #remember(checkpoint: CleanerCheckpoint): Promise<void> {
    this.checkpoint = checkpoint;
    await this.parts.persist(checkpoint);
  }
}

interface ReadTurn {
  readonly from: number;
  readonly to: number;
  readonly keys: KeyMap;
  readonly isAborted: Sieve['isAborted'];
}

/** Reads keys from the offset on: one stretch, or until the map is full. */
async function readTurn(
  store: KeyValueStore,
  { from, to, keys, isAborted }: ReadTurn,
): Promise<{ readonly nextOffset: number; readonly bytes: number }> {
  let bytes = 0;
  let nextOffset = await batchStart(store, from);
  const range = { gte: keyBehindSegmentEnd(nextOffset), lt: keyAt(to) };
  const { entries } = await store.readChunk({ ...range, chunkBytes: READ_TURN_BYTES });
  for (const entry of entries) {
    const { kind, offset: at } = keyOf(entry);
    if (kind === 'segmentEnd') continue;
    if (at !== nextOffset) throw new CorruptEntry(nextOffset, `no batch is stored there, but one at ${at}`);
    const { header, bytes: batch } = batchOf(entry, at);
    bytes += batch.length;
    if (!header.isControl && !isAborted(header)) {
      const reader = new RecordReader(batch);
      while (reader.remaining > 0) {
        const { key, offset } = reader.read();
        if (offset < from || offset >= to || key === null) continue;
        // In the middle of a batch too: what is below was read, and that is all a pass may act on.
        if (keys.isFull && keys.get(key) === undefined) return { nextOffset: offset, bytes };
        keys.put(key, offset);
      }
    }
    nextOffset = header.lastOffset + 1;
    if (keys.isFull) break;
  }
  if (bytes === 0) throw new CorruptEntry(nextOffset, `no batch is stored there, but the log ends at ${to} or later`);
  return { nextOffset, bytes };
}
