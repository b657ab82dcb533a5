/**
 * Decides which segments retention deletes, and when the active segment is closed. Pure.
 *
 * Retention deletes whole segments, oldest first, and nothing at or above the high watermark. Records are deleted up to one
 * segment later than retention.ms and retention.bytes specify, never earlier. A segment whose timestamps are missing or
 * in the future ages from the time of its last append.
 *
 * A segment with a delayed record holds the log start. Expired records after it are removed from their segments
 * (pruning), so a delayed record retains nothing but itself.
 */
import type { DestructionPermit, DestructionReason } from '@barnabas/common';
import { expiryTime } from '../api/cleanup-time.js';
import type { CleanupTime } from '../api/cleanup-time.js';
import type { LogConfig } from '../api/log-config.js';
import { firstWriteMs, lastWriteMs } from '../state/segments.js';
import type { ActiveSegment, SegmentSummary } from '../state/segments.js';
import type { RetentionInput } from '../api/partition-log.js';
import type { RetentionView } from '../state/log-state.js';

/** The value of a local.retention.* key that means "use retention.ms or retention.bytes". */
const AS_RETENTION = -2;

/** The result of scanning a segment whose largest timestamp is in the future. */
export interface SegmentContent {
  /** The largest timestamp of a record. */
  readonly latestMs: number;
  /** The latest retention deadline of a delayed record, or -1 if there is none. */
  readonly keptUntilMs: number;
  /** The longest time from the timestamp of a delayed record to its retention deadline. */
  readonly keptForMs: number;
}

export interface Retained {
  /** The log start offset after deleting everything that retention allows. */
  readonly startOffset: number;
  /**
   * From the start to this offset, only delayed records must be kept. Equals the start if there are no such segments.
   */
  readonly pruneTo: number;
  /** A segment that must be scanned before retention can proceed. */
  readonly unknown: SegmentSummary | undefined;
}

/** `contentOf` returns undefined for a segment that has not been scanned. Without `destruction`, the result is a preview. */
export function retainedFrom(
  view: RetentionView,
  config: LogConfig,
  input: RetentionInput,
  contentOf: (segment: SegmentSummary) => SegmentContent | undefined = () => undefined,
  destruction?: { permit(segment: SegmentSummary, reason: DestructionReason): DestructionPermit | undefined },
): Retained {
  const { logStartOffset } = view;
  if (!config.cleanupPolicy.includes('delete')) {
    return { startOffset: logStartOffset, pruneTo: logStartOffset, unknown: undefined };
  }
  let start = logStartOffset;
  let end = logStartOffset;
  let isHeld = false;
  let bytes = view.sizeInBytes;
  const expiryMs = expiryTime(input, config.retentionMs);
  for (const segment of view.closed) {
    if (segment.endOffset > end) {
      if (segment.endOffset > input.highWatermark) break;
      const content = contentOf(segment);
      const hasLimit = config.retentionMs !== -1 || isSurplus(segment, config, bytes);
      if (hasLimit && content === undefined && mayHoldRecords(segment, input)) {
        return { startOffset: start, pruneTo: end, unknown: segment };
      }
      const writtenMs = lastWriteMs({ ...segment, maxTimestamp: content?.latestMs ?? segment.maxTimestamp }, input.now);
      const isOld = isExpired(writtenMs, config.retentionMs, expiryMs);
      if (!isOld && !isEmptied(segment) && !isSurplus(segment, config, bytes)) {
        // A segment of markers or empty batches is deleted together with the next one that expires.
        if (segment.recordCount !== 0) break;
        bytes -= segment.sizeInBytes;
        continue;
      }
      const reason: DestructionReason = isOld
        ? {
            kind: 'retention-time',
            policy: 'retention.ms',
            expiresAtMs: writtenMs + config.retentionMs,
            nowMs: expiryMs,
          }
        : {
            kind: 'retention-size',
            policy: 'retention.bytes',
            limit: config.retentionBytes,
            remaining: bytes - segment.sizeInBytes,
          };
      if (destruction !== undefined && !isEmptied(segment) && destruction.permit(segment, reason) === undefined) break;
    }
    bytes -= segment.sizeInBytes;
    end = Math.max(end, segment.endOffset);
    isHeld ||= segment.endOffset > start && holdsRecords(contentOf(segment), input);
    if (!isHeld) start = end;
  }
  return { startOffset: start, pruneTo: end, unknown: undefined };
}

