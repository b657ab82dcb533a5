/**
 * The schema registry for clients. It is always available over gRPC, because clients in all languages encode with it.
 */
import { defineEdge } from '@barnabas/edge';
import { schemasConfig } from './config.js';

export const schemasEdge = defineEdge({
  name: 'schemas',
  config: schemasConfig,
  code: async () => (await import('./edge.js')).makeSchemas,
});
