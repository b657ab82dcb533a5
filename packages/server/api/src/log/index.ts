/** Implements barnabas.v1.LogService on top of an interface that both brokers and gateways provide. */
export { SharedMessages } from '../fan-out/shared-records.js';
export { timeToTry } from '@barnabas/rpc';
export { endedMessage, FetchStream } from './fetch/fetch-stream.js';
export { listOffsets } from './fetch/list-offsets.js';
export { LogReaders } from './fetch/log-readers.js';
export type * from './fetch/port.js';
export * from './produce/index.js';
export { produceOnce } from './request-ids.js';
export type { RequestIdPorts } from './request-ids.js';
