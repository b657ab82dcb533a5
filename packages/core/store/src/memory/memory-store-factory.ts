/** Memory stores by location: a set of disks that outlives the stores opened on them. */
import { createHash } from 'node:crypto';
import type { Random } from '@barnabas/common';
import { StoreError } from '../api/errors.js';
import { MemoryDisk, MemoryStore } from './memory-store.js';
import { isExtentsFile } from '../files/value-file-names.js';
import type { CompleteCopy, JournalFile, JournalFiles, OpenOptions, Disk, ValueFiles } from '../api/key-value-store.js';
import { MemoryValueFiles } from './memory-value-files.js';
import type { ChangeDisk } from './memory-value-files.js';

export class MemoryStoreFactory implements Disk {
  readonly #disks = new Map<string, MemoryDisk>();
  readonly #open = new Map<string, MemoryStore>();
  readonly #openings = new Map<string, number>();
  readonly #journals = new Map<string, Map<string, Buffer[]>>();
  #generation = 0;
  #readOnlyCopies = 0;

  async open(location: string, options: OpenOptions = {}): Promise<MemoryStore> {
    this.#checkClosed(location);
    const store = new MemoryStore(location, this.#diskToOpen(location, options.createIfMissing ?? true), () =>
      this.#open.delete(location),
    );
    this.#open.set(location, store);
    this.#openings.set(location, (this.#openings.get(location) ?? 0) + 1);
    return store;
  }

