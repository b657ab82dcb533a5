/**
 * The two checks of the scenarios that simulate ordinary life.
 *
 *   progress   whatever reports that it is running catches up with its input
 *   output     each output equals a simple computation over the inputs, or the product has reported an error that
 *              names the cause
 *
 * Describe each application, mirror or client as a `Workload`. Once the faults are healed and the inputs have ended,
 * call `await checkWorkloads(events, workloads)`.
 */
import type { Events } from '../kernel/scenario-run.js';
import { Violation } from '../kernel/violation.js';

/** Values by key, for example a count by record key, or a record's value by its partition and offset. */
export type Results = ReadonlyMap<string, string | number>;

export interface Workload {
  readonly name: string;
  /** Describes the work that remains, or returns undefined if there is none. It is called after every event. */
  pending(): string | undefined;
  /** The error that the product currently shows to its user, or undefined if it reports that it is running. */
  reportedError(): string | undefined;
  /** Patterns for the errors that this run has given a cause for, such as a deleted topic. No other is accepted. */
  causes(): readonly RegExp[];
  /** The result of a plain function over the committed inputs. */
  expected(): Results;
  /** The committed output. */
  actual(): Results;
}

const MAX_DIFFERENCES_SHOWN = 5;

export async function checkWorkloads(events: Events, workloads: readonly Workload[]): Promise<void> {
  const isBusy = (workload: Workload): boolean =>
    workload.reportedError() === undefined && workload.pending() !== undefined;
  await events.until(
    'whatever reports that it is running catches up',
    () => !workloads.some(isBusy),
    () =>
      workloads
        .filter(isBusy)
        .map((workload) => `${workload.name}: ${workload.pending()}`)
        .join('; '),
  );
  for (const workload of workloads) checkOutput(workload);
}

export function checkOutput(workload: Workload): void {
  const { name } = workload;
  const error = workload.reportedError();
  if (error !== undefined) {
    if (workload.causes().some((cause) => cause.test(error))) return;
    throw new Violation('output', `${name} reports an error that names no cause of this run`, { error });
  }
  const [expected, actual] = [workload.expected(), workload.actual()];
  const differences = [...new Set([...expected.keys(), ...actual.keys()])]
    .filter((key) => expected.get(key) !== actual.get(key))
    .map((key) => `${key} is ${actual.get(key) ?? 'absent'}, not ${expected.get(key) ?? 'absent'}`);
  if (differences.length === 0) return;
  throw new Violation('output', `${name} has a wrong output and reports no error`, {
    differences: differences.length,
    first: differences.slice(0, MAX_DIFFERENCES_SHOWN).join('; '),
  });
}
