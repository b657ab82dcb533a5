/**
 * One store on a simulated disk. A synced write takes two events, so power can be lost after it reaches the operating
 * system but before it reaches the disk. A process's calls can complete in any order.
 *
 * A write is applied or rejected atomically (KV2 of the port). A sync persists all writes applied before it, like an
 * fsync of LevelDB's write-ahead log. A failed sync drops that data, and the next one succeeds: only the product's
 * FailureLatch, which LevelStore also uses, makes the failure permanent (KV6).
 */
import { StoreError, copyOf } from '@barnabas/store';
import type { Entry, FailureLatch, KeyRange, KeyValueStore, MemoryStore, ReadOptions } from '@barnabas/store';
import type { StoreOperation, WriteOptions } from '@barnabas/store';
import type { Scope } from '../kernel/scheduler.js';
import { diskError } from './disk-errors.js';
import type { SimulatedDisk } from './simulated-disk.js';

export class MountedStore implements KeyValueStore {
  readonly #name: string;
  #closed = false;
  #inFlight = 0;
  #whenQuiet: (() => void) | undefined;

  constructor(
    private readonly store: MemoryStore,
    private readonly disk: SimulatedDisk,
    private readonly scope: Scope,
    private readonly latch: Pick<FailureLatch, 'run'>,
  ) {
    this.#name = store.location.slice(store.location.lastIndexOf('/') + 1);
  }

  get(key: Uint8Array): Promise<Buffer | undefined> {
    return this.#call(async () => {
      await this.#delay(this.disk.readMs(), 'get');
      this.disk.read(this.store.location);
      return this.store.get(key);
    });
  }

  readChunk(options: ReadOptions): Promise<{ readonly entries: readonly Entry[]; readonly done: boolean }> {
    return this.#call(async () => {
      await this.#delay(this.disk.readMs(), 'read');
      this.disk.read(this.store.location);
      return this.store.readChunk(options);
    });
  }

  async *read(options: ReadOptions): AsyncGenerator<readonly Entry[], void, undefined> {
    for await (const chunk of this.store.read(options)) {
      await this.#delay(this.disk.readMs(), 'read on');
      this.disk.read(this.store.location);
      yield chunk;
    }
  }

  write(operations: readonly StoreOperation[], { sync }: WriteOptions): Promise<void> {
    const copies = operations.map(copyOf);
    const { location } = this.store;
    return this.#change(async () => {
      const failure = this.disk.nextFailure();
      await this.#delay(this.disk.writeMs(), 'write');
      if (this.disk.isFull) throw diskError('full', location);
      if (failure === 'refused') throw diskError('write', location);
      if (sync === 'this' && failure === undefined) {
        await this.#delay(this.disk.syncMs(), 'sync');
        if (!this.disk.isSyncFailing()) return this.store.write(copies, { sync });
        await this.store.write(copies, { sync: false });
        this.#failSync();
      }
      await this.store.write(copies, { sync: false });
      if (sync !== false || failure !== undefined) await this.#sync(failure !== undefined);
    });
  }

  sync(): Promise<void> {
    return this.#change(() => {
      // LevelStore opens the write-ahead files to sync them.
      if (this.store.disk.unsynced.length > 0) this.disk.openFile(this.store.location);
      return this.#sync(this.disk.nextFailure() !== undefined);
    });
  }

  clear(range: KeyRange): Promise<void> {
    return this.#change(async () => {
      await this.#delay(this.disk.writeMs(), 'clear');
      await this.store.clear(range);
    });
  }

  compactRange(range: KeyRange): Promise<void> {
    return this.#call(async () => {
      await this.#delay(this.disk.writeMs(), 'compact');
      await this.store.compactRange(range);
    });
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    if (this.#inFlight > 0) await new Promise<void>((resolve) => (this.#whenQuiet = resolve));
    await this.#delay(this.disk.readMs(), 'close');
    await this.store.close();
  }

  async #sync(fails: boolean): Promise<void> {
    await this.#delay(this.disk.syncMs(), 'sync');
    if (fails) throw diskError('write', this.store.location);
    if (this.disk.isSyncFailing()) this.#failSync();
    await this.store.sync();
  }

  #failSync(): never {
    this.store.disk.failSync();
    throw diskError('sync', this.store.location);
  }

  #change(change: () => Promise<void>): Promise<void> {
    return this.#call(() => this.latch.run(change));
  }

  #delay(ms: number, what: string): Promise<void> {
    return this.scope.delay(ms, `disk ${this.#name} ${what}`);
  }

  /** Rejects calls after close, and makes close wait for calls in flight (KV5 of the port). */
  async #call<T>(work: () => Promise<T>): Promise<T> {
    if (this.#closed) throw new StoreError('closed', 'the store is closed', this.store.location);
    this.#inFlight += 1;
    try {
      return await work();
    } finally {
      this.#inFlight -= 1;
      if (this.#inFlight === 0) this.#whenQuiet?.();
    }
  }
}
