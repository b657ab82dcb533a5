import type { Load } from '../load.js';
import type { Namespace } from '../namespace.js';
import type { Release } from '../release.js';

export interface Context {
  readonly namespace: Namespace;
  readonly release: Release;
  readonly load: Load;
  readonly rolls: number;
}

/** A scenario ends each step with `load.check`, and leaves the release healthy and at its initial size. */
export type Scenario = (context: Context) => Promise<void>;
