/** One run of retention on an open log: closes the active segment, moves the log start, and prunes around delayed records. */
import { requestedBelow } from '../storage/log-destruction.js';
import { isDueToClose } from '../retention/retention.js';
import type { CleanupTime } from '../api/cleanup-time.js';
import type { RetentionInput, RetentionResult } from '../api/partition-log.js';
import { segmentEndEntry } from '../state/segment-end.js';
import type { SegmentSummary } from '../state/segments.js';
import type { LogParts } from './log-parts.js';

export async function applyRetention(log: LogParts, input: RetentionInput): Promise<RetentionResult> {
  await closeSegmentIfDue(log, input);
  await log.delayed.scan(input);
  const { pruneFrom, pruneTo, ...result } = await log.start.applyRetention(input);
  await storeExpiry(log);
  log.keys.current?.logStartMoved();
  await prune(log, pruneFrom, Math.min(pruneTo, log.lastStableOffset(input.highWatermark)), input);
  return result;
}

export async function closeSegmentIfDue(log: LogParts, input: RetentionInput): Promise<void> {
  log.state.segments.correctAppendTimes(input.now);
  const isDue = (): boolean => isDueToClose(log.state.segments.active, log.rollConfig, input);
  if (isDue()) await log.runExclusive(async () => (isDue() ? log.closeSegment() : undefined));
}

/** Keeps recovery from reviving expired producers, with a state checkpoint or else with a segment end. */
async function storeExpiry(log: LogParts): Promise<void> {
  const { limits, mayUseStateCheckpoints, onStateChanged } = log.environment;
  if (log.state.producers.hasUnstoredExpiry && limits.journalBytes > 0 && mayUseStateCheckpoints()) {
    log.state.producers.hasUnstoredExpiry = false;
    onStateChanged(log);
  }
  if (!log.state.producers.hasUnstoredExpiry) return;
  await log.runExclusive(async () => {
    if (!log.state.producers.hasUnstoredExpiry) return;
    await (log.state.segments.active.isEmpty ? removeExpiredFromLastEnd(log) : log.closeSegment());
  });
}

/** An empty segment cannot be closed, and recovery takes its producers from the end of the segment before it. */
async function removeExpiredFromLastEnd({ state, writer, environment: { storage } }: LogParts): Promise<void> {
  const offset = state.logEndOffset;
  // An append may bring a producer back while the disk is read.
  const tracked = new Set(Array.from(state.producers.entries(), ({ producerId }) => producerId));
  state.producers.hasUnstoredExpiry = false;
  await writer.whenStable();
  const end = await storage.readSegmentEnd(offset);
  const producers = end?.producers.filter(({ producerId }) => tracked.has(producerId)) ?? [];
  if (end === undefined || producers.length === end.producers.length) return;
  await storage.rewriteSegmentEnds([segmentEndEntry(offset, { ...end, producers })]);
  await storage.sync();
}

/** Segments of a tiered log are not rewritten. */
async function prune(log: LogParts, from: number, to: number, time: CleanupTime): Promise<void> {
  const { segments } = log.state;
  if (to <= from || log.tier.isUsed || log.config.remoteStorageEnable === true) return;
  const isDue = (segment: SegmentSummary): boolean =>
    segment.endOffset > from && segment.endOffset <= to && !log.delayed.isPruned(segment, time);
  const due = segments.closed.filter(isDue);
  if (due.length === 0) return;
  const permit = requestedBelow(log, 'retention', to);
  if (await log.compaction.pruneSegments(due, time, permit)) log.delayed.markPruned(due);
}
