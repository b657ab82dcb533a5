/**
 * Runs roles in one process: binds their servers, starts them in order, monitors them, and stops them in reverse order.
 *
 * Every server is bound, with health status NOT_SERVING, before any role starts. Probes can therefore reach the node
 * from the outset, and co-located roles can reach each other.
 *
 * Invariants:
 *   RR1  a role is reported as serving only after it has started and before it begins to stop; the node's overall
 *        health status (the one without a service name) follows the role's readiness
 *   RR2  if startup fails, everything already started is stopped before the error is propagated
 *   RR3  the first fault of any role becomes the node's fault
 *   RR4  once a node with several roles has been ready, it stays ready while it can serve clients
 *   RR5  no role stops, and no port closes, until every role has handed over its work; only a drained gateway closes
 *        its gRPC ports earlier
 *
 * A draining node reports that it is not ready, but keeps serving until it is stopped.
 */
import { deferred, messageOf, present, toError } from '@barnabas/common';
import type { Clock, Deferred, Logger, Timer, Timers } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import type { Address, Listener } from '@barnabas/common/config';
import { systemTimers } from '@barnabas/common/system';
import { serve } from '@barnabas/rpc';
import type { LocalNetwork, NotReady, Role, RunningServer, ServeOptions, ServiceRegistration } from '@barnabas/rpc';
import { CliError } from '@barnabas/common/exit';
import type { RoleName } from '../config/role-set.js';

/** Where a role listens, and how. */
export interface ListenerSetup extends Address {
  readonly name?: string;
  /** Selects the services for this listener. Default: all of the role's services. */
  readonly carries?: (service: ServiceRegistration) => boolean;
  /** Wraps a service with ACL enforcement. */
  readonly guard?: (service: ServiceRegistration) => ServiceRegistration;
  /** Services to serve in addition to the role's own. */
  readonly services?: readonly ServiceRegistration[];
  readonly options?: Pick<ServeOptions, 'tls' | 'identity' | 'connectionAge' | 'connectionGate' | 'limits'>;
}

interface BoundServer {
  readonly server: RunningServer;
  readonly services: readonly ServiceRegistration[];
}

/** A role that has not been created yet. */
export interface RoleSetup {
  readonly name: RoleName;
  /**
   * One server per listener. The role is given the first, and all of them by name. Empty if other processes serve the
   * role.
   */
  readonly listen: readonly ListenerSetup[];
  /** The address at which other processes serve the role; undefined until they have started. */
  readonly elsewhere?: () => Address | undefined;
  /** How a user chooses another port: a flag or a configuration key. */
  readonly portSetting: string;
  readonly create: () => Role | Promise<Role>;
  /** The addresses by which co-located roles know this one, in addition to its bound address. */
  readonly aliases: readonly string[];
}

export interface RoleRunnerOptions {
  readonly setups: readonly RoleSetup[];
  readonly local: LocalNetwork;
  readonly memory?: ServeOptions['memory'];
  readonly logger: Logger;
  readonly clock: Clock;
  readonly timers?: Timers;
  /** barnabas.dns.cache.ms. Default: 0. */
  readonly dnsCacheMs?: number;
  /** Closes the node's other ports. Called during a shutdown, after the roles have handed over and before they stop. */
  readonly closePorts?: (graceMs: number) => Promise<void>;
}

interface BoundRole {
  readonly role: Role;
  readonly servers: readonly BoundServer[];
  readonly address: () => Address;
  readonly listeners: readonly Listener[];
  readonly localAddresses: readonly string[];
}

const UNBOUND_ADDRESS: Address = { host: '', port: 0 };
const READINESS_INTERVAL_MS = 250;
/** How often an isolated gateway closes its connections, and how long their calls may continue. */
const ISOLATED_CONNECTION_MS = 5_000;

export class RoleRunner {
  readonly #options: RoleRunnerOptions;
  readonly #roles: BoundRole[] = [];
  readonly #failed: Deferred<never> = deferred<never>();
  readonly #ready: Deferred<void> = deferred<void>();
  #stopping: Promise<void> | undefined;
  #isDraining = false;
  #connectionsClosedAtMs = -Infinity;
  #hasBeenReady = false;
  readonly #reachableAtMs: number;
  readonly #problems = new Map<RoleName, NotReady | undefined>();
  readonly #nextChecks = new Map<RoleName, Timer>();

  constructor(options: RoleRunnerOptions) {
    this.#options = options;
    this.#reachableAtMs = options.clock.monotonic() + (options.dnsCacheMs ?? 0);
    // Prevents an unhandled rejection if the caller does not await faults.
    this.#failed.promise.catch(() => {});
  }

