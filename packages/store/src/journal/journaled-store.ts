/**
 * A store whose synced appends go to a journal, and to the store itself without a sync. So appends to many stores of a
 * disk share syncs. Everything else goes to the store as it is.
 *
 * Invariants:
 *   JS1  an append that was acknowledged as synced is on disk: in the journal, or in the store;
 *   JS2  the journal restores no key that was changed or deleted since. So before a write changes keys that the journal
 *        has puts for, the store is synced and those puts are marked as settled.
 */
import { StoreError } from '../errors.js';
import { copyOf, sizeOf } from '../operations.js';
import type { Entry, KeyRange, KeyValueStore, ReadOptions, StoreOperation, WriteOptions } from '../types.js';
import type { Journal } from './journal.js';

/** What a journal knows of a store, open or not. */
export interface Place {
  /** Its name in the journal. */
  readonly name: string;
  /** The sequence of its last puts in the journal; -1 without. */
  last: number;
  /** Puts below this sequence are in the store, on disk. */
  settled: number;
  /** The lowest key of puts that no mark says to be settled. */
  lowest: Uint8Array | undefined;
  /** A write to the store has failed: it may lack what the journal has. */
  isTorn: boolean;
}

/** Which synced appends go to the journal. */
export interface JournalOptions {
  /** The journal takes about so much of the disk at most; further appends are synced by their stores. 0: all of them. */
  readonly maxBytes: number;
  /** Larger appends are synced by their stores: writing them twice would cost more than the sync. */
  readonly maxPutBytes: number;
  /** Fewer appends at once are synced by their stores: they would share too little. */
  readonly minAppends: number;
}

export interface JournaledStoreOptions {
  readonly journal: Journal;
  readonly place: Place;
  readonly limits: JournalOptions;
  /** Of all stores: synced appends under way. */
  readonly load: { appends: number };
  readonly onClosed: () => void;
}

export class JournaledStore implements KeyValueStore {
  /** Journaled appends that are on their way to the store. */
  readonly #arriving = new Set<Promise<void>>();
  /**
   * Appends so far that were not to be synced at once, and are in no journal; and those of them that were synced since.
   * Begins at 1: the process that had the store open before may have left unsynced appends.
   */
  #unsynced = 1;
  #syncedOfThem = 0;
  #isClosed = false;
  #settling: Promise<void> = Promise.resolve();
  /** While a mark is made: the lowest key of puts that it does not cover. */
  #marking: { lowest: Uint8Array | undefined } | undefined;

  constructor(
    private readonly store: KeyValueStore,
    private readonly options: JournaledStoreOptions,
  ) {}

  get(key: Uint8Array): Promise<Buffer | undefined> {
    return this.store.get(key);
  }

  getSync(key: Uint8Array): Buffer | undefined {
    return this.store.getSync(key);
  }

  readChunk(options: ReadOptions): Promise<{ readonly entries: readonly Entry[]; readonly done: boolean }> {
    return this.store.readChunk(options);
  }

  read(options: ReadOptions): AsyncGenerator<readonly Entry[], void, undefined> {
    return this.store.read(options);
  }

  async write(operations: readonly StoreOperation[], options: WriteOptions): Promise<void> {
    if (options.appends !== true) {
      if (!this.#mayTouch(highestOf(operations))) return this.store.write(operations, options);
      const copies = operations.map(copyOf);
      await this.settle({ isMarked: true });
      return this.store.write(copies, options);
    }
    if (options.sync === false) {
      await this.store.write(operations, options);
      this.#unsynced++;
      return;
    }
    const { load } = this.options;
    load.appends++;
    try {
      await this.#append(operations, options);
    } finally {
      load.appends--;
    }
  }

  async sync(): Promise<void> {
    const unsynced = this.#unsynced;
    await this.store.sync();
    this.#syncedOfThem = unsynced;
  }

  async clear(range: KeyRange): Promise<void> {
    const { lowest } = this.options.place;
    const isBelow = range.lt !== undefined && lowest !== undefined && Buffer.compare(range.lt, lowest) <= 0;
    if (!isBelow) await this.settle({ isMarked: true });
    return this.store.clear(range);
  }

  compactRange(range: KeyRange): Promise<void> {
    return this.store.compactRange(range);
  }

  approximateSize(range: KeyRange): Promise<number> {
    return this.store.approximateSize(range);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    try {
      await this.settle({ isMarked: false });
    } finally {
      await this.store.close();
      this.options.onClosed();
    }
  }

  /**
   * Syncs what the journal has for this store so far. With a mark the journal does not give it back either, and the
   * keys may be changed.
   */
  settle({ isMarked }: { readonly isMarked: boolean }): Promise<void> {
    const settled = this.#settling.then(() => this.#settle(isMarked));
    this.#settling = settled.catch(() => undefined);
    return settled;
  }

  async #settle(isMarked: boolean): Promise<void> {
    const { journal, place } = this.options;
    const isNeeded = isMarked ? place.lowest !== undefined || place.isTorn : place.last >= place.settled;
    if (!isNeeded) return;
    const below = journal.nextSequence;
    const marking = { lowest: undefined };
    if (isMarked) this.#marking = marking;
    try {
      await Promise.all(this.#arriving);
      if (place.last >= place.settled) await this.store.sync();
      place.settled = below;
      if (!isMarked) return;
      await journal.settled(place.name, below);
      place.lowest = marking.lowest;
      place.isTorn = false;
    } finally {
      if (isMarked) this.#marking = undefined;
    }
  }

  /** Whether a key is among those that the journal has puts for, or above them. */
  #mayTouch(highest: Uint8Array | undefined): boolean {
    const { lowest } = this.options.place;
    return highest !== undefined && lowest !== undefined && Buffer.compare(highest, lowest) >= 0;
  }

  async #append(operations: readonly StoreOperation[], options: WriteOptions): Promise<void> {
    const { journal, place, limits, load } = this.options;
    if (this.#isClosed) throw new StoreError('closed', `the store ${place.name} is closed`, place.name);
    if (this.#syncedOfThem < this.#unsynced) {
      // A synced append has all before it synced, and those are in no journal.
      const unsynced = this.#unsynced;
      await this.store.write(operations, { ...options, sync: true });
      this.#syncedOfThem = unsynced;
      return;
    }
    const isShared = load.appends >= limits.minAppends && journal.bytes < limits.maxBytes;
    if (!isShared || sizeOf(operations) > limits.maxPutBytes)
      return this.store.write(operations, { ...options, sync: 'this' });
    const lowest = Buffer.from(operations[0]?.key ?? []);
    place.lowest ??= lowest;
    if (this.#marking !== undefined) this.#marking.lowest ??= lowest;
    place.last = journal.nextSequence;
    const journaled = journal.put(place.name, operations).then(
      () => true,
      () => false,
    );
    const stored = this.store.write(operations, { sync: false });
    const arriving = stored.catch(() => {
      place.isTorn = true;
    });
    this.#arriving.add(arriving);
    void arriving.then(() => this.#arriving.delete(arriving));
    await stored;
    // A journal that cannot be written costs no record.
    if (!(await journaled)) await this.store.sync();
  }
}

function highestOf(operations: readonly StoreOperation[]): Uint8Array | undefined {
  let highest: Uint8Array | undefined;
  for (const { key } of operations) if (highest === undefined || Buffer.compare(key, highest) > 0) highest = key;
  return highest;
}
