/** How busy the nodes of a run are: their memory budget, and how often a step uses up a turn of the event loop. */
import type { Rng } from '../kernel/rng.js';

const MiB = 1024 * 1024;

export interface LoadPlan {
  /** barnabas.memory.budget.bytes. */
  readonly budgetBytes: number;
  /** The probability that a step of sliced work uses up its turn. */
  readonly longSteps: number;
}

export const NO_LOAD: LoadPlan = { budgetBytes: 1024 * MiB, longSteps: 0 };

export function planLoad(rng: Rng): LoadPlan {
  return { budgetBytes: rng.pick([32, 1024]) * MiB, longSteps: rng.pick([0, 0.1, 0.7]) };
}
