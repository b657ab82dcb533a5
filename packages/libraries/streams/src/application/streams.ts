/**
 * Streams runs a topology as a member of the application's consumer group. Each assigned partition belongs to a task.
 * Tasks move with their partitions and restore their state from the changelogs.
 *
 *   CREATED -> REBALANCING <-> RUNNING -> PENDING_SHUTDOWN -> NOT_RUNNING, and ERROR after a failure
 */
import { BarnabasClient, partitionForKey } from '@barnabas/client';
import type { Consumer, RebalanceListener, TopicPartition } from '@barnabas/client';
import { watchStateTopics } from '@barnabas/client/internals';
import { deferred, every, noMetrics, toError } from '@barnabas/common';
import type { Clock, Deferred, Timer, Timers } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { stateStoreFactory } from '@barnabas/store';
import { StreamsError } from '../records/errors.js';
import type { KeyValueStore, SessionStore, StateStore, WindowStore } from '../state/stores.js';
import type { VersionedKeyValueStore } from '../state/versioned-store.js';
import { handleFailure } from '../topology/dead-letters.js';
import { assertExplicitNames } from '../topology/explicit-names.js';
import type { Topology } from '../topology/topology.js';
import type { SubTopology } from '../topology/nodes.js';
import type { FailedRecord, OutputRecord } from '../topology/stream-task.js';
import { CacheMemory } from '../topology/update-cache.js';
import { commitMetadata, committedCounts } from '../tasks/commit-metadata.js';
import { localStores } from '../restoration/local-stores.js';
import type { LocalStores } from '../restoration/local-stores.js';
import { GlobalStores } from '../restoration/global-stores.js';
import { DeletedInputs } from '../topics/deleted-inputs.js';
import { IdleInputs } from '../tasks/idle-inputs.js';
import { deleteState, instanceId } from './instance-id.js';
import { Instances, clientIdOf } from '../queries/instances.js';
import {
  TopicNames,
  checkCopartitioned,
  checkUnchanged,
  currentCounts,
  discover,
  prepareTopics,
  requiredInputs,
  sourceTopics,
} from '../topics/internal-topics.js';
import { LocalState } from './local-state.js';
import type {
  CloseOptions,
  CopyPosition,
  KeyQueryMetadata,
  StreamsMetadata,
  StreamsOptions,
  StreamsState,
} from '../options/options.js';
import { committedOffsets, isMembershipError } from '../tasks/membership.js';
import { noticesOf, reportFailure } from '../options/operator-warnings.js';
import type { Notices } from '../options/operator-warnings.js';
import { ApplicationIdConflicts } from './application-id-conflicts.js';
import { Outputs, RecordsRejectedError } from '../tasks/outputs.js';
import type { Offsets } from '../tasks/outputs.js';
import { Queries } from '../queries/queries.js';
import { waitForCluster } from './wait-for-cluster.js';
import { RunningTask } from '../tasks/running-task.js';
import { seekToStart } from '../tasks/start-offsets.js';
import type { StartOffsetsParts } from '../tasks/start-offsets.js';
import { StatefulInputs, needsStableKeys } from '../topics/stateful-inputs.js';
import { Counts } from './streams-metrics.js';
import type { StreamsMetrics } from './streams-metrics.js';
import { TaskSet } from '../tasks/task-set.js';

const DEFAULTS = {
  stateDir: './streams-state',
  bufferedRecordsPerPartition: 1_000,
  stateCleanupDelayMs: 600_000,
  numStandbyReplicas: 0,
  maxWarmupReplicas: 2,
  acceptableRecoveryLag: 10_000,
  probingRebalanceIntervalMs: 600_000,
  maxTaskIdleMs: 0,
  metadataMaxAgeMs: 300_000,
};
const COMMIT_INTERVAL_MS = { at_least_once: 30_000, exactly_once_v2: 100 };
/** How long a dead instance's open transaction can block consumers. */
const TRANSACTION_TIMEOUT_MS = 10_000;
/** Interval between checks of the wall clock. */
const TICK_MS = 50;
/** The interval between checks of the input topics while a task lacks an input. */
const INPUT_CHECK_MS = 1_000;
/** Maximum consecutive transaction failures before the application stops. */
const MAX_RECOVERIES = 5;
/** The limit if the failures are due to rejected records. Each attempt identifies at least one more such record. */
const MAX_RECOVERIES_AFTER_REJECTION = 200;

