/**
 * Invariant checks, which stay enabled in production. A violated invariant is a bug, not an error that a client can act
 * on. A role that throws an InvariantError resigns, logs the error and exits the process with a non-zero status.
 */

/** Details that explain a failure. Every value must be serializable as JSON. */
export type Facts = Readonly<Record<string, string | number | boolean | null | undefined>>;

export class InvariantError extends Error {
  override readonly name = 'InvariantError';
  constructor(
    message: string,
    readonly facts: Facts = {},
  ) {
    super(Object.keys(facts).length === 0 ? message : `${message} ${JSON.stringify(facts)}`);
  }
}

/** Throws an InvariantError if `condition` is false. `message` states the invariant. */
export function assert(condition: boolean, message: string, facts?: Facts): asserts condition {
  if (!condition) throw new InvariantError(message, facts);
}

/** Asserts that the value is not null or undefined and returns it. For map lookups whose key is known to exist. */
export function present<T>(value: T | undefined | null, what: string, facts?: Facts): T {
  if (value === undefined || value === null) throw new InvariantError(`${what} must be present`, facts);
  return value;
}

/** Marks the branch that an exhaustive switch cannot reach. */
export function unreachable(value: never): never {
  throw new InvariantError('unreachable', { value: String(value) });
}

/** Runs `work` without capturing stack traces, which are most of the cost of an error. */
export function withoutStackTraces<Result>(work: () => Result): Result {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    return work();
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}
