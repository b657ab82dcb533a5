/** Runs one seed of a scenario, event by event, until the scenario finishes or a check fails. */
import { toError } from '@barnabas/common';
import type { RunFailure, RunOptions, RunReport } from './report.js';
import type { Simulation } from './simulation.js';
import { UnhandledRejections } from './unhandled-rejections.js';
import { Violation } from './violation.js';

/** Once all faults are healed, all work in progress must finish within this much virtual time. */
const HEALING_MS = 60_000;
const HEALING_EVENTS = 50_000;

/** One run of a scenario. */
export interface ScenarioRun {
  readonly sim: Simulation;
  /** How many times more events than a small cluster the run needs for the same virtual time. Default: 1. */
  readonly eventScale?: number;
  /** Drives the whole run. Events occur only while it waits for them. */
  act(events: Events): Promise<void>;
  /** Runs all checks. Called after every event. */
  check(): void;
}

export class Events {
  constructor(
    private readonly scenarioRun: ScenarioRun,
    private readonly unhandled: UnhandledRejections,
  ) {}

  /** Runs events until `count` have occurred in total. */
  async upTo(count: number): Promise<void> {
    while (this.scenarioRun.sim.scheduler.events < count) await this.#runOneEvent();
  }

  /** Runs events until the condition holds, which must be soon. `describePending` names the parts that still wait. */
  async until(what: string, condition: () => boolean, describePending: () => string): Promise<void> {
    const { scheduler } = this.scenarioRun.sim;
    const deadlineMs = scheduler.elapsedMs + HEALING_MS;
    const last = scheduler.events + HEALING_EVENTS * (this.scenarioRun.eventScale ?? 1);
    while (!condition()) {
      if (scheduler.elapsedMs > deadlineMs || scheduler.events > last) {
        throw new Violation('progress', `not true within ${HEALING_MS} ms after all faults were healed: ${what}`, {
          waiting: describePending(),
        });
      }
      await this.#runOneEvent();
    }
  }

  /** Runs events until the work has ended or is abandoned. Returns the error with which the work failed. */
  async of(what: string, work: Promise<void>, isAbandoned: () => boolean): Promise<Error | undefined> {
    let isFinished = false;
    let failure: Error | undefined;
    work
      .catch((error: unknown) => (failure = toError(error)))
      .finally(() => (isFinished = true))
      .catch(() => {});
    await this.until(
      what,
      () => isFinished || isAbandoned(),
      () => what,
    );
    return failure;
  }

  async #runOneEvent(): Promise<void> {
    const { sim } = this.scenarioRun;
    await sim.scheduler.next();
    sim.runCheck(() => this.scenarioRun.check());
    const failure = sim.failure ?? this.unhandled.first;
    if (failure !== undefined) throw failure;
  }
}

export async function run(scenario: string, options: RunOptions, make: () => ScenarioRun): Promise<RunReport> {
  const unhandled = new UnhandledRejections();
  const scenarioRun = make();
  const { scheduler, trace, counters } = scenarioRun.sim;
  let failure: RunFailure | undefined;
  try {
    await scenarioRun.act(new Events(scenarioRun, unhandled));
  } catch (error) {
    failure = failureOf(error, trace.last());
  } finally {
    unhandled.stop();
  }
  return {
    scenario,
    seed: options.seed,
    bug: options.bug,
    events: scheduler.events,
    virtualMs: scheduler.elapsedMs,
    hash: trace.digest(),
    counts: counters.counts(),
    failure,
  };
}

function failureOf(error: unknown, trace: readonly string[]): RunFailure {
  const existing = toError(error);
  const check = existing instanceof Violation ? existing.check : 'fault';
  return { check, message: existing.message, stack: existing.stack ?? '', trace };
}
