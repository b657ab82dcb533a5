/**
 * Offset gaps: ranges of offsets without records. Compacted, lost and skipped offsets are gaps for every reader, and
 * aborted ones for read_committed readers. Logs and gRPC encode a gap as batches without records; Kafka clients get
 * no batch for it. Protocol: docs/protocols/fetch.md, section 8.
 */
import { MAX_OFFSET_DELTA, fillerBatch } from './compacted.js';
import { forEachBatch, readBatchHeader } from './header.js';
import { RECORDS_AT } from './layout.js';
import type { BatchHeader } from './types.js';

/** Whether the batch only spans offsets. */
export function isGap({ recordCount }: Pick<BatchHeader, 'recordCount'>): boolean {
  return recordCount === 0;
}

/** Encodes the gap from `from` up to `to`, in one batch per 2^31 offsets. */
export function gapBatches(from: number, to: number, partitionLeaderEpoch: number): Buffer[] {
  const batches: Buffer[] = [];
  for (let baseOffset = from; baseOffset < to; baseOffset += MAX_OFFSET_DELTA + 1) {
    const lastOffset = Math.min(to - 1, baseOffset + MAX_OFFSET_DELTA);
    batches.push(fillerBatch({ baseOffset, lastOffset, partitionLeaderEpoch }));
  }
  return batches;
}

/** Whether `mergeGaps` has empty batches to merge. Reads no header, because only an empty batch is that short. */
export function hasAdjacentGaps(batches: readonly Buffer[]): boolean {
  return batches.some(({ length }, index) => length === RECORDS_AT && batches[index + 1]?.length === length);
}

/**
 * Replaces each run of hidden or empty batches with one gap. The gap has the leader epoch of its last offset, which a
 * reader sends when it resumes.
 */
export function mergeGaps(batches: readonly Buffer[], isHidden: (header: BatchHeader) => boolean): Buffer[] {
  const merged: Buffer[] = [];
  let run: { readonly from: number; readonly last: BatchHeader } | undefined;
  const endRun = (): void => {
    if (run === undefined) return;
    for (const gap of gapBatches(run.from, run.last.lastOffset + 1, run.last.partitionLeaderEpoch)) merged.push(gap);
    run = undefined;
  };
  for (const batch of batches) {
    const header = readBatchHeader(batch);
    if (isGap(header) || isHidden(header)) {
      run = { from: run?.from ?? header.baseOffset, last: header };
    } else {
      endRun();
      merged.push(batch);
    }
  }
  endRun();
  return merged;
}

/**
 * Removes the gaps from concatenated batches that end at `nextOffset`. The result's `nextOffset` follows the last
 * remaining batch. Returns undefined if none remains, and copies nothing if there is no gap.
 */
export function withoutGaps(
  batches: Buffer,
  nextOffset: number,
): { readonly batches: Buffer; readonly nextOffset: number } | undefined {
  const pieces: Buffer[] = [];
  let afterGap = 0;
  let endOffset = -1;
  forEachBatch(batches, (header, at) => {
    if (isGap(header)) {
      if (at > afterGap) pieces.push(batches.subarray(afterGap, at));
      afterGap = at + header.sizeInBytes;
    } else endOffset = header.lastOffset + 1;
  });
  if (endOffset === -1) return undefined;
  if (afterGap === 0) return { batches, nextOffset };
  return { batches: Buffer.concat([...pieces, batches.subarray(afterGap)]), nextOffset: endOffset };
}
