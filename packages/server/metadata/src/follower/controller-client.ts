/**
 * Sends calls to the active controller. It starts with the controller that last responded or that the metadata stream
 * has named since, discovers the leader and voters from a standby (DescribeQuorum), and cycles through all known
 * controllers if none responds. At the caller's deadline it fails with the last error.
 *
 * NOT_CONTROLLER and back-off errors are always retried, because the call had no effect. NETWORK_EXCEPTION and
 * REQUEST_TIMED_OUT are retried only for idempotent (`repeatable`) calls, because the controller may have acted.
 * An idempotent call also leaves a silent controller as soon as another one reports that it is the leader.
 *
 * Calls that a client waits for do not wait for the deadline once the node has been without a controller for a while.
 * They fail with NOT_CONTROLLER. For admin calls it has the fact `noQuorum`, on which our clients stop retrying.
 */
import { Backoff, sleep } from '@barnabas/common';
import type { Clock, Logger, Random, Timer, Timers } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import { BarnabasError, internal, toBarnabasError, v1 } from '@barnabas/protocol';
import { forwardWrite, isConnectFailure } from '@barnabas/rpc';
import type { CallOptions, Caller, Channel, Connector, MessageStream, ServiceClient } from '@barnabas/rpc';
import { ADMIN_CALLS, forControllerCalls } from '../admin/admin-calls.js';
import type { ControllerMethod } from '../admin/admin-calls.js';
import type { ControllerDirectory, ControllerAddress } from './controller-directory.js';

export interface ControllerClientOptions {
  readonly connector: Connector;
  readonly controllers: ControllerDirectory;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** Called for each topic that `autoCreateTopics` has created. */
  readonly onAutoCreated?: ((topic: string) => void) | undefined;
}

export interface ControllerCallOptions {
  /** The timeout for all attempts together. Defaults to 30,000. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** The caller on whose behalf this node makes the call. */
  readonly onBehalfOf?: Caller | undefined;
  /** Sent with admin calls only. */
  readonly headers?: Readonly<Record<string, string>>;
}

interface Call<Res> {
  /** For logs and messages. */
  readonly what: string;
  /** Whether the call is idempotent. */
  readonly repeatable: boolean;
  /** How long to look for a quorum before failing, if the node knows of none. Absent: until the deadline. */
  readonly quorumWaitMs?: number | undefined;
  readonly send: (channel: Channel, options: CallOptions) => Promise<Res>;
}

const DEFAULT_TIMEOUT_MS = 30_000;
/** DescribeQuorum is cheap and served from memory, so a controller that takes longer is treated as unavailable. */
const DESCRIBE_QUORUM_TIMEOUT_MS = 2_000;
/** Covers controllers that have just been started, and that this node has not reconnected to yet. */
const ADMIN_QUORUM_WAIT_MS = 1_500;
/** How long a call waits for a response before the other controllers are asked for the leader. */
const LEADER_CHECK_MS = 500;
const QUORUM_PROBE_MS = 250;
/** Clients retry these calls, which are part of requests that also concern existing topics or other brokers. */
const CALLS_FOR_CLIENTS: ReadonlySet<string> = new Set([
  'AutoCreateTopics',
  'CreateInternalTopic',
  'AllocateProducerIds',
]);
const BACKOFF = { minMs: 20, maxMs: 1_000 };

type AdminStub = ServiceClient<v1.AdminServiceDefinition>;

/** The AdminService calls that the controller handles (admin-calls.ts). */
export type AdminController = {
  readonly [M in ControllerMethod]: (
    request: Parameters<AdminStub[M]>[0],
    options?: ControllerCallOptions,
  ) => ReturnType<AdminStub[M]>;
};

/** The constructor assigns these. */
// oxlint-disable-next-line typescript/no-unsafe-declaration-merging -- one method for each admin call
export interface ControllerClient extends AdminController {}

// oxlint-disable-next-line typescript/no-unsafe-declaration-merging -- see the interface
export class ControllerClient {
  /** The last known location of the active controller. */
  #target: ControllerAddress | undefined;
  /** The directory's `activeId` when it last set the target. */
  #announcedId: number | undefined;
  #next = 0;

