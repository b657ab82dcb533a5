/**
 * A machine that runs one instance of a program, under a supervisor that restarts it after a failure. Its state stores
 * survive restarts.
 */
import type { ClientOptions } from '@barnabas/client';
import { messageOf, noMetrics, toError } from '@barnabas/common';
import { createConnector } from '@barnabas/rpc';
import { MemoryStoreFactory } from '@barnabas/store';
import type { StateStoreFactory } from '@barnabas/store';
import { simulatedLogger } from '../cluster/nodes/simulated-logger.js';
import { withOverrides } from '../kernel/overrides.js';
import { Scope } from '../kernel/scheduler.js';
import type { Deployable } from '../life/deployment.js';
import type { ApplicationsWorld } from './world.js';

export interface ProcessParts {
  readonly name: string;
  readonly scope: Scope;
  readonly client: ClientOptions;
  readonly stores: StateStoreFactory;
  /** Ends the process, which the supervisor then restarts. */
  readonly exit: (error: unknown) => void;
}

export interface Program<T> {
  start(parts: ProcessParts): Promise<T>;
  close(running: T, graceMs: number): Promise<void>;
  /** Throws unless the program may exit with this error. */
  onExit(error: Error): void;
}

interface Process<T> {
  readonly scope: Scope;
  running?: T;
  isStopping: boolean;
}

const RESTART_MS = 1000;
/** A graceful shutdown is bounded by the program. This is the supervisor's last resort. */
const KILL_AFTER_MS = 10_000;

export class Instance<T> implements Deployable {
  /** The error with which the last process exited, until a process is stopped on request. */
  lastError: Error | undefined;
  readonly #stores = new MemoryStoreFactory();
  #process: Process<T> | undefined;
  #isWanted = false;
  #incarnations = 0;

  constructor(
    private readonly world: ApplicationsWorld,
    readonly name: string,
    private readonly program: Program<T>,
  ) {}

  get isDown(): boolean {
    return this.#process === undefined;
  }

  get isServing(): boolean {
    return this.running !== undefined;
  }

  /** The program, once it has started and until it is told to stop. */
  get running(): T | undefined {
    return this.#process?.isStopping === false ? this.#process.running : undefined;
  }

  start(): void {
    this.#isWanted = true;
    if (this.#process !== undefined) return;
    const scope = new Scope(this.world.scheduler, `${this.name}#${++this.#incarnations}`);
    const process: Process<T> = { scope, isStopping: false };
    this.#process = process;
    const exit = (error: unknown): void => this.#exit(process, toError(error));
    this.program
      .start({ name: this.name, scope, client: this.#clientOf(scope), stores: this.#storesOf(scope), exit })
      .then((running) => (process.running = running), exit);
  }

  stop(graceMs: number): void {
    this.#isWanted = false;
    this.lastError = undefined;
    const process = this.#process;
    if (process === undefined || process.isStopping) return;
    process.isStopping = true;
    const end = (): void => this.#end(process);
    if (process.running === undefined) return end();
    this.program.close(process.running, graceMs).then(end, (error: unknown) => this.#exit(process, toError(error)));
    this.world.scheduler.after(graceMs + KILL_AFTER_MS, `${this.name} is killed after its grace period`, end);
  }

  crash(): void {
    if (this.#process !== undefined) this.#end(this.#process);
  }

  freeze(ms: number): void {
    this.#process?.scope.suspend(ms);
  }

  #exit(process: Process<T>, error: Error): void {
    if (this.#process !== process) return;
    this.world.trace.note(`  ${this.name} exits: ${messageOf(error)}`);
    this.world.counters.count('instances that exited');
    this.lastError = error;
    this.#end(process);
    this.world.runCheck(() => this.program.onExit(error));
  }

  #end(process: Process<T>): void {
    if (this.#process !== process) return;
    const { network, scheduler } = this.world;
    this.#process = undefined;
    process.scope.end();
    network.died(network.host(this.name), process.scope, 'kill');
    this.#stores.crash(this.world.rng);
    scheduler.after(RESTART_MS, `${this.name} is supervised`, () => this.#isWanted && this.start());
  }

  /** A dead process opens no more stores. */
  #storesOf(scope: Scope): StateStoreFactory {
    return withOverrides<StateStoreFactory>(this.#stores, {
      open: async (...location) => {
        await scope.delay(1, 'opens a store');
        return this.#stores.open(...location);
      },
    });
  }

  #clientOf(scope: Scope): ProcessParts['client'] {
    const { world, name } = this;
    const logger = simulatedLogger(world, name);
    const local = world.network.from(world.network.host(name), scope);
    return {
      bootstrap: world.brokers.map((broker) => `${broker.name}:7700`),
      connector: createConnector({ clientId: name, local, logger, onFault: (fault) => world.fail(fault) }),
      environment: { clock: world.scheduler.clock(), timers: scope, random: world.rng, logger, metrics: noMetrics },
      requestTimeoutMs: 2000,
      defaultApiTimeoutMs: 10_000,
      socketConnectionSetupTimeoutMs: 2000,
    };
  }
}
