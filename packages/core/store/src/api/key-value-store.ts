/**
 * The key-value port: an ordered map of byte strings in one directory.
 *
 * Defines a store's ordering, atomicity and durability guarantees. Keys are opaque to it.
 *
 * Guarantees of every implementation (conformance.test.ts runs against each):
 *   KV1  keys are ordered by their unsigned bytes;
 *   KV2  a write is atomic: after a crash, either all or none of it is present;
 *   KV3  writes reach the disk in order, so a crash leaves a prefix of them, except that a crash of the
 *        machine (not the process) may also lose unsynced writes from the middle;
 *   KV4  when write(…, {sync: true}) returns, that write is on disk; when sync() returns, so is
 *        everything written before it was called;
 *   KV5  after close(), every call is rejected with a StoreError of kind 'closed';
 *   KV6  after a write or sync has failed, every later write and sync fails until the store is reopened. Unsynced
 *        writes may then be missing, as after a power loss (failure-latch.ts);
 *   KV7  a read that cannot access part of its range fails; it never skips entries.
 *
 * Destructive calls take a permit (docs/protocols/destruction.md). Only the compiler checks it, because keys are opaque.
 */
import type { Permit } from '@barnabas/common';

export type StoreOperation =
  | {
      readonly type: 'put';
      readonly key: Uint8Array;
      readonly value: Uint8Array;
      /** The CRC32C of the value from byte `from` on, if the caller already has it. Avoids recomputing it. */
      readonly known?: { readonly from: number; readonly crc32c: number };
      /** Never set. It remains for the stores that applications of the streams library implement. */
      readonly shared?: SharedPlace | undefined;
    }
  | { readonly type: 'del'; readonly key: Uint8Array };

/** The position `at` in the shared file with the id `file` (layers/3-value-files/shared-files.ts). */
export interface SharedPlace {
  readonly file: number;
  readonly at: number;
}

/** Adds to the copy of a value file the values that its original has in shared files. */
export type CompleteCopy = (valueFile: string) => Promise<void>;

/** Half open: `gte <= key < lt`; an absent end is unbounded. */
export interface KeyRange {
  readonly gte?: Uint8Array;
  readonly lt?: Uint8Array;
}

export interface Entry {
  readonly key: Buffer;
  /** Empty when only keys were asked for. */
  readonly value: Buffer;
}

export interface ReadOptions extends KeyRange {
  /** From the highest key down. */
  readonly reverse?: boolean;
  /** Omits the values, which avoids copying them. */
  readonly keysOnly?: boolean;
  /** The maximum total number of entries. */
  readonly limit?: number;
  /** A hint: a chunk may end after this many entries. */
  readonly chunkEntries?: number;
  /**
   * A chunk ends after this many bytes of keys and values. The entry that crosses the limit may be included, and always
   * is if it is the first, so every chunk makes progress.
   */
  readonly chunkBytes: number;
}

export interface WriteOptions {
  /**
   * Deliberately required, because forgetting it would lose acknowledged data in a machine crash. 'this' syncs only
   * this write and not earlier unsynced ones, for callers that have stored those elsewhere.
   */
  readonly sync: boolean | 'this';
  /**
   * Declares that the operations put keys higher than any the store has ever had, and that no other write touches those
   * keys until this one completes. A journal can then replace the sync. Keys and values must not be modified until the
   * write completes.
   */
  readonly appends?: boolean;
  /** For an appending write: starts a key range that will be deleted separately from the existing data. */
  readonly beginsStretch?: boolean;
  /** The store is closed after this append. A journal then starts no new range, which would open a closed database. */
  readonly isLast?: boolean;
}

export interface KeyValueStore {
  /** The location of the store's files or, for a read-only copy, of the copy's files. */
  readonly location?: string;
  /** Set only for an encrypted store. Callers use this secret to hash keys that are derived from record contents. */
  readonly secret?: Buffer;
  get(key: Uint8Array): Promise<Buffer | undefined>;
  /** Reads the first chunk of a range. If `done` is true nothing follows; otherwise more entries may. */
  readChunk(options: ReadOptions): Promise<{ readonly entries: readonly Entry[]; readonly done: boolean }>;
  /** Reads the whole range in chunks, from a snapshot taken when the iteration starts. */
  read(options: ReadOptions): AsyncGenerator<readonly Entry[], void, undefined>;
  /**
   * Applies the operations atomically and in order. Keys and values are copied before it returns. Concurrent writes may
   * be applied in either order.
   */
  write(operations: readonly StoreOperation[], options: WriteOptions): Promise<void>;
  /** Syncs everything written so far to disk. */
  sync(): Promise<void>;
  /** Deletes a range from its lowest key up; neither atomic nor synced. */
  clear(range: KeyRange, permit: Permit): Promise<void>;
  /** Purges the range's previously deleted or overwritten values from disk, which frees their space. */
  compactRange(range: KeyRange): Promise<void>;
  /** Waits for calls in flight, then closes the store. Idempotent. */
  close(): Promise<void>;
}

