/**
 * The key-value port: an ordered map of byte strings on one disk directory.
 *
 * Owns: what a store promises about order, atomicity and durability. Does not know what keys mean.
 *
 * Promises, the same for every implementation (conformance.test.ts runs against each):
 *   KV1  keys are ordered by their bytes, unsigned;
 *   KV2  a write is atomic: after a crash all of it is there or nothing;
 *   KV3  writes reach the disk in order: what a crash leaves is a prefix of what was written, except
 *        that unsynced writes may also be lost from the middle when the machine (not the process) dies;
 *   KV4  when write(…, {sync: true}) returns, that write is on disk; when sync() returns, so is
 *        everything written before it was called;
 *   KV5  after close(), every call is refused with a StoreError of kind 'closed';
 *   KV6  after a write or sync has failed, every later write and sync fails until the store is opened again. Unsynced
 *        writes may be missing then, as after a power loss (failure-latch.ts);
 *   KV7  a read that cannot access some of its range fails; it never skips entries.
 */

export type StoreOperation =
  | {
      readonly type: 'put';
      readonly key: Uint8Array;
      readonly value: Uint8Array;
      /** Where the caller knows the CRC32C of the value's bytes from a place on: it need not be computed again. */
      readonly known?: { readonly from: number; readonly crc32c: number };
    }
  | { readonly type: 'del'; readonly key: Uint8Array };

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
  /** Leaves values out, which saves their copy. */
  readonly keysOnly?: boolean;
  /** At most this many entries in all. */
  readonly limit?: number;
  /** A chunk need not have more entries than this. */
  readonly chunkEntries?: number;
  /**
   * Bytes of keys and values after which a chunk ends. The entry that crosses the limit may still be
   * part of the chunk, and is if it is the first, so every chunk makes progress.
   */
  readonly chunkBytes: number;
}

export interface WriteOptions {
  /**
   * Required on purpose: forgetting it would lose acknowledged data when the machine dies. 'this' puts this write on
   * disk, and says nothing of earlier ones that are not: for callers that have those elsewhere.
   */
  readonly sync: boolean | 'this';
  /**
   * The operations put keys above all that the store has ever had, and other writes leave these keys alone until this
   * one is done. So a journal may take the place of a sync. Keys and values must not change until the write is done.
   */
  readonly appends?: boolean;
  /** Of a write that appends: what it and later ones put is deleted apart from what is there. */
  readonly beginsStretch?: boolean;
}

export interface KeyValueStore {
  /** Where its files are: for a picture of a store, those of the picture. */
  readonly location?: string;
  /** Only of a store whose values are encrypted. Its user hashes keys that are made of contents with this secret. */
  readonly secret?: Buffer;
  get(key: Uint8Array): Promise<Buffer | undefined>;
  /** The same at once, on the caller's own thread: for single reads that a computation cannot go on without. */
  getSync(key: Uint8Array): Buffer | undefined;
  /** The first chunk of a range. `done` says that nothing follows it; without it, something may. */
  readChunk(options: ReadOptions): Promise<{ readonly entries: readonly Entry[]; readonly done: boolean }>;
  /** The whole range in chunks, as it stood when the iteration began. */
  read(options: ReadOptions): AsyncGenerator<readonly Entry[], void, undefined>;
  /**
   * Applies the operations atomically, in their order. Keys and values are copied before it returns.
   * Of two writes begun without waiting for the first, either may come first.
   */
  write(operations: readonly StoreOperation[], options: WriteOptions): Promise<void>;
  /** Puts everything written so far on disk. */
  sync(): Promise<void>;
  /** Deletes a range from its lowest key up; neither atomic nor synced. */
  clear(range: KeyRange): Promise<void>;
  /** Takes values in the range that were deleted or replaced before the call off the disk, which frees their space. */
  compactRange(range: KeyRange): Promise<void>;
  /** Bytes of disk that the range takes, roughly; what is still in the write buffer may be missing. */
  approximateSize(range: KeyRange): Promise<number>;
  /** Waits for calls on their way, then closes. Closing twice does nothing. */
  close(): Promise<void>;
}

