/**
 * Repairs a log that has lost records, so that it opens, once an operator has accepted the loss. Intact batches stay at
 * their offsets; missing and damaged ones become batches without records, as compaction leaves them. So no offset is
 * assigned twice. Lost transaction markers are replaced (lost-markers.ts). An interrupted repair can be repeated.
 */
import { present } from '@barnabas/common';
import { MAX_OFFSET_DELTA, buildTransactionMarker, fillerBatch } from '@barnabas/protocol';
import type { KeyValueStore, StoreOperation } from '@barnabas/store';
import { encodeKey, keyAt } from '../segments/keys.js';
import { decodeSegmentEnd, encodeSegmentEnd } from '../segments/segment-end.js';
import type { OffsetRange } from '../types.js';
import { scanLog } from './scan-log.js';
import type { LogScan, ScanOptions } from './scan-log.js';

const LEADER_EPOCH_AT = 12;

export interface RepairOptions extends ScanOptions {
  /** The log is known to have held every offset below this one. */
  readonly committedTo: number;
  /** The offsets to leave empty after the last known one, because lost records may have had them. */
  readonly skippedOffsets: number;
}

/**
 * Repairs and syncs the log, and returns the lost offsets. `beforeChange` gets the offset from which the log will differ
 * from other replicas. It must store that offset first, because a repaired log no longer shows it.
 */
export async function repairLog(
  store: KeyValueStore,
  options: RepairOptions,
  beforeChange: (offset: number) => Promise<void>,
): Promise<OffsetRange[]> {
  const scan = await scanLog(store, options);
  const fromOffset = Math.max(scan.endOffset, options.localStartOffset);
  const toOffset = Math.max(scan.endOffset, options.committedTo) + options.skippedOffsets;
  const gaps = fromOffset < toOffset ? [...scan.gaps, { fromOffset, toOffset }] : [...scan.gaps];
  const firstRelabeled = scan.corrections.find(({ bytes }) => bytes === undefined)?.offset ?? Infinity;
  await beforeChange(Math.min(gaps[0]?.fromOffset ?? scan.endOffset, firstRelabeled));
  for (const { key, leaderEpoch, bytes } of scan.corrections) {
    const value = Buffer.from(bytes ?? present(await store.get(key), 'a batch that was just read'));
    value.writeInt32BE(leaderEpoch, LEADER_EPOCH_AT);
    await store.write([{ type: 'put', key, value }], { sync: false });
  }
  // One atomic write: a gap that was filled without its markers would no longer show that they are missing.
  const operations: StoreOperation[] = [
    ...scan.unusableKeys.map((key) => ({ type: 'del', key }) as const),
    ...gaps.flatMap((gap) => fill(gap, scan)),
    ...(await listAborts(store, scan)),
  ];
  if (operations.length > 0) await store.write(operations, { sync: false });
  await store.sync();
  return gaps;
}

/** Readers find aborted transactions through segment ends. Lists each new one in the next, to which all later ones refer. */
async function listAborts(store: KeyValueStore, { markers, segmentEnds }: LogScan): Promise<StoreOperation[]> {
  const unlisted = markers.flatMap(({ producerId, offset: lastOffset, unlistedFrom: firstOffset }) => {
    const endOffset = segmentEnds.find((offset) => offset > lastOffset);
    return firstOffset === undefined || endOffset === undefined
      ? []
      : [{ producerId, firstOffset, lastOffset, endOffset }];
  });
  const operations: StoreOperation[] = [];
  for (const offset of segmentEnds) {
    const earlier = unlisted.filter(({ endOffset }) => endOffset <= offset);
    if (earlier.length === 0) continue;
    const stored = await store.get(keyAt(offset));
    const end = present(stored && decodeSegmentEnd(stored), 'a segment end that was just read');
    const { open = [], aborted = [], segments = [] } = end.transactions ?? {};
    const transactions = {
      open,
      aborted: [...earlier.filter(({ endOffset }) => endOffset === offset), ...aborted],
      segments: [...segments, ...earlier].sort((a, b) => a.endOffset - b.endOffset),
    };
    operations.push({ type: 'put', key: keyAt(offset), value: encodeSegmentEnd({ ...end, transactions }) });
  }
  return operations;
}

function fill({ fromOffset, toOffset }: OffsetRange, { epochs, markers }: LogScan): StoreOperation[] {
  const operations: StoreOperation[] = [];
  for (let next = fromOffset; next < toOffset; ) {
    const baseOffset = next;
    const partitionLeaderEpoch = epochs.findLast(({ startOffset }) => startOffset <= baseOffset)?.leaderEpoch ?? 0;
    const epochEnd = epochs.find(({ startOffset }) => startOffset > baseOffset)?.startOffset ?? Infinity;
    const marker = markers.find(({ offset }) => offset >= baseOffset);
    const isMarker = marker?.offset === baseOffset;
    next = isMarker
      ? baseOffset + 1
      : Math.min(toOffset, epochEnd, marker?.offset ?? Infinity, baseOffset + MAX_OFFSET_DELTA + 1);
    const value = isMarker
      ? buildTransactionMarker({ ...marker, baseOffset, partitionLeaderEpoch, coordinatorEpoch: 0, timestamp: -1 })
      : fillerBatch({ baseOffset, lastOffset: next - 1, partitionLeaderEpoch });
    operations.push({ type: 'put', key: encodeKey(baseOffset, 'batch'), value });
  }
  return operations;
}
