/**
 * A program that repeats one operation, and retries it after a retriable error.
 *
 *   failover-time  the operation completes by the deadline that the episode has set for the fault
 *   stall          at any other time it takes at most STALL_MS, also when a broker leads again
 */
import type { ClientOptions } from '@barnabas/client';
import { present } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import { Violation } from '../kernel/violation.js';
import type { ClientKind, Operation } from './clients.js';
import { MACHINE_IDS } from './plan.js';
import { SERVICE } from './world.js';
import type { MachinesWorld } from './world.js';

/** How a client reaches the cluster: the leaders themselves, a gateway that survives, or any gateway of the Service. */
export type Path = 'leaders' | 'gateway' | 'service';

const STALL_MS = 3_000;
const MAX_PAUSE_MS = 2_000;
const RETRY_MS = 100;
const HEARTBEAT_INTERVAL_MS = 5_000;

export class TimedClient {
  completed = 0;
  isPaused = false;
  readonly #process: ClientProcess;
  #deadlineMs = Infinity;
  #faultAtMs = 0;
  /** When the operation in progress began. */
  #sinceMs: number | undefined;
  #lastError = '';

  constructor(
    private readonly world: MachinesWorld,
    readonly kind: ClientKind,
    readonly path: Path,
    survivor: number,
  ) {
    const { rng } = world;
    const first = rng.below(MACHINE_IDS.length);
    const brokers = [...MACHINE_IDS.slice(first), ...MACHINE_IDS.slice(0, first)].map((id) => `broker-${id}:7700`);
    const bootstrap = { leaders: brokers, gateway: [`gateway-${survivor}:7600`], service: [`${SERVICE}:7600`] }[path];
    const options: ClientOptions = { bootstrap, route: path === 'leaders' ? 'leaders' : 'bootstrap' };
    const hasAlternative = (address: string): boolean => bootstrap.slice(0, -1).includes(address);
    // These are the library's limits. It has no alternative to a broker, or to its only bootstrap address.
    const limits = { heartbeatIntervalMs: HEARTBEAT_INTERVAL_MS, hasAlternative };
    this.#process = new ClientProcess(world, kind.name, { options, limits });
    world.clients.push(kind.name);
    const { client, connector } = this.#process;
    const fail = (error: unknown): void => world.fail(error);
    const gateway = connector.channel(present(bootstrap[0], 'an address'));
    this.#run(kind.start({ client, gateway, id: `${kind.name}-${rng.below(100)}`, fail })).catch(fail);
  }

  get isBusy(): boolean {
    return this.#sinceMs !== undefined;
  }

  /** A fault begins or ends now, and operations may wait for this long. */
  allow(ms: number): void {
    this.#faultAtMs = this.world.scheduler.elapsedMs;
    this.#deadlineMs = this.#faultAtMs + ms;
  }

  check(): void {
    const [nowMs, sinceMs] = [this.world.scheduler.elapsedMs, this.#sinceMs];
    if (sinceMs === undefined || nowMs <= Math.max(this.#deadlineMs, sinceMs + STALL_MS)) return;
    const facts = { path: this.path, sinceMs, faultAtMs: this.#faultAtMs, lastError: this.#lastError };
    if (sinceMs >= this.#deadlineMs) throw new Violation('stall', `${this.kind.name} has stalled`, facts);
    const allowedMs = this.#deadlineMs - this.#faultAtMs;
    throw new Violation('failover-time', `${this.kind.name} has not continued within ${allowedMs} ms`, facts);
  }

  async #run(operation: Operation): Promise<void> {
    const { world, kind } = this;
    const { scope } = this.#process;
    for (let attempt = 0; !world.isWindingDown || this.isBusy; attempt++) {
      await scope.delay(this.isBusy ? RETRY_MS : world.rng.between(1, MAX_PAUSE_MS), 'waits');
      if (!this.isBusy && (this.isPaused || world.isWindingDown)) continue;
      const sinceMs = (this.#sinceMs ??= world.scheduler.elapsedMs);
      try {
        await operation(`${kind.name}-${attempt}`);
        world.trace.note(`  ${kind.name} completed an operation in ${world.scheduler.elapsedMs - sinceMs} ms`);
        world.counters.count(`operations of ${kind.name}`);
        [this.#sinceMs, this.#lastError] = [undefined, ''];
        this.completed += 1;
      } catch (error) {
        if (!(error instanceof BarnabasError && error.retriable)) throw error;
        this.#lastError = `${error.errorName}: ${error.message}`;
        world.trace.note(`  ${kind.name} retries after ${this.#lastError}`);
      }
    }
  }
}