/**
 * One instance of a stream processing application. Instances with the same `applicationId` share the partitions.
 *
 * @example
 * ```ts
 * import { Streams, StreamsBuilder } from '@barnabas/streams';
 *
 * const builder = new StreamsBuilder();
 * builder.stream('clicks').groupByKey().count({ name: 'counts' });
 * const streams = new Streams(builder.build(), {
 *   applicationId: 'click-counter',
 *   client: { bootstrap: '127.0.0.1:7600' },
 * });
 * await streams.start();
 * process.once('SIGTERM', () => void streams.close());
 * ```
 */
export class Streams {
  readonly #topology: Topology;
  readonly #options: Omit<StreamsOptions, 'stores'> & typeof DEFAULTS & { readonly stores: LocalStores };
  readonly #client: BarnabasClient;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #names: TopicNames;
  readonly #localState: LocalState;
  readonly #queries: Queries;
  readonly #metrics: Counts;
  readonly #subTopologies: readonly SubTopology[];
  readonly #failure: Deferred<never> = deferred<never>();
  readonly #notices: Notices;
  readonly #others: ApplicationIdConflicts;
  readonly #deletedInputs: DeletedInputs;
  #nextInputCheckMs = 0;
  /** Whether the application has read `failed`, and so handles the failure itself. */
  #isWatched = false;
  readonly #listeners = new Set<(state: StreamsState) => void>();
  readonly #isExactlyOnce: boolean;
  readonly #cache: CacheMemory | undefined;
  #state: StreamsState = 'CREATED';
  #counts = new Map<string, number>();
  #globals: GlobalStores | undefined;
  #tasks: TaskSet | undefined;
  #consumer: Consumer | undefined;
  #pendingRead: Promise<void> = Promise.resolve();
  #ticking: Timer | undefined;
  #checkTimer: Timer | undefined;
  #topicWatch: Timer | undefined;
  #isScheduled = false;
  #isPaused = false;
  #isCommitRequested = false;
  #lastCommitMs = 0;
  #failedCommits = 0;
  #closing: Promise<void> | undefined;

