/**
 * Rebuilds a log from tiered storage before its loss is repaired, if the objects reach further than the local files.
 * Objects hold only batches, so each is read once to derive epochs, timestamps, producers and aborted transactions.
 * Gaps within the local files, and the damaged ends of tiered segments, are restored from the objects too.
 * An interrupted recovery can be repeated. Protocol: docs/protocols/partition-log.md, section 10.
 */
import { deferred, formatPartition, InvariantError, partitionDataId } from '@barnabas/common';
import type { DestructionPermit } from '@barnabas/common';
import { BarnabasError, readBatchHeader, toBarnabasError } from '@barnabas/protocol';
import { outcomeOf } from '../state/log-transactions.js';
import type { AbortedTransaction } from '../state/log-transactions.js';
import { LogDestruction } from '../storage/log-destruction.js';
import { LeaderEpochs, LogState } from '../state/log-state.js';
import { segmentEndEntry } from '../state/segment-end.js';
import { scanLog } from '../recovery/scan-log.js';
import type { LogScan, ScanOptions } from '../recovery/scan-log.js';
import { fitCopy } from '../repair/fit-copy.js';
import { writePatch } from '../storage/stored-ranges.js';
import type { Patch } from '../storage/stored-ranges.js';
import type { LogEnvironment } from './log-parts.js';
import type { OffsetRange } from '../api/partition-log.js';
import type { RemoteSegment, RemoteSegments } from '../api/tiered-storage.js';
import type { TopicPartition } from '../api/topic-partition.js';
import { segmentEndsOf } from '../tier/tiered-log-state.js';
import type { RemotePart } from '../tier/tiered-log-state.js';

export type TierAccess = Pick<LogEnvironment, 'remote' | 'timers' | 'logger'>;

const READ_BYTES = 4 * 1024 * 1024;
/** The time limit keeps a slow store from blocking the election of a replica that does not need it. */
const MAX_INSPECTION_MS = 3_000;

/** Returns the local log start offset. `isStored` is false if the log has no directory. */
export async function recoverFromTier(
  log: TopicPartition,
  environment: LogEnvironment,
  options: ScanOptions,
  isStored: boolean,
): Promise<number> {
  const { remote, storage, logger, rule } = environment;
  const { localStartOffset, logStartOffset = 0, maxLeaderEpoch } = options;
  if (remote === undefined) return localStartOffset;
  const partition = formatPartition(log);
  const fail = failureOf(log);
  const listed = await remote.segments(log).catch(fail);
  const objects = listed.filter((one) => one.endOffset > logStartOffset && one.leaderEpoch <= maxLeaderEpoch);
  if (objects.length === 0) return localStartOffset;
  const local = await scanLog(isStored ? storage : undefined, options);
  await restoreSegmentEnds(log, remote, objects, local, environment, options).catch(fail);
  if (objects.every(({ endOffset }) => endOffset <= local.endOffset)) return localStartOffset;

  logger.info('Reading tiered storage to recover a partition log', { partition, objects: objects.length });
  const part = await replay(remote, objects, environment).catch(fail);
  const endOffset = part.segments.at(-1)?.endOffset ?? 0;
  const span = { baseOffset: Math.max(logStartOffset, localStartOffset), endOffset: local.endOffset };
  const copies = [{ holder: 'tiered storage', id: partitionDataId(log), startOffset: part.logStartOffset, endOffset }];
  const hasSameHistory = local.epochs.at(-1)?.leaderEpoch === new LeaderEpochs(part.epochs).epochAt(span.endOffset - 1);
  const mayReplace = endOffset > local.endOffset && (span.baseOffset >= span.endOffset || hasSameHistory);
  const permit = mayReplace
    ? new LogDestruction(log, rule).permit(span, { kind: 'held-elsewhere', copies })
    : undefined;
  const unused = objects.filter((one) => one.endOffset > (permit === undefined ? local.endOffset : endOffset));
  if (unused.length > 0) {
    logger.warn('Ignoring tiered objects that do not continue the recovered log', {
      partition,
      objects: unused.length,
      first: unused[0]?.name,
      action: 'copy them if you need their records; they are deleted once the log start offset passes them',
    });
  }
  if (permit === undefined) return localStartOffset;

  await storage.checkpoint({ localStartOffset: endOffset });
  await storage.restartAt(part.logStartOffset, permit);
  for (const entries of segmentEndsOf(part)) {
    await storage.rewriteSegmentEnds(entries);
    await storage.sync();
  }
  logger.info('Recovered a partition log from tiered storage', { partition, from: part.logStartOffset, to: endOffset });
  return endOffset;
}

