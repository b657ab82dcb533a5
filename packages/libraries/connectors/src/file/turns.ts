/**
 * Schedules reads among the logs of one task. Logs with new data are read round-robin, one chunk at a time. Idle logs
 * are checked periodically, and these checks are limited to a small fraction of the time.
 */
import type { FollowedRecord, LogFollower } from './log-follower.js';

/**
 * Maximum logs kept open, which lets them see lines written after the file is deleted. Other logs are reopened for each
 * read.
 */
const MOST_OPEN = 256;
/** The number of logs that are located and opened concurrently. */
const PREPARED = 16;
/** Maximum idle checks per poll, so that active logs do not wait for thousands of idle ones. */
const MOST_LOOKS = 1_000;
/** A log that could not be read is tried again after this time. */
const RETRY_MS = 5_000;
/** After a round of idle checks, pause for this multiple of the time that they took. */
const LOOK_PAUSE = 10;

export class Turns {
  /** Logs to read, in order. */
  readonly #due = new Set<LogFollower>();
  readonly #resting = new Set<LogFollower>();
  /** Logs that could not be read. */
  readonly #failed = new Map<LogFollower, { readonly error: unknown; readonly againMs: number }>();
  readonly #told = new Map<LogFollower, string>();
  readonly #problems = new Map<LogFollower, string>();
  /** Least recently read first. */
  readonly #open = new Set<LogFollower>();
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
   * Reads logs until there are `most` records or each log has had a turn. The last chunk may exceed the limit. Rejects
   * if no log can be read.
   */
  async read(
    most: number,
    signal: AbortSignal,
    take: (log: LogFollower, records: readonly FollowedRecord[]) => void,
  ): Promise<void> {
    for (const [log, { againMs }] of this.#failed) {
      if (this.monotonic() < againMs) continue;
      this.#failed.delete(log);
      this.#due.add(log);
    }
    await this.#look();
    const due = [...this.#due];
    let count = 0;
    for (const [index, log] of due.entries()) {
      if (signal.aborted || count >= most) return;
      if (index % PREPARED === 0) {
        await Promise.all(due.slice(index, index + PREPARED).map((one) => this.#trying(one, () => one.prepare())));
      }
      if (!this.#due.has(log)) continue;
      this.#due.delete(log);
      this.#due.add(log);
      const records = (await this.#trying(log, () => log.read())) ?? [];
      count += records.length;
      take(log, records);
      if (log.waitsFor !== undefined) this.#problems.set(log, log.waitsFor);
      else if (!this.#failed.has(log)) this.#problems.delete(log);
      if (log.isAtRest && this.#due.delete(log)) this.#resting.add(log);
      await this.#limitOpen(log);
    }
    const [first] = this.#failed.values();
    if (first !== undefined && this.#due.size + this.#resting.size === 0) throw first.error;
  }

  async close(): Promise<void> {
    for (const log of [...this.#due, ...this.#resting, ...this.#failed.keys()]) await log.close();
  }

  /** One log that cannot be read, such as a broken archive, does not hold up the others. */
  async #trying<T>(log: LogFollower, work: () => Promise<T>): Promise<T | undefined> {
    try {
      return await work();
    } catch (error) {
      this.#due.delete(log);
      this.#failed.set(log, { error, againMs: this.monotonic() + RETRY_MS });
      const problem = `Failed to read ${log.path}, retrying: ${(error instanceof Error ? error.message : String(error)).replace(`${log.path}: `, '')}`;
      if (this.#told.get(log) !== problem) this.warn(problem);
      this.#told.set(log, problem);
      this.#problems.set(log, problem);
      return undefined;
    }
  }

  async #look(): Promise<void> {
    const beganMs = this.monotonic();
    if (this.#unseen.length === 0) {
      if (beganMs < this.#nextRoundMs) return;
      this.#unseen = [...this.#resting];
      this.#spentMs = 0;
    }
    const some = this.#unseen.splice(-MOST_LOOKS);
    const news = await Promise.all(some.map((log) => log.hasNews().catch(() => true)));
    for (const log of some.filter((_, index) => news[index])) {
      this.#resting.delete(log);
      this.#due.add(log);
    }
    const now = this.monotonic();
    this.#spentMs += now - beganMs;
    this.#nextRoundMs = now + Math.max(this.pauseMs, this.#spentMs * LOOK_PAUSE);
  }

  async #limitOpen(log: LogFollower): Promise<void> {
    this.#open.delete(log);
    if (log.isOpen) this.#open.add(log);
    const [oldest] = this.#open;
    if (this.#open.size <= MOST_OPEN || oldest === undefined) return;
    this.#open.delete(oldest);
    await oldest.close();
  }
}
