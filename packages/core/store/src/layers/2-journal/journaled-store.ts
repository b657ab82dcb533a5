/**
 * A store whose synced appends are acknowledged from the journal, and reach its database later. Reads see them in memory
 * until then. Other writes go to the database, after the pending puts that they might touch. The database is open only
 * while it is needed, so a store that only takes small appends holds no files.
 *
 * Invariants:
 *   JS1  an acknowledged append is synced in the journal or in the database;
 *   JS2  a replay restores no key that was changed or deleted later: before such a change, the pending puts are flushed
 *        and a settled record cancels them in the journal;
 *   JS3  pending keys are above all keys of the database, except while a replay is due;
 *   JS4  a failed write or sync is final: the database is reopened, and gets all pending puts again, before the journal
 *        releases any of them;
 *   SE1  a seal is taken only while the files are synced and no write is in flight;
 *   SE2  a store resumes only if the fingerprint of its files equals the seal's;
 *   SE3  a put that the previous process may not have synced is journaled again before the store resumes.
 */
import { deferred, toError } from '@barnabas/common';
import type { Permit } from '@barnabas/common';
import { StoreError } from '../../api/errors.js';
import { copyOf, sizeOf } from '../../api/operations.js';
import type {
  Entry,
  KeyRange,
  KeyValueStore,
  ReadOptions,
  StoreOperation,
  WriteOptions,
} from '../../api/key-value-store.js';
import type { ValueFileStores } from '../3-value-files/value-file-stores.js';
import type { DatabasePool } from './database-pool.js';
import type { FlushSchedule } from './flush-schedule.js';
import type { Put } from './journal-records.js';
import type { Journal } from './journal.js';
import { PendingPuts } from './pending-puts.js';
import type { ChunkPool } from './pending-puts.js';
import { SLICE_BYTES, StoreBacklog } from './store-backlog.js';
import { StoredKeys } from './stored-keys.js';

/**
 * Describes a database's files while all of them are synced. If they still match it after a restart, the database is as
 * it was and the journal holds every later put, so the store can resume without opening the database.
 */
export interface Seal {
  /** See Disk.fingerprintOf. */
  readonly fingerprint: string;
  /** The database has no lower key. */
  readonly gte: Buffer;
  /** The database has all of the store's keys below this one, and no others. */
  readonly lt: Buffer;
}

/** A seal as the store takes it. Without pending puts, only the owner knows its next key. */
export type NewSeal = Omit<Seal, 'lt'> & { readonly firstPendingKey: Buffer | undefined };

export interface JournaledStoreParts {
  readonly journal: Journal;
  readonly pool: DatabasePool;
  readonly factory: ValueFileStores;
  readonly chunks: ChunkPool;
  /** The databases that have pending puts, in the order in which they got the first. */
  readonly dirty: Set<JournaledStore>;
  readonly schedule: FlushSchedule<JournaledStore>;
  /** The stores that are open for their users. Their databases may be closed. */
  readonly inUse: Set<JournaledStore>;
  /** Whether an append of this size goes to the journal. */
  readonly isJournaled: (store: JournaledStore, bytes: number) => boolean;
  /** Starts a flush in the background. */
  readonly flushSoon: (store: JournaledStore) => void;
  /** See JournalParts. */
  readonly isEnabled: boolean;
  /** See JournalEnvironment. */
  readonly maySeal: () => boolean;
  readonly onChanged: (location: string) => void;
}

/** Pending puts of this size are worth a write and a sync of their own. */
const FLUSH_BYTES = 1024 * 1024;
/** Such small appends are direct only while the journal is full, and opening their databases would make that worse. */
const MAX_CLOSED_APPEND_BYTES = 8 * 1024;
/** A database that gets larger writes is opened, because its value file would soon be full. */
const MAX_CLOSED_FLUSH_BYTES = 256 * 1024;

