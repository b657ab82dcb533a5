/**
 * A store that writes the values of large appends to files and keeps only pointers in the database (pointers.ts). A
 * value is thus written once, whereas LevelDB writes it to its log and again to a table. A file whose values are all
 * deleted is removed as a whole.
 *
 * Invariants:
 *   V1  an append that was acknowledged as synced is on disk, in a file that recovery reads (recovery.ts);
 *   V2  recovery never restores a key that was later changed or deleted: before a write touches keys of the
 *       current file, the database is synced and the file gets its end frame;
 *   V3  only the last file may lack an end frame;
 *   V4  a file is removed once nothing on disk points to it;
 *   V5  before an append to a file counts as synced, the database has a synced pointer to the file, so its loss is noticed;
 *   V6  a file's content is synced before its end frame is written. After a failed write or sync, it gets none.
 * All other values stay in the database. That includes those written by compaction, which would otherwise leave gaps in
 * files.
 */
import type { Permit } from '@barnabas/common';
import { StoreError } from '../../api/errors.js';
import { FailureLatch } from '../../api/failure-latch.js';
import { copyOf, sizeOf } from '../../api/operations.js';
import type {
  Entry,
  KeyRange,
  KeyValueStore,
  ReadOptions,
  StoreOperation,
  ValueFile,
  ValueFiles,
  WriteOptions,
} from '../../api/key-value-store.js';
import { hasDeletedSmallValues } from './small-values.js';
import { END_BYTES, encodeEnd, encodeWrite, fitsInFile, frameAt } from '../../files/value-file-frames.js';
import type { Put } from '../../files/value-file-frames.js';
import { nameOf } from '../../files/value-file-names.js';
import type { ValueFileName } from '../../files/value-file-names.js';
import { DeferredEntries } from './deferred-entries.js';
import { encodeLiteral, encodePointer, pointerOf, withAdjacentPointers } from './pointers.js';
import { LostValues } from './lost-values.js';
import { ValueReader } from './value-reader.js';

/** A file is ended at this size, even if no new stretch begins. */
const MAX_FILE_BYTES = 128 * 1024 * 1024;
/** Moving values into LevelDB writes them twice, to its log and to a table, before their file is removed. */
const MOVE_SPACE_FACTOR = 2;
const MOVE_BATCH_BYTES = 2 * 1024 * 1024;
const SCAN_BATCH_BYTES = 256 * 1024;
const MAX_CHUNK_ENTRIES = 1024;
/** How many files from an earlier run each compaction also examines. Examining a file reads all its keys. */
const FILES_EXAMINED_PER_COMPACTION = 16;

/** The file that appends go to. */
interface Current {
  readonly name: ValueFileName;
  readonly file: ValueFile;
  end: number;
  /** Everything before this position is on disk. */
  synced: number;
  /** The number of values in the file that the database points to. */
  count: number;
  /** Whether the database has a synced pointer to the file. */
  isReferenced: boolean;
}

export interface ValueFileStoreParts {
  readonly store: KeyValueStore;
  readonly files: ValueFiles;
  readonly location: string;
  /** The existing files, all of which have an end frame. */
  readonly names: readonly ValueFileName[];
  readonly isAllowed: () => boolean;
  /** The free disk space, or undefined if it is unknown. */
  readonly usableBytes: () => number | undefined;
  /** Smaller appends stay in the database. */
  readonly minWriteBytes: number;
  /** Smaller values stay in the database, even within a large append. */
  readonly minValueBytes: number;
  /** The store was closed, and all its files have an end frame. */
  readonly onClosed: ((nextFileNumber: number) => void) | undefined;
}

