/**
 * A machine that runs one role. Its disk and host name persist across process restarts. It does only the work of a
 * composition root: serve, start, watch `failed`, and stop.
 */
import { DiskMonitor, MemoryBudget, messageOf, noMetrics } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import type { Connector, Environment, Role, ServerEnvironment } from '@barnabas/rpc';
import { MemoryStoreFactory } from '@barnabas/store';
import { isTransient } from '../../disk/disk-errors.js';
import { MountedFactory } from '../../disk/mounted-factory.js';
import { SimulatedDisk } from '../../disk/simulated-disk.js';
import { Scope } from '../../kernel/scheduler.js';
import type { ClusterEnvironment } from '../environment.js';
import type { Host } from '../network/host.js';
import { SimulatedSlicer, SimulatedWorkers, turnsOf } from './event-loop.js';
import { MachineClock } from './machine-clock.js';
import { simulatedLogger } from './simulated-logger.js';

/** The dependencies of one process of a role. */
export interface ProcessDependencies {
  readonly environment: ServerEnvironment;
  readonly connector: Connector;
  readonly files: MountedFactory;
}

export interface NodeProcess {
  readonly scope: Scope;
  readonly role: Role;
  readonly memory: MemoryBudget;
  isServing: boolean;
  isStopping: boolean;
}

const PORTS = { controller: 7800, broker: 7700, gateway: 7600 };

/** Error texts of a role that exits because of its environment, not because of a bug. */
const EXPECTED_EXIT_ERRORS = [
  'simulated disk',
  'simulated connection',
  'the store at',
  'was stopped',
  'registration.timeout',
];

/** A full disk or a lack of file descriptors takes a broker's partitions offline, but the broker must keep running. */
function mustKeepRunning(kind: string, { isServing }: NodeProcess, text: string): boolean {
  return kind === 'broker' && isServing && isTransient(text);
}

export abstract class RoleNode {
  readonly disk: SimulatedDisk;
  readonly host: Host;
  readonly clock: MachineClock;
  /** The machine is gone, or does not exist yet, so it cannot be started. */
  isAbsent = false;
  #process: NodeProcess | undefined;
  #incarnationCount = 0;
  #relieveMemory: (() => void) | undefined;

  constructor(
    readonly kind: keyof typeof PORTS,
    readonly id: number,
    protected readonly env: ClusterEnvironment,
  ) {
    this.disk = new SimulatedDisk(env.scheduler, env.rng, env.plan.latency);
    // Eviction loses acknowledged records that were never synced, which the checks excuse only after a power loss.
    this.disk.evictsPages = env.plan.topics.every(({ isRelaxed }) => !isRelaxed);
    this.host = env.network.host(this.name);
    const { maxDrift } = env.plan;
    this.clock = new MachineClock(env.scheduler, 1 + maxDrift * (2 * env.rng.float() - 1));
  }

  get name(): string {
    return `${this.env.namePrefix ?? ''}${this.kind}-${this.id}`;
  }

  /** The node's value of barnabas.machine. */
  protected get machineConfig(): { readonly 'barnabas.machine'?: string } {
    const { machines, areMachinesNamed } = this.env.plan;
    const machine = machines?.[this.name];
    return machine === undefined ? {} : { 'barnabas.machine': areMachinesNamed === true ? machine : this.name };
  }

  get isDown(): boolean {
    return this.#process === undefined;
  }

  get process(): NodeProcess | undefined {
    return this.#process;
  }

  get isServing(): boolean {
    return this.#process?.isServing === true && !this.#process.isStopping;
  }

