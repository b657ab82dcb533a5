/**
 * Copies one partition into segments. It builds on the previous generation's segments if the cluster's log still
 * continues them and has removed nothing from them, and otherwise reads the whole partition again.
 *
 * Invariant:
 *   BAK6  a copy has no record that the log had removed before the copy began
 */
import { FetchSession, removedTransactions, transactionsAtGap } from '@barnabas/client/internals';
import type { ClusterRouter, FetchedData } from '@barnabas/client/internals';
import { MiB } from '@barnabas/common';
import { BarnabasError, splitBatches, v1, validateBatch } from '@barnabas/protocol';
import type { BatchHeader } from '@barnabas/protocol';
import { CliError, EXIT_INTERRUPTED } from '@barnabas/common/exit';
import type { BackupFiles } from './backup-directory.js';
import type { PartitionBackup } from './generation.js';

const SEGMENT_BYTES = 8 * MiB;
export const STALL_TIMEOUT_MS = 60_000;
/** A copy that is read again ends its segments where the previous one did, unless they have become this small. */
const MIN_SEGMENT_BYTES = MiB;
const MAX_WHOLE_COPIES = 5;
/** A log whose end was lost skips at least this many offsets, with empty batches. */
const MIN_SKIPPED_OFFSETS = 100_000_000;
const FETCH = {
  windowBytes: 4 * MiB,
  maxBytes: MiB,
  minBytes: 1,
  maxWaitMs: 0,
  isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED,
};

export interface PartitionCopy {
  readonly router: ClusterRouter;
  readonly directory: BackupFiles;
  readonly signal: AbortSignal;
  readonly place: { readonly topic: string; readonly topicId: string; readonly partition: number };
  readonly startOffset: number;
  readonly endOffset: number;
  /** The partition in the previous generation, if its segments are intact. */
  readonly previous: PartitionBackup | undefined;
  /** The topic is compacted, or was when some of its records were written. */
  readonly isCompacted: boolean;
  /** How far compaction has come in the leader's log. Undefined while it runs, or in an earlier release. */
  readonly compactedOffset: number | undefined;
  /** Asks the leader again. */
  readonly currentOffsets: () => Promise<{
    readonly compactedOffset?: number | undefined;
    readonly highWatermark: number;
  }>;
  /** Called if the log has lost records of `previous`. It throws to end the copy. */
  readonly onLoss: () => void;
}

export async function copyPartition(copy: PartitionCopy): Promise<PartitionBackup> {
  const { compactedOffset } = copy;
  const tombstonesExpiredTo = (compactedOffset ?? 0) === 0 ? 0 : await expiredTombstonesOf(copy);
  const backup = (await copyIncrementally(copy, tombstonesExpiredTo)) ?? (await copyWhole(copy));
  return (compactedOffset ?? 0) === 0 ? backup : { ...backup, compactedOffset, tombstonesExpiredTo };
}

async function expiredTombstonesOf(copy: PartitionCopy): Promise<number> {
  for await (const { firstOf } of readBatches(copy, Math.max(copy.startOffset, copy.endOffset - 1), -1))
    return firstOf?.compacted?.tombstonesExpiredTo ?? 0;
  return 0;
}

/** Returns undefined if the previous generation's segments cannot be continued. */
async function copyIncrementally(
  copy: PartitionCopy,
  tombstonesExpiredTo: number,
): Promise<PartitionBackup | undefined> {
  const { previous, startOffset, endOffset, compactedOffset } = copy;
  if (previous !== undefined && Math.max(startOffset, previous.startOffset) < previous.endOffset) {
    try {
      const fate = endOffset < previous.endOffset ? 'lost' : await fateOfLastBatch(copy, previous);
      if (fate === 'lost') copy.onLoss();
      const hasRemoved =
        copy.isCompacted &&
        (compactedOffset !== (previous.compactedOffset ?? 0) ||
          tombstonesExpiredTo !== (previous.tombstonesExpiredTo ?? 0));
      if (fate === 'kept' && previous.startOffset <= startOffset && !hasRemoved) {
        const extended = await extend(copy, await withoutDeletedRecords(copy, previous));
        // A gap may have been a tombstone for a record in the earlier segments.
        if (extended && !(extended.hasGaps && copy.isCompacted)) return extended.backup;
      }
    } catch (error) {
      if (!(error instanceof BarnabasError) || error.facts?.['divergingOffset'] === undefined) throw error;
      copy.onLoss();
    }
  }
  return undefined;
}