export class ValueFileStore implements KeyValueStore {
  readonly location: string;
  readonly #store: KeyValueStore;
  readonly #reader: ValueReader;
  readonly #late: DeferredEntries;
  #names: ValueFileName[];
  #nextNumber: number;
  #current: Current | undefined;
  #beginsStretch = false;
  /** Serializes assigning file positions to appends and ending files. */
  #writeQueue: Promise<unknown> = Promise.resolve();
  /** Resolves once no append to the file is in flight. */
  #written: Promise<void> = Promise.resolve();
  readonly #latch = new FailureLatch();
  /** Counts the unsynced database-only writes, and how many of them have been synced since. */
  #unsynced = 1;
  #syncedCount = 0;
  /** Changes in flight. Moving values into the database and changing keys are mutually exclusive. */
  readonly #changing = new Set<Promise<unknown>>();
  #moving: Promise<unknown> | undefined;
  /** The numbers of partly deleted files whose live values could not be moved for lack of disk space. */
  readonly #postponed = new Set<number>();
  /** The numbers of files that existed at open. An earlier run may have postponed or not finished their removal. */
  readonly #unexaminedFiles: Set<number>;
  #compacting: Promise<unknown> = Promise.resolve();
  /**
   * The approximate size of the values read so far, used to estimate the entries per chunk. It starts low: that wastes
   * some pointers once, whereas a high estimate costs hundreds of sequential database calls if the values are small.
   */
  #typicalBytes = 256;
  #closing: Promise<void> | undefined;

  constructor(private readonly parts: ValueFileStoreParts) {
    this.location = parts.location;
    this.#store = parts.store;
    this.#late = new DeferredEntries(parts.store, (error) => this.#latch.fail(error));
    this.#names = [...parts.names];
    this.#unexaminedFiles = new Set(parts.names.map(({ number }) => number));
    this.#nextNumber = (parts.names.at(-1)?.number ?? 0) + 1;
    this.#reader = new ValueReader(parts.files, parts.location, parts.names);
  }