export interface OpenOptions {
  /** The bytes buffered in memory before they are flushed to a table. Allocated on demand; up to twice this is held. */
  readonly writeBufferBytes?: number;
  /** Called with the memory that each write adds to the write buffer. */
  readonly onBuffered?: (bytes: number) => void;
  /** The size of the block cache. */
  readonly cacheBytes?: number;
  /** If false, opening fails when the location has no store. */
  readonly createIfMissing?: boolean;
  /**
   * A journal holds the latest writes, so they may be missing here in any pattern that a machine crash can cause. Only
   * definite corruption is then rejected.
   */
  readonly isBehind?: boolean;
  /** Reads all data once to verify it. For a small store whose values have no checksums of their own. */
  readonly verifiesTables?: boolean;
  /** The store is small and stays in memory, so `get` may block. That costs far less than a call to the thread pool. */
  readonly isCached?: boolean;
  /** Called with the path of each file in which opening has kept bytes that it could not use. */
  readonly onSetAside?: (path: string) => void;
}

export interface SalvageOptions {
  readonly permit: Permit;
  /** Corrects a flipped bit in a recent write, by its checksum. Otherwise the operation that holds the bit is dropped. */
  readonly correctsWrites?: boolean;
  /** Drops every entry in a damaged block of a table, for an owner that can get them elsewhere. */
  readonly emptiesDamagedBlocks?: boolean;
  /** Awaited before each change that may drop the store's highest keys, whose loss leaves no gap. */
  readonly beforeLosingEnd?: () => Promise<void>;
}

/** Opens and removes stores by location (a directory path for stores on disk). */
export interface StoreFactory {
  /** Rejects with a StoreError of kind 'corrupt' if the store has lost writes, other than unsynced ones in a crash. */
  open(location: string, options?: OpenOptions): Promise<KeyValueStore>;
  /** Opens a private snapshot of the store. The original is not modified, and may be locked. */
  openReadOnly(location: string): Promise<KeyValueStore>;
  /** Removes the store, which must be closed. Removing a missing store has no effect. */
  destroy(location: string, permit: Permit): Promise<void>;
  /**
   * Repairs a closed, corrupt store so that it opens with all its intact data. Call it only after the owner has
   * accepted the loss.
   */
  salvage(location: string, options: SalvageOptions): Promise<void>;
  /** Names of the stores directly within a directory, sorted; none if the directory is missing. */
  list(directory: string): Promise<string[]>;
  /** Moves a closed store within its directory, durably. */
  rename(from: string, to: string): Promise<void>;
  /**
   * Copies a store to another location, possibly on another disk, and syncs it. Data copied by an earlier call is
   * skipped. Only a copy of a closed store is complete, but earlier calls leave little for that last one to do. Returns
   * the number of bytes copied.
   */
  copy(from: string, to: string, signal?: AbortSignal): Promise<number>;
  /** The store's disk usage in bytes, or 0 if it does not exist. */
  sizeOf(location: string): Promise<number>;
  /** The space on a directory's disk, or undefined if no disk backs it. */
  diskOf(directory: string): Promise<DiskSpace | undefined>;
}

/** A factory for state that is rebuilt instead of repaired. Applications of the streams library may supply one. */
export interface StateStoreFactory extends Omit<StoreFactory, 'salvage'> {
  destroy(location: string): Promise<void>;
  open(location: string, options?: OpenOptions): Promise<StateStore>;
  openReadOnly(location: string): Promise<StateStore>;
}

/** A database without layers above it. Its state is rebuilt from a topic, so deleting it takes no permit. */
export interface StateStore extends KeyValueStore {
  clear(range: KeyRange): Promise<void>;
  /** A blocking `get`, for single reads that a synchronous computation needs. */
  getSync(key: Uint8Array): Buffer | undefined;
  /** The approximate disk usage of the range, which may exclude data still in the write buffer. */
  approximateSize(range: KeyRange): Promise<number>;
}

