/**
 * Recognizes truncated batches that damage has brought back. Their deletion can be lost from LevelDB, from the journal
 * or with a value file's end mark, and that loss can look like a torn write. The batches themselves are valid, so the
 * directory's checkpoints record their offsets and leader epochs (BRP4 of docs/protocols/repair.md).
 *
 * Invariant: an intact log has no batch of a recorded run. A run is recorded after its deletion is synced and before the
 * next append, and is forgotten before a batch of its epoch is appended again.
 */
import { readBatchHeader } from '@barnabas/protocol';
import type { EpochRun } from '../checkpoints/checkpoints.js';
import type { LogState } from '../state/log-state.js';
import { isCorruption, readIntactBatches } from '../storage/stored-ranges.js';
import type { LogStorage } from '../storage/log-storage.js';

/** The log's batches from the offset on. */
export function runsFrom({ epochs: { starts }, logEndOffset }: LogState, offset: number): EpochRun[] {
  const runs = starts.map(({ leaderEpoch, startOffset }, index) => ({
    leaderEpoch,
    fromOffset: startOffset,
    toOffset: starts[index + 1]?.startOffset ?? logEndOffset,
  }));
  return clipped(runs, offset, logEndOffset);
}

export function isTruncated(truncated: readonly EpochRun[], offset: number, leaderEpoch: number | undefined): boolean {
  return truncated.some((run) => run.leaderEpoch === leaderEpoch && run.fromOffset <= offset && offset < run.toOffset);
}

/** The offset of a truncated batch in the state's leader epochs, if there is one. */
export function findTruncatedInState(
  truncated: readonly EpochRun[],
  state: LogState,
  startOffset: number,
): number | undefined {
  return runsFrom(state, startOffset).flatMap(({ leaderEpoch, fromOffset, toOffset }) =>
    clipped(truncated, fromOffset, toOffset).filter((run) => run.leaderEpoch === leaderEpoch),
  )[0]?.fromOffset;
}

/** The same for stored batches, which a later segment end can hide from the state. Reads both ends of each run. */
export async function findTruncatedInStorage(
  truncated: readonly EpochRun[],
  storage: LogStorage,
  { logEndOffset }: LogState,
  startOffset: number,
): Promise<number | undefined> {
  for (const run of clipped(truncated, startOffset, logEndOffset)) {
    for (const fromOffset of new Set([run.fromOffset, run.toOffset - 1])) {
      // Unreadable batches are never served, and are repaired when they are read.
      const batches = await readIntactBatches(storage, { ...run, fromOffset }).catch((error: unknown) =>
        isCorruption(error) ? [] : Promise.reject(error),
      );
      for (const batch of batches) {
        const { baseOffset, partitionLeaderEpoch } = readBatchHeader(batch);
        if (isTruncated(truncated, baseOffset, partitionLeaderEpoch)) return baseOffset;
      }
    }
  }
  return undefined;
}

/** The parts of the runs between these offsets. */
export function clipped(runs: readonly EpochRun[], from: number, to: number): EpochRun[] {
  return runs
    .map((run) => ({ ...run, fromOffset: Math.max(run.fromOffset, from), toOffset: Math.min(run.toOffset, to) }))
    .filter(({ fromOffset, toOffset }) => fromOffset < toOffset);
}
