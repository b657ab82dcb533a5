/**
 * Removes the files of a directory's deleted logs after their delay. A stray log is one that the metadata no longer
 * assigns to this broker. It is kept for longer, and restored if its partition is assigned here again. The damaged
 * copies of a log are kept until its topic is deleted.
 */
import { ConcurrencyLimit, expiryNow } from '@barnabas/common';
import type { Clock, DestructionReason, DestructionRule, Logger, Timer, Timers } from '@barnabas/common';
import type { StoreFactory } from '@barnabas/store';
import { failedStorage, nameOf } from '../storage-errors.js';
import type { LogId, TopicPartition } from '../types.js';

export interface DeletedLogsOptions {
  readonly factory: Pick<StoreFactory, 'destroy' | 'rename'>;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly rule: DestructionRule;
  /** Runs the job after the log's pending open, close or delete. */
  readonly runSerialized: (log: LogId, job: () => Promise<void>) => Promise<void>;
  /** Whether the directory has a log of the partition that is neither deleted nor stray. */
  readonly isStored: (log: LogId) => Promise<boolean>;
  readonly forgetCheckpoint: (log: LogId) => Promise<void>;
}

export interface StrayLog extends LogId {
  readonly location: string;
  /** The wall-clock time of its removal. */
  readonly until: number;
}

const DAY_MS = 24 * 3_600_000;
const RECHECK_MS = 1000;
/** Far longer than a controller needs to notice a dead broker. */
const REVIEW_MS = 60_000;

export class DeletedLogs {
  readonly #timers = new Set<Timer>();
  /** Removing all partitions of a topic at once would take the threads and the disk that appends need. */
  readonly #removals = new ConcurrencyLimit(1);
  #isClosed = false;
  /** The locations of stray logs, by log. */
  readonly #strays = new Map<string, Set<string>>();
  /** The locations of damaged copies, by log. */
  readonly #damaged = new Map<string, string[]>();

  constructor(private readonly options: DeletedLogsOptions) {}

  addDamaged(log: LogId, location: string): void {
    this.#damaged.set(idOf(log), [...(this.#damaged.get(idOf(log)) ?? []), location]);
  }

  /** Never rejects. */
  async destroyDamaged(log: LogId): Promise<void> {
    const locations = this.#damaged.get(idOf(log)) ?? [];
    this.#damaged.delete(idOf(log));
    for (const location of locations) await this.destroy(location);
  }

  /** The stray logs, by topic id and partition. */
  strays(): readonly string[] {
    return [...this.#strays].filter(([, locations]) => locations.size > 0).map(([id]) => id);
  }

  /** Never rejects. */
  async destroy(location: string): Promise<void> {
    try {
      await this.options.factory.destroy(location);
    } catch (error) {
      this.options.logger.warn('Failed to remove the files of a deleted log', {
        location,
        error,
        action: 'remove the directory manually, or wait for the retry at the next startup',
      });
    }
  }

  destroyAfter(location: string, delayMs: number): void {
    this.#after(
      delayMs,
      () => void this.#removals.run(async () => (this.#isClosed ? undefined : this.destroy(location))),
    );
  }

  addStray(stray: StrayLog, laterReason?: () => DestructionReason): void {
    const locations = this.#strays.get(idOf(stray)) ?? new Set<string>();
    this.#strays.set(idOf(stray), locations.add(stray.location));
    this.#expire(stray, 0);
    if (laterReason !== undefined) this.#after(REVIEW_MS, () => this.#tryRemove(stray, laterReason()));
  }

  /** Each timer waits at most a day, because the clock may be adjusted and timer delays are limited. */
  #expire(stray: StrayLog, minDelayMs: number): void {
    const { clock } = this.options;
    const leftMs = Math.max(minDelayMs, stray.until - clock.now());
    this.#after(Math.min(leftMs, DAY_MS), () => {
      const policy = 'barnabas.log.stray.delete.delay.ms';
      const reason = { kind: 'retention-time', policy, expiresAtMs: stray.until, nowMs: expiryNow(clock) } as const;
      if (!this.#tryRemove(stray, reason)) this.#expire(stray, Math.max(RECHECK_MS, 2 * minDelayMs));
    });
  }

  /** Returns false if the stray log remains. */
  #tryRemove(stray: StrayLog, reason: DestructionReason): boolean {
    const { logger, rule, runSerialized, isStored, forgetCheckpoint } = this.options;
    const locations = this.#strays.get(idOf(stray));
    if (locations?.has(stray.location) !== true) return true;
    const { verdict } = rule.decide({ kind: 'replica', name: stray.location, id: idOf(stray) }, reason);
    if (verdict !== 'destroy') return false;
    locations.delete(stray.location);
    runSerialized(stray, async () => {
      await this.destroy(stray.location);
      if (!(await isStored(stray)) && locations.size === 0) await forgetCheckpoint(stray);
    }).catch((error: unknown) =>
      logger.warn('Failed to remove the checkpoint of a stray log', {
        location: stray.location,
        error,
        action: 'check the disk',
      }),
    );
    return true;
  }

  /** Moves the partition's newest stray log to `location`, unless the partition has a log already. */
  async restoreStray(partition: TopicPartition, location: string): Promise<void> {
    const { factory, logger, isStored } = this.options;
    const locations = this.#strays.get(idOf(partition));
    if (locations === undefined || (await isStored(partition))) return;
    const newest = [...locations].sort().at(-1);
    if (newest === undefined) return;
    await factory.rename(newest, location).catch((error: unknown) => {
      throw failedStorage(partition, error);
    });
    locations.delete(newest);
    logger.warn('Restored a stray partition log because its partition was assigned to this broker again', {
      partition: nameOf(partition),
      location,
      action: 'none',
    });
  }

  /** Cancels the pending removals. The next startup resumes them. */
  close(): void {
    this.#isClosed = true;
    for (const timer of this.#timers) timer.cancel();
  }

  #after(delayMs: number, run: () => void): void {
    const timer = this.options.timers.after(delayMs, () => {
      this.#timers.delete(timer);
      run();
    });
    this.#timers.add(timer);
  }
}

function idOf({ topicId, partition }: LogId): string {
  return `${topicId}/${partition}`;
}