export class JournaledStore implements KeyValueStore {
  readonly pending: PendingPuts;
  readonly backlog: StoreBacklog;
  /** The database may hold any part of the pending puts, and later keys too. */
  needsReplay = false;
  /** Why a write failed. The database is unusable until a replay succeeds. */
  failure: Error | undefined;
  /** See OpenOptions. */
  createIfMissing = true;
  #stored = StoredKeys.within({});
  /** The database has not been opened since resume(). */
  #isResumed = false;
  /** What resume() found, until the first append needs it. */
  #unprepared: { readonly isEmpty: boolean } | undefined;
  /** Counts the events that may have changed the database's files. */
  #changes = 0;
  #writing = 0;
  /** Counts the writes to the database that may not be on disk, and how many of them were synced since. */
  #unsynced = 1;
  #syncedCount = 0;
  /** The same for appends only, which the journal must not overtake. */
  #unsyncedAppends = 0;
  #syncedAppends = 0;
  /** Direct appends in flight. Later appends follow them directly, so that the database gets its keys in order. */
  #directAppends = 0;
  /** Set while a direct append has not reached an open database. Later ones must not overtake it. */
  #delayedAppend: Promise<void> | undefined;
  #appendingToClosed: Promise<void> | undefined;
  #lastJournaled: Promise<void> = Promise.resolve();
  #queue: Promise<unknown> = Promise.resolve();
  #queued = 0;
  /** Undefined from open() to close(). */
  #closing: Promise<void> | undefined = Promise.resolve();

  constructor(
    readonly name: string,
    readonly location: string,
    private readonly parts: JournaledStoreParts,
  ) {
    const { journal, chunks, dirty, schedule } = parts;
    const slot = schedule.assignSlot();
    this.pending = new PendingPuts(chunks);
    this.backlog = new StoreBacklog({ text: name, bytes: Buffer.from(name) }, this.pending, journal, () => {
      dirty.delete(this);
      if (this.pending.length === 0) return;
      dirty.add(this);
      schedule.add(this, slot);
    });
  }

