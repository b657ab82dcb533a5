/** The files of one log directory: assembles the store's layers, and finds the databases of its logs, open or not. */
import { DISPOSABLE, partitionDataId } from '@barnabas/common';
import { levelStoreFactory, ValueFileStores } from '@barnabas/store';
import type { JournaledStores, KeyValueStore, StoreFactory } from '@barnabas/store';
import { Checkpoints } from '../checkpoints/checkpoints.js';
import { directoryName, keyIndexName, parseDirectoryName } from '../format/directory-names.js';
import { beginJournal, findJournalOf } from './log-journal.js';
import type { JournalOwner } from './log-journal.js';
import { DEFAULT_LOG_LIMITS } from '../api/log-limits.js';
import { moveInDoubt } from './storage-errors.js';
import type { LogManagerOptions, StoredLog } from '../api/manager-options.js';
import type { LogId, TopicPartition } from '../api/topic-partition.js';
import { reportFailedClose } from './store-handle.js';

export class DirectoryStorage {
  /** Logs that are being copied here from another directory. */
  readonly arriving = new Set<string>();
  /** Logs that another directory may own after the next startup. Until then they are neither read nor written here. */
  readonly undecided = new Set<string>();
  /** The locations of the key index databases that exist or may exist. */
  readonly keyIndexes = new Set<string>();
  /** The pending open, close or delete of each log. Each operation waits for the previous one. */
  readonly #changing = new Map<string, Promise<unknown>>();
  #nextListing: Promise<ReadonlyMap<string, StoredLog>> | undefined;

  private constructor(
    readonly options: LogManagerOptions,
    readonly checkpoints: Checkpoints,
    /** All four layers. */
    readonly stores: StoreFactory,
    readonly journal: JournaledStores,
    /** All layers but the journal, which knows only the logs in use. */
    readonly unjournaled: StoreFactory,
  ) {}

  static async open(options: LogManagerOptions, events: JournalOwner): Promise<DirectoryStorage> {
    const { directory, encrypt = (stores: StoreFactory) => stores } = options;
    const valueFiles = new ValueFileStores(options.factory ?? levelStoreFactory, {
      isAllowed: options.mayUseValueFiles ?? (() => true),
      minWriteBytes: { ...DEFAULT_LOG_LIMITS, ...options.limits }.minValueFileBytes,
    });
    const found = await findJournalOf(directory, valueFiles, options);
    const unjournaled = encrypt(valueFiles, directory);
    const checkpoints = await Checkpoints.open(unjournaled, directory, options, (open) => found.openLock(open));
    const journal = await beginJournal(found, checkpoints, options, events);
    return new DirectoryStorage(options, checkpoints, encrypt(journal, directory), journal, unjournaled);
  }

  at(name: string): string {
    return `${this.options.directory}/${name}`;
  }

  locationOf(log: TopicPartition): string {
    return this.at(directoryName(log));
  }

  keyIndexOf(log: TopicPartition): string {
    return this.at(keyIndexName(log));
  }

  /** Undefined for any other database, including a deleted or stray copy of a log. */
  logAt(location: string): StoredLog | undefined {
    const log = parseDirectoryName(location.slice(this.options.directory.length + 1));
    if (log === undefined || log.isDeleted || log.strayUntil !== undefined) return undefined;
    return { topic: log.topic, topicId: log.topicId, partition: log.partition, directory: location };
  }

  names(): Promise<string[]> {
    return this.stores.list(this.options.directory);
  }

  async storedLogs(): Promise<readonly StoredLog[]> {
    const logs = (await this.names()).flatMap((name) => this.logAt(this.at(name)) ?? []);
    return logs.filter((log) => !this.arriving.has(partitionDataId(log)));
  }

  /**
   * Calls made together share one listing of the directory, which starts after all of them. Deleting a topic would
   * otherwise list the directory once for each partition.
   */
  async find(id: LogId): Promise<StoredLog | undefined> {
    this.#nextListing ??= Promise.resolve().then(async () => {
      this.#nextListing = undefined;
      return new Map((await this.storedLogs()).map((log) => [partitionDataId(log), log]));
    });
    return (await this.#nextListing).get(partitionDataId(id));
  }

  checkOwned(log: TopicPartition): void {
    if (this.undecided.has(partitionDataId(log))) throw moveInDoubt(log);
  }

  async openLog(log: TopicPartition): Promise<KeyValueStore> {
    this.checkOwned(log);
    return this.stores.open(this.locationOf(log));
  }

  /** Opens the database of a closed log for one job. Call it within runSerialized(). */
  async withDatabase<T>(log: TopicPartition, job: (store: KeyValueStore) => Promise<T>): Promise<T> {
    const store = await this.openLog(log);
    const report = (error: unknown): void => reportFailedClose(this.options.logger, this.locationOf(log), error);
    return job(store).finally(() => store.close().catch(report));
  }

  openKeyIndex(log: TopicPartition): Promise<KeyValueStore> {
    this.keyIndexes.add(this.keyIndexOf(log));
    return this.stores.open(this.keyIndexOf(log));
  }

  async destroyKeyIndex(log: TopicPartition): Promise<void> {
    const location = this.keyIndexOf(log);
    if (this.keyIndexes.has(location)) await this.stores.destroy(location, DISPOSABLE.derived);
    this.keyIndexes.delete(location);
  }

  async runSerialized<T>(log: LogId, job: () => Promise<T>): Promise<T> {
    const id = partitionDataId(log);
    const before = this.#changing.get(id) ?? Promise.resolve();
    const turn = before.then(job, job);
    this.#changing.set(id, turn);
    try {
      return await turn;
    } finally {
      if (this.#changing.get(id) === turn) this.#changing.delete(id);
    }
  }

  /** Waits for the jobs that were passed to runSerialized(). */
  async whenIdle(): Promise<void> {
    await Promise.allSettled(this.#changing.values());
  }
}
