/**
 * The stores of a directory and the journal that they share. Owns when pending puts are flushed and when the journal's
 * files are removed. Puts that a crash left in the journal are replayed when their store is opened.
 *
 * A database is flushed when it has 1 MiB pending (journaled-store.ts), once for each half of the journal that is
 * written (flush-schedule.ts), and otherwise by maintain(), the longest waiting first. If that does not keep the journal
 * below three quarters of its size, all databases with puts in its oldest file are flushed. The memory budget can also
 * ask for flushes.
 */
import { ShrinkableMemory } from '@barnabas/common';
import type { MemoryBudget, Permit } from '@barnabas/common';
import { StoreError } from '../../api/errors.js';
import type { KeyValueStore, OpenOptions, SalvageOptions } from '../../api/key-value-store.js';
import { FlushSchedule } from './flush-schedule.js';
import type { FoundFile } from './journal-content.js';
import type { JournalLedger } from './journal-ledger.js';
import { Journal } from './journal.js';
import type { JournalEvents, JournalParts } from './journal.js';
import { JournaledStore } from './journaled-store.js';
import type { JournaledStoreParts, NewSeal, Seal } from './journaled-store.js';
import { ChunkPool } from './pending-puts.js';
import { StoreLayer } from '../store-layer.js';
import { SharedFiles } from '../3-value-files/shared-files.js';
import type { SharedFilesOwner } from '../3-value-files/shared-files.js';
import type { ValueFileStores } from '../3-value-files/value-file-stores.js';
import { DatabasePool } from './database-pool.js';
import type { DatabasePoolOptions } from './database-pool.js';

export interface JournalOptions {
  /** The approximate size limit of the journal, on disk and in memory, for up to 512 stores. 0 disables it. */
  readonly maxBytes: number;
  /** With more stores the limit grows in proportion, threefold at most, and up to this size. Defaults to `maxBytes`. */
  readonly maxGrownBytes?: number;
  /** Appends up to this size always go to the journal. */
  readonly maxPutBytes: number;
  /** Larger appends go to the journal while at least this many stores receive such appends. */
  readonly minAppends: number;
}

export interface JournalEnvironment {
  readonly pool: Omit<DatabasePoolOptions, 'factory' | 'onClosed' | 'memory'>;
  /** See OpenOptions. */
  readonly onSetAside: (path: string) => void;
  /** False while the cluster may be rolled back to a release that does not replay the journal. */
  readonly isAllowed: () => boolean;
  /** False while the cluster may be rolled back to a release that needs a database in every store. */
  readonly maySeal: () => boolean;
  readonly sharedFiles: Omit<SharedFilesOwner, 'onChanged'>;
  /** The files of this database may have changed, so its last seal is outdated. */
  readonly onChanged: (location: string) => void;
  /** Lets the owner resume and flush a closed store whose puts would otherwise be replayed. Must not reject. */
  readonly beforeReplay: (location: string) => Promise<void>;
  /** Rejects if the journal must keep the puts of a closed store, because a replay would create the store anew. */
  readonly checkReplay?: (location: string) => Promise<void>;
  readonly memory: MemoryBudget;
  /** Pending puts could not be written to this database. The journal keeps them. */
  readonly onFlushFailed: (location: string, error: unknown) => void;
  /** A file of the journal could not be written or removed. No acknowledged put is lost. */
  readonly onJournalFailed: (error: unknown) => void;
}

const FILES = 8;
/** The shares of the journal's size: written between two flushes of a database, and filled before flushes are forced. */
const [FLUSH_INTERVAL_SHARE, FORCED_FLUSH_SHARE] = [1 / 2, 3 / 4];
/** The share that the puts of failing databases may take when they are copied forward. */
const MAX_FAILING_SHARE = 1 / 4;
/**
 * Concurrent flushes delay the journal's own syncs, so there are few at first. But each flush takes several turns of
 * the event loop, and on a busy broker few would not keep up. Their number therefore rises with the backlog.
 */
