/** The result of running one seed. */
export interface RunReport {
  readonly scenario: string;
  readonly seed: number;
  /** The name of the injected bug, if any. */
  readonly bug: string | undefined;
  readonly events: number;
  readonly virtualMs: number;
  /** A hash of the whole trace, which is always the same for a given seed. */
  readonly hash: string;
  readonly counts: Readonly<Record<string, number>>;
  readonly failure: RunFailure | undefined;
}

export interface RunFailure {
  /** The check that failed, or 'fault' for an error thrown by the system under test. */
  readonly check: string;
  readonly message: string;
  readonly stack: string;
  /** The last events, oldest first. */
  readonly trace: readonly string[];
}

export interface RunOptions {
  readonly seed: number;
  /** The number of events before all faults are healed. */
  readonly events: number;
  readonly bug?: string;
  /** Runs the directed scenario of this injected bug. By default, that of `bug` if it has one. */
  readonly directed?: string;
}

export interface Scenario {
  readonly name: string;
  /** The default number of events before all faults are healed. */
  readonly events: number;
  readonly bugs: readonly {
    readonly name: string;
    readonly description: string;
    readonly caughtBy: readonly string[];
  }[];
  /** The injected bugs that are run in a directed scenario, a fixed sequence of steps, instead of under random faults. */
  readonly directed?: readonly string[];
  /** The scenario is so slow that it runs only if it is named. */
  readonly isSlow?: boolean;
  /** The minimum counts of events across forty runs. Runs in which nothing happens prove nothing. */
  readonly minCounts: Readonly<Record<string, number>>;
  run(options: RunOptions): Promise<RunReport>;
}