  /** Creates an instance. Call `start` to begin processing. */
  constructor(topology: Topology, options: StreamsOptions) {
    if (!/^[A-Za-z0-9._-]{1,200}$/.test(options.applicationId)) {
      throw new StreamsError(
        'TOPOLOGY',
        `Invalid application id ${JSON.stringify(options.applicationId)}: only letters, digits, '.', '_' and '-' are allowed`,
      );
    }
    if (options.ensureExplicitInternalResourceNaming === true) assertExplicitNames(topology);
    this.#topology = topology;
    this.#options = {
      ...DEFAULTS,
      ...options,
      stores: localStores(options.stores ?? stateStoreFactory, noticesOf(options)),
    };
    this.#isExactlyOnce = options.processingGuarantee === 'exactly_once_v2';
    const { statestoreCacheMaxBytes: cacheBytes = 0 } = options;
    if (!Number.isSafeInteger(cacheBytes) || cacheBytes < 0) {
      throw new StreamsError('TOPOLOGY', `statestoreCacheMaxBytes must be a non-negative integer, not ${cacheBytes}`);
    }
    this.#cache = cacheBytes === 0 ? undefined : new CacheMemory(cacheBytes);
    this.#names = new TopicNames(options.applicationId, topology);
    this.#subTopologies = topology.subTopologies();
    const { clientId = options.applicationId } = options.client;
    const server = options.applicationServer;
    this.#client = new BarnabasClient({
      ...options.client,
      clientId: server === undefined ? clientId : clientIdOf(clientId, server),
    });
    this.#clock = this.#client.router.environment.clock;
    this.#timers = this.#client.router.environment.timers;
    const instances = new Instances(options.applicationId, this.#client.admin(), () => this.#clock.now());
    const committed = async (partition: TopicPartition) => {
      const offsets =
        this.#consumer === undefined ? [] : await committedOffsets(this.#consumer, [partition], this.#timers);
      return offsets[0]?.offset;
    };
    this.#localState = new LocalState({
      topology,
      names: this.#names,
      client: this.#client,
      instances,
      options: this.#options,
      committed,
    });
    this.#queries = new Queries({
      topology,
      instances,
      server,
      names: this.#names,
      numStandbyReplicas: this.#options.numStandbyReplicas,
      tasks: () => this.#tasks?.all ?? [],
      globals: () => this.#globals,
      counts: () => this.#counts,
    });
    this.#notices = noticesOf(options);
    this.#others = new ApplicationIdConflicts(options.applicationId, () => instances.group(), this.#notices);
    const listTopics = async () => (await this.#client.admin().listTopics()).map(({ name }) => name);
    this.#deletedInputs = new DeletedInputs(options.applicationId, listTopics, this.#notices);
    this.#metrics = new Counts(options.client.environment?.metrics ?? noMetrics);
    this.#failure.promise.catch(() => undefined);
  }

  /** The current lifecycle state. */
  get state(): StreamsState {
    return this.#state;
  }

  /**
   * Rejects with the error that stopped the application, and never resolves. If this property is never read, the error
   * is printed to standard error and the process exits with status 1, unless it sets another exit code.
   */
  get failed(): Promise<never> {
    this.#isWatched = true;
    return this.#failure.promise;
  }

  /** Returns a snapshot of this instance's metrics. */
  metrics(): StreamsMetrics {
    return this.#metrics.of(this.#tasks?.all ?? [], this.#consumer?.metrics().recordsLagMax);
  }

  /** Registers a listener for state changes. Returns a function that removes it. */
  onStateChange(listener: (state: StreamsState) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Creates the internal topics, restores global tables, and joins the group. */
  async start(): Promise<void> {
    if (this.#state !== 'CREATED') {
      throw new StreamsError(
        'ILLEGAL_STATE',
        `Cannot start the application in state ${this.#state}: it can be started only once`,
      );
    }
    this.#setState('REBALANCING');
    try {
      const { applicationId, replicationFactor, topicConfigs } = this.#options;
      const admin = this.#client.admin();
      await waitForCluster(admin, this.#options.client);
      const notices = this.#notices;
      const { counts, internal } = await prepareTopics(this.#topology, {
        applicationId,
        replicationFactor,
        topicConfigs,
        admin,
        notices,
      });
      this.#counts = new Map(counts);
      const warn = (text: string, action: string) => notices.warn(text, action);
      if (this.#closing === undefined) this.#topicWatch = watchStateTopics(admin, this.#timers, internal, warn);
      this.#globals = new GlobalStores(this.#topology, {
        ...this.#options,
        client: this.#client,
        onFailure: this.#options.onFailure ?? (() => 'fail'),
        onEnd: (error) => void this.#fail(error),
      });
      await this.#globals.open();
      if (this.#inputTopics().length === 0) this.#setState('RUNNING');
      else await this.#join();
    } catch (error) {
      await this.#fail(error, true);
      throw error;
    }
  }

  /** Shuts down gracefully: processes the records already read, commits, and leaves the group. */
  close(options: number | CloseOptions = {}): Promise<void> {
    const { timeoutMs = 30_000, leaveGroup = false } = typeof options === 'number' ? { timeoutMs: options } : options;
    this.#closing ??= this.#close(timeoutMs, false, leaveGroup);
    return this.#closing;
  }

  /**
   * Deletes this instance's local state, which is then restored from the changelogs. Call before `start` or after
   * `close`.
   */
  async cleanUp(): Promise<void> {
    await this.#closing;
    if (this.#state !== 'CREATED' && this.#state !== 'NOT_RUNNING' && this.#state !== 'ERROR') {
      throw new StreamsError(
        'ILLEGAL_STATE',
        `Cannot delete local state while the application is in state ${this.#state}. Close it first.`,
      );
    }
    await deleteState(this.#localState.directory);
  }

  /** Suspends processing and punctuators until `resume`. The instance keeps its tasks and still serves queries. */
  pause(): void {
    this.#isPaused = true;
  }

  /** Resumes processing after `pause`. */
  resume(): void {
    this.#isPaused = false;
    this.#schedule();
  }

  /** Whether processing is paused. */
  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Returns the local partitions of a key-value store, one per task. Other instances hold the remaining partitions. */
  keyValueStore<K, V>(name: string): readonly KeyValueStore<K, V>[] {
    return this.#queries.stores(name) as KeyValueStore<K, V>[];
  }

  /** Like `keyValueStore`, for a window store. */
  windowStore<K, V>(name: string): readonly WindowStore<K, V>[] {
    return this.#queries.stores(name) as WindowStore<K, V>[];
  }

  /** Like `keyValueStore`, for a session store. */
  sessionStore<K, V>(name: string): readonly SessionStore<K, V>[] {
    return this.#queries.stores(name) as SessionStore<K, V>[];
  }

  /** Like `keyValueStore`, for a versioned store. */
  versionedKeyValueStore<K, V>(name: string): readonly VersionedKeyValueStore<K, V>[] {
    return this.#queries.stores(name) as VersionedKeyValueStore<K, V>[];
  }

  /**
   * Locates a key of a store, assuming Kafka's default partitioner. With a custom partitioner, compute the partition
   * yourself.
   */
  queryMetadataForKey(store: string, key: unknown): Promise<KeyQueryMetadata> {
    return this.#queries.metadataForKey(store, key);
  }

  /** Returns all instances of the application with their stores, for queries over all keys. */
  metadataForAllStreamsClients(): Promise<readonly StreamsMetadata[]> {
    return this.#queries.metadataForAll();
  }

  /** Returns the instances that host at least one partition of a store. */
  streamsMetadataForStore(store: string): Promise<readonly StreamsMetadata[]> {
    return this.#queries.metadataForStore(store);
  }

  /** Returns one partition of a store, or undefined if it is not on this instance or is being restored. */
  storeOf(store: string, partition: number): StateStore | undefined {
    return this.#queries.storeOf(store, partition);
  }

  /**
   * Like `storeOf`, but falls back to a local standby or warm-up replica, which may lag (Kafka's enableStaleStores).
   * Call it for each query, because a replica is closed when its task moves here or the replica moves away.
   */
  async staleStoreOf(store: string, partition: number): Promise<StateStore | undefined> {
    return this.storeOf(store, partition) ?? (await this.#localState.copyOf(store, partition));
  }

  /** Returns the positions of the local standby and warm-up replicas (Kafka's allLocalStorePartitionLags). */
  localCopies(): Promise<readonly CopyPosition[]> {
    return this.#localState.copies();
  }

  async #join(): Promise<void> {
    const { applicationId, stateDir, groupInstanceId, allowAutoCreateTopics = true } = this.#options;
    const { bufferedRecordsPerPartition, maxTaskIdleMs, metadataMaxAgeMs } = this.#options;
    const { autoOffsetReset = 'earliest' } = this.#options;
    const resetOf = (topic: string) =>
      this.#topology.sourceOf(this.#names.inTopology(topic))?.options.offsetReset ?? autoOffsetReset;
    const firstCounts = await this.#firstCounts(resetOf);
    const firstCountOf = (topic: string) => firstCounts.get(topic) ?? this.#counts.get(this.#names.inTopology(topic));
    const statefulInputs = new StatefulInputs({
      subTopologies: this.#subTopologies,
      names: this.#names,
      counts: this.#counts,
      admin: this.#client.admin(),
      notices: this.#notices,
    });
    const processId = this.#options.processId ?? (await instanceId(`${stateDir}/${applicationId}`));
    const transactionalId = `${applicationId}-${processId}`;
    const settings = {
      allowAutoCreateTopics,
      ...(this.#isExactlyOnce ? { transactionalId, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS } : {}),
    };
    const outputs = new Outputs(() => this.#client.producer(settings), this.#isExactlyOnce);
    await outputs.begin();
    const consumer = this.#client.consumer({
      groupId: applicationId,
      ...(groupInstanceId === undefined ? {} : { groupInstanceId }),
      // Assigns the same partition number of all of a task's topics to the same member.
      groupRemoteAssignor: 'range',
      enableAutoCommit: false,
      autoOffsetReset,
      isolationLevel: this.#isExactlyOnce ? 'read_committed' : 'read_uncommitted',
    });
    const tasks = new TaskSet({
      subTopologies: this.#subTopologies.filter(({ isGlobal }) => !isGlobal),
      names: this.#names,
      outputs,
      consumer,
      clock: this.#clock,
      timers: this.#timers,
      idleInputs: new IdleInputs(consumer, maxTaskIdleMs, () => this.#clock.now()),
      statefulInputs,
      metadataOf: (topic) => commitMetadata(firstCountOf(topic)),
      bufferedRecords: bufferedRecordsPerPartition,
      requiredInputs: (sub, partition) => requiredInputs(sub, partition, this.#counts),
      makeTask: (sub, partition, inputs) => this.#makeTask(outputs, sub, partition, inputs),
      onProgress: () => this.#progress(),
      onFailure: (error) => void this.#fail(error),
      purge: (offsets) => this.#purge(offsets),
    });
    this.#consumer = consumer;
    this.#tasks = tasks;
    const listener: RebalanceListener = {
      onAssigned: (partitions) =>
        tasks.runExclusive(async () => {
          const rejection = await statefulInputs.checkAssigned(partitions);
          if (rejection !== undefined) return void this.#fail(rejection);
          await seekToStart(
            { consumer, timers: this.#timers, byDefault: autoOffsetReset, resetOf, firstCountOf },
            partitions,
          );
          tasks.assigned(partitions);
          void this.#checkOtherPrograms();
        }),
      onRevoked: (partitions) =>
        tasks.runExclusive(async () => {
          await this.#commit(tasks);
          await tasks.released(partitions);
          this.#checkInputs();
        }),
      onLost: (partitions) => tasks.runExclusive(() => this.#runWithRecovery(tasks, () => tasks.lost(partitions))),
    };
    await this.#checkOtherPrograms();
    consumer.takeOver(await this.#localState.readyAtStart(this.#counts));
    const subscribe = () => consumer.subscribe(this.#inputTopics(), listener);
    subscribe();
    if (this.#topology.hasPatterns) {
      const check = () => void this.#discoverTopics(subscribe).catch((error: unknown) => this.#fail(error));
      this.#checkTimer = every(this.#timers, metadataMaxAgeMs, check);
    }
    this.#lastCommitMs = this.#clock.now();
    this.#localState.keep(tasks, this.#counts, {
      name: () => groupInstanceId ?? consumer.groupMetadata().memberId,
      epoch: () => consumer.groupMetadata().memberEpoch,
      takeOver: (partitions) => consumer.takeOver(partitions),
      onIdle: () => this.#progress(),
    });
    this.#ticking = every(this.#timers, TICK_MS, () => {
      this.#schedule();
      if (tasks.lacksInputs) this.#findMissingInputs(tasks).catch((error: unknown) => this.#fail(error));
    });
    this.#pendingRead = tasks.read(() => this.#schedule()).catch((error: unknown) => this.#fail(error));
  }

  /**
   * Returns the partition counts of an earlier run, if they matter: to tell where `latest` applies, and to check stores
   * that have no changelog, whose partition count would show a change.
   */
  async #firstCounts(resetOf: StartOffsetsParts['resetOf']): Promise<ReadonlyMap<string, number>> {
    const unlogged = this.#subTopologies.filter(
      (sub) => needsStableKeys(sub) && sub.stores.some(({ source, logged }) => source !== undefined || !logged),
    );
    if (unlogged.length === 0 && this.#inputTopics().every((topic) => resetOf(topic) !== 'latest')) return new Map();
    const counts = await committedCounts(this.#client.admin(), this.#options.applicationId);
    for (const sub of unlogged) checkUnchanged(sub, this.#counts, (topic) => counts.get(topic));
    return counts;
  }

  #inputTopics(): readonly string[] {
    const topics = this.#subTopologies.flatMap((sub) => (sub.isGlobal ? [] : sourceTopics(sub)));
    return topics.map((topic) => this.#names.onCluster(topic));
  }

  /**
   * Finds out why a task lacks an input. If the topic was deleted, the task starts without it. If its partition count
   * has changed, the input may never arrive, so the application fails. Otherwise the group is still rebalancing.
   */
  async #findMissingInputs(tasks: TaskSet): Promise<void> {
    if (this.#clock.monotonic() < this.#nextInputCheckMs) return;
    this.#nextInputCheckMs = Number.POSITIVE_INFINITY;
    // If the cluster does not respond, retry in the next interval.
    const counts = await currentCounts(this.#names, this.#client.admin()).catch(() => undefined);
    this.#nextInputCheckMs = this.#clock.monotonic() + INPUT_CHECK_MS;
    if (counts === undefined) return;
    await tasks.runExclusive(async () => {
      if (this.#closing !== undefined || !tasks.lacksInputs) return;
      checkCopartitioned(this.#topology, this.#subTopologies, counts);
      const deleted = [...this.#counts.keys()].filter((topic) => !counts.has(topic));
      tasks.startTasks(deleted);
    });
  }

  /** Skipped for pattern subscriptions, whose topics may be deleted. */
  #checkInputs(): void {
    if (!this.#topology.hasPatterns && this.#closing === undefined) void this.#deletedInputs.check(this.#inputTopics());
  }

  /** Skipped for pattern subscriptions, because instances discover matching topics at different times. */
  async #checkOtherPrograms(): Promise<void> {
    if (!this.#topology.hasPatterns) await this.#others.check(this.#inputTopics());
  }

  async #discoverTopics(subscribe: () => void): Promise<void> {
    const admin = this.#client.admin();
    // If the cluster does not respond, retry in the next interval.
    if (!(await discover(this.#topology, this.#names, admin).catch(() => false)) || this.#closing !== undefined) return;
    const { applicationId, replicationFactor, topicConfigs } = this.#options;
    const known = this.#counts;
    const { counts } = await prepareTopics(this.#topology, {
      applicationId,
      replicationFactor,
      topicConfigs,
      admin,
      notices: this.#notices,
      known,
    });
    for (const [topic, partitions] of counts) this.#counts.set(topic, partitions);
    if (this.#closing === undefined) subscribe();
  }

  /** Schedules a round of processing after any operation in progress. */
  #schedule(): void {
    const tasks = this.#tasks;
    if (this.#isScheduled || this.#closing !== undefined || tasks === undefined) return;
    this.#isScheduled = true;
    tasks
      .runExclusive(async () => {
        // Yield to the event loop between rounds, for heartbeats and new batches.
        await new Promise(setImmediate);
        this.#isScheduled = false;
        if (this.#closing !== undefined) return;
        const processed = this.#isPaused ? 0 : await tasks.process(() => this.#isPaused);
        this.#metrics.processed(processed);
        if (this.#isCommitRequested || this.#clock.now() - this.#lastCommitMs >= this.#commitIntervalMs(tasks.isBusy)) {
          this.#isCommitRequested = false;
          await this.#commit(tasks);
          // Measure from the end of the commit. Otherwise a commit longer than the interval would leave no time for
          // processing.
          this.#lastCommitMs = this.#clock.now();
        }
        if (processed > 0) this.#schedule();
      })
      .catch((error: unknown) => void this.#fail(error));
  }

  #commitIntervalMs(isBusy: boolean): number {
    const byDefault = COMMIT_INTERVAL_MS[this.#isExactlyOnce ? 'exactly_once_v2' : 'at_least_once'];
    const { commitIntervalMs = byDefault, busyCommitIntervalMs = commitIntervalMs } = this.#options;
    return isBusy ? Math.max(commitIntervalMs, busyCommitIntervalMs) : commitIntervalMs;
  }

  #commit(tasks: TaskSet): Promise<void> {
    return this.#runWithRecovery(tasks, async () => {
      const startedMs = this.#clock.monotonic();
      await tasks.commit();
      this.#metrics.committed(this.#clock.monotonic() - startedMs);
      this.#failedCommits = 0;
    });
  }

  /**
   * Aborts a transaction that was rejected or timed out, and reprocesses its records. Recovery is retried, because it
   * can also fail while the cluster is unhealthy.
   */
  async #runWithRecovery(tasks: TaskSet, work: () => Promise<void>): Promise<void> {
    for (let step = work; ; step = () => tasks.recover()) {
      try {
        await step();
        return;
      } catch (error) {
        // The group has reassigned the partitions, which the consumer is about to report. Their new owners resume from
        // the last commit.
        if (!this.#isExactlyOnce && isMembershipError(error)) return;
        this.#checkRecoverable(error);
      }
    }
  }

  /** Rethrows the error if it is fatal to the application. */
  #checkRecoverable(error: unknown): void {
    // A fenced producer is also recoverable. No other instance has its id, so the cluster must have aborted a
    // transaction that timed out, for example while the process was suspended.
    const isRejected = error instanceof RecordsRejectedError;
    const isRecoverable = this.#isExactlyOnce && (isRejected || error instanceof BarnabasError);
    // Eviction from the group does not count as a transaction failure.
    if (!isMembershipError(error)) this.#failedCommits += 1;
    const maxRecoveries = isRejected ? MAX_RECOVERIES_AFTER_REJECTION : MAX_RECOVERIES;
    if (!isRecoverable || this.#failedCommits > maxRecoveries || this.#closing !== undefined) throw error;
  }

  /** Deletes consumed records from the repartition topics, which no other application reads. */
  async #purge(offsets: Offsets): Promise<void> {
    const done = offsets.filter(({ topic }) => this.#names.isInternal(this.#names.inTopology(topic)));
    if (done.length === 0) return;
    await this.#client
      .admin()
      .deleteRecords(done.map(({ topic, partition, offset }) => ({ topic, partition, beforeOffset: offset })))
      // The next commit deletes them.
      .catch(() => undefined);
  }

  #makeTask(outputs: Outputs, subTopology: SubTopology, partition: number, inputs: readonly string[]): RunningTask {
    const { applicationId, stateDir, stores, onRestore } = this.#options;
    const task = {
      applicationId,
      globalStore: (name: string) => this.#globals?.store(name),
      output: (record: OutputRecord, onRejected: (error: Error) => boolean) =>
        this.#output(outputs, record, onRejected),
      partitionsOf: (topic: string) => this.#counts.get(topic) ?? 1,
      now: () => this.#clock.now(),
      onFailure: (failed: FailedRecord) => this.#onFailure(outputs, failed),
      onCommitAsked: () => (this.#isCommitRequested = true),
      cache: this.#cache,
      defaultTimestampExtractor: this.#options.defaultTimestampExtractor,
    };
    return new RunningTask({
      subTopology,
      partition,
      inputs,
      directory: `${stateDir}/${applicationId}`,
      stores,
      outputs,
      changelogs: this.#localState.changelogs,
      sources: this.#localState.sources,
      release: (taskId) => this.#localState.release(taskId),
      changelogOf: (store) => this.#localState.changelogOf(store),
      task,
      clock: this.#clock,
      isSequential: this.#options.sequential,
      onRestore: onRestore ?? (() => undefined),
    });
  }

  #output(
    outputs: Outputs,
    { topic, partition, key, value, timestamp, headers }: OutputRecord,
    onRejected: (error: Error) => boolean,
  ): void {
    const record = { topic: this.#names.onCluster(topic), key, value, timestamp, headers };
    // Keys must stay with their state even if someone adds partitions to a repartition topic.
    const count = this.#names.isInternal(topic) ? this.#counts.get(topic) : undefined;
    const to = partition ?? (count === undefined || key === null ? undefined : partitionForKey(key, count));
    outputs.send(to === undefined ? record : { partition: to, ...record }, undefined, onRejected);
  }

  #onFailure(outputs: Outputs, failed: FailedRecord): 'continue' | 'fail' {
    this.#metrics.failed(failed.phase);
    const { onFailure, deadLetterTopic } = this.#options;
    const { decision, deadLetters } = handleFailure(failed, onFailure, deadLetterTopic, (topic) =>
      this.#topology.sourceOf(topic),
    );
    for (const { partition: _byKey, ...letter } of deadLetters) outputs.send(letter);
    return decision;
  }

  #progress(): void {
    const isReady = this.#tasks?.areReady === true;
    if (this.#state === 'REBALANCING' || this.#state === 'RUNNING') this.#setState(isReady ? 'RUNNING' : 'REBALANCING');
    this.#schedule();
  }

  #setState(state: StreamsState): void {
    if (this.#state === state) return;
    this.#state = state;
    for (const listener of this.#listeners) listener(state);
  }

  /** `isThrown` is true if the error is also thrown to the caller. */
  async #fail(error: unknown, isThrown = false): Promise<void> {
    if (this.#state === 'ERROR' || this.#closing !== undefined) return;
    this.#setState('ERROR');
    this.#failure.reject(toError(error));
    this.#closing = this.#close(5_000, true);
    try {
      await this.#closing;
    } finally {
      if (!isThrown && !this.#isWatched) reportFailure(this.#notices, this.#options.applicationId, error);
    }
  }

  async #close(timeoutMs: number, isFailed: boolean, leavesGroup = false): Promise<void> {
    if (!isFailed) this.#setState('PENDING_SHUTDOWN');
    this.#ticking?.cancel();
    this.#checkTimer?.cancel();
    this.#topicWatch?.cancel();
    this.#localState.stop();
    const leaving = this.#leave(timeoutMs, isFailed, leavesGroup);
    leaving.catch(() => undefined);
    let timer: Timer | undefined;
    const timeout = new Promise<'late'>((resolve) => (timer = this.#timers.after(timeoutMs, () => resolve('late'))));
    const outcome = await Promise.race([leaving, timeout]);
    timer?.cancel();
    await this.#client.close(0);
    // Abandon pending cluster requests, but always close the stores.
    if (outcome === 'late') await Promise.all([this.#tasks?.close(), this.#localState.close(), this.#globals?.close()]);
    if (!isFailed) this.#setState('NOT_RUNNING');
  }

  async #leave(timeoutMs: number, isFailed: boolean, leavesGroup: boolean): Promise<void> {
    const tasks = this.#tasks;
    // After a failure, commit nothing more. Uncommitted records are reprocessed.
    if (isFailed) await tasks?.runExclusive(() => tasks.close());
    // Leaving the group revokes every partition, which commits and closes the tasks.
    await this.#consumer?.close(timeoutMs);
    await this.#pendingRead;
    await tasks?.runExclusive(() => tasks.close());
    const { applicationId, groupInstanceId: instanceId } = this.#options;
    if (leavesGroup && instanceId !== undefined && this.#consumer !== undefined) {
      // If this request fails, the session times out instead.
      const admin = this.#client.admin();
      await admin.removeGroupMembers(applicationId, [{ instanceId }]).catch(() => undefined);
    }
    await this.#localState.close();
    await this.#globals?.close();
  }
}