/** Reads the segment again in which the log now starts. */
async function withoutDeletedRecords(copy: PartitionCopy, previous: PartitionBackup): Promise<PartitionBackup> {
  const { startOffset } = copy;
  const [first, ...rest] = previous.segments.filter(({ endOffset }) => endOffset > startOffset);
  const isAtBoundary =
    startOffset === previous.startOffset || previous.segments.some(({ endOffset }) => endOffset === startOffset);
  if (first === undefined || isAtBoundary) return previous;
  const head = await extend({ ...copy, endOffset: first.endOffset }, emptyCopy(startOffset));
  return head === undefined ? previous : { ...previous, segments: [...head.backup.segments, ...rest] };
}

export const emptyCopy = (offset: number): PartitionBackup => ({
  startOffset: offset,
  endOffset: offset,
  segments: [],
});

async function copyWhole(copy: PartitionCopy): Promise<PartitionBackup> {
  let copied: Awaited<ReturnType<typeof extend>>;
  let { endOffset } = copy;
  for (let attempt = 0; attempt < MAX_WHOLE_COPIES; attempt++) {
    copied = await extend({ ...copy, endOffset }, copied?.backup ?? emptyCopy(copy.startOffset));
    if (copied === undefined) continue;
    if (!copied.hasGaps || !copy.isCompacted) return copied.backup;
    // A key whose record was removed in favor of one after the copy's end would be missing.
    const { highWatermark, compactedOffset = highWatermark } = await copy.currentOffsets();
    if (compactedOffset <= copied.backup.endOffset) return copied.backup;
    endOffset = highWatermark;
  }
  throw new CliError(
    `Compaction overtook the copy of ${copy.place.topic}-${copy.place.partition} ${MAX_WHOLE_COPIES} times. Run the backup again, or raise the topic's min.compaction.lag.ms.`,
  );
}

/** Leader epochs alone do not detect a cluster whose disks were rolled back. */
async function fateOfLastBatch(
  copy: PartitionCopy,
  { endOffset, lastBatch }: PartitionBackup,
): Promise<'kept' | 'lost' | 'unknown'> {
  if (lastBatch === undefined) return 'unknown';
  for await (const { header } of readBatches(copy, endOffset - 1, -1)) {
    if (copy.isCompacted && header.recordCount < Math.max(1, lastBatch.recordCount)) return 'kept';
    const { baseOffset, lastOffset, recordCount, crc } = header;
    if (lastOffset === endOffset - 1 && crc === lastBatch.crc) return 'kept';
    // Compaction rewrites batches, and retention removes expired records from those after a delayed record.
    if (copy.isCompacted || lastBatch.recordCount === 0) return 'unknown';
    if (recordCount === 0) return lastOffset + 1 - baseOffset >= MIN_SKIPPED_OFFSETS ? 'lost' : 'unknown';
    return lastOffset === endOffset - 1 && recordCount < lastBatch.recordCount ? 'unknown' : 'lost';
  }
  return 'unknown';
}

