/**
 * One database behind the journal, open or not. Owns its pending puts and their way into the database.
 *
 * Invariants:
 *   JS1  an acknowledged append is synced in the journal or in the database;
 *   JS2  a replay restores no key that was changed or deleted later: before such a change, the pending puts are flushed
 *        and a settled record cancels them in the journal;
 *   JS3  pending keys are above all keys of the database, except while a replay is due;
 *   JS4  a failed write or sync is final: the database is reopened, and gets all pending puts again, before the journal
 *        releases any of them.
 */
import { sizeOf } from '../../operations.js';
import type { Entry, KeyValueStore, StoreOperation, WriteOptions } from '../../types.js';
import type { FlushSchedule } from './flush-schedule.js';
import type { FoundPuts } from './journal-content.js';
import type { Put } from './journal-records.js';
import { MIN_PUT_WEIGHT } from './journal.js';
import type { Journal, StoreName } from './journal.js';
import { PendingPuts } from './pending-puts.js';
import type { ChunkPool } from './pending-puts.js';
import { StoredKeys } from './stored-keys.js';
import type { ValueFileStores } from '../3-value-files/value-file-stores.js';
import type { DatabasePool } from './database-pool.js';

export interface WriteBackParts {
  readonly journal: Journal;
  readonly pool: DatabasePool;
  readonly factory: ValueFileStores;
  readonly chunks: ChunkPool;
  /** The databases that have pending puts, in the order in which they got the first. */
  readonly dirty: Set<WriteBackDatabase>;
  readonly schedule: FlushSchedule<WriteBackDatabase>;
  /** See JournalParts. */
  readonly isEnabled: boolean;
  /** See JournalEnvironment. */
  readonly maySeal: () => boolean;
  readonly onChanged: (location: string) => void;
}

/** The size of one write to the database. */
const SLICE_BYTES = 2 * 1024 * 1024;
/** A database that gets larger writes is opened, because its value file would soon be full. */
const MAX_CLOSED_FLUSH_BYTES = 256 * 1024;

export class WriteBackDatabase {
  readonly name: StoreName;
  readonly pending: PendingPuts;
  /** The sequence of its last puts in the journal, or -1. */
  lastSequence = -1;
  /** The journal's puts below this sequence are no longer needed. */
  settledBelow = 0;
  /** The lowest key that a replay of the journal would write. */
  lowestKey: Buffer | undefined;
  /** The database may hold any part of the pending puts, and later keys too. */
  needsReplay = false;
  /** Why a write failed. The database is unusable until replay() succeeds. */
  failure: Error | undefined;
  /** See OpenOptions. */
  createIfMissing = true;
  stored = StoredKeys.within({});
  /** The database has not been opened since resume(). */
  isResumed = false;
  /** Counts the events that may have changed the database's files. */
  changes = 0;
  #writing = 0;
  /** Counts the writes that may not be on disk, and how many of them were synced since. */
  #unsynced = 1;
  #syncedCount = 0;
  /** The lowest recovered key that may be only in the page cache. */
  #unsyncedKey: Buffer | undefined;
  /** What resume() found, until the first append needs it. */
  #unprepared: { readonly isEmpty: boolean } | undefined;
  readonly #slot: number;
  #queue: Promise<unknown> = Promise.resolve();
  #queued = 0;
  #appendingToClosed: Promise<void> | undefined;

  constructor(
    name: string,
    readonly location: string,
    private readonly parts: WriteBackParts,
  ) {
    this.name = { text: name, bytes: Buffer.from(name) };
    this.pending = new PendingPuts(parts.chunks);
    this.#slot = parts.schedule.assignSlot();
  }

  get isOpen(): boolean {
    return this.parts.pool.isOpen(this.location);
  }

  get isWriting(): boolean {
    return this.#writing > 0;
  }

  get isSynced(): boolean {
    return this.#syncedCount === this.#unsynced;
  }

  /** No flush or other job is running or waiting. */
  get isIdle(): boolean {
    return this.#queued === 0;
  }

  /** An upper bound on the size that the pending puts account for in the journal. */
  get weight(): number {
    return this.pending.bytes + this.pending.length * MIN_PUT_WEIGHT;
  }

  /** Takes the puts that a previous process left in the journal. */
  recover(found: readonly FoundPuts[]): void {
    for (const put of inKeyOrder(found.flatMap(({ puts }) => puts))) this.pending.add(put, false);
    const unsynced = found.flatMap(({ puts, mayBeUnsynced }) => (mayBeUnsynced ? puts.slice(0, 1) : []));
    const [unsyncedKey] = unsynced.map(({ key }) => key).sort(Buffer.compare);
    this.#unsyncedKey = unsyncedKey && Buffer.from(unsyncedKey);
    this.lastSequence = found.at(-1)?.sequence ?? -1;
    this.lowestKey = this.pending.firstKey;
    this.needsReplay = true;
    this.#markDirty();
  }