  get #hasOpenDatabase(): boolean {
    return this.parts.pool.isOpen(this.location);
  }

  /** No flush or other job is running or waiting. */
  get isIdle(): boolean {
    return this.#queued === 0;
  }

  /** A new instance for the same location would know as much. */
  get isForgettable(): boolean {
    const isKnown = this.#isResumed || this.#stored.gte.length > 0 || this.backlog.lowestKey !== undefined;
    return !isKnown && !this.needsReplay && this.isIdle && !this.parts.inUse.has(this);
  }

  async get(key: Uint8Array): Promise<Buffer | undefined> {
    this.#checkUsable();
    const [pending] = this.pending.readChunk({ gte: key, limit: 1, chunkBytes: 1 }).entries;
    if (pending?.key.equals(key) === true) return pending.value;
    return this.#stored.mayHave(key) ? this.#use((store) => store.get(key)) : undefined;
  }

  /** A chunk comes either from the database or from memory. */
  async readChunk(options: ReadOptions): Promise<{ readonly entries: readonly Entry[]; readonly done: boolean }> {
    const { pending } = this;
    for (let range = options; ; ) {
      this.#checkUsable();
      const boundary = pending.overlaps(range) ? pending.firstKey : undefined;
      if (boundary === undefined) return this.#readStored(range);
      if (range.gte !== undefined && boundary.compare(range.gte) <= 0) return pending.readChunk(range);
      if (range.reverse === true) return { entries: pending.readChunk(range).entries, done: false };
      const { entries } = await this.#readStored({ ...range, lt: boundary });
      if (entries.length > 0) return { entries, done: false };
      range = { ...range, gte: boundary };
    }
  }

  async *read(options: ReadOptions): AsyncGenerator<readonly Entry[], void, undefined> {
    await this.#flushIfReached(options);
    const [opened, finished] = [deferred<KeyValueStore>(), deferred<void>()];
    this.#use((store) => {
      opened.resolve(store);
      return finished.promise;
    }).catch(opened.reject);
    try {
      yield* (await opened.promise).read(options);
    } finally {
      finished.resolve();
    }
  }

  write(operations: readonly StoreOperation[], options: WriteOptions): Promise<void> {
    if (options.appends !== true || operations.length === 0) return this.#overwrite(operations.map(copyOf), options);
    const isUsable = this.#closing === undefined && this.failure === undefined;
    const mayJournal = options.sync !== false && this.#syncedAppends === this.#unsyncedAppends;
    if (!isUsable || !mayJournal || !this.parts.isJournaled(this, sizeOf(operations)) || this.#directAppends > 0) {
      return this.#appendDirectly(operations, options);
    }
    // If the journal cannot be written, the database syncs the puts instead.
    this.#lastJournaled = this.backlog.append(operations as readonly Put[], options).catch(this.#flush);
    if (this.pending.bytes >= FLUSH_BYTES && this.isIdle) this.parts.flushSoon(this);
    return this.#lastJournaled;
  }

  async sync(): Promise<void> {
    this.#checkUsable();
    const unsynced = this.#unsyncedAppends;
    await this.#lastJournaled;
    await this.#syncDatabase();
    this.#syncedAppends = unsynced;
  }

  async clear(range: KeyRange, permit: Permit): Promise<void> {
    this.#checkUsable();
    const { lowestKey } = this.backlog;
    if (lowestKey !== undefined && (range.lt === undefined || lowestKey.compare(range.lt) < 0)) await this.#settle();
    await this.#writeUnsynced((store) => store.clear(range, permit));
  }

  async compactRange(range: KeyRange): Promise<void> {
    this.#checkUsable();
    await this.#writeUnsynced((store) => store.compactRange(range));
  }

  close(): Promise<void> {
    this.#closing ??= this.enqueue(async () => {
      try {
        if (this.failure === undefined) await this.flush();
      } finally {
        this.parts.inUse.delete(this);
        // Whatever is left may be in the database in part.
        this.needsReplay ||= this.pending.length > 0;
        await this.#appendingToClosed;
        await this.parts.pool.close(this.location);
      }
    });
    return this.#closing;
  }

  /** The pool is opening the database, or has closed it. */
  openedOrClosed(): void {
    this.#isResumed = false;
    this.#changed();
  }

  /** Runs jobs one at a time. The public methods below must be called from such a job. */
  enqueue<T>(job: () => Promise<T>): Promise<T> {
    this.#queued++;
    const result = this.#queue.then(job).finally(() => this.#queued--);
    this.#queue = result.catch(() => undefined);
    return result;
  }

  /** Others may change the files from now on. */
  forgetFiles(): void {
    this.#stored = StoredKeys.within({});
    this.#isResumed = false;
    this.#changes++;
    this.#unsynced++;
  }

  async open(createIfMissing: boolean): Promise<void> {
    this.createIfMissing = createIfMissing;
    try {
      if (this.needsReplay) await this.replay();
      if (!this.#isResumed) {
        await this.#use(async (store) => {
          if (!this.parts.maySeal()) return;
          const { entries } = await store.readChunk({ keysOnly: true, limit: 1, chunkBytes: 1 });
          this.#stored = StoredKeys.from(entries[0]?.key);
        });
      }
    } catch (error) {
      await this.parts.pool.close(this.location);
      throw error;
    } finally {
      this.createIfMissing = true;
    }
    // The previous process may have left an unsynced append.
    this.#unsyncedAppends = this.#syncedAppends + (this.#isResumed ? 0 : 1);
    this.#lastJournaled = Promise.resolve();
    this.#closing = undefined;
    this.parts.inUse.add(this);
  }

  /** Moves the pending puts to the database and syncs them there. */
  async flush(): Promise<void> {
    if (this.failure !== undefined) throw this.failure;
    if (this.pending.length === 0) return;
    await this.backlog.settle(async () => {
      let left = this.pending.length;
      while (left > 0) {
        const { puts, beginsStretch } = this.pending.slice(0, left, SLICE_BYTES);
        await this.#appendSynced(puts, beginsStretch, MAX_CLOSED_FLUSH_BYTES);
        this.pending.drop(puts.length);
        left -= puts.length;
      }
    });
  }

  /** Reopens the database and writes all pending puts to it. Nothing else may use it meanwhile. */
  async replay(): Promise<void> {
    const { pool } = this.parts;
    await this.backlog.settle(async () => {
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
      this.#syncedCount = this.#unsynced;
    });
  }

  /** Calls `capture` at a moment when the seal is valid, unless the database is being written or cannot be sealed now. */
  async seal<T>(capture: (seal: NewSeal) => T): Promise<T | undefined> {
    const [{ location }, { factory }] = [this, this.parts];
    if (this.needsReplay || this.#writing > 0) return undefined;
    if (this.#hasOpenDatabase && this.#syncedCount < this.#unsynced) await this.#syncDatabase();
    if (this.#syncedCount < this.#unsynced || this.#writing > 0) return undefined;
    const changes = this.#changes;
    if (!this.#hasOpenDatabase && !factory.isClosedCleanly(location)) return undefined;
    // Without a seal, the next start only takes longer.
    const read = (): Promise<string | undefined> =>
      factory.below.fingerprintOf(location, { isCached: true }).catch(() => undefined);
    // Closing changes the files, so an open database must stay open meanwhile.
    const fingerprint = await (this.#hasOpenDatabase ? this.#use(read) : read());
    if (fingerprint === undefined || this.#changes !== changes) return undefined;
    return capture({ fingerprint, gte: this.#stored.gte, firstPendingKey: this.pending.firstKey });
  }

  /**
   * Prepares a closed store for use without its database, and returns whether that is possible. Without a seal, the store
   * must have no files; its directory is then created.
   */
  async resume(seal: Seal | undefined): Promise<boolean> {
    const disk = this.parts.factory.below;
    this.forgetFiles();
    if (this.failure !== undefined || this.#hasOpenDatabase) return false;
    const fingerprint = await disk.fingerprintOf(this.location);
    if ((fingerprint ?? '') !== (seal?.fingerprint ?? '')) return false;
    // Also if the directory exists: the previous process may have died before it synced the name.
    if (seal === undefined || fingerprint === undefined) await disk.reserve(this.location);
    try {
      await this.backlog.resume(seal?.lt);
    } catch {
      // The journal has reported it.
      return false;
    }
    this.#stored = seal === undefined ? StoredKeys.none() : StoredKeys.within(seal);
    this.#isResumed = true;
    this.needsReplay = false;
    this.#syncedCount = this.#unsynced;
    this.#unprepared = { isEmpty: seal === undefined };
    return true;
  }

  /** Drops the pending puts, because the database is about to be deleted. */
  async discard(): Promise<void> {
    await this.backlog.discard();
    this.forgetFiles();
    this.needsReplay = false;
    this.failure = undefined;
  }

  readonly #flush = (): Promise<void> => this.enqueue(() => this.flush());

  async #readStored(range: ReadOptions): Promise<{ readonly entries: readonly Entry[]; readonly done: boolean }> {
    return this.#stored.overlaps(range) ? this.#use((store) => store.readChunk(range)) : { entries: [], done: true };
  }

  async #appendDirectly(operations: readonly StoreOperation[], options: WriteOptions): Promise<void> {
    this.#checkUsable();
    const unsynced = this.#unsyncedAppends;
    // A synced append also promises the appends before it. The journal's are synced by the flush.
    const sync = options.sync === false ? false : this.#syncedAppends < unsynced ? true : 'this';
    const isOnly = ++this.#directAppends === 1;
    const previous = this.#delayedAppend;
    const needsFlush = this.pending.length > 0 || !this.isIdle;
    const admitNext =
      previous !== undefined || needsFlush || !this.#hasOpenDatabase ? this.#delayLaterAppends() : undefined;
    try {
      if (previous !== undefined) await previous;
      if (needsFlush) await this.#flush();
      const isOpen = this.#hasOpenDatabase;
      const written =
        isOnly && sync === 'this'
          ? this.#appendSynced(operations, options.beginsStretch === true, MAX_CLOSED_APPEND_BYTES)
          : this.#writeUnsynced((store) => store.write(operations, { ...options, sync }), operations);
      if (isOpen) admitNext?.();
      await written;
    } finally {
      admitNext?.();
      this.#directAppends--;
    }
    if (sync === false) this.#unsyncedAppends++;
    else if (sync === true) this.#syncedAppends = unsynced;
  }

  #delayLaterAppends(): () => void {
    const { promise, resolve } = deferred<void>();
    this.#delayedAppend = promise;
    return () => {
      if (this.#delayedAppend === promise) this.#delayedAppend = undefined;
      resolve();
    };
  }

  async #overwrite(operations: readonly StoreOperation[], options: WriteOptions): Promise<void> {
    this.#checkUsable();
    const { lowestKey } = this.backlog;
    if (lowestKey !== undefined && operations.some(({ key }) => lowestKey.compare(key) <= 0)) await this.#settle();
    await this.#writeUnsynced((store) => store.write(operations, options), operations);
  }

  async #flushIfReached(range: KeyRange): Promise<void> {
    this.#checkUsable();
    if (this.pending.overlaps(range)) await this.#flush();
  }

  /** Afterwards the keys that were appended so far may be changed. */
  #settle(): Promise<void> {
    return this.enqueue(async () => {
      await this.flush();
      await this.backlog.cancelFlushed();
    });
  }

  #checkUsable(): void {
    const { failure, location } = this;
    if (this.#closing !== undefined) throw new StoreError('closed', `the database at ${location} is closed`, location);
    if (failure !== undefined) throw failure;
  }

  #use<T>(work: (store: KeyValueStore) => Promise<T>): Promise<T> {
    return this.failure === undefined ? this.parts.pool.use(this.location, work) : Promise.reject(this.failure);
  }

  /** A failure of the work is final (JS4). `operations` are the keys that it may put. */
  #writeUnsynced(
    work: (store: KeyValueStore) => Promise<void>,
    operations: readonly StoreOperation[] = [],
  ): Promise<void> {
    this.#stored.include(operations);
    return this.#change(() => this.#writeOpen(work)).finally(() => this.#unsynced++);
  }

  async #syncDatabase(): Promise<void> {
    const unsynced = this.#unsynced;
    await this.#change(() => this.#writeOpen((store) => store.sync()));
    this.#syncedCount = Math.max(this.#syncedCount, unsynced);
  }

  /**
   * Syncs an append without the journal. No other append may be in flight. A closed database stays closed if the pool is
   * full, or if many are open and the append has at most `maxClosedBytes`: opening costs far more than the append.
   */
  #appendSynced(puts: readonly StoreOperation[], beginsStretch: boolean, maxClosedBytes: number): Promise<void> {
    this.#stored.include([puts[0], puts.at(-1)]);
    const { pool, maySeal } = this.parts;
    const mayStayClosed =
      this.parts.isEnabled &&
      this.failure === undefined &&
      !this.#hasOpenDatabase &&
      (pool.isFull || (maySeal() && !pool.hasFewOpen && sizeOf(puts) <= maxClosedBytes));
    const appendOpen = (): Promise<void> =>
      this.#writeOpen((store) => store.write(puts, { sync: 'this', appends: true, beginsStretch }));
    if (!mayStayClosed) return this.#change(appendOpen);
    const appending = this.#change(async () => {
      if (this.#isResumed) await this.#prepareClosedAppends();
      const closed = this.parts.factory.appendToClosed(this.location, puts, beginsStretch);
      await (closed?.catch((error: unknown) => this.#fail(error)) ?? appendOpen());
    });
    this.#appendingToClosed = appending.catch(() => undefined);
    return appending;
  }

  /** If the files cannot be examined, the append opens the database, which reports the cause. */
  async #prepareClosedAppends(): Promise<void> {
    const { isEmpty } = this.#unprepared ?? {};
    if (isEmpty === undefined) return;
    this.#unprepared = undefined;
    await this.parts.factory.prepareClosedAppends(this.location, isEmpty, () => this.#isResumed).catch(() => undefined);
  }

  #writeOpen(work: (store: KeyValueStore) => Promise<void>): Promise<void> {
    return this.#use((store) => work(store).catch((error: unknown) => this.#fail(error)));
  }

  async #change(change: () => Promise<void>): Promise<void> {
    this.#writing++;
    this.#changes++;
    try {
      await change();
    } finally {
      this.#writing--;
      this.#changed();
    }
  }

  #changed(): void {
    this.#changes++;
    this.parts.onChanged(this.location);
  }

  #fail(error: unknown): never {
    this.failure ??= toError(error);
    this.needsReplay = true;
    throw error;
  }
}
