/**
 * Verifies the files of a running controller's metadata log, which is otherwise read only at startup.
 * Protocol: docs/protocols/repair.md
 */
import type { Timer } from '@barnabas/common';
import { MAX_SCRUB_PROBLEMS, reportedScrub, SCRUB_CHECK_INTERVAL_MS, ScrubMetrics } from '@barnabas/metadata';
import { BarnabasError, toBarnabasError, v1 } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import { readStoredLog } from '@barnabas/raft';
import type { StoredPart } from '@barnabas/raft';
import type { Environment } from '@barnabas/rpc';
import type { CheckedFile, KeyValueStore } from '@barnabas/store';
import type { ProgressStore, ScrubPosition } from './scrub-progress.js';

export interface MetadataScrubberOptions {
  readonly directory: string;
  readonly intervalMs: number;
  readonly bytesPerSecond: number;
  /** Absent if the log is not on a disk. */
  readonly checkFiles: ((location: string, skippedTables: readonly string[]) => AsyncIterable<CheckedFile>) | undefined;
  /** Without it, every process starts a new scrub. */
  readonly progress: ProgressStore | undefined;
  readonly environment: Pick<Environment, 'clock' | 'timers' | 'logger' | 'metrics' | 'disks'>;
}

/** Compacting a range without keys only writes the write buffer to a table, which replaces the write-ahead files. */
const NO_KEYS = { gte: Buffer.of(0xfe), lt: Buffer.of(0xff) };
const PACE_BYTES = 256 * 1024;
const SAVE_INTERVAL_MS = 5_000;
/** A write or a new snapshot can look like damage to a reader, but not in the same way twice. */
const ROUNDS = 2;

export class MetadataScrubber {
  readonly #metrics: ScrubMetrics;
  #status: v1.DiskScrub;
  #store: KeyValueStore | undefined;
  #isRequested = false;
  #startedAtMs = -Infinity;
  #position: ScrubPosition = { tables: [], nextIndex: 0 };
  #savedAtMs = -Infinity;
  #saving: Promise<void> = Promise.resolve();
  #unpacedBytes = 0;
  #timer: Timer | undefined;
  #pause: Timer | undefined;

  constructor(private readonly options: MetadataScrubberOptions) {
    this.#metrics = new ScrubMetrics(options.environment.metrics);
    this.#status = v1.DiskScrub.create({ path: options.directory });
  }

