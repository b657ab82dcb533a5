/**
 * The disk of a simulated machine: memory stores whose calls can be slow, stall or fail, and which lose unsynced data
 * on a power loss. The disk survives process restarts.
 *
 * Decides whether and when a call completes. The store's semantics are implemented in @barnabas/store.
 */
import { MemoryStoreFactory } from '@barnabas/store';
import type { DiskSpace } from '@barnabas/store';
import { diskError } from './disk-errors.js';
import type { Rng } from '../kernel/rng.js';
import type { Scheduler } from '../kernel/scheduler.js';

/** The ways in which an injected write failure can occur. */
export type WriteFailure =
  /** Nothing of it reaches the disk. */
  | 'refused'
  /** The write is applied but reports failure, so the caller cannot know whether it is on disk. */
  | 'unsynced';

export interface DiskLatency {
  readonly maxReadMs: number;
  readonly maxWriteMs: number;
  readonly maxSyncMs: number;
}

interface UnfinishedWrite {
  readonly bytes: Buffer;
  readonly position: number;
  readonly leave: (left: Buffer) => Promise<void>;
}

const SECTOR_BYTES = 512;
const AMPLE_BYTES = 2 ** 40;

export class SimulatedDisk {
  readonly files = new MemoryStoreFactory();
  /** The ends of journal files that are readable but not on disk, by path. */
  readonly cachedJournalTails = new Map<string, Buffer>();
  #stalledUntilMs = 0;
  #fullUntilMs = 0;
  #slowUntilMs = 0;
  #slowness = 1;
  #outOfFilesUntilMs = 0;
  #failures: WriteFailure[] = [];
  readonly #unfinished = new Set<UnfinishedWrite>();
  #failingSyncs = 0;
  #failingReads = 0;
  /** Whether pages whose sync has failed may leave the page cache before their database is reopened. */
  evictsPages = false;
  /** Whether the disk has ever been replaced by an older copy. */
  wasRestored = false;
  /** If undefined, the disk is unlimited, and does not report its free space. */
  capacityBytes: number | undefined;
  /** The part of the capacity that other programs use. */
  otherBytes = 0;

  constructor(
    private readonly scheduler: Scheduler,
    private readonly rng: Rng,
    private readonly latency: DiskLatency,
  ) {}

  /** Blocks new writes and syncs for `ms`. */
  stall(ms: number): void {
    this.#stalledUntilMs = this.scheduler.elapsedMs + ms;
  }

  /** Multiplies all latencies by `slowness` for `ms`. */
  slow(slowness: number, ms: number): void {
    this.#slowness = slowness;
    this.#slowUntilMs = this.scheduler.elapsedMs + ms;
  }

  /** Makes the disk full for `ms`. */
  fill(ms: number): void {
    this.#fullUntilMs = this.scheduler.elapsedMs + ms;
  }

  get isFull(): boolean {
    return this.scheduler.elapsedMs < this.#fullUntilMs || this.space?.usableBytes === 0;
  }

  /** Counts databases and value files, but not the journal, which limits itself to a fortieth of the disk. */
  get space(): DiskSpace | undefined {
    const { capacityBytes: totalBytes, files } = this;
    if (totalBytes === undefined) return undefined;
    const usedBytes = files
      .locations()
      .reduce((sum, one) => sum + (files.disk(one)?.sizeInBytes ?? 0), this.otherBytes);
    return { totalBytes, usableBytes: Math.max(0, totalBytes - usedBytes) };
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

  /** Makes opening any file or directory fail for `ms`. */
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
    return this.evictsPages && this.rng.chance(0.5);
  }

  /** Ends all faults, and enlarges a small disk. */
  heal(): void {
    if (this.capacityBytes !== undefined) this.capacityBytes = AMPLE_BYTES;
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
    return this.#drawDurationMs(this.latency.maxReadMs);
  }

  writeMs(): number {
    return this.#stallMs() + this.#drawDurationMs(this.latency.maxWriteMs);
  }

  syncMs(): number {
    return this.#stallMs() + this.#drawDurationMs(this.latency.maxSyncMs);
  }

  /** Picks how much of a write has reached the disk. */
  partOf(bytes: number): number {
    return this.rng.between(0, bytes);
  }

  /**
   * Registers the unwritten part of an append until the returned function is called. If power is lost first, `leave`
   * gets what the file holds in its place.
   */
  beginWrite(bytes: Buffer, position: number, leave: (left: Buffer) => Promise<void>): () => void {
    const write = { bytes, position, leave };
    this.#unfinished.add(write);
    return () => void this.#unfinished.delete(write);
  }

  /** Simulates a power loss. A prefix of each store's unsynced writes survives or, with `holes`, any subset. */
  losePower(holes: boolean): void {
    for (const write of this.#unfinished) void write.leave(this.#remainsOf(write, holes));
    this.#unfinished.clear();
    this.cachedJournalTails.clear();
    this.files.crash(this.rng, { holes });
  }

  /** Simulates a process crash. The operating system keeps all written data, synced or not. */
  async loseProcess(): Promise<void> {
    this.#unfinished.clear();
    for (const location of this.files.locations()) await this.files.store(location)?.close();
  }

  /** The file's new length with zeros, or with `holes` any of the sectors. Only a whole sector can be skipped. */
  #remainsOf({ bytes, position }: UnfinishedWrite, holes: boolean): Buffer {
    if (!holes) return Buffer.alloc(this.rng.between(0, bytes.length + SECTOR_BYTES));
    const left = Buffer.from(bytes);
    for (
      let index = (SECTOR_BYTES - (position % SECTOR_BYTES)) % SECTOR_BYTES;
      index < left.length;
      index += SECTOR_BYTES
    ) {
      if (this.rng.chance(0.5)) left.fill(0, index, Math.min(left.length, index + SECTOR_BYTES));
    }
    return left;
  }

  #drawDurationMs(maxMs: number): number {
    const slowness = this.scheduler.elapsedMs < this.#slowUntilMs ? this.#slowness : 1;
    return slowness * this.rng.between(0, maxMs);
  }

  #stallMs(): number {
    return Math.max(0, this.#stalledUntilMs - this.scheduler.elapsedMs);
  }
}
