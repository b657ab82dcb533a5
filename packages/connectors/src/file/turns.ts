/**
 * Schedules reads among the logs of one task. Logs with new data are read round-robin, one chunk at a time. Idle logs
 * are checked periodically, and these checks are limited to a small fraction of the time.
 */
import type { FollowedRecord, LogFollower } from './log-follower.js';

/** A log that waits with its file open sees lines that are written after the file was deleted. Others are opened anew. */
const MOST_OPEN = 256;
/** Logs whose files are looked for and opened at once. */
const PREPARED = 16;
/** Looks in one poll, so that logs with news do not wait for thousands at rest. */
const MOST_LOOKS = 1_000;
/** A log that could not be read is tried again after this time. */
const RETRY_MS = 5_000;
/** After looks that took a time, so many times as long is left to other work. */
const LOOK_PAUSE = 10;

export class Turns {
  /** The next one first. */
  readonly #due = new Set<LogFollower>();
  readonly #resting = new Set<LogFollower>();
  /** Those that could not be read. */
  readonly #failed = new Map<LogFollower, { readonly error: unknown; readonly againMs: number }>();
  readonly #told = new Map<LogFollower, string>();
  readonly #problems = new Map<LogFollower, string>();
  /** The one that was read longest ago first. */
  readonly #open = new Set<LogFollower>();
  /** Those at rest that were not yet looked at in this round. */
  #unseen: LogFollower[] = [];
  #nextRoundMs = 0;
  #spentMs = 0;

  constructor(
    /** Milliseconds that only grow. */
    private readonly monotonic: () => number,
    private readonly pauseMs: number,
    /** Tells a person of a log that cannot be read, while others can. */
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
   * Reads logs until there are `most` records or each has had its turn. May give more, of the last piece. Rejects when no
   * log can be read.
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
