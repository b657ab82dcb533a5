/**
 * The time slicer and the worker thread of a simulated process. Work takes no virtual time, so the seed decides when a
 * turn has used up its time, and how long a task takes.
 */
import { ConcurrencyLimit, TimeSlicer } from '@barnabas/common';
import type { MemoryBudget, Steps, Workers, WorkerTask } from '@barnabas/common';
import type { Scope } from '../../kernel/scheduler.js';
import type { Simulation } from '../../kernel/simulation.js';

type Chances = Pick<Simulation, 'rng' | 'counters'>;

/** Longer than a slice, so that a turn that sees it pass is over. */
const LONG_STEP_MS = 20;
const EARLIER_JOB_CHANCE = 0.4;
const MAX_TASK_MS = 300;
const TASK_FAILURE_CHANCE = 0.1;

/** Runs callbacks in order, each in its own event, as `setImmediate` does. */
export function turnsOf({ rng }: Chances, scope: Scope, maxDelayMs: number): (callback: () => void) => void {
  const callbacks: (() => void)[] = [];
  const schedule = (): void => void scope.after(rng.between(0, maxDelayMs), runFirst, 'turn');
  const runFirst = (): void => {
    callbacks[0]?.();
    callbacks.shift();
    if (callbacks.length > 0) schedule();
  };
  return (callback) => {
    if (callbacks.push(callback) === 1) schedule();
  };
}

function* longJob(): Steps {
  yield;
  yield;
}

export class SimulatedSlicer extends TimeSlicer {
  constructor(
    private readonly sim: Chances,
    scope: Scope,
    /** The probability that a step uses up its turn. */
    private readonly longSteps: number,
  ) {
    let nowMs = 0;
    super(() => (nowMs += sim.rng.chance(longSteps) ? LONG_STEP_MS : 0), turnsOf(sim, scope, LONG_STEP_MS));
  }

  /** The inherited one would cost an event for every turn in which it is called. */
  override get isOver(): boolean {
    return this.longSteps > 0 && this.sim.rng.chance(this.longSteps);
  }

  /** Large requests are too costly to be frequent, so some jobs wait for an imagined large one of their owner. */
  override run<Result>(steps: Steps<Result>, owner?: object): Result | Promise<Result> {
    if (owner !== undefined && this.isOver && this.sim.rng.chance(EARLIER_JOB_CHANCE)) void super.run(longJob(), owner);
    const result = super.run(steps, owner);
    if (result instanceof Promise) this.sim.counters.count('jobs suspended');
    return result;
  }
}

/** Runs one task at a time on copies of its data, and charges it to the budget. Some tasks fail for lack of memory. */
export class SimulatedWorkers implements Workers {
  readonly #thread = new ConcurrencyLimit(1);

  constructor(
    private readonly sim: Chances,
    private readonly scope: Scope,
    private readonly memory: MemoryBudget,
  ) {}

  run<Input, Result>({ work, input, bytes = 0, beforeStart, memoryError }: WorkerTask<Input, Result>): Promise<Result> {
    const { rng, counters } = this.sim;
    return this.#thread.run(async () => {
      beforeStart?.();
      const copy = structuredClone(input);
      const holder = this.memory.holder('worker');
      holder.charge(bytes);
      await this.scope.delay(rng.between(1, MAX_TASK_MS), 'worker task');
      holder.close();
      counters.count('worker tasks');
      if (rng.chance(TASK_FAILURE_CHANCE)) throw memoryError('The simulated worker thread has too little memory');
      return structuredClone(work(copy));
    });
  }
}
