/**
 * Decides whether a log that is being opened has lost records, remembers what is in doubt across restarts, and chooses
 * the offset at which a log continues once its loss is accepted.
 *
 * Invariant: a log with a loss stays closed, so its checkpointed high watermark is never lowered. An accepted loss ends
 * above every offset that may have been committed, so none is assigned again.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { Checkpoints, Doubt } from '../directories/checkpoints.js';
import type { LogConfig } from '../log-config.js';
import type { RepairOptions } from './repair-log.js';
import type { Checkpointed } from './report-recovery.js';
import { decodeStateCheckpoint, sealedOffsetOf } from './state-checkpoint.js';
import type { StateCheckpoint } from './state-checkpoint.js';
import { corruptLog, lostEnd } from '../storage-errors.js';
import type { LogId, OpenLogOptions, PartitionLog, TopicPartition } from '../types.js';

/**
 * The offsets that a log skips if its last records are lost after a crash. The checkpoint is some seconds older than
 * the crash, and no partition takes this many records in that time.
 */
export const SKIPPED_OFFSETS = 100_000_000;
/**
 * After its disk was lost or replaced, nothing shows how far a log went. It continues at this multiple of its leader
 * epoch, which grows with each accepted loss.
 */
export const OFFSETS_PER_EPOCH = 10_000_000_000;
/** Later epochs take smaller steps, which keeps that offset far below 2^53. */
const FULL_STEP_EPOCHS = 10_000;
const OFFSETS_PER_LATER_EPOCH = 1_000_000_000;
const MAX_COUNTED_EPOCH = 1_000_000;

/** What is known about a log before it is opened. */
export interface Expected {
  readonly partition: TopicPartition;
  readonly checkpoint: Checkpointed & { readonly localStartOffset: number };
  /** Whether everything below the checkpointed high watermark was synced. */
  readonly isSynced: boolean;
  readonly doubt: Doubt | undefined;
  readonly state: StateCheckpoint | undefined;
  readonly options: OpenLogOptions;
}

export class LogLosses {
  /** Logs that are closed only because the journal may have lost their latest records. */
  readonly #incomplete = new Set<string>();

  constructor(private readonly checkpoints: Checkpoints) {}

  /** The log is about to be opened. */
  expect(partition: TopicPartition, config: LogConfig, options: OpenLogOptions): Promise<Expected> {
    this.#incomplete.delete(idOf(partition));
    return this.read(partition, config, options);
  }

  async read(partition: TopicPartition, config: LogConfig, options: OpenLogOptions): Promise<Expected> {
    const { checkpoints } = this;
    const { topicId, partition: number } = partition;
    const [offsets, localStartOffset, doubt, state, losses] = await Promise.all([
      checkpoints.read(topicId, number),
      checkpoints.readLocalStart(topicId, number),
      checkpoints.readDoubt(topicId, number),
      this.readState(partition),
      checkpoints.readLosses(partition),
    ]);
    const knownSyncedTo = Math.max(offsets.highWatermark, sealedOffsetOf(state));
    const isSynced = config.flushMessages === 1 || checkpoints.syncedLogs.has(idOf(partition));
    // Everything in the journal was synced, so a gap is no longer a sign of unsynced writes.
    const syncedTo = doubt === 'gap' || doubt === 'journal' ? Infinity : isSynced ? knownSyncedTo : undefined;
    return {
      partition,
      checkpoint: { ...offsets, localStartOffset, syncedTo, losses },
      isSynced,
      doubt,
      state,
      options,
    };
  }

  /** A repaired database may have lost the removal of a state checkpoint, so it has none that can be trusted. */
  async readState(log: LogId): Promise<StateCheckpoint | undefined> {
    return this.checkpoints.isRepaired ? undefined : decodeStateCheckpoint(await this.checkpoints.readState(log));
  }

