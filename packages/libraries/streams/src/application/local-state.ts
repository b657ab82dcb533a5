/**
 * Manages this instance's on-disk state: the location and changelog of each store, replicas of tasks owned by other
 * instances, and deletion of state that has moved away permanently.
 */
import type { BarnabasClient, TopicPartition } from '@barnabas/client';
import { countRecordsFrom, totalRecords } from '@barnabas/client/internals';
import { every } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import type { StateStore } from '../state/stores.js';
import type { Topology } from '../topology/topology.js';
import type { SubTopology } from '../topology/nodes.js';
import { partitionName } from '../queries/instances.js';
import type { GroupView, Instances } from '../queries/instances.js';
import type { LocalStores } from '../restoration/local-stores.js';
import { DiskState } from '../restoration/disk-state.js';
import { describeChangelog, changelogName, sourceTopics, taskCount } from '../topics/internal-topics.js';
import type { PartitionCounts, TopicNames } from '../topics/internal-topics.js';
import { MigratedStateCleaner } from './migrated-state-cleaner.js';
import { isContinuedBy } from '../restoration/restore.js';
import type { CopyPosition, RestoreProgress, StreamsOptions } from '../options/options.js';
import type { Changelogs } from '../restoration/restore.js';
import { storeLocation } from '../tasks/running-task.js';
import { SourceStores } from '../restoration/source-stores.js';
import { expectedPartitions, Standbys } from '../restoration/standbys.js';
import type { StandbyTask } from '../restoration/standbys.js';
import type { TaskSet } from '../tasks/task-set.js';
import { Warmups } from '../restoration/warmups.js';
import type { IncomingTask, WarmupSettings } from '../restoration/warmups.js';

/** Interval at which on-disk state is reconciled with the current and expected tasks. */
const MAINTENANCE_INTERVAL_MS = 2_000;

export interface LocalStateParts {
  readonly topology: Topology;
  readonly names: TopicNames;
  readonly client: BarnabasClient;
  readonly instances: Instances;
  readonly options: {
    readonly applicationId: string;
    readonly stateDir: string;
    readonly stores: LocalStores;
    readonly numStandbyReplicas: number;
    readonly stateCleanupDelayMs: number;
    readonly onRestore?: (progress: RestoreProgress) => void;
  } & WarmupSettings &
    Pick<StreamsOptions, 'processingGuarantee' | 'defaultTimestampExtractor'>;
  /** Returns the group's committed offset for a partition. */
  readonly committed: (partition: TopicPartition) => Promise<number | undefined>;
}

/** This instance as a member of the group. */
export interface OwnMember {
  readonly name: () => string;
  /** The member epoch, which is below 1 until the member has joined. */
  readonly epoch: () => number;
  /** Reports the partitions that the member is ready to take over. */
  readonly takeOver: (partitions: readonly TopicPartition[]) => void;
  /** Called when the group currently has no tasks for the member. */
  readonly onIdle: () => void;
}

/** A task that is due to move to this instance. */
type Incoming = IncomingTask & StandbyTask;

export class LocalState {
  /** The parent of the task directories. */
  readonly directory: string;
  readonly changelogs: Changelogs;
  readonly sources: SourceStores;
  readonly #parts: LocalStateParts;
  readonly #now: () => number;
  readonly #stateful: readonly SubTopology[];
  readonly #standbys: Standbys;
  readonly #warmups: Warmups;
  /** The group members when last checked. */
  #members: readonly string[] = [];
  #upkeep: Timer | undefined;