  /** The pool is opening the database, or has closed it. */
  openedOrClosed(): void {
    this.isResumed = false;
    this.#changed();
  }

  /** Others may change the files from now on. */
  forgetFiles(): void {
    this.stored = StoredKeys.within({});
    this.isResumed = false;
    this.changes++;
    this.#unsynced++;
  }

  /** Resolves when the journal has synced the puts. They can be read at once. */
  append(puts: readonly Put[], { beginsStretch = false, isLast = false }: WriteOptions): Promise<void> {
    const { journal } = this.parts;
    if (this.pending.length === 0) this.#markDirty();
    puts.forEach((put, index) => this.pending.add(put, beginsStretch && !isLast && index === 0));
    this.lowestKey ??= this.pending.firstKey;
    this.lastSequence = journal.nextSequence;
    return journal.put(this.name, puts);
  }

  read<T>(work: (store: KeyValueStore) => Promise<T>): Promise<T> {
    return this.failure === undefined ? this.parts.pool.use(this.location, work) : Promise.reject(this.failure);
  }

  /** Like read(), but a failure of the work is final (JS4). `operations` are the keys that it may put. */
  write(work: (store: KeyValueStore) => Promise<void>, operations: readonly StoreOperation[] = []): Promise<void> {
    this.stored.include(operations);
    return this.#change(() => this.#writeOpen(work)).finally(() => this.#unsynced++);
  }

  async sync(): Promise<void> {
    const unsynced = this.#unsynced;
    await this.#change(() => this.#writeOpen((store) => store.sync()));
    this.#syncedCount = Math.max(this.#syncedCount, unsynced);
  }

  /**
   * Syncs an append without the journal. No other append may be in flight. A closed database stays closed if the pool is
   * full, or if many are open and the append has at most `maxClosedBytes`: opening costs far more than the append.
   */
  appendDirectly(puts: readonly StoreOperation[], beginsStretch: boolean, maxClosedBytes: number): Promise<void> {
    this.stored.include([puts[0], puts.at(-1)]);
    const { pool, maySeal } = this.parts;
    const mayStayClosed =
      this.parts.isEnabled &&
      this.failure === undefined &&
      !this.isOpen &&
      (pool.isFull || (maySeal() && !pool.hasFewOpen && sizeOf(puts) <= maxClosedBytes));
    const appendOpen = (): Promise<void> =>
      this.#writeOpen((store) => store.write(puts, { sync: 'this', appends: true, beginsStretch }));
    if (!mayStayClosed) return this.#change(appendOpen);
    const appending = this.#change(async () => {
      if (this.isResumed) await this.#prepareClosedAppends();
      const closed = this.parts.factory.appendToClosed(this.location, puts, beginsStretch);
      await (closed?.catch((error: unknown) => this.#fail(error)) ?? appendOpen());
    });
    this.#appendingToClosed = appending.catch(() => undefined);
    return appending;
  }

  /** Closes the database once no call is in flight. */
  async close(): Promise<void> {
    await this.#appendingToClosed;
    await this.parts.pool.close(this.location);
  }

  /** Runs jobs one at a time. The methods below must be called from such a job. */
  enqueue<T>(job: () => Promise<T>): Promise<T> {
    this.#queued++;
    const result = this.#queue.then(job).finally(() => this.#queued--);
    this.#queue = result.catch(() => undefined);
    return result;
  }

  /** Moves the pending puts to the database and syncs them there. */
  async flush(): Promise<void> {
    if (this.failure !== undefined) throw this.failure;
    if (this.pending.length === 0) return;
    const below = this.parts.journal.nextSequence;
    for (let left = this.pending.length; left > 0; ) {
      const { puts, beginsStretch } = this.pending.slice(0, left, SLICE_BYTES);
      await this.appendDirectly(puts, beginsStretch, MAX_CLOSED_FLUSH_BYTES);
      this.pending.drop(puts.length);
      left -= puts.length;
    }
    await this.#settled(below);
  }

  /** Reopens the database and writes all pending puts to it. Nothing else may use it meanwhile. */
  async replay(): Promise<void> {
    const { journal, pool } = this.parts;
    const below = journal.nextSequence;
    await pool.close(this.location);
    this.forgetFiles();
    await pool.use(this.location, async (store) => {
      for (let from = 0; from < this.pending.length; ) {
        const { puts } = this.pending.slice(from, this.pending.length - from, SLICE_BYTES);
        // Not as an append: the database may have these keys, and higher ones.
        await store.write(puts, { sync: false });
        from += puts.length;
      }
      await store.sync();
    });
    this.pending.drop(this.pending.length);
    this.needsReplay = false;
    this.failure = undefined;
    this.#unsyncedKey = undefined;
    this.#syncedCount = this.#unsynced;
    await this.#settled(below);
  }

