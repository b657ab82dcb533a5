/**
 * Decides whether a log that is being opened has lost records, and remembers what is in doubt across restarts.
 *
 * Invariant: a log with a loss stays closed, so its checkpointed high watermark is never lowered. An accepted loss ends
 * at that high watermark or later, so a committed offset is never assigned again.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { Doubt } from './checkpoints.js';
import { corruptLog, lostEnd } from './storage-errors.js';
import type { PartitionLog } from './types.js';

/**
 * The offsets that a log skips if its last records are lost after a crash. The checkpoint is some seconds older than
 * the crash, and no partition takes this many records in that time.
 */
export const SKIPPED_OFFSETS = 100_000_000;

export interface Expectations {
  /** Whether everything below the checkpointed high watermark was synced. */
  readonly isSynced: boolean;
  readonly doubt: Doubt | undefined;
}

/** The error for a log that is intact up to its end, but should go further. */
export function missingEndOf(log: PartitionLog, { isSynced, doubt }: Expectations): BarnabasError | undefined {
  const { logEndOffset, checkpointedHighWatermark: committed } = log;
  if (doubt === 'journal')
    return lostEnd(log, logEndOffset, undefined, 'the journal that held its latest records is damaged or missing');
  if (!isSynced || logEndOffset >= committed) return undefined;
  return lostEnd(log, logEndOffset, committed, `all offsets below ${committed} were committed, so files are missing`);
}

/**
 * Detects a corrupt leader epoch. A batch's CRC does not cover its epoch, and the controller has issued none above the
 * partition's current one. Left to the next append, the mismatch would be a fatal broker fault.
 */
export function wrongEpochOf(log: PartitionLog, maxLeaderEpoch: number): BarnabasError | undefined {
  if (log.latestEpoch <= maxLeaderEpoch) return undefined;
  const from = log.endOffsetForEpoch(maxLeaderEpoch)?.endOffset ?? log.logStartOffset;
  const reason = `its batches have leader epoch ${log.latestEpoch}, but the latest epoch is ${maxLeaderEpoch}, so the disk is corrupt or the directory belongs to another cluster`;
  return corruptLog(log, from, reason);
}

/** Whether the error says that nothing is known about the records after some offset. */
export function isEndLost(error: unknown): boolean {
  return error instanceof BarnabasError && error.facts?.['isEndLost'] === true;
}
