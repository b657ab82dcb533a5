/**
 * A broker's life with the controller: register, catch up, be unfenced, heartbeat, register again
 * when told to, and in the end ask for leave.
 *
 *   registering -> fenced -> serving -> leaving -> over
 *        ^__________|___________|  (STALE_BROKER_EPOCH, BROKER_ID_NOT_REGISTERED)
 *
 * Does not follow the metadata log (that is the follower's part) and moves no leadership itself.
 *
 * A broker that was cut off, or whose process stood still, may have been fenced, and other brokers may lead its
 * partitions, before it hears of that. Code that must not answer as a deposed leader awaits `whenSure` first.
 * Protocol: docs/protocols/metadata.md.
 */
import { deferred } from '@barnabas/common';
import type { Clock, Deferred, Logger, Random, Timer, Timers } from '@barnabas/common';
import type { LogManager } from '@barnabas/log';
import { announcedFeatures, randomUuid } from '@barnabas/metadata';
import type { MetadataImage, MetadataSource } from '@barnabas/metadata';
import type { ControllerClient } from '@barnabas/metadata/follower';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import { metadataRolledBack, RestoreDetector } from './restore-detector.js';

/**
 * Undefined while the controller has answered lately: then no other broker leads a partition that this one leads.
 * Otherwise resolves when the controller has answered a new heartbeat and this broker has applied the metadata up to
 * that answer. Also resolves when the heartbeat fails, so callers call again: only undefined means sure.
 */
export type WhenSure = () => Promise<void> | undefined;

export interface TenantReports {
  usage(): internal.TenantUsage[];
  heard(fullTenants: readonly string[]): void;
}

export interface LifecycleOptions {
  readonly nodeId: number;
  /** Empty if it has none. */
  readonly rack: string;
  /** On which it runs; undefined if it was not told. */
  readonly machine?: string | undefined;
  /** log.flush.interval.messages, as the broker was started with it. */
  readonly flushIntervalMessages: number;
  readonly controller: Pick<ControllerClient, 'registerBroker' | 'brokerHeartbeat'>;
  /** Opens the stream by which the controller notices that this process is gone. */
  readonly watch?: ControllerClient['watchBroker'] | undefined;
  readonly source: MetadataSource;
  /** What heartbeats tell of tenants, and hear. */
  readonly tenants?: TenantReports;
  /** Replicas that take no records, for heartbeats. */
  readonly fullReplicas?: () => internal.FullTopic[];
  readonly heartbeatIntervalMs: number;
  readonly registrationTimeoutMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** The controller refuses this broker for good. */
  readonly onFault: (fault: Error) => void;
}

/** While something is expected of the controller, it is asked more often than every heartbeat interval. */
const IMPATIENT_MS = 100;
/** A stalled disk must not delay moving the leaderships away. */
const LAST_GENERATION_TIMEOUT_MS = 500;
const SHORTEST_CALL_TIMEOUT_MS = 1_000;
/** Well within broker.session.timeout.ms, before whose end the controller replaces no silent leader. */
const INTERVALS_UNTIL_UNSURE = 2;

export class BrokerLifecycle {
  /** New with each process. */
  readonly incarnationId: string;
  readonly #abort = new AbortController();
  readonly #left = deferred<void>();
  #endpoints: internal.Endpoint[] = [];
  #clusterId = '';
  /** Of the log directory. */
  #directoryId: string | undefined;
  #restores: RestoreDetector | undefined;
  #brokerEpoch: number | undefined;
  /** The last registration after which nothing has been lost; -1 after a crash. */
  #previousEpoch = -1;
  #leaving = false;
  #over = false;
  #running: Promise<void> = Promise.resolve();
  #pause: { readonly timer: Timer; readonly done: Deferred<void> } | undefined;
  /** When the last heartbeat was sent that has been answered. */
  #answeredSentAtMs = -Infinity;
  /** Set while the stream of `watch` is open. */
  #watchedEpoch: number | undefined;
  /** When that stream last closed. The controller may fence this broker soon afterwards. */
  #unwatchedAtMs = -Infinity;
  /** They want to know what has become of this broker: the next heartbeat tells. */
  #unsure: Deferred<void>[] = [];

  constructor(private readonly options: LifecycleOptions) {
    this.incarnationId = randomUuid(options.random);
  }

  /** Of the registration that holds now; undefined in between. */
  get currentEpoch(): number | undefined {
    return this.#brokerEpoch;
  }

