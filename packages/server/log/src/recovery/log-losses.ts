/**
 * Describes a log's loss, and chooses the offset at which the log continues once the loss is accepted. Pure.
 *
 * Invariant: an accepted loss ends above every offset that may have been committed, so none is assigned again.
 */
import type { LogCheckpoint } from '../checkpoints/checkpoints.js';
import type { RepairOptions } from './repair-log.js';
import { sealedOffsetOf } from './state-checkpoint.js';
import type { StateCheckpoint } from './state-checkpoint.js';
import type { OpenLogOptions } from '../api/manager-options.js';
import { decodeKey } from '../format/keys.js';
import type { LogSummary, OffsetRange } from '../api/partition-log.js';
import { hasDamageFrom } from './scan-log.js';
import type { LogScan } from './scan-log.js';

/**
 * The offsets that a log skips if its last records are lost after a crash. The checkpoint is some seconds older than
 * the crash, and no partition takes this many records in that time.
 */
export const SKIPPED_OFFSETS = 100_000_000;
/**
 * After its disk was lost or replaced, nothing shows how far a log went. It continues at this multiple of its leader
 * epoch, which grows with each accepted loss.
 */
export const OFFSETS_PER_EPOCH = 10_000_000_000;
/** Later epochs take smaller steps, which keeps that offset far below 2^53. */
const FULL_STEP_EPOCHS = 10_000;
const OFFSETS_PER_LATER_EPOCH = 1_000_000_000;
const MAX_COUNTED_EPOCH = 1_000_000;

/** A log's checkpoint, with its state decoded. */
export interface Expected extends Omit<LogCheckpoint, 'state'> {
  readonly state: StateCheckpoint | undefined;
}

/** Whether nothing on the disk shows how far the log went. */
export function isDiskLost({ doubt, highWatermark, state }: Expected, isStored: boolean): boolean {
  return doubt === 'disk' || (!isStored && Math.max(highWatermark, sealedOffsetOf(state)) === 0);
}

/** How to repair a log whose loss is accepted. `isStored` is false if the log has no directory. */
export function repairOf(checkpoint: Expected, options: OpenLogOptions, isStored: boolean): RepairOptions {
  const { localStartOffset, doubt, state } = checkpoint;
  const logStartOffset = checkpoint.highWatermark > 0 ? checkpoint.logStartOffset : undefined;
  const highWatermark = Math.max(checkpoint.highWatermark, sealedOffsetOf(state));
  const epochs =
    isDiskLost(checkpoint, isStored) || options.isOutdated === true
      ? Math.min(options.leaderEpoch ?? 0, MAX_COUNTED_EPOCH)
      : 0;
  const fullSteps = Math.min(epochs, FULL_STEP_EPOCHS);
  const committedTo = Math.max(
    highWatermark,
    fullSteps * OFFSETS_PER_EPOCH + (epochs - fullSteps) * OFFSETS_PER_LATER_EPOCH,
  );
  const isEndUnknown = doubt === 'journal' || doubt === 'end' || (doubt === 'disk' && committedTo === highWatermark);
  const skippedOffsets = isEndUnknown ? SKIPPED_OFFSETS : 0;
  return {
    committedTo,
    logStartOffset,
    localStartOffset,
    skippedOffsets,
    truncated: checkpoint.truncated,
    losses: checkpoint.losses,
    maxLeaderEpoch: options.leaderEpoch ?? Infinity,
  };
}

/**
 * Describes what is left of a closed log, for an unclean election.
 * `journalKeys` are the first and last key that only the journal has, because the database could not take them. The last
 * of those batches counts as one record.
 */
export function summaryOf(checkpoint: Expected, scan: LogScan, journalKeys: readonly Uint8Array[]): LogSummary {
  const { logStartOffset, highWatermark, localStartOffset, doubt, state } = checkpoint;
  const [first, last] = journalKeys.map((key) => decodeKey(Buffer.from(key)));
  const storedEnd = Math.max(scan.endOffset, logStartOffset, localStartOffset);
  const journalEnd = last === undefined ? 0 : last.offset + (last.kind === 'segmentEnd' ? 0 : 1);
  const intactEnd = Math.max(storedEnd, journalEnd);
  const logEndOffset = Math.max(intactEnd, highWatermark, sealedOffsetOf(state));
  const gaps: OffsetRange[] = [
    ...scan.gaps,
    { fromOffset: storedEnd, toOffset: first?.offset ?? 0 },
    { fromOffset: intactEnd, toOffset: logEndOffset },
  ];
  const isEndDamaged = hasDamageFrom(scan, intactEnd);
  return {
    logStartOffset,
    logEndOffset,
    highWatermark,
    gaps: gaps.filter(({ fromOffset, toOffset }) => fromOffset < toOffset),
    epochs: scan.epochs,
    isEndKnown:
      (doubt === undefined || doubt === 'gap') && scan.endOffset > 0 && storedEnd === logEndOffset && !isEndDamaged,
    undecidedFromOffset: scan.undecidedFromOffset,
  };
}
