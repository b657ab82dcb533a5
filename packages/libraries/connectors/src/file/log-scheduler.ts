/**
 * Schedules reads among the logs of one task. Logs with new data are read round-robin, one chunk at a time. Idle logs
 * are checked periodically, and these checks are limited to a small fraction of the time.
 */
import { messageOf } from '@barnabas/common';
import type { FollowedRecord, LogFollower } from './log-follower.js';

/**
 * Maximum logs kept open, which lets them see lines written after the file is deleted. Other logs are reopened for each
 * read.
 */
const MAX_OPEN = 256;
/** The number of logs that are located and opened concurrently. */
const PREPARED = 16;
/** Maximum idle checks per poll, so that active logs do not wait for thousands of idle ones. */
const MAX_CHECKS = 1_000;
/** A log that could not be read is tried again after this time. */
const RETRY_MS = 5_000;
/** After a round of idle checks, pause for this multiple of the time that they took. */
const CHECK_PAUSE_FACTOR = 10;

export class LogScheduler {
  /** Logs to read, in order. */
  readonly #due = new Set<LogFollower>();
  readonly #idle = new Set<LogFollower>();
  /** Logs that could not be read. */
  readonly #failed = new Map<LogFollower, { readonly error: unknown; readonly retryMs: number }>();
  readonly #reported = new Map<LogFollower, string>();
  readonly #problems = new Map<LogFollower, string>();
  /** Least recently read first. */
  readonly #openFollowers = new Set<LogFollower>();
  /** Idle logs not yet checked in this round. */
  #unseen: LogFollower[] = [];
  #nextRoundMs = 0;
  #spentMs = 0;

  constructor(
    /** A monotonic clock in milliseconds. */
    private readonly monotonic: () => number,
    private readonly pauseMs: number,
    /** Logs a warning about an unreadable log while others are still readable. */
    private readonly warn: (problem: string) => void,
  ) {}

  /** Why some logs are not read to their end. */
  get problems(): readonly string[] {
    return [...this.#problems.values()];
  }

  add(log: LogFollower): void {
    this.#due.add(log);
  }

  /**
   * Reads logs until there are `maxRecords` records or each log has had a turn. The last chunk may exceed the limit. Rejects
   * if no log can be read.
   */
  async read(
    maxRecords: number,
    signal: AbortSignal,
    take: (log: LogFollower, records: readonly FollowedRecord[]) => void,
  ): Promise<void> {
    for (const [log, { retryMs }] of this.#failed) {
      if (this.monotonic() < retryMs) continue;
      this.#failed.delete(log);
      this.#due.add(log);
    }
    await this.#check();
    const due = [...this.#due];
    let count = 0;
    for (const [index, log] of due.entries()) {
      if (signal.aborted || count >= maxRecords) return;
      if (index % PREPARED === 0) {
        await Promise.all(
          due
            .slice(index, index + PREPARED)
            .map((follower) => this.#withErrorReport(follower, () => follower.prepare())),
        );
      }
      if (!this.#due.has(log)) continue;
      this.#due.delete(log);
      this.#due.add(log);
      const records = (await this.#withErrorReport(log, () => log.read())) ?? [];
      count += records.length;
      take(log, records);
      if (log.waitsFor !== undefined) this.#problems.set(log, log.waitsFor);
      else if (!this.#failed.has(log)) this.#problems.delete(log);
      if (log.isIdle && this.#due.delete(log)) this.#idle.add(log);
      await this.#limitOpen(log);
    }
    const [first] = this.#failed.values();
    if (first !== undefined && this.#due.size + this.#idle.size === 0) throw first.error;
  }

  async close(): Promise<void> {
    for (const log of [...this.#due, ...this.#idle, ...this.#failed.keys()]) await log.close();
  }

  /** One log that cannot be read, such as a broken archive, does not hold up the others. */
  async #withErrorReport<T>(log: LogFollower, work: () => Promise<T>): Promise<T | undefined> {
    try {
      return await work();
    } catch (error) {
      this.#due.delete(log);
      this.#failed.set(log, { error, retryMs: this.monotonic() + RETRY_MS });
      const problem = `Failed to read ${log.path}, retrying: ${messageOf(error).replace(`${log.path}: `, '')}`;
      if (this.#reported.get(log) !== problem) this.warn(problem);
      this.#reported.set(log, problem);
      this.#problems.set(log, problem);
      return undefined;
    }
  }

  async #check(): Promise<void> {
    const startedMs = this.monotonic();
    if (this.#unseen.length === 0) {
      if (startedMs < this.#nextRoundMs) return;
      this.#unseen = [...this.#idle];
      this.#spentMs = 0;
    }
    const some = this.#unseen.splice(-MAX_CHECKS);
    const changed = await Promise.all(some.map((log) => log.hasChanged().catch(() => true)));
    for (const log of some.filter((_, index) => changed[index])) {
      this.#idle.delete(log);
      this.#due.add(log);
    }
    const now = this.monotonic();
    this.#spentMs += now - startedMs;
    this.#nextRoundMs = now + Math.max(this.pauseMs, this.#spentMs * CHECK_PAUSE_FACTOR);
  }

  async #limitOpen(log: LogFollower): Promise<void> {
    this.#openFollowers.delete(log);
    if (log.isOpen) this.#openFollowers.add(log);
    const [oldest] = this.#openFollowers;
    if (this.#openFollowers.size <= MAX_OPEN || oldest === undefined) return;
    this.#openFollowers.delete(oldest);
    await oldest.close();
  }
}
