import type { Load } from '../load.js';
import type { Namespace } from '../namespace.js';
import type { Release } from '../release.js';

/** Shell commands, to which the name of a Kubernetes node is appended. */
export type NodeCommands = Readonly<Record<'stop' | 'start' | 'cut' | 'reconnect', string | undefined>>;

export interface Context {
  readonly namespace: Namespace;
  readonly release: Release;
  readonly load: Load;
  readonly rolls: number;
  readonly sessionTimeoutMs: number;
  readonly nodeCommands: NodeCommands;
  /** Fails the run, but lets it continue. */
  readonly onProblem: (problem: string) => void;
}

/** A scenario ends each step with `load.check`, and leaves the release healthy and at its initial size. */
export type Scenario = (context: Context) => Promise<void>;
