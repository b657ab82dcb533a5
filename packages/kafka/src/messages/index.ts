/** Kafka's messages without the port that answers them, for whoever asks a cluster of Apache Kafka. See codec.ts. */
export { factsOf, isFlexible, readResponse, writeRequest } from './codec.js';
export type { Given } from './codec.js';
export { withBatches } from './share-batches.js';
export type { ShareBatch } from './share-batches.js';
export { KEYS } from './table.js';
export type * from './types.js';
