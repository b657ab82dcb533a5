/**
 * The error for a call about several items of which some failed. The whole call rejects, so that partial success is not
 * mistaken for full success, and the error carries the result of each item.
 */
import { BarnabasError, errorFromProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';

/** The error of a call for several items of which some failed. `results` has the outcome of each. */
export class PartialFailureError<T> extends BarnabasError {
  /** The result or error for each item, in request order. */
  readonly results: readonly (T | BarnabasError)[];

  /** Creates the error from the first failure and the outcomes of all items. */
  constructor(first: BarnabasError, results: readonly (T | BarnabasError)[]) {
    const failures = results.filter((result) => result instanceof BarnabasError);
    super(first.errorName, `${failures.length} of ${results.length} failed. ${textOf(failures)}`, first.facts);
    this.results = results;
  }
}

/** Maximum number of distinct errors in the message. `results` has all of them. */
const MAX_MESSAGES = 5;

/** Deduplicates errors: when a broker is down, a thousand partitions may fail for the same reason. */
function textOf(failures: readonly BarnabasError[]): string {
  const times = new Map<string, number>();
  for (const { errorName, message } of failures) {
    const text = `${errorName}: ${message}`;
    times.set(text, (times.get(text) ?? 0) + 1);
  }
  const texts = [...times].map(([text, n]) => (n === 1 ? text : `${text} (${n} times)`));
  const rest = texts.length - MAX_MESSAGES;
  return texts.slice(0, MAX_MESSAGES).join('; ') + (rest > 0 ? `; and ${rest} more` : '');
}

/** Returns the results if all succeeded. If there is only one item, its error is thrown unwrapped. */
export function allOf<T>(results: readonly (T | BarnabasError)[]): readonly T[] {
  const first = results.find((result) => result instanceof BarnabasError);
  if (first === undefined) return results as readonly T[];
  throw results.length === 1 ? first : new PartialFailureError(first, results);
}

/** Maps wire results, and throws like `allOf` if any of them is an error. */
export function mapResults<R extends { readonly error?: v1.Error | undefined }, T>(
  results: readonly R[],
  map: (result: R) => T,
): readonly T[] {
  return allOf(results.map((result) => (result.error === undefined ? map(result) : errorFromProto(result.error))));
}
