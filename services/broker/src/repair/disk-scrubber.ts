/**
 * Verifies the replicas of one log directory in the order of their ids. Owns the schedule, the rate limit and the
 * position that survives a restart. The logs find and repair the damage. A log that reports a loss is verified at
 * once, and counts as a problem until then. Protocol: docs/protocols/repair.md
 */
import { formatPartition, InvariantError, partitionDataId } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import type { LossReport, RepairableDisk, ScrubProgress, TopicPartition, RepairableLog } from '@barnabas/log';
import { MAX_SCRUB_PROBLEMS, reportedScrub, SCRUB_CHECK_INTERVAL_MS, ScrubMetrics } from '@barnabas/metadata';
import { toBarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { Environment } from '@barnabas/rpc';
import { Pacer } from '../cleanup/pacer.js';
import { notServingError } from '../lifecycle/not-available.js';

export interface ScrubbedReplica extends TopicPartition {
  readonly sizeInBytes: number;
  /** Resolves to undefined if the replica has been removed, and rejects if it is offline. */
  open(): Promise<Pick<RepairableLog, 'scrub' | 'stableEndOffset'> | undefined>;
}

export interface DiskScrubberOptions {
  readonly disk: Omit<RepairableDisk, 'readIntact' | 'expectedLogs'>;
  readonly replicas: () => Promise<readonly ScrubbedReplica[]>;
  readonly intervalMs: number;
  readonly bytesPerSecond: number;
  /** Whether the cluster's metadata.version allows the progress to be stored. */
  readonly mayStoreProgress: () => boolean;
  readonly environment: Pick<Environment, 'clock' | 'timers' | 'logger' | 'metrics' | 'disks'>;
  readonly onFault: (fault: Error) => void;
}

const NEVER: ScrubProgress = { startedMs: 0, lastVerifiedMs: 0, verifiedBytes: 0, repairedBytes: 0, problems: [] };
const STORE_INTERVAL_MS = 5_000;
/** Opening a small log costs more than its bytes. */
const MIN_STEP_BYTES = 64 * 1024;
/** Damage can take a log offline until it is reopened or copied. It is tried once a second meanwhile. */
const MAX_ATTEMPTS = 30;
/** A step takes longer if the disk or the event loop is busy. A scheduled scrub then pauses for longer, too. */
const MAX_BUSY_SHARE = 0.1;
const MAX_SLOWDOWN = 4;

export class DiskScrubber {
  readonly #metrics: ScrubMetrics;
  readonly #pacer: Pacer;
  #progress = NEVER;
  #totalBytes = 0;
  #storedAtMs = 0;
  /** Each restart abandons the pass in progress. */
  #pass = 0;
  #cause: 'request' | 'schedule' = 'schedule';
  #state: 'new' | 'started' | 'stopped' = 'new';
  #timer: Timer | undefined;
  /** The logs that have reported a loss and are not verified yet, by id. */
  readonly #suspects = new Map<string, string>();
  #verifying: Promise<void> = Promise.resolve();

  constructor(private readonly options: DiskScrubberOptions) {
    this.#metrics = new ScrubMetrics(options.environment.metrics);
    this.#pacer = new Pacer(options.bytesPerSecond, options.environment);
  }

  /** Resumes an interrupted scrub, and starts the schedule. Never rejects. */
  async begin(): Promise<void> {
    const stored = await this.options.disk.readScrubProgress().catch((error: unknown) => this.#progressFailed(error));
    if (this.#state === 'stopped') return;
    this.#state = 'started';
    this.#update(stored ?? NEVER);
    this.#schedule();
    this.options.disk.watchLosses((loss) => this.#onLoss(loss));
    if (this.#progress.position !== undefined) void this.#run();
  }

  /** Starts from the first log, because the part that a running scrub has verified may have been damaged since. */
  restart(cause: 'request' | 'schedule' = 'request'): void {
    this.#checkStarted();
    this.#cause = cause;
    const { lastVerifiedMs } = this.#progress;
    const startedMs = this.options.environment.clock.now();
    this.#update({ ...NEVER, lastVerifiedMs, startedMs, position: { log: '', offset: 0 } });
    void this.#run();
  }

  status(): v1.DiskScrub {
    this.#checkStarted();
    return reportedScrub(this.#status(), this.options.environment);
  }

  #status(): v1.DiskScrub {
    const { position, lastVerifiedMs, verifiedBytes, repairedBytes } = this.#progress;
    const problems = [...this.#progress.problems, ...this.#suspects.values()].slice(0, MAX_SCRUB_PROBLEMS);
    const isRunning = position !== undefined;
    const totalBytes = Math.max(verifiedBytes, isRunning ? this.#totalBytes : 0);
    const { directory: path } = this.options.disk;
    return { path, isRunning, lastVerifiedMs, verifiedBytes, totalBytes, repairedBytes, problems };
  }

  stop(): void {
    this.#state = 'stopped';
    this.#pass++;
    this.#timer?.cancel();
    this.#pacer.stop();
  }

  #checkStarted(): void {
    if (this.#state === 'started') return;
    throw notServingError();
  }

  #schedule(): void {
    const { intervalMs, environment } = this.options;
    if (intervalMs === 0) return;
    this.#timer = environment.timers.after(Math.min(intervalMs, SCRUB_CHECK_INTERVAL_MS), () => {
      const { position, startedMs } = this.#progress;
      // A clock that was once far ahead must not postpone the next scrub.
      const isDue = startedMs === 0 || Math.abs(environment.clock.now() - startedMs) >= intervalMs;
      if (position === undefined && isDue) this.restart('schedule');
      this.#schedule();
    });
  }

  #onLoss(loss: LossReport): void {
    const id = partitionDataId(loss);
    if (this.#state === 'stopped' || this.#suspects.has(id)) return;
    if (loss.problem === undefined)
      this.#suspects.set(id, `${formatPartition(loss)} may have lost batches, and is being verified`);
    else this.#report(loss.problem);
    this.#update({});
    this.#verifying = this.#verifying.then(() => this.#verifySuspect(id));
  }

  /** Runs beside a pass, whose position it leaves alone. Never rejects. */
  async #verifySuspect(id: string): Promise<void> {
    const isOver = (): boolean => this.#state === 'stopped';
    try {
      const replicas = this.#suspects.has(id) && !isOver() ? await this.options.replicas() : [];
      const replica = replicas.find((each) => partitionDataId(each) === id);
      if (replica !== undefined) await this.#scrub(replica, 0, isOver, false);
    } catch (error) {
      if (isOver()) return;
      if (error instanceof InvariantError) return this.options.onFault(error);
      this.#report(`The directory cannot be read: ${toBarnabasError(error).message}`);
    }
    this.#suspects.delete(id);
    this.#update({});
    if (!isOver()) await this.#store();
  }

  async #run(): Promise<void> {
    const { replicas, environment, disk } = this.options;
    const pass = ++this.#pass;
    const isOver = (): boolean => pass !== this.#pass;
    const { log: first = '', offset = 0 } = this.#progress.position ?? {};
    await this.#store();
    try {
      const all = (await replicas()).toSorted((a, b) => (partitionDataId(a) < partitionDataId(b) ? -1 : 1));
      this.#totalBytes = all.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0);
      for (const replica of all) {
        const id = partitionDataId(replica);
        if (id >= first) await this.#scrub(replica, id === first ? offset : 0, isOver);
      }
      if (isOver()) return;
      this.#update({ lastVerifiedMs: Math.floor(environment.clock.now()) });
    } catch (error) {
      if (isOver()) return;
      if (error instanceof InvariantError) return this.options.onFault(error);
      this.#report(`The directory cannot be read: ${toBarnabasError(error).message}`);
    }
    this.#update({ position: undefined });
    const { verifiedBytes, repairedBytes, problems } = this.#progress;
    const facts = { directory: disk.directory, verifiedBytes, repairedBytes, problems: problems.length };
    environment.logger.info('Finished scrubbing a log directory', facts);
    await this.#store();
  }

  async #scrub(replica: ScrubbedReplica, fromOffset: number, isOver: () => boolean, isPass = true): Promise<void> {
    const { disk, environment, bytesPerSecond } = this.options;
    /** Fixed at the first step, because producers may be faster than the scrubber. */
    let endOffset: number | undefined;
    let isReported = false;
    for (let offset = fromOffset, failures = 0; offset < (endOffset ?? Infinity) && !isOver(); ) {
      try {
        const log = await replica.open();
        if (log === undefined) return;
        endOffset ??= log.stableEndOffset;
        const startMs = environment.clock.monotonic();
        const step = await log.scrub(offset);
        const tookMs = environment.clock.monotonic() - startMs;
        if (isOver()) return;
        offset = Math.min(step.nextOffset, endOffset);
        if (step.problem !== undefined && !isReported) this.#report(step.problem);
        isReported ||= step.problem !== undefined;
        this.#metrics.verified(disk.directory, step.verifiedBytes);
        this.#update({
          ...(isPass && {
            position: { log: partitionDataId(replica), offset },
            verifiedBytes: this.#progress.verifiedBytes + step.verifiedBytes,
          }),
          repairedBytes: this.#progress.repairedBytes + step.repairedBytes,
        });
        if (environment.clock.monotonic() - this.#storedAtMs >= STORE_INTERVAL_MS) await this.#store();
        await this.#pacer.take(isPass ? this.#costOf(step.verifiedBytes, tookMs) : step.verifiedBytes);
      } catch (error) {
        if (isOver() || error instanceof InvariantError) throw error;
        if (endOffset === undefined || ++failures >= MAX_ATTEMPTS) {
          const reason = toBarnabasError(error).message;
          return this.#report(`${replica.topic}-${replica.partition} was not verified: ${reason}`);
        }
        await this.#pacer.take(bytesPerSecond);
      }
    }
  }

  /** The bytes for which a step counts against the rate limit. */
  #costOf(verifiedBytes: number, tookMs: number): number {
    const bytes = verifiedBytes === 0 ? 0 : Math.max(MIN_STEP_BYTES, verifiedBytes);
    if (this.#cause === 'request') return bytes;
    const byTime = (this.options.bytesPerSecond * tookMs) / 1000 / MAX_BUSY_SHARE;
    return Math.min(Math.max(bytes, byTime), MAX_SLOWDOWN * bytes);
  }

  #report(problem: string): void {
    this.options.environment.logger.error('Scrub found a log that it cannot read or repair', {
      directory: this.options.disk.directory,
      problem,
      action: 'check the disk; see docs/runbooks.md#barnabasscrubproblems',
    });
    this.#update({ problems: [...new Set([...this.#progress.problems, problem])].slice(0, MAX_SCRUB_PROBLEMS) });
  }

  #update(change: Partial<ScrubProgress>): void {
    this.#progress = { ...this.#progress, ...change };
    this.#metrics.show(this.#status());
  }

  async #store(): Promise<void> {
    const { disk, mayStoreProgress, environment } = this.options;
    this.#storedAtMs = environment.clock.monotonic();
    if (!mayStoreProgress()) return;
    await disk.writeScrubProgress(this.#progress).catch((error: unknown) => this.#progressFailed(error));
  }

  #progressFailed(error: unknown): undefined {
    if (this.#state === 'stopped') return;
    this.options.environment.logger.warn('Failed to read or store the progress of the scrubber', {
      directory: this.options.disk.directory,
      action: 'check the disk; some logs may be verified again',
      error,
    });
  }
}
