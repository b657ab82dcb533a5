/** State common to the runs of all scenarios: randomness, time, a record of events, and the first failure. */
import { SeededRandom, toError } from '@barnabas/common';
import type { DestructionDecision } from '@barnabas/common';
import { Rng } from './rng.js';
import { Scheduler } from './scheduler.js';
import { Counters } from './counters.js';
import { Trace } from './trace.js';

export class Simulation {
  readonly rng: Rng;
  readonly trace = new Trace();
  readonly counters = new Counters();
  readonly scheduler: Scheduler;
  /** Set once all faults are healed. Clients start no new work, and work in progress must finish. */
  isWindingDown = false;
  /**
   * Whether brokers use a journal for their logs. Without one, each log syncs separately, as it can be configured to.
   */
  readonly hasJournals: boolean;
  /** These check every decision of the rule for destroying data, and get the name of the node that made it. */
  readonly destructionChecks: ((decision: DestructionDecision, node: string) => void)[] = [];
  /** Errors that a simulated application throws on purpose, and that the client logs. */
  readonly applicationErrors = new WeakSet<Error>();
  #failure: Error | undefined;

  constructor(seed: number) {
    this.hasJournals = seed % 3 !== 0;
    this.rng = new Rng(new SeededRandom(seed));
    this.scheduler = new Scheduler(this.rng, this.trace);
  }

  get failure(): Error | undefined {
    return this.#failure;
  }

  /** Ends the run with an error from the code under test or from a check. Only the first is kept. */
  fail(error: unknown): void {
    this.#failure ??= toError(error);
  }

  /** Runs a check without letting its error reach the code under test, which would handle it as its own. */
  runCheck(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.fail(error);
    }
  }
}
