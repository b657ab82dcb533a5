export type * from './types.js';
export type * from './peer-message.js';
export type * from './transport/types.js';
export { RAFT_DEFAULTS } from './config.js';
export { startRaft } from './start-raft.js';
export type { RaftParts } from './start-raft.js';
export { createGrpcTransport } from './transport/grpc-transport.js';
export type { GrpcTransportOptions } from './transport/grpc-transport.js';
export { directoryIdOf, formatAsObserver, formatStore, randomDirectoryId, readUnusedStore } from './storage/format.js';
export type { FormatOptions, UnusedStore } from './storage/format.js';
export { acceptLoss } from './storage/accept-loss.js';
export type { AcceptedLoss } from './storage/accept-loss.js';
export { damaged as damagedMetadataLog, readIdentity } from './storage/recovery.js';
export type { Identity } from './storage/layout.js';
export { readStoredLog } from './storage/read-log.js';
export type { StoredPart } from './storage/read-log.js';
export {
  forgetFormerControllers,
  formatNewQuorum,
  isSuperseded,
  markSuperseded,
  readFormerControllers,
  readHistoryId,
  writeHistoryId,
} from './storage/new-quorum.js';
