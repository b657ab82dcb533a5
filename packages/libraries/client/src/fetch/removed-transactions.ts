/**
 * Protects the copy of a log (a mirror or a backup) that ends inside a transaction while the source removes that
 * transaction, marker included. The copy would stay undecided forever, or take the outcome of the producer's next
 * transaction. A source keeps a marker as long as its transaction has a batch, so the copy looks for such a batch before
 * it crosses a gap. Protocol: docs/protocols/partition-log.md, section 8.
 */
import { deferred, MiB } from '@barnabas/common';
import { BarnabasError, isFiller, splitBatches, toBarnabasError, v1 } from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { FetchSession } from './fetch-session.js';
import type { FetchedData, PartitionToRead } from './partition-fetcher.js';

/** A transaction that is open at the end of a copy. The producer id is the source's. */
export interface CopiedTransaction {
  readonly producerId: number;
  readonly firstOffset: number;
}

export interface CopiedLog {
  readonly router: ClusterRouter;
  readonly partition: PartitionToRead;
  /** The source's log start offset. */
  readonly startOffset: number;
  /** The end offset of the copy. */
  readonly endOffset: number;
  readonly signal: AbortSignal;
}

const FETCH = {
  windowBytes: MiB,
  maxBytes: MiB,
  minBytes: 1,
  maxWaitMs: 0,
  isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED,
};
const STALL_TIMEOUT_MS = 60_000;

/** The transactions whose markers may have been in a gap of `batches`, which one read returned at the copy's end. */
export function transactionsAtGap<T extends CopiedTransaction>(open: readonly T[], batches: Buffer): T[] {
  const waiting = new Map(open.map((one) => [one.producerId, one]));
  for (const { header } of splitBatches(batches)) {
    if (waiting.size === 0 || isFiller(header)) return [...waiting.values()];
    waiting.delete(header.producerId);
  }
  return [];
}

/** The transactions of which the source has none of the copied batches any more. */
export async function removedTransactions<T extends CopiedTransaction>(
  open: readonly T[],
  { router, partition, startOffset, endOffset, signal }: CopiedLog,
): Promise<T[]> {
  const missing = new Map(open.map((one) => [one.producerId, one]));
  const offset = Math.max(
    startOffset,
    open.reduce((lowest, one) => Math.min(lowest, one.firstOffset), endOffset),
  );
  if (offset >= endOffset) return [...open];
  const { promise, resolve, reject } = deferred<void>();
  const giveUp = (): void =>
    reject(
      new BarnabasError(
        'REQUEST_TIMED_OUT',
        `Failed to reread ${partition.topic}-${partition.partition} from offset ${offset}. Check that the partition is available.`,
      ),
    );
  let timer = router.environment.timers.after(signal.aborted ? 0 : STALL_TIMEOUT_MS, giveUp);
  signal.addEventListener('abort', giveUp);
  // The copy's own session may have no credit until this search has ended.
  const session = new FetchSession(router, FETCH);
  const onData = (data: FetchedData): void => {
    try {
      for (const { header } of splitBatches(data.batches)) {
        const { producerId, baseOffset } = header;
        if (baseOffset >= (missing.get(producerId)?.firstOffset ?? Infinity) && baseOffset < endOffset)
          missing.delete(producerId);
      }
    } catch (error) {
      reject(toBarnabasError(error));
    }
    data.release();
    timer.cancel();
    timer = router.environment.timers.after(STALL_TIMEOUT_MS, giveUp);
    if (missing.size === 0 || data.nextOffset >= endOffset) resolve();
  };
  session.subscribe(partition, { offset, lastEpoch: -1 }, { onData, onError: reject });
  try {
    await promise;
    return [...missing.values()];
  } finally {
    session.close();
    timer.cancel();
    signal.removeEventListener('abort', giveUp);
  }
}
