/**
 * The broker components that depend on an open log directory: logs, replicas, retention, both sides of replication, and
 * the dependencies of the RPC handlers. They are opened and closed together. assembly/ configures them.
 */
import { partitionDataId } from '@barnabas/common';
import { RemoteStore } from '@barnabas/log';
import type { LogManager } from '@barnabas/log';
import type { ImageChanges } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';
import { LogCleanup } from './cleanup/log-cleanup.js';
import { logDirectories } from './config.js';
import { currentLeaderCheck } from './leadership/current-leader.js';
import type { ReplicaLog } from './fetch/replica-log.js';
import type { GroupCoordinator } from './group/group-coordinator.js';
import type { Serving } from './handlers/log-service.js';
import { Mirrors } from './mirror/mirrors.js';
import type { BrokerHistory } from './history/broker-history.js';
import { HistorySampler } from './history/history-sampler.js';
import type { DiskScrubber } from './repair/disk-scrubber.js';
import { createScrubbers } from './repair/create-scrubbers.js';
import type { FollowerSide } from './replication/follower-side.js';
import { LogInspector } from './replication/log-inspector.js';
import type { LeaderSide } from './replication/leader-side.js';
import type { DiskSpaceMonitor } from './disks/disk-space-monitor.js';
import { HungDisks } from './disks/hung-disks.js';
import { IdleLogs } from './replicas/idle-logs.js';
import type { IsrProposals } from './replication/isr-proposals.js';
import { LeaderLookup } from './replicas/leader-lookup.js';
import type { OfflineReports } from './replication/offline-reports.js';
import { ReplicaDriver } from './replicas/replica-driver.js';
import { NO_DISPUTES, isDisputed } from './metadata/disputes.js';
import type { Disputes } from './metadata/disputes.js';
import { StrayLogs } from './disks/stray-logs.js';
import type { Shares } from './share/create-share-coordinator.js';
import { OpenTransactions } from './transaction/open-transactions.js';
import { TransactionGate } from './transaction/transaction-gate.js';
import type { Transactions } from './transaction/transaction-service.js';
import type { ReplicaNodeOptions } from './assembly/options.js';
import { createFollowerSide, createLeaderSide, createOfflineReports, createProposals } from './assembly/replication.js';
import { createReplicaLog, createServing } from './assembly/serving.js';
import { createGroups, createShares, createTransactions } from './assembly/coordinators.js';
import { sampleReplicaMetrics } from './assembly/replica-metrics.js';
import { logManagerOptions, createDiskSpaceMonitor } from './assembly/log-options.js';
import type { LogOwner } from './assembly/log-options.js';
import { stoppingError } from './lifecycle/not-available.js';

export class ReplicaNode {
  /** Locks and opens this cluster's log directory, and applies the broker's current replica assignments. */
  static async open(options: ReplicaNodeOptions): Promise<ReplicaNode> {
    const owner: LogOwner = {};
    const { objects, environment, follower } = options;
    const { clusterId } = follower.image;
    const remote =
      objects && new RemoteStore({ objects, clusterId, metrics: environment.metrics, memory: environment.memory });
    const diskSpace = createDiskSpaceMonitor(options, owner);
    const logs = await options.openLogs({ ...logManagerOptions(options, owner, diskSpace), ...(remote && { remote }) });
    const node = new ReplicaNode(options, logs, diskSpace, remote);
    owner.node = node;
    return node;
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
  readonly #idleLogs: IdleLogs;
  readonly #strays: StrayLogs;
  #disputes = NO_DISPUTES;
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
    const { driver, hungDisks } = this;
    this.#proposals = createProposals(options, driver);
    this.#offlineReports = createOfflineReports(options, driver);
    this.leaderSide = createLeaderSide(options, driver, hungDisks);
    this.inspector = new LogInspector({
      nodeId: options.config['node.id'],
      clusterId: () => follower.image.clusterId,
      driver: this.driver,
      timers,
      logger: environment.logger,
      onFault,
    });
    this.#followerSide = createFollowerSide(options, {
      driver,
      hungDisks,
      proposals: this.#proposals,
      offlineReports: this.#offlineReports,
    });
    publisher.attach(this.driver, follower.image, () => this.#followerSide.reconsider());
    this.#idleLogs = new IdleLogs({ logs, driver: this.driver, timers });
    const cleanup = { image: () => follower.image, config, configs, logs, remote, clock, timers, logger, onFault };
    this.cleanup = new LogCleanup({
      ...cleanup,
      hasLostSource: (partition) => this.mirrors?.hasLostSource(partition) === true,
      isHung: (partition) => this.hungDisks.isHung(partition),
      driver: this.driver,
      metrics: environment.metrics,
      memory: environment.memory,
    });
    this.scrubbers = createScrubbers({ ...cleanup, environment, driver: this.driver });
    const lookup = new LeaderLookup(this.driver, () => follower.image);
    const { router } = options;
    const routing = router && { driver: this.driver, router, image: () => follower.image, clock, timers, onFault };
    this.gate = routing && new TransactionGate(routing);
    const { confirmLeadership } = options;
    const requireCurrentLeader = currentLeaderCheck({ leaderSide: this.leaderSide, confirmLeadership, clock, timers });
    const parts = { driver, hungDisks, lookup, gate: this.gate, requireCurrentLeader };
    this.#replicaLog = createReplicaLog(options, parts);
    this.serving = createServing(options, parts, this.#replicaLog);
    const coordinating = { ...parts, leaderSide: this.leaderSide, serving: this.serving };
    this.groups = createGroups(options, coordinating);
    this.#openTransactions =
      routing && new OpenTransactions({ ...routing, groups: this.groups, logger: environment.logger });
    this.transactions =
      router === undefined ? undefined : createTransactions(options, coordinating, this.groups, router);
    this.shares = router === undefined ? undefined : createShares(options, coordinating, router);
    this.mirrors = this.#makeMirrors();
    this.#sampler = options.history && this.#makeSampler(options.history);
    sampleReplicaMetrics(options, driver, this.serving, this.groups);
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
    void this.#openSuspectLogs();
    this.#idleLogs.begin();
    this.cleanup.start();
    for (const scrubber of this.scrubbers) void scrubber.begin();
    this.groups.begin();
    this.transactions?.coordinator.begin();
    this.#openTransactions?.start();
    this.shares?.coordinator.begin();
    this.mirrors?.begin();
    this.#sampler?.start();
  }

  /** Logs are otherwise opened on first use, and an idle replica would hide its loss from health and the controller. */
  async #openSuspectLogs(): Promise<void> {
    const suspects = await this.logs.suspectLogs();
    if (suspects.size === 0) return;
    // A log that fails reports that itself.
    for (const partition of [...this.driver.partitions()])
      if (suspects.has(partitionDataId(partition))) await this.driver.openLog(partition).catch(() => undefined);
  }

  /** Call after the change has been applied to the replicas. */
  metadataChanged(changes: ImageChanges): void {
    this.#strays.metadataChanged(changes);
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
    this.#idleLogs.stop();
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
      linkAccess: this.options.linkAccess,
      topicDefaults: () => this.options.configs.topicConfig(''),
    });
  }

  #makeSampler(history: BrokerHistory): HistorySampler {
    const { config, environment, router } = this.options;
    return new HistorySampler({
      history,
      router,
      logs: this.logs,
      groups: this.groups,
      shares: this.shares?.coordinator,
      clock: environment.clock,
      timers: environment.timers,
      directories: logDirectories(config),
    });
  }
}
