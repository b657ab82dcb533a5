/**
 * Rebuilds a log's state from its database, and decides how much of its tail is valid.
 *
 * Scans the keys backwards to the last intact segment end, then replays and verifies the batches after it. Problems
 * fall into three cases:
 *
 *   | found                                   | where                    | action                 |
 *   |-----------------------------------------|--------------------------|------------------------|
 *   | a corrupt last batch of a relaxed log   | not known to be synced   | torn tail: truncate    |
 *   | a gap                                   | not known to be synced   | lost writes: truncate  |
 *   | either of these, or anything else       | anywhere else            | throw CorruptEntry     |
 *
 * "Known to be synced" is everything below the last segment end, below the last batch whose kind says that all earlier
 * data was synced, and below the offset that the caller knows. Truncation loses only data that the flush policy had not
 * yet covered. If it covers every write, a corrupt last batch was acknowledged: the store drops a torn write as a whole.
 * For the steps and rationale, see docs/protocols/partition-log.md, section 5.
 */
import type { Entry, KeyRange, KeyValueStore, StoreOperation } from '@barnabas/store';
import { encodeKey, keyAt, keyAfterSegmentEnd } from '../segments/keys.js';
import { LogState } from '../log-state.js';
import { outcomeOf } from '../append/log-transactions.js';
import { decodeSegmentEnd } from '../segments/segment-end.js';
import type { SegmentEnd } from '../segments/segment-end.js';
import { loadSegments } from '../segments/segment-chain.js';
import { batchOf, CorruptEntry, keyOf, storedEntries } from '../read/stored-batches.js';
import type { StoredBatch } from '../read/stored-batches.js';

export interface Recovered {
  readonly state: LogState;
  /** Where and why the log was truncated, for the operator. */
  readonly cut: { readonly offset: number; readonly why: string } | undefined;
  /** Segment ends that were damaged and have been derived again from the batches. */
  readonly damagedSegmentEnds: readonly number[];
  readonly recoveredBatches: number;
  /** The state comes from a checkpoint instead of the database. */
  readonly isFromCheckpoint?: boolean;
  /** The disk space below the log start is known to have been reclaimed. */
  readonly isReclaimed?: boolean;
}

export interface RecoveryOptions {
  /** The checkpointed log start offset, or 0 if there is none. */
  readonly logStartOffset: number;
  readonly now: number;
  /** Set for a log that syncs every write: everything below this offset is known to have been synced. */
  readonly syncedTo?: number | undefined;
}

const CHUNK_BYTES = 1024 * 1024;
const KEYS_CHUNK_BYTES = 16 * 1024;

export async function recover(store: KeyValueStore, options: RecoveryOptions): Promise<Recovered> {
  const tail = await scanTail(store);
  const firstOffset = await lowestOffset(store);
  const start = tail.segmentEnd?.offset ?? (tail.damaged.length > 0 ? firstOffset : 0);
  const closed = tail.segmentEnd === undefined ? [] : await loadSegments(store, tail.segmentEnd, firstOffset);
  const state = LogState.at(start, tail.segmentEnd?.end, closed);
  const replay = new Replay(state, { ...tail, syncedTo: Math.max(tail.syncedTo, options.syncedTo ?? 0) }, options);
  const cut = await replay.run(store, start);
  if (cut !== undefined) await deleteFrom(store, cut.offset);
  state.moveLogStart(Math.min(Math.max(options.logStartOffset, firstOffset), state.logEndOffset));
  return { state, cut, damagedSegmentEnds: tail.damaged, recoveredBatches: replay.batches };
}

/**
 * Throws a CorruptEntry if the log ends with a closed segment whose last batches are missing, as a truncated value file
 * leaves it. Batches below `storedFrom` were deleted on purpose.
 */
export async function verifyLastSegment(store: KeyValueStore, storedFrom: number): Promise<void> {
  const last = await entryBefore(store, {});
  if (last === undefined || keyOf(last).kind !== 'segmentEnd') return;
  const segment = decodeSegmentEnd((await store.get(last.key)) ?? Buffer.alloc(0))?.segments.at(-1);
  if (segment === undefined || segment.endOffset <= storedFrom) return;
  let reaches = Math.max(segment.baseOffset, storedFrom);
  const before = await entryBefore(store, { lt: last.key });
  if (before !== undefined && keyOf(before).kind !== 'segmentEnd') {
    const value = (await store.get(before.key)) ?? Buffer.alloc(0);
    reaches = batchOf({ key: before.key, value }, keyOf(before).offset).header.lastOffset + 1;
  }
  if (reaches >= segment.endOffset) return;
  throw new CorruptEntry(reaches, `the batch is missing, although its segment ends at offset ${segment.endOffset}`);
}

/** The last entry in the range, without its value. */
async function entryBefore(store: KeyValueStore, range: KeyRange): Promise<Entry | undefined> {
  return (await store.readChunk({ ...range, reverse: true, keysOnly: true, limit: 1, chunkBytes: 1 })).entries[0];
}

interface Tail {
  readonly segmentEnd: { readonly offset: number; readonly end: SegmentEnd } | undefined;
  /** Everything below was synced before the process last died. */
  readonly syncedTo: number;
  /** The base offset of the log's last batch, or -1 if there is none. */
  readonly lastBatch: number;
  readonly damaged: readonly number[];
}