  constructor(private readonly options: ControllerClientOptions) {
    this.#next = options.random.below(options.controllers.addresses.length);
    const admin = forControllerCalls<AdminController>(
      (method) => (request, configured) => this.#admin(method, request, configured),
    );
    Object.assign(this, admin);
  }

  /** Whether this node has been without an active controller for longer than an election takes. */
  get isLeaderless(): boolean {
    return this.options.controllers.isLeaderless;
  }

  registerBroker(request: internal.RegisterBrokerRequest, options?: ControllerCallOptions) {
    return this.#controller(
      'RegisterBroker',
      true,
      (c, o) => c.registerBroker({ ...request, ...this.options.controllers.recovery }, o),
      options,
    );
  }

  brokerHeartbeat(request: internal.BrokerHeartbeatRequest, options?: ControllerCallOptions) {
    return this.#controller(
      'BrokerHeartbeat',
      true,
      (c, o) => c.brokerHeartbeat({ ...request, ...this.options.controllers.recovery }, o),
      options,
    );
  }

  /** Opens the stream to the controller that last responded, if any. It is not retried. */
  watchBroker(
    request: internal.WatchBrokerRequest,
    signal: AbortSignal,
  ): Pick<MessageStream<internal.WatchBrokerResponse, never>, 'handle'> | undefined {
    return this.#target && controllerOf(this.#channel(this.#target)).watchBroker(request, { signal });
  }

  storeSessionState(request: internal.StoreSessionStateRequest, options?: ControllerCallOptions) {
    return this.#controller('StoreSessionState', true, (c, o) => c.storeSessionState(request, o), options);
  }

  gatewayHeartbeat(request: internal.GatewayHeartbeatRequest, options?: ControllerCallOptions) {
    return this.#controller('GatewayHeartbeat', true, (c, o) => c.gatewayHeartbeat(request, o), options);
  }

  reportAuditStatus(request: internal.ReportAuditStatusRequest, options?: ControllerCallOptions) {
    return this.#controller('ReportAuditStatus', true, (c, o) => c.reportAuditStatus(request, o), options);
  }

  /** Safe to retry, because an unused block of ids is harmless. */
  allocateProducerIds(request: internal.AllocateProducerIdsRequest, options?: ControllerCallOptions) {
    return this.#controller('AllocateProducerIds', true, (c, o) => c.allocateProducerIds(request, o), options);
  }

  /** Safe to retry, because an existing topic is left unchanged. */
  async autoCreateTopics(request: internal.AutoCreateTopicsRequest, options?: ControllerCallOptions) {
    const response = await this.#controller(
      'AutoCreateTopics',
      true,
      (c, o) => c.autoCreateTopics(request, o),
      options,
    );
    for (const topic of response.created?.names ?? []) this.options.onAutoCreated?.(topic);
    return response;
  }

  /** Safe to retry, because an existing topic is left unchanged. */
  createInternalTopic(request: internal.CreateInternalTopicRequest, options?: ControllerCallOptions) {
    return this.#controller('CreateInternalTopic', true, (c, o) => c.createInternalTopic(request, o), options);
  }

  /**
   * Not retried automatically: the proposing leader must distinguish an unknown outcome from a rejection
   * (docs/protocols/replication.md, race 8).
   */
  alterPartition(request: internal.AlterPartitionRequest, options?: ControllerCallOptions) {
    return this.#controller('AlterPartition', false, (c, o) => c.alterPartition(request, o), options);
  }

  /** Safe to retry, because a replica that is already offline stays offline. */
  reportOfflineReplicas(request: internal.ReportOfflineReplicasRequest, options?: ControllerCallOptions) {
    return this.#controller('ReportOfflineReplicas', true, (c, o) => c.reportOfflineReplicas(request, o), options);
  }

  /** Safe to retry: repeating known state has no effect, and a completed truncation has ended the leader epoch. */
  alterMirrorPartition(request: internal.AlterMirrorPartitionRequest, options?: ControllerCallOptions) {
    return this.#controller('AlterMirrorPartition', true, (c, o) => c.alterMirrorPartition(request, o), options);
  }

  #controller<Res>(
    method: string,
    repeatable: boolean,
    send: (client: ReturnType<typeof controllerOf>, options: CallOptions) => Promise<Res>,
    options: ControllerCallOptions | undefined,
  ): Promise<Res> {
    const quorumWaitMs = CALLS_FOR_CLIENTS.has(method) ? 0 : undefined;
    return this.#call(
      { what: method, repeatable, quorumWaitMs, send: (channel, o) => send(controllerOf(channel), o) },
      options,
    );
  }

  #admin(method: ControllerMethod, request: never, options: ControllerCallOptions | undefined): Promise<unknown> {
    const { repeatable = false } = ADMIN_CALLS[method];
    return forwardWrite(this.options.clock, {}, (headers) => {
      let mayBeApplied = false;
      const send = async (channel: Channel, o: CallOptions): Promise<unknown> => {
        try {
          const response: object = await adminOf(channel)[method](request, {
            ...o,
            headers: { ...options?.headers, ...headers() },
          });
          // An attempt whose response was lost may have made the change.
          return mayBeApplied && 'unchanged' in response ? { ...response, unchanged: undefined } : response;
        } catch (error) {
          mayBeApplied ||= !mayRetry(toBarnabasError(error), false);
          throw error;
        }
      };
      return this.#call(
        { what: v1.AdminServiceDefinition.methods[method].name, repeatable, quorumWaitMs: ADMIN_QUORUM_WAIT_MS, send },
        options,
      );
    });
  }

  async #call<Res>(call: Call<Res>, options: ControllerCallOptions = {}): Promise<Res> {
    const { clock, timers, random, logger } = this.options;
    const deadline = clock.monotonic() + (options.timeoutMs ?? DEFAULT_TIMEOUT_MS);
    const backoff = new Backoff(BACKOFF, random);
    for (;;) {
      if (call.quorumWaitMs !== undefined && this.isLeaderless) {
        await this.#requireQuorum(call.what, Math.min(deadline, clock.monotonic() + call.quorumWaitMs), options.signal);
      }
      const target = this.#nextTarget();
      const remainingMs = deadline - clock.monotonic();
      const watch = call.repeatable ? this.#watchLeader(target, options.signal) : undefined;
      try {
        const response = await call
          .send(this.#channel(target), callOptions(remainingMs, watch?.signal ?? options.signal, options.onBehalfOf))
          .finally(() => watch?.stop());
        this.#target = target;
        return response;
      } catch (caught) {
        if (watch?.signal.aborted === true && options.signal?.aborted !== true) continue;
        const error = toBarnabasError(caught);
        const wait = backoff.next();
        const last = options.signal?.aborted === true || clock.monotonic() + wait >= deadline;
        const leader = error.errorName === 'NOT_CONTROLLER' ? await this.#leaderAt(target, options.signal) : undefined;
        // A controller that rejects the call but claims to be the leader is about to step down or to become active.
        this.#target = leader !== undefined && isSame(leader, target) ? undefined : leader;
        if (last || !mayRetry(error, call.repeatable)) throw error;
        logger.debug('Retrying a failed controller call', {
          call: call.what,
          controller: target.id ?? formatAddress(target),
          error: error.errorName,
        });
        await sleep(timers, wait, options.signal);
      }
    }
  }

  #nextTarget(): ControllerAddress {
    const { controllers } = this.options;
    const active = controllers.withId(controllers.activeId);
    if (active?.id !== this.#announcedId) this.#target = active ?? this.#target;
    this.#announcedId = active?.id;
    return this.#target ?? controllers.at(this.#next++);
  }

  /**
   * Returns a signal that follows `outer`, and also aborts once the target is known not to be the leader. A timeout for
   * each attempt would cut off calls that are merely slow.
   */
  #watchLeader(target: ControllerAddress, outer: AbortSignal | undefined): { signal: AbortSignal; stop(): void } {
    const { controllers, timers } = this.options;
    const attempt = new AbortController();
    const abort = (): void => attempt.abort();
    let isStopped = false;
    const ask = async (other: ControllerAddress): Promise<void> => {
      const leader = await this.#leaderAt(other, attempt.signal);
      // A bootstrap address may be another name of the leader. The call then moves once, to its advertised address.
      if (isStopped || leader === undefined || isSame(leader, target) || !isSame(leader, other)) return;
      this.#target = leader;
      abort();
    };
    const check = (afterMs: number): Timer =>
      timers.after(afterMs, () => {
        timer = check(Math.min(2 * afterMs, DESCRIBE_QUORUM_TIMEOUT_MS));
        for (const other of controllers.addresses) if (!isSame(other, target)) void ask(other);
      });
    let timer = check(LEADER_CHECK_MS);
    if (outer?.aborted === true) abort();
    outer?.addEventListener('abort', abort);
    const stop = (): void => {
      isStopped = true;
      timer.cancel();
      outer?.removeEventListener('abort', abort);
    };
    return { signal: attempt.signal, stop };
  }

  /** Resolves if there is a leader, or if enough voters respond to elect one. Otherwise throws at `untilMs`. */
  async #requireQuorum(method: string, untilMs: number, signal: AbortSignal | undefined): Promise<void> {
    const { controllers, clock, timers } = this.options;
    for (;;) {
      const options = callOptions(Math.max(QUORUM_PROBE_MS, untilMs - clock.monotonic()), signal);
      const { addresses, voters } = controllers;
      const lookups = addresses.map((address) => controllerOf(this.#channel(address)).describeQuorum({}, options));
      const responses = (await Promise.allSettled(lookups)).flatMap((item) =>
        item.status === 'fulfilled' ? [item.value] : [],
      );
      if (!this.isLeaderless) return;
      if (
        responses.some(
          (response) => response.leaderId !== -1 || responses.length > (response.voters.length || Infinity) / 2,
        )
      )
        return;
      if (signal?.aborted === true || clock.monotonic() + QUORUM_PROBE_MS >= untilMs) {
        throw new BarnabasError(
          'NOT_CONTROLLER',
          `${method} needs the controller quorum, but this node reaches only ${responses.length} of ${voters.length || addresses.length} controllers. Existing partitions keep working. Start the controllers, or see "Recover from quorum loss" in docs/operations.md.`,
          CALLS_FOR_CLIENTS.has(method) ? undefined : { noQuorum: true },
        );
      }
      await sleep(timers, QUORUM_PROBE_MS, signal);
    }
  }

  /** Asks a controller for the leader. Returns undefined if it does not know or does not respond. */
  async #leaderAt(
    controller: ControllerAddress,
    signal: AbortSignal | undefined,
  ): Promise<ControllerAddress | undefined> {
    const { controllers } = this.options;
    try {
      const options = callOptions(DESCRIBE_QUORUM_TIMEOUT_MS, signal);
      const { leaderId, voters } = await controllerOf(this.#channel(controller)).describeQuorum({}, options);
      controllers.updateVoters(voters);
      return controllers.withId(leaderId);
    } catch {
      // The next controller asked may know the leader.
      return undefined;
    }
  }

  #channel(controller: ControllerAddress): Channel {
    return this.options.connector.channel(formatAddress(controller));
  }
}

function isSame(one: ControllerAddress, other: ControllerAddress): boolean {
  return formatAddress(one) === formatAddress(other);
}

const controllerOf = (channel: Channel) => channel.client(internal.ControllerServiceDefinition);
const adminOf = (channel: Channel) => channel.client(v1.AdminServiceDefinition);

function callOptions(timeoutMs: number, signal: AbortSignal | undefined, onBehalfOf?: Caller): CallOptions {
  return { timeoutMs: Math.max(1, timeoutMs), onBehalfOf, ...(signal === undefined ? {} : { signal }) };
}

function mayRetry(error: BarnabasError, repeatable: boolean): boolean {
  switch (error.action) {
    case 'retry-elsewhere':
    case 'back-off':
    case 'slow-down':
      return true;
    case 'retry-if-idempotent':
      return repeatable || isConnectFailure(error);
    case 'fix-request':
    case 'refresh-metadata':
    case 'reset-offset':
    case 'stop':
    case 'rejoin':
    case 'retry-briefly':
    case 'report':
      return false;
  }
}
