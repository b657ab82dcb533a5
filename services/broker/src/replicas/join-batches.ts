/** Turns the result of a read into the bytes of one message. */

/** Avoids a copy if the batches are adjacent in memory, as they are after a single read from a file or the cache. */
export function joinBatches(batches: readonly Buffer[]): Buffer {
  const first = batches[0];
  if (first === undefined) return Buffer.alloc(0);
  if (batches.length === 1) return first;
  const { buffer, byteOffset } = first;
  let end = byteOffset;
  for (const batch of batches) {
    if (batch.byteOffset !== end || batch.buffer !== buffer) return Buffer.concat(batches);
    end += batch.length;
  }
  return Buffer.from(buffer, byteOffset, end - byteOffset);
}
