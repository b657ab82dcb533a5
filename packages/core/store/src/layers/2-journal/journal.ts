/**
 * The write-ahead log that the stores of a directory share. One write and one sync make everything durable that arrived
 * during the previous write. Owns the files and the order of their records; journaled-stores.ts decides when a file
 * may be removed.
 *
 * Invariants:
 *   J1  a write begins only after the previous one is synced;
 *   J2  sequences increase across all files;
 *   J3  files are removed oldest first, so a settled record outlives the puts that it cancels.
 */
import { assert, deferred, toError } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import { StoreError } from '../../api/errors.js';
import type { JournalFile, JournalFiles } from '../../api/key-value-store.js';
import { frameRecord, maxFramedBytes } from '../../files/write-ahead-log.js';
import type { FoundFile, JournalContent } from './journal-content.js';
import type { JournalLedger } from './journal-ledger.js';
import { encodedBytes, encodeJournalRecord } from './journal-records.js';
import type { NewRecord, Put } from './journal-records.js';

/** A put counts as at least this many bytes. That bounds the number of puts, and with it the memory of a replay. */
export const MIN_PUT_WEIGHT = 512;
/** Further records wait for the next write. */
const MAX_WRITE_BYTES = 4 * 1024 * 1024;

/** The name of a store within its directory, as a string and encoded. */
export interface StoreName {
  readonly text: string;
  readonly bytes: Buffer;
}

export interface JournalEvents {
  /** A write of this size, with puts in it, is synced. */
  readonly onWritten: (weight: number) => void;
  readonly onFileEnded: () => void;
  /** The file that referred to this shared file is durably removed. */
  readonly onUnpinned: (sharedFile: number) => void;
  /** A write failed. Its records are rejected, and the next write begins a new file. */
  readonly onWriteFailed: (error: unknown) => void;
}

/** What the previous process left. */
export interface JournalParts {
  readonly files: JournalFiles;
  readonly content: JournalContent;
  readonly ledger: JournalLedger;
  /** Higher than the number of every file that exists or is lost. */
  readonly nextFile: number;
  /** False if the journal is disabled and has no files. Every write then goes directly to an open database. */
  readonly isEnabled: boolean;
}

interface CurrentFile {
  readonly name: string;
  readonly file: JournalFile;
  readonly stores: Set<string>;
  position: number;
  weight: number;
  lastSequence: number;
}

/** The records of one write. */
interface Group {
  readonly records: NewRecord[];
  readonly stores: string[];
  readonly done: Deferred<void>;
  /** Resolves when the ledger covers the puts too. Set by the first put. */
  covered: Deferred<void> | undefined;
  weight: number;
  lastSequence: number;
  endsFile: boolean;
}

export class Journal {
  readonly #files: JournalFiles;
  readonly #ledger: JournalLedger;
  readonly #ended: FoundFile[];
  #current: CurrentFile | undefined;
  #stamp = Buffer.alloc(0);
  #nextSequence: number;
  #nextFile: number;
  #bytes: number;
  readonly #groups: Group[] = [];
  #running: Promise<void> | undefined;
  #isClosed = false;
  /** Reused for each record and each write. */
  #recordBuffer = Buffer.alloc(0);
  #writeBuffer = Buffer.alloc(0);

