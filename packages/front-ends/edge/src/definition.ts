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
   * Returns undefined, without loading the edge's code, if the edge is disabled. `isLocal` is true if the node's HTTP
   * port is reachable only from this machine, and `isLoopbackOnly` if all its ports are. Throws a ConfigError for
   * invalid values.
   */
  load(input: Assignments, isLocal: boolean, isLoopbackOnly?: boolean): Promise<MakeEdge | undefined>;
}

/** The part of the node's configuration that an edge receives. */
export interface EdgeSettings<V> {
  readonly config: V;
  readonly isLocal: boolean;
  /** Whether all of the node's listeners are on loopback addresses. Default: false. */
  readonly isLoopbackOnly?: boolean;
}

export interface EdgeOptions<K extends ConfigKeys> {
  readonly name: string;
  readonly config: ConfigDefinition<K>;
  /** Whether the edge is enabled. By default, it always is. */
  readonly isOn?: (settings: EdgeSettings<ValuesOf<K>>) => boolean;
  /** Imports the edge's code lazily, because every node loads the static imports of index.ts. */
  readonly code: () => Promise<(parts: EdgeParts, settings: EdgeSettings<ValuesOf<K>>) => Edge>;
}

export function defineEdge<K extends ConfigKeys>(options: EdgeOptions<K>): EdgeDefinition {
  const { name, config: definition, isOn, code } = options;
  return {
    name,
    config: definition,
    async load(input, isLocal, isLoopbackOnly = false) {
      const settings = { config: definition.resolve(input), isLocal, isLoopbackOnly };
      if (isOn?.(settings) === false) return undefined;
      const make = await code();
      return (parts) => make(parts, settings);
    },
  };
}
