/** The write path: Produce and ProduceStream, on top of the interface in write-port.ts. */
export { endOfStep, placeOf, toBatchRecord, visitInSteps } from './entries.js';
export type { ProduceMetrics } from './produce-call.js';
export { ProduceHandler } from './produce-handler.js';
export type { ProduceHandlerParts, WriteContext } from './produce-handler.js';
export { WriteBudget } from './write-budget.js';
export type { ByteAccount, WriteBudgetLimits } from './write-budget.js';
export type * from './write-port.js';
export type { Deduplicate } from './request-pipeline.js';
