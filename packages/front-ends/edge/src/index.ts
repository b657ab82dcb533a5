/**
 * The edge interface (edge.ts), small enough for every command to load. `local-server` and `http` export the additional
 * code that edge implementations need.
 */
export * from './definition.js';
export type * from './edge.js';
export { httpApiKeys } from './shared-config-keys.js';