/** The bottom of the layers: databases, and the other files of a log directory. It is real, in memory or simulated. */
export interface Disk extends StoreFactory {
  /** With `includesLinks`, symbolic links count as stores. */
  list(directory: string, options?: { readonly includesLinks?: boolean }): Promise<string[]>;
  /** Omits extents files, and calls `complete` for the value files that it has copied. */
  copy(from: string, to: string, signal?: AbortSignal, complete?: CompleteCopy): Promise<number>;
  /** Durably creates the location of a store, but no database in it. The first open does that. */
  reserve(location: string): Promise<void>;
  /**
   * A text that changes whenever one of the store's files changes, appears or disappears. It is empty if the store has
   * no files, and undefined if its location does not exist.
   */
  fingerprintOf(location: string, options?: FingerprintOptions): Promise<string | undefined>;
  /** A synchronous `diskOf`, for checks before a write. Also undefined if the disk cannot be queried. */
  diskNow(directory: string): DiskSpace | undefined;
  /** How many files the process may have open; undefined if that is not known. */
  openFilesLimit(): number | undefined;
  /** Files for a store's large values. */
  valueFiles(location: string): ValueFiles;
  /** Files for a journal that the stores of a directory share. */
  journalFiles(directory: string): JournalFiles;
  /** A value that changes each time the store is opened for writing, or undefined if the store does not exist. */
  stampOf(location: string): Promise<string | undefined>;
}

export interface FingerprintOptions {
  /** The files were just written, so reading their attributes does not wait for the disk. */
  readonly isCached?: boolean;
}

/** The files of one journal. Their names sort in creation order. */
export interface JournalFiles {
  list(): Promise<readonly string[]>;
  read(name: string): Promise<Buffer>;
  /** Creates a file and syncs its directory entry. */
  create(name: string): Promise<JournalFile>;
  /** Removes a file durably. */
  remove(name: string): Promise<void>;
  /** Keeps a copy of a file that recovery cannot use, and returns where, or undefined if the files have no disk. */
  setAside(name: string, bytes: Buffer): Promise<string | undefined>;
  /** Resolves after the I/O events that are ready now have been handled, so that their appends share one write. */
  nextTurn(): Promise<void>;
}

export interface JournalFile {
  /**
   * Appends the bytes and syncs them. The caller may reuse the buffer afterwards. One call at a time, and none after a
   * failed one.
   */
  append(bytes: Buffer): Promise<void>;
  close(): Promise<void>;
}

/** The value files of one store. */
export interface ValueFiles {
  /** The file names, in no particular order. Empty if the store does not exist. */
  list(): Promise<readonly string[]>;
  /** Creates a file and syncs its directory entry. */
  create(name: string): Promise<ValueFile>;
  /** Opens a file to read it or to write its end frame. */
  open(name: string): Promise<ValueFile>;
  /** Opens or creates a file, writes and syncs the bytes, and closes it, in fewer steps than the other calls need. */
  writeOnce(name: string, bytes: readonly Uint8Array[], position: number, isNew: boolean): Promise<void>;
  /** Keeps bytes of a file that recovery cannot use, and returns where, or undefined if the files have no disk. */
  setAside(name: string, bytes: Buffer): Promise<string | undefined>;
  remove(name: string): Promise<void>;
}

export interface ValueFile {
  size(): Promise<number>;
  /** Writes the bytes at a position. With `sync`, everything written so far is then on disk. One call at a time. */
  write(bytes: readonly Uint8Array[], position: number, options: { readonly sync: boolean }): Promise<void>;
  sync(): Promise<void>;
  /** Truncates the file to this size. */
  truncate(size: number): Promise<void>;
  /** Returns fewer bytes if the file ends first. */
  read(position: number, length: number): Promise<Buffer>;
  /** Reads parts at ascending positions into one contiguous buffer, which is shorter if the file ends first. */
  readParts(parts: readonly { readonly position: number; readonly length: number }[]): Promise<Buffer>;
  /** Waits for calls in flight, then closes the file. */
  close(): Promise<void>;
}

export interface DiskSpace {
  readonly totalBytes: number;
  /** Free space that this process cannot use. As in `df`, it counts as neither used nor available. */
  readonly reservedBytes?: number;
  readonly usableBytes: number;
}
