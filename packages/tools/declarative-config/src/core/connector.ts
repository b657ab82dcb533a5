/** Connectors. A connector's configuration is set to exactly what is declared. */
import type { Values } from './check-fields.js';
import { plan } from './plan.js';
import type { InitialState, Plan, Step, Texts } from './plan.js';

export interface ConnectorSpec {
  readonly config: Values;
  /** Applies only at creation. Later state changes are left to others. */
  readonly initialState?: InitialState;
  /** Applies to an existing connector too. */
  readonly state?: 'running' | 'paused' | 'stopped';
}

export interface ConnectorState {
  readonly config: Texts;
  /** The target state, or undefined if it is unknown. */
  readonly state?: InitialState | undefined;
}

/** Derives a connector's target state from its current state. */
export function targetStateOf(state: string | undefined): InitialState | undefined {
  if (state === undefined) return undefined;
  return state === 'PAUSED' || state === 'STOPPED' ? state : 'RUNNING';
}

export function planConnector(connector: string, spec: ConnectorSpec, actual: ConnectorState | undefined): Plan {
  const texts = Object.entries(spec.config).map(([key, value]) => [key, String(value)] as const);
  const config: Texts = { ...Object.fromEntries(texts), name: connector };
  const keys = [...new Set([...Object.keys(config), ...Object.keys(actual?.config ?? {})])];
  const changed = keys.filter((key) => config[key] !== actual?.config[key]);
  const state = spec.state?.toUpperCase() as InitialState | undefined;
  if (actual === undefined) {
    const initialState = state ?? spec.initialState;
    const initial = initialState === undefined ? {} : { initialState };
    const change = `${config['connector.class']}`;
    return plan(false, { steps: [{ do: 'putConnector', connector, config, change, ...initial }] });
  }
  // Values may be secrets.
  const put: readonly Step[] =
    changed.length === 0 ? [] : [{ do: 'putConnector', connector, config, change: `changed ${changed.join(', ')}` }];
  const stateSteps: readonly Step[] =
    state === undefined || state === actual.state
      ? []
      : [{ do: 'setConnectorState', connector, state, change: `${actual.state ?? 'unknown'} → ${state}` }];
  return plan(true, { steps: [...put, ...stateSteps] });
}

/** Plans the deletion of a connector. Its offsets are kept. */
export function planConnectorRemoval(connector: string, actual: Texts | undefined): Plan {
  if (actual === undefined) return plan(false);
  return plan(true, { steps: [{ do: 'deleteConnector', connector, change: 'deleted' }] });
}
