/** Helpers for the offsets in encoded batches. */
import { fillerBatch, isFiller, readBatchHeader } from '@barnabas/protocol';

/** Base offset of the first batch in the buffer: the first eight bytes of Kafka's format. */
export function baseOffsetOf(batches: Uint8Array): number {
  const view = new DataView(batches.buffer, batches.byteOffset, batches.byteLength);
  return Number(view.getBigInt64(0));
}

/**
 * Fits a batch to a log that ends at `position`. Returns the batch itself if it starts there. Compaction merges several
 * batches into one empty batch, and the log may end inside that range; then the remainder is returned. Returns
 * undefined if the batch does not fit.
 */
export function alignBatchTo(position: number, batch: Buffer): Buffer | undefined {
  if (baseOffsetOf(batch) === position) return batch;
  const header = readBatchHeader(batch);
  const { baseOffset, lastOffset, partitionLeaderEpoch } = header;
  if (!isFiller(header) || position < baseOffset || position > lastOffset) return undefined;
  return fillerBatch({ baseOffset: position, lastOffset, partitionLeaderEpoch });
}
