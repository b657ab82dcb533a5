/** Keeps global tables up to date. Every instance reads their topics in full, without a consumer group. */
import type { BarnabasClient, Consumer } from '@barnabas/client';
import { every, toError } from '@barnabas/common';
import type { Timer, Timers } from '@barnabas/common';
import type { StateStoreFactory } from '@barnabas/store';
import { StreamsError } from '../errors.js';
import type { StateStore } from '../state/stores.js';
import type { Topology } from '../topology/graph.js';
import type { SubTopology } from '../topology/nodes.js';
import { handleFailure } from '../topology/dead-letters.js';
import { StreamTask } from '../topology/task.js';
import type { FailureHandler } from '../topology/task.js';
import { DiskState } from './disk-state.js';
import { sourceTopics } from './internal-topics.js';
import type { StreamsOptions } from './options.js';
import { positionOf } from './restore.js';

interface Parts {
  readonly applicationId: string;
  readonly client: BarnabasClient;
  readonly stateDir: string;
  readonly stores: StateStoreFactory;
  readonly processingGuarantee?: StreamsOptions['processingGuarantee'];
  /** Handles records that cannot be deserialized. */
  readonly onFailure: FailureHandler;
  /** Called when a table fails permanently. */
  readonly onEnd: (error: unknown) => void;
}

/** Entries are committed after this many records, and on reaching the end of a topic. */
const RECORDS_PER_COMMIT = 10_000;
const POLL_MS = 20;

class GlobalTable {
  #pendingRead: Promise<void> = Promise.resolve();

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
    await this.consumer.assign(all.map((partition) => ({ ...partition, position: 'earliest' })));
    const ends = await this.consumer.endOffsets(all);
    const isCurrent = () =>
      all.every((partition, index) => positionOf(this.consumer, partition) >= (ends[index]?.offset ?? 0));
    let checkTimer: Timer | undefined;
    const current = new Promise<void>((resolve, reject) => {
      const resolveIfCurrent = () => {
        if (isCurrent()) resolve();
      };
      this.#pendingRead = this.#read(resolveIfCurrent).catch((error: unknown) => {
        reject(toError(error));
        this.onEnd(error);
      });
      // The last offsets may be transaction markers, which produce no batch.
      checkTimer = every(this.timers, POLL_MS, resolveIfCurrent);
      resolveIfCurrent();
    });
    await current.finally(() => checkTimer?.cancel());
  }

  async close(): Promise<void> {
    await this.consumer.close(1_000);
    await this.#pendingRead;
    this.task.close();
    for (const state of this.states.values()) await state.close();
  }

  async #read(afterBatch: () => void): Promise<void> {
    let since = 0;
    for await (const batch of this.consumer.batches()) {
      for (const { offset, key, value, timestamp, headers } of batch.records) {
        this.task.process({ topic: batch.topic, partition: batch.partition, offset, key, value, timestamp, headers });
        since += 1;
      }
      if (since >= RECORDS_PER_COMMIT) {
        await this.#commit();
        since = 0;
      }
      afterBatch();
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
  }

  store(name: string): StateStore | undefined {
    return this.#tables.find(({ task }) => task.stores.has(name))?.task.stores.get(name);
  }

  async close(): Promise<void> {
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
