/**
 * Repairs a log that has lost records, so that it opens, once an operator has accepted the loss. Intact batches stay at
 * their offsets; missing and damaged ones become batches without records, as compaction leaves them. So no offset is
 * assigned twice.
 */
import { MAX_OFFSET_DELTA, fillerBatch } from '@barnabas/protocol';
import type { BatchHeader } from '@barnabas/protocol';
import type { Entry, KeyValueStore, StoreOperation } from '@barnabas/store';
import { decodeKey, encodeKey, keyAfterSegmentEnd } from '../segments/keys.js';
import { batchOf, CorruptEntry } from '../read/stored-batches.js';

/** A range of offsets whose records are lost. `to` is exclusive. */
export interface LostRange {
  readonly from: number;
  readonly to: number;
}

const CHUNK_BYTES = 4 * 1024 * 1024;
const LEADER_EPOCH_AT = 12;

export interface RepairOptions {
  /** The log is known to have held every offset below this one. */
  readonly committedTo: number;
  /** Batches below this offset are in remote storage. */
  readonly localStartOffset: number;
  /** The offsets to leave empty after the last known one, because lost records may have had them. */
  readonly skippedOffsets: number;
  readonly maxLeaderEpoch: number;
}

/** Repairs and syncs the log. */
export async function repairLog(store: KeyValueStore, options: RepairOptions): Promise<LostRange[]> {
  const { committedTo, localStartOffset, skippedOffsets, maxLeaderEpoch } = options;
  const lost: LostRange[] = [];
  let leaderEpoch = 0;
  /** The next expected offset. Undefined before the first entry, which defines the log start. */
  let expected: number | undefined;
  const fill = (to: number): StoreOperation[] => {
    const from = Math.max(expected ?? to, localStartOffset);
    if (from >= to) return [];
    lost.push({ from, to });
    return fillers(from, to, leaderEpoch);
  };
  for await (const entries of store.read({ chunkBytes: CHUNK_BYTES })) {
    const operations: StoreOperation[] = [];
    for (const entry of entries) {
      const key = decodeKey(entry.key);
      const header = key === undefined || key.kind === 'segmentEnd' ? undefined : intact(entry, key.offset);
      const isMisplaced = key === undefined || key.offset < (expected ?? 0);
      if (isMisplaced || (key.kind !== 'segmentEnd' && header === undefined)) {
        operations.push({ type: 'del', key: entry.key });
        // If the log's first batch is corrupt, the next entry shows where it ended.
        if (key !== undefined) expected ??= key.offset;
        continue;
      }
      operations.push(...fill(key.offset));
      expected = header === undefined ? key.offset : header.lastOffset + 1;
      if (header === undefined || header.partitionLeaderEpoch === leaderEpoch) continue;
      // No checksum covers the epoch. If one does not fit, the records are kept with the epoch of the batch before.
      const { partitionLeaderEpoch: epoch } = header;
      const next = epoch > leaderEpoch ? await nextEpoch(store, header) : undefined;
      const isAboveNext = next !== undefined && next >= leaderEpoch && epoch > next;
      if (epoch > leaderEpoch && epoch <= maxLeaderEpoch && !isAboveNext) leaderEpoch = epoch;
      else operations.push({ type: 'put', key: entry.key, value: withEpoch(entry.value, leaderEpoch) });
    }
    if (operations.length > 0) await store.write(operations, { sync: false });
  }
  expected ??= 0;
  const rest = fill(Math.max(expected, committedTo) + skippedOffsets);
  if (rest.length > 0) await store.write(rest, { sync: false });
  await store.sync();
  return lost;
}

/** Returns undefined for a batch that recovery or a reader would reject. */
function intact(entry: Entry, offset: number): BatchHeader | undefined {
  try {
    return batchOf(entry, offset).header;
  } catch (error) {
    if (error instanceof CorruptEntry) return undefined;
    throw error;
  }
}

/** The leader epoch of the batch that follows directly, if it is intact. */
async function nextEpoch(store: KeyValueStore, { lastOffset }: BatchHeader): Promise<number | undefined> {
  const [entry] = (await store.readChunk({ gte: keyAfterSegmentEnd(lastOffset + 1), limit: 1, chunkBytes: 1 })).entries;
  return entry && intact(entry, lastOffset + 1)?.partitionLeaderEpoch;
}

function withEpoch(batch: Buffer, leaderEpoch: number): Buffer {
  const copy = Buffer.from(batch);
  copy.writeInt32BE(leaderEpoch, LEADER_EPOCH_AT);
  return copy;
}

function fillers(from: number, to: number, partitionLeaderEpoch: number): StoreOperation[] {
  const operations: StoreOperation[] = [];
  for (let baseOffset = from; baseOffset < to; ) {
    const lastOffset = Math.min(to - 1, baseOffset + MAX_OFFSET_DELTA);
    const value = fillerBatch({ baseOffset, lastOffset, partitionLeaderEpoch });
    operations.push({ type: 'put', key: encodeKey(baseOffset, 'batch'), value });
    baseOffset = lastOffset + 1;
  }
  return operations;
}
