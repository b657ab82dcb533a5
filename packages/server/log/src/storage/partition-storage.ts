/** The storage of one log: maps its entries to keys (segments/keys.ts), in whichever directory currently holds the log. */
import { checksumIn } from '@barnabas/protocol';
import type { Entry, KeyRange, KeyValueStore, StoreOperation } from '@barnabas/store';
import type { Checkpoint, CheckpointChange } from '../directories/checkpoints.js';
import type { KeyIndexStore } from '../key-index/key-index.js';
import { keyOf } from '../read/stored-batches.js';
import { encodeKey, keyAfterSegmentEnd, keyAt } from '../segments/keys.js';
import type { LogKey } from '../segments/keys.js';
import { decodeSegmentEnd, segmentEndEntry } from '../segments/segment-end.js';
import type { SegmentEnd } from '../segments/segment-end.js';
import type { TopicPartition } from '../types.js';
import type { DirectoryStorage } from './directory-storage.js';
import type { EntryQuery, EntryRange, LogEntry, LogStorage } from './log-storage.js';
import { StoreHandle } from './store-handle.js';

const DELETIONS_PER_WRITE = 10_000;
const KEYS_CHUNK_BYTES = 16 * 1024;

export class PartitionStorage implements LogStorage {
  /** For code that runs before the log is open, and must cope with keys that are not a log's. */
  readonly database: StoreHandle;
  readonly keyIndex: KeyIndexStore;
  readonly #index: StoreHandle;

  constructor(
    /** Only moveTo() changes it. */
    public directory: DirectoryStorage,
    private readonly log: TopicPartition,
    /** Opens a copy in place of the log's own database. */
    openCopy?: () => Promise<KeyValueStore>,
  ) {
    const { logger } = directory.options;
    this.database = new StoreHandle(
      () => this.directory.locationOf(log),
      () => openCopy?.() ?? this.directory.openLog(log),
      logger,
    );
    this.#index = new StoreHandle(
      () => this.directory.keyIndexOf(log),
      () => this.directory.openKeyIndex(log),
      logger,
    );
    this.keyIndex = {
      use: (work) => this.#index.use(work),
      destroy: () => this.#index.whileClosed(() => this.directory.destroyKeyIndex(log)),
    };
  }

  append(
    entries: readonly LogEntry[],
    { sync, isLast }: { readonly sync: boolean; readonly isLast: boolean },
  ): Promise<void> {
    const options = { sync, appends: true, beginsStretch: entries[0]?.kind === 'segmentEnd', isLast };
    return this.database.use((store) => store.write(entries.map(putOf), options));
  }

  rewrite(entries: readonly LogEntry[], removed: readonly LogKey[] = []): Promise<void> {
    const operations = [...removed.map(deletionOf), ...entries.map(putOf)];
    return this.database.use((store) => store.write(operations, { sync: false }));
  }

  sync(): Promise<void> {
    return this.database.use((store) => store.sync());
  }

  async read(query: EntryQuery): Promise<readonly LogEntry[]> {
    return (await this.database.use((store) => store.readChunk({ ...query, ...keysOf(query) }))).entries.map(entryOf);
  }

  async *scan(query: EntryQuery): AsyncIterable<readonly LogEntry[]> {
    const options = { ...query, ...keysOf(query) };
    for await (const entries of this.database.iterate((store) => store.read(options))) yield entries.map(entryOf);
  }

  async readSegmentEnd(offset: number): Promise<SegmentEnd | undefined> {
    const bytes = await this.database.use((store) => store.get(keyAt(offset)));
    return bytes && decodeSegmentEnd(bytes);
  }

  truncate(offset: number): Promise<void> {
    return this.#deleteBackwards({ from: offset }, []);
  }

  restartAt(offset: number): Promise<void> {
    return this.#deleteBackwards({ from: 0 }, [{ type: 'del', key: keyAt(0) }, putOf(segmentEndEntry(offset))]);
  }

  delete(range: EntryRange): Promise<void> {
    return this.database.use(async (store) => {
      await store.clear(keysOf(range));
      await store.compactRange(keysOf(range));
    });
  }

  reclaim(range: EntryRange): Promise<void> {
    return this.database.use((store) => store.compactRange(keysOf(range, keyAt)));
  }

  async checkpoint(change: CheckpointChange | { readonly offsets: Checkpoint }): Promise<void> {
    await this.database.available;
    const { checkpoints } = this.directory;
    if (!('offsets' in change)) return checkpoints.update(this.log, change);
    const [{ topicId, partition }, { highWatermark, logStartOffset }] = [this.log, change.offsets];
    return checkpoints.writeOffsets([{ topicId, partition, highWatermark, logStartOffset }]);
  }

  /** Continues in another directory if the job succeeds. All calls wait meanwhile. */
  moveTo(directory: DirectoryStorage, job: () => Promise<void>): Promise<void> {
    const move = async (): Promise<void> => {
      await job();
      this.directory = directory;
    };
    return this.database.whileClosed(() => this.#index.whileClosed(move));
  }

  async close(): Promise<void> {
    await Promise.all([this.database.close(), this.#index.close()]);
  }

  /** Syncs each step. `last` is part of the final one. */
  #deleteBackwards(range: EntryRange, last: readonly StoreOperation[]): Promise<void> {
    const options = { ...keysOf(range), reverse: true, keysOnly: true, limit: DELETIONS_PER_WRITE };
    return this.database.use(async (store) => {
      for (let isLast = false; !isLast; ) {
        const deletions: StoreOperation[] = [];
        for await (const entries of store.read({ ...options, chunkBytes: KEYS_CHUNK_BYTES })) {
          for (const { key } of entries) deletions.push({ type: 'del', key });
        }
        isLast = deletions.length < DELETIONS_PER_WRITE;
        await store.write(isLast ? [...deletions, ...last] : deletions, { sync: true });
      }
    });
  }
}

function keysOf({ from, to }: EntryRange, firstKey = keyAfterSegmentEnd): KeyRange {
  return { ...(from !== undefined && { gte: firstKey(from) }), ...(to !== undefined && { lt: keyAt(to) }) };
}

function entryOf(entry: Entry): LogEntry {
  const { offset, kind } = keyOf(entry);
  return { offset, kind, value: entry.value };
}

function putOf({ offset, kind, value }: LogEntry): StoreOperation {
  const key = encodeKey(offset, kind);
  return kind === 'segmentEnd' ? { type: 'put', key, value } : { type: 'put', key, value, known: checksumIn(value) };
}

function deletionOf({ offset, kind }: LogKey): StoreOperation {
  return { type: 'del', key: encodeKey(offset, kind) };
}
