/**
 * Records outside the journal what the journal should contain, so that a lost or truncated file is noticed and costs
 * only the stores that can have had puts in it (journal-losses.ts).
 *
 *   file/NAME    the number of bytes that the file is known to have synced
 *   store/NAME   the journal may hold the only copy of puts of this store
 *
 * Invariants:
 *   JL1  a put is acknowledged only after the ledger lists its file and its store;
 *   JL2  a file leaves the ledger before it leaves the disk.
 */
export type LedgerEntries = ReadonlyMap<string, string>;

/** Where the ledger is stored. */
export interface LedgerStore {
  /** What the previous process left. */
  readonly entries: LedgerEntries;
  /** False while the cluster may be rolled back to a release that removes journal files without updating the ledger. */
  readonly isAllowed: () => boolean;
  /** Applies the changes atomically, and syncs them. Undefined deletes an entry. */
  readonly write: (changes: ReadonlyMap<string, string | undefined>) => Promise<void>;
}

const [FILE, STORE] = ['file/', 'store/'];

/** The synced size of each listed file. */
export function filesIn(entries: LedgerEntries): ReadonlyMap<string, number> {
  return new Map(withPrefix(entries, FILE).map(([name, bytes]) => [name, Number(bytes)]));
}

export function storesIn(entries: LedgerEntries): readonly string[] {
  return withPrefix(entries, STORE).map(([name]) => name);
}

function withPrefix(entries: LedgerEntries, prefix: string): (readonly [string, string])[] {
  return [...entries].flatMap(([key, value]) =>
    key.startsWith(prefix) ? [[key.slice(prefix.length), value] as const] : [],
  );
}

interface Listing {
  /** Undefined once the entry is on disk. */
  writing: Promise<void> | undefined;
  /** Whether a put has arrived since the last update(). */
  isActive: boolean;
}

export class JournalLedger {
  /** The files whose puts the ledger covers, with their synced size. */
  readonly #files = new Map<string, { bytes: number; listedBytes: number | undefined }>();
  readonly #listings = new Map<string, Listing>();
  /** The stores that are listed on disk and marked active, so that a put needs no further work. */
  readonly #covered = new Set<string>();
  #changes = new Map<string, string | undefined>();
  #nextWrite: Promise<void> | undefined;
  #lastWrite: Promise<unknown> = Promise.resolve();

  constructor(private readonly store: LedgerStore) {
    for (const [name, bytes] of filesIn(store.entries)) {
      this.#files.set(name, { bytes, listedBytes: bytes });
      this.#listings.set(FILE + name, { writing: undefined, isActive: false });
    }
    for (const name of storesIn(store.entries))
      this.#listings.set(STORE + name, { writing: undefined, isActive: false });
  }

  /** A file that was created before the ledger was allowed is never listed, because its stores are not. */
  created(file: string): void {
    if (this.store.isAllowed()) this.#files.set(file, { bytes: 0, listedBytes: undefined });
  }

  /** Call it after each synced write. Returns what its puts must wait for (JL1), if anything. */
  synced(file: string, bytes: number, stores: readonly string[]): Promise<unknown> | undefined {
    const known = this.#files.get(file);
    if (known === undefined) return undefined;
    known.bytes = bytes;
    if (stores.length === 0) return undefined;
    let waits: Set<Promise<void>> | undefined;
    const list = (key: string): boolean => {
      const listing = this.#listings.get(key) ?? this.#list(key);
      listing.isActive = true;
      if (listing.writing !== undefined) (waits ??= new Set()).add(listing.writing);
      return listing.writing === undefined;
    };
    list(FILE + file);
    for (const store of stores) {
      if (this.#covered.has(store)) continue;
      if (list(STORE + store)) this.#covered.add(store);
    }
    return waits && Promise.all(waits);
  }

  /** Records the files' sizes, and drops the stores that have neither pending puts nor new ones since the last call. */
  async update(hasPendingPuts: (store: string) => boolean): Promise<void> {
    this.#covered.clear();
    for (const [key, listing] of this.#listings) {
      if (!key.startsWith(STORE)) continue;
      if (listing.isActive || listing.writing !== undefined || hasPendingPuts(key.slice(STORE.length))) {
        listing.isActive = false;
        continue;
      }
      this.#listings.delete(key);
      this.#changes.set(key, undefined);
    }
    const hasGrown = [...this.#files].some(
      ([name, file]) => this.#listings.has(FILE + name) && file.bytes !== file.listedBytes,
    );
    if (hasGrown || this.#changes.size > 0) await this.#write();
  }

  /** Accepts that a file has lost its end, so that the loss is reported only once. */
  async lower(file: string, bytes: number): Promise<void> {
    const known = this.#files.get(file);
    if (known === undefined) return;
    known.bytes = Math.min(known.bytes, bytes);
    await this.#write();
  }

  /** Call it before a file is removed (JL2), and for one that is lost. */
  async forget(file: string): Promise<void> {
    const known = this.#files.get(file);
    if (known === undefined) return;
    this.#listings.delete(FILE + file);
    // A file without puts was never listed.
    if (known.listedBytes !== undefined || this.#changes.has(FILE + file)) {
      this.#changes.set(FILE + file, undefined);
      await this.#write();
    }
    this.#files.delete(file);
  }

  #list(key: string): Listing {
    this.#changes.set(key, '');
    const writing = this.#write();
    const listing: Listing = { writing, isActive: true };
    this.#listings.set(key, listing);
    writing.then(
      () => (listing.writing = undefined),
      () => this.#listings.get(key) === listing && this.#listings.delete(key),
    );
    return listing;
  }

  /** Changes that are made while a write is in flight share the next one. */
  #write(): Promise<void> {
    if (this.#nextWrite !== undefined) return this.#nextWrite;
    const write = this.#lastWrite.then(() => {
      const changes = this.#changes;
      this.#changes = new Map();
      this.#nextWrite = undefined;
      for (const [name, file] of this.#files) {
        if (!this.#listings.has(FILE + name)) continue;
        changes.set(FILE + name, String(file.bytes));
        file.listedBytes = file.bytes;
      }
      return this.store.write(changes);
    });
    this.#nextWrite = write;
    this.#lastWrite = write.catch(() => undefined);
    return write;
  }
}
