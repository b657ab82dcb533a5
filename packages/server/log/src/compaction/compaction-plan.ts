/**
 * Decides which part of a log may be compacted, and whether compaction is due. Pure.
 *
 * Only whole closed segments are compacted, in order. They must be older than min.compaction.lag.ms and below the high
 * watermark, because a record must not be removed for a later one that may still be truncated. Compaction is due when the
 * dirty part exceeds min.cleanable.dirty.ratio or max.compaction.lag.ms, and when tombstones have expired.
 */
import { expiryTime } from '../api/cleanup-time.js';
import type { LogConfig } from '../api/log-config.js';
import { firstWriteMs, lastWriteMs } from '../state/segments.js';
import type { SegmentSummary } from '../state/segments.js';
import type { CompactionInput, CompactionPlan } from '../api/compaction.js';

export interface CompactionView {
  readonly closed: readonly SegmentSummary[];
  /** The first offset on this disk. */
  readonly startOffset: number;
  readonly cleanedTo: number;
  /** Delayed records that an earlier pass had to keep may be removed now. */
  readonly hasReleasedRecords: boolean;
  readonly hasExpiredTombstones: boolean;
}

/** Returns undefined if there is nothing to do, or if the topic is not compacted. */
export function planCompaction(
  view: CompactionView,
  config: LogConfig,
  input: CompactionInput,
): CompactionPlan | undefined {
  if (!config.cleanupPolicy.includes('compact')) return undefined;
  const from = Math.max(view.cleanedTo, view.startOffset);
  const dirty = planDirtyPart(view, from, config, input);
  if (dirty?.isDue === true || !view.hasExpiredTombstones) return dirty;
  return { from, to: from, dirtyRatio: 0, isDue: true };
}

function planDirtyPart(
  view: CompactionView,
  from: number,
  { minCompactionLagMs, maxCompactionLagMs, minCleanableDirtyRatio }: LogConfig,
  input: CompactionInput,
): CompactionPlan | undefined {
  const { now, highWatermark } = input;
  const expiryMs = expiryTime(input, minCompactionLagMs);
  let to = from;
  let cleanBytes = 0;
  let dirtyBytes = 0;
  let oldestDirtyMs = now;
  for (const segment of view.closed) {
    if (segment.endOffset <= from) {
      if (segment.endOffset > view.startOffset) cleanBytes += segment.sizeInBytes;
      continue;
    }
    const isRecent = minCompactionLagMs > 0 && expiryMs - lastWriteMs(segment, now) < minCompactionLagMs;
    if (segment.endOffset > highWatermark || isRecent) break;
    dirtyBytes += segment.sizeInBytes;
    to = segment.endOffset;
    oldestDirtyMs = Math.min(oldestDirtyMs, firstWriteMs(segment, now));
  }
  if (to === from) return undefined;
  const dirtyRatio = dirtyBytes / (cleanBytes + dirtyBytes);
  const isOverdue = now - oldestDirtyMs > maxCompactionLagMs || view.hasReleasedRecords;
  return { from, to, dirtyRatio, isDue: dirtyRatio > minCleanableDirtyRatio || isOverdue };
}
