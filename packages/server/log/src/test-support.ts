/** Builders and a test environment for this package. Not exported. */
import { MemoryBudget, noMetrics, silentLogger, VirtualTime } from '@barnabas/common';
import type { DestructionPermit, Logger } from '@barnabas/common';
import { BatchBuilder, buildTransactionMarker, decodeRecords } from '@barnabas/protocol';
import type {
  BarnabasError,
  BatchFields,
  CompressionType,
  Record as LogRecord,
  TransactionMarker,
} from '@barnabas/protocol';
import { MemoryStoreFactory, StoreError } from '@barnabas/store';
import type { MemoryStore, ObjectStore, Disk } from '@barnabas/store';
import { DEFAULT_LOG_CONFIG, openLogManager, RemoteStore, requestedBelow } from './index.js';
import type { LogConfig, LogLimits, LogManager, LogManagerOptions, PartitionLog, TopicPartition } from './index.js';
import type { Slicing } from './format/sliced-decoding.js';

export const TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAA';
export const ORDERS: TopicPartition = { topic: 'orders', topicId: TOPIC_ID, partition: 3 };
export const DIRECTORY = '/logs';
export const ORDERS_LOCATION = `${DIRECTORY}/orders-3.${TOPIC_ID}`;

/** Permits the destruction of any of a partition's records. */
export const permitFor = (log: TopicPartition): DestructionPermit => requestedBelow(log, 'DeleteRecords', Infinity);

export interface BatchOptions extends Partial<BatchFields> {
  readonly compression?: CompressionType;
  /** One for each record; the last one repeats. */
  readonly timestamps?: readonly number[];
}

/** A batch of one record for each value. */
export function batchOf(values: readonly string[], options: BatchOptions = {}): Buffer {
  const { compression = 'none', timestamps = [1_700_000_000_000], ...fields } = options;
  const builder = new BatchBuilder({ compression, maxBytes: 64 * 1024 * 1024, maxBatchBytes: 64 * 1024 * 1024 });
  values.forEach((value, index) => {
    const timestamp = timestamps[Math.min(index, timestamps.length - 1)] ?? -1;
    const record: LogRecord = { key: null, value: Buffer.from(value), headers: [], timestamp };
    if (!builder.tryAppend(record)) throw new Error('the batch is full');
  });
  return builder.build({ producerId: -1, producerEpoch: -1, baseSequence: -1, ...fields });
}

/** Creates a transaction marker, by default for a commit. */
export function markerOf(fields: Partial<TransactionMarker> = {}): Buffer {
  const producer = { producerId: 77, producerEpoch: 0, coordinatorEpoch: 0 };
  return buildTransactionMarker({ outcome: 'commit', ...producer, timestamp: 1_700_000_000_000, ...fields });
}

export function valuesOf(batches: readonly Buffer[]): string[] {
  return batches.flatMap((batch) => decodeRecords(batch).map((record) => String(record.value)));
}

/** Reads the values of all records from an offset, in steps of `maxBytes`. */
export async function readAll(
  log: PartitionLog,
  from = log.logStartOffset,
  { maxBytes = 300, maxOffset = log.logEndOffset } = {},
): Promise<string[]> {
  const found: string[] = [];
  for (let offset = from; offset < maxOffset; ) {
    const { batches, nextOffset } = await log.read({ offset, maxBytes, maxOffset, minOneBatch: true });
    for (const batch of batches) {
      for (const record of decodeRecords(batch)) if (record.offset >= from) found.push(String(record.value));
    }
    if (nextOffset === offset) throw new Error(`nothing was read at ${offset}`);
    offset = nextOffset;
  }
  return found;
}

export interface WorldOptions {
  readonly factory?: Disk;
  readonly slicing?: Slicing;
  readonly encrypt?: LogManagerOptions['encrypt'];
  readonly mayUseStateCheckpoints?: () => boolean;
  readonly mayUseUnclaimedFiles?: () => boolean;
  readonly directory?: string;
  readonly peers?: LogManagerOptions['peers'];
  readonly limits?: Partial<LogLimits>;
  readonly logger?: Logger;
  readonly budget?: MemoryBudget;
  /** The remote storage for older segments. */
  readonly objects?: ObjectStore;
}

