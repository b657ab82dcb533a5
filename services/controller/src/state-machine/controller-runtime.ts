/**
 * Connects the controller's core to Raft, as the Raft node's state machine. It applies committed entries, makes
 * decisions while it is the leader, and serves metadata followers in any role.
 *
 * Invariants:
 *   CR1  the timeline's committed image is the same, offset for offset, on all controllers
 *   CR2  decisions are made only between onLeadership(term) and onLeadership(undefined)
 *   CR3  a fault (`onFault`) ends the role; no decision is made and no request succeeds after it
 */
import { ClusterClock, deferred, toError } from '@barnabas/common';
import type { DiskMonitor, Logger, Random } from '@barnabas/common';
import { SnapshotLoader, brokerStatuses, randomUuid } from '@barnabas/metadata';
import type { BrokerImage, MetadataImage } from '@barnabas/metadata';
import { BarnabasError, internal, toBarnabasError } from '@barnabas/protocol';
import type { AppliedEntry, RaftNode, StateMachine, StoredSnapshot } from '@barnabas/raft';
import { FailureDetector } from '@barnabas/rpc';
import type { Environment } from '@barnabas/rpc';
import {
  BrokerSessions,
  ClusterControl,
  DEFAULT_HEALING,
  FullReplicas,
  AuditFailures,
  GatewayLeases,
  BrokerClocks,
  SLICE_PARTITIONS,
  TenantUsage,
  Timeline,
  TopicControl,
  bootstrapCluster,
  electionsIn,
  leaderlessIn,
  rebalanceLeaders,
  firstProducerIdOfActivation,
  withActivation,
} from '../core/index.js';
import type { CommittedBatch, ControllerSettings, Decision, FirstUser, Rebalance } from '../core/index.js';
import { BrokerWatch } from '../tasks/dead-broker-detector.js';
import { decodeCommand, encodeSnapshot } from './raft-command.js';
import { commitMetrics } from './commit-metrics.js';
import type { CommitMetrics } from './commit-metrics.js';
import { electionMetrics } from './election-metrics.js';
import type { ElectionMetrics } from './election-metrics.js';
import { Healer } from '../tasks/healer.js';
import { LeaderBalance } from '../tasks/leader-balance.js';
import { MetadataFeeds } from '../feeds/metadata-feeds.js';
import type { QuorumView } from '../feeds/metadata-feeds.js';
import { quorumView } from './quorum-view.js';
import { SessionWatch } from '../tasks/broker-session-timer.js';
import { UncleanElections } from '../tasks/unclean-elections.js';
import type { BrokerRoute } from '../tasks/unclean-elections.js';
import { URGENT, WriteQueue } from './write-queue.js';
import type { SubmitOptions } from './write-queue.js';

/** barnabas.machine and broker.rack. */
type ControllerLocation = Pick<internal.NodeVersions, 'machine' | 'rack'>;

export interface ControllerRuntimeOptions {
  readonly settings: ControllerSettings;
  /** The initial users of a new cluster, created if this controller is its first leader. */
  readonly firstUsers?: readonly FirstUser[] | undefined;
  readonly environment: Environment;
  /** Connects to brokers, whose logs an unclean election compares. */
  readonly brokers?: BrokerRoute;
  /** barnabas.dns.cache.ms. */
  readonly dnsCacheMs?: number | undefined;
  readonly location?: ControllerLocation;
  readonly onFault: (fault: Error) => void;
}

/** The controller's own work, such as a new leader's first decisions, must not time out. */
const NO_DEADLINE_MS = Number.MAX_SAFE_INTEGER;
const ENDPOINT_TIMEOUT_MS = 30_000;
/** Maximum partitions listed in one log message. */
const MAX_LOGGED_PARTITIONS = 10;

export class ControllerRuntime implements StateMachine {
  readonly timeline = new Timeline();
  readonly sessions: BrokerSessions;
  readonly cluster: ClusterControl;
  readonly topics: TopicControl;
  readonly tenants = new TenantUsage();
  readonly clocks: BrokerClocks;
  readonly full = new FullReplicas();
  readonly gateways: GatewayLeases;
  readonly auditFailures = new AuditFailures();
  readonly feeds: MetadataFeeds;
  readonly brokerWatch: BrokerWatch;
  readonly healer: Healer;
  /** Whether the disk had a log when it was opened. Undefined until then. */
  hadLogAtStart: boolean | undefined;
  readonly uncleanElections: UncleanElections;
  readonly #queue: WriteQueue;
  readonly #watch: SessionWatch;
  readonly #detector: FailureDetector | undefined;
  readonly #balance: LeaderBalance;
  readonly #elections: ElectionMetrics;
  readonly #commits: CommitMetrics;
  readonly #logger: Logger;
  readonly #active = deferred<void>();
  /** Until then, brokers may still resolve this controller's name to its previous address, or to none. */
  readonly #reachableAtMs: number;
  #raft: RaftNode | undefined;
  /** The id to give a new cluster. */
  #clusterId = '';
  /** The address at which the other controllers reach this one. */
  #endpoint: string | undefined;
  #minProducerId = 0;