  /** Reads the progress of the previous process. Call it before begin(). */
  async load(): Promise<void> {
    const stored = await this.options.progress?.read().catch(this.#reportProgressError);
    if (stored === undefined) return;
    this.#status = v1.DiskScrub.create({ ...stored.status, path: this.options.directory });
    this.#startedAtMs = stored.startedAtMs;
    this.#position = stored.position;
    // The log may have been repaired while the controller was stopped.
    this.#isRequested = this.#status.problems.length > 0;
  }

  begin(store: KeyValueStore): void {
    this.#store = store;
    this.#metrics.show(this.#status);
    this.#schedule();
    if (this.#isRequested || this.#status.isRunning) void this.#run(store);
  }

  /** ControllerService/ScrubMetadataLog. */
  handle({ start }: internal.ScrubMetadataLogRequest): internal.ScrubMetadataLogResponse {
    if (this.#store === undefined) {
      throw new BarnabasError('NOT_CONTROLLER', 'The controller is starting or shutting down. Retry later.');
    }
    this.#isRequested ||= start;
    if (start && !this.#status.isRunning) void this.#run(this.#store);
    return { disks: [reportedScrub({ ...this.#status }, this.options.environment)] };
  }

  stop(): Promise<void> {
    if (this.#store !== undefined && this.#status.isRunning) this.#save();
    this.#store = undefined;
    this.#timer?.cancel();
    this.#pause?.cancel();
    return this.#saving;
  }

  #save(): void {
    const { progress, environment } = this.options;
    this.#savedAtMs = environment.clock.monotonic();
    this.#saving = this.#saving
      .then(() => progress?.write({ status: this.#status, startedAtMs: this.#startedAtMs, position: this.#position }))
      .catch(this.#reportProgressError);
  }

  readonly #reportProgressError = (error: unknown): undefined => {
    this.options.environment.logger.warn('Failed to read or store the progress of the scrubber', {
      directory: this.options.directory,
      error,
      action: 'check the disk if this recurs; the scrub is repeated',
    });
  };

  #schedule(): void {
    const { intervalMs, environment } = this.options;
    if (intervalMs === 0) return;
    this.#timer = environment.timers.after(Math.min(intervalMs, SCRUB_CHECK_INTERVAL_MS), () => {
      // A start that lies far in the future was recorded by a wrong clock.
      const isDue = Math.abs(environment.clock.now() - this.#startedAtMs) >= intervalMs;
      this.handle({ start: isDue && !this.#status.isRunning });
      this.#schedule();
    });
  }

  async #run(store: KeyValueStore): Promise<void> {
    const { clock, logger } = this.options.environment;
    while (this.#isRequested || this.#status.isRunning) {
      if (!this.#status.isRunning) {
        this.#isRequested = false;
        this.#startedAtMs = clock.now();
        this.#position = { tables: [], nextIndex: 0 };
        this.#status = { ...this.#status, isRunning: true, verifiedBytes: 0, repairedBytes: 0, problems: [] };
        this.#save();
      }
      const problems = await this.#verify(store).catch((error: unknown) => [toBarnabasError(error).message]);
      if (this.#store === undefined) return;
      const { verifiedBytes: totalBytes } = this.#status;
      const lastVerifiedMs = Math.floor(clock.now());
      this.#status = { ...this.#status, isRunning: false, lastVerifiedMs, totalBytes, problems };
      this.#metrics.show(this.#status);
      this.#save();
      if (problems.length === 0) continue;
      logger.error('Scrub found damage in the metadata log', {
        directory: this.options.directory,
        problems,
        action: 'this controller may not start again; see docs/runbooks.md#barnabasscrubproblems',
      });
    }
  }

  async #verify(store: KeyValueStore): Promise<string[]> {
    let problems: string[] | undefined;
    for (let round = 0; round < ROUNDS && problems?.length !== 0; round++) {
      const inFiles = await this.#verifyFiles(store);
      const found = inFiles.length > 0 ? inFiles : await this.#verifyEntries(store);
      problems = problems?.filter((problem) => found.includes(problem)) ?? found;
    }
    return (problems ?? []).slice(0, MAX_SCRUB_PROBLEMS).map((problem) => `The metadata log is damaged: ${problem}`);
  }

  async #verifyFiles(store: KeyValueStore): Promise<string[]> {
    const { checkFiles, directory, environment } = this.options;
    const damaged: CheckedFile[] = [];
    for await (const file of checkFiles?.(directory, this.#position.tables) ?? []) {
      if (file.isDamaged) damaged.push(file);
      else if (file.name.endsWith('.ldb')) this.#position.tables.push(file.name);
      await this.#pace(file.bytes);
    }
    if (damaged.length > 0 && damaged.every(({ isInMemory }) => isInMemory)) {
      await store.compactRange(NO_KEYS);
      for (const { bytes } of damaged) this.#status.repairedBytes += bytes;
      environment.logger.warn('Rewrote a damaged file of the metadata log from memory', {
        directory,
        files: damaged.map(({ name }) => name),
        action: 'none; if this recurs, replace the disk',
      });
    }
    return damaged.map(({ name }) => `${name} is corrupt or missing`);
  }

  async #verifyEntries(store: KeyValueStore): Promise<string[]> {
    const problems: string[] = [];
    for await (const part of readStoredLog(store, this.#position.nextIndex)) {
      if (part.kind === 'damage') problems.push(part.index ? `entry ${part.index}: ${part.reason}` : part.reason);
      if (part.kind === 'entry' && problems.length === 0) this.#position.nextIndex = part.entry.index + 1;
      await this.#pace(bytesOf(part));
    }
    return problems;
  }

  async #pace(bytes: number): Promise<void> {
    const { directory, bytesPerSecond, environment } = this.options;
    if (this.#store === undefined) throw new BarnabasError('NOT_CONTROLLER', 'The controller has stopped');
    this.#status.verifiedBytes += bytes;
    this.#status.totalBytes = Math.max(this.#status.totalBytes, this.#status.verifiedBytes);
    this.#metrics.verified(directory, bytes);
    this.#unpacedBytes += bytes;
    if (this.#unpacedBytes < PACE_BYTES) return;
    if (environment.clock.monotonic() - this.#savedAtMs >= SAVE_INTERVAL_MS) this.#save();
    const pauseMs = (1000 * this.#unpacedBytes) / bytesPerSecond;
    this.#unpacedBytes = 0;
    await new Promise<void>((resolve) => {
      this.#pause = environment.timers.after(pauseMs, resolve);
    });
  }
}

function bytesOf(part: StoredPart): number {
  if (part.kind === 'entry') return part.entry.command.length;
  return part.kind === 'pieces' ? part.pieces.reduce((sum, { length }) => sum + length, 0) : 0;
}