  async reserve(location: string): Promise<void> {
    if (this.#disks.has(location)) return;
    this.#disks.set(location, new MemoryDisk());
    this.#openings.delete(location);
  }

  /** Memory files have no modification times, so their contents are digested instead. */
  async fingerprintOf(location: string): Promise<string | undefined> {
    const [disk, openings] = [this.#disks.get(location), this.#openings.get(location) ?? 0];
    if (disk === undefined) return undefined;
    if (openings === 0 && disk.sizeInBytes === 0 && disk.valueFiles.size === 0) return '';
    const hash = createHash('sha256').update(`${openings}`);
    for (const { key, value } of disk.written.range({ chunkBytes: 1 })) hash.update(key).update(value);
    for (const [name, { content }] of disk.valueFiles) hash.update(name).update(content);
    return hash.digest('base64url');
  }

  async openReadOnly(location: string): Promise<MemoryStore> {
    const at = `${location}#picture-${this.#readOnlyCopies++}`;
    this.#disks.set(at, this.#diskToOpen(location, false).copy());
    return new MemoryStore(at, this.#diskToOpen(at, false), () => this.#disks.delete(at));
  }

  async destroy(location: string): Promise<void> {
    this.#checkClosed(location);
    this.#disks.delete(location);
  }

  async list(directory: string): Promise<string[]> {
    const prefix = `${directory}/`;
    const inside = this.locations().filter((location) => location.startsWith(prefix));
    return inside.map((location) => location.slice(prefix.length)).sort();
  }

  async rename(from: string, to: string): Promise<void> {
    this.#checkClosed(from);
    const disk = this.#diskToOpen(from, false);
    if (this.#disks.has(to)) throw new StoreError('io', `${to} already exists`, to);
    this.#disks.set(to, disk);
    this.#disks.delete(from);
  }

  async copy(from: string, to: string, _signal?: AbortSignal, complete?: CompleteCopy): Promise<number> {
    const disk = this.#diskToOpen(from, false);
    const copy = disk.copy();
    this.#disks.set(to, copy);
    const extents = [...copy.valueFiles.keys()].filter(isExtentsFile);
    for (const name of extents) copy.valueFiles.delete(name);
    if (extents.length > 0) for (const name of copy.valueFiles.keys()) await complete?.(name);
    return disk.sizeInBytes;
  }

  async sizeOf(location: string): Promise<number> {
    return this.#disks.get(location)?.sizeInBytes ?? 0;
  }

  /** Memory stores have no disk. */
  async diskOf(): Promise<undefined> {
    return undefined;
  }

  diskNow(): undefined {
    return undefined;
  }

  openFilesLimit(): undefined {
    return undefined;
  }

  /** A database in memory always opens, so there is nothing to repair. */
  async salvage(): Promise<void> {}

  journalFiles(directory: string): JournalFiles {
    const files = this.#journals.get(directory) ?? new Map<string, Buffer[]>();
    this.#journals.set(directory, files);
    const generation = this.#generation;
    return new MemoryJournalFiles(files, () => this.#generation === generation);
  }

  valueFiles(location: string): ValueFiles {
    const generation = this.#generation;
    const change: ChangeDisk = async (apply) => {
      if (this.#generation !== generation)
        throw new StoreError('closed', 'the simulated machine has crashed', location);
      const store = this.#open.get(location);
      return store === undefined ? apply() : store.changeFile(apply);
    };
    return new MemoryValueFiles(location, () => this.#disks.get(location)?.valueFiles, change);
  }

  async stampOf(location: string): Promise<string | undefined> {
    return this.#openings.get(location)?.toString();
  }

  /** The disk at a location, if a store was ever opened there. */
  disk(location: string): MemoryDisk | undefined {
    return this.#disks.get(location);
  }

  /** The open store at a location. */
  store(location: string): MemoryStore | undefined {
    return this.#open.get(location);
  }

  locations(): string[] {
    return [...this.#disks.keys()];
  }

  /** Simulates a machine crash for all stores. */
  crash(random?: Random, options: { readonly holes?: boolean } = {}): void {
    this.#generation++;
    for (const [location, disk] of this.#disks) {
      const store = this.#open.get(location);
      if (store === undefined) disk.crash(random, options);
      else store.crash(random, options);
    }
  }

  /** A copy of everything that is written at this moment, as a volume snapshot takes it. */
  snapshot(): MemoryStoreFactory {
    const copy = new MemoryStoreFactory();
    copy.restore(this);
    return copy;
  }

  /** Replaces everything by the content of a snapshot. No store may be open. */
  restore(snapshot: MemoryStoreFactory): void {
    for (const map of [this.#disks, this.#openings, this.#journals]) map.clear();
    for (const [location, disk] of snapshot.#disks) this.#disks.set(location, disk.copy());
    for (const [location, count] of snapshot.#openings) this.#openings.set(location, count);
    for (const [directory, files] of snapshot.#journals) {
      this.#journals.set(directory, new Map([...files].map(([name, parts]) => [name, [...parts]])));
    }
  }

  #checkClosed(location: string): void {
    if (this.#open.has(location)) {
      throw new StoreError('locked', `${location} is in use: close it first`, location);
    }
  }

  #diskToOpen(location: string, createIfMissing: boolean): MemoryDisk {
    const known = this.#disks.get(location);
    if (known !== undefined) return known;
    if (!createIfMissing) throw new StoreError('not-found', `no store exists at ${location}`, location);
    const created = new MemoryDisk();
    this.#disks.set(location, created);
    return created;
  }
}

/** Appends are durable immediately, and fail once the machine has crashed. */
class MemoryJournalFiles implements JournalFiles {
  constructor(
    private readonly files: Map<string, Buffer[]>,
    private readonly isAlive: () => boolean,
  ) {}

  async list(): Promise<readonly string[]> {
    return [...this.files.keys()].sort();
  }

  async read(name: string): Promise<Buffer> {
    return Buffer.concat(this.files.get(name) ?? []);
  }

  async create(name: string): Promise<JournalFile> {
    this.#checkAlive();
    const parts: Buffer[] = [];
    this.files.set(name, parts);
    const append = async (bytes: Buffer): Promise<void> => {
      this.#checkAlive();
      parts.push(Buffer.from(bytes));
    };
    return { append, close: async () => undefined };
  }

  async remove(name: string): Promise<void> {
    this.#checkAlive();
    this.files.delete(name);
  }

  async setAside(): Promise<undefined> {}

  async nextTurn(): Promise<void> {}

  #checkAlive(): void {
    if (!this.isAlive()) throw new StoreError('closed', 'the simulated machine has crashed', '');
  }
}
