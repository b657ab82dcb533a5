/**
 * The broker's lifecycle with the controller: register, catch up on metadata, get unfenced, send heartbeats,
 * re-register when required, and finally request a controlled shutdown.
 *
 *   registering -> fenced -> serving -> leaving -> over
 *        ^__________|___________|  (STALE_BROKER_EPOCH, BROKER_ID_NOT_REGISTERED)
 *
 * It neither fetches the metadata log (the metadata follower does) nor moves leadership itself.
 *
 * After a network partition or a process pause, a broker may have been fenced and have lost its leaderships without
 * knowing it. Code that must not respond as a deposed leader awaits `confirmLeadership` first.
 * Protocol: docs/protocols/metadata.md.
 */
import { deferred } from '@barnabas/common';
import type { Clock, ClockHistory, Deferred, Logger, Random, Timer, Timers } from '@barnabas/common';
import type { LogManager } from '@barnabas/log';
import { announcedFeatures, randomUuid } from '@barnabas/metadata';
import type { MetadataImage, MetadataSource } from '@barnabas/metadata';
import type { ControllerClient } from '@barnabas/metadata/follower';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import type { BrokerClock } from './broker-clock.js';
import { metadataRolledBack, RestoreDetector } from './restore-detector.js';
import type { PreviousRun } from './restore-detector.js';
import { registeringError } from './not-available.js';

/**
 * Confirms leadership. Returns undefined if the controller has responded recently, which guarantees that no other
 * broker leads this broker's partitions. Otherwise returns a promise that resolves once a new heartbeat has succeeded
 * and the metadata has been applied up to that response. It also resolves if the heartbeat fails, so callers must call
 * again: only undefined is a confirmation. With `sinceMs`, only a heartbeat sent at or after that monotonic time counts.
 */
export type ConfirmLeadership = (sinceMs?: number) => Promise<void> | undefined;

interface TenantReports {
  usage(): internal.TenantUsage[];
  setFullTenants(fullTenants: readonly string[]): void;
}

export interface LifecycleOptions {
  readonly nodeId: number;
  /** Empty if no rack is configured. */
  readonly rack: string;
  /** The machine on which the broker runs, if configured. */
  readonly machine?: string | undefined;
  /** The value of log.flush.interval.messages at startup. */
  readonly flushIntervalMessages: number;
  readonly controller: Pick<ControllerClient, 'registerBroker' | 'brokerHeartbeat'>;
  /** Opens the stream whose closing tells the controller that this process has exited. */
  readonly watch?: ControllerClient['watchBroker'] | undefined;
  readonly source: MetadataSource;
  /** Supplies tenant usage for heartbeats, and receives the tenants that are over their storage limit. */
  readonly tenants?: TenantReports;
  /** Replicas that are rejecting writes because of a full disk, for heartbeats. */
  readonly fullReplicas?: () => internal.FullTopic[];
  readonly haveAllDisksFailed?: () => boolean;
  readonly stalledDisks?: () => internal.StalledDisks | undefined;
  /** The state of the disks, for the heartbeats in which it is due. */
  readonly disks?: () => internal.DiskReports | undefined;
  readonly internalTopics?: internal.InternalTopicGoals;
  /** Heartbeats compare it with the clocks of the other nodes. */
  readonly clusterClock?: Pick<BrokerClock, 'report' | 'update' | 'history'>;
  readonly heartbeatIntervalMs: number;
  readonly registrationTimeoutMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** Called when the controller rejects this broker permanently. */
  readonly onFault: (fault: Error) => void;
}

/** The shorter heartbeat interval used while the broker is waiting for the controller to act. */
const FAST_HEARTBEAT_MS = 100;
/** A stalled disk must not delay moving the leaderships away. */
const LAST_GENERATION_TIMEOUT_MS = 500;
const MIN_CALL_TIMEOUT_MS = 1_000;
/** Well within broker.session.timeout.ms, before which the controller does not replace an unresponsive leader. */
const LEADERSHIP_LEASE_INTERVALS = 2;
const MIN_HEARTBEATS_PER_SESSION = 4;

