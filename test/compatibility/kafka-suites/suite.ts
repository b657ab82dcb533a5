/** What a test suite of a Kafka client is here, and how its outcome is judged. */
import type { ClusterOptions } from '../kafka-programs/cluster.js';

/** One test, as its runner tells of it. */
export interface Outcome {
  readonly test: string;
  readonly result: 'passed' | 'failed' | 'skipped';
  /** Why it has failed or was left out. */
  readonly message: string;
}

/** Tests that fail, and the reason, which a user of Kafka can accept. */
export interface Difference {
  /** Names, or what they begin with where the last character is `*`. */
  readonly tests: readonly string[];
  readonly reason: string;
  /** Failures that say something else are no known ones. */
  readonly message?: RegExp;
  /** They pass most of the time. */
  readonly isRare?: boolean;
}

export interface RunOptions {
  /** bootstrap.servers: all brokers. */
  readonly kafka: string;
  /** The address that each broker advertises, if the suite has set any. */
  readonly advertised: readonly string[];
  /** The URL of a registry of schemas. */
  readonly schemas: string;
  /** Of the run: for logs. */
  readonly directory: string;
  /** Only tests with this in their names, in the words of the suite's runner. */
  readonly only: string | undefined;
}

export interface Suite {
  /** Names a checkout that it needs. Without one it is left out, unless it is asked for. */
  readonly variable?: string;
  /** Fetches and builds it, once. Blocks, so it comes before the cluster. Throws where something is missing. */
  readonly install: () => void;
  readonly run: (options: RunOptions) => Promise<readonly Outcome[]>;
  /** Where its tests expect the brokers, to which it leads them itself. */
  readonly advertised?: readonly string[];
  /** Overrides the default cluster: three brokers with IDs from 0. */
  readonly layout?: () => Promise<Omit<ClusterOptions, 'config'>>;
  /** Of the cluster, as the suite sets up its own. */
  readonly config?: Readonly<Record<string, unknown>>;
  readonly differences: readonly Difference[];
}

export interface Verdict {
  /** Failures for which there is no reason. */
  readonly problems: readonly Outcome[];
  readonly known: readonly { readonly outcome: Outcome; readonly reason: string }[];
  /** In the list, but they pass: the list is to be cut. */
  readonly mended: readonly string[];
}

export function judge(outcomes: readonly Outcome[], differences: readonly Difference[]): Verdict {
  const problems: Outcome[] = [];
  const known: { readonly outcome: Outcome; readonly reason: string }[] = [];
  const mended: string[] = [];
  for (const outcome of outcomes) {
    const own = differences.filter(({ tests }) => tests.some((name) => isMeant(name, outcome.test)));
    if (outcome.result === 'failed') {
      const difference = own.find(({ message }) => message?.test(outcome.message) !== false);
      if (difference === undefined) problems.push(outcome);
      else known.push({ outcome, reason: difference.reason });
    } else if (outcome.result === 'passed' && own.some(({ isRare }) => isRare !== true)) mended.push(outcome.test);
  }
  return { problems, known, mended };
}

const isMeant = (name: string, test: string): boolean =>
  name.endsWith('*') ? test.startsWith(name.slice(0, -1)) : test === name;
