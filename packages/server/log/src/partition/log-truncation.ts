/** Truncates an open log, or empties it and starts it at another offset. */
import { assert, formatPartition } from '@barnabas/common';
import type { DestructionPermit } from '@barnabas/common';
import { recover } from '../recovery/recovery.js';
import { runsFrom } from '../recovery/truncated-batches.js';
import { batchStart } from '../storage/stored-batches.js';
import { decodeRemotePart } from '../tier/tiered-log-state.js';
import type { RemotePart } from '../tier/tiered-log-state.js';
import type { CopySource } from '../api/partition-log.js';
import type { LogStorage } from '../storage/log-storage.js';
import type { LogParts } from './log-parts.js';

export function truncateTo(log: LogParts, offset: number, permit: DestructionPermit): Promise<void> {
  if (offset < log.state.logStartOffset) return truncateFullyAndStartAt(log, offset, permit);
  if (offset >= log.state.logEndOffset) return Promise.resolve();
  return modifyAndRecover(log, async (storage) => {
    const from = await truncateAt(log, storage, offset);
    await log.compaction.truncating(from);
    await log.keys.current?.hold(from);
    // If the batch starts below the log start, the log becomes empty and keeps its start offset.
    if (from < log.state.logStartOffset) await storage.restartAt(log.state.logStartOffset, permit);
    else await storage.truncate(from, permit);
    // Truncation within the active segment is the usual case after a failover. It must be fast and frees little
    // space.
    if (from < log.state.segments.active.baseOffset) await storage.reclaim({ from: Math.max(0, from - 1) });
  });
}

export async function truncateFullyAndStartAt(
  log: LogParts,
  offset: number,
  permit: DestructionPermit,
  source?: CopySource,
): Promise<void> {
  const offered = source?.remotePart && decodeRemotePart(source.remotePart);
  const part = offered !== undefined && (await canAdopt(log, offered)) ? offered : undefined;
  const baseOffset = offered?.segments[0]?.baseOffset ?? offset;
  await modifyAndRecover(
    log,
    async (storage) => {
      if (baseOffset < log.highWatermark) {
        // First, or a crash would leave a log that ends below its checkpointed high watermark and counts as lost.
        log.highWatermark = baseOffset;
        await log.environment.storage.checkpoint({ offsets: log });
      }
      const hadBatches = log.state.segments.sizeInBytes > 0;
      await log.compaction.truncating(0);
      await log.keys.current?.hold(0);
      await storage.restartAt(baseOffset, permit);
      if (hadBatches) await storage.reclaim({});
      await log.compaction.copiesLogCompactedTo(source?.compactedTo ?? 0);
      if (part !== undefined) await log.tier.adopt(part);
    },
    part?.logStartOffset ?? baseOffset,
  );
}

/** The start of the batch that contains the offset, or of its segment if that is only in remote storage. */
function truncateAt(log: LogParts, storage: LogStorage, offset: number): Promise<number> {
  if (offset >= log.tier.localStartOffset) return batchStart(storage, offset);
  const segment = log.state.segments.closed.find(({ endOffset }) => endOffset > offset);
  return Promise.resolve(segment?.baseOffset ?? log.state.logStartOffset);
}

async function canAdopt(log: LogParts, part: RemotePart): Promise<boolean> {
  try {
    await log.tier.verifyRemotePart(part);
    return true;
  } catch (error) {
    log.environment.logger.warn("Cannot use the leader's tiered storage; replicating the whole log instead", {
      partition: formatPartition(log),
      action: 'check that remote.log.storage.location is the same on all brokers, and that the store is reachable',
      error,
    });
    return false;
  }
}

/** Modifies the database and then recovers the state from it, so that no stale state can survive. */
function modifyAndRecover(
  log: LogParts,
  change: (storage: LogStorage) => Promise<void>,
  newStart?: number,
): Promise<void> {
  return log.runExclusive(async () => {
    log.isTruncating = true;
    const { storage, clock, remote, mayUseStateCheckpoints } = log.environment;
    // Even without a journal: an earlier run may have had one.
    if (mayUseStateCheckpoints()) await storage.checkpoint({ state: undefined });
    await log.writer.whileIdle(async () => {
      log.health.checkUsable();
      const endBefore = log.state.logEndOffset;
      await log.reader.changing(async () => {
        await change(storage);
        const tier = { log, remote, localStartOffset: log.tier.localStartOffset };
        const recovered = await recover(storage, newStart ?? log.state.logStartOffset, clock.now(), tier);
        if (recovered.defect !== undefined) throw recovered.defect.error;
        await storage.recordTruncation(runsFrom(log.state, recovered.state.logEndOffset));
        assert(log.state.logEndOffset === endBefore, 'nothing may be appended during truncation');
        recovered.state.restoreProducerAges(log.state);
        log.state = recovered.state;
        log.state.segments.estimateAppendTimes(log.environment.clock.now());
        await log.tier.cutTo(log.state.logEndOffset);
      });
      log.keys.current?.resume();
      return log.state.logEndOffset;
    });
    log.isTruncating = false;
    log.highWatermark = Math.min(log.highWatermark, log.state.logEndOffset);
    if (newStart !== undefined) await log.start.persist();
  });
}
