/** The target to which declared state is applied: a cluster and its Connect workers. */
import type { BarnabasClient } from '@barnabas/client';
import type { ConnectorRun, InitialState, Texts } from '../core/index.js';

export interface Target {
  readonly client: BarnabasClient;
  readonly connectors: Connectors;
}

/** The Connect workers' REST interface. Everything rejects with a message for a person. */
export interface Connectors {
  /** Undefined: there is none. */
  get(name: string): Promise<Texts | undefined>;
  /** `initialState`: of one that is new. */
  put(name: string, config: Texts, initialState?: InitialState): Promise<void>;
  delete(name: string): Promise<void>;
  /** How it runs; undefined: there is none. */
  status?(name: string): Promise<(ConnectorRun & { readonly type?: string }) | undefined>;
  /** Resolves once its workers know. */
  setState?(name: string, state: InitialState): Promise<void>;
  /** Rejects with what is wrong with the configuration. */
  validate(name: string, config: Texts): Promise<void>;
}
