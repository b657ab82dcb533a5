/** Replica placement for the controller, the CLI and declarative configuration. Pure. */
export * from './balancer.js';
export * from './broker-pool.js';
export * from './broker-ring.js';
export * from './broker-sets.js';
export * from './replica-mover.js';
export * from './replica-placement.js';
export * from './replica-planner.js';
export * from './rules.js';
