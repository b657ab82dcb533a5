/**
 * The data in a log directory that may be the last copy of its records: writes such copies, and counts those that exist.
 * Only an operator removes a directory named `….aside-<time>`.
 * Protocol: docs/protocols/destruction.md
 */
import type { Clock } from '@barnabas/common';
import type { StoreFactory } from '@barnabas/store';
import { encodeKey } from '../segments/keys.js';
import { readBatchHeader } from '@barnabas/protocol';
import type { PartitionLog, TopicPartition } from '../types.js';
import { expiringCopyName, isSetAside, setAsideName, unfinishedCopyName } from './log-directory.js';

export interface SetAsideLogsOptions {
  readonly directory: string;
  /** Must bypass the journal, which knows only the logs in use. */
  readonly factory: StoreFactory;
  readonly clock: Clock;
}

const READ_BYTES = 1024 * 1024;

export class SetAsideLogs {
  #count = 0;

  constructor(private readonly options: SetAsideLogsOptions) {}

  get count(): number {
    return this.#count;
  }

  /** Call it for each name in the directory at startup, and for each that a log is renamed to. */
  note(name: string): void {
    if (isSetAside(name)) this.#count += 1;
  }

  /** Notices the copies that have been removed. Never rejects. */
  async recount(): Promise<void> {
    const before = this.#count;
    if (before === 0) return;
    const names = await this.options.factory.list(this.options.directory).catch(() => undefined);
    if (names !== undefined && this.#count === before) this.#count = names.filter(isSetAside).length;
  }

  /** Renames a closed database with `stores`, and returns its new location. */
  async move(log: TopicPartition, from: string, stores: Pick<StoreFactory, 'rename'>, until?: number): Promise<string> {
    const { directory, factory, clock } = this.options;
    const names = await factory.list(directory);
    const nameAt = until === undefined ? setAsideName : expiringCopyName;
    let time = until ?? clock.now();
    while (names.includes(nameAt(log, time))) time += 1;
    const location = `${directory}/${nameAt(log, time)}`;
    await stores.rename(from, location);
    this.note(nameAt(log, time));
    return location;
  }

  /** Durably copies the log's local batches from the one that contains `fromOffset`, and returns their location. */
  async copy(log: PartitionLog, fromOffset: number, until?: number): Promise<string> {
    const { directory, factory } = this.options;
    const draft = `${directory}/${unfinishedCopyName(log)}`;
    await log.flush();
    await factory.destroy(draft);
    try {
      await this.#write(log, fromOffset, draft);
      return await this.move(log, draft, factory, until);
    } catch (error) {
      // The log still has the records, and the disk may be full.
      await factory.destroy(draft).catch(() => undefined);
      throw error;
    }
  }

  async #write(log: PartitionLog, fromOffset: number, location: string): Promise<void> {
    const store = await this.options.factory.open(location);
    try {
      const maxOffset = log.logEndOffset;
      for (let offset = Math.max(fromOffset, log.tier?.localStartOffset ?? log.logStartOffset); offset < maxOffset; ) {
        const { batches, nextOffset } = await log.read({ offset, maxOffset, maxBytes: READ_BYTES, minOneBatch: true });
        if (nextOffset === offset) throw new Error(`Cannot read offset ${offset} to set it aside`);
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
