/**
 * Decides which tiered objects belong to a damaged log. After an unclean election, tiered storage also holds objects of
 * the replaced history, with the same offsets and valid checksums.
 *
 * Invariant: BRP5 of docs/protocols/repair.md.
 */
import { present } from '@barnabas/common';
import { readBatchHeader } from '@barnabas/protocol';
import { provenEndOf } from '../recovery/scan-log.js';
import type { LogScan, ScanOptions } from '../recovery/scan-log.js';
import { isTruncated } from '../recovery/truncated-batches.js';
import type { EpochStart } from '../api/partition-log.js';
import type { RemoteSegment, RemoteSegments } from '../api/tiered-storage.js';

/** Returns the contiguous objects that hold the whole log and its lost end, in order. Empty if there are none. */
export async function findContinuation(
  remote: RemoteSegments,
  objects: readonly RemoteSegment[],
  local: LogScan,
  options: ScanOptions,
): Promise<readonly RemoteSegment[]> {
  const { logStartOffset = 0, localStartOffset, maxLeaderEpoch, losses = [], truncated = [] } = options;
  const lastEpoch = local.epochs.at(-1)?.leaderEpoch;
  const provenTo = provenEndOf(local, lastEpoch);
  const endsWithGap = provenTo < local.endOffset && local.gaps.at(-1)?.toOffset === local.endOffset;
  const addsRecords = ({ endOffset }: RemoteSegment): boolean => endOffset > local.endOffset - Number(endsWithGap);
  const candidates = objects.filter(
    ({ endOffset, leaderEpoch }) =>
      endOffset > logStartOffset &&
      leaderEpoch <= maxLeaderEpoch &&
      !isTruncated(truncated, endOffset - 1, leaderEpoch),
  );
  if (!candidates.some(addsRecords)) return [];
  // The batches that would show these elections are lost.
  const elections = losses.filter(({ offset }) => offset >= Math.max(provenTo, localStartOffset));
  const history = await latestHistory(remote, candidates, (object) =>
    elections.some(({ leaderEpoch, offset }) => object.leaderEpoch < leaderEpoch && object.endOffset > offset),
  );
  const missingAt = history.findIndex(({ baseOffset }, at) => baseOffset > (history[at - 1]?.endOffset ?? Infinity));
  const found = missingAt === -1 ? history : history.slice(0, missingAt);
  if (!found.some(addsRecords)) return [];
  const startOffset = Math.max(logStartOffset, localStartOffset);
  if (startOffset >= local.endOffset) return found;
  if (!found.some(({ baseOffset }) => baseOffset <= startOffset)) return [];
  if (provenTo <= startOffset) return found;
  const holder = found.find(({ endOffset }) => endOffset >= provenTo);
  return holder !== undefined && (await epochIn(remote, holder, provenTo - 1)) === lastEpoch ? found : [];
}

/**
 * The latest leader's upload defines the history, and each object continues the one before it. An object that
 * `mayBeReplaced` is included only if a later one continues it.
 */
async function latestHistory(
  remote: RemoteSegments,
  objects: readonly RemoteSegment[],
  mayBeReplaced: (object: RemoteSegment) => boolean,
): Promise<RemoteSegment[]> {
  const history: RemoteSegment[] = [];
  const rest = objects.toSorted((a, b) => b.leaderEpoch - a.leaderEpoch || b.endOffset - a.endOffset);
  for (;;) {
    const next = history.at(-1);
    const adjacent = rest.findIndex(({ endOffset }) => endOffset >= (next?.baseOffset ?? Infinity));
    const [object] = rest.splice(Math.max(adjacent, 0), 1);
    if (object === undefined) return history.reverse();
    if (adjacent === -1 && mayBeReplaced(object)) continue;
    if (next === undefined || (await precedes(remote, object, next))) history.push(object);
  }
}

/** Whether both objects can be parts of one log, in this order. */
async function precedes(remote: RemoteSegments, object: RemoteSegment, next: RemoteSegment): Promise<boolean> {
  const { baseOffset, endOffset, leaderEpoch } = object;
  if (baseOffset >= next.baseOffset || endOffset > next.endOffset || leaderEpoch > next.leaderEpoch) return false;
  if (leaderEpoch === next.leaderEpoch) return true;
  return endOffset > next.baseOffset
    ? leaderEpoch === (await epochIn(remote, next, endOffset - 1))
    : leaderEpoch <= (await epochIn(remote, next, next.baseOffset));
}

async function epochIn(remote: RemoteSegments, object: RemoteSegment, offset: number): Promise<number> {
  const [batch] = await remote.read(object, offset, 1);
  return readBatchHeader(present(batch, 'a batch of a tiered object')).partitionLeaderEpoch;
}

/**
 * Returns the epochs for the empty batches that replace lost ones. They usually keep the epoch before them, so that
 * consumers see no truncation. If a rejected object would then match the log, they take the following epoch instead.
 */
export function epochsExcluding(objects: readonly RemoteSegment[], scan: LogScan, leaderEpoch: number): EpochStart[] {
  const epochs = scan.epochs.length > 0 ? [...scan.epochs] : [{ leaderEpoch: 0, startOffset: 0 }];
  return [...epochs, { leaderEpoch, startOffset: Infinity }].map((epoch, at) => {
    const before = epochs[at - 1]?.leaderEpoch ?? Infinity;
    const provenTo = provenEndOf(scan, before);
    const wouldMatch = ({ endOffset, leaderEpoch: last }: RemoteSegment): boolean =>
      last === before && provenTo < endOffset && endOffset <= epoch.startOffset;
    return before < epoch.leaderEpoch && objects.some(wouldMatch) ? { ...epoch, startOffset: provenTo } : epoch;
  });
}