/** One broker's logs over memory stores (or others), in virtual time. */
export class World {
  readonly time = new VirtualTime();
  readonly memory = new MemoryStoreFactory();
  readonly offline: BarnabasError[] = [];
  readonly warnings: string[] = [];
  #manager: LogManager | undefined;
  #generation = 0;

  constructor(private readonly options: WorldOptions = {}) {}

  get directory(): string {
    return this.options.directory ?? DIRECTORY;
  }

  async manager(owner: { readonly clusterId?: string; readonly nodeId?: number } = {}): Promise<LogManager> {
    const generation = this.#generation;
    const logger: Logger = { ...silentLogger, warn: (message) => this.warnings.push(message) };
    const memory = this.options.budget ?? MemoryBudget.unlimited(this.time);
    this.#manager ??= await openLogManager({
      clock: this.time,
      // The timers of a crashed broker never fire.
      timers: {
        ...this.options.slicing,
        after: (delayMs, run) => this.time.after(delayMs, () => generation === this.#generation && run()),
      },
      logger: this.options.logger ?? logger,
      metrics: noMetrics,
      memory,
      peers: this.options.peers,
      directory: this.directory,
      clusterId: owner.clusterId ?? 'cluster-a',
      nodeId: owner.nodeId ?? 1,
      factory: this.options.factory ?? this.#memoryUntilCrash(),
      mayUseUnclaimedFiles: this.options.mayUseUnclaimedFiles ?? (() => true),
      mayUseStateCheckpoints: this.options.mayUseStateCheckpoints ?? (() => true),
      ...(this.options.encrypt === undefined ? {} : { encrypt: this.options.encrypt }),
      // Disable the journal, which would repair the corruption that tests inject into a log's database.
      limits: { journalBytes: 0, minJournaledWrites: 1, ...this.options.limits },
      ...(this.options.objects === undefined
        ? {}
        : {
            remote: new RemoteStore({
              objects: this.options.objects,
              clusterId: 'cluster-a',
              metrics: noMetrics,
              memory,
            }),
          }),
      // Ignore callbacks from a crashed broker.
      onOffline: (_log, error) => generation === this.#generation && this.offline.push(error),
    });
    return this.#manager;
  }

  /** The calls that a crashed broker still has in flight must not open a database. */
  #memoryUntilCrash(): Disk {
    const generation = this.#generation;
    const open: Disk['open'] = (location, options) =>
      generation === this.#generation
        ? this.memory.open(location, options)
        : Promise.reject(new StoreError('closed', 'the simulated machine has crashed', location));
    return new Proxy(this.memory, {
      get: (memory, key) => (key === 'open' ? open : Reflect.get(memory, key)?.bind(memory)),
    });
  }

  async open(config: Partial<LogConfig> = {}, partition: TopicPartition = ORDERS): Promise<PartitionLog> {
    return (await this.manager()).openLog(partition, { ...DEFAULT_LOG_CONFIG, ...config });
  }

  /** Shuts down cleanly. */
  async stop(cleanShutdownEpoch?: number): Promise<void> {
    await this.#manager?.close({ cleanShutdownEpoch });
    this.#manager = undefined;
  }

  async reopen(config: Partial<LogConfig> = {}): Promise<PartitionLog> {
    await this.stop();
    return this.open(config);
  }

  /** Simulates a machine crash: unsynced writes are lost, and the next open creates a new log manager. */
  crash(how: { readonly random?: Parameters<MemoryStore['crash']>[0]; readonly holes?: boolean } = {}): void {
    this.memory.crash(how.random, { holes: how.holes ?? false });
    this.#manager = undefined;
    this.#generation++;
  }

  /** The open memory store of the partition. */
  store(location = ORDERS_LOCATION): MemoryStore {
    const store = this.memory.store(location);
    if (store === undefined) throw new Error(`no store is open at ${location}`);
    return store;
  }

  append(log: PartitionLog, values: readonly string[], options: BatchOptions & { leaderEpoch?: number } = {}) {
    const { leaderEpoch = Math.max(0, log.latestEpoch), ...batch } = options;
    return log.appendAsLeader(batchOf(values, batch), { leaderEpoch, now: this.time.now() });
  }
}

/** Disables the tail cache, so that every read of written data comes from disk. */
export function worldWithoutMemory(): World {
  return new World({ limits: { tailCacheBytes: 0 } });
}

/** Waits for the next event loop turn. */
export function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
