/**
 * Finds the end of a run of aborted batches without reading the run. Within a transaction, a producer's sequence numbers
 * are consecutive. So if two of its batches are as far apart in sequence as in offset, all offsets between them belong
 * to it. Protocol: docs/protocols/fetch.md, section 8.
 */
import { isGap, readBatchHeader } from '@barnabas/protocol';
import type { BatchHeader } from '@barnabas/protocol';
import type { AbortedTransaction } from '../append/log-transactions.js';
import type { ReadRequest, ReadResult } from '../types.js';

/** Reads batches as they are stored, including aborted ones. */
export type ReadStored = (request: ReadRequest) => Promise<ReadResult>;

/**
 * If all `batches` belong to one aborted transaction, returns a later batch below `maxOffset` up to which the log has
 * nothing else. That takes one read if no other producer wrote during the transaction, and otherwise a logarithmic number.
 */
export async function skipAbortedRun(
  read: ReadStored,
  batches: readonly Buffer[],
  aborted: readonly AbortedTransaction[],
  maxOffset: number,
): Promise<Buffer | undefined> {
  const [firstBatch, lastBatch] = [batches[0], batches.at(-1)];
  if (firstBatch === undefined || lastBatch === undefined) return undefined;
  const [first, last] = [readBatchHeader(firstBatch), readBatchHeader(lastBatch)];
  if (!isSameRun(first, last)) return undefined;
  const transaction = aborted.find(
    ({ producerId, firstOffset, lastOffset }) =>
      producerId === first.producerId && firstOffset <= first.baseOffset && lastOffset > last.lastOffset,
  );
  const end = Math.min(transaction?.lastOffset ?? 0, maxOffset);
  if (end <= last.lastOffset + 1) return undefined;
  const probe = async (offset: number): Promise<Buffer | undefined> => {
    const [batch] = (await read({ offset, maxOffset: end, maxBytes: 1, minOneBatch: true })).batches;
    return batch !== undefined && isSameRun(first, readBatchHeader(batch)) ? batch : undefined;
  };
  let furthest = await probe(end - 1);
  if (furthest !== undefined) return furthest;
  for (let step = last.lastOffset + 1 - first.baseOffset; last.lastOffset + step < end - 1; step *= 2) {
    const batch = await probe(last.lastOffset + step);
    if (batch === undefined) break;
    furthest = batch;
  }
  return furthest;
}

/** A sequence number that wraps around ends the run. */
function isSameRun(first: BatchHeader, later: BatchHeader): boolean {
  return (
    hasTransactionalRecords(first) &&
    hasTransactionalRecords(later) &&
    later.producerId === first.producerId &&
    later.producerEpoch === first.producerEpoch &&
    later.baseSequence - first.baseSequence === later.baseOffset - first.baseOffset
  );
}

function hasTransactionalRecords(header: BatchHeader): boolean {
  return header.isTransactional && !header.isControl && !isGap(header) && header.baseSequence >= 0;
}