  start(): void {
    if (this.#process !== undefined || this.isAbsent) return;
    const { network } = this.env;
    this.#incarnationCount += 1;
    const scope = new Scope(this.env.scheduler, `${this.name}#${this.#incarnationCount}`);
    const dependencies = this.#dependenciesOf(scope);
    const { memory } = dependencies.environment;
    const role = this.make(dependencies);
    const process: NodeProcess = { scope, role, memory, isServing: false, isStopping: false };
    this.#process = process;
    const port = PORTS[this.kind];
    network.listen(this.host, scope, role.services, simulatedLogger(this.env, this.name), memory);
    role.failed.catch((error: unknown) => this.#onEnded(process, error));
    role.start({ host: this.name, port }).then(
      () => {
        process.isServing = true;
        this.env.trace.note(`  ${this.name} serves`);
      },
      (error: unknown) => this.#onEnded(process, error),
    );
  }

  /** Suspends the process, as SIGSTOP does. */
  freeze(ms: number): void {
    this.#process?.scope.suspend(ms);
  }

  /** Other clients hold requests that take this fraction of the memory budget, for a while. */
  fillMemory(fraction: number, ms: number): void {
    this.relieveMemory();
    if (this.#process === undefined) return;
    const { memory, scope } = this.#process;
    const account = memory.account({ protocol: 'http', address: 'others', principal: '', clientId: '' });
    account.charge('requests', Math.floor(memory.limitBytes * fraction));
    account.close();
    const timer = scope.after(ms, () => this.relieveMemory(), 'other clients finish');
    this.#relieveMemory = () => {
      timer.cancel();
      scope.whenRunning(() => account.release('requests', account.bytes));
    };
  }

  /** Ends `fillMemory` now. */
  relieveMemory(): void {
    this.#relieveMemory?.();
    this.#relieveMemory = undefined;
  }

  /** Shuts down gracefully, and kills the process if that takes too long. */
  stop(graceMs: number): void {
    const process = this.#process;
    if (process === undefined || process.isStopping) return;
    process.isStopping = true;
    const end = (): void => {
      if (this.#process === process) this.kill();
    };
    process.role.stop(graceMs).then(end, (error: unknown) => this.env.fail(error));
    this.env.scheduler.after(graceMs * 2 + 5_000, `${this.name} is killed after its grace period`, end);
  }

  kill(): void {
    if (this.#process === undefined) return;
    this.#die(this.#process, 'kill');
    this.disk.loseProcess().catch((error: unknown) => this.env.fail(error));
  }

  losePower(holes: boolean): void {
    if (this.#process !== undefined) this.#die(this.#process, 'power');
    else {
      this.host.isOff = true;
      this.env.onNodeDown(this.name, true);
    }
    this.disk.losePower(holes);
  }

  /** Copies everything that the machine stores. The result restores the copy. */
  snapshotDisk(): () => void {
    const copy = this.disk.files.snapshot();
    return () => this.disk.files.restore(copy);
  }

  wipeDisk(): void {
    this.disk.files.restore(new MemoryStoreFactory());
  }

  /** The dependencies of a command that runs on this machine. */
  commandDependencies(scope: Scope): ProcessDependencies {
    this.host.isOff = false;
    return this.#dependenciesOf(scope);
  }

  protected abstract make(parts: ProcessDependencies): Role;
  /** Called when the process has ended. */
  protected abstract forget(): void;

  #dependenciesOf(scope: Scope): ProcessDependencies {
    const { env, host } = this;
    const logger = simulatedLogger(env, this.name);
    const { clock } = this;
    const { budgetBytes, longSteps, hasTurns } = env.plan.load;
    const ownTimers = { ...clock.timers(scope), ...(hasTurns && { afterIo: turnsOf(env, scope, 0) }) };
    const memory = new MemoryBudget(budgetBytes, ownTimers);
    env.bug.memory?.(memory, env);
    const slicer = new SimulatedSlicer(env, scope, longSteps);
    const timers = { ...ownTimers, slicer, workers: new SimulatedWorkers(env, scope, memory) };
    return {
      environment: {
        clock,
        timers: { ...timers, ...env.bug.timers?.(timers, clock) },
        memory,
        random: env.rng,
        logger,
        metrics: noMetrics,
        probe: env.probe?.bind(env),
        disks: this.#monitorDisk(scope, { timers, logger }),
      },
      connector: createConnector({
        clientId: this.name,
        local: env.network.from(host, scope),
        logger,
        onFault: (fault) => env.fail(fault),
      }),
      files: new MountedFactory(this.disk, scope),
    };
  }

  /** The monitor sees only its probes, as on an idle node, where it notices a hang latest. */
  #monitorDisk(scope: Scope, environment: Pick<Environment, 'timers' | 'logger'>): DiskMonitor[] | undefined {
    const { diskTimeoutMs: timeoutMs, brokerConfig, controllerConfig } = this.env.plan;
    if (timeoutMs === undefined || this.kind === 'gateway') return undefined;
    const directory = this.kind === 'broker' ? brokerConfig['log.dir'] : controllerConfig['metadata.log.dir'];
    const probe = (): Promise<void> => scope.delay(this.disk.syncMs(), 'disk probe');
    const monitor = new DiskMonitor({ ...environment, role: this.kind, directory, timeoutMs, probe });
    monitor.watch((hasChanged) => {
      if (hasChanged && monitor.isHung) this.env.counters.count('disks that hung');
    });
    monitor.start();
    return [monitor];
  }

  #onEnded(process: NodeProcess, error: unknown): void {
    if (this.#process !== process || process.isStopping) return;
    const text = messageOf(error);
    this.env.trace.note(`  ${this.name} ended: ${text}`);
    const isExpected =
      EXPECTED_EXIT_ERRORS.some((fragment) => text.includes(fragment)) && !mustKeepRunning(this.kind, process, text);
    const isRetriable = error instanceof BarnabasError && error.retriable && error.action !== 'retry-briefly';
    if (this.env.onExit?.(this.name, error) !== true && !isExpected && !isRetriable) this.env.fail(error);
    this.env.counters.count(`${this.kind}s that exited`);
    this.kill();
  }

  #die(process: NodeProcess, death: 'kill' | 'power'): void {
    process.scope.end();
    this.env.network.died(this.host, process.scope, death);
    this.#process = undefined;
    this.forget();
    this.env.onNodeDown(this.name, death === 'power');
  }
}
