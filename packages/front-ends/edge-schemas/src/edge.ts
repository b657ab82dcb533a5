/** Runs the schema registry as part of a node. */
import type { Edge, EdgeParts, EdgeSettings } from '@barnabas/edge';
import { SCHEMAS_TOPIC } from '@barnabas/edge/local-server';
import { schemaService, SchemaRegistry } from '@barnabas/schemas/registry';
import type { SchemasConfig } from './config.js';
import { schemaRegistrySites } from './schema-registry.js';

export function makeSchemas(parts: EdgeParts, { config, isLocal }: EdgeSettings<SchemasConfig>): Edge {
  const { router, makeTopic, hosts, onFault } = parts;
  const registry = new SchemaRegistry({
    router,
    memory: parts.environment.memory,
    makeTopic: () => makeTopic(SCHEMAS_TOPIC),
  });
  const isOverHttp = config['schema.registry.enable'] ?? isLocal;
  return {
    services: [schemaService(registry, onFault)],
    sites: (localServer) => (isOverHttp ? schemaRegistrySites({ localServer, hosts }) : []),
    close: () => registry.close(),
  };
}
