/** What the scenario needs from each kind of application. */
import type { Results, Workload } from '../life/checks.js';
import type { LifeEvent, OrdinaryLife } from '../life/ordinary-life.js';
import type { Instance } from './instance.js';

export interface Application extends Workload {
  readonly instances: readonly Instance<unknown>[];
  /** The topics to which an operator may add partitions. */
  readonly growable: readonly string[];
  /** An input topic that an operator may delete and recreate once the application has caught up. */
  readonly replaceable?: string;
  /** The topics that hold its state, and that an operator may alter by mistake. */
  stateTopics(): readonly string[];
  /** Further events of its life. */
  readonly events: readonly LifeEvent[];
  /** Creates its topics and starts it. */
  install(life: OrdinaryLife): Promise<void>;
  /** Gives it a little input, or with `isLast` input in every partition. Resolves when that is stored or has failed. */
  feed(isLast: boolean): Promise<void>;
}

/** Describes a key whose count has not reached the expected one yet. */
export function firstShortfall(expected: Results, actual: Results): string | undefined {
  for (const [key, count] of expected) {
    const reached = actual.get(key) ?? 0;
    if (reached < count) return `${key} is at ${reached} of ${count}`;
  }
  return undefined;
}
