/**
 * Rebuilds a log from tiered storage before its loss is repaired, if the objects reach further than the local files.
 * Objects hold only batches, so each is read once to derive epochs, timestamps, producers and aborted transactions.
 * Gaps within the local files, and the damaged ends of tiered segments, are restored from the objects too.
 * An interrupted recovery can be repeated. Protocol: docs/protocols/partition-log.md, section 10.
 */
import { formatPartition, partitionDataId } from '@barnabas/common';
import type { DestructionPermit } from '@barnabas/common';
import { BarnabasError, readBatchHeader, toBarnabasError } from '@barnabas/protocol';
import { outcomeOf } from '../state/log-transactions.js';
import type { AbortedTransaction } from '../state/log-transactions.js';
import { LogDestruction } from '../storage/log-destruction.js';
import { LeaderEpochs, LogState } from '../state/log-state.js';
import { segmentEndEntry } from '../state/segment-end.js';
import { scanLog } from '../recovery/scan-log.js';
import type { LogScan, ScanOptions } from '../recovery/scan-log.js';
import { isTruncated } from '../recovery/truncated-batches.js';
import { fitCopy } from '../repair/fit-copy.js';
import { writePatch } from '../storage/stored-ranges.js';
import type { Patch } from '../storage/stored-ranges.js';
import type { LogEnvironment } from './log-parts.js';
import { epochsExcluding, findContinuation } from './tiered-history.js';
import type { RemoteSegment, RemoteSegments } from '../api/tiered-storage.js';
import type { TopicPartition } from '../api/topic-partition.js';
import { segmentEndsOf } from '../tier/tiered-log-state.js';
import type { RemotePart } from '../tier/tiered-log-state.js';

const READ_BYTES = 4 * 1024 * 1024;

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
  const continuation = await findContinuation(remote, objects, local, options).catch(fail);
  if (continuation.length > 0)
    logger.info('Reading tiered storage to recover a partition log', { partition, objects: continuation.length });
  const part = await replay(remote, continuation, environment).catch(fail);
  const endOffset = part.segments.at(-1)?.endOffset ?? 0;
  const span = { baseOffset: Math.max(logStartOffset, localStartOffset), endOffset: local.endOffset };
  const copies = [{ holder: 'tiered storage', id: partitionDataId(log), startOffset: part.logStartOffset, endOffset }];
  const mayReplace = endOffset > 0 && endOffset >= local.endOffset;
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
  { localStartOffset, logStartOffset = 0, truncated = [] }: ScanOptions,
): Promise<void> {
  const { segmentEnds, damagedSegmentEnds, endOffset } = local;
  if (localStartOffset <= logStartOffset || endOffset < localStartOffset) return;
  if (segmentEnds.some((offset) => offset >= localStartOffset)) return;
  const { logger, storage } = environment;
  const partition = formatPartition(log);
  const tiered = objects.filter(
    (one) => one.baseOffset < localStartOffset && !isTruncated(truncated, one.endOffset - 1, one.leaderEpoch),
  );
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
  const objects = await remote.segments(log).catch(failureOf(log));
  for await (const patch of patchesOf(log, remote, objects, scan)) await writePatch(storage, patch, permit);
}

/** Returns the scan with epochs for its gaps and its lost end that match none of the rejected objects. */
export async function excludeRejectedObjects(
  log: TopicPartition,
  { remote }: LogEnvironment,
  scan: LogScan,
  leaderEpoch: number,
): Promise<LogScan> {
  const objects = (await remote?.segments(log).catch(failureOf(log))) ?? [];
  return { ...scan, epochs: epochsExcluding(objects, scan, leaderEpoch) };
}

/** Yields the patches of the last object first, because its batches can prove that earlier objects match the log. */
export async function* patchesOf(
  log: TopicPartition,
  remote: RemoteSegments,
  objects: readonly RemoteSegment[],
  scan: LogScan,
): AsyncGenerator<Patch, void> {
  const epochs = new LeaderEpochs(scan.epochs);
  const provenEnds = new Map(scan.provenEnds);
  const isProven = (leaderEpoch: number, endOffset: number): boolean => endOffset <= (provenEnds.get(leaderEpoch) ?? 0);
  const history = { compactedTo: 0, tombstonesExpiredTo: 0, losses: [] };
  // The scan cannot see an epoch that starts within a gap.
  const hasEpoch = (offset: number, leaderEpoch: number): boolean => leaderEpoch >= (epochs.epochAt(offset) ?? 0);
  let coveredFrom = Infinity;
  for (const object of objects.toSorted((a, b) => b.endOffset - a.endOffset)) {
    if (!isProven(object.leaderEpoch, object.endOffset)) continue;
    for (const gap of scan.gaps) {
      const toOffset = Math.min(gap.toOffset, object.endOffset, coveredFrom);
      for (let fromOffset = Math.max(gap.fromOffset, object.baseOffset); fromOffset < toOffset; ) {
        const batches = await remote.read(object, fromOffset, READ_BYTES).catch(failureOf(log));
        const own = { ...history, fromOffset, toOffset, startOffset: -1, hasEpoch };
        const patch = fitCopy(own, { ...history, batches, isSetAside: false });
        if (patch === undefined) break;
        for (const { partitionLeaderEpoch, lastOffset } of patch.batches.map(({ header }) => header))
          if (!isProven(partitionLeaderEpoch, lastOffset + 1)) provenEnds.set(partitionLeaderEpoch, lastOffset + 1);
        yield patch;
        fromOffset = patch.toOffset;
      }
    }
    coveredFrom = Math.min(coveredFrom, object.baseOffset);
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