export class BrokerLifecycle {
  /** Unique to each broker process. */
  readonly incarnationId: string;
  readonly #abort = new AbortController();
  readonly #left = deferred<void>();
  #endpoints: internal.Endpoint[] = [];
  #clusterId = '';
  /** The id of the log directory. */
  #directoryId: string | undefined;
  #restores: RestoreDetector | undefined;
  #brokerEpoch: number | undefined;
  /** The latest broker epoch since which no data has been lost, or -1 after a crash. */
  #previousEpoch = -1;
  #failingSinceMs: number | undefined;
  #lastResponseAtMs = -Infinity;
  /** The end of the metadata log when the broker was last fenced, or regained contact with the controller. */
  #rejoinOffset = 0;
  /** The configured heartbeat interval, shortened to fit the controller's session timeout. */
  #intervalMs: number;
  #sessionTimeoutMs = Infinity;
  #leaving = false;
  /** Set by `leave`. */
  #isQuorumLost: (() => boolean) | undefined;
  #over = false;
  /** The next heartbeat has something to report that cannot wait for the regular interval. */
  #hasNews = false;
  #running: Promise<void> = Promise.resolve();
  #pause: { readonly timer: Timer; readonly done: Deferred<void> } | undefined;
  /** Send time of the latest heartbeat that got a response. */
  #lastAckedHeartbeatSentAtMs = -Infinity;
  /** Set while the stream of `watch` is open. */
  #watchedEpoch: number | undefined;
  /** When that stream last closed. The controller may fence this broker soon afterwards. */
  #unwatchedAtMs = -Infinity;
  /** Callers of `confirmLeadership` that are waiting for the next heartbeat. */
  #confirmationWaiters: Deferred<void>[] = [];

  constructor(private readonly options: LifecycleOptions) {
    this.incarnationId = randomUuid(options.random);
    this.#intervalMs = options.heartbeatIntervalMs;
  }

  /** The current broker epoch, or undefined while the broker is not registered. */
  get currentEpoch(): number | undefined {
    return this.#brokerEpoch;
  }

  /** Whether the controllers lack metadata that this broker had seen before its start. */
  get wasMetadataOlder(): boolean {
    return this.#restores?.wasMetadataOlder === true;
  }

