/**
 * The broker components that depend on an open log directory: logs, replicas, retention, both sides of replication, and
 * the dependencies of the RPC handlers. They are opened and closed together.
 */
import type { ClusterRouter } from '@barnabas/client/internals';
import { RemoteStore } from '@barnabas/log';
import type { LogManager, LogManagerOptions } from '@barnabas/log';
import { ProduceHandler, WriteBudget } from '@barnabas/api/log';
import {
  JOURNAL_LEDGER_STORAGE_VERSION,
  STATE_CHECKPOINTS_STORAGE_VERSION,
  STORAGE_VERSION,
  METADATA_VERSION,
  TRUNCATIONS_METADATA_VERSION,
  VALUE_FILES_STORAGE_VERSION,
} from '@barnabas/metadata';
import type { ImageChanges, MetadataImage, MetadataSource } from '@barnabas/metadata';
import type { ControllerClient } from '@barnabas/metadata/follower';
import {
  BarnabasError,
  CONSUMER_OFFSETS_TOPIC,
  SHARE_GROUP_STATE_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import type { Environment } from '@barnabas/rpc';
import type { SchemaRegistry } from '@barnabas/schemas/registry';
import type { ObjectStore } from '@barnabas/store';
import { LogCleanup } from './cleanup/log-cleanup.js';
import { logDirectories } from './config.js';
import type { BrokerConfig } from './config.js';
import { ProducerIds } from './handlers/init-producer-id.js';
import type { ProducerIdBlock } from './handlers/init-producer-id.js';
import { currentLeaderCheck } from './fetch/current-leader.js';
import type { RequireCurrentLeader } from './fetch/current-leader.js';
import { rackAwareSelector } from './fetch/read-replica.js';
import { ReadAdmission } from './fetch/read-admission.js';
import { ReplicaLog } from './fetch/replica-log.js';
import type { Assignor } from './group/core/index.js';
import { GroupCoordinator } from './group/group-coordinator.js';
import type { GroupCoordinatorOptions } from './group/group-coordinator.js';
import type { CoordinatorLog } from './coordinator/coordinator-log.js';
import { ReplicaCoordinatorLog } from './coordinator/replica-coordinator-log.js';
import { sampleGroupLag } from './group/group-lag.js';
import { leaderQueries, maxFollowerLag } from './replication/follower-lag.js';
import { GroupMetrics } from './group/group-metrics.js';
import { groupSettingsOf } from './group/group-settings.js';
import { OffsetsTopic } from './group/offsets-topic.js';
import type { Serving } from './log-service.js';
import { Mirrors } from './mirror/mirrors.js';
import type { MirrorController } from './mirror/link-synchronizer.js';
import type { OpenKafkaLink } from './mirror/source-cluster.js';
import { ReplicaWriter } from './produce/replica-writer.js';
import { SchemaGate } from './produce/schema-validation.js';
import type { BrokerHistory } from './history/broker-history.js';
import { HistorySampler } from './history/history-sampler.js';
import type { DiskScrubber } from './repair/disk-scrubber.js';
import { createScrubbers } from './repair/create-scrubbers.js';
import type { ReplicaPeers } from './repair/replica-peers.js';
import { FollowerSide } from './replication/follower-side.js';
import { LogInspector } from './replication/log-inspector.js';
import { MARK_INTERVAL_MS } from './replication/watermark-sender.js';
import { LeaderSide } from './replication/leader-side.js';
import type { LeaderStream } from './replication/messages.js';
import { LeaderThrottle, TokenBucket } from './replication/throttle.js';
import type { ThrottleRules } from './replication/throttle.js';
import { ThrottledCredit } from './replication/follower-throttle.js';
import { DiskSpaceMonitor } from './runtime/disk-space-monitor.js';
import { HungDisks } from './runtime/hung-disks.js';
import { sampleLogs } from './runtime/log-sizes.js';
import { IsrProposals } from './runtime/isr-proposals.js';
import { LeaderLookup } from './runtime/leader-lookup.js';
import type { ConfirmLeadership } from './runtime/lifecycle.js';
import { OfflineReports } from './runtime/offline-reports.js';
import type { ReplicaPublisher } from './runtime/metadata-publisher.js';
import type { BrokerMetrics } from './runtime/metrics.js';
import type { TenantMeter } from './runtime/tenant-meter.js';
import { ReplicaDriver } from './runtime/replica-driver.js';
import type { ReplicaPartition } from './runtime/replica-driver.js';
import { NO_DISPUTES, isDisputed } from './runtime/disputes.js';
import type { Disputes } from './runtime/disputes.js';
import { StrayLogs } from './runtime/stray-logs.js';
import type { TopicConfigs } from './runtime/topic-configs.js';
import { makeShares } from './share/create-share-coordinator.js';
import type { Shares } from './share/create-share-coordinator.js';
import { ShareMetrics } from './share/share-metrics.js';
import { OpenTransactions } from './transaction/open-transactions.js';
import { participantNotifier } from './transaction/participants.js';
import { TransactionCoordinator } from './transaction/transaction-coordinator.js';
import { TransactionGate } from './transaction/transaction-verifier.js';
import { TransactionMetrics } from './transaction/transaction-metrics.js';
import type { Transactions } from './transaction/transaction-service.js';
import { transactionTopic } from './transaction/transaction-topic.js';

export type OpenLogs = (options: LogManagerOptions) => Promise<LogManager>;
export type ChangeCoordinator = (options: GroupCoordinatorOptions) => GroupCoordinatorOptions;

/** The connections to other nodes that replication uses. */
export interface ReplicationOptions {
  /** Opens a stream to the broker. Returns undefined if the metadata has no address for it. */
  readonly openStream: (leaderId: number) => LeaderStream | undefined;
  readonly controller: Pick<ControllerClient, 'alterPartition' | 'reportOfflineReplicas'>;
  /** This broker's epoch, or undefined while it is not registered. */
  readonly brokerEpoch: () => number | undefined;
}

export interface ReplicaNodeOptions {
  readonly config: BrokerConfig;
  /** The id to assign if the log directory is new. */
  readonly newDirectoryId?: string;
  readonly environment: Environment;
  readonly openLogs: OpenLogs;
  readonly coordinator?: ChangeCoordinator;
  /** Tiered storage for older segments. If absent, they stay on the local disk. */
  readonly objects?: ObjectStore;
  readonly kafkaLink?: OpenKafkaLink | undefined;
  /** The assignors listed in group.consumer.assignors. */
  readonly assignors: readonly Assignor[];
  readonly configs: TopicConfigs;
  readonly publisher: ReplicaPublisher;
  /** Provides the latest metadata image. */
  readonly follower: Pick<MetadataSource, 'image' | 'waitFor'>;
  readonly metrics: BrokerMetrics;
  /** Receives samples of disks and groups. */
  readonly history?: BrokerHistory;
  /** Tracks which tenants are over their storage limit. */
  readonly tenants?: Pick<TenantMeter, 'check' | 'hasFull'>;
  /** For topics with schema validation. */
  readonly schemas?: Pick<SchemaRegistry, 'read'>;
  readonly allocateProducerIds: () => Promise<ProducerIdBlock>;
  readonly replication: ReplicationOptions;
  /** Without peers, any damage takes a log offline. */
  readonly peers?: ReplicaPeers;
  readonly confirmLeadership: ConfirmLeadership;
  /** Sends the state of the disks to the controller now. */
  readonly reportDisks?: () => void;
  /** Routes calls to leaders and coordinators. If absent, transactions are unavailable on this broker. */
  readonly router?: ClusterRouter;
  /** Creates internal topics. */
  readonly controller: Pick<ControllerClient, 'createInternalTopic'>;
  /** Required for mirroring on this broker, along with `router`. */
  readonly mirrorController?: MirrorController;
  readonly onFault: (fault: Error) => void;
}

export class ReplicaNode {
  /** Locks and opens this cluster's log directory, and applies the broker's current replica assignments. */
  static async open(options: ReplicaNodeOptions): Promise<ReplicaNode> {
    // Only the driver opens logs, so none can go offline before it exists.
    const opened: { node?: ReplicaNode } = {};
    const { objects, environment, follower } = options;
    const { clusterId } = follower.image;
    const remote =
      objects && new RemoteStore({ objects, clusterId, metrics: environment.metrics, memory: environment.memory });
    const diskSpace = new DiskSpaceMonitor({
      nodeId: options.config['node.id'],
      minFreeBytes: options.config['barnabas.log.min.free.bytes'],
      logs: () => opened.node?.logs,
      clock: environment.clock,
      logger: environment.logger,
    });
    const logs = await options.openLogs({
      ...logManagerOptions(options, (log, error) => opened.node?.driver.logFailed(log.topicId, log.partition, error)),
      peers: options.peers,
      isCordoned: (directory) => options.configs.isCordoned(directory) || diskSpace.isFull(directory),
      ...(remote === undefined ? {} : { remote }),
    });
    opened.node = new ReplicaNode(options, logs, diskSpace, remote);
    return opened.node;
  }

  readonly driver: ReplicaDriver;
  readonly serving: Serving;
  readonly hungDisks: HungDisks;
  /** Serves followers. */
  readonly leaderSide: LeaderSide;
  readonly inspector: LogInspector;
  /** Coordinates the groups whose __consumer_offsets partitions this broker leads. */
  readonly groups: GroupCoordinator;
  /** Coordinates local transactions and participates in others. */
  readonly transactions: Transactions | undefined;
  /** Share groups coordinated here. */
  readonly shares: Shares | undefined;
  /** Adds partitions and groups to transactions. */
  readonly gate: TransactionGate | undefined;
  /** Mirrors topics from other clusters. */
  readonly mirrors: Mirrors | undefined;
  /** Retention, compaction and tiering. */
  readonly cleanup: LogCleanup;
  /** One for each log directory. */
  readonly scrubbers: readonly DiskScrubber[];
  readonly #openTransactions: OpenTransactions | undefined;
  readonly #strays: StrayLogs;
  #disputes = NO_DISPUTES;
  readonly #lookup: LeaderLookup;
  readonly #requireCurrentLeader: RequireCurrentLeader;
  readonly #replicaLog: ReplicaLog;
  readonly #followerSide: FollowerSide;
  readonly #proposals: IsrProposals;
  readonly #offlineReports: OfflineReports;
  readonly #sampler: HistorySampler | undefined;

  private constructor(
    private readonly options: ReplicaNodeOptions,
    readonly logs: LogManager,
    private readonly diskSpace: DiskSpaceMonitor,
    remote: RemoteStore | undefined,
  ) {
    const { config, environment, configs, publisher, follower, metrics, onFault } = options;
    const { clock, timers, logger } = environment;
    const nodeId = config['node.id'];
    const replicaLagTimeMaxMs = config['replica.lag.time.max.ms'];
    this.#strays = new StrayLogs({
      nodeId,
      logs,
      image: () => follower.image,
      isDisputed: (log) => isDisputed(this.#disputes, log),
      keepMs: config['barnabas.log.stray.delete.delay.ms'],
      logger,
    });
    this.hungDisks = this.#makeHungDisks();
    this.driver = new ReplicaDriver({
      hungDisks: this.hungDisks,
      nodeId,
      logs,
      diskSpace,
      configs,
      replicaLagTimeMaxMs,
      strays: this.#strays,
      clock,
      timers,
      logger,
      metrics,
      onFault,
    });
    this.#proposals = this.#makeProposals();
    this.#offlineReports = this.#makeOfflineReports();
    this.leaderSide = this.#makeLeaderSide();
    this.inspector = new LogInspector({
      nodeId: options.config['node.id'],
      clusterId: () => follower.image.clusterId,
      driver: this.driver,
      timers,
      logger: environment.logger,
      onFault,
    });
    this.#followerSide = this.#makeFollowerSide();
    publisher.attach(this.driver, follower.image, () => this.#followerSide.reconsider());
    const cleanup = { image: () => follower.image, config, configs, logs, remote, clock, timers, logger, onFault };
    this.cleanup = new LogCleanup({
      ...cleanup,
      isHung: (partition) => this.hungDisks.isHung(partition),
      driver: this.driver,
      metrics: environment.metrics,
      memory: environment.memory,
    });
    this.scrubbers = createScrubbers({ ...cleanup, environment, driver: this.driver });
    this.#lookup = new LeaderLookup(this.driver, () => follower.image);
    const { router } = options;
    const routing = router && { driver: this.driver, router, image: () => follower.image, clock, timers, onFault };
    this.gate = routing && new TransactionGate(routing);
    const { confirmLeadership } = options;
    this.#requireCurrentLeader = currentLeaderCheck({ leaderSide: this.leaderSide, confirmLeadership, clock, timers });
    this.#replicaLog = this.#makeReplicaLog();
    this.serving = this.#makeServing();
    this.groups = this.#makeGroups();
    this.#openTransactions =
      routing && new OpenTransactions({ ...routing, groups: this.groups, logger: environment.logger });
    this.transactions = router === undefined ? undefined : this.#makeTransactions(router);
    this.shares = router === undefined ? undefined : this.#makeShares(router);
    this.mirrors = this.#makeMirrors();
    this.#sampler = options.history && this.#makeSampler(options.history);
    this.#sampleMetrics();
  }

  /** The broker epoch at the last shutdown if that was clean, or else -1. */
  get cleanShutdownEpoch(): number {
    return this.logs.cleanShutdownEpoch;
  }

  /** The id of the log directory. */
  get directoryId(): string | undefined {
    return this.logs.directoryId;
  }

  /** Replicas whose disk is full, for the controller. */
  fullReplicas(): internal.FullTopic[] {
    return this.diskSpace.fullReplicas(this.driver.partitions());
  }

  /** Starts replication and background work. Call once the broker has caught up with the metadata log. */
  async begin(disputes: Disputes = NO_DISPUTES): Promise<void> {
    const { configs } = this.options;
    this.#disputes = disputes;
    configs.hold(disputes.cleanup);
    for (const log of this.logs.logs())
      if (log.topicId in disputes.cleanup) log.configure(configs.logConfig(log.topic));
    await this.#strays.quarantine();
    this.driver.startReplication(this.#followerSide);
    this.cleanup.start();
    for (const scrubber of this.scrubbers) void scrubber.begin();
    this.groups.begin();
    this.transactions?.coordinator.begin();
    this.#openTransactions?.start();
    this.shares?.coordinator.begin();
    this.mirrors?.begin();
    this.#sampler?.start();
  }

  /** Call after the change has been applied to the replicas. */
  metadataChanged(changes: ImageChanges): void {
    this.groups.metadataChanged(changes);
    this.transactions?.coordinator.metadataChanged(changes);
    this.shares?.coordinator.metadataChanged(changes);
    this.#replicaLog.metadataChanged();
    this.cleanup.metadataChanged(changes);
    this.mirrors?.metadataChanged(changes);
  }

  /** Rejects new entries. Resolves once all appends are stable and therefore acknowledged. */
  async drain(): Promise<void> {
    // Stop the coordinators first, because their decisions could no longer be appended.
    this.#stopCoordinators();
    this.driver.rejectProduce();
    await Promise.all(this.logs.logs().map((log) => log.whenStable().catch(() => undefined)));
  }

  #stopCoordinators(): void {
    this.mirrors?.stop();
    this.groups.stop(stoppingError());
    this.transactions?.coordinator.stop(stoppingError());
    this.#openTransactions?.stop();
    this.shares?.coordinator.stop(stoppingError());
  }

  async close(): Promise<void> {
    this.#stopCoordinators();
    this.shares?.close();
    this.hungDisks.stop();
    this.#sampler?.stop();
    for (const scrubber of this.scrubbers) scrubber.stop();
    this.options.peers?.stop();
    await this.cleanup.stop();
    this.leaderSide.stop();
    this.#followerSide.stop();
    this.#proposals.stop();
    this.#offlineReports.stop();
    await this.driver.stop();
    const cleanShutdownEpoch = this.options.replication.brokerEpoch();
    await this.logs.close({ cleanShutdownEpoch }).catch((error: unknown) => {
      this.options.environment.logger.error('Failed to close the logs cleanly', {
        action: 'check the disk; at the next start, unwritten data is recovered or the log is rejected',
        error,
      });
    });
  }

  #makeHungDisks(): HungDisks {
    const { config, environment, reportDisks } = this.options;
    return new HungDisks({
      nodeId: config['node.id'],
      monitors: environment.disks?.filter(({ role }) => role === 'broker') ?? [],
      logDirectories: logDirectories(config),
      logs: this.logs,
      onUpdate: () => {
        reportDisks?.();
        this.#followerSide.reconsider();
      },
    });
  }

  #makeProposals(): IsrProposals {
    const { config, environment, metrics, replication } = this.options;
    const { timers, logger } = environment;
    return new IsrProposals({
      metrics,
      nodeId: config['node.id'],
      driver: this.driver,
      controller: replication.controller,
      brokerEpoch: replication.brokerEpoch,
      timeoutMs: config['request.timeout.ms'],
      timers,
      logger,
    });
  }

  #makeOfflineReports(): OfflineReports {
    const { config, environment, replication } = this.options;
    const { timers, logger } = environment;
    return new OfflineReports({
      nodeId: config['node.id'],
      driver: this.driver,
      controller: replication.controller,
      brokerEpoch: replication.brokerEpoch,
      timeoutMs: config['request.timeout.ms'],
      timers,
      logger,
    });
  }

  #makeLeaderSide(): LeaderSide {
    const { config, configs, environment, follower, metrics, replication, onFault } = this.options;
    const { clock, timers } = environment;
    const { driver } = this;
    const rules: ThrottleRules = {
      rate: () => configs.throttledRate('leader'),
      names: (topic, partition, brokerId) => configs.isThrottled('leader', topic, partition, brokerId),
    };
    return new LeaderSide({
      nodeId: config['node.id'],
      clusterId: follower.image.clusterId,
      driver,
      metrics,
      hungDisks: this.hungDisks,
      throttle: new LeaderThrottle(rules, clock, timers),
      maxMessageBytes: config['replica.fetch.max.bytes'],
      markIntervalMs: config['replica.selector.class'] === null ? MARK_INTERVAL_MS : 0,
      overdraftBytes: config['replica.fetch.response.max.bytes'],
      brokerEpoch: replication.brokerEpoch,
      knownEpoch: (id) => driver.broker(id)?.epoch,
      timeoutMs: config['replica.socket.timeout.ms'],
      clock,
      timers,
      onFault,
    });
  }

  #makeFollowerSide(): FollowerSide {
    const { config, configs, environment, follower, replication } = this.options;
    const { clock, timers, random, logger } = environment;
    const windowBytes = config['replica.fetch.response.max.bytes'];
    const nodeId = config['node.id'];
    const bucket = new TokenBucket(() => configs.throttledRate('follower'), clock);
    return new FollowerSide({
      nodeId,
      clusterId: follower.image.clusterId,
      driver: this.driver,
      brokerEpoch: replication.brokerEpoch,
      openStream: replication.openStream,
      windowBytes,
      timeoutMs: config['replica.socket.timeout.ms'],
      // An in-sync replica is never throttled, because it would drop out of the ISR.
      isThrottled: ({ topic, partition, isr }) =>
        configs.throttledRate('follower') !== Infinity &&
        !isr.includes(nodeId) &&
        configs.isThrottled('follower', topic, partition, nodeId),
      isWithdrawn: (partition) => this.hungDisks.isWithdrawn(partition),
      newThrottledCredit: (grant) => new ThrottledCredit(bucket, windowBytes, timers, grant),
      propose: (partition, proposal, again) => this.#proposals.propose(partition, proposal, again),
      reportOffline: (partition, leaderEpoch) => this.#offlineReports.report(partition, leaderEpoch),
      clock,
      timers,
      random,
      logger,
    });
  }

  #makeReplicaLog(): ReplicaLog {
    const { config, environment, follower, metrics, confirmLeadership, onFault } = this.options;
    const { driver } = this;
    const { clock, timers } = environment;
    const rackOf = (id: number): string | undefined =>
      driver.broker(id)?.serves === true ? follower.image.brokers.get(id)?.rack : undefined;
    const selector =
      config['replica.selector.class'] === null ? undefined : rackAwareSelector({ nodeId: config['node.id'], rackOf });
    return new ReplicaLog({
      lookup: this.#lookup,
      driver,
      selector,
      hungDisks: this.hungDisks,
      admission: environment.memory && new ReadAdmission(environment.memory),
      requireCurrentLeader: this.#requireCurrentLeader,
      confirmLeadership,
      clock,
      timers,
      metrics,
      onFault,
      maxMessageBytes: config['fetch.max.bytes'],
    });
  }

  #makeServing(): Serving {
    const { config, environment, configs, metrics, tenants, schemas: registry, onFault } = this.options;
    const { driver } = this;
    const { clock, timers } = environment;
    const lookup = this.#lookup;
    const schemas = registry && new SchemaGate({ registry, onFault });
    return {
      produce: new ProduceHandler({
        logger: environment.logger,
        clock,
        timers,
        metrics,
        tracer: environment.tracer,
        port: new ReplicaWriter({
          driver,
          lookup,
          configs,
          clock,
          metrics,
          tenants,
          schemas,
          transactions: this.gate,
          memory: environment.memory,
          mayWait: timers.slicer !== undefined,
        }),
        limits: { maxRequestBytes: config['socket.request.max.bytes'] },
        budget: new WriteBudget({
          totalBytes: config['queued.max.request.bytes'],
          streamBytes: config['barnabas.queued.max.stream.bytes'],
        }),
      }),
      reads: this.#replicaLog,
      keys: { lookup, driver, requireCurrentLeader: this.#requireCurrentLeader },
      deletion: { lookup, driver, timers, clock },
      metrics,
      producerIds: new ProducerIds(this.options.allocateProducerIds),
    };
  }

  #makeGroups(): GroupCoordinator {
    const { config, environment, follower, controller, onFault } = this.options;
    const { clock, timers, logger, metrics } = environment;
    const timeoutMs = config['request.timeout.ms'];
    const coordinatorOptions: GroupCoordinatorOptions = {
      nodeId: config['node.id'],
      settings: groupSettingsOf(config, this.options.assignors, () => follower.image),
      commitTimeoutMs: config['offsets.commit.timeout.ms'],
      topic: new OffsetsTopic({ config, source: follower, controller, timeoutMs, logger }),
      openLog: this.#opener(CONSUMER_OFFSETS_TOPIC),
      image: () => follower.image,
      metrics: new GroupMetrics(metrics),
      confirmLeadership: this.options.confirmLeadership,
      clock,
      timers,
      logger,
      onFault,
    };
    return new GroupCoordinator(this.options.coordinator?.(coordinatorOptions) ?? coordinatorOptions);
  }

  #makeTransactions(router: ClusterRouter): Transactions {
    const { config, environment, follower, controller, onFault, confirmLeadership } = this.options;
    const { clock, timers, logger, metrics } = environment;
    const timeoutMs = config['request.timeout.ms'];
    const image = (): MetadataImage => follower.image;
    const coordinator = new TransactionCoordinator({
      nodeId: config['node.id'],
      settings: {
        maxTimeoutMs: config['transaction.max.timeout.ms'],
        mayPrepare: config['transaction.two.phase.commit.enable'],
        idExpirationMs: config['transactional.id.expiration.ms'],
      },
      commitTimeoutMs: config['offsets.commit.timeout.ms'],
      topic: transactionTopic(config, { source: follower, controller, timeoutMs, logger }),
      openLog: this.#opener(TRANSACTION_STATE_TOPIC),
      notifyParticipants: participantNotifier({ router, image, timeoutMs: NOTIFY_PARTICIPANTS_MS }),
      nextProducerId: () => this.serving.producerIds.next(),
      metrics: new TransactionMetrics(metrics),
      image,
      clock,
      timers,
      logger,
      confirmLeadership,
      onFault,
    });
    return { coordinator, groups: this.groups, driver: this.driver, gate: this.gate, lookup: this.#lookup, clock };
  }

  #makeShares(router: ClusterRouter): Shares {
    const { config, configs, environment, follower, controller, onFault, confirmLeadership } = this.options;
    const { clock, timers, logger, metrics } = environment;
    const topic = { source: follower, controller, timeoutMs: config['request.timeout.ms'], logger };
    return makeShares(config, topic, {
      router,
      clock,
      timers,
      logger,
      confirmLeadership,
      onFault,
      openLog: this.#opener(SHARE_GROUP_STATE_TOPIC),
      image: () => follower.image,
      logConfig: (name) => configs.logConfig(name),
      metrics: new ShareMetrics(metrics),
      memory: environment.memory,
    });
  }

  #makeMirrors(): Mirrors | undefined {
    const { config, environment, follower, router, mirrorController: controller, replication, onFault } = this.options;
    if (router === undefined || controller === undefined) return undefined;
    return new Mirrors({
      environment,
      router,
      onFault,
      driver: this.driver,
      brokerEpoch: replication.brokerEpoch,
      nodeId: config['node.id'],
      image: () => follower.image,
      controller,
      kafkaLink: this.options.kafkaLink,
    });
  }

  #makeSampler(history: BrokerHistory): HistorySampler {
    const { config, environment, router } = this.options;
    return new HistorySampler({
      history,
      router,
      logs: this.logs,
      groups: this.groups,
      clock: environment.clock,
      timers: environment.timers,
      directories: logDirectories(config),
    });
  }

  /** Opens the log of a partition of an internal topic for its coordinator. */
  #opener(topic: string): (partition: number) => Promise<CoordinatorLog> {
    const { configs, environment } = this.options;
    const { driver, leaderSide } = this;
    return async (number) => {
      const partition = this.#lookup.partition({ topic, partition: number });
      const log = await driver.openLog(partition);
      return new ReplicaCoordinatorLog({ driver, partition, log, configs, clock: environment.clock, leaderSide });
    };
  }

  #sampleMetrics(): void {
    const { driver, serving } = this;
    const { environment, follower, router } = this.options;
    sampleLogs(environment.metrics, driver);
    if (router !== undefined) sampleGroupLag(environment.metrics, { groups: this.groups, router });
    const count = (matches: (partition: ReplicaPartition) => boolean) => () => {
      let matching = 0;
      for (const partition of driver.partitions()) if (matches(partition)) matching += 1;
      return matching;
    };
    this.options.metrics.sample({
      partitions: count(() => true),
      leaders: count((partition) => partition.isLeader),
      offlineReplicas: count((partition) => partition.isLogFailed),
      offlinePartitions: count((partition) => partition.isLeader && driver.writeError(partition) !== undefined),
      underMinIsr: count(({ isLeader, isUnderMinIsr }) => isLeader && isUnderMinIsr),
      atMinIsr: count(({ isLeader, isr, requiredIsr }) => isLeader && isr.length === requiredIsr),
      underReplicated: count(({ isLeader, isr, replicas }) => isLeader && isr.length < replicas.length),
      maxLag: maxFollowerLag(() => driver.partitions(), leaderQueries(router)),
      producerIds: () => {
        let producers = 0;
        for (const partition of driver.partitions()) producers += driver.openedLog(partition)?.producers().length ?? 0;
        return producers;
      },
      reassigning: count(({ isLeader, topicId, partition }) => {
        const state = isLeader ? follower.image.topics.partition(topicId, partition) : undefined;
        return state !== undefined && state.addingReplicas.length + state.removingReplicas.length > 0;
      }),
      metadataOffset: () => follower.image.offset,
      purgatorySize: () => driver.purgatorySize,
      queuedRequestBytes: () => serving.produce.budget.usedBytes,
    });
  }
}

