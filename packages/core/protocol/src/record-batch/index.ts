export { BatchBuilder, DEFAULT_MAX_BATCH_BYTES } from './builder.js';
export type { BatchBuilderOptions, BatchFields } from './builder.js';
export {
  MAX_OFFSET_DELTA,
  emptyBatch,
  fillerBatch,
  isFiller,
  retainRecords,
  retainRecordsInSteps,
} from './compacted.js';
export { consumedRecords, toConsumed } from './consumed-records.js';
export type { ConsumedChunk, ConsumedRecordsOptions, WantedRecords } from './consumed-records.js';
export { ConsumedRecordsEncoder, sizeOfUnsigned, writeUnsigned } from './consumed-records-encoder.js';
export type { EncodedRecords, EncodedSource, EncodeFrame, EncodeLimits } from './consumed-records-encoder.js';
export { buildTransactionMarker, MARKER_BATCH, markerRecord, readControlRecord } from './control.js';
export type { ControlRecord, TransactionMarker, TransactionOutcome } from './control.js';
export { checkFilter, filterBatches, filterBatchesInSteps, matchesFilter } from './filter.js';
export { gapBatches, hasAdjacentGaps, isGap, mergeGaps, withoutGaps } from './gaps.js';
export { checkMaxRecordBytes } from './oversized-records.js';
export {
  countRecords,
  forEachBatch,
  isCoordinatorsMarker,
  lastLeaderEpoch,
  readBatchHeader,
  splitBatches,
  validateBatch,
  validateProducerBatch,
} from './header.js';
export type { BatchLimits, BatchSlice } from './header.js';
export { RECORDS_AT as BATCH_HEADER_BYTES } from './layout.js';
export {
  checksumIn,
  patchBatch,
  setLogAppendTime,
  setMaxTimestamp,
  setProducerState,
  setTimestamps,
} from './header.js';
export type { LeaderAssignment } from './header.js';
export { markCompressed, markWaiting } from './mark-delayed-records.js';
export { decodeRecords, iterateRecords, RecordReader } from './records.js';
export type { DecodeOptions, RecordSpan } from './records.js';
export * from './types.js';
export { DELIVER_AT_HEADER, deliveryTimeMs, keptUntilMs, toStoredHeader, waitsUntilMs } from './delayed-records.js';
export { checkRecords } from './check-records.js';