  constructor(
    { files, content, ledger, nextFile }: JournalParts,
    /** The size at which a file ends. */
    private readonly fileBytes: () => number,
    private readonly events: JournalEvents,
  ) {
    this.#files = files;
    this.#ledger = ledger;
    // Without their records, which would keep the files in memory.
    this.#ended = content.files.map(({ name, bytes, sharedBytes, lastSequence, stores, sharedFile }) => ({
      name,
      bytes: bytes + sharedBytes,
      lastSequence,
      stores,
      sharedFile,
    }));
    this.#bytes = this.#ended.reduce((sum, file) => sum + file.bytes, 0);
    this.#nextSequence = content.nextSequence;
    this.#nextFile = nextFile;
  }

  get nextSequence(): number {
    return this.#nextSequence;
  }

  /** The size of all files and of the records that wait to be written. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The size of the current file, or 0 if it holds no puts. */
  get currentBytes(): number {
    return this.#current !== undefined && this.#current.lastSequence >= 0 ? this.#current.weight : 0;
  }

  /** The oldest file, unless it is still written to. */
  get oldest(): FoundFile | undefined {
    return this.#ended[0];
  }

  /** Records which opening of the directory the journal belongs to. */
  begin(stamp: string): Promise<void> {
    this.#stamp = Buffer.from(stamp);
    return this.#enqueue({ kind: 'begin', stamp: this.#stamp }, 0).done.promise;
  }

  /** Resolves when the puts are synced; they must not change until then. Puts are written in the order of the calls. */
  put(store: StoreName, puts: readonly Put[]): Promise<void> {
    const sequence = this.#nextSequence++;
    const group = this.#enqueue({ kind: 'puts', sequence, store: store.bytes, puts }, puts.length * MIN_PUT_WEIGHT);
    group.stores.push(store.text);
    group.lastSequence = sequence;
    if (this.#isClosed) return group.done.promise;
    group.covered ??= deferred<void>();
    return group.covered.promise;
  }

  /** Cancels the store's puts below a sequence: they are not replayed. */
  settled(store: StoreName, below: number): Promise<void> {
    return this.#enqueue({ kind: 'settled', below, store: store.bytes }, 0).done.promise;
  }

  /** Ends the current file, so that it can be removed. */
  endFile(): Promise<void> {
    const group = this.#enqueue({ kind: 'begin', stamp: this.#stamp }, 0);
    group.endsFile = true;
    return group.done.promise;
  }

  /** Call it once all puts of the oldest file are synced elsewhere. */
  async removeOldest(): Promise<void> {
    const [oldest] = this.#ended;
    assert(oldest !== undefined, 'the current journal file must not be removed');
    await this.#ledger.forget(oldest.name);
    await this.#files.remove(oldest.name);
    if (oldest.sharedFile !== undefined) this.events.onUnpinned(oldest.sharedFile);
    this.#ended.shift();
    this.#bytes -= oldest.bytes;
  }

  /** Finishes the queued writes and ends the current file. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#running;
    await this.#end(true);
  }

  #enqueue(record: NewRecord, minWeight: number): Group {
    if (this.#isClosed) {
      const rejected = newGroup();
      rejected.done.reject(new StoreError('closed', 'the journal is closed', ''));
      return rejected;
    }
    let group = this.#groups.at(-1);
    if (group === undefined || group.weight >= MAX_WRITE_BYTES) {
      group = newGroup();
      this.#groups.push(group);
    }
    const weight = Math.max(minWeight, maxFramedBytes(encodedBytes(record)));
    group.records.push(record);
    group.weight += weight;
    this.#bytes += weight;
    this.#running ??= this.#run();
    return group;
  }

  async #run(): Promise<void> {
    while (this.#groups.length > 0) {
      await this.#files.nextTurn();
      const group = this.#groups.shift();
      if (group !== undefined) await this.#commit(group);
    }
    this.#running = undefined;
  }

  async #commit(group: Group): Promise<void> {
    try {
      const current = this.#current ?? (await this.#createFile());
      // Counted before the write: the records of a failed write may be on disk nevertheless.
      for (const store of group.stores) current.stores.add(store);
      current.lastSequence = Math.max(current.lastSequence, group.lastSequence);
      current.weight += group.weight;
      // Every file starts with the stamp, because the files before it will be removed.
      if (current.position === 0) await this.#write(current, [{ kind: 'begin', stamp: this.#stamp }]);
      await this.#write(current, group.records);
      // The next write must not wait for the ledger: reopening its store writes a new stamp to the journal.
      const listed = this.#ledger.synced(current.name, current.position, group.stores)?.then(
        () => group.covered?.resolve(),
        (error: unknown) => {
          this.events.onWriteFailed(error);
          group.covered?.reject(toError(error));
        },
      );
      if (listed === undefined) group.covered?.resolve();
      if (group.endsFile || current.weight >= this.fileBytes()) await this.#end(true);
      group.done.resolve();
      if (!this.#isClosed && group.stores.length > 0) this.events.onWritten(group.weight);
    } catch (error) {
      if (this.#current === undefined) this.#bytes -= group.weight;
      this.events.onWriteFailed(error);
      // Records after a partial write would be unreadable, and a failed sync is final.
      await this.#end(false);
      // Nobody waits for `done` if the group has only puts.
      group.done.promise.catch(() => undefined);
      group.done.reject(toError(error));
      group.covered?.reject(toError(error));
    }
  }

  async #createFile(): Promise<CurrentFile> {
    const name = String(this.#nextFile++).padStart(10, '0');
    const file = await this.#files.create(name);
    this.#ledger.created(name);
    this.#current = { name, file, stores: new Set<string>(), position: 0, weight: 0, lastSequence: -1 };
    return this.#current;
  }

  async #write(current: CurrentFile, records: readonly NewRecord[]): Promise<void> {
    let end = 0;
    for (const record of records) {
      const bytes = encodedBytes(record);
      if (bytes > this.#recordBuffer.length) this.#recordBuffer = Buffer.allocUnsafeSlow(2 * bytes);
      const needed = end + maxFramedBytes(bytes);
      if (needed > this.#writeBuffer.length) this.#writeBuffer = Buffer.concat([this.#writeBuffer], 2 * needed);
      const encoded = encodeJournalRecord(record, current.position, this.#recordBuffer);
      end = frameRecord(encoded, this.#writeBuffer, end, current.position);
    }
    await current.file.append(this.#writeBuffer.subarray(0, end));
    current.position += end;
  }

  /** The next write creates a new file. The records are synced by now, so a failure here loses nothing. */
  async #end(writesEnd: boolean): Promise<void> {
    const current = this.#current;
    if (current === undefined) return;
    this.#current = undefined;
    const { name, file, weight, lastSequence, stores } = current;
    if (writesEnd) await this.#write(current, [{ kind: 'end' }]).catch(this.events.onWriteFailed);
    await file.close().catch(this.events.onWriteFailed);
    this.#ended.push({ name, bytes: weight, lastSequence, stores });
    if (!this.#isClosed) this.events.onFileEnded();
  }
}

function newGroup(): Group {
  const done = deferred<void>();
  return {
    records: [],
    stores: [],
    done,
    covered: undefined,
    weight: 0,
    lastSequence: -1,
    endsFile: false,
  };
}
