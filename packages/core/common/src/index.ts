export * from './assert.js';
export * from './backoff.js';
export * from './binary-search.js';
export * from './cluster-clock.js';
export * from './concurrency-limit.js';
export * from './deferred.js';
export * from './destruction.js';
export * from './event-queue.js';
export * from './logger.js';
export * from './broker-machines.js';
export type { MemoryAccount } from './memory/memory-account.js';
export * from './memory/memory-budget.js';
export * from './memory/types.js';
export * from './metrics.js';
export type * from './port-probe.js';
export * from './purgatory.js';
export * from './random.js';
export * from './time.js';
export * from './time-slicer.js';
export * from './tracing.js';
export * from './message-batcher.js';

// Hot paths use these. A name from `export *` compiles to a generic getter that V8 cannot inline.
export { assert, InvariantError, present } from './assert.js';
export { firstNotBefore } from './binary-search.js';
export { deferred } from './deferred.js';
export { atEndOfTurn } from './time.js';
export { runSliced } from './time-slicer.js';
