/**
 * Keeps global tables up to date. Every instance reads their topics in full, without a consumer group, and includes
 * partitions that are added later.
 *
 * After partitions were added, a key can have its old value in one partition and its new value in another, and
 * partitions are read in any order. If the initial load finds a key outside its default partition, it therefore reads
 * the topic once more, and applies only the records that are in their default partitions.
 */
import { partitionForKey } from '@barnabas/client';
import type { BarnabasClient, Consumer, TopicPartition } from '@barnabas/client';
import { deferred, every, toError } from '@barnabas/common';
import type { Timer, Timers } from '@barnabas/common';
import { internalLoop } from '@barnabas/client/internals';
import { StreamsError } from '../records/errors.js';
import type { StateStore } from '../state/stores.js';
import type { Topology } from '../topology/topology.js';
import type { SubTopology } from '../topology/nodes.js';
import { handleFailure } from '../topology/dead-letters.js';
import { StreamTask } from '../topology/stream-task.js';
import type { FailureHandler } from '../topology/stream-task.js';
import type { LocalStores } from './local-stores.js';
import { DiskState } from './disk-state.js';
import { sourceTopics } from '../topics/internal-topics.js';
import type { StreamsOptions } from '../options/options.js';
import { positionOf } from './restore.js';

interface Parts {
  readonly applicationId: string;
  readonly client: BarnabasClient;
  readonly stateDir: string;
  readonly stores: LocalStores;
  readonly processingGuarantee?: StreamsOptions['processingGuarantee'];
  /** Handles records that cannot be deserialized. */
  readonly onFailure: FailureHandler;
  /** Called when a table fails permanently. */
  readonly onEnd: (error: unknown) => void;
}

/** Entries are committed after this many records, and on reaching the end of a topic. */
const RECORDS_PER_COMMIT = 10_000;
const POLL_MS = 20;
const PARTITION_CHECK_MS = 5_000;

class GlobalTable {
  #pendingRead: Promise<void> = Promise.resolve();
  #partitions = 0;
  #hasMovedKeys = false;
  /** For each partition, the offset up to which the first pass has applied the records. */
  #applied: readonly number[] = [];
  #onBatch: (() => void) | undefined;

  constructor(
    readonly task: StreamTask,
    private readonly states: ReadonlyMap<string, DiskState>,
    private readonly consumer: Consumer,
    private readonly timers: Timers,
    private readonly onEnd: (error: unknown) => void,
  ) {}

  /** Resolves once the table has reached the topic's initial end offsets. Reading continues afterwards. */
  async begin(topic: string, partitions: number): Promise<void> {
    const all = Array.from({ length: partitions }, (_, partition) => ({ topic, partition }));
    this.#partitions = partitions;
    await this.consumer.assign(all.map((partition) => ({ ...partition, position: 'earliest' })));
    const failed = deferred<never>();
    failed.promise.catch(() => undefined);
    this.#pendingRead = this.#read().catch((error: unknown) => {
      failed.reject(toError(error));
      this.onEnd(error);
    });
    await this.#reach(await this.consumer.endOffsets(all), failed.promise);
    if (!this.#hasMovedKeys) return;
    const ends = all.map((partition) => ({ ...partition, offset: positionOf(this.consumer, partition) }));
    this.#applied = ends.map(({ offset }) => offset);
    await this.consumer.seekToBeginning(all);
    await this.#reach(ends, failed.promise);
  }

  /** Also reads the partitions that were added, if the topic now has more. */
  async follow(topic: string, partitions: number): Promise<void> {
    if (partitions <= this.#partitions) return;
    const all = Array.from({ length: partitions }, (_, partition) => ({ topic, partition }));
    // Records that arrive during the call are applied twice, which leaves a table unchanged.
    const positions = all.map((partition) => positionOf(this.consumer, partition));
    await this.consumer.assign(
      all.map((partition, index) => ({ ...partition, position: { offset: positions[index] ?? 0 } })),
    );
    this.#partitions = partitions;
  }

  async #reach(ends: readonly (TopicPartition & { readonly offset: number })[], failed: Promise<never>): Promise<void> {
    const reached = deferred<void>();
    this.#onBatch = () => {
      if (ends.every((end) => positionOf(this.consumer, end) >= end.offset)) reached.resolve();
    };
    // The last offsets may be transaction markers, which produce no batch.
    const timer = every(this.timers, POLL_MS, this.#onBatch);
    this.#onBatch();
    await Promise.race([reached.promise, failed]).finally(() => timer.cancel());
    this.#onBatch = undefined;
  }

  async close(): Promise<void> {
    await this.consumer.close(1_000);
    await this.#pendingRead;
    this.task.close();
    for (const state of this.states.values()) await state.close();
  }

  async #read(): Promise<void> {
    let since = 0;
    for await (const batch of internalLoop(this.consumer.batches())) {
      for (const { offset, key, value, timestamp, headers } of batch.records) {
        const hasMoved = key !== null && partitionForKey(key, this.#partitions) !== batch.partition;
        this.#hasMovedKeys ||= hasMoved;
        if (hasMoved && offset < (this.#applied[batch.partition] ?? 0)) continue;
        this.task.process({ topic: batch.topic, partition: batch.partition, offset, key, value, timestamp, headers });
        since += 1;
      }
      if (since >= RECORDS_PER_COMMIT) {
        await this.#commit();
        since = 0;
      }
      this.#onBatch?.();
    }
  }

  async #commit(): Promise<void> {
    for (const { store, changes } of this.task.changes()) {
      const state = this.states.get(store);
      await state?.write(changes, state.position);
    }
    this.task.committed();
  }
}

