/**
 * Repairs a log that cannot be opened, or whose database is damaged: salvages the database if necessary, and fills the
 * gaps from other replicas.
 *
 * Invariant: a salvage hides what it drops, so the log is in doubt from before the salvage until it opens. After a
 * power cut, recovery then takes no gap for an unsynced write, and no lost end for the real one.
 * Protocol: docs/protocols/repair.md, section 3.
 */
import { readBatchHeader } from '@barnabas/protocol';
import type { Checkpoints, Doubt, LogCheckpoint } from '../directories/checkpoints.js';
import { LeaderEpochs } from '../log-state.js';
import { CorruptEntry } from '../read/stored-batches.js';
import { scanLog } from '../recovery/scan-log.js';
import type { LogScan, ScanOptions } from '../recovery/scan-log.js';
import type { PartitionStorage } from '../storage/partition-storage.js';
import type { EpochStart, TopicPartition } from '../types.js';
import { cleanerAfter, fitCopy } from './fit-copy.js';
import type { Identity } from './fit-copy.js';
import type { Fetch, RangeFetcher } from './range-fetcher.js';
import { isCorruption, writePatch } from './stored-ranges.js';
import type { LogHistory, RepairRange } from './types.js';

/** A log's shape, as it was known before the damage. */
export interface LogOutline {
  readonly endOffset: number;
  readonly epochs: readonly EpochStart[];
  readonly segmentEnds: readonly number[];
}

export interface ClosedRepairParts {
  readonly log: TopicPartition;
  /** Without it, the log's last entry must be intact. */
  readonly outline: LogOutline | undefined;
  readonly scanOptions: ScanOptions;
  readonly storage: PartitionStorage;
  readonly checkpoints: Checkpoints;
  readonly fetcher: RangeFetcher;
  readonly salvage: () => Promise<void>;
  /** From now on, other replicas can read the store. */
  readonly onReadable: () => void;
}

export function historyOf({ cleaner: { cleanedTo, tombstonesExpiredTo }, losses }: LogCheckpoint): LogHistory {
  return { compactedTo: Math.max(cleanedTo, tombstonesExpiredTo), tombstonesExpiredTo, losses };
}

/** Fills every gap that it can, and then throws a CorruptEntry for the first that remains. */
export async function repairClosedLog(parts: ClosedRepairParts): Promise<void> {
  const { outline, storage, scanOptions } = parts;
  const setDoubt = (doubt: Doubt): Promise<void> => storage.checkpoint({ doubt });
  const scanAll = (): Promise<LogScan> => storage.database.use((database) => scanLog(database, scanOptions));
  const unlessCorrupt = (error: unknown): Promise<never> | undefined =>
    isCorruption(error) ? undefined : Promise.reject(error);
  let scan = outline === undefined ? await scanAll().catch(unlessCorrupt) : undefined;
  if (scan === undefined) {
    await setDoubt(outline === undefined ? 'gap' : 'journal');
    await parts.salvage();
    scan = await scanAll();
  }
  parts.onReadable();
  const remaining: number[] = [];
  if (outline !== undefined) {
    const fromOffset = Math.max(scan.endOffset, scanOptions.localStartOffset, scanOptions.logStartOffset ?? 0);
    remaining.push(...(await fill(parts, scan, { fromOffset, toOffset: outline.endOffset })));
    if (remaining.length === 0) await setDoubt('gap');
  }
  const markers = scan.corrections.filter(({ bytes }) => bytes !== undefined);
  const gaps = [...scan.gaps, ...markers.map(({ offset }) => ({ fromOffset: offset, toOffset: offset + 1 }))];
  for (const gap of gaps) remaining.push(...(await fill(parts, scan, gap)));
  if (remaining.length === 0) return;
  throw new CorruptEntry(Math.min(...remaining), 'the stored batch is damaged, and no other replica can supply it');
}

/** Returns the offset at which it had to stop, if any. */
async function fill(parts: ClosedRepairParts, scan: LogScan, gap: RepairRange): Promise<number[]> {
  const { log, storage, checkpoints, fetcher, scanOptions } = parts;
  const startOffset = Math.max(scanOptions.logStartOffset ?? 0, scanOptions.localStartOffset);
  const { hasEpoch, sharesHistory } = epochsOf(parts, scan, gap);
  for (let next = gap.fromOffset; next < gap.toOffset; ) {
    const fromOffset = next;
    const segmentEnd = (parts.outline ?? scan).segmentEnds.find((offset) => offset > fromOffset) ?? Infinity;
    const range = { fromOffset, toOffset: Math.min(gap.toOffset, segmentEnd) };
    const apply: Fetch['apply'] = async (copy, permit) => {
      const checkpoint = await checkpoints.readLog(log);
      const patch = fitCopy({ ...historyOf(checkpoint), ...range, startOffset, hasEpoch }, copy);
      if (patch === undefined) return undefined;
      const cleaner = cleanerAfter(checkpoint.cleaner, patch);
      if (cleaner !== checkpoint.cleaner) await storage.checkpoint({ cleaner });
      await writePatch(storage, patch, permit(patch));
      return patch;
    };
    const read: Fetch['read'] = async (id) =>
      (await sharesHistory(id)) ? fetcher.peers.read(id, log, range) : undefined;
    const stored = await fetcher.fetch({ log, range, apply, read, isNeeded: async () => true });
    if (stored === undefined) return [fromOffset];
    next = stored.toOffset;
  }
  return [];
}

/**
 * If the epoch changes across a gap, only an outline shows where. Otherwise the source must have the batch after the
 * gap in the same epoch, because two logs are the same up to any batch that they share.
 */
function epochsOf(
  { log, outline, fetcher }: ClosedRepairParts,
  scan: LogScan,
  { fromOffset, toOffset }: RepairRange,
): Pick<Identity, 'hasEpoch'> & { readonly sharesHistory: (brokerId: number) => Promise<boolean> } {
  const epochs = new LeaderEpochs((outline ?? scan).epochs);
  const after = outline === undefined ? scan.epochs.find(({ startOffset }) => startOffset >= toOffset) : undefined;
  const isAdjacent = after?.startOffset === toOffset || scan.gaps.some((gap) => gap.fromOffset === toOffset);
  if (after === undefined || !isAdjacent) {
    return { hasEpoch: (offset, epoch) => epochs.epochAt(offset) === epoch, sharesHistory: async () => true };
  }
  const { leaderEpoch, startOffset } = after;
  return {
    hasEpoch: (_offset, epoch) => epoch >= (epochs.epochAt(fromOffset) ?? 0) && epoch <= leaderEpoch,
    sharesHistory: async (brokerId) => {
      const copy = await fetcher.peers.read(brokerId, log, { fromOffset: startOffset, toOffset: startOffset + 1 });
      return copy?.batches.some((batch) => readBatchHeader(batch).partitionLeaderEpoch === leaderEpoch) === true;
    },
  };
}
