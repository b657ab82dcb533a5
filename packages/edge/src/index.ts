/** The interface of edges (edge.ts), light enough for every command: `local-server` and `http` have what their code needs besides. */
export * from './definition.js';
export type * from './edge.js';
export { httpApiKeys } from './shared-keys.js';
