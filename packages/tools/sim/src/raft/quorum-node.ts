/** A quorum node, whose disk persists across process restarts. */
import { silentLogger } from '@barnabas/common';
import { startRaft } from '@barnabas/raft';
import type { RaftNode, RaftOptions } from '@barnabas/raft';
import { MountedFactory } from '../disk/mounted-factory.js';
import { SimulatedDisk } from '../disk/simulated-disk.js';
import { Scope } from '../kernel/scheduler.js';
import { SkewedTime } from '../kernel/skewed-time.js';
import type { Simulation } from '../kernel/simulation.js';
import { RegisterStateMachine } from './register-state-machine.js';
import type { StateMachineListener } from './register-state-machine.js';
import type { Network } from './network.js';
import type { QuorumPlan } from './plan.js';
import type { QuorumBug } from './injected-bugs/injected-bug.js';

export interface QuorumNodeOptions {
  readonly id: number;
  readonly sim: Simulation;
  readonly plan: QuorumPlan;
  readonly network: Network;
  readonly bug: QuorumBug;
  readonly listener: StateMachineListener;
}

const endpointOf = (id: number): string => `node-${id}:7800`;
const membersUpTo = (last: number) =>
  Array.from({ length: last }, (_, index) => ({ id: index + 1, endpoint: endpointOf(index + 1) }));

/** One process of the node. */
export interface NodeProcess {
  readonly scope: Scope;
  readonly registers: RegisterStateMachine;
  /** Undefined while it reads its disk. */
  raft: RaftNode | undefined;
}

export class QuorumNode {
  readonly id: number;
  #disk: SimulatedDisk;
  #process: NodeProcess | undefined;
  #incarnationCount = 0;
  #hasLostDisk = false;

  constructor(private readonly options: QuorumNodeOptions) {
    const { id, sim, plan } = options;
    this.id = id;
    this.#disk = new SimulatedDisk(sim.scheduler, sim.rng, plan.latency);
  }

  get disk(): SimulatedDisk {
    return this.#disk;
  }

  get isDown(): boolean {
    return this.#process === undefined;
  }

  /** Undefined while it is down. */
  get process(): NodeProcess | undefined {
    return this.#process;
  }

  /** The number of entries that its state machine has applied. */
  get applied(): number {
    return this.#process?.registers.length ?? 0;
  }

  start(): void {
    if (this.#process !== undefined) return;
    this.#incarnationCount += 1;
    const { scheduler } = this.options.sim;
    const scope = new Scope(scheduler, `node ${this.id}#${this.#incarnationCount}`);
    const process: NodeProcess = { scope, registers: new RegisterStateMachine(this.options.listener), raft: undefined };
    this.#process = process;
    this.#startRaft(process).catch((error: unknown) => this.#onEnded(process, error));
  }

  /** Suspends the process, as SIGSTOP does. */
  freeze(ms: number): void {
    this.#process?.scope.suspend(ms);
  }

  kill(): void {
    const process = this.#process;
    if (process === undefined) return;
    this.#die(process);
    this.disk.loseProcess().catch((error: unknown) => this.options.sim.fail(error));
  }

  losePower(holes: boolean): void {
    if (this.#process !== undefined) this.#die(this.#process);
    this.disk.losePower(holes);
  }

  /** Replaces the machine with one that has an empty disk and the same configuration. */
  loseDisk(): void {
    const { sim, plan } = this.options;
    this.losePower(false);
    this.#hasLostDisk = true;
    this.#disk = new SimulatedDisk(sim.scheduler, sim.rng, plan.latency);
  }

  async #startRaft(process: NodeProcess): Promise<void> {
    const { id, sim, plan, network, bug } = this.options;
    const files = new MountedFactory(this.disk, process.scope);
    const store = await files.open('metadata');
    const time = new SkewedTime(sim.scheduler, process.scope, plan.clockRates[id - 1] ?? 1);
    const founders = membersUpTo(plan.voters);
    const options: RaftOptions = {
      nodeId: id,
      clusterId: 'simulated',
      endpoint: endpointOf(id),
      // Raft alone cannot keep a sole initial voter from founding again. The controller role does (first-start.ts).
      ...(id <= plan.voters && (plan.voters > 1 || !this.#hasLostDisk)
        ? { initialVoters: bug.initialVoters?.(founders) ?? founders }
        : {}),
      bootstrapServers: membersUpTo(plan.nodes).map(({ endpoint }) => endpoint),
      store: bug.store?.(store, sim) ?? store,
      transport: network.transport(id, process.scope),
      clock: time,
      timers: time,
      random: sim.rng,
      logger: silentLogger,
      stateMachine: bug.stateMachine?.(process.registers, sim) ?? process.registers,
      config: plan.config,
    };
    const rules = bug.rules?.();
    const raft = await startRaft(options, rules === undefined ? {} : { rules });
    raft.failed.catch((error: unknown) => this.#onEnded(process, error));
    process.raft = bug.node?.(raft, sim) ?? raft;
  }

  /** A disk failure ends the process. Any other error is a bug in the code under test. */
  #onEnded(process: NodeProcess, error: unknown): void {
    const { sim } = this.options;
    sim.trace.note(`  node ${this.id} ended: ${String(error)}`);
    if (!String(error).includes('simulated disk')) sim.fail(error);
    sim.counters.count('exits after a disk failure');
    if (this.#process === process) this.kill();
  }

  #die(process: NodeProcess): void {
    process.scope.end();
    this.#process = undefined;
  }
}