  constructor(parts: LocalStateParts) {
    const { topology, client, options } = parts;
    const { clock, timers } = client.router.environment;
    this.#parts = parts;
    this.#now = () => clock.now();
    this.directory = `${options.stateDir}/${options.applicationId}`;
    this.#stateful = topology.subTopologies().filter(({ isGlobal, stores }) => !isGlobal && stores.length > 0);
    this.changelogs = {
      reader: () => client.consumer({ autoOffsetReset: 'earliest', isolationLevel: 'read_committed' }),
      describe: (partition) => describeChangelog(client.admin(), partition),
      now: this.#now,
      timers,
    };
    const isolationLevel =
      options.processingGuarantee === 'exactly_once_v2' ? 'read_committed' : ('read_uncommitted' as const);
    this.sources = new SourceStores({
      applicationId: options.applicationId,
      defaultTimestampExtractor: options.defaultTimestampExtractor,
      reader: () => client.consumer({ autoOffsetReset: 'earliest', isolationLevel }),
      describe: this.changelogs.describe,
      committed: parts.committed,
      now: this.#now,
      timers,
    });
    this.#warmups = new Warmups(options);
    this.#standbys = new Standbys({
      countRecords: (partition, from, to) => this.#countRecords(partition, from, to),
      sources: this.sources,
      stores: options.stores,
      locationOf: (taskId, store) => storeLocation(this.directory, taskId, store),
      changelogs: this.changelogs,
      changelogOf: (store) => this.changelogOf(store),
      onRestore: options.onRestore ?? (() => undefined),
    });
  }

  /** Returns undefined if the store has no changelog. */
  changelogOf(store: string): string | undefined {
    const { topology, options } = this.#parts;
    return topology.store(store)?.logged === true ? changelogName(options.applicationId, store) : undefined;
  }

  /** Closes the replica of a task that is moving to this instance. */
  release(taskId: string): Promise<void> {
    return this.#standbys.release(taskId);
  }

  /**
   * Partitions of the tasks that this instance can run as soon as it joins, because their state is small or already on
   * disk.
   */
  async readyAtStart(counts: PartitionCounts): Promise<readonly TopicPartition[]> {
    const all = this.#parts.topology.subTopologies().filter(({ isGlobal }) => !isGlobal);
    const tasks = all.flatMap((sub) => tasksOf(sub, counts));
    const sizes = await this.#sizesOf(tasks);
    const isReady = async (task: StandbyTask): Promise<boolean> =>
      this.#warmups.isReady({ lag: sizes.get(task.taskId) ?? 0 }) ||
      // A store that cannot be opened, for example because another process is still exiting, counts as missing.
      this.#warmups.isReady({ lag: await this.#lagOnDisk(task).catch(() => Number.POSITIVE_INFINITY) });
    const are = await Promise.all(tasks.map(isReady));
    const ready = new Set(tasks.filter((_, index) => are[index]).map(({ taskId }) => taskId));
    this.#warmups.markReported(ready, [], this.#now());
    return this.#inputsOfAll(ready, counts);
  }

  /**
   * Number of records by which the on-disk stores lag. Call only while no task is running, because a store cannot be
   * opened twice.
   */
  async #lagOnDisk({ taskId, subTopology, partition }: StandbyTask): Promise<number> {
    const { stores } = this.#parts.options;
    const existing = new Set(await stores.list(`${this.directory}/${taskId}`));
    let lag = 0;
    for (const { name, source } of subTopology.stores) {
      const topic = source?.topic ?? this.changelogOf(name);
      if (topic === undefined) continue;
      if (!existing.has(name)) return Number.POSITIVE_INFINITY;
      const state = await DiskState.open(await stores.open(storeLocation(this.directory, taskId, name)));
      const { position } = state;
      await state.close();
      const facts = await (source === undefined ? this.changelogs : this.sources.topics).describe({ topic, partition });
      if (position.nextOffset === 0 || !isContinuedBy(facts, position)) return Number.POSITIVE_INFINITY;
      lag += await this.#countRecords({ topic, partition }, position.nextOffset, facts.endOffset);
    }
    return lag;
  }

  #countRecords(partition: TopicPartition, offset: number, to: number): Promise<number> {
    return totalRecords(this.#parts.client.admin(), [{ ...partition, offset, to }]);
  }

  #inputsOfAll(taskIds: ReadonlySet<string>, counts: PartitionCounts): readonly TopicPartition[] {
    return this.#parts.topology
      .subTopologies()
      .flatMap((sub) => (sub.isGlobal ? [] : tasksOf(sub, counts)))
      .filter(({ taskId }) => taskIds.has(taskId))
      .flatMap(({ subTopology, partition }) => this.#inputsOf(subTopology, partition, counts));
  }

  /** Returns the local replica of a store that another instance owns. */
  async copyOf(store: string, partition: number): Promise<StateStore | undefined> {
    const sub = this.#stateful.find(({ stores }) => stores.some(({ name }) => name === store));
    if (sub === undefined) return undefined;
    return this.#standbys.storeOf({ taskId: `${sub.id}_${partition}`, subTopology: sub, partition }, store);
  }

  async copies(): Promise<readonly CopyPosition[]> {
    return (await Promise.all(this.#standbys.taskIds.map((taskId) => this.#standbys.positions(taskId)))).flat();
  }

  keep(tasks: TaskSet, counts: PartitionCounts, me: OwnMember): void {
    const { stores, stateCleanupDelayMs } = this.#parts.options;
    const states = this.#stateful.flatMap((sub) =>
      tasksOf(sub, counts).map(({ taskId }) => ({
        taskId,
        locations: sub.stores.map(({ name }) => storeLocation(this.directory, taskId, name)),
      })),
    );
    const moved = new MigratedStateCleaner(states, stores, stateCleanupDelayMs, this.#now());
    // Failed work is retried in the next interval.
    const check = () => void this.#check(tasks, counts, me, moved).catch(() => undefined);
    this.#upkeep = every(this.changelogs.timers, MAINTENANCE_INTERVAL_MS, check);
  }

  /** Stops periodic maintenance. Call `close` once the tasks are closed. */
  stop(): void {
    this.#upkeep?.cancel();
    this.#upkeep = undefined;
  }

  close(): Promise<void> {
    return this.#standbys.close();
  }

  async #check(tasks: TaskSet, counts: PartitionCounts, me: OwnMember, moved: MigratedStateCleaner): Promise<void> {
    const { numStandbyReplicas } = this.#parts.options;
    const isDue = me.epoch() > 0 && this.#warmups.isDue(me.epoch(), this.#now());
    const view = isDue || numStandbyReplicas > 0 ? await this.#parts.instances.seenBy(me.name()) : undefined;
    this.#members = view?.members ?? this.#members;
    const runningNow = () => tasks.all.filter(({ isReady }) => isReady).map(({ id }) => id);
    const incoming =
      view === undefined || !isDue ? [] : await this.#incomingTasks(view, me.name(), counts, runningNow());
    await tasks.runExclusive(async () => {
      if (this.#upkeep === undefined) return;
      const owned = new Set(tasks.all.map(({ id }) => id));
      const warming = isDue && view !== undefined ? this.#warmups.seen(view.epoch, incoming, this.#now()) : new Set();
      const expected = this.#stateful.flatMap((sub) => {
        const all = tasksOf(sub, counts);
        const standbys =
          numStandbyReplicas === 0
            ? new Set()
            : expectedPartitions(view?.members ?? [], me.name(), all.length, numStandbyReplicas);
        return all.filter(({ taskId, partition }) => standbys.has(partition) || warming.has(taskId));
      });
      await this.#standbys.update(expected.filter(({ taskId }) => !owned.has(taskId)));
      await moved.clean(new Set([...owned, ...this.#standbys.taskIds]), this.#now());
    });
    if (view?.members.includes(me.name()) === true && view.target.size === 0) me.onIdle();
    const able = this.#warmups.tasksToReport(runningNow(), incoming, this.#members, this.#now());
    if (able.size > 0 && this.#upkeep !== undefined) me.takeOver(this.#inputsOfAll(able, counts));
  }

  /** Tasks that this instance would own if the assignment depended only on group membership. */
  async #incomingTasks(
    { members, target }: GroupView,
    me: string,
    counts: PartitionCounts,
    running: readonly string[],
  ): Promise<readonly Incoming[]> {
    const { topology, names } = this.#parts;
    const standbyTasks: StandbyTask[] = [];
    for (const sub of topology.subTopologies()) {
      if (sub.isGlobal) continue;
      const shares = new Map(
        sourceTopics(sub).map((topic) => [
          names.onCluster(topic),
          expectedPartitions(members, me, counts.get(topic) ?? 0, 0),
        ]),
      );
      for (const task of tasksOf(sub, counts)) {
        const isIncoming = this.#inputsOf(sub, task.partition, counts).some(
          ({ topic, partition }) => shares.get(topic)?.has(partition) && !target.has(partitionName(topic, partition)),
        );
        if (isIncoming) standbyTasks.push(task);
      }
    }
    // The group moves tasks with the same partition number together, so replicate one number completely before the
    // next.
    standbyTasks.sort((one, other) => one.partition - other.partition);
    const lagOf = async (task: StandbyTask) => (running.includes(task.taskId) ? 0 : this.#standbys.lagOf(task));
    const lags = await Promise.all(standbyTasks.map(lagOf));
    const sizes = await this.#sizesOf(standbyTasks.filter((_, index) => lags[index] === undefined));
    return standbyTasks.map((task, index) => ({ ...task, lag: lags[index] ?? sizes.get(task.taskId) ?? 0 }));
  }

  #inputsOf(sub: SubTopology, partition: number, counts: PartitionCounts): readonly TopicPartition[] {
    return sourceTopics(sub)
      .filter((topic) => partition < (counts.get(topic) ?? 0))
      .map((topic) => ({ topic: this.#parts.names.onCluster(topic), partition }));
  }

  /** Number of records in each task's changelogs. */
  async #sizesOf(tasks: readonly StandbyTask[]): Promise<ReadonlyMap<string, number>> {
    const logs = tasks.flatMap(({ taskId, subTopology, partition }) =>
      subTopology.stores.flatMap(({ name, source }) => {
        const topic = source?.topic ?? this.changelogOf(name);
        return topic === undefined ? [] : [{ taskId, topic, partition }];
      }),
    );
    if (logs.length === 0) return new Map();
    const admin = this.#parts.client.admin();
    const starts = await admin.listOffsets(
      logs.map(({ topic, partition }) => ({ topic, partition, spec: 'earliest' })),
    );
    const counts = await countRecordsFrom(admin, starts);
    const sizes = new Map<string, number>();
    for (const [index, { taskId }] of logs.entries()) {
      const size = counts[index] ?? 0;
      sizes.set(taskId, (sizes.get(taskId) ?? 0) + size);
    }
    return sizes;
  }
}

function tasksOf(subTopology: SubTopology, counts: PartitionCounts): readonly StandbyTask[] {
  return Array.from({ length: taskCount(subTopology, counts) }, (_, partition) => ({
    taskId: `${subTopology.id}_${partition}`,
    subTopology,
    partition,
  }));
}