  /**
   * Takes the place of replay() for a closed database that is known to have the pending puts below `storedBelow`, or
   * to have no files without it, and none of the others (database-fingerprints.ts). Returns false if the journal cannot be written.
   */
  async resume(stored: StoredKeys, storedBelow: Buffer | undefined): Promise<boolean> {
    const { pending } = this;
    const flushed = storedBelow === undefined ? 0 : pending.countBelow(storedBelow);
    const synced = this.#unsyncedKey === undefined ? pending.length : pending.countBelow(this.#unsyncedKey);
    try {
      await this.#journalAgain(Math.max(flushed, synced));
    } catch {
      // The journal has reported it.
      return false;
    }
    pending.drop(flushed);
    if (pending.length === 0) {
      this.settledBelow = Math.max(this.settledBelow, this.lastSequence + 1);
      this.parts.dirty.delete(this);
    }
    Object.assign(this, { stored, isResumed: true, needsReplay: false });
    this.#unsyncedKey = undefined;
    this.#syncedCount = this.#unsynced;
    this.#unprepared = { isEmpty: storedBelow === undefined };
    return true;
  }

  /** Ensures that no replay writes the puts that were flushed (JS2). */
  async cancelFlushed(): Promise<void> {
    const { lowestKey, pending } = this;
    if (lowestKey === undefined || pending.firstKey?.equals(lowestKey) === true) return;
    await this.parts.journal.settled(this.name, this.settledBelow);
    this.lowestKey = pending.firstKey;
  }

  /** Drops the pending puts, because the database is about to be deleted. */
  async discard(): Promise<void> {
    const { journal, dirty } = this.parts;
    const below = journal.nextSequence;
    if (this.lowestKey !== undefined) await journal.settled(this.name, below);
    this.pending.drop(this.pending.length);
    dirty.delete(this);
    this.forgetFiles();
    this.#unsyncedKey = undefined;
    Object.assign(this, { settledBelow: below, lowestKey: undefined, needsReplay: false, failure: undefined });
  }

  /** Appends the pending puts to the journal again, so that a database that fails does not retain the older files. */
  async carryForward(): Promise<void> {
    const below = this.parts.journal.nextSequence;
    await this.#journalAgain(0);
    this.settledBelow = below;
  }

  async #journalAgain(firstIndex: number): Promise<void> {
    const { journal } = this.parts;
    const writes: Promise<void>[] = [];
    for (let from = firstIndex; from < this.pending.length; ) {
      const { puts } = this.pending.slice(from, this.pending.length - from, SLICE_BYTES);
      this.lastSequence = journal.nextSequence;
      writes.push(journal.put(this.name, puts));
      from += puts.length;
    }
    await Promise.all(writes);
  }

  /** If the files cannot be examined, the append opens the database, which reports the cause. */
  async #prepareClosedAppends(): Promise<void> {
    const { isEmpty } = this.#unprepared ?? {};
    if (isEmpty === undefined) return;
    this.#unprepared = undefined;
    await this.parts.factory.prepareClosedAppends(this.location, isEmpty, () => this.isResumed).catch(() => undefined);
  }

  #writeOpen(work: (store: KeyValueStore) => Promise<void>): Promise<void> {
    return this.read((store) => work(store).catch((error: unknown) => this.#fail(error)));
  }

  async #change(change: () => Promise<void>): Promise<void> {
    this.#writing++;
    this.changes++;
    try {
      await change();
    } finally {
      this.#writing--;
      this.#changed();
    }
  }

  #changed(): void {
    this.changes++;
    this.parts.onChanged(this.location);
  }

  #markDirty(): void {
    this.parts.dirty.add(this);
    this.parts.schedule.add(this, this.#slot);
  }

  #fail(error: unknown): never {
    this.failure ??= error instanceof Error ? error : new Error(String(error));
    this.needsReplay = true;
    throw error;
  }

  async #settled(below: number): Promise<void> {
    const { dirty } = this.parts;
    this.settledBelow = below;
    dirty.delete(this);
    if (this.pending.length > 0) this.#markDirty();
    // Here the record only shortens a replay. The journal reports its own failure, and a change of keys tries again.
    await this.cancelFlushed().catch(() => undefined);
  }
}

/** Puts that were journaled again appear twice, and out of order. The later copy counts. */
function inKeyOrder(puts: readonly Entry[]): readonly Entry[] {
  const isLastOfKey = ({ key }: Entry, index: number, all: readonly Entry[]): boolean =>
    (all[index + 1]?.key.compare(key) ?? 1) > 0;
  return puts.every(isLastOfKey) ? puts : [...puts].sort((a, b) => a.key.compare(b.key)).filter(isLastOfKey);
}