const [MIN_CONCURRENT_FLUSHES, MAX_CONCURRENT_FLUSHES] = [4, 32];
/** Limits the work of one maintain() on a broker with thousands of slow partitions. */
const FLUSHES_PER_MAINTENANCE = 100;
/** maintain() ends the current file at this size if nothing is pending, and after this many calls in any case. */
const IDLE_FILE_BYTES = 1024 * 1024;
const MAINTENANCE_RUNS_PER_FILE = 12;

export class JournaledStores extends StoreLayer<ValueFileStores> {
  readonly journal: Journal;
  readonly pool: DatabasePool;
  readonly shared: SharedFiles;
  readonly #databases = new Map<string, JournaledStore>();
  readonly #open = new Set<JournaledStore>();
  /** Databases whose last background flush failed. */
  readonly #failing = new Set<JournaledStore>();
  /** Databases that the schedule has made due, and how many of them are being flushed. */
  readonly #due = new Set<JournaledStore>();
  readonly #flushingDue = new Set<Promise<void>>();
  readonly #parts: JournaledStoreParts;
  readonly #policy: JournalPolicy;
  readonly #ledger: JournalLedger;
  readonly #memory: ShrinkableMemory;
  #maintenance: Promise<void> | undefined;
  #releasing: Promise<void> | undefined;
  #maintenanceRunsOfFile = 0;
  /** Since the last maintain(), which adds only as many as they fall short of its share. */
  #scheduledFlushes = 0;