  constructor(private readonly options: ControllerRuntimeOptions) {
    const { settings, environment } = options;
    this.#logger = environment.logger;
    this.clocks = new BrokerClocks(new ClusterClock(environment));
    this.#reachableAtMs = environment.clock.monotonic() + (options.dnsCacheMs ?? 0);
    this.gateways = new GatewayLeases(this.#reachableAtMs);
    this.sessions = new BrokerSessions(settings.sessionTimeoutMs);
    this.cluster = new ClusterControl(settings, this.sessions, this.full, SLICE_PARTITIONS);
    this.topics = new TopicControl(settings, environment.random, this.full.failed);
    this.feeds = new MetadataFeeds({
      image: () => this.timeline.committed,
      quorum: () => this.quorum,
      slicer: environment.timers.slicer,
      onFault: options.onFault,
    });
    this.#queue = new WriteQueue({
      timeline: this.timeline,
      clock: environment.clock,
      slicer: environment.timers.slicer,
      backlog: {
        isPending: () => this.cluster.hasPendingElections,
        decideSlice: (image) => this.cluster.continueElections(image),
        restart: () => this.cluster.restartElections(this.timeline.latest),
      },
      propose: (commands, term) => this.#propose(commands, term),
      notController: () => this.notController(),
      onFault: options.onFault,
    });
    this.#watch = new SessionWatch({
      sessions: this.sessions,
      image: () => this.timeline.latest,
      clock: environment.clock,
      timers: environment.timers,
      timeoutMs: settings.sessionTimeoutMs,
      expire: () => this.#expireSessions(),
    });
    const { timers, probe } = environment;
    this.brokerWatch = new BrokerWatch({ timers, probe, onGone: (broker) => this.#onBrokerUnreachable(broker) });
    this.#detector = options.brokers && new FailureDetector(options.brokers.connector, timers);
    this.#elections = electionMetrics(environment.metrics);
    this.#commits = commitMetrics(environment.metrics);
    this.healer = new Healer({
      settings: settings.healing ?? DEFAULT_HEALING,
      defaults: settings.defaults,
      withFailedDisks: this.full.failed,
      environment,
      image: () => this.timeline.latest,
      submit: (decide) => this.submit(decide, NO_DEADLINE_MS).catch((error: unknown) => void this.#onSuperseded(error)),
    });
    this.uncleanElections = new UncleanElections({
      defaults: settings.defaults,
      full: this.full,
      environment,
      brokers: options.brokers,
      image: () => this.timeline.latest,
      sliceSize: () => this.cluster.sliceSize,
      checkActive: () => this.checkActive(),
      submit: (decide, timeoutMs, key) => this.submit(decide, timeoutMs, key),
      onError: (error) => this.#onSuperseded(error),
    });
    this.#balance = new LeaderBalance({
      timers: environment.timers,
      logger: environment.logger,
      intervalMs: settings.leaderImbalanceCheckMs,
      rebalance: () => this.#rebalanceLeaders(),
    });
  }

  /** Must be called once, before Raft reports leadership. */
  attach(raft: RaftNode, { clusterId, endpoint }: { readonly clusterId: string; readonly endpoint?: string }): void {
    this.#raft = raft;
    this.#clusterId = clusterId;
    this.#endpoint = endpoint;
  }

  get location(): ControllerLocation {
    return this.options.location ?? {};
  }

  /** Resolves when this controller is active for the first time and its cluster has its id. */
  get active(): Promise<void> {
    return this.#active.promise;
  }

  /** Whether this is the active controller. */
  get isActive(): boolean {
    return this.#queue.term !== undefined;
  }

  /** Whether the latest image has the last slice of all elections so far. */
  get areElectionsStaged(): boolean {
    return !this.cluster.hasPendingElections && !this.#queue.hasUnstagedRecords;
  }

  /** The quorum as this controller knows it. */
  get quorum(): QuorumView {
    return quorumView(this.#raft, this.#endpoint);
  }

  /** Node id of the active controller as far as this one knows, or -1. */
  get leaderId(): number {
    return this.quorum.leaderId;
  }

  get settings(): ControllerSettings {
    return this.options.settings;
  }

  get raft(): RaftNode | undefined {
    return this.#raft;
  }

  /** The monitor of the metadata log's disk. */
  get disk(): DiskMonitor | undefined {
    return this.options.environment.disks?.find(({ role }) => role === 'controller');
  }

  get hasLog(): boolean | undefined {
    return this.#raft === undefined ? this.hadLogAtStart : this.#raft.status.lastIndex > 0;
  }

  get random(): Random {
    return this.options.environment.random;
  }

  now(): number {
    return this.options.environment.clock.monotonic();
  }

  /** The system clock of this controller, which must be the active one. */
  readClock(): { nodeId: number; timeMs: number } {
    return { nodeId: this.quorum.leaderId, timeMs: Math.round(this.options.environment.clock.now()) };
  }

  submit<R>(
    decide: (image: MetadataImage) => Decision<R>,
    timeoutMs: number,
    key?: string,
    options?: SubmitOptions,
  ): Promise<R> {
    return this.#queue.submit(decide, timeoutMs, key, options);
  }

  /** Throws NOT_CONTROLLER unless this is the active controller. */
  checkActive(): void {
    if (!this.isActive) throw this.notController();
  }

  /**
   * A linearizable read: returns a committed image that includes everything acknowledged before the call. A deposed
   * leader cannot complete the read, even if it has not noticed yet. Throws NOT_CONTROLLER.
   */
  async readCommitted(): Promise<MetadataImage> {
    this.checkActive();
    await this.#raft?.readBarrier();
    return this.timeline.committed;
  }

  notController(): BarnabasError {
    const status = this.#raft?.status;
    const leader = status?.voters.find(({ id }) => id === status.leaderId && id !== status.nodeId);
    const text =
      leader === undefined
        ? 'No controller is active. Retry the call.'
        : `The active controller is ${leader.id} at ${leader.endpoint}. Send the request there.`;
    return new BarnabasError('NOT_CONTROLLER', text, { leaderId: leader?.id, endpoint: leader?.endpoint });
  }

  /** Arms the session timer. Called after a heartbeat, or when a session may have become due. */
  watchSessions(): void {
    this.#watch.arm();
  }

  logRollbackHolds(): void {
    for (const hold of this.sessions.rollback.takeNewHolds()) {
      this.#logger.warn('Keeping a broker fenced after a metadata rollback until the other brokers have registered', {
        ...hold,
        action: 'start the brokers in waitingFor, which may know of newer records; the wait ends after maxWaitMs',
      });
    }
  }

  // The following methods are called by Raft.

  apply(entries: readonly AppliedEntry[]): void {
    const { brokers } = this.timeline.committed;
    for (const { command, term } of entries) {
      if (command === null) continue;
      const isOwnProposal = this.#queue.takeInFlight(command, term);
      const committed = isOwnProposal ? this.timeline.commitStaged() : this.timeline.commit(decodeCommand(command));
      if (isOwnProposal) this.#publishCommitted(committed);
      this.healer.history.observe(this.timeline.committed, this.now());
      this.feeds.append(committed.batch, command.length, command);
    }
    if (this.timeline.committed.brokers !== brokers) this.#disconnectLostBrokers();
  }

  #disconnectLostBrokers(): void {
    this.#detector?.update(brokerStatuses(this.timeline.committed, this.options.brokers?.listener));
  }

  #publishCommitted(committed: CommittedBatch): void {
    if (this.isActive) this.uncleanElections.check();
    const counts = electionsIn(committed);
    const elapsedMs = this.now() - this.#queue.decidedAtMs;
    this.#commits.committed(elapsedMs);
    this.#elections.elected(counts, elapsedMs);
    if (counts.elections > 0) this.#logger.info('Elected new partition leaders', { ...counts });
    const leaderless = leaderlessIn(committed);
    if (leaderless.length === 0) return;
    this.#logger.warn('Partitions have no leader and cannot be read or written', {
      action: 'start the brokers that host their replicas; see "barnabas topics describe --unavailable"',
      count: leaderless.length,
      partitions: leaderless.slice(0, MAX_LOGGED_PARTITIONS),
    });
  }

  snapshot(): Iterable<Uint8Array> {
    return encodeSnapshot(this.timeline.committed);
  }

  async restore(snapshot: StoredSnapshot): Promise<void> {
    const loader = new SnapshotLoader();
    let image: MetadataImage | undefined;
    for await (const chunks of snapshot.records) {
      for (const chunk of chunks) image = loader.add(internal.MetadataSnapshotChunk.decode(chunk));
    }
    if (image === undefined) {
      throw new BarnabasError('KAFKA_STORAGE_ERROR', 'The metadata snapshot is truncated. Replace this node.');
    }
    this.timeline.restore(image);
    this.healer.history.restart(image, this.now());
    this.feeds.restart();
    this.#disconnectLostBrokers();
  }

  onLeadership(term: number | undefined): void {
    this.brokerWatch.stop();
    this.#watch.stop();
    this.#balance.stop();
    this.healer.stop();
    this.uncleanElections.stop();
    this.#queue.deactivate();
    this.timeline.dropStaged();
    if (term !== undefined) this.#activate(term);
    else this.#logger.info('Ceased to be the active controller');
    this.feeds.announceQuorum();
  }

  /** Stops everything that could still invoke a callback. */
  stop(): void {
    this.brokerWatch.stop();
    this.#watch.stop();
    this.#balance.stop();
    this.healer.stop();
    this.uncleanElections.stop();
    this.#queue.deactivate();
    // Raft may still commit the batches in flight, which the queue no longer recognizes as its own.
    this.timeline.dropStaged();
    this.feeds.stop();
    this.#detector?.close();
  }

  get minProducerId(): number {
    return this.#minProducerId;
  }

  #activate(term: number): void {
    this.#queue.activate(term);
    this.sessions.activate(this.timeline.committed, this.now(), this.#reachableAtMs);
    this.#minProducerId = firstProducerIdOfActivation(this.timeline.committed, this.random);
    this.tenants.forget();
    this.clocks.forget();
    this.full.forget();
    this.cluster.stalledDisks.forget();
    this.cluster.forgetElections();
    const clusterId = this.#clusterId;
    // The queue is empty, so these run in order and before any client request.
    const first = [
      this.submit(
        (image) =>
          withActivation(image, bootstrapCluster(image, clusterId, this.options.firstUsers), randomUuid(this.random)),
        NO_DEADLINE_MS,
        undefined,
        URGENT,
      ),
      this.submit((image) => this.cluster.repair(image), NO_DEADLINE_MS, undefined, URGENT),
    ];
    Promise.all(first)
      .then(() => {
        const { offset } = this.timeline.committed;
        this.#logger.info('Became the active controller', { term, clusterId, offset });
        this.#watch.arm();
        if (this.isActive && this.settings.autoLeaderRebalance) this.#balance.start();
        if (this.isActive) this.healer.start();
        if (this.isActive) this.uncleanElections.check();
        this.#active.resolve();
        void this.#updateOwnEndpoint();
      })
      .catch((error: unknown) => this.#onSuperseded(error));
  }

  /** If this controller's address has changed since it became a voter, records the new one in the log as leader. */
  async #updateOwnEndpoint(): Promise<void> {
    const raft = this.#raft;
    const endpoint = this.#endpoint;
    if (raft === undefined || endpoint === undefined) return;
    const { nodeId: id, directoryId, voters } = raft.status;
    const existingVoter = voters.find((voter) => voter.id === id && voter.directoryId === directoryId);
    if (existingVoter === undefined || existingVoter.endpoint === endpoint) return;
    try {
      await raft.addVoter({ id, directoryId, endpoint }, { timeoutMs: ENDPOINT_TIMEOUT_MS });
      this.#logger.info("Updated this controller's address in the quorum", {
        before: existingVoter.endpoint,
        now: endpoint,
      });
    } catch (error) {
      // Retry in its next term as leader. Until then, the others use existing connections or their own address list.
      this.#logger.debug("Failed to update this controller's address in the quorum", {
        error: toBarnabasError(error).message,
      });
    }
  }

  #onBrokerUnreachable(broker: BrokerImage): void {
    this.sessions.end(broker, this.now());
    this.#expireSessions(broker.id);
  }

  #expireSessions(goneId?: number): void {
    this.submit((image) => this.cluster.expireSessions(image, this.now()), NO_DEADLINE_MS, undefined, URGENT)
      .then((fenced) => {
        this.#commits.fenced(fenced.length);
        for (const brokerId of fenced) {
          const message =
            brokerId === goneId
              ? 'Fenced a broker whose connection closed and whose port refuses connections'
              : 'Fenced a broker whose session timed out';
          this.#logger.warn(message, {
            brokerId,
            action: 'check that the broker is running and can reach this controller',
          });
        }
        this.#watch.arm();
      })
      .catch((error: unknown) => this.#onSuperseded(error));
  }

  async #rebalanceLeaders(): Promise<Rebalance | undefined> {
    try {
      return await this.submit((image) => rebalanceLeaders(image, this.settings, this.full), NO_DEADLINE_MS);
    } catch (error) {
      this.#onSuperseded(error);
      return undefined;
    }
  }

  /** Handles an internal decision that failed because leadership was lost. The next leader repeats the work. */
  #onSuperseded(error: unknown): void {
    if (error instanceof BarnabasError) {
      this.#logger.debug('Lost leadership before a metadata change was committed', {
        error: error.message,
      });
    } else {
      this.options.onFault(toError(error));
    }
  }

  #propose(commands: readonly Uint8Array[], term: number): Promise<unknown> {
    if (this.#raft === undefined) return Promise.reject(this.notController());
    return this.#raft.propose(commands, { term });
  }
}
