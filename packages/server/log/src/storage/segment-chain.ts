/**
 * Loads the summaries of closed segments from segment ends. A corrupt segment end is rebuilt from the batches.
 *
 * Segments are found by walking backwards from the last segment end. Each lists up to 128 segments, so few reads are
 * needed. The batches of a damaged end may be only in tiered storage.
 */
import { readBatchHeader } from '@barnabas/protocol';
import type { BatchHeader } from '@barnabas/protocol';
import { LeaderEpochs } from '../state/log-state.js';
import { LogTransactions, outcomeOf } from '../state/log-transactions.js';
import type { AbortedTransaction } from '../state/log-transactions.js';
import { ActiveSegment } from '../state/segments.js';
import type { SegmentSummary } from '../state/segments.js';
import type { SegmentEnd } from '../state/segment-end.js';
import { batchOf, contiguousBatches, CorruptEntry } from './stored-batches.js';
import type { LogStorage } from './log-storage.js';
import type { LogTier, RemoteSegments } from '../api/tiered-storage.js';
import type { TopicPartition } from '../api/topic-partition.js';
import type { OffsetRange, ReadRequest, ReadResult } from '../api/partition-log.js';

const CHUNK_BYTES = 4 * 1024 * 1024;

/** Locates the batches of a log that are no longer local. */
export interface TieredBatches {
  readonly log: TopicPartition;
  readonly remote: RemoteSegments | undefined;
  readonly localStartOffset: number;
}

/** Closed segments that still hold anything at or above `firstOffset`, oldest first. */
export async function loadSegments(
  storage: LogStorage,
  last: { readonly offset: number; readonly end: SegmentEnd },
  firstOffset: number,
  logStartOffset: number,
  tier: TieredBatches,
): Promise<SegmentSummary[]> {
  const found: SegmentSummary[] = [];
  const rebuild = async (endOffset: number): Promise<SegmentSummary> => {
    if (endOffset > tier.localStartOffset) return summarize(storage, endOffset, firstOffset);
    // The next end lists the segment too, unless the log is compacted or has adopted a leader's tiered segments.
    const next = await storage.readSegmentEnd(found[0]?.endOffset ?? endOffset);
    const listed = next?.segments.find((segment) => segment.endOffset === endOffset);
    if (listed !== undefined) return listed;
    const segment = new ActiveSegment(await segmentStart(storage, endOffset, firstOffset));
    const range = { fromOffset: Math.max(segment.baseOffset, logStartOffset), toOffset: endOffset };
    for await (const header of tieredHeaders(tier, new LeaderEpochs(last.end.epochs), range)) segment.appended(header);
    return { ...segment.summary(), endOffset };
  };
  let end: SegmentEnd | undefined = last.end;
  let offset = last.offset;
  while (offset > firstOffset) {
    // Deletions are not synced, so a crash can leave older entries below a gap. The next deletion removes them.
    if (end === undefined && offset <= logStartOffset) break;
    const segments: readonly SegmentSummary[] = end?.segments ?? [await rebuild(offset)];
    const [oldest] = segments;
    if (oldest === undefined) break;
    found.unshift(...segments);
    offset = oldest.baseOffset;
    end = await storage.readSegmentEnd(offset);
  }
  return found.filter((segment) => segment.endOffset > firstOffset);
}

/**
 * Loads the aborted transactions whose markers are in the segment that ends at the offset. If the list has to be
 * rebuilt, it may include transactions of earlier segments. `tier` has the batches that are no longer local.
 */
export async function loadAborted(
  storage: LogStorage,
  endOffset: number,
  logStartOffset: number,
  tier: TierReader,
): Promise<readonly AbortedTransaction[]> {
  const end = await storage.readSegmentEnd(endOffset);
  if (end !== undefined) return end.transactions?.aborted ?? [];
  let from = endOffset;
  let before: SegmentEnd | undefined;
  while (before === undefined && from > logStartOffset) {
    from = await segmentStart(storage, from, logStartOffset);
    before = await storage.readSegmentEnd(from);
  }
  const transactions = new LogTransactions(before?.transactions);
  // The first segment may begin below the log start. Its local batches remain, but its first objects may not.
  if (tier.isUsed) from = Math.max(from, logStartOffset);
  for (const maxOffset = tier.isUsed ? Math.min(endOffset, tier.localStartOffset) : 0; from < maxOffset; ) {
    const { batches, nextOffset } = await tier.read({
      offset: from,
      maxOffset,
      maxBytes: CHUNK_BYTES,
      minOneBatch: true,
    });
    if (nextOffset === from) throw new CorruptEntry(from, 'tiered storage has no batch that ends within the segment');
    for (const bytes of batches) {
      const header = readBatchHeader(bytes);
      transactions.appended(header, outcomeOf(header, bytes));
    }
    from = nextOffset;
  }
  for await (const { header, bytes } of from < endOffset ? contiguousBatches(storage, from, endOffset) : []) {
    transactions.appended(header, outcomeOf(header, bytes));
  }
  return transactions.closeSegment(endOffset, logStartOffset)?.aborted ?? [];
}

/** Rebuilds the summary of the segment that ends at the offset from its batches. */
async function summarize(storage: LogStorage, endOffset: number, firstOffset: number): Promise<SegmentSummary> {
  const segment = new ActiveSegment(await segmentStart(storage, endOffset, firstOffset));
  for await (const entries of storage.scan({ from: segment.baseOffset, to: endOffset, chunkBytes: CHUNK_BYTES })) {
    for (const entry of entries) if (entry.kind !== 'segmentEnd') segment.appended(batchOf(entry, entry.offset).header);
  }
  if (segment.isEmpty)
    throw new CorruptEntry(endOffset, 'a segment ends at this offset, but all of its batches are missing');
  return { ...segment.summary(), endOffset };
}

/** Reads only objects that match the log's epochs (BRP5 of docs/protocols/repair.md). */
async function* tieredHeaders(
  { log, remote }: TieredBatches,
  epochs: LeaderEpochs,
  { fromOffset, toOffset }: OffsetRange,
): AsyncGenerator<BatchHeader, void> {
  const objects = ((await remote?.segments(log)) ?? [])
    .filter(({ endOffset, leaderEpoch }) => epochs.epochAt(endOffset - 1) === leaderEpoch)
    .sort((a, b) => b.endOffset - a.endOffset);
  for (let next = fromOffset; next < toOffset; ) {
    const offset = next;
    const object = objects.find(({ baseOffset, endOffset }) => baseOffset <= offset && offset < endOffset);
    if (remote === undefined || object === undefined)
      throw new CorruptEntry(offset, 'its segment end is damaged, and tiered storage does not have its batches');
    for (const batch of await remote.read(object, offset, CHUNK_BYTES)) {
      if (next >= toOffset) return;
      const header = readBatchHeader(batch);
      yield header;
      next = header.lastOffset + 1;
    }
  }
}

async function segmentStart(storage: LogStorage, endOffset: number, firstOffset: number): Promise<number> {
  for await (const entries of storage.scan({ to: endOffset, reverse: true, keysOnly: true, chunkBytes: 4096 })) {
    const end = entries.find((key) => key.kind === 'segmentEnd');
    if (end !== undefined) return end.offset;
  }
  return firstOffset;
}

/** Reads the batches below a log's local start. */
export interface TierReader extends Pick<LogTier, 'isUsed' | 'localStartOffset'> {
  read(request: ReadRequest): Promise<ReadResult>;
}