  /** The current broker epoch. Throws BROKER_NOT_AVAILABLE while the broker is not registered. */
  get brokerEpoch(): number {
    if (this.#brokerEpoch !== undefined) return this.#brokerEpoch;
    throw registeringError();
  }

  /** Whether heartbeats have been failing for so long that the broker may have been fenced without knowing it. */
  get isOutOfContact(): boolean {
    const { clock, heartbeatIntervalMs } = this.options;
    return clock.monotonic() - (this.#failingSinceMs ?? Infinity) > LEADERSHIP_LEASE_INTERVALS * heartbeatIntervalMs;
  }

  /** Whether the metadata predates an interruption, and so may wrongly show the broker as unfenced and in sync. */
  get hasStaleMetadata(): boolean {
    return this.options.source.image.offset < this.#rejoinOffset;
  }

  /** The controller's broker.session.timeout.ms. Infinity if it has not reported one. */
  get sessionTimeoutMs(): number {
    return this.#sessionTimeoutMs;
  }

  /** See ConfirmLeadership. */
  confirmLeadership(sinceMs?: number): ReturnType<ConfirmLeadership> {
    const leaseStartMs = this.options.clock.monotonic() - LEADERSHIP_LEASE_INTERVALS * this.#intervalMs;
    if (this.#lastAckedHeartbeatSentAtMs >= (sinceMs ?? leaseStartMs)) return undefined;
    // A stopping broker sends no more heartbeats, so only the rest of its lease can confirm anything.
    if (this.#over) return this.#lastAckedHeartbeatSentAtMs >= leaseStartMs ? undefined : Promise.resolve();
    const confirmed = deferred<void>();
    this.#confirmationWaiters.push(confirmed);
    this.#wake();
    return confirmed.promise;
  }

  /** Sends a heartbeat without waiting for the regular interval. */
  reportNow(): void {
    this.#hasNews = true;
    this.#wake();
  }

  /** Registers and waits until the metadata log shows this broker as unfenced. */
  async start(
    endpoints: internal.Endpoint[],
    clusterId: string,
    disk: {
      readonly cleanShutdownEpoch: number;
      readonly directoryId?: string | undefined;
      readonly logs?: Pick<LogManager, 'identity'>;
    },
    previousRun?: PreviousRun,
  ): Promise<void> {
    this.#previousEpoch = disk.cleanShutdownEpoch;
    this.#directoryId = disk.directoryId;
    this.#endpoints = endpoints;
    this.#clusterId = clusterId;
    const { clock, source, nodeId, registrationTimeoutMs, logger } = this.options;
    const image = (): MetadataImage => source.image;
    const identity = disk.logs?.identity;
    const clockHistory = (): ClockHistory | undefined => this.options.clusterClock?.history;
    this.#restores =
      identity && new RestoreDetector({ disk: identity, nodeId, previousRun, image, clockHistory, clock, logger });
    const deadline = clock.monotonic() + registrationTimeoutMs;
    await this.#registerUntil(deadline);
    this.#running = this.#run();
    const isServing = (image: MetadataImage) => {
      const broker = image.brokers.get(nodeId);
      return broker !== undefined && broker.epoch === this.#brokerEpoch && !broker.fenced;
    };
    if (await source.waitFor(isServing, Math.max(1, deadline - clock.monotonic()))) return;
    throw new BarnabasError(
      'BROKER_NOT_AVAILABLE',
      'The controller did not unfence this broker within initial.broker.registration.timeout.ms. Check the controllers.',
    );
  }

  /**
   * Requests a controlled shutdown. Resolves once the controller has moved all leaderships, after `timeoutMs`, or when a
   * heartbeat fails because the quorum is lost.
   */
  async leave(timeoutMs: number, isQuorumLost?: () => boolean): Promise<void> {
    this.#isQuorumLost = isQuorumLost;
    if (this.#brokerEpoch === undefined || this.#over) return;
    const timeout = this.options.timers.after(timeoutMs, () => this.#left.resolve());
    if (this.#restores !== undefined) await this.#advanceLastGeneration(this.#restores);
    this.#leaving = true;
    this.#wake();
    await this.#left.promise;
    timeout.cancel();
  }

  /** Advances the disk generation, so that any copy taken while this broker was serving is detected as outdated. */
  async #advanceLastGeneration(restores: RestoreDetector): Promise<void> {
    const late = deferred<void>();
    const timer = this.options.timers.after(LAST_GENERATION_TIMEOUT_MS, () => late.resolve());
    await Promise.race([restores.advance(), late.promise, this.#left.promise]);
    timer.cancel();
  }

  /** Stops sending heartbeats. */
  async stop(): Promise<void> {
    this.#over = true;
    this.#abort.abort();
    this.#left.resolve();
    resolveAll(this.#confirmationWaiters.splice(0));
    this.#wake();
    await this.#running;
  }

  async #run(): Promise<void> {
    try {
      while (!this.#over) {
        if (this.#brokerEpoch === undefined) await this.#registerUntil(Infinity);
        await this.#sawOwnRegistration();
        const isSteady = await this.#sendHeartbeat();
        // A caller that began to wait during the heartbeat needs another one.
        const isUrgent = !isSteady || this.#hasNews || this.#confirmationWaiters.length > 0;
        await this.#wait(isUrgent ? Math.min(this.#intervalMs, FAST_HEARTBEAT_MS) : this.#intervalMs);
      }
    } catch (error) {
      if (!this.#over) this.options.onFault(toBarnabasError(error));
    }
  }

  /** Waits briefly for the registration to appear in the metadata. An earlier heartbeat cannot unfence the broker. */
  async #sawOwnRegistration(): Promise<void> {
    const { source, nodeId } = this.options;
    const epoch = this.#brokerEpoch;
    await source.waitFor((image) => image.brokers.get(nodeId)?.epoch === epoch, FAST_HEARTBEAT_MS);
  }

  /** Retries until registration succeeds, fails permanently, or the deadline passes. */
  async #registerUntil(deadline: number): Promise<void> {
    const { clock, logger } = this.options;
    for (;;) {
      try {
        return await this.#register(deadline);
      } catch (caught) {
        const error = toBarnabasError(caught);
        if (this.#over || !isRetriable(error) || clock.monotonic() >= deadline) throw error;
        logger.debug('Failed to register with the controller; retrying', { error: error.message });
        await this.#wait(FAST_HEARTBEAT_MS);
      }
    }
  }

  async #register(deadline: number): Promise<void> {
    const { nodeId, rack, machine, flushIntervalMessages, controller, clock, registrationTimeoutMs, logger } =
      this.options;
    const left = Math.min(registrationTimeoutMs, deadline - clock.monotonic());
    const request = {
      brokerId: nodeId,
      clusterId: this.#clusterId,
      incarnationId: this.incarnationId,
      endpoints: this.#endpoints,
      rack,
      previousBrokerEpoch: this.#previousEpoch,
      features: announcedFeatures(),
      flushIntervalMessages,
      ...(this.#directoryId === undefined ? {} : { logDirectoryId: this.#directoryId }),
      ...(machine === undefined ? {} : { machine }),
      ...this.#restores?.evidence,
    };
    const response = await controller.registerBroker(request, this.#within(left));
    if ((await this.#restores?.verify(response, this.incarnationId)) === false) {
      this.#directoryId = this.incarnationId;
      return this.#register(deadline);
    }
    const { brokerEpoch } = response;
    this.#brokerEpoch = brokerEpoch;
    // No written data is lost while this process lives, so it can claim this epoch if it has to register again.
    this.#previousEpoch = brokerEpoch;
    logger.info('Registered with the controller', { brokerEpoch, incarnationId: this.incarnationId });
  }

  /** Sends a heartbeat. Returns true if the next one can wait for the regular interval. */
  async #sendHeartbeat(): Promise<boolean> {
    const { nodeId, controller, source, tenants, heartbeatIntervalMs, clock, logger } = this.options;
    const sentAtMs = clock.monotonic();
    const waiters = this.#confirmationWaiters.splice(0);
    const usages = tenants?.usage() ?? [];
    const disks = this.options.disks?.();
    const stalledDisks = this.options.stalledDisks?.();
    this.#hasNews = false;
    const full = this.options.fullReplicas?.() ?? [];
    const request = {
      brokerId: nodeId,
      brokerEpoch: this.brokerEpoch,
      metadataOffset: source.image.offset,
      wantFence: false,
      wantShutDown: this.#leaving,
      ...(usages.length > 0 && { tenants: { usages } }),
      ...(disks && { disks }),
      ...(this.options.internalTopics && { internalTopics: this.options.internalTopics }),
      ...(stalledDisks && { stalledDisks }),
      ...this.options.clusterClock?.report(),
      ...(full.length > 0 && { fullReplicas: { topics: full } }),
      ...(this.options.haveAllDisksFailed?.() === true && { haveAllDisksFailed: true }),
      ...(this.#restores && { diskGeneration: this.#restores.generation }),
    };
    this.#restores?.advanceIfDue();
    try {
      const response = await controller.brokerHeartbeat(request, this.#within(heartbeatIntervalMs));
      this.#recordContact(response);
      const { sessionTimeoutMs = Infinity } = response;
      this.#sessionTimeoutMs = sessionTimeoutMs;
      this.#intervalMs = Math.min(heartbeatIntervalMs, sessionTimeoutMs / MIN_HEARTBEATS_PER_SESSION);
      if (response.isMetadataOlder === true) this.options.onFault(metadataRolledBack());
      this.options.clusterClock?.update(response, sentAtMs);
      this.#restores?.advanceIfDue();
      tenants?.setFullTenants(response.fullTenants?.names ?? []);
      if (response.shouldShutDown) this.#left.resolve();
      this.#watch(request.brokerEpoch);
      void this.#onHeartbeatResponse(response, sentAtMs, waiters);
      return !response.fenced && !this.#leaving;
    } catch (caught) {
      if (this.#over) {
        resolveAll(waiters);
        return true;
      }
      const error = toBarnabasError(caught);
      this.#failingSinceMs ??= sentAtMs;
      if (this.#isQuorumLost?.() === true) this.#left.resolve();
      if (isUnknownToController(error)) {
        logger.warn("Controller no longer recognizes this broker's registration", {
          action:
            'no action is needed, because the broker registers again; if this recurs, check whether load or the network delays heartbeats',
          error: error.message,
        });
        this.#brokerEpoch = undefined;
        this.#confirmationWaiters.push(...waiters);
      } else {
        logger.debug('Failed to send heartbeat', { error: error.message });
        resolveAll(waiters);
      }
      return false;
    }
  }

  #recordContact({ fenced, metadataOffset = 0 }: internal.BrokerHeartbeatResponse): void {
    const nowMs = this.options.clock.monotonic();
    const wasInterrupted = nowMs - this.#lastResponseAtMs > LEADERSHIP_LEASE_INTERVALS * this.#intervalMs;
    if (fenced || wasInterrupted) this.#rejoinOffset = metadataOffset;
    this.#lastResponseAtMs = nowMs;
    this.#failingSinceMs = undefined;
  }

  /** Call after a successful heartbeat, which has located the active controller. */
  #watch(brokerEpoch: number): void {
    const { watch, nodeId: brokerId, clock } = this.options;
    if (watch === undefined || this.#watchedEpoch === brokerEpoch || this.#over) return;
    const stream = watch({ brokerId, brokerEpoch }, this.#abort.signal);
    if (stream === undefined) return;
    this.#watchedEpoch = brokerEpoch;
    let isAccepted = false;
    stream.handle({
      onMessage: () => {
        isAccepted = true;
      },
      onClose: () => {
        if (this.#watchedEpoch !== brokerEpoch) return;
        this.#watchedEpoch = undefined;
        // A controller of an earlier release rejects the stream. The next regular heartbeat tries again.
        if (!isAccepted) return;
        this.#unwatchedAtMs = clock.monotonic();
        this.#lastAckedHeartbeatSentAtMs = -Infinity;
        this.#wake();
      },
    });
  }

  /** Waits for the metadata that had been committed when the controller received the heartbeat. */
  async #onHeartbeatResponse(
    { metadataOffset = 0 }: internal.BrokerHeartbeatResponse,
    sentAtMs: number,
    waiters: readonly Deferred<void>[],
  ): Promise<void> {
    const { source, heartbeatIntervalMs } = this.options;
    const hasArrived = await source.waitFor(({ offset }) => offset >= metadataOffset, heartbeatIntervalMs);
    if (hasArrived && sentAtMs >= this.#unwatchedAtMs)
      this.#lastAckedHeartbeatSentAtMs = Math.max(this.#lastAckedHeartbeatSentAtMs, sentAtMs);
    resolveAll(waiters);
  }

  #within(ms: number) {
    return { timeoutMs: Math.max(MIN_CALL_TIMEOUT_MS, ms), signal: this.#abort.signal };
  }

  /** Resolves after `ms`, or as soon as #wake() is called. */
  #wait(ms: number): Promise<void> {
    if (this.#over) return Promise.resolve();
    const done = deferred<void>();
    const timer = this.options.timers.after(ms, () => done.resolve());
    this.#pause = { timer, done };
    return done.promise;
  }

  #wake(): void {
    this.#pause?.timer.cancel();
    this.#pause?.done.resolve();
  }
}

/** The controller has fenced and dropped this registration, or another registration has replaced it. */
function isUnknownToController({ errorName }: BarnabasError): boolean {
  return errorName === 'STALE_BROKER_EPOCH' || errorName === 'BROKER_ID_NOT_REGISTERED';
}

/** Whether a failed registration is worth retrying. */
function isRetriable(error: BarnabasError): boolean {
  // The previous incarnation of this broker may still count as alive, until its session ends.
  return error.retriable || error.errorName === 'DUPLICATE_BROKER_REGISTRATION';
}

function resolveAll(waiting: readonly Deferred<void>[]): void {
  for (const one of waiting) one.resolve();
}
