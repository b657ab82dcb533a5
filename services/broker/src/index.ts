export { createBroker } from './broker.js';
export type { BrokerObserver, BrokerOptions } from './broker.js';
export { brokerConfig, logDirectories } from './config.js';
export type { BrokerConfig } from './config.js';
export type { OpenLogs } from './replica-node.js';
export { stateRecordDecoder } from './state-records.js';
/** For composition roots and tools, which know metadata through the roles alone. */
export * from '@barnabas/metadata/acls';
export * from '@barnabas/access';
export * from '@barnabas/quotas';
export { dynamicLogLevel } from '@barnabas/metadata';
