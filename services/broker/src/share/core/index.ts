/** The pure core of the share group coordinator. See share-shard.ts. */
export { Backlog } from './backlog.js';
export * from './record.js';
export * from './settings.js';
export * from './share-group.js';
export * from './share-partition.js';
export * from './share-shard.js';
export * from './share-state.js';
export { TurnAgenda } from './turn-agenda.js';
export { combined, independentRuns } from './acknowledgement-runs.js';
export { KeyHandover } from './key-handover.js';
export type { EndLookup } from './key-handover.js';
export * from './abandoned-work.js';
export * from './redrive.js';
export { originalOffset } from './progress.js';
export type { DeliveryState } from './progress.js';