export interface OpenOptions {
  /** Bytes gathered in memory before they become a table on disk. Allocated as it fills; up to twice this is held. */
  readonly writeBufferBytes?: number;
  /** Bytes of cache for blocks read. */
  readonly cacheBytes?: number;
  /** False refuses a location that holds no store. */
  readonly createIfMissing?: boolean;
  /**
   * The latest writes may be missing here, in any pattern that a machine leaves which died, since a journal has them.
   * Then only what is surely damage is refused.
   */
  readonly isBehind?: boolean;
}

/** Opens and removes stores by location (a directory path for stores on disk). */
export interface StoreFactory {
  /** Refuses a store that has lost writes (StoreError of kind 'corrupt'), but for unsynced ones that a crash took. */
  open(location: string, options?: OpenOptions): Promise<KeyValueStore>;
  /** Opens a private picture of the store; the location itself is not changed, and need not be unlocked. */
  openReadOnly(location: string): Promise<KeyValueStore>;
  /** Removes the store, which must be closed. Removing what is not there does nothing. */
  destroy(location: string): Promise<void>;
  /**
   * Makes a damaged store, which must be closed, one that opens with everything in it that is intact. Only for an
   * owner who has taken note of the loss. Absent where nothing can be damaged.
   */
  salvage?(location: string): Promise<void>;
  /** Names of the stores directly within a directory, sorted; none if the directory is missing. */
  list(directory: string): Promise<string[]>;
  /** Moves a closed store within its directory, durably. */
  rename(from: string, to: string): Promise<void>;
  /**
   * Copies a store to another place, on another disk if need be, synced. What an earlier call has copied is not copied
   * again. Only a copy of a closed store is whole: calls before that leave little to the last one. Returns the bytes
   * that it has copied.
   */
  copy(from: string, to: string, signal?: AbortSignal): Promise<number>;
  /** Bytes of disk that a store takes; 0 if there is none. */
  sizeOf(location: string): Promise<number>;
  /** The disk that a directory is on; undefined where there is none below. */
  diskOf(directory: string): Promise<DiskSpace | undefined>;
  /** The same at once, for who must know before a write; undefined also where the disk does not say. */
  diskNow?(directory: string): DiskSpace | undefined;
  /** How many files the process may have open; undefined if that is not known. */
  openFilesLimit?(): number | undefined;
  /** Files for large values of a store. Without them it keeps all values itself. */
  valueFiles?(location: string): ValueFiles | undefined;
  /** Files for a journal that the stores of a directory share. Without them each store syncs for itself. */
  journalFiles?(directory: string): JournalFiles | undefined;
  /** Differs after each time that the store was opened for writing; undefined if there is none. */
  stampOf?(location: string): Promise<string | undefined>;
}

/** The files of one journal, by names that sort as they were made. */
export interface JournalFiles {
  list(): Promise<readonly string[]>;
  read(name: string): Promise<Buffer>;
  /** A new file, on disk with its name. */
  create(name: string): Promise<JournalFile>;
  /** Removes a file durably. */
  remove(name: string): Promise<void>;
  /** Resolves after the I/O events that are ready now have been handled, so that their appends share one write. */
  nextTurn?(): Promise<void>;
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
  /** Their names, in no order; none where there is no store. */
  list(): Promise<readonly string[]>;
  /** A new file, on disk with its name. */
  create(name: string): Promise<ValueFile>;
  /** To read, or to end it. */
  open(name: string): Promise<ValueFile>;
  /** Fewer bytes where the file has no more. */
  readSync(name: string, position: number, length: number): Buffer;
  remove(name: string): Promise<void>;
}

export interface ValueFile {
  size(): Promise<number>;
  /** Puts the bytes at a place of the file. With `sync` all that was written is on disk then. One call at a time. */
  write(bytes: readonly Uint8Array[], position: number, options: { readonly sync: boolean }): Promise<void>;
  sync(): Promise<void>;
  /** Takes off what is behind. */
  truncate(size: number): Promise<void>;
  /** Fewer bytes where the file has no more. */
  read(position: number, length: number): Promise<Buffer>;
  /**
   * These parts, which ascend, one behind the other in one buffer; fewer bytes where the file has no more. Absent: the file
   * could not leave out what lies between them without a copy.
   */
  readParts?(parts: readonly { readonly position: number; readonly length: number }[]): Promise<Buffer>;
  /** Once the calls on their way are done. */
  close(): Promise<void>;
}

export interface DiskSpace {
  readonly totalBytes: number;
  readonly usableBytes: number;
}
