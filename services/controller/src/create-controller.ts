/**
 * The controller role: opens the metadata log, joins the quorum and serves requests. This file orders startup and
 * shutdown and makes no metadata decisions.
 *
 * A sole voter starts serving once it is active and the cluster has an id. One of several voters serves as soon as it
 * joins, because the others may need its vote to elect a leader. So does a founder of a new cluster. An observer serves
 * once a leader has contacted it and, if it replaces a voter, once it votes.
 */
import { deferred, sleep } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import {
  createGrpcTransport,
  damagedMetadataLog,
  formatStore,
  markSuperseded,
  readIdentity,
  readUnusedStore,
  startRaft,
} from '@barnabas/raft';
import type { RaftConfig, RaftNode } from '@barnabas/raft';
import type { BoundAddress, Connector, Environment, NotReady, Role, ServiceRegistration } from '@barnabas/rpc';
import { orderWrites } from '@barnabas/rpc';
import { StoreError } from '@barnabas/store';
import type { KeyValueStore, StoreFactory } from '@barnabas/store';
import { settingsOf } from './config.js';
import type { ControllerConfig } from './config.js';
import type { FirstUser } from './core/index.js';
import { prepareFirstStart } from './startup/first-start.js';
import { adminService } from './handlers/admin-service.js';
import { ADMIN_WRITES } from './handlers/admin-writes.js';
import { controllerService } from './handlers/controller-service.js';
import { registerMetrics } from './metrics.js';
import { intendedRoleOf, membershipOf } from './startup/membership.js';
import type { Policies } from './core/index.js';
import { CustomPolicies } from './policies.js';
import { ControllerRuntime } from './state-machine/controller-runtime.js';
import { handOverWhileHung } from './state-machine/hung-disk-handover.js';
import { QuorumReadiness, handOverBeforeStop, isVoter } from './state-machine/readiness.js';
import { RecoveryFence, superseded } from './recovery/recovery-fence.js';
import { MetadataScrubber } from './scrub/metadata-scrubber.js';
import type { MetadataScrubberOptions } from './scrub/metadata-scrubber.js';
import { setAsideLog } from './recovery/set-aside-log.js';
import type { BrokerRoute } from './tasks/unclean-elections.js';

/** Well below the margin by which a recovery raises the term. */
const MAX_SKIPPED_TERMS = 1_000;

export interface ControllerOptions {
  readonly config: ControllerConfig;
  readonly environment: Environment;
  /** Connects to the other controllers. */
  readonly connector: Connector;
  /** Connects to brokers, whose logs an unclean election compares. By default, `connector` does. */
  readonly brokers?: BrokerRoute;
  /** Replaces the policies that the configuration names. The simulator loads no modules. */
  readonly policies?: Policies;
  /** Opens the metadata log in metadata.log.dir. */
  readonly store: StoreFactory;
  /** Lets the scrubber verify the log's files as well as its entries. */
  readonly checkFiles?: MetadataScrubberOptions['checkFiles'];
  /** Lets the scrubber keep its position and schedule across restarts. */
  readonly scrubProgress?: (directory: string) => MetadataScrubberOptions['progress'];
  /** The initial users of a new cluster, created if this controller is its first leader. */
  readonly firstUsers?: readonly FirstUser[] | undefined;
  /** Ask voters that are out of contact whether a recovery has replaced this quorum. */
  readonly watchesRecoveries?: boolean;
  /** Transfer the quorum leadership before a graceful shutdown. */
  readonly handsOverOnStop?: boolean;
  /** barnabas.dns.cache.ms. */
  readonly dnsCacheMs?: number;
  /** A read-only hook that lets the simulator inspect the running role. */
  readonly observer?: (runtime: ControllerRuntime) => void;
}

/** Interval for notifying followers of leader and voter changes that no metadata change has carried to them. */
const ANNOUNCEMENT_MS = 500;
/** Interval at which a joining controller checks whether it has joined. */
const JOIN_POLL_MS = 20;
/** Interval of the warning that a controller with an empty log is in no quorum. */
const EMPTY_LOG_WARNING_MS = 10_000;

export function createController(options: ControllerOptions): Role {
  const { config, environment } = options;
  const logger = environment.logger.child({ role: 'controller', nodeId: config['node.id'] });
  return new ControllerRole({ ...options, environment: { ...environment, logger } });
}

class ControllerRole implements Role {
  readonly name = 'controller';
  readonly services: readonly ServiceRegistration[];
  readonly #policies = new CustomPolicies();
  readonly #runtime: ControllerRuntime;
  readonly #quorum: ReturnType<typeof createGrpcTransport>;
  readonly #readiness: QuorumReadiness;
  readonly #fence: RecoveryFence;
  readonly #scrubber: MetadataScrubber;
  readonly #fault = deferred<never>();
  readonly #stopped = deferred<never>();
  /** Resolves if the controller is ready although its startup continues, because it waits for other founders. */
  readonly #waiting = deferred<void>();
  readonly #abort = new AbortController();
  #emptyLogWarning: Timer | undefined;
  #starting: Promise<void> | undefined;
  #stopping: Promise<void> | undefined;
  #store: KeyValueStore | undefined;
  #raft: RaftNode | undefined;
  #announcement: Timer | undefined;
  #unwatchDisk: (() => void) | undefined;