/** One pass over the keys from the end, down to the last intact segment end. */
async function scanTail(store: KeyValueStore): Promise<Tail> {
  const damaged: number[] = [];
  let syncedTo = 0;
  let lastBatch = -1;
  for await (const entries of store.read({ reverse: true, keysOnly: true, chunkBytes: KEYS_CHUNK_BYTES })) {
    for (const entry of entries) {
      const { kind, offset } = keyOf(entry);
      if (kind === 'segmentEnd') {
        const value = await store.get(entry.key);
        const end = value === undefined ? undefined : decodeSegmentEnd(value);
        if (end !== undefined) {
          return { segmentEnd: { offset, end }, syncedTo: Math.max(syncedTo, offset), lastBatch, damaged };
        }
        // Even a corrupt segment end proves that everything before it was synced.
        syncedTo = Math.max(syncedTo, offset);
        damaged.unshift(offset);
      } else {
        if (lastBatch === -1) lastBatch = offset;
        if (kind === 'batchAfterSync') syncedTo = Math.max(syncedTo, offset);
      }
    }
  }
  return { segmentEnd: undefined, syncedTo, lastBatch, damaged };
}

async function lowestOffset(store: KeyValueStore): Promise<number> {
  const { entries } = await store.readChunk({ keysOnly: true, limit: 1, chunkBytes: 1 });
  const [entry] = entries;
  return entry === undefined ? 0 : keyOf(entry).offset;
}

/** Applies the batches after the last segment end to the state. */
class Replay {
  batches = 0;

  constructor(
    private readonly state: LogState,
    private readonly tail: Tail,
    private readonly options: RecoveryOptions,
  ) {}

  /** Returns the truncation point if the replay has to stop early. */
  async run(store: KeyValueStore, start: number): Promise<Recovered['cut']> {
    for await (const { kind, offset, entry } of storedEntries(store, { from: start, chunkBytes: CHUNK_BYTES })) {
      if (kind === 'segmentEnd') {
        if (offset !== start) this.#derive(offset);
        continue;
      }
      const problem = this.#gapBefore(offset) ?? this.#damage(offset, () => this.#take(batchOf(entry, offset)));
      if (problem !== undefined) return problem;
    }
    return undefined;
  }

  /** Rebuilds a corrupt segment end from the batches. */
  #derive(offset: number): void {
    if (offset !== this.state.logEndOffset) {
      throw new CorruptEntry(
        this.state.logEndOffset,
        `a segment ends at offset ${offset}, but its batches end earlier`,
      );
    }
    if (!this.state.segments.active.isEmpty) this.state.closeSegment();
  }

  #gapBefore(offset: number): Recovered['cut'] {
    const expected = this.state.logEndOffset;
    if (offset === expected) return undefined;
    const reason = `expected a batch at offset ${expected}, but found one at ${offset}`;
    if (offset < expected || expected < this.tail.syncedTo) throw new CorruptEntry(expected, reason);
    return { offset: expected, why: `${reason}: unsynced writes were lost in a machine crash` };
  }

  #damage(offset: number, take: () => void): Recovered['cut'] {
    try {
      take();
      return undefined;
    } catch (error) {
      if (!(error instanceof CorruptEntry)) throw error;
      error.isAtEnd = offset === this.tail.lastBatch && offset >= this.tail.syncedTo;
      if (!error.isAtEnd || this.options.syncedTo !== undefined) throw error;
      return { offset, why: `${error.message}: the last write was torn` };
    }
  }

  #take({ header, bytes }: StoredBatch): void {
    if (header.partitionLeaderEpoch < Math.max(0, this.state.epochs.latest)) {
      throw new CorruptEntry(
        header.baseOffset,
        `its leader epoch ${header.partitionLeaderEpoch} is lower than the preceding epoch ${this.state.epochs.latest}`,
      );
    }
    this.state.appended(header, this.options.now, outcomeOf(header, bytes));
    this.batches++;
  }
}

const DELETIONS_PER_WRITE = 10_000;

/**
 * Deletes everything from the offset on, except a segment end at the offset itself. Works backwards from the end and
 * syncs each step, so a crash at any point leaves a log without gaps.
 */
export async function deleteFrom(
  store: KeyValueStore,
  offset: number,
  last: readonly StoreOperation[] = [],
): Promise<void> {
  const range = { gte: keyAfterSegmentEnd(offset), reverse: true, keysOnly: true } as const;
  while (true) {
    const deletions: StoreOperation[] = [];
    for await (const entries of store.read({ ...range, limit: DELETIONS_PER_WRITE, chunkBytes: KEYS_CHUNK_BYTES })) {
      for (const { key } of entries) deletions.push({ type: 'del', key });
    }
    const isLast = deletions.length < DELETIONS_PER_WRITE;
    await store.write(isLast ? [...deletions, ...last] : deletions, { sync: true });
    if (isLast) return;
  }
}

/** Deletes everything, leaving an empty log that starts at the offset. */
export async function restartAt(store: KeyValueStore, offset: number, segmentEnd: Buffer): Promise<void> {
  const begin = { type: 'put', key: encodeKey(offset, 'segmentEnd'), value: segmentEnd } as const;
  const stale = await store.get(keyAt(0));
  const operations: StoreOperation[] = stale === undefined ? [begin] : [{ type: 'del', key: keyAt(0) }, begin];
  await deleteFrom(store, 0, operations);
}
