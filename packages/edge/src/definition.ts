/**
 * The definition that an edge's package exports and a node registers: its name, its configuration keys, and a loader
 * for its code.
 */
import type { Assignments, ConfigDefinition, ConfigKeys, ValuesOf } from '@barnabas/common/config';
import type { Edge, EdgeParts, MakeEdge } from './edge.js';

export interface EdgeDefinition {
  readonly name: string;
  readonly config: Pick<ConfigDefinition<ConfigKeys>, 'names' | 'describe'>;
  /**
   * Undefined where the edge is off: none of its code is loaded then. `isLocal`: whether this machine alone reaches the
   * node's HTTP port. Throws a ConfigError for values that are not allowed.
   */
  load(given: Assignments, isLocal: boolean): Promise<MakeEdge | undefined>;
}

/** What an edge is told of its node's configuration. */
export interface EdgeSettings<V> {
  readonly config: V;
  readonly isLocal: boolean;
}

export interface EdgeOptions<K extends ConfigKeys> {
  readonly name: string;
  readonly config: ConfigDefinition<K>;
  /** Default: always. */
  readonly isOn?: (settings: EdgeSettings<ValuesOf<K>>) => boolean;
  /** Imports the code: what index.ts itself imports is loaded by every node. */
  readonly code: () => Promise<(parts: EdgeParts, settings: EdgeSettings<ValuesOf<K>>) => Edge>;
}

export function defineEdge<K extends ConfigKeys>(options: EdgeOptions<K>): EdgeDefinition {
  const { name, config: definition, isOn, code } = options;
  return {
    name,
    config: definition,
    async load(given, isLocal) {
      const settings = { config: definition.resolve(given), isLocal };
      if (isOn?.(settings) === false) return undefined;
      const make = await code();
      return (parts) => make(parts, settings);
    },
  };
}
