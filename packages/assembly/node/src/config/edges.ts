/** The list of edges: the optional features that gateways serve besides the log. No other file imports an edge. */
import type { Address, Assignments, KeyDescription } from '@barnabas/common/config';
import type { EdgeDefinition } from '@barnabas/edge';
import { callsEdge } from '@barnabas/edge-calls';
import { consoleEdge } from '@barnabas/edge-console';
import { httpApiEdge } from '@barnabas/edge-http';
import { otlpEdge } from '@barnabas/edge-otlp';
import { scalerEdge } from '@barnabas/edge-scaler';
import { schemasEdge } from '@barnabas/edge-schemas';
import { sqlConfig, sqlEdge } from '@barnabas/edge-sql';
import { gatewayConfig } from '@barnabas/gateway/config';

export const EDGES: readonly EdgeDefinition[] = [
  consoleEdge,
  httpApiEdge,
  schemasEdge,
  otlpEdge,
  scalerEdge,
  sqlEdge,
  callsEdge,
];

/** The only listener that an edge opens itself. */
export const postgresListenerOf = (given: Assignments): Address | null => sqlConfig.resolve(given)['postgres.listener'];

const definitions = [gatewayConfig, ...EDGES.map(({ config }) => config)];

/** The configuration keys of a gateway with all edges. */
export const gatewayKeys = {
  names: new Set(definitions.flatMap(({ names }) => [...names])),
  /** Sorted. Some edges share keys. */
  describe(): readonly KeyDescription[] {
    const all = new Map(
      definitions.flatMap((definition) => definition.describe().map((entry) => [entry.key, entry] as const)),
    );
    return [...this.names].sort().flatMap((name) => all.get(name) ?? []);
  },
};