/**
 * A log opens from its last intact segment end, and needs all later batches. If some are only in tiered storage, this
 * derives the ends of the tiered segments again. It replaces the intact ones too, because they refer to each other.
 */
async function restoreSegmentEnds(
  log: TopicPartition,
  remote: RemoteSegments,
  objects: readonly RemoteSegment[],
  local: LogScan,
  environment: LogEnvironment,
  { localStartOffset, logStartOffset = 0 }: ScanOptions,
): Promise<void> {
  const { segmentEnds, damagedSegmentEnds, endOffset } = local;
  if (localStartOffset <= logStartOffset || endOffset < localStartOffset) return;
  if (segmentEnds.some((offset) => offset >= localStartOffset)) return;
  const { logger, storage } = environment;
  const partition = formatPartition(log);
  const tiered = objects.filter(({ baseOffset }) => baseOffset < localStartOffset);
  logger.info('Reading tiered storage to recover a partition log', { partition, objects: tiered.length });
  const boundaries = [...segmentEnds, ...damagedSegmentEnds]
    .filter((offset) => logStartOffset < offset && offset < localStartOffset)
    .sort((a, b) => a - b);
  const part = await replay(remote, tiered, environment, [...boundaries, localStartOffset]);
  const isWhole = part.logStartOffset <= logStartOffset && part.segments.at(-1)?.endOffset === localStartOffset;
  if (!isWhole || !hasOneHistory(part, tiered, local, localStartOffset)) {
    return logger.warn('Cannot restore damaged segment ends, because tiered objects are missing or disagree', {
      partition,
      action: "restore missing objects, and move away those of a replaced leader's epoch; then repeat the election",
    });
  }
  // The lowest key defines the log start.
  if (!segmentEnds.includes(part.logStartOffset))
    await storage.rewriteSegmentEnds([segmentEndEntry(part.logStartOffset)]);
  for (const entries of segmentEndsOf(part)) await storage.rewriteSegmentEnds(entries);
  await storage.sync();
}

/** Whether all objects and the local entries have the part's epochs. An unclean election can leave two histories. */
function hasOneHistory(
  part: RemotePart,
  objects: readonly RemoteSegment[],
  local: LogScan,
  endOffset: number,
): boolean {
  const [epochs, own] = [new LeaderEpochs(part.epochs), new LeaderEpochs(local.epochs)];
  const fits = (offset: number, epoch: number | undefined): boolean =>
    epoch === undefined || (offset < endOffset ? epochs.epochAt(offset) === epoch : epochs.latest <= epoch);
  return (
    objects.every((object) => fits(object.endOffset - 1, object.leaderEpoch)) &&
    local.storedEpochs.every((run) => fits(run.toOffset - 1, run.leaderEpoch)) &&
    local.segmentEnds.every((offset) => offset <= part.logStartOffset || fits(offset - 1, own.epochAt(offset - 1)))
  );
}

/**
 * Copies the batches of each gap from the objects that match the log. Otherwise they would be readable only at the
 * replicas that have removed the local segment.
 */
export async function fillGapsFromTier(
  log: TopicPartition,
  { remote, storage }: LogEnvironment,
  scan: LogScan,
  permit: DestructionPermit,
): Promise<void> {
  if (remote === undefined) return;
  for await (const patch of patchesOf(log, remote, scan)) await writePatch(storage, patch, permit);
}

/** Returns the ranges that `fillGapsFromTier` would restore, as far as they can be read in time. Changes nothing. */
export async function findGapsInTier(
  log: TopicPartition,
  { remote, timers, logger }: TierAccess,
  scan: LogScan,
): Promise<OffsetRange[]> {
  const found: OffsetRange[] = [];
  if (remote === undefined || scan.gaps.length === 0) return found;
  const partition = formatPartition(log);
  const timeout = deferred<undefined>();
  const timer = timers.after(MAX_INSPECTION_MS, () => timeout.resolve(undefined));
  const patches = patchesOf(log, remote, scan);
  try {
    for (;;) {
      const next = await Promise.race([patches.next(), timeout.promise]);
      if (next === undefined) {
        logger.warn(`Stopped reading the damaged records of a log from tiered storage after ${MAX_INSPECTION_MS} ms`, {
          partition,
          action: 'preview an unclean election before you run it; it counts the unread records as lost',
        });
      }
      if (next === undefined || next.done === true) break;
      found.push({ fromOffset: next.value.fromOffset, toOffset: next.value.toOffset });
    }
  } catch (error) {
    if (error instanceof InvariantError) throw error;
    logger.warn('Failed to read the damaged records of a log from tiered storage', {
      partition,
      error,
      action: 'repair tiered storage and restart this broker, or an unclean election may prefer another replica',
    });
  } finally {
    timer.cancel();
  }
  return found;
}

