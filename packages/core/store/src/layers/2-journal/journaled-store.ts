/**
 * A store whose synced appends are acknowledged from the journal and reach the database later (write-back-database.ts).
 * Reads see them in memory until then. Other writes go to the database, after the pending puts that they might touch.
 * The database is open only while it is needed, so a store that only takes small appends holds no files.
 */
import { deferred, InvariantError } from '@barnabas/common';
import { StoreError } from '../../errors.js';
import { copyOf, sizeOf } from '../../operations.js';
import type { Entry, KeyRange, KeyValueStore, ReadOptions, StoreOperation, WriteOptions } from '../../types.js';
import type { Put } from './journal-records.js';
import type { WriteBackDatabase } from './write-back-database.js';

export interface JournaledStoreOptions {
  /** Whether an append of this size goes to the journal. */
  readonly isJournaled: (bytes: number) => boolean;
  /** Starts a flush in the background. */
  readonly flushSoon: () => void;
  readonly close: () => Promise<void>;
}

/** Pending puts of this size are worth a write and a sync of their own. */
const FLUSH_BYTES = 1024 * 1024;
/** Such small appends are direct only while the journal is full, and opening their databases would make that worse. */
const MAX_CLOSED_APPEND_BYTES = 8 * 1024;

export class JournaledStore implements KeyValueStore {
  /** Direct appends in flight. Later appends follow them directly, so that the database gets its keys in order. */
  #directAppends = 0;
  /** Set while a direct append has not reached an open database. Later ones must not overtake it. */
  #delayedAppend: Promise<void> | undefined;
  /** Unsynced appends so far, and how many of them were synced since. The previous process may have left one. */
  #unsynced: number;
  #syncedCount = 0;
  #lastJournaled: Promise<void> = Promise.resolve();
  #closing: Promise<void> | undefined;

  constructor(
    private readonly database: WriteBackDatabase,
    private readonly options: JournaledStoreOptions,
  ) {
    this.#unsynced = database.isResumed ? 0 : 1;
  }

  async get(key: Uint8Array): Promise<Buffer | undefined> {
    this.#checkUsable();
    const [pending] = this.database.pending.readChunk({ gte: key, limit: 1, chunkBytes: 1 }).entries;
    if (pending?.key.equals(key) === true) return pending.value;
    return this.database.stored.mayHave(key) ? this.database.read((store) => store.get(key)) : undefined;
  }

  getSync(): never {
    throw new InvariantError(
      'a journaled store does not support synchronous reads, because its database may be closed',
    );
  }

  /** A chunk comes either from the database or from memory. */
  async readChunk(options: ReadOptions): Promise<{ readonly entries: readonly Entry[]; readonly done: boolean }> {
    const { pending } = this.database;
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
    this.database
      .read((store) => {
        opened.resolve(store);
        return finished.promise;
      })
      .catch(opened.reject);
    try {
      yield* (await opened.promise).read(options);
    } finally {
      finished.resolve();
    }
  }

  write(operations: readonly StoreOperation[], options: WriteOptions): Promise<void> {
    const { database } = this;
    if (options.appends !== true || operations.length === 0) return this.#change(operations.map(copyOf), options);
    const isUsable = this.#closing === undefined && database.failure === undefined;
    const mayJournal = options.sync !== false && this.#syncedCount === this.#unsynced;
    if (!isUsable || !mayJournal || !this.options.isJournaled(sizeOf(operations)) || this.#directAppends > 0) {
      return this.#appendDirectly(operations, options);
    }
    // If the journal cannot be written, the database syncs the puts instead.
    this.#lastJournaled = database.append(operations as readonly Put[], options).catch(this.#flush);
    if (database.pending.bytes >= FLUSH_BYTES && database.isIdle) this.options.flushSoon();
    return this.#lastJournaled;
  }

  async sync(): Promise<void> {
    this.#checkUsable();
    const unsynced = this.#unsynced;
    await this.#lastJournaled;
    await this.database.sync();
    this.#syncedCount = unsynced;
  }

  async clear(range: KeyRange): Promise<void> {
    this.#checkUsable();
    const { lowestKey } = this.database;
    if (lowestKey !== undefined && (range.lt === undefined || lowestKey.compare(range.lt) < 0)) await this.#settle();
    await this.database.write((store) => store.clear(range));
  }

  async compactRange(range: KeyRange): Promise<void> {
    this.#checkUsable();
    await this.database.write((store) => store.compactRange(range));
  }

  async approximateSize(range: KeyRange): Promise<number> {
    await this.#flushIfReached(range);
    return this.database.read((store) => store.approximateSize(range));
  }

  close(): Promise<void> {
    this.#closing ??= this.options.close();
    return this.#closing;
  }

  async #readStored(range: ReadOptions): Promise<{ readonly entries: readonly Entry[]; readonly done: boolean }> {
    const { database } = this;
    return database.stored.overlaps(range)
      ? database.read((store) => store.readChunk(range))
      : { entries: [], done: true };
  }

  async #appendDirectly(operations: readonly StoreOperation[], options: WriteOptions): Promise<void> {
    this.#checkUsable();
    const { database } = this;
    const unsynced = this.#unsynced;
    // A synced append also promises the appends before it. The journal's are synced by the flush.
    const sync = options.sync === false ? false : this.#syncedCount < unsynced ? true : 'this';
    const isOnly = ++this.#directAppends === 1;
    const previous = this.#delayedAppend;
    const needsFlush = database.pending.length > 0 || !database.isIdle;
    const admitNext = previous !== undefined || needsFlush || !database.isOpen ? this.#delayLaterAppends() : undefined;
    try {
      if (previous !== undefined) await previous;
      if (needsFlush) await this.#flush();
      const { isOpen } = database;
      const written =
        isOnly && sync === 'this'
          ? database.appendDirectly(operations, options.beginsStretch === true, MAX_CLOSED_APPEND_BYTES)
          : database.write((store) => store.write(operations, { ...options, sync }), operations);
      if (isOpen) admitNext?.();
      await written;
    } finally {
      admitNext?.();
      this.#directAppends--;
    }
    if (sync === false) this.#unsynced++;
    else if (sync === true) this.#syncedCount = unsynced;
  }

  #delayLaterAppends(): () => void {
    const { promise, resolve } = deferred<void>();
    this.#delayedAppend = promise;
    return () => {
      if (this.#delayedAppend === promise) this.#delayedAppend = undefined;
      resolve();
    };
  }

  async #change(operations: readonly StoreOperation[], options: WriteOptions): Promise<void> {
    this.#checkUsable();
    const { lowestKey } = this.database;
    if (lowestKey !== undefined && operations.some(({ key }) => lowestKey.compare(key) <= 0)) await this.#settle();
    await this.database.write((store) => store.write(operations, options), operations);
  }

  readonly #flush = (): Promise<void> => this.database.enqueue(() => this.database.flush());

  async #flushIfReached(range: KeyRange): Promise<void> {
    this.#checkUsable();
    if (this.database.pending.overlaps(range)) await this.#flush();
  }

  /** Afterwards the keys that were appended so far may be changed. */
  #settle(): Promise<void> {
    return this.database.enqueue(async () => {
      await this.database.flush();
      await this.database.cancelFlushed();
    });
  }

  #checkUsable(): void {
    const { failure, location } = this.database;
    if (this.#closing !== undefined) throw new StoreError('closed', `the database at ${location} is closed`, location);
    if (failure !== undefined) throw failure;
  }
}
