/**
 * Moves logs between a broker's directories while they are in use, one at a time (Kafka's AlterReplicaLogDirs).
 *
 * A log's files are copied in rounds until little new data remains, and its users wait while the rest is copied. The
 * target directory records the start of the copy, and later its completion in one synced write. After a crash, startup
 * ends the move (interrupted-moves.ts).
 */
import { EventQueue, partitionDataId } from '@barnabas/common';
import type { DestructionDecision, Logger } from '@barnabas/common';
import { destructionTarget } from '../log-destruction.js';
import { nameOf } from '../storage-errors.js';
import type { StoredLogManager } from './stored-log-manager.js';
import type { TopicPartition } from '../types.js';

/** The approximate amount of data that is copied while the log's users wait. */
const FINAL_COPY_BYTES = 16 * 1024 * 1024;
/** Bounds the rounds for a log that grows faster than it is copied. */
const MAX_ROUNDS = 10;

export interface LogMove {
  readonly log: TopicPartition;
  readonly from: StoredLogManager;
  readonly to: StoredLogManager;
}

export interface LogMovesOptions {
  readonly logger: Logger;
  /** A log's current directory, or undefined if it was deleted. */
  readonly managerOf: (log: TopicPartition) => StoredLogManager | undefined;
  /** Runs the step that changes the log's directory. The log is not opened, closed or deleted meanwhile. */
  readonly handOver: (move: LogMove, step: () => Promise<void>) => Promise<void>;
}

/** The decision about the other copy of a log, while `owner` has the one that is in use. */
function heldIn(owner: StoredLogManager, log: TopicPartition): DestructionDecision {
  const copies = [{ holder: owner.directory, id: partitionDataId(log) }];
  return owner.rule.decide(destructionTarget('replica', log), { kind: 'held-elsewhere', copies });
}

export class LogMoves {
  readonly #queue = new EventQueue();
  readonly #stopping = new AbortController();
  /** The target directories by log name. The latest request wins. */
  readonly #targets = new Map<string, StoredLogManager>();

  constructor(private readonly options: LogMovesOptions) {}

  begin(log: TopicPartition, to: StoredLogManager): void {
    const name = nameOf(log);
    this.#targets.set(name, to);
    this.#queue
      .push(async () => {
        const from = this.options.managerOf(log);
        if (this.#targets.get(name) !== to || from === undefined) return;
        this.#targets.delete(name);
        if (from !== to) await this.#move({ log, from, to });
      })
      .catch((error: unknown) => {
        if (this.#stopping.signal.aborted) return;
        this.options.logger.error('Failed to move a partition log to another directory', {
          partition: name,
          directory: to.directory,
          error,
          action: 'check the disk and retry the move; the log remains in its original directory',
        });
      });
  }

  /** Aborts any copy in progress. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#queue.close();
  }

  async #move(move: LogMove): Promise<void> {
    const { log, from, to } = move;
    const { signal } = this.#stopping;
    await to.beginIncomingMove(log);
    try {
      for (let round = 0; round < MAX_ROUNDS; round++) {
        if ((await from.copyTo(to, log, signal)) <= FINAL_COPY_BYTES) break;
      }
      await this.options.handOver(move, () => from.handOver(log, to, signal));
    } catch (error) {
      if (from.isUndecided(log)) throw error;
      await to.dropIncomingMove(log, heldIn(from, log));
      // The log was deleted in the meantime.
      if (this.options.managerOf(log) !== from) return;
      throw error;
    }
    const facts = { partition: nameOf(log), from: from.directory, to: to.directory };
    this.options.logger.info('Moved a partition log to another directory', facts);
    try {
      await from.removeCopy(log, heldIn(to, log));
      await to.checkpoints.endIncomingMove(log.topicId, log.partition);
    } catch (error) {
      const action = 'check the disk; removal is retried at the next startup';
      this.options.logger.warn('Failed to remove the old copy of a moved partition log', {
        ...facts,
        error,
        action,
      });
    }
  }
}
