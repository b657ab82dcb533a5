/** The pure core of the transaction coordinator. See transaction-shard.ts. */
export * from './record.js';
export * from './settings.js';
export * from './transaction-shard.js';
export { sequencesSinceEpoch } from './stable-epoch-producers.js';