  constructor(private readonly options: ControllerOptions) {
    // Avoid unhandled rejections if the caller does not await these promises.
    this.#fault.promise.catch(() => {});
    this.#stopped.promise.catch(() => {});
    const { config, environment } = options;
    this.#runtime = new ControllerRuntime({
      dnsCacheMs: options.dnsCacheMs,
      settings: { ...settingsOf(config), policies: options.policies ?? this.#policies },
      firstUsers: options.firstUsers,
      location: { machine: config['barnabas.machine'] ?? undefined, rack: config['broker.rack'] ?? undefined },
      brokers: options.brokers ?? { connector: options.connector },
      environment,
      onFault: (fault) => this.#fault.reject(fault),
    });
    options.observer?.(this.#runtime);
    this.#readiness = new QuorumReadiness(options.connector);
    this.#fence = new RecoveryFence({
      image: () => this.#runtime.timeline.committed,
      connector: options.connector,
      timers: environment.timers,
      onSuperseded: () => void this.#retire(),
    });
    // A sole controller needs the transport too, so that others can join it.
    this.#quorum = createGrpcTransport({
      connector: options.connector,
      ...environment,
      recoveryEpoch: () => this.#fence.epoch,
      historyId: () => this.#fence.historyId,
    });
    this.#scrubber = new MetadataScrubber({
      directory: config['metadata.log.dir'],
      intervalMs: config['barnabas.scrub.interval.ms'],
      bytesPerSecond: config['barnabas.scrub.bytes.per.second'],
      checkFiles: options.checkFiles,
      progress: options.scrubProgress?.(config['metadata.log.dir']),
      environment,
    });
    const { connector, brokers = { connector } } = options;
    const admin = orderWrites(
      adminService(
        this.#runtime,
        connector,
        { local: this.#scrubber, controllers: connector, brokers },
        options.environment.timers,
      ),
      { clock: options.environment.clock, nodeId: options.config['node.id'] },
      ADMIN_WRITES,
    );
    void this.#runtime.active.then(() => this.#readiness.activated());
    this.services = [
      controllerService(this.#runtime, this.#scrubber, brokers, this.#fence, this.#readiness),
      admin,
      this.#quorum.service,
    ];
    registerMetrics(environment.metrics, this.#runtime);
  }

  get failed(): Promise<never> {
    return this.#fault.promise;
  }

  start(bound: BoundAddress): Promise<void> {
    if (this.#starting !== undefined) return this.#starting;
    const started = this.#start(bound);
    this.#waiting.promise.then(() => started).catch((fault: Error) => this.#fault.reject(fault));
    this.#starting = Promise.race([started, this.#waiting.promise, this.#fault.promise, this.#stopped.promise]);
    return this.#starting;
  }

  async checkReadiness(): Promise<NotReady | undefined> {
    if (this.#raft === undefined) return { reason: 'waiting for the other initial voters' };
    if (this.#runtime.disk?.isHung === true) return { reason: 'the metadata disk is hung', servesClients: true };
    const { status } = this.#raft;
    const missingVote = this.#readiness.checkVote(status, intendedRoleOf(this.options.config));
    const reason = (await this.#readiness.check(status)) ?? missingVote;
    return reason === undefined ? undefined : { reason, servesClients: true };
  }

  stop(graceMs: number): Promise<void> {
    this.#stopping ??= this.#stop(graceMs);
    return this.#stopping;
  }

  async #start(bound: BoundAddress): Promise<void> {
    const { config, environment, store } = this.options;
    await this.#policies.load(config);
    this.#store = await openMetadataLog(store, config['metadata.log.dir']);
    await this.#scrubber.load();
    if (this.#stopping !== undefined) return this.#closeStore();
    const identity = await readIdentity(this.#store);
    await this.#fence.admit(this.#store, store, config['metadata.log.dir']);
    const membership = membershipOf(config, { identity, bound, random: environment.random });
    const log = this.#store;
    const nodeId = config['node.id'];
    if (identity === undefined) await formatStore(log, { ...membership, nodeId, random: environment.random });
    const peers = membership.bootstrapServers.filter((address) => address !== membership.endpoint);
    const part = await this.#prepareEmptyLog(log, peers);
    if (this.#stopping !== undefined) return this.#closeStore();
    const raft = await startRaft({
      nodeId,
      ...membership,
      joinsOnly: part === 'observer',
      maxSkippedTerms: MAX_SKIPPED_TERMS,
      setAside: () => setAsideLog(store, log, config['metadata.log.dir'], environment.clock.now()),
      store: log,
      transport: this.#quorum.transport,
      ...environment,
      stateMachine: this.#runtime,
      config: raftConfigOf(config),
    });
    this.#runtime.attach(raft, membership);
    this.#fence.attach(raft, membership.clusterId);
    raft.failed.catch((fault: Error) => this.#fault.reject(fault));
    this.#raft = raft;
    if (this.#stopping !== undefined) return this.#closeStore();
    this.#announceQuorum();
    const { disk, feeds } = this.#runtime;
    this.#unwatchDisk =
      disk && handOverWhileHung({ disk, raft, feeds, connector: this.options.connector, logger: environment.logger });
    this.#scrubber.begin(log);
    if (this.options.watchesRecoveries === true) this.#fence.watch(raft, peers);
    if (isAlone(raft)) await this.#runtime.active;
    else if (part === 'observer') await this.#until(() => hasJoined(raft));
    else if (part === undefined && !isVoter(raft.status)) await this.#until(() => raft.status.leaderId !== undefined);
  }

  /** Returns undefined if the log is not empty. */
  async #prepareEmptyLog(store: KeyValueStore, peers: readonly string[]): Promise<'founder' | 'observer' | undefined> {
    const { config, connector, environment } = this.options;
    const unused = await readUnusedStore(store);
    this.#runtime.hadLogAtStart = unused === undefined;
    if (unused === undefined || this.#stopping !== undefined) return undefined;
    this.#warnWhileEmpty();
    const timeoutMs = 2 * config['controller.quorum.election.timeout.ms'];
    const onWaiting = (): void => this.#waiting.resolve();
    const { signal } = this.#abort;
    return prepareFirstStart({ store, unused, peers, timeoutMs, connector, environment, signal, onWaiting });
  }

  #warnWhileEmpty(): void {
    const { timers, logger } = this.options.environment;
    this.#emptyLogWarning = timers.after(EMPTY_LOG_WARNING_MS, () => {
      if (this.#runtime.hasLog === true) return;
      logger.warn('This controller has an empty metadata log, and is waiting for the other controllers', {
        action:
          'to bootstrap a new cluster, start all initial voters; in an existing one, start a majority of the voters ' +
          'with their disks and check that node.id is unique; if those disks are lost, see docs/recovery.md',
      });
      this.#warnWhileEmpty();
    });
  }

  async #until(isDone: () => boolean): Promise<void> {
    const { timers } = this.options.environment;
    while (this.#stopping === undefined && !isDone()) {
      await sleep(timers, JOIN_POLL_MS);
    }
  }

  async #retire(): Promise<void> {
    this.#runtime.stop();
    // If the mark cannot be written, the controller is stopped again after its next start.
    if (this.#store !== undefined) await markSuperseded(this.#store).catch(() => {});
    this.#fault.reject(superseded(this.options.config['metadata.log.dir']));
  }

  async #stop(graceMs: number): Promise<void> {
    if (this.options.handsOverOnStop === true && this.#raft !== undefined && graceMs > 0) {
      await handOverBeforeStop(this.#raft, graceMs, this.options.environment.logger);
    }
    this.#fence.stop();
    const scrubSaved = this.#scrubber.stop();
    this.#stopped.reject(new BarnabasError('NOT_CONTROLLER', 'The controller was stopped during startup'));
    this.#abort.abort();
    this.#emptyLogWarning?.cancel();
    this.#announcement?.cancel();
    this.#unwatchDisk?.();
    this.#runtime.stop();
    await Promise.all([this.#closeStore(), scrubSaved]);
  }

  /** Closes everything opened so far. Also called by a startup that was interrupted by stop(). */
  async #closeStore(): Promise<void> {
    await this.#raft?.stop();
    await this.#store?.close();
  }

  #announceQuorum(): void {
    this.#announcement = this.options.environment.timers.after(ANNOUNCEMENT_MS, () => {
      this.#runtime.feeds.announceQuorum();
      this.#fence.rememberHistory();
      this.#announceQuorum();
    });
  }
}

/**
 * Rejects a log that may have lost entries: a controller that has forgotten its votes or acknowledgements must not
 * vote.
 */
async function openMetadataLog(store: StoreFactory, directory: string): Promise<KeyValueStore> {
  try {
    return await store.open(directory);
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    if (error.kind === 'corrupt') throw damagedMetadataLog(error.message);
    throw error.kind === 'wrong-key'
      ? new BarnabasError('KAFKA_STORAGE_ERROR', error.message, { kind: error.kind }, { cause: error })
      : error;
  }
}

/** Whether this is the only voter, which becomes active without the votes of others. */
function isAlone(raft: RaftNode): boolean {
  return raft.status.voters.length === 1 && isVoter(raft.status);
}

/** A replacement is not ready before it votes, so that a rolling restart does not stop a second voter meanwhile. */
function hasJoined(raft: RaftNode): boolean {
  const { nodeId, leaderId, lastIndex, voters, observers } = raft.status;
  const isReplacing = [...voters, ...observers].some(({ id }) => id === nodeId);
  return isVoter(raft.status) || (leaderId !== undefined && lastIndex > 0 && !isReplacing);
}

function raftConfigOf(config: ControllerConfig): Partial<RaftConfig> {
  const electionTimeoutMs = config['controller.quorum.election.timeout.ms'];
  return {
    electionTimeoutMs,
    heartbeatIntervalMs: Math.floor(electionTimeoutMs / 10),
    snapshotAfterBytes: config['metadata.log.max.record.bytes.between.snapshots'],
  };
}
