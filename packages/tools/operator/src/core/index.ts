export * from './lease.js';
export * from './resource-status.js';
export * from './resources.js';