/** Whether the segment's largest timestamp could be the retention deadline of a delayed record, and has not passed. */
function mayHoldRecords(segment: SegmentSummary, input: RetentionInput): boolean {
  return segment.maxTimestamp > expiryTime(input, segment.maxTimestamp - firstWriteMs(segment, input.now));
}

/** Whether a scanned segment has a delayed record that must be kept. */
export function holdsRecords(content: SegmentContent | undefined, time: CleanupTime): boolean {
  return content !== undefined && content.keptUntilMs > expiryTime(time, content.keptForMs);
}

/** The segment had records, and compaction or pruning has removed all of them. */
export function isEmptied({ firstTimestamp, maxTimestamp, recordCount = 0 }: SegmentSummary): boolean {
  return firstTimestamp !== -1 && maxTimestamp === -1 && recordCount === 0;
}

/** The local log start offset after local retention has deleted segments that are also in remote storage. */
export function localRetainedFrom(
  closed: readonly SegmentSummary[],
  localBytes: number,
  localStartOffset: number,
  { localRetentionMs = AS_RETENTION, localRetentionBytes = AS_RETENTION }: LogConfig,
  input: RetentionInput,
): number {
  let start = localStartOffset;
  let bytes = localBytes;
  for (const segment of closed) {
    const { endOffset, sizeInBytes } = segment;
    if (endOffset <= start) continue;
    // Delayed records can be read from tiered storage like any others.
    const isOld = isExpired(lastWriteMs(segment, input.now), localRetentionMs, expiryTime(input, localRetentionMs));
    const isSurplus = localRetentionBytes >= 0 && bytes - sizeInBytes >= localRetentionBytes;
    if ((!isOld && !isSurplus) || endOffset > input.highWatermark) break;
    bytes -= sizeInBytes;
    start = endOffset;
  }
  return start;
}

/** Whether to close the active segment, because it is old or so that retention can delete it. */
export function isDueToClose(active: ActiveSegment, config: LogConfig, input: RetentionInput): boolean {
  if (active.isEmpty) return false;
  const { now, highWatermark } = input;
  const summary = active.summary();
  if (now - firstWriteMs(summary, now) > longestActive(config)) return true;
  if (!config.cleanupPolicy.includes('delete') || active.endOffset > highWatermark) return false;
  const writtenMs = lastWriteMs({ ...summary, maxTimestamp: active.writtenMs }, now);
  // Only closed segments are copied to tiered storage.
  const isCopied = config.remoteStorageEnable === true && config.remoteLogCopyDisable !== true;
  const localRetentionMs = isCopied ? (config.localRetentionMs ?? AS_RETENTION) : AS_RETENTION;
  return isExpired(writtenMs, config.retentionMs, now) || isExpired(writtenMs, localRetentionMs, now);
}

/** A record cannot be compacted while its segment is open. */
function longestActive(config: LogConfig): number {
  const isCompacted = config.cleanupPolicy.includes('compact');
  return isCompacted ? Math.min(config.segmentMs, config.maxCompactionLagMs) : config.segmentMs;
}

/** A negative limit never expires. */
function isExpired(writtenMs: number, limitMs: number, now: number): boolean {
  return limitMs >= 0 && now - writtenMs > limitMs;
}

function isSurplus(segment: SegmentSummary, config: LogConfig, logBytes: number): boolean {
  return config.retentionBytes !== -1 && logBytes - segment.sizeInBytes >= config.retentionBytes;
}