  /** Rejects with the first fault of any role. Never resolves. */
  get failed(): Promise<never> {
    return this.#failed.promise;
  }

  /** Where each role listens. */
  get addresses(): ReadonlyMap<RoleName, Address> {
    return new Map(this.#roles.map(({ role, address }) => [role.name, address()]));
  }

  /**
   * Binds every role, then starts each. Stops everything if a role fails to start, a fault occurs, or `signal` is
   * aborted. The signal is needed because a role may wait indefinitely for others.
   */
  async start(signal?: AbortSignal): Promise<void> {
    const aborted = abortion(signal);
    try {
      for (const setup of this.#options.setups) this.#roles.push(await this.#bind(setup));
      for (const bound of this.#roles) {
        const { role, address, listeners } = bound;
        await Promise.race([role.start({ ...address(), listeners }), this.failed, aborted]);
        this.#startServing(bound);
      }
    } catch (error) {
      await this.stop(0);
      throw error;
    }
  }

  /** Fails health checks ahead of a shutdown, so that new clients go elsewhere. The node still accepts clients. */
  drain(): void {
    this.#isDraining = true;
    for (const bound of this.#roles) setNodeServing(bound, false);
  }

  /** Stops every role and server within `graceMs`, the last started first. Calling it again waits for the same stop. */
  stop(graceMs: number): Promise<void> {
    this.#stopping ??= this.#stopAll(graceMs);
    return this.#stopping;
  }

  /** Resolves when every role has completed its startup, including a broker's catch-up. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** Why the node is not ready; undefined if it is. */
  get notReady(): string | undefined {
    return this.problem?.reason;
  }

  get problem(): NotReady | undefined {
    const { length } = this.#options.setups;
    if (this.#isLeaving()) return { reason: 'stopping' };
    if (this.#problems.size < length) return { reason: 'starting' };
    const isTolerant = this.#hasBeenReady && length > 1;
    return [...this.#problems.values()].find((one) => one !== undefined && !(isTolerant && one.servesClients === true));
  }

  #isLeaving(): boolean {
    return this.#stopping !== undefined || this.#isDraining;
  }

  #startServing(bound: BoundRole): void {
    setServicesServing(bound, true);
    const checked = bound.role.ready?.().then(() => this.#checkReadiness(bound)) ?? this.#checkReadiness(bound);
    checked.catch((fault: unknown) => this.#onFault(fault));
  }

  async #checkReadiness(bound: BoundRole): Promise<void> {
    const { role } = bound;
    const { clock, logger, setups, timers = systemTimers } = this.#options;
    let problem = role.checkReadiness === undefined ? undefined : await role.checkReadiness();
    if (this.#isLeaving()) return;
    if (role.name !== 'gateway' && clock.monotonic() < this.#reachableAtMs)
      problem ??= { reason: 'waiting for DNS caches to expire' };
    if (problem?.reason !== this.#problems.get(role.name)?.reason) {
      logger.info('Readiness changed', { role: role.name, isReady: problem === undefined, reason: problem?.reason });
    }
    this.#problems.set(role.name, problem);
    setNodeServing(bound, problem === undefined);
    if (role.name === 'gateway' && problem !== undefined) this.#closeConnections(bound);
    this.#hasBeenReady ||= this.problem === undefined;
    if (this.#problems.size === setups.length) this.#ready.resolve();
    const check = (): void => void this.#checkReadiness(bound).catch((fault: unknown) => this.#onFault(fault));
    this.#nextChecks.set(role.name, timers.after(READINESS_INTERVAL_MS, check));
  }

  /** A load balancer stops sending new connections to a gateway that is not ready, but leaves the existing ones there. */
  #closeConnections({ servers }: BoundRole): void {
    const nowMs = this.#options.clock.monotonic();
    if (nowMs - this.#connectionsClosedAtMs < ISOLATED_CONNECTION_MS) return;
    this.#connectionsClosedAtMs = nowMs;
    for (const { server } of servers) server.closeConnections?.(ISOLATED_CONNECTION_MS);
  }

  async #bind(setup: RoleSetup): Promise<BoundRole> {
    const role = await setup.create();
    role.failed.catch((fault: unknown) => this.#onFault(fault));
    const logger = this.#options.logger.child({ role: setup.name });
    const onFault = (fault: Error) => this.#onFault(fault);
    const servers: BoundServer[] = [];
    const listeners: Listener[] = [];
    for (const listen of setup.listen) {
      try {
        // An empty host means every interface. '::' also accepts IPv4.
        const host = listen.host === '' ? '::' : listen.host;
        const own = role.services.filter(listen.carries ?? (() => true));
        const services = [...own, ...(listen.services ?? [])].map(listen.guard ?? ((service) => service));
        const server = await serve({
          ...listen.options,
          listen: { host, port: listen.port },
          services,
          dynamicServices: role.dynamicServices,
          logger,
          onFault,
          memory: this.#options.memory,
        });
        servers.push({ server, services });
        listeners.push({ name: listen.name ?? '', host: listen.host, port: server.port });
      } catch (error) {
        await Promise.all([role.stop(0), ...servers.map(({ server }) => server.stop(0))]);
        throw explainBind(error, setup, listen);
      }
    }
    const { host, port } =
      setup.elsewhere === undefined ? present(listeners[0], 'an address to listen on') : UNBOUND_ADDRESS;
    const localAddresses = [...new Set([...listeners.map(formatAddress), ...setup.aliases])];
    for (const address of localAddresses)
      this.#options.local.register(address, role.services, { logger, onFault, memory: this.#options.memory });
    return { role, servers, address: () => setup.elsewhere?.() ?? { host, port }, listeners, localAddresses };
  }

  #onFault(fault: unknown): void {
    this.#failed.reject(toError(fault));
  }

  async #stopAll(graceMs: number): Promise<void> {
    for (const timer of this.#nextChecks.values()) timer.cancel();
    const deadline = this.#options.clock.monotonic() + graceMs;
    const remainingMs = () => Math.max(0, deadline - this.#options.clock.monotonic());
    const roles = this.#roles.toReversed();
    const step = (bound: BoundRole, name: 'waitUntilSafeToStop' | 'handOver' | 'stop') =>
      this.#attempt('Failed to stop a role cleanly', bound, async () => bound.role[name]?.(remainingMs()));
    const stopServers = (bound: BoundRole) =>
      this.#attempt(
        'Failed to stop a server cleanly',
        bound,
        async () => void (await Promise.all(bound.servers.map(({ server }) => server.stop(remainingMs())))),
      );
    const stopServing = (bound: BoundRole): void => {
      setNodeServing(bound, false);
      setServicesServing(bound, false);
    };
    // A controller serves the other roles until they have stopped.
    roles.filter(({ role }) => role.name !== 'controller').forEach(stopServing);
    for (const bound of roles) await step(bound, 'waitUntilSafeToStop');
    // A drained gateway receives no new connections. Ask its clients to reconnect first, so that their next calls go
    // to another gateway instead of being rejected here.
    const drained = roles.find(({ role }) => this.#isDraining && role.name === 'gateway');
    const early = drained && stopServers(drained);
    for (const bound of roles) await step(bound, 'handOver');
    await this.#options.closePorts?.(remainingMs());
    for (const bound of roles) {
      stopServing(bound);
      await step(bound, 'stop');
      await (bound === drained ? early : stopServers(bound));
      for (const address of bound.localAddresses) this.#options.local.unregister(address);
    }
  }

  /** A role that fails to stop must not prevent the others from stopping. */
  async #attempt(message: string, { role }: BoundRole, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.#options.logger.error(message, { action: 'check the preceding log lines', role: role.name, error });
    }
  }
}

/** Rejects when the signal is aborted. */
function abortion(signal: AbortSignal | undefined): Promise<never> {
  const aborted = new Promise<never>((_, reject) => {
    const abort = () => reject(new CliError('The node received a stop request during startup'));
    if (signal?.aborted === true) abort();
    signal?.addEventListener('abort', abort, { once: true });
  });
  aborted.catch(() => {});
  return aborted;
}

function setNodeServing({ servers }: BoundRole, isServing: boolean): void {
  for (const { server } of servers) server.setServing('', isServing);
}

function setServicesServing({ servers }: BoundRole, isServing: boolean): void {
  for (const { server, services } of servers) {
    for (const { definition } of services) server.setServing(definition.fullName, isServing);
  }
}

function explainBind(error: unknown, { name, portSetting }: RoleSetup, listen: Address): unknown {
  const text = messageOf(error);
  const address = formatAddress({ ...listen, host: listen.host === '' ? '0.0.0.0' : listen.host });
  if (text.includes('EADDRINUSE')) {
    return new CliError(
      `The ${name} cannot listen on ${address}: the port is in use. Choose another with ${portSetting}.`,
    );
  }
  if (text.includes('EACCES')) {
    return new CliError(
      `The ${name} cannot listen on ${address}: permission denied. Choose a port above 1023 with ${portSetting}.`,
    );
  }
  if (text.includes('EADDRNOTAVAIL') || text.includes('ENOTFOUND')) {
    return new CliError(
      `The ${name} cannot listen on ${address}: this machine has no such address. Choose a local address.`,
    );
  }
  return error;
}