export class GlobalStores {
  readonly #tables: GlobalTable[] = [];
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(
    private readonly topology: Topology,
    private readonly parts: Parts,
  ) {}

  /** Resolves when all tables have caught up. After a failure, call `close` to release those already opened. */
  async open(): Promise<void> {
    const topics: (readonly [GlobalTable, string, number])[] = [];
    for (const subTopology of this.topology.subTopologies().filter(({ isGlobal }) => isGlobal)) {
      const table = await this.#table(subTopology);
      for (const described of await this.parts.client.admin().describeTopics(sourceTopics(subTopology))) {
        topics.push([table, described.name, described.partitions.length]);
      }
    }
    await Promise.all(topics.map(([table, topic, partitions]) => table.begin(topic, partitions)));
    if (topics.length > 0) this.#followLater(topics);
  }

  #followLater(topics: readonly (readonly [GlobalTable, string, ...unknown[]])[]): void {
    if (this.#isClosed) return;
    const { client } = this.parts;
    const follow = async ([table, topic]: (typeof topics)[number]): Promise<void> => {
      const [described] = await client.admin().describeTopics([topic]);
      await table.follow(topic, described?.partitions.length ?? 0);
    };
    this.#timer = client.router.environment.timers.after(PARTITION_CHECK_MS, () => {
      // A failed check is repeated in the next interval.
      void Promise.allSettled(topics.map(follow)).then(() => this.#followLater(topics));
    });
  }

  store(name: string): StateStore | undefined {
    return this.#tables.find(({ task }) => task.stores.has(name))?.task.stores.get(name);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await Promise.all(this.#tables.map((table) => table.close()));
  }

  async #table(subTopology: SubTopology): Promise<GlobalTable> {
    const { applicationId, client, stateDir, stores, processingGuarantee, onFailure, onEnd } = this.parts;
    const { clock, timers } = client.router.environment;
    const states = new Map<string, DiskState>();
    for (const { name } of subTopology.stores) {
      const state = await DiskState.open(await stores.open(`${stateDir}/${applicationId}/global/${name}`));
      states.set(name, state);
      // The topic is read from the start, so clear the store of keys that were deleted in the meantime.
      await state.reset();
    }
    const state = (name: string) => {
      const foundState = states.get(name);
      if (foundState === undefined) throw new StreamsError('ILLEGAL_STATE', `Global store ${name} does not exist`);
      return foundState;
    };
    const task = new StreamTask({
      applicationId,
      partition: 0,
      subTopology,
      state,
      globalStore: () => undefined,
      output: () => undefined,
      partitionsOf: () => 1,
      now: () => clock.now(),
      onFailure: (failed) => handleFailure(failed, onFailure, undefined).decision,
    });
    task.init();
    const isolationLevel = processingGuarantee === 'exactly_once_v2' ? 'read_committed' : 'read_uncommitted';
    const consumer = client.consumer({ autoOffsetReset: 'earliest', isolationLevel });
    const table = new GlobalTable(task, states, consumer, timers, onEnd);
    this.#tables.push(table);
    return table;
  }
}