  /** The same; throws BROKER_NOT_AVAILABLE in between. */
  get brokerEpoch(): number {
    if (this.#brokerEpoch !== undefined) return this.#brokerEpoch;
    throw new BarnabasError('BROKER_NOT_AVAILABLE', 'the broker is registering with the controller: retry');
  }

  /** See WhenSure. */
  whenSure(): ReturnType<WhenSure> {
    const { clock, heartbeatIntervalMs } = this.options;
    if (clock.monotonic() - this.#answeredSentAtMs <= INTERVALS_UNTIL_UNSURE * heartbeatIntervalMs) return undefined;
    if (this.#over) return undefined;
    const sure = deferred<void>();
    this.#unsure.push(sure);
    this.#wake();
    return sure.promise;
  }

  /** Registers and waits until the metadata log says that this broker serves. */
  async start(
    endpoints: internal.Endpoint[],
    clusterId: string,
    disk: {
      readonly cleanShutdownEpoch: number;
      readonly directoryId?: string | undefined;
      readonly logs?: Pick<LogManager, 'identity'>;
    },
  ): Promise<void> {
    this.#previousEpoch = disk.cleanShutdownEpoch;
    this.#directoryId = disk.directoryId;
    this.#endpoints = endpoints;
    this.#clusterId = clusterId;
    const { clock, source, nodeId, registrationTimeoutMs, logger } = this.options;
    const image = (): MetadataImage => source.image;
    const identity = disk.logs?.identity;
    this.#restores = identity && new RestoreDetector({ disk: identity, nodeId, image, clock, logger });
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
      'the controller has not unfenced this broker within initial.broker.registration.timeout.ms: look at the controllers',
    );
  }

  /** Asks for leave; resolves when the controller has moved leaderships away, or after `timeoutMs`. */
  async leave(timeoutMs: number): Promise<void> {
    if (this.#brokerEpoch === undefined || this.#over) return;
    const timeout = this.options.timers.after(timeoutMs, () => this.#left.resolve());
    if (this.#restores !== undefined) await this.#advanceLastGeneration(this.#restores);
    this.#leaving = true;
    this.#wake();
    await this.#left.promise;
    timeout.cancel();
  }

  /** Afterwards every copy that was taken while this broker served is recognized as older. */
  async #advanceLastGeneration(restores: RestoreDetector): Promise<void> {
    const late = deferred<void>();
    const timer = this.options.timers.after(LAST_GENERATION_TIMEOUT_MS, () => late.resolve());
    await Promise.race([restores.advance(), late.promise, this.#left.promise]);
    timer.cancel();
  }

  /** No more heartbeats. */
  async stop(): Promise<void> {
    this.#over = true;
    this.#abort.abort();
    this.#left.resolve();
    resolveAll(this.#unsure.splice(0));
    this.#wake();
    await this.#running;
  }

  async #run(): Promise<void> {
    try {
      while (!this.#over) {
        if (this.#brokerEpoch === undefined) await this.#registerUntil(Infinity);
        await this.#sawOwnRegistration();
        const calm = await this.#beat();
        const { heartbeatIntervalMs } = this.options;
        await this.#wait(calm ? heartbeatIntervalMs : Math.min(heartbeatIntervalMs, IMPATIENT_MS));
      }
    } catch (error) {
      if (!this.#over) this.options.onFault(toBarnabasError(error));
    }
  }

  /** A heartbeat that comes before cannot unfence the broker, so it is worth a short wait. */
  async #sawOwnRegistration(): Promise<void> {
    const { source, nodeId } = this.options;
    const epoch = this.#brokerEpoch;
    await source.waitFor((image) => image.brokers.get(nodeId)?.epoch === epoch, IMPATIENT_MS);
  }

  /** Tries again until it succeeds, is refused for good, or the deadline passes. */
  async #registerUntil(deadline: number): Promise<void> {
    const { clock, logger } = this.options;
    for (;;) {
      try {
        return await this.#register(deadline);
      } catch (caught) {
        const error = toBarnabasError(caught);
        if (this.#over || !mayPass(error) || clock.monotonic() >= deadline) throw error;
        logger.debug('Registration is refused for now', { error: error.message });
        await this.#wait(IMPATIENT_MS);
      }
    }
  }

  async #register(deadline: number): Promise<void> {
    const { nodeId, rack, machine, flushIntervalMessages, controller, clock, registrationTimeoutMs, logger } =
      this.options;
    const left = Math.min(registrationTimeoutMs, deadline - clock.monotonic());
    const seen = this.#restores?.seen;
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
      ...(seen === undefined ? {} : { seen }),
    };
    const response = await controller.registerBroker(request, this.#within(left));
    if ((await this.#restores?.verify(response, this.incarnationId)) === false) {
      this.#directoryId = this.incarnationId;
      return this.#register(deadline);
    }
    const { brokerEpoch } = response;
    this.#brokerEpoch = brokerEpoch;
    // As long as this process lives, nothing that it has written is lost: it may say so if it has to register again.
    this.#previousEpoch = brokerEpoch;
    logger.info('Registered with the controller', { brokerEpoch, incarnationId: this.incarnationId });
  }

  /** True when nothing is expected of the controller before the next regular heartbeat. */
  async #beat(): Promise<boolean> {
    const { nodeId, controller, source, tenants, heartbeatIntervalMs, clock, logger } = this.options;
    const sentAtMs = clock.monotonic();
    const unsure = this.#unsure.splice(0);
    const usages = tenants?.usage() ?? [];
    const full = this.options.fullReplicas?.() ?? [];
    const request = {
      brokerId: nodeId,
      brokerEpoch: this.brokerEpoch,
      metadataOffset: source.image.offset,
      wantFence: false,
      wantShutDown: this.#leaving,
      ...(usages.length > 0 && { tenants: { usages } }),
      ...(full.length > 0 && { fullReplicas: { topics: full } }),
      ...(this.#restores && { diskGeneration: this.#restores.generation }),
    };
    this.#restores?.advanceIfDue();
    try {
      const answer = await controller.brokerHeartbeat(request, this.#within(heartbeatIntervalMs));
      if (answer.isMetadataOlder === true) this.options.onFault(metadataRolledBack());
      tenants?.heard(answer.fullTenants?.names ?? []);
      if (answer.shouldShutDown) this.#left.resolve();
      this.#watch(request.brokerEpoch);
      void this.#heard(answer, sentAtMs, unsure);
      return !answer.fenced && !this.#leaving;
    } catch (caught) {
      if (this.#over) {
        resolveAll(unsure);
        return true;
      }
      const error = toBarnabasError(caught);
      if (isUnknownThere(error)) {
        logger.warn('The controller does not know this registration any more', {
          action:
            'nothing, the broker registers again; if it recurs, heartbeats come too late: look at load and network',
          error: error.message,
        });
        this.#brokerEpoch = undefined;
        this.#unsure.push(...unsure);
      } else {
        logger.debug('A heartbeat failed', { error: error.message });
        resolveAll(unsure);
      }
      return false;
    }
  }

  /** Call it after a heartbeat, which has found the active controller. */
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
        this.#answeredSentAtMs = -Infinity;
        this.#wake();
      },
    });
  }

  /** What had been decided when the heartbeat arrived is still to come here. */
  async #heard(
    { metadataOffset = 0 }: internal.BrokerHeartbeatResponse,
    sentAtMs: number,
    unsure: readonly Deferred<void>[],
  ): Promise<void> {
    const { source, heartbeatIntervalMs } = this.options;
    const hasCome = await source.waitFor(({ offset }) => offset >= metadataOffset, heartbeatIntervalMs);
    if (hasCome && sentAtMs >= this.#unwatchedAtMs) this.#answeredSentAtMs = Math.max(this.#answeredSentAtMs, sentAtMs);
    resolveAll(unsure);
  }

  #within(ms: number) {
    return { timeoutMs: Math.max(SHORTEST_CALL_TIMEOUT_MS, ms), signal: this.#abort.signal };
  }

  /** Resolves after the time, or at once when #wake() is called. */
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

/** The controller has fenced and forgotten this registration, or another has taken its place. */
function isUnknownThere({ errorName }: BarnabasError): boolean {
  return errorName === 'STALE_BROKER_EPOCH' || errorName === 'BROKER_ID_NOT_REGISTERED';
}

/** A registration that is refused like this may be accepted a little later. */
function mayPass(error: BarnabasError): boolean {
  // The previous incarnation of this broker may still count as alive, until its session ends.
  return error.retriable || error.errorName === 'DUPLICATE_BROKER_REGISTRATION';
}

function resolveAll(waiting: readonly Deferred<void>[]): void {
  for (const one of waiting) one.resolve();
}