  /** How to repair a log whose loss is accepted. `isStored` is false if the log has no directory. */
  repairOf({ checkpoint, doubt, state, options }: Expected, isStored: boolean): RepairOptions {
    const { localStartOffset } = checkpoint;
    const logStartOffset = checkpoint.highWatermark > 0 ? checkpoint.logStartOffset : undefined;
    const highWatermark = Math.max(checkpoint.highWatermark, sealedOffsetOf(state));
    const isDiskLost = doubt === 'disk' || (!isStored && highWatermark === 0);
    const epochs =
      isDiskLost || options.isOutdated === true ? Math.min(options.leaderEpoch ?? 0, MAX_COUNTED_EPOCH) : 0;
    const fullSteps = Math.min(epochs, FULL_STEP_EPOCHS);
    const committedTo = Math.max(
      highWatermark,
      fullSteps * OFFSETS_PER_EPOCH + (epochs - fullSteps) * OFFSETS_PER_LATER_EPOCH,
    );
    const isEndUnknown = doubt === 'journal' || doubt === 'end' || (doubt === 'disk' && committedTo === highWatermark);
    const skippedOffsets = isEndUnknown ? SKIPPED_OFFSETS : 0;
    return {
      committedTo,
      logStartOffset,
      localStartOffset,
      skippedOffsets,
      maxLeaderEpoch: options.leaderEpoch ?? Infinity,
    };
  }

  /** Durably adds a loss to those of a closed log. */
  async accept({ partition, checkpoint, options }: Expected, offset: number): Promise<void> {
    const losses = [...(checkpoint.losses ?? []), { leaderEpoch: options.leaderEpoch ?? 0, offset }];
    await this.checkpoints.writeLosses(partition, losses);
  }

  /** Throws KAFKA_STORAGE_ERROR if a recovered log cannot be complete. */
  verify(log: PartitionLog, { isSynced, doubt, state, options }: Expected): void {
    const { logEndOffset, latestEpoch, checkpointedHighWatermark: committed } = log;
    const { leaderEpoch = Infinity, acceptLoss = false } = options;
    // A batch's CRC does not cover its epoch. Left to the next append, the mismatch would be a fatal broker fault.
    if (latestEpoch > leaderEpoch) {
      const reason = `its batches have leader epoch ${latestEpoch}, but the latest epoch is ${leaderEpoch}, so the disk is corrupt or the directory belongs to another cluster`;
      throw corruptLog(log, log.endOffsetForEpoch(leaderEpoch)?.endOffset ?? log.logStartOffset, reason);
    }
    if (acceptLoss) return;
    if (doubt === 'journal') {
      this.#incomplete.add(idOf(log));
      throw lostEnd(log, logEndOffset, undefined, 'the journal that held its latest records is damaged or missing');
    }
    if (isSynced && logEndOffset < committed)
      throw lostEnd(
        log,
        logEndOffset,
        committed,
        `all offsets below ${committed} were committed, so files are missing`,
      );
    const sealed = sealedOffsetOf(state);
    if (logEndOffset < sealed)
      throw lostEnd(log, logEndOffset, sealed, `all offsets below ${sealed} were in its files, so files are missing`);
  }

  /** The log is about to be used. */
  async opened({ partition, doubt }: Expected): Promise<void> {
    if (doubt !== undefined) await this.#setDoubt(partition, undefined);
    this.checkpoints.syncedLogs.delete(idOf(partition));
  }

  /** Remembers a lost end after a crash, because the broker may be restarted cleanly before the loss is accepted. */
  async failed({ partition, doubt }: Expected, error: unknown): Promise<void> {
    const isEndLost = error instanceof BarnabasError && error.facts?.['isEndLost'] === true;
    const hasCrashed = this.checkpoints.cleanShutdownEpoch === -1;
    if (isEndLost && hasCrashed && (doubt === undefined || doubt === 'gap')) await this.#setDoubt(partition, 'end');
  }

  /** Lets a log that only lacks its latest records open with the others. Returns false for any other log. */
  async continueIncomplete(log: LogId): Promise<boolean> {
    if (!this.#incomplete.delete(idOf(log))) return false;
    const { topicId, partition } = log;
    const checkpoint = { ...(await this.checkpoints.read(topicId, partition)), highWatermark: 0 };
    await this.checkpoints.write([{ topicId, partition, checkpoint }], { sync: true });
    await this.#setDoubt(log, undefined);
    return true;
  }

  #setDoubt({ topicId, partition }: LogId, doubt: Doubt | undefined): Promise<void> {
    return this.checkpoints.writeDoubts([{ topicId, partition, doubt }]);
  }
}

function idOf({ topicId, partition }: LogId): string {
  return `${topicId}/${partition}`;
}