  constructor(
    factory: ValueFileStores,
    private readonly directory: string,
    found: JournalParts,
    options: JournalOptions,
    private readonly environment: JournalEnvironment,
  ) {
    super(factory);
    this.#ledger = found.ledger;
    this.#memory = new ShrinkableMemory(environment.memory, 'journal', (bytes) => this.#shrink(bytes));
    const { sharedFiles, onChanged } = environment;
    const pinned = found.content.files.flatMap(({ sharedFile }) => sharedFile ?? []);
    this.shared = new SharedFiles(factory.sparse, directory, pinned, { ...sharedFiles, onChanged });
    const events: JournalEvents = {
      onWritten: (weight) => {
        // A nearly empty journal needs no flushes, least of all just after a start.
        if (this.journal.bytes < this.#maxBytes / FILES) return;
        this.#parts.schedule.advance(weight / (this.#maxBytes * FLUSH_INTERVAL_SHARE || 1), (due) =>
          this.#due.add(due),
        );
        this.#flushDue();
      },
      onFileEnded: () => {
        this.#maintenanceRunsOfFile = 0;
        void this.#release();
      },
      onUnpinned: (id) => this.shared.unpin(id),
      onWriteFailed: environment.onJournalFailed,
    };
    const fileBytes = (): number => Math.ceil(this.#maxBytes / FILES);
    this.journal = new Journal(found, fileBytes, events);
    this.#policy = new JournalPolicy(options);
    const open = (location: string, openOptions?: OpenOptions): Promise<KeyValueStore> => {
      const database = this.#databaseAt(location);
      const { needsReplay, pending, createIfMissing } = database;
      database.openedOrClosed();
      const isBehind = needsReplay && pending.length > 0;
      return factory.open(location, { ...openOptions, createIfMissing, isBehind, onSetAside: environment.onSetAside });
    };
    const onClosed = (location: string): void => this.#databaseAt(location).openedOrClosed();
    this.pool = new DatabasePool({ ...environment.pool, memory: environment.memory, factory: { open }, onClosed });
    this.#parts = {
      journal: this.journal,
      pool: this.pool,
      factory,
      chunks: new ChunkPool(this.#memory),
      dirty: new Set(),
      inUse: this.#open,
      isJournaled: ({ name }, bytes) =>
        environment.isAllowed() && this.#policy.takes(name, bytes, this.journal.bytes >= this.#maxBytes),
      flushSoon: (database) => void this.#flush(database),
      schedule: new FlushSchedule(),
      isEnabled: found.isEnabled,
      maySeal: () => found.isEnabled && environment.maySeal(),
      onChanged: environment.onChanged,
    };
    for (const [name, puts] of found.content.puts) {
      const database = this.#databaseAt(`${directory}/${name}`);
      database.needsReplay = true;
      database.backlog.recover(puts);
    }
  }

  override open(location: string, { createIfMissing = true }: OpenOptions = {}): Promise<KeyValueStore> {
    return this.#whileClosed(location, async (database) => {
      await database.open(createIfMissing);
      this.#failing.delete(database);
      return database;
    });
  }

  /**
   * Call it before open(). If it returns true, the store opens without its database, which is opened or created only
   * when it is needed.
   */
  resume(location: string, known: Seal | undefined): Promise<boolean> {
    const database = this.#databaseAt(location);
    return database.enqueue(async () => !this.#open.has(database) && database.resume(known));
  }

  /** Calls `capture` with a seal of the store, if one can be taken now. */
  seal<T>(location: string, capture: (seal: NewSeal) => T): Promise<T | undefined> {
    const database = this.#databaseAt(location);
    return database.enqueue(() => database.seal(capture));
  }

  /** The names of the stores that have puts in the journal only. */
  pendingStores(): readonly string[] {
    return [...this.#parts.dirty].map(({ name }) => name);
  }

  /** The first and last key of a store's puts that are in the journal only. Empty if there are none. */
  pendingKeyBounds(location: string): readonly Uint8Array[] {
    const pending = this.#databases.get(this.#nameOf(location))?.pending;
    if (pending === undefined || pending.length === 0) return [];
    return [0, pending.length - 1].flatMap((index) => pending.slice(index, 1, 1).puts.map(({ key }) => key));
  }

  /** Drops the pending puts of a closed store that is about to be deleted. */
  discard(location: string): Promise<void> {
    return this.#whileClosed(location, (database) => database.discard());
  }

  override destroy(location: string, permit: Permit): Promise<void> {
    return this.#whileClosed(location, async (database) => {
      await database.discard();
      await this.below.destroy(location, permit);
    });
  }

  override salvage(location: string, options: SalvageOptions): Promise<void> {
    return this.#whileClosed(location, async (database) => {
      database.forgetFiles();
      await this.below.salvage(location, options);
    });
  }

  override rename(from: string, to: string): Promise<void> {
    return this.#whileClosed(from, async (database) => {
      await this.#flushNow(database);
      await database.discard();
      await this.below.rename(from, to);
    });
  }

  override async copy(from: string, to: string, signal?: AbortSignal): Promise<number> {
    const database = this.#databaseAt(from);
    await database.enqueue(() => this.#flushNow(database));
    return this.below.copy(from, to, signal);
  }

  override async sizeOf(location: string): Promise<number> {
    return (await this.below.sizeOf(location)) + (this.#databases.get(this.#nameOf(location))?.pending.bytes ?? 0);
  }

  /** Call it every few seconds. It never rejects: failures are reported, and the next call tries again. */
  maintain(): Promise<void> {
    // It may take long, and must not delay the next flushes.
    void this.shared.maintain();
    this.#maintenance ??= this.#maintain().finally(() => {
      this.#maintenance = undefined;
    });
    return this.#maintenance;
  }

  /** Call it after all stores are closed. No journal remains, unless a database cannot take its pending puts. */
  async close(): Promise<void> {
    this.#memory.close();
    await Promise.all([this.#maintenance, this.shared.close()]);
    this.#due.clear();
    await this.#flushAll([...this.#parts.dirty], () => MAX_CONCURRENT_FLUSHES);
    await this.#releasing;
    await this.journal.close();
    this.#due.clear();
    await Promise.all(this.#flushingDue);
    await this.#releasing;
    await this.#release();
    await this.pool.closeAll();
  }

  /** Whether stores may be sealed and resumed. */
  get maySeal(): boolean {
    return this.#parts.maySeal();
  }

  get #maxBytes(): number {
    return this.#policy.maxBytesFor(Math.max(this.#open.size, this.#parts.dirty.size));
  }

  async #maintain(): Promise<void> {
    const { dirty, chunks } = this.#parts;
    chunks.trim();
    const count = Math.max(0, FLUSHES_PER_MAINTENANCE - this.#scheduledFlushes);
    this.#scheduledFlushes = 0;
    await this.#flushAll([...dirty].slice(0, count), () => 1);
    const { currentBytes } = this.journal;
    const isOld = currentBytes > 0 && ++this.#maintenanceRunsOfFile >= MAINTENANCE_RUNS_PER_FILE;
    // The journal reports its own failure.
    if (isOld || (dirty.size === 0 && currentBytes >= IDLE_FILE_BYTES))
      await this.journal.endFile().catch(() => undefined);
    await this.#release();
    await this.#updateLedger();
    for (const [name, database] of this.#databases) if (database.isForgettable) this.#databases.delete(name);
  }

  #updateLedger(): Promise<void> {
    const hasPendingPuts = (name: string): boolean => (this.#databases.get(name)?.pending.length ?? 0) > 0;
    return this.#ledger.update(hasPendingPuts).catch(this.environment.onJournalFailed);
  }

  #release(): Promise<void> {
    this.#releasing ??= this.#removeFiles()
      .catch(this.environment.onJournalFailed)
      .finally(() => {
        this.#releasing = undefined;
      });
    return this.#releasing;
  }

  async #removeFiles(): Promise<void> {
    const { journal } = this;
    for (let file = journal.oldest; file !== undefined; file = journal.oldest) {
      if (this.#retaining(file).length > 0) {
        if (journal.bytes < this.#maxBytes * FORCED_FLUSH_SHARE) return;
        await this.#flushAll(this.#retaining(file), () => this.#concurrentFlushes);
        const failing = [...this.#parts.dirty].filter((database) => this.#failing.has(database));
        if (failing.reduce((sum, { backlog }) => sum + backlog.weight, 0) > this.#maxBytes * MAX_FAILING_SHARE) return;
        for (const database of this.#retaining(file)) await database.enqueue(() => database.backlog.carryForward());
      }
      await journal.removeOldest();
    }
  }

  /** The databases that still need puts in this file. */
  #retaining({ stores, lastSequence }: FoundFile): JournaledStore[] {
    return [...stores].flatMap((name) => {
      const database = this.#databases.get(name);
      return database !== undefined && database.pending.length > 0 && database.backlog.settledBelow <= lastSequence
        ? [database]
        : [];
    });
  }

  /** Flushes the databases that have waited longest. Their chunks are then reused, or freed by the next call. */
  #shrink(bytes: number): void {
    let missingBytes = bytes - this.#parts.chunks.shrink(bytes);
    if (this.#due.size > 0) return;
    for (const database of this.#parts.dirty) {
      if (missingBytes <= 0) break;
      if (this.#failing.has(database)) continue;
      missingBytes -= database.pending.bytes;
      if (database.isIdle) this.#due.add(database);
    }
    this.#flushDue();
  }

  #flushDue(): void {
    for (const database of this.#due) {
      if (this.#flushingDue.size >= this.#concurrentFlushes) return;
      this.#due.delete(database);
      if (database.pending.length === 0 || this.#failing.has(database)) continue;
      const flush: Promise<void> = this.#flush(database).then(() => {
        this.#flushingDue.delete(flush);
        this.#flushDue();
      });
      this.#flushingDue.add(flush);
      this.#scheduledFlushes++;
    }
  }

  /** The minimum while flushes keep to their schedule, and the maximum when they lag or the journal is nearly full. */
  get #concurrentFlushes(): number {
    // An eighth of the databases is due for each sixteenth of the journal that is written.
    const backlog = (8 * this.#due.size) / Math.max(1, this.#parts.dirty.size);
    const urgency = Math.min(1, Math.max(backlog, (8 * this.journal.bytes) / Math.max(1, this.#maxBytes) - 6));
    return MIN_CONCURRENT_FLUSHES + urgency * (MAX_CONCURRENT_FLUSHES - MIN_CONCURRENT_FLUSHES);
  }

  async #flushAll(databases: readonly JournaledStore[], concurrency: () => number): Promise<void> {
    const running = new Set<Promise<unknown>>();
    for (const database of databases) {
      while (running.size >= concurrency()) await Promise.race(running);
      const flush: Promise<unknown> = this.#flush(database).then(() => running.delete(flush));
      running.add(flush);
    }
    await Promise.all(running);
  }

  /** Never rejects. A database that keeps failing is reported once, and goes to the end of the line. */
  async #flush(database: JournaledStore): Promise<void> {
    try {
      const isRecovered = database.needsReplay && database.failure === undefined && !this.#open.has(database);
      if (isRecovered) await this.environment.checkReplay?.(database.location);
      if (isRecovered && !this.#failing.has(database)) await this.environment.beforeReplay(database.location);
      await database.enqueue(() => this.#flushNow(database));
      this.#failing.delete(database);
    } catch (error) {
      if (this.#parts.dirty.delete(database)) this.#parts.dirty.add(database);
      if (!this.#failing.has(database)) this.environment.onFlushFailed(database.location, error);
      this.#failing.add(database);
    }
  }

  async #flushNow(database: JournaledStore): Promise<void> {
    if (database.pending.length === 0) return;
    if (this.#open.has(database)) return database.flush();
    const flushing = database.needsReplay ? database.replay() : database.flush();
    await flushing.finally(() => this.pool.close(database.location));
  }

  #whileClosed<T>(location: string, job: (database: JournaledStore) => Promise<T>): Promise<T> {
    const database = this.#databaseAt(location);
    return database.enqueue(async () => {
      if (this.#open.has(database)) throw new StoreError('locked', `${location} is in use: close it first`, location);
      const result = await job(database);
      if (database.pending.length === 0) this.#failing.delete(database);
      return result;
    });
  }

  #databaseAt(location: string): JournaledStore {
    const name = this.#nameOf(location);
    let database = this.#databases.get(name);
    if (database === undefined) {
      database = new JournaledStore(name, location, this.#parts);
      this.#databases.set(name, database);
    }
    return database;
  }

  #nameOf(location: string): string {
    return location.slice(this.directory.length + 1);
  }
}

/** At this size a sync of its own costs less than a second write. */
const DIRECT_BYTES = 256 * 1024;
/** Each flush costs a sync. A limit that grows with the stores keeps the flushes as large, and so as rare. */
const STORES_PER_LIMIT = 512;
/** Bounds the memory of pending puts and of a recovery. */
const MAX_GROWTH = 3;
/** How many of the latest large appends are considered. */
const WINDOW = 16;

/**
 * Decides whether a synced append goes to the journal or directly to its store. The journal saves a sync per store but
 * writes the data twice, so it takes all small appends, and large ones only while many stores receive them. Pure.
 */
export class JournalPolicy {
  /** The stores of the latest large appends, oldest first, and how often each occurs. */
  readonly #recent: string[] = [];
  readonly #counts = new Map<string, number>();

  constructor(private readonly options: JournalOptions) {}

  /** The size limit while this many stores use the journal. */
  maxBytesFor(stores: number): number {
    const { maxBytes, maxGrownBytes = maxBytes } = this.options;
    return Math.max(maxBytes, Math.min(maxGrownBytes, maxBytes * Math.min(MAX_GROWTH, stores / STORES_PER_LIMIT)));
  }

  /** A full journal takes nothing. Appends then wait for their stores, which slows producers down. */
  takes(store: string, appendBytes: number, isFull: boolean): boolean {
    const { maxPutBytes, minAppends } = this.options;
    if (isFull || appendBytes >= DIRECT_BYTES) return false;
    if (appendBytes <= maxPutBytes) return true;
    this.#recent.push(store);
    this.#count(store, 1);
    if (this.#recent.length > WINDOW) this.#count(this.#recent.shift() ?? store, -1);
    return this.#counts.size >= minAppends;
  }

  #count(store: string, change: number): void {
    const count = (this.#counts.get(store) ?? 0) + change;
    if (count === 0) this.#counts.delete(store);
    else this.#counts.set(store, count);
  }
}
