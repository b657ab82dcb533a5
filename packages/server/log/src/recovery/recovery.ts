/**
 * Rebuilds a log's state from its entries, and changes nothing. It scans the keys backwards to the last intact segment
 * end, then replays and verifies the batches after it. decide-recovery.ts decides what a defect means.
 */
import { outcomeOf } from '../state/log-transactions.js';
import { LogState } from '../state/log-state.js';
import { batchOf, CorruptEntry } from '../storage/stored-batches.js';
import type { StoredBatch } from '../storage/stored-batches.js';
import { loadSegments } from '../storage/segment-chain.js';
import type { TieredBatches } from '../storage/segment-chain.js';
import type { SegmentEnd } from '../state/segment-end.js';
import type { LogStorage } from '../storage/log-storage.js';
import type { Defect } from './decide-recovery.js';

export interface Recovered {
  /** The state before the defect, if there is one. */
  readonly state: LogState;
  readonly defect?: { readonly kind: Defect; readonly error: Error } | undefined;
  /** The entries prove that everything below this offset was synced. */
  readonly syncedTo: number;
  /** Segment ends that were damaged and have been derived again from the batches. */
  readonly damagedSegmentEnds: readonly number[];
  readonly recoveredBatches: number;
}

const CHUNK_BYTES = 1024 * 1024;
const KEYS_CHUNK_BYTES = 16 * 1024;
const ONE = { limit: 1, chunkBytes: 1 };

/** Stops at a gap or an invalid last batch, which a crash can leave. Throws a CorruptEntry for any other damage. */
export async function recover(
  storage: LogStorage,
  logStartOffset: number,
  now: number,
  tier: TieredBatches,
): Promise<Recovered> {
  const { segmentEnd, syncedTo, lastBatch, damagedSegmentEnds } = await scanTail(storage);
  const firstOffset = (await storage.read({ ...ONE, keysOnly: true }))[0]?.offset ?? 0;
  const from = segmentEnd?.offset ?? (damagedSegmentEnds.length > 0 ? firstOffset : 0);
  const closed =
    segmentEnd === undefined ? [] : await loadSegments(storage, segmentEnd, firstOffset, logStartOffset, tier);
  const state = LogState.at(from, segmentEnd?.end, closed);
  let recoveredBatches = 0;
  const result = (defect?: Recovered['defect']): Recovered => {
    state.moveLogStart(Math.min(Math.max(logStartOffset, firstOffset), state.logEndOffset));
    return { state, defect, syncedTo, damagedSegmentEnds, recoveredBatches };
  };
  for await (const entries of storage.scan({ from, chunkBytes: CHUNK_BYTES })) {
    for (const entry of entries) {
      const [{ kind, offset }, expected] = [entry, state.logEndOffset];
      if (kind === 'segmentEnd') {
        if (offset !== expected)
          throw new CorruptEntry(expected, `a segment ends at offset ${offset}, but its batches end earlier`);
        if (!state.segments.active.isEmpty) state.closeSegment();
        continue;
      }
      if (offset !== expected) {
        const error = new CorruptEntry(expected, `expected a batch at offset ${expected}, but found one at ${offset}`);
        if (offset < expected) throw error;
        return result({ kind: 'gap', error });
      }
      try {
        replayBatch(state, batchOf(entry, offset), now);
        recoveredBatches++;
      } catch (error) {
        if (!(error instanceof CorruptEntry) || offset !== lastBatch) throw error;
        return result({ kind: 'bad-last-batch', error });
      }
    }
  }
  return result();
}

/** Applies the batch at the state's end offset. Throws a CorruptEntry if its leader epoch does not fit. */
export function replayBatch(state: LogState, { header, bytes }: StoredBatch, now: number): void {
  if (header.partitionLeaderEpoch < Math.max(0, state.epochs.latest)) {
    const reason = `its leader epoch ${header.partitionLeaderEpoch} is lower than the preceding epoch ${state.epochs.latest}`;
    throw new CorruptEntry(header.baseOffset, reason);
  }
  state.appended(header, now, outcomeOf(header, bytes));
}

/**
 * Throws a CorruptEntry if the log ends with a closed segment whose last batches are missing, as a truncated value file
 * leaves it. Batches below `storedFrom` were deleted on purpose.
 */
export async function verifyLastSegment(storage: LogStorage, storedFrom: number): Promise<void> {
  const [last] = await storage.read({ ...ONE, reverse: true, keysOnly: true });
  if (last?.kind !== 'segmentEnd') return;
  const segment = (await storage.readSegmentEnd(last.offset))?.segments.at(-1);
  if (segment === undefined || segment.endOffset <= storedFrom) return;
  let reaches = Math.max(segment.baseOffset, storedFrom);
  const [before] = await storage.read({ ...ONE, reverse: true, to: last.offset });
  if (before !== undefined && before.kind !== 'segmentEnd')
    reaches = batchOf(before, before.offset).header.lastOffset + 1;
  if (reaches >= segment.endOffset) return;
  throw new CorruptEntry(reaches, `the batch is missing, although its segment ends at offset ${segment.endOffset}`);
}

interface Tail {
  segmentEnd?: { readonly offset: number; readonly end: SegmentEnd };
  syncedTo: number;
  /** The base offset of the log's last batch. */
  lastBatch?: number;
  readonly damagedSegmentEnds: number[];
}

/** One pass over the keys from the end, down to the last intact segment end. */
async function scanTail(storage: LogStorage): Promise<Tail> {
  const tail: Tail = { syncedTo: 0, damagedSegmentEnds: [] };
  for await (const entries of storage.scan({ reverse: true, keysOnly: true, chunkBytes: KEYS_CHUNK_BYTES })) {
    for (const { kind, offset } of entries) {
      // Even a corrupt segment end proves that everything before it was synced.
      if (kind !== 'batch') tail.syncedTo = Math.max(tail.syncedTo, offset);
      if (kind === 'segmentEnd') {
        const end = await storage.readSegmentEnd(offset);
        if (end !== undefined) return { ...tail, segmentEnd: { offset, end } };
        tail.damagedSegmentEnds.unshift(offset);
      } else tail.lastBatch ??= offset;
    }
  }
  return tail;
}
