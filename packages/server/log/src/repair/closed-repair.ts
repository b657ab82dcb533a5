/**
 * Repairs a log that cannot be opened, or whose database is damaged: salvages the database if necessary, and fills the
 * gaps from other replicas.
 *
 * Invariant: a salvage hides what it drops, so the log is in doubt from before the salvage until it opens. After a
 * power cut, recovery then takes no gap for an unsynced write, and no lost end for the real one.
 * Protocol: docs/protocols/repair.md, section 3.
 */
import { DISPOSABLE } from '@barnabas/common';
import { readBatchHeader } from '@barnabas/protocol';
import type { Checkpoints, LogCheckpoint } from '../checkpoints/checkpoints.js';
import { LeaderEpochs } from '../state/log-state.js';
import { CorruptEntry } from '../storage/stored-batches.js';
import { provenEndOf, scanLog } from '../recovery/scan-log.js';
import type { LogScan, ScanOptions } from '../recovery/scan-log.js';
import type { LogStorage } from '../storage/log-storage.js';
import type { TopicPartition } from '../api/topic-partition.js';
import { cleanerAfter, fitCopy } from './fit-copy.js';
import type { Identity } from './fit-copy.js';
import type { Fetch, RangeFetcher } from './range-fetcher.js';
import { hasBatch, verifySalvage } from './salvage-check.js';
import { isCorruption, writePatch } from '../storage/stored-ranges.js';
import type { LogHistory, LogOutline, RangeCopy, RepairRange } from '../api/repair.js';

export interface ClosedRepairParts {
  readonly log: TopicPartition;
  /** Without it, the log's last entry must be intact. */
  readonly outline: LogOutline | undefined;
  readonly scanOptions: ScanOptions;
  readonly storage: LogStorage;
  readonly checkpoints: Checkpoints;
  readonly fetcher: RangeFetcher;
  /** From now on, other replicas can read the store. */
  readonly onReadable: () => void;
}

export function historyOf({ cleaner: { cleanedTo, tombstonesExpiredTo }, losses }: LogCheckpoint): LogHistory {
  return { compactedTo: Math.max(cleanedTo, tombstonesExpiredTo), tombstonesExpiredTo, losses };
}

/** Fills every gap that it can, and then throws a CorruptEntry for the first that remains. */
export async function repairClosedLog(parts: ClosedRepairParts): Promise<void> {
  const { outline, storage, scanOptions } = parts;
  const scanAll = (): Promise<LogScan> => scanLog(storage, scanOptions);
  const unlessCorrupt = (error: unknown): Promise<never> | undefined =>
    isCorruption(error) && parts.fetcher.peers.maySalvage() ? undefined : Promise.reject(error);
  const salvagesFirst = outline !== undefined && parts.fetcher.peers.maySalvage();
  let scan = salvagesFirst ? undefined : await scanAll().catch(unlessCorrupt);
  if (scan === undefined) {
    await storage.checkpoint({ doubt: outline === undefined ? 'gap' : 'journal', isUnverified: true });
    // Recovery has reported only the first damage, and there may be more at the end.
    const beforeLosingEnd = (): Promise<void> => parts.checkpoints.update(parts.log, { doubt: 'journal' });
    await storage.salvage({ permit: DISPOSABLE.unreadable, emptiesDamagedBlocks: true, beforeLosingEnd });
    scan = await scanAll();
  }
  parts.onReadable();
  const startOffset = Math.max(scanOptions.localStartOffset, scanOptions.logStartOffset ?? 0);
  if ((await parts.checkpoints.readLog(parts.log)).isUnverified === true) {
    await verifySalvage(parts, scan, startOffset);
    await storage.checkpoint({ isUnverified: false });
  }
  const remaining: number[] = [];
  if (outline !== undefined) {
    const fromOffset = Math.max(scan.endOffset, startOffset);
    remaining.push(...(await fill(parts, scan, { fromOffset, toOffset: outline.endOffset })));
    if (remaining.length === 0) await storage.checkpoint({ doubt: 'gap' });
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
  const { hasEpoch, readFrom } = epochsOf(parts, scan, gap);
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
    const read: Fetch['read'] = (id) => readFrom(id, range);
    const stored = await fetcher.fetch({ log, range, apply, read, isNeeded: async () => true });
    if (stored === undefined) return [fromOffset];
    next = stored.toOffset;
  }
  return [];
}

/**
 * BRP5. If the epoch changes across a gap, only an outline or a segment end shows where. Otherwise the source must have
 * the batch after the gap in the same epoch. A copy that it has set aside may have diverged, and can supply only that
 * epoch.
 */
function epochsOf(
  parts: ClosedRepairParts,
  scan: LogScan,
  { fromOffset, toOffset }: RepairRange,
): Pick<Identity, 'hasEpoch'> & {
  readonly readFrom: (brokerId: number, range: RepairRange) => Promise<RangeCopy | undefined>;
} {
  const { log, outline, fetcher } = parts;
  const epochs = new LeaderEpochs((outline ?? scan).epochs);
  const isKnown = outline !== undefined || provenEndOf(scan, epochs.epochAt(toOffset - 1)) >= toOffset;
  const after = scan.epochs.find(({ startOffset }) => startOffset >= toOffset);
  if (isKnown || after === undefined) {
    return {
      hasEpoch: (offset, epoch) => isKnown && epochs.epochAt(offset) === epoch,
      readFrom: (id, range) => fetcher.peers.read(id, log, range),
    };
  }
  const { leaderEpoch, startOffset } = after;
  return {
    hasEpoch: (_offset, epoch) => epoch >= (epochs.epochAt(fromOffset) ?? 0) && epoch <= leaderEpoch,
    readFrom: async (brokerId, range) => {
      const sharesHistory = await hasBatch(parts, brokerId, startOffset, leaderEpoch);
      const copy = await fetcher.peers.read(brokerId, log, range);
      if (copy === undefined || (sharesHistory && !copy.isSetAside)) return copy;
      return {
        ...copy,
        batches: copy.batches.filter((batch) => readBatchHeader(batch).partitionLeaderEpoch === leaderEpoch),
      };
    },
  };
}