  get(key: Uint8Array): Promise<Buffer | undefined> {
    return this.#reader.withValuesPinned(async () => {
      await this.#late.written();
      const stored = await this.#store.get(key);
      return stored === undefined
        ? undefined
        : (await this.#load([{ key: Buffer.from(key), value: stored }]))[0]?.value;
    });
  }

  async readChunk(options: ReadOptions): Promise<{ readonly entries: readonly Entry[]; readonly done: boolean }> {
    await this.#late.written();
    if (options.keysOnly === true) return this.#store.readChunk(options);
    if (this.#names.length === 0) {
      const { entries, done } = await this.#store.readChunk(options);
      return { entries: await this.#load(entries), done };
    }
    for await (const chunk of this.#chunks(options)) return chunk;
    return { entries: [], done: true };
  }

  async *read(options: ReadOptions): AsyncGenerator<readonly Entry[], void, undefined> {
    await this.#late.written();
    if (options.keysOnly === true) yield* this.#store.read(options);
    else for await (const { entries } of this.#chunks(options)) yield entries;
  }

  write(operations: readonly StoreOperation[], options: WriteOptions): Promise<void> {
    if (operations.length === 0) return options.sync === false ? Promise.resolve() : this.sync();
    if (options.beginsStretch === true) this.#beginsStretch = true;
    if (options.appends === true && this.#isForFile(operations))
      return this.#append(operations as readonly Put[], options);
    const literal = operations.map(withLiteral);
    if (options.appends === true) return this.#writeToDatabase(literal, options);
    const isInFile = this.#isInCurrent((firstKey) => operations.some(({ key }) => Buffer.compare(key, firstKey) >= 0));
    if (!isInFile && this.#moving === undefined) return this.#change(() => this.#writeToDatabase(literal, options));
    const copies = literal.map(copyOf);
    return this.#changeSerialized(isInFile, () => this.#writeToDatabase(copies, options));
  }

  sync(): Promise<void> {
    return this.#runSerialized(async () => {
      await this.#syncFile();
      this.#latch.check();
      await this.#syncDatabase();
    });
  }

  clear(range: KeyRange, permit: Permit): Promise<void> {
    const { lt } = range;
    const isInFile = this.#isInCurrent((firstKey) => lt === undefined || Buffer.compare(lt, firstKey) > 0);
    return this.#changeSerialized(isInFile, () =>
      this.#store.clear(range, permit).finally(() => void this.#unsynced++),
    );
  }

  compactRange(range: KeyRange): Promise<void> {
    const compacted = this.#compacting.then(async () => {
      await this.#removeFiles(range);
      await this.#store.compactRange(range);
    });
    this.#compacting = compacted.catch(() => undefined);
    return compacted;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await this.#compacting;
    try {
      await this.#runSerialized(async () => {
        await this.#written;
        // The failure has been reported, and the next open recovers the file.
        if (!this.#latch.hasFailed) await this.#endFile();
      });
    } finally {
      await this.#reader.close();
      await this.#store.close();
    }
    if (!this.#latch.hasFailed) this.parts.onClosed?.(this.#nextNumber);
  }

  // --- appends ---

  #isForFile(operations: readonly StoreOperation[]): boolean {
    return sizeOf(operations) >= this.parts.minWriteBytes && this.parts.isAllowed() && fitsInFile(operations);
  }

  /** Appends are assigned positions serially, then written concurrently, and complete in order. */
  async #append(puts: readonly Put[], { sync }: WriteOptions): Promise<void> {
    const { written } = await this.#runSerialized(() => this.#begin(puts, sync !== false));
    await written;
    if (sync === true) await this.#syncDatabase();
  }

  async #begin(puts: readonly Put[], sync: boolean): Promise<{ readonly written: Promise<void> }> {
    this.#latch.check();
    try {
      if (this.#beginsStretch || (this.#current?.end ?? 0) >= MAX_FILE_BYTES) await this.#endFile();
      this.#beginsStretch = false;
      const current = this.#current ?? (await this.#beginFile(puts[0]?.key ?? Buffer.alloc(0)));
      const written = this.#write(puts, sync, current);
      this.#written = written.catch(() => undefined);
      // Wait for an unsynced write, because a later synced one would not cover data that has yet to arrive.
      if (!sync) await written;
      return { written };
    } catch (error) {
      this.#latch.fail(error);
      throw error;
    }
  }

  async #write(puts: readonly Put[], sync: boolean, current: Current): Promise<void> {
    const before = this.#written;
    const position = current.end;
    const head = encodeWrite(puts, position, current.synced);
    const chunks: Uint8Array[] = [head];
    for (const { value } of puts) if (value.length > 0) chunks.push(value);
    current.end += head.length;
    const places = puts.map((put) => this.#place(put, current));
    const { end } = current;
    await this.#latch.run(() => current.file.write(chunks, position, { sync }));
    await before;
    this.#latch.check();
    this.#late.add(places);
    if (!sync) return;
    current.synced = end;
    await this.#reference(current);
  }

  #place({ type, key, value }: Put, current: Current): Put {
    const { end: position } = current;
    current.end += value.length;
    if (value.length < this.parts.minValueBytes) return { type, key, value: Buffer.from(encodeLiteral(value)) };
    current.count++;
    return { type, key, value: encodePointer({ file: current.name.number, position, length: value.length }) };
  }

  async #beginFile(firstKey: Uint8Array): Promise<Current> {
    const name = nameOf(this.#nextNumber, firstKey);
    const file = await this.parts.files.create(name.name);
    this.#nextNumber++;
    this.#names.push(name);
    this.#reader.add(name, file);
    this.#current = { name, file, end: 0, synced: 0, count: 0, isReferenced: false };
    return this.#current;
  }

  async #endFile(): Promise<void> {
    await this.#written;
    const current = this.#current;
    if (current === undefined) return;
    await this.#latch.run(async () => {
      if (current.synced < current.end) await current.file.sync();
      await this.#syncPointers();
      await current.file.write([encodeEnd(current.end, current.count)], current.end, { sync: true });
    });
    this.#current = undefined;
    this.#reader.written(current.name.number);
  }

  async #syncFile(): Promise<void> {
    await this.#written;
    const current = this.#current;
    if (current === undefined || current.synced === current.end) return;
    await this.#latch.run(() => current.file.sync());
    current.synced = current.end;
    await this.#reference(current);
  }

  /** Establishes V5. */
  async #reference(current: Current): Promise<void> {
    if (current.isReferenced || current.count === 0) return;
    await this.#latch.run(() => this.#syncPointers());
    current.isReferenced = true;
  }

  async #syncPointers(): Promise<void> {
    await this.#late.written();
    const unsynced = this.#unsynced;
    await this.#store.sync();
    this.#syncedCount = unsynced;
  }

  /** Whether the current file has all unsynced writes, so that LevelDB needs no sync. */
  get #isInFile(): boolean {
    return this.#current !== undefined && this.#syncedCount === this.#unsynced;
  }

  async #syncDatabase(): Promise<void> {
    if (this.#isInFile) return;
    const unsynced = this.#unsynced;
    await this.#store.sync();
    this.#syncedCount = unsynced;
  }

  #runSerialized<T>(job: () => Promise<T>): Promise<T> {
    const turn = this.#writeQueue.then(job);
    this.#writeQueue = turn.catch(() => undefined);
    return turn;
  }

  // --- other writes ---

  async #writeToDatabase(operations: readonly StoreOperation[], { sync }: WriteOptions): Promise<void> {
    this.#latch.check();
    if (sync === 'this') return this.#store.write(operations, { sync });
    if (sync === false) return this.#store.write(operations, { sync }).finally(() => this.#unsynced++);
    const unsynced = this.#unsynced;
    await this.#store.write(operations, { sync: this.#isInFile ? 'this' : true });
    this.#syncedCount = Math.max(this.#syncedCount, unsynced);
    if (this.#current !== undefined && this.#current.synced < this.#current.end) await this.sync();
  }

  /** Whether a change may touch keys of the current file. */
  #isInCurrent(reaches: (firstKey: Buffer) => boolean): boolean {
    return this.#current !== undefined && reaches(this.#current.name.firstKey);
  }

  async #changeSerialized(isInFile: boolean, change: () => Promise<void>): Promise<void> {
    if (isInFile) await this.#runSerialized(() => this.#endFile());
    while (this.#moving !== undefined) await this.#moving;
    return this.#change(change);
  }

  async #change(change: () => Promise<void>): Promise<void> {
    const changing = change();
    const settled = changing.catch(() => undefined);
    this.#changing.add(settled);
    await changing.finally(() => this.#changing.delete(settled));
  }

  // --- removing unneeded files ---

  /**
   * Removes the files that have deleted values in the range, after moving their live values into the database. This
   * proceeds file by file and only while there is enough free space, because a database that fills the disk rejects all
   * further writes. Postponed files are retried regardless of the range, and files from an earlier run are examined a
   * few at a time.
   */
  async #removeFiles(range: KeyRange): Promise<void> {
    let removed: ValueFileName[] = [];
    const remove = async (): Promise<void> => {
      if (removed.length === 0) return;
      await this.#store.sync();
      const names = removed;
      removed = [];
      this.#names = this.#names.filter((name) => !names.includes(name));
      for (const { number } of names) this.#postponed.delete(number);
      await this.#reader.remove(names);
    };
    const examined = new Set([...this.#unexaminedFiles].slice(0, FILES_EXAMINED_PER_COMPACTION));
    for (const name of this.#names) {
      if (name === this.#current?.name) continue;
      const own = this.#ownRange(name);
      if (!overlap(own, range) && !this.#postponed.has(name.number) && !examined.has(name.number)) continue;
      this.#unexaminedFiles.delete(name.number);
      const keys = await withAdjacentPointers(this.#store, name.number, own);
      const left = await this.#countLiveValues(name, keys);
      if (left.count === 0) {
        removed.push(name);
        continue;
      }
      if (left.count === (await this.#writtenTo(name))) {
        // This check reads the whole file. Deleting the oldest keys does not justify that for the files after them.
        const mayHaveChanged = range.gte !== undefined || this.#postponed.has(name.number) || overlap(own, range);
        if (!mayHaveChanged || !(await hasDeletedSmallValues(this.#store, this.parts.files, name))) continue;
      }
      await remove();
      if (MOVE_SPACE_FACTOR * left.bytes > (this.parts.usableBytes() ?? Infinity)) {
        this.#postponed.add(name.number);
        continue;
      }
      await this.#moveValues(name, keys);
      removed.push(name);
      await remove();
    }
    await remove();
  }

  #ownRange(name: ValueFileName): KeyRange {
    const upper = this.#names[this.#names.indexOf(name) + 1]?.firstKey;
    return { gte: name.firstKey, ...(upper === undefined ? {} : { lt: upper }) };
  }

  /** Counts the file's values that the database still points to. */
  async #countLiveValues(
    { number }: ValueFileName,
    own: KeyRange,
  ): Promise<{ readonly count: number; readonly bytes: number }> {
    let count = 0;
    let bytes = 0;
    for await (const entries of this.#store.read({ ...own, chunkBytes: SCAN_BATCH_BYTES })) {
      for (const { value } of entries) {
        const pointer = pointerOf(value);
        if (pointer?.file !== number) continue;
        count++;
        bytes += pointer.length;
      }
    }
    return { count, bytes };
  }

  async #writtenTo({ number }: ValueFileName): Promise<number> {
    const { bytes, position } = await this.#reader.tail(number, END_BYTES);
    const end = frameAt(bytes, 0, position);
    return end?.kind === 'end' ? end.count : -1;
  }

  async #moveValues({ number }: ValueFileName, own: KeyRange): Promise<void> {
    for (let from = own.gte; from !== undefined; ) {
      const range: KeyRange = { ...own, gte: from };
      from = await this.#exclusively(async () => {
        const { entries, next } = await this.#nextPointers(number, range);
        const loaded = await this.#load(entries);
        const puts = loaded.map(({ key, value }) => withLiteral({ type: 'put', key, value }));
        if (puts.length > 0) await this.#store.write(puts, { sync: false });
        return next;
      });
    }
  }

  /** `next` is the key to resume from. */
  async #nextPointers(
    number: number,
    range: KeyRange,
  ): Promise<{ readonly entries: Entry[]; readonly next: Buffer | undefined }> {
    const entries: Entry[] = [];
    let bytes = 0;
    for await (const chunk of this.#store.read({ ...range, chunkBytes: SCAN_BATCH_BYTES })) {
      for (const entry of chunk) {
        const pointer = pointerOf(entry.value);
        if (pointer?.file !== number) continue;
        entries.push(entry);
        bytes += pointer.length;
        if (bytes >= MOVE_BATCH_BYTES) return { entries, next: Buffer.concat([entry.key, Buffer.alloc(1)]) };
      }
    }
    return { entries, next: undefined };
  }

  /** Runs a job while no keys change, except for those that appends add. */
  async #exclusively<T>(job: () => Promise<T>): Promise<T> {
    const run = Promise.all(this.#changing).then(job);
    const settled = run.catch(() => undefined);
    this.#moving = settled;
    try {
      return await run;
    } finally {
      if (this.#moving === settled) this.#moving = undefined;
    }
  }

  // --- reads ---

  /** If values are missing, the error names the whole range of keys that has lost them. */
  async #load(entries: readonly Entry[]): Promise<Entry[]> {
    try {
      return await this.#reader.load(entries);
    } catch (error) {
      const [first, ...others] = entries.map(({ key }) => key).sort(Buffer.compare);
      if (!(error instanceof StoreError) || error.kind !== 'corrupt' || first === undefined) throw error;
      const lost = new LostValues(this.#store, this.parts.files, this.#names, this.location);
      throw (await lost.describe(first, others.at(-1) ?? first).catch(() => undefined)) ?? error;
    }
  }

  async *#chunks(options: ReadOptions): AsyncGenerator<{ readonly entries: Entry[]; readonly done: boolean }> {
    const { chunkBytes } = options;
    const chunkEntries = Math.min(MAX_CHUNK_ENTRIES, Math.max(2, Math.ceil(chunkBytes / this.#typicalBytes) + 1));
    const end = this.#reader.begin();
    try {
      let entries: Entry[] = [];
      let bytes = 0;
      for await (const found of this.#store.read({ ...options, chunkEntries })) {
        for (const entry of found) {
          const size = entry.key.length + (pointerOf(entry.value)?.length ?? entry.value.length);
          // Leave out the entry that crosses the limit, because reading it from its file would often be wasted.
          if (entries.length > 0 && bytes + size > chunkBytes) {
            this.#typicalBytes = Math.max(64, (this.#typicalBytes + bytes / entries.length) / 2);
            yield { entries: await this.#load(entries), done: false };
            entries = [];
            bytes = 0;
          }
          entries.push(entry);
          bytes += size;
        }
      }
      if (entries.length > 0) yield { entries: await this.#load(entries), done: true };
    } finally {
      end();
    }
  }
}

function withLiteral(operation: StoreOperation): StoreOperation {
  if (operation.type === 'del') return operation;
  const value = encodeLiteral(operation.value);
  return value === operation.value ? operation : { ...operation, value };
}

function overlap(one: KeyRange, other: KeyRange): boolean {
  const isBelow = (a: KeyRange, b: KeyRange): boolean =>
    a.lt !== undefined && b.gte !== undefined && Buffer.compare(a.lt, b.gte) <= 0;
  return !isBelow(one, other) && !isBelow(other, one);
}
