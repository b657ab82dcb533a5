/**
 * Adapts the source's batches so that they continue a mirror's log without a gap. Pure.
 *
 * Logs have no offset gaps: compaction leaves empty batches, and may merge several into one. An empty batch may
 * therefore start before the mirror's end. Offsets for which the source sends nothing are filled with an empty batch.
 * If the source's log start falls inside a batch, the mirror takes the whole batch.
 */
import { BarnabasError, buildTransactionMarker, gapBatches, isFiller, splitBatches } from '@barnabas/protocol';

export interface Continuation {
  /** A newly allocated buffer. Empty if the mirror already has everything. */
  readonly batches: Buffer;
  /** The log end offset after appending the batches. */
  readonly endOffset: number;
  /** The source leader epochs that start in these batches. */
  readonly epochs: readonly { readonly leaderEpoch: number; readonly startOffset: number }[];
}

/** `lastEpoch` is the source's leader epoch of the batch before `logEndOffset`, or -1 if unknown. */
export function continuationOf(sent: Buffer, logEndOffset: number, lastEpoch: number): Continuation {
  const chunks: Buffer[] = [];
  const epochs: { leaderEpoch: number; startOffset: number }[] = [];
  let endOffset = logEndOffset;
  let epoch = lastEpoch;
  for (const { header, bytes } of splitBatches(sent)) {
    const { baseOffset, lastOffset, partitionLeaderEpoch } = header;
    if (lastOffset < endOffset) continue;
    if (baseOffset > endOffset) chunks.push(fillers(endOffset, baseOffset));
    if (baseOffset < endOffset) {
      if (!isFiller(header)) throw misalignedBatch(baseOffset, endOffset);
      chunks.push(fillers(endOffset, lastOffset + 1));
    } else if (header.isControl && header.recordCount === 0) {
      // Kafka keeps the header of a producer's last marker after it has removed the outcome.
      chunks.push(fillers(baseOffset, lastOffset + 1));
    } else {
      chunks.push(bytes);
    }
    if (partitionLeaderEpoch > epoch) {
      epoch = partitionLeaderEpoch;
      epochs.push({ leaderEpoch: epoch, startOffset: Math.max(baseOffset, endOffset) });
    }
    endOffset = lastOffset + 1;
  }
  return { batches: Buffer.concat(chunks), endOffset, epochs };
}

/** Writes an abort marker for each producer into the first gap. Returns undefined if it has too few offsets. */
export function withAbortMarkers(
  batches: Buffer,
  producers: readonly { readonly producerId: number; readonly producerEpoch: number }[],
  timestamp: number,
): Buffer | undefined {
  const chunks: Buffer[] = [];
  const waiting = [...producers];
  for (const { header, bytes } of splitBatches(batches)) {
    if (waiting.length === 0 || !isFiller(header)) {
      if (waiting.length > 0 && waiting.length < producers.length) return undefined;
      chunks.push(bytes);
      continue;
    }
    let baseOffset = header.baseOffset;
    for (const producer of waiting.splice(0, header.lastOffsetDelta + 1)) {
      chunks.push(
        buildTransactionMarker({
          ...producer,
          outcome: 'abort',
          coordinatorEpoch: 0,
          timestamp,
          baseOffset: baseOffset++,
        }),
      );
    }
    chunks.push(fillers(baseOffset, header.lastOffset + 1));
  }
  return waiting.length === 0 ? Buffer.concat(chunks) : undefined;
}

/** Builds empty batches that cover the offsets from `from` up to `to`. */
export function fillers(from: number, to: number): Buffer {
  return Buffer.concat(gapBatches(from, to, 0));
}

function misalignedBatch(baseOffset: number, logEndOffset: number): BarnabasError {
  return new BarnabasError(
    'OFFSET_OUT_OF_RANGE',
    `The mirror ends at offset ${logEndOffset}, inside a non-empty source batch that starts at offset ${baseOffset}`,
    { baseOffset, logEndOffset },
  );
}
