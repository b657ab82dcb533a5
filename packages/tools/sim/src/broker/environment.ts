/** The environment of a broker process: time, disk, controller, and the run that records its failures. */
import type { SimulatedDisk } from '../disk/simulated-disk.js';
import type { Rng } from '../kernel/rng.js';
import type { Scheduler } from '../kernel/scheduler.js';
import type { Counters } from '../kernel/counters.js';
import type { Trace } from '../kernel/trace.js';
import type { FakeController } from './fake-controller.js';
import type { BrokerPlan } from './plan.js';

export interface BrokerEnvironment {
  readonly rng: Rng;
  readonly trace: Trace;
  readonly counters: Counters;
  readonly scheduler: Scheduler;
  readonly plan: BrokerPlan;
  readonly disk: SimulatedDisk;
  readonly metadataController: FakeController;
  /** How far the broker's clock is ahead of true time. */
  readonly skewMs: number;
  /** Ends the run. */
  fail(error: unknown): void;
  /** Ends the run if the check throws; the code under test does not see the error. */
  runCheck(check: () => void): void;
}
