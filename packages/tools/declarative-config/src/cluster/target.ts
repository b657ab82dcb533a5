/** The target to which declared state is applied: a cluster and its Connect workers. */
import type { BarnabasClient } from '@barnabas/client';
import type { ConnectorRun, InitialState, Texts } from '../core/index.js';

export interface Target {
  readonly client: BarnabasClient;
  readonly connectors: Connectors;
}

/** The REST API of the Connect workers. All methods reject with a human-readable message. */
export interface Connectors {
  /** Returns undefined if the connector does not exist. */
  get(name: string): Promise<Texts | undefined>;
  /** `initialState` applies only to a new connector. */
  put(name: string, config: Texts, initialState?: InitialState): Promise<void>;
  delete(name: string): Promise<void>;
  /** Returns the runtime status, or undefined if the connector does not exist. */
  status?(name: string): Promise<(ConnectorRun & { readonly type?: string }) | undefined>;
  /** Resolves once the workers have received the new state. */
  setState?(name: string, state: InitialState): Promise<void>;
  /** Rejects with the validation errors of the configuration. */
  validate(name: string, config: Texts): Promise<void>;
}
