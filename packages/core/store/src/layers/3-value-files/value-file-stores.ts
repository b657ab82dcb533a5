/** Wraps a store factory so that large values are kept in separate files (value-file-store.ts). */
import { ConcurrencyLimit } from '@barnabas/common';
import type { Permit } from '@barnabas/common';
import type {
  Disk,
  KeyValueStore,
  OpenOptions,
  SalvageOptions,
  StoreOperation,
  ValueFiles,
} from '../../api/key-value-store.js';
import { ClosedAppends } from './closed-appends.js';
import type { AppendTarget } from './closed-appends.js';
import { LostValues } from './lost-values.js';
import { BEFORE_DATABASE, parseNames } from '../../files/value-file-names.js';
import type { ValueFileName } from '../../files/value-file-names.js';
import { POINTER_BYTES } from './pointers.js';
import { recoverLast } from './recovery.js';
import { SparseValueFiles } from './sparse-value-files.js';
import type { SparseContext } from './sparse-value-files.js';
import { hasEnd, rewriteEnd } from '../../files/value-file-frames.js';
import { ValueFileStore } from './value-file-store.js';
import { StoreLayer } from '../store-layer.js';
import { levelStoreFactory } from '../4-leveldb/level-store-factory.js';

export interface ValueFileOptions {
  /** Whether new values may go to files: earlier releases cannot read them. */
  readonly isAllowed: () => boolean;
  /** Smaller appends stay in the database, where they are cheaper to write than in a file. */
  readonly minWriteBytes: number;
}

/** A smaller value of an append is copied into the database, where it takes no more space than a pointer would. */
const MIN_VALUE_BYTES = POINTER_BYTES + 1;
const MAX_CONCURRENT_CLOSED_APPENDS = 32;
/** Opening a store reads its write-ahead files into memory. */
const MAX_CONCURRENT_OPENS = 8;
const MAX_CONCURRENT_SHARED_READS = 8;

export class ValueFileStores extends StoreLayer<Disk> {
  readonly sparse: SparseContext;
  readonly #minValueBytes: number;
  readonly #opens = new ConcurrencyLimit(MAX_CONCURRENT_OPENS);
  readonly #closedWrites = new ConcurrencyLimit(MAX_CONCURRENT_CLOSED_APPENDS);
  /** Stores whose files were checked at an earlier open. A busy broker closes and reopens stores all the time. */
  readonly #checked = new Set<string>();
  /** Stores that this factory has closed cleanly, and that nothing has touched since. */
  readonly #closed = new Map<string, ClosedAppends>();

  constructor(
    disk: Disk,
    private readonly options: ValueFileOptions,
  ) {
    super(disk);
    const [sharedReads, changes] = [new ConcurrencyLimit(MAX_CONCURRENT_SHARED_READS), new ConcurrencyLimit(1)];
    this.sparse = { disk, sharedReads, changes, copies: 0 };
    this.#minValueBytes = Math.min(options.minWriteBytes, MIN_VALUE_BYTES);
  }

  override async open(location: string, options: OpenOptions = {}): Promise<KeyValueStore> {
    return this.#opens.run(() => this.#open(location, new SparseValueFiles(this.sparse, location), options));
  }

  /**
   * Syncs an append (see WriteOptions) to a closed store without opening it. Returns undefined if that is not possible
   * now. After a failure the store must be opened, and may or may not have the puts.
   */
  appendToClosed(location: string, puts: readonly StoreOperation[], beginsStretch: boolean): Promise<void> | undefined {
    return this.options.isAllowed() ? this.#closed.get(location)?.append(puts, beginsStretch) : undefined;
  }

  /** Makes appendToClosed possible for a store whose files are synced, unless `isUnopened` is false by then. */
  async prepareClosedAppends(location: string, isEmpty: boolean, isUnopened: () => boolean): Promise<void> {
    await this.#endClosedAppends(location);
    const files = new SparseValueFiles(this.sparse, location);
    const target = isEmpty
      ? { number: BEFORE_DATABASE }
      : await this.#closedWrites.run(() => this.#appendTargetOf(location, files));
    if (isUnopened()) this.#closed.set(location, new ClosedAppends(files, target, this.#closedWrites));
  }

  /** Whether this factory has closed the store without an error, and no append to it has failed or is in flight. */
  isClosedCleanly(location: string): boolean {
    return this.#closed.get(location)?.isAvailable === true;
  }

