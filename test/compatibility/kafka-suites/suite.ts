/** The interface of a Kafka client's test suite, and the evaluation of its results. */
import type { ClusterOptions } from '../kafka-programs/cluster.js';

/** The result of one test, as its runner reports it. */
export interface Outcome {
  readonly test: string;
  readonly result: 'passed' | 'failed' | 'skipped';
  /** Why it failed or was skipped. */
  readonly message: string;
}

/** Known failures, with a reason that is acceptable to a Kafka user. */
export interface Difference {
  /** Test names. A trailing `*` matches any suffix. */
  readonly tests: readonly string[];
  readonly reason: string;
  /** A failure with a different message does not count as known. */
  readonly message?: RegExp;
  /** The tests are flaky, and usually pass. */
  readonly isRare?: boolean;
}

export interface RunOptions {
  /** bootstrap.servers: all brokers. */
  readonly kafka: string;
  /** The address that each broker advertises, if the suite has set any. */
  readonly advertised: readonly string[];
  /** The URL of a schema registry. */
  readonly schemas: string;
  /** The run's directory, for logs. */
  readonly directory: string;
  /** A test name filter, in the syntax of the suite's runner. */
  readonly only: string | undefined;
}

export interface Suite {
  /** The variable that names a required checkout. If it is unset, the suite is skipped unless requested. */
  readonly variable?: string;
  /** Downloads and builds the suite once. Blocks, so it runs before the cluster starts. Throws if a tool is missing. */
  readonly install: () => void;
  readonly run: (options: RunOptions) => Promise<readonly Outcome[]>;
  /** The broker addresses that the tests expect. The suite redirects them itself. */
  readonly advertised?: readonly string[];
  /** Overrides the default cluster: three brokers with IDs from 0. */
  readonly layout?: () => Promise<Omit<ClusterOptions, 'config'>>;
  /** Cluster configuration that matches the suite's own setup. */
  readonly config?: Readonly<Record<string, unknown>>;
  readonly differences: readonly Difference[];
}

export interface Evaluation {
  /** Failures that are not listed as known. */
  readonly problems: readonly Outcome[];
  readonly known: readonly { readonly outcome: Outcome; readonly reason: string }[];
  /** Listed as known failures but passing, so they should be removed from the list. */
  readonly nowPassing: readonly string[];
}

export function evaluate(outcomes: readonly Outcome[], differences: readonly Difference[]): Evaluation {
  const problems: Outcome[] = [];
  const known: { readonly outcome: Outcome; readonly reason: string }[] = [];
  const nowPassing: string[] = [];
  for (const outcome of outcomes) {
    const own = differences.filter(({ tests }) => tests.some((name) => matches(name, outcome.test)));
    if (outcome.result === 'failed') {
      const difference = own.find(({ message }) => message?.test(outcome.message) !== false);
      if (difference === undefined) problems.push(outcome);
      else known.push({ outcome, reason: difference.reason });
    } else if (outcome.result === 'passed' && own.some(({ isRare }) => isRare !== true)) nowPassing.push(outcome.test);
  }
  return { problems, known, nowPassing };
}

const matches = (name: string, test: string): boolean =>
  name.endsWith('*') ? test.startsWith(name.slice(0, -1)) : test === name;