/** Yields consecutive patches from the start of each gap, in order. */
async function* patchesOf(log: TopicPartition, remote: RemoteSegments, scan: LogScan): AsyncGenerator<Patch, void> {
  const fail = failureOf(log);
  const epochs = new LeaderEpochs(scan.epochs);
  const objects = (await remote.segments(log).catch(fail))
    .filter(
      ({ endOffset, leaderEpoch }) => endOffset <= scan.endOffset && epochs.epochAt(endOffset - 1) === leaderEpoch,
    )
    .sort((a, b) => b.endOffset - a.endOffset);
  const history = { compactedTo: 0, tombstonesExpiredTo: 0, losses: [] };
  // The scan cannot see an epoch that starts within a gap.
  const hasEpoch = (offset: number, leaderEpoch: number): boolean => leaderEpoch >= (epochs.epochAt(offset) ?? 0);
  for (const { fromOffset: startOffset, toOffset } of scan.gaps) {
    for (let next = startOffset; next < toOffset; ) {
      const fromOffset = next;
      const object = objects.find(({ baseOffset, endOffset }) => baseOffset <= fromOffset && fromOffset < endOffset);
      const batches = object === undefined ? [] : await remote.read(object, fromOffset, READ_BYTES).catch(fail);
      const own = { ...history, fromOffset, toOffset, startOffset: -1, hasEpoch };
      const patch = fitCopy(own, { ...history, batches, isSetAside: false });
      if (patch === undefined) break;
      yield patch;
      next = patch.toOffset;
    }
  }
}

function failureOf(log: TopicPartition): (cause: unknown) => never {
  return (cause) => {
    const message = `Cannot recover ${formatPartition(log)} from tiered storage: ${toBarnabasError(cause).message}. Repair remote storage, or move a damaged object out of it, and restart the broker.`;
    throw new BarnabasError('KAFKA_STORAGE_ERROR', message, {}, { cause });
  };
}

/**
 * Follows the objects up to the first gap. Where they overlap, the latest leader's upload is the log's history.
 * Segments end where the objects do, or else at the ascending `boundaries`, of which the last also ends the replay.
 */
async function replay(
  remote: RemoteSegments,
  objects: readonly RemoteSegment[],
  { clock, limits }: LogEnvironment,
  boundaries?: readonly number[],
): Promise<RemotePart> {
  const state = LogState.at(objects[0]?.baseOffset ?? 0, undefined, []);
  const latestFirst = objects.toSorted((a, b) => b.leaderEpoch - a.leaderEpoch || b.endOffset - a.endOffset);
  const aborted: AbortedTransaction[] = [];
  for (;;) {
    const offset = state.logEndOffset;
    const object = latestFirst.find(({ baseOffset, endOffset }) => baseOffset <= offset && offset < endOffset);
    const boundary = boundaries?.find((one) => one > offset);
    if (object === undefined || (boundaries !== undefined && boundary === undefined)) break;
    await replayObject(remote, object, state, Math.min(object.endOffset, boundary ?? Infinity), clock.now());
    if (state.logEndOffset === offset) break;
    if (state.logEndOffset < (boundary ?? 0)) continue;
    state.transactions.committed(state.logEndOffset);
    state.producers.expire({ now: clock.now(), expiry: clock }, limits.producerIdExpirationMs, state.transactions);
    for (const one of state.closeSegment().transactions?.aborted ?? []) aborted.push(one);
  }
  const { logStartOffset, closed: segments, epochs, producers, transactions } = state.snapshot();
  return { logStartOffset, segments, epochs, producers, open: transactions.open, aborted };
}

/** Stops at a batch that does not continue the state, because it belongs to a replaced history. */
async function replayObject(
  remote: RemoteSegments,
  object: RemoteSegment,
  state: LogState,
  toOffset: number,
  now: number,
): Promise<void> {
  while (state.logEndOffset < toOffset) {
    for (const batch of await remote.read(object, state.logEndOffset, READ_BYTES)) {
      if (state.logEndOffset >= toOffset) return;
      const header = readBatchHeader(batch);
      if (header.baseOffset !== state.logEndOffset || header.partitionLeaderEpoch < state.epochs.latest) return;
      const appendedMs = header.maxTimestamp === -1 ? now : Math.min(now, header.maxTimestamp);
      state.appended(header, appendedMs, outcomeOf(header, batch));
    }
  }
}
