/**
 * The data in a log directory that may be the last copy of its records: writes such copies, and counts those that exist.
 * Only an operator removes a directory named `….aside-<time>`.
 * Protocol: docs/protocols/destruction.md
 */
import { ConcurrencyLimit } from '@barnabas/common';
import type { Clock } from '@barnabas/common';
import { StoreError } from '@barnabas/store';
import type { DiskSpace, StoreFactory } from '@barnabas/store';
import { encodeKey } from '../segments/keys.js';
import { readBatchHeader } from '@barnabas/protocol';
import type { PartitionLog, TopicPartition } from '../types.js';
import {
  expiringCopyName,
  expiryOfCopy,
  isKeptStray,
  isSetAside,
  setAsideName,
  unfinishedCopyName,
} from './log-directory.js';

export interface SetAsideLogsOptions {
  readonly directory: string;
  /** Must bypass the journal, which knows only the logs in use. */
  readonly factory: StoreFactory;
  readonly clock: Clock;
  readonly diskSpace: () => DiskSpace | undefined;
}

const READ_BYTES = 1024 * 1024;
/** A failover may truncate thousands of logs, and each copy holds a database with several open files. */
const MAX_CONCURRENT_COPIES = 8;
/** A copy that expires leaves the lesser of these free, so that it does not make the writes of other logs fail. */
const MIN_FREE = { bytes: 16 * 1024 * 1024, fraction: 0.1 };

export class SetAsideLogs {
  #count = 0;
  #strayCount = 0;
  /** The names of the copies that expire. Listing the directory for each would make a failover quadratic. */
  readonly #expiring = new Set<string>();
  readonly #copies = new ConcurrencyLimit(MAX_CONCURRENT_COPIES);

  constructor(private readonly options: SetAsideLogsOptions) {}

  get count(): number {
    return this.#count;
  }

  /** The strays among them. */
  get strayCount(): number {
    return this.#strayCount;
  }

  /** Call it for each name in the directory at startup, and for each that a log is renamed to. */
  note(name: string): void {
    if (isSetAside(name)) this.#count += 1;
    if (isKeptStray(name)) this.#strayCount += 1;
    if (expiryOfCopy(name) !== undefined) this.#expiring.add(name);
  }

  /** Call it once a copy that expires has been removed. */
  forget(name: string): void {
    this.#expiring.delete(name);
  }

  /** Notices the copies that have been removed. Never rejects. */
  async recount(): Promise<void> {
    const before = this.#count;
    if (before === 0) return;
    const names = await this.options.factory.list(this.options.directory).catch(() => undefined);
    if (names === undefined || this.#count !== before) return;
    this.#count = names.filter(isSetAside).length;
    this.#strayCount = names.filter(isKeptStray).length;
  }

  /** Renames a closed database with `stores`, and returns its new location. */
  async move(log: TopicPartition, from: string, stores: Pick<StoreFactory, 'rename'>, until?: number): Promise<string> {
    const { directory, factory, clock } = this.options;
    const names = until === undefined ? new Set(await factory.list(directory)) : this.#expiring;
    const nameAt = until === undefined ? setAsideName : expiringCopyName;
    let time = until ?? clock.now();
    while (names.has(nameAt(log, time))) time += 1;
    const location = `${directory}/${nameAt(log, time)}`;
    await stores.rename(from, location);
    this.note(nameAt(log, time));
    return location;
  }

  /** Durably copies the log's local batches from the one that contains `fromOffset`, and returns their location. */
  async copy(log: PartitionLog, fromOffset: number, until?: number): Promise<string> {
    await log.flush();
    const copy = (): Promise<string> => this.#copy(log, fromOffset, until);
    return until === undefined ? copy() : this.#copies.run(copy);
  }

  async #copy(log: PartitionLog, fromOffset: number, until: number | undefined): Promise<string> {
    const { directory, factory } = this.options;
    const draft = `${directory}/${unfinishedCopyName(log)}`;
    await factory.destroy(draft);
    try {
      await this.#write(log, fromOffset, draft, until !== undefined);
      return await this.move(log, draft, factory, until);
    } catch (error) {
      // The log still has the records, and the disk may be full.
      await factory.destroy(draft).catch(() => undefined);
      throw error;
    }
  }

  #checkSpace(location: string, batches: readonly Buffer[]): void {
    const disk = this.options.diskSpace();
    if (disk === undefined) return;
    const left = batches.reduce((bytes, batch) => bytes - batch.length, disk.usableBytes);
    if (left < Math.min(MIN_FREE.bytes, disk.totalBytes * MIN_FREE.fraction))
      throw new StoreError('no-space', `the disk has only ${disk.usableBytes} bytes free`, location);
  }

  async #write(log: PartitionLog, fromOffset: number, location: string, expires: boolean): Promise<void> {
    const store = await this.options.factory.open(location);
    try {
      const maxOffset = log.logEndOffset;
      for (let offset = Math.max(fromOffset, log.tier?.localStartOffset ?? log.logStartOffset); offset < maxOffset; ) {
        const { batches, nextOffset } = await log.read({ offset, maxOffset, maxBytes: READ_BYTES, minOneBatch: true });
        if (nextOffset === offset) throw new Error(`Cannot read offset ${offset} to set it aside`);
        if (expires) this.#checkSpace(location, batches);
        await store.write(
          batches.map((value) => ({ type: 'put', key: encodeKey(readBatchHeader(value).baseOffset, 'batch'), value })),
          { sync: false },
        );
        offset = nextOffset;
      }
      await store.sync();
    } finally {
      await store.close();
    }
  }
}
