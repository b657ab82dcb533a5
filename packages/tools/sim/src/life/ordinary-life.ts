/**
 * Schedules the events of ordinary life, such as deployments and added partitions, beside the nemesis. Events run one
 * at a time, in a random order, and none starts after the faults are healed.
 *
 *   const life = new OrdinaryLife(cluster, 2000, [
 *     { name: 'deployment', run: (life) => deploy(life, workers) },
 *     { name: 'idle weeks', isPossible: () => isReady, run: (life) => passTime(life, 3 * WEEK_MS) },
 *   ]);
 *   await nemesis.healAfter(events, options.events);
 *   await life.finish(events);
 *
 * Each event is counted under its name, for `minCounts`. An event that throws fails the run, so it must handle the
 * errors that faults cause, for example with `life.retry`.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { Events } from '../kernel/scenario-run.js';
import { Scope } from '../kernel/scheduler.js';
import type { Simulation } from '../kernel/simulation.js';

export interface LifeEvent {
  readonly name: string;
  /** By default, an event is always possible. */
  isPossible?(): boolean;
  run(life: OrdinaryLife): Promise<void> | void;
}

const POLL_MS = 100;
const RETRY_MS = 500;

export class OrdinaryLife {
  readonly #scope: Scope;
  #current: LifeEvent | undefined;

  constructor(
    readonly sim: Simulation,
    /** The average time from the end of one event to the start of the next. */
    private readonly everyMs: number,
    private readonly choices: readonly LifeEvent[],
  ) {
    this.#scope = new Scope(sim.scheduler, 'life');
    this.#run().catch((error: unknown) => sim.fail(error));
  }

  get isIdle(): boolean {
    return this.#current === undefined;
  }

  sleep(ms: number): Promise<void> {
    return this.#scope.delay(ms, 'waits');
  }

  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await this.sleep(POLL_MS);
  }

  /** Repeats a call until it no longer fails with a retriable error. */
  async retry<T>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await call();
      } catch (error) {
        if (!(error instanceof BarnabasError && error.retriable)) throw error;
        await this.sleep(RETRY_MS);
      }
    }
  }

  /** Waits for the event in progress. Call it after the faults are healed. */
  finish(events: Events): Promise<void> {
    return events.until(
      'the last event of ordinary life ends',
      () => this.#current === undefined,
      () => this.#current?.name ?? '',
    );
  }

  async #run(): Promise<void> {
    const { sim } = this;
    for (;;) {
      await this.sleep(sim.rng.between(1, 2 * this.everyMs));
      if (sim.isWindingDown) return;
      const possible = this.choices.filter((event) => event.isPossible?.() ?? true);
      if (possible.length === 0) continue;
      const event = sim.rng.pick(possible);
      sim.trace.note(`  life: ${event.name}`);
      sim.counters.count(event.name);
      this.#current = event;
      await event.run(this);
      this.#current = undefined;
    }
  }
}
