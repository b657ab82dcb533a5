/**
 * The disk of a simulated machine: memory stores whose calls can be slow, stall or fail, and which lose unsynced data
 * on a power loss. The disk survives process restarts.
 *
 * Decides whether and when a call completes. The store's semantics are implemented in @barnabas/store.
 */
import { MemoryStoreFactory } from '@barnabas/store';
import { diskError } from './disk-errors.js';
import type { Dice } from '../kernel/dice.js';
import type { Scheduler } from '../kernel/scheduler.js';

/** How a write that was told to fail does so. */
export type WriteFailure =
  /** Nothing of it reaches the disk. */
  | 'refused'
  /** The write is applied, but fails all the same: the caller cannot know whether it is on disk. */
  | 'unsynced';

export interface DiskLatency {
  readonly maxReadMs: number;
  readonly maxWriteMs: number;
  readonly maxSyncMs: number;
}

export class SimulatedDisk {
  readonly files = new MemoryStoreFactory();
  #stalledUntilMs = 0;
  #fullUntilMs = 0;
  #slowUntilMs = 0;
  #slowness = 1;
  #outOfFilesUntilMs = 0;
  #failures: WriteFailure[] = [];
  #failingSyncs = 0;
  #failingReads = 0;
  /** Whether pages whose sync has failed may leave the page cache before their database is reopened. */
  evictsPages = false;
  /** It has been replaced by an older copy at some time. */
  wasRestored = false;

  constructor(
    private readonly scheduler: Scheduler,
    private readonly dice: Dice,
    private readonly latency: DiskLatency,
  ) {}

  /** Until then, no write and no sync that is begun now completes. */
  stall(ms: number): void {
    this.#stalledUntilMs = this.scheduler.elapsedMs + ms;
  }

  /** Until then, everything takes so many times as long. */
  slow(slowness: number, ms: number): void {
    this.#slowness = slowness;
    this.#slowUntilMs = this.scheduler.elapsedMs + ms;
  }

  /** Until then, nothing can be written. */
  fill(ms: number): void {
    this.#fullUntilMs = this.scheduler.elapsedMs + ms;
  }

  get isFull(): boolean {
    return this.scheduler.elapsedMs < this.#fullUntilMs;
  }

  failNextWrite(failure: WriteFailure): void {
    this.#failures.push(failure);
  }

  /** As on Linux, the data that the sync should have written is dropped, and the sync after it succeeds. */
  failNextSync(): void {
    this.#failingSyncs++;
  }

  failNextReads(count: number): void {
    this.#failingReads += count;
  }

  /** Until then, no file or directory can be opened. */
  exhaustFiles(ms: number): void {
    this.#outOfFilesUntilMs = this.scheduler.elapsedMs + ms;
  }

  /** Call it where a real call needs a file descriptor. */
  openFile(location: string): void {
    if (this.scheduler.elapsedMs < this.#outOfFilesUntilMs) throw diskError('files', location);
  }

  /** Call it for each read. */
  read(location: string): void {
    if (this.#failingReads === 0) return;
    this.#failingReads--;
    throw diskError('read', location);
  }

  /** Call it for each sync. */
  isSyncFailing(): boolean {
    if (this.#failingSyncs === 0) return false;
    this.#failingSyncs--;
    return true;
  }

  isEvicted(): boolean {
    return this.evictsPages && this.dice.chance(0.5);
  }

  /** No more faults. */
  heal(): void {
    this.#stalledUntilMs = 0;
    this.#slowUntilMs = 0;
    this.#fullUntilMs = 0;
    this.#outOfFilesUntilMs = 0;
    this.#failures = [];
    this.#failingSyncs = 0;
    this.#failingReads = 0;
  }

  nextFailure(): WriteFailure | undefined {
    return this.#failures.shift();
  }

  readMs(): number {
    return this.#took(this.latency.maxReadMs);
  }

  writeMs(): number {
    return this.#stallMs() + this.#took(this.latency.maxWriteMs);
  }

  syncMs(): number {
    return this.#stallMs() + this.#took(this.latency.maxSyncMs);
  }

  /** How much of a write has reached the disk at some moment. */
  partOf(bytes: number): number {
    return this.dice.between(0, bytes);
  }

  /** The machine dies. A prefix of the unsynced writes of each store survives, or with `holes` any of them. */
  losePower(holes: boolean): void {
    this.files.crash(this.dice, { holes });
  }

  /** A process dies: what it has written stays with the operating system, synced or not. */
  async loseProcess(): Promise<void> {
    for (const location of this.files.locations()) await this.files.store(location)?.close();
  }

  #took(maxMs: number): number {
    const slowness = this.scheduler.elapsedMs < this.#slowUntilMs ? this.#slowness : 1;
    return slowness * this.dice.between(0, maxMs);
  }

  #stallMs(): number {
    return Math.max(0, this.#stalledUntilMs - this.scheduler.elapsedMs);
  }
}