  override async openReadOnly(location: string): Promise<KeyValueStore> {
    const store = await this.below.openReadOnly(location);
    const at = store.location ?? location;
    const files = new SparseValueFiles(this.sparse, at, location);
    try {
      const names = parseNames(await files.list());
      const last = names.at(-1);
      if (last !== undefined && !(await hasEnd(files, last))) {
        await recoverLast(store, files, last, {
          location,
          minValueBytes: this.#minValueBytes,
          acceptsLoss: true,
          isReadOnlyCopy: true,
        });
      }
      return this.#over(store, files, location, names, () => false);
    } catch (error) {
      await store.close();
      throw error;
    }
  }

  override async destroy(location: string, permit: Permit): Promise<void> {
    await this.#endClosedAppends(location);
    this.#checked.delete(location);
    await new SparseValueFiles(this.sparse, location).releaseAll();
    await this.below.destroy(location, permit);
  }

  override async salvage(location: string, options: SalvageOptions): Promise<void> {
    await this.#endClosedAppends(location);
    await this.below.salvage(location, options);
    const files = new SparseValueFiles(this.sparse, location);
    await (await this.#open(location, files, {}, options ?? {})).close();
    const store = await this.below.open(location);
    try {
      await new LostValues(store, files, parseNames(await files.list()), location).drop(options);
    } finally {
      await store.close();
    }
  }

  override async rename(from: string, to: string): Promise<void> {
    await this.#endClosedAppends(from);
    this.#checked.delete(from);
    return new SparseValueFiles(this.sparse, from).renameStore(to);
  }

  /** The copy does not depend on shared files. */
  override copy(from: string, to: string, signal?: AbortSignal): Promise<number> {
    return new SparseValueFiles(this.sparse, from).copyStore(to, signal);
  }

  async #open(
    location: string,
    files: ValueFiles,
    options: OpenOptions,
    salvage?: SalvageOptions,
  ): Promise<KeyValueStore> {
    const acceptsLoss = salvage !== undefined;
    await this.#endClosedAppends(location);
    const names = parseNames(await files.list());
    const last = names.at(-1);
    const isBehind = last !== undefined && !(await hasEnd(files, last));
    const store = await this.below.open(location, isBehind ? { ...options, isBehind } : options);
    try {
      if (isBehind)
        await recoverLast(store, files, last, {
          location,
          minValueBytes: this.#minValueBytes,
          acceptsLoss,
          beforeLosingEnd: salvage?.beforeLosingEnd,
          onSetAside: options.onSetAside,
        });
      else if (last !== undefined) await rewriteEnd(files, last);
      if (!acceptsLoss && !this.#checked.has(location)) await new LostValues(store, files, names, location).check();
      this.#checked.add(location);
      const onClosed = (number: number): void =>
        void this.#closed.set(location, new ClosedAppends(files, { number }, this.#closedWrites));
      return this.#over(store, files, location, names, this.options.isAllowed, acceptsLoss ? undefined : onClosed);
    } catch (error) {
      await store.close();
      throw error;
    }
  }

  async #appendTargetOf(location: string, files: ValueFiles): Promise<AppendTarget> {
    const last = parseNames(await files.list()).at(-1);
    if (last === undefined) return { number: (await this.below.stampOf(location)) === undefined ? BEFORE_DATABASE : 1 };
    if (await hasEnd(files, last)) return { number: last.number + 1 };
    const file = await files.open(last.name);
    return { name: last.name, end: await file.size().finally(() => file.close()) };
  }

  async #endClosedAppends(location: string): Promise<void> {
    const closed = this.#closed.get(location);
    this.#closed.delete(location);
    await closed?.idle();
  }

  #over(
    store: KeyValueStore,
    files: ValueFiles,
    location: string,
    names: readonly ValueFileName[],
    isAllowed: () => boolean,
    onClosed?: (nextFileNumber: number) => void,
  ): ValueFileStore {
    const { minWriteBytes } = this.options;
    const minValueBytes = this.#minValueBytes;
    const usableBytes = (): number | undefined => this.below.diskNow(location)?.usableBytes;
    const sizes = { minWriteBytes, minValueBytes };
    return new ValueFileStore({ store, files, location, names, isAllowed, usableBytes, onClosed, ...sizes });
  }
}

/** Partition log databases as tools read and repair them. A tool's writes always stay in LevelDB. */
export const logStoreFactory: ValueFileStores = new ValueFileStores(levelStoreFactory, {
  isAllowed: () => false,
  minWriteBytes: 0,
});
