/** The environment of a broker process: time, disk, controller, and the run that records its failures. */
import type { SimulatedDisk } from '../disk/simulated-disk.js';
import type { Dice } from '../kernel/dice.js';
import type { Scheduler } from '../kernel/scheduler.js';
import type { Tally } from '../kernel/tally.js';
import type { Trace } from '../kernel/trace.js';
import type { Authority } from './authority.js';
import type { BrokerPlan } from './plan.js';

export interface Surroundings {
  readonly dice: Dice;
  readonly trace: Trace;
  readonly tally: Tally;
  readonly scheduler: Scheduler;
  readonly plan: BrokerPlan;
  readonly disk: SimulatedDisk;
  readonly authority: Authority;
  /** How far the broker's clock is ahead of true time. */
  readonly skewMs: number;
  /** Ends the run. */
  fail(error: unknown): void;
  /** Ends the run if the check throws; the code under test does not see the error. */
  judge(check: () => void): void;
}