/** Returns undefined if compaction has removed a transaction of which the copy has only the start. */
async function extend(
  copy: PartitionCopy,
  base: PartitionBackup,
): Promise<{ backup: PartitionBackup; hasGaps: boolean } | undefined> {
  const { directory, startOffset } = copy;
  const segments = base.segments.filter((segment) => segment.endOffset > startOffset);
  let { endOffset, lastBatch } = base;
  let hasGaps = false;
  const open = new Map(base.openTransactions?.map((one) => [one.producerId, one]));
  const pending: Buffer[] = [];
  let pendingBytes = 0;
  const earlier = copy.previous?.segments ?? [];
  const [intact, earlierEnds] = [
    new Set(earlier.map(({ hash }) => hash)),
    new Set(earlier.map((one) => one.endOffset)),
  ];
  const flush = async (): Promise<void> => {
    segments.push(await directory.writeSegment(Buffer.concat(pending.splice(0)), endOffset, intact));
    pendingBytes = 0;
  };
  for await (const { header, bytes, firstOf } of readBatches(copy, endOffset, lastBatch?.leaderEpoch ?? -1)) {
    if (firstOf !== undefined && open.size > 0) {
      const source = { ...copy, partition: copy.place, startOffset: firstOf.logStartOffset, endOffset };
      const removed = await removedTransactions(transactionsAtGap([...open.values()], firstOf.batches), source);
      if (removed.length > 0) return undefined;
    }
    const { producerId, baseOffset: firstOffset } = header;
    if (header.isControl) open.delete(producerId);
    else if (copy.isCompacted && header.isTransactional && !open.has(producerId))
      open.set(producerId, { producerId, firstOffset });
    const { crc, partitionLeaderEpoch: leaderEpoch, recordCount, lastOffset } = header;
    validateBatch(bytes);
    hasGaps ||= recordCount < lastOffset + 1 - endOffset;
    endOffset = lastOffset + 1;
    lastBatch = { crc, leaderEpoch, recordCount };
    pending.push(bytes);
    pendingBytes += bytes.length;
    if (pendingBytes >= (earlierEnds.has(endOffset) ? MIN_SEGMENT_BYTES : SEGMENT_BYTES)) await flush();
  }
  if (pendingBytes > 0) await flush();
  const backup = { startOffset, endOffset: Math.max(endOffset, copy.endOffset), segments, lastBatch };
  return { backup: open.size === 0 ? backup : { ...backup, openTransactions: [...open.values()] }, hasGaps };
}

/** Yields the batches from `offset` up to the copy's end offset. The first batch of a response comes with that response. */
async function* readBatches(
  { router, place, endOffset, signal }: PartitionCopy,
  offset: number,
  lastEpoch: number,
): AsyncGenerator<{ readonly header: BatchHeader; readonly bytes: Buffer; readonly firstOf: FetchedData | undefined }> {
  if (offset >= endOffset) return;
  const events: (FetchedData | Error)[] = [];
  let wake = (): void => {};
  const push = (event: FetchedData | Error): void => {
    events.push(event);
    wake();
  };
  const interrupt = (): void => push(new CliError('Interrupted before the copy was complete', EXIT_INTERRUPTED));
  const stall = (): void =>
    push(
      new BarnabasError(
        'REQUEST_TIMED_OUT',
        `The copy of ${place.topic}-${place.partition} has stalled. Check it with "barnabas topics describe --unavailable".`,
      ),
    );
  signal.addEventListener('abort', interrupt);
  if (signal.aborted) interrupt();
  const session = new FetchSession(router, FETCH);
  session.subscribe(place, { offset, lastEpoch }, { onData: push, onError: push });
  try {
    for (;;) {
      const event = events.shift();
      if (event instanceof Error) throw event;
      if (event === undefined) {
        const timer = router.environment.timers.after(STALL_TIMEOUT_MS, stall);
        await new Promise<void>((resolve) => (wake = resolve));
        timer.cancel();
        continue;
      }
      let firstOf: FetchedData | undefined = event;
      for (const batch of splitBatches(Buffer.from(event.batches))) {
        if (batch.header.lastOffset < offset || batch.header.baseOffset >= endOffset) continue;
        yield { ...batch, firstOf };
        firstOf = undefined;
      }
      event.release();
      if (event.nextOffset >= endOffset) return;
    }
  } finally {
    signal.removeEventListener('abort', interrupt);
    session.close();
  }
}
