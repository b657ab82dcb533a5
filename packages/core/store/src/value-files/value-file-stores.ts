/** Wraps a store factory so that large values are kept in separate files (value-file-store.ts). */
import { ConcurrencyLimit } from '@barnabas/common';
import type {
  DiskSpace,
  JournalFiles,
  KeyValueStore,
  OpenOptions,
  SalvageOptions,
  StoreFactory,
  StoreOperation,
  ValueFiles,
} from '../types.js';
import { levelStoreFactory } from '../level-store-factory.js';
import { ClosedAppends } from './appends-without-database.js';
import type { AppendTarget } from './appends-without-database.js';
import { LostValues } from './lost-values.js';
import { BEFORE_DATABASE, parseNames } from './names.js';
import type { ValueFileName } from './names.js';
import { POINTER_BYTES } from './pointers.js';
import { hasEnd, recoverLast, rewriteEnd } from './recovery.js';
import { ValueFileStore } from './value-file-store.js';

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

export class ValueFileStores implements StoreFactory {
  readonly reserve: StoreFactory['reserve'];
  readonly fingerprintOf: StoreFactory['fingerprintOf'];
  readonly #minValueBytes: number;
  readonly #opens = new ConcurrencyLimit(MAX_CONCURRENT_OPENS);
  readonly #closedWrites = new ConcurrencyLimit(MAX_CONCURRENT_CLOSED_APPENDS);
  /** Stores whose files were checked at an earlier open. A busy broker closes and reopens stores all the time. */
  readonly #checked = new Set<string>();
  /** Stores that this factory has closed cleanly, and that nothing has touched since. */
  readonly #closed = new Map<string, ClosedAppends>();

  constructor(
    private readonly factory: StoreFactory,
    private readonly options: ValueFileOptions,
  ) {
    this.reserve = factory.reserve && (async (location) => factory.reserve?.(location));
    this.fingerprintOf = factory.fingerprintOf && (async (...args) => factory.fingerprintOf?.(...args));
    this.#minValueBytes = Math.min(options.minWriteBytes, MIN_VALUE_BYTES);
  }

  async open(location: string, options: OpenOptions = {}): Promise<KeyValueStore> {
    const files = this.factory.valueFiles?.(location);
    return this.#opens.run(() =>
      files === undefined ? this.factory.open(location, options) : this.#open(location, files, options, false),
    );
  }

  appendToClosed(location: string, puts: readonly StoreOperation[], beginsStretch: boolean): Promise<void> | undefined {
    return this.options.isAllowed() ? this.#closed.get(location)?.append(puts, beginsStretch) : undefined;
  }

  async prepareClosedAppends(location: string, isEmpty: boolean, isUnopened: () => boolean): Promise<void> {
    await this.#endClosedAppends(location);
    const files = this.factory.valueFiles?.(location);
    if (files === undefined) return;
    const target = isEmpty
      ? { number: BEFORE_DATABASE }
      : await this.#closedWrites.run(() => this.#appendTargetOf(location, files));
    if (isUnopened()) this.#closed.set(location, new ClosedAppends(files, target, this.#closedWrites));
  }

  isClosedCleanly(location: string): boolean {
    return this.#closed.get(location)?.isAvailable === true;
  }

  async openReadOnly(location: string): Promise<KeyValueStore> {
    const store = await this.factory.openReadOnly(location);
    const at = store.location ?? location;
    const files = this.factory.valueFiles?.(at);
    if (files === undefined) return store;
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

  async destroy(location: string): Promise<void> {
    await this.#endClosedAppends(location);
    this.#checked.delete(location);
    return this.factory.destroy(location);
  }

  async salvage(location: string, options?: SalvageOptions): Promise<void> {
    await this.#endClosedAppends(location);
    await this.factory.salvage?.(location, options);
    const files = this.factory.valueFiles?.(location);
    if (files === undefined) return;
    await (await this.#open(location, files, {}, true)).close();
    const store = await this.factory.open(location);
    try {
      await new LostValues(store, files, parseNames(await files.list()), location).drop();
    } finally {
      await store.close();
    }
  }

  list(directory: string): Promise<string[]> {
    return this.factory.list(directory);
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#endClosedAppends(from);
    this.#checked.delete(from);
    return this.factory.rename(from, to);
  }

  copy(from: string, to: string, signal?: AbortSignal): Promise<number> {
    return this.factory.copy(from, to, signal);
  }

  sizeOf(location: string): Promise<number> {
    return this.factory.sizeOf(location);
  }

  diskOf(directory: string): Promise<DiskSpace | undefined> {
    return this.factory.diskOf(directory);
  }

  journalFiles(directory: string): JournalFiles | undefined {
    return this.factory.journalFiles?.(directory);
  }

  stampOf(location: string): Promise<string | undefined> {
    return this.factory.stampOf?.(location) ?? Promise.resolve(undefined);
  }

  diskNow(directory: string): DiskSpace | undefined {
    return this.factory.diskNow?.(directory);
  }

  async #open(location: string, files: ValueFiles, options: OpenOptions, acceptsLoss: boolean): Promise<KeyValueStore> {
    await this.#endClosedAppends(location);
    const names = parseNames(await files.list());
    const last = names.at(-1);
    const isBehind = last !== undefined && !(await hasEnd(files, last));
    const store = await this.factory.open(location, isBehind ? { ...options, isBehind } : options);
    try {
      if (isBehind)
        await recoverLast(store, files, last, {
          location,
          minValueBytes: this.#minValueBytes,
          acceptsLoss,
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
    if (last === undefined) return { number: (await this.stampOf(location)) === undefined ? BEFORE_DATABASE : 1 };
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
    const usableBytes = (): number | undefined => this.factory.diskNow?.(location)?.usableBytes;
    const sizes = { minWriteBytes, minValueBytes };
    return new ValueFileStore({ store, files, location, names, isAllowed, usableBytes, onClosed, ...sizes });
  }
}

/** Partition log databases as tools read and repair them. A tool's writes always stay in LevelDB. */
export const logStoreFactory: StoreFactory = new ValueFileStores(levelStoreFactory, {
  isAllowed: () => false,
  minWriteBytes: 0,
});