/** Timeout for one round of notifying a transaction's participants of its outcome. */
const NOTIFY_PARTICIPANTS_MS = 15_000;

function stoppingError(): BarnabasError {
  return new BarnabasError(
    'BROKER_NOT_AVAILABLE',
    'This broker is shutting down. Refresh metadata and retry on another broker.',
  );
}

function logManagerOptions(
  { config, environment, follower, newDirectoryId }: ReplicaNodeOptions,
  onOffline: NonNullable<LogManagerOptions['onOffline']>,
): LogManagerOptions {
  const { clock, timers, logger, metrics } = environment;
  const [directory = config['log.dir'], ...moreDirectories] = logDirectories(config);
  return {
    clock,
    timers,
    logger,
    metrics,
    memory: environment.memory,
    directory,
    moreDirectories,
    disks: environment.disks,
    clusterId: follower.image.clusterId,
    nodeId: config['node.id'],
    ...(newDirectoryId === undefined ? {} : { newDirectoryId }),
    limits: {
      maxOpenDatabases: config['barnabas.log.max.open.partitions'],
      tailCacheBytes: config['barnabas.log.tail.cache.bytes'],
      journalBytes: config['barnabas.log.journal.bytes'],
      producerIdExpirationMs: config['producer.id.expiration.ms'],
      checkpointIntervalMs: config['replica.high.watermark.checkpoint.interval.ms'],
    },
    mayUseValueFiles: () => (follower.image.features.get(STORAGE_VERSION) ?? 0) >= VALUE_FILES_STORAGE_VERSION,
    mayUseJournalLedger: () => (follower.image.features.get(STORAGE_VERSION) ?? 0) >= JOURNAL_LEDGER_STORAGE_VERSION,
    mayUseStateCheckpoints: () =>
      (follower.image.features.get(STORAGE_VERSION) ?? 0) >= STATE_CHECKPOINTS_STORAGE_VERSION,
    mayRecordTruncations: () => (follower.image.features.get(METADATA_VERSION) ?? 0) >= TRUNCATIONS_METADATA_VERSION,
    onOffline,
  };
}
