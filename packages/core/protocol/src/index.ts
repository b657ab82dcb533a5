/// <reference types="node" preserve="true" />

/** The messages, enums and service definitions of the public gRPC API, generated from `proto/barnabas/v1`. */
export * as v1 from './messages/v1.js';
/** The messages and service definitions that nodes use between themselves, from `proto/barnabas/internal/v1`. */
export * as internal from './messages/internal.js';
/** The messages and service definition of KEDA's external scaler API, which gateways serve. */
export * as keda from './gen/externalscaler/external_scaler.js';
/** The OpenTelemetry protocol (OTLP): the export services that gateways serve, and functions that read telemetry. */
export * as otlp from './otlp/index.js';

export * from './error-table.js';
export * from './errors.js';
export * from './crc32c.js';
export * from './varint.js';
export * from './coordinator-partition.js';
export * from './quota-entity.js';
export * from './access-rule.js';
export * from './kafka-wire.js';
export * from './otlp-metrics.js';
export * from './exact-number.js';
export * from './json-text.js';
export * from './offset-reset.js';
export * from './lineage.js';
export * from './pages.js';
export * from './restore-link-name.js';
export * from './retained-offsets.js';
export * from './consumer-protocol.js';
export * from './record-json.js';
export * from './request-headers.js';
export * from './request-producer-ids.js';
export * from '@barnabas/common/retry-after';
export {
  checkJsonLimits,
  checkJsonLimitsInSteps,
  checkPartitionCount,
  fitsIdLimit,
  MAX_ID_LENGTH,
  REQUEST_LIMITS,
  RequestBudget,
} from './request-limits.js';
export type { TopicPartition } from './topic-partition.js';
export { TopicPattern } from './topic-pattern.js';
export * from './compression/index.js';
export * from './record-batch/index.js';

// Hot paths use these. A name from `export *` compiles to a generic getter that V8 cannot inline.
export { BarnabasError } from './errors.js';
export { crc32c } from './crc32c.js';
export { BatchBudget } from './record-batch/batch-budget.js';
export { BatchBuilder } from './record-batch/builder.js';
export { checkRecords } from './record-batch/check-records.js';
export { consumedRecords } from './record-batch/consumed-records.js';
export { recordContentSize } from './record-batch/content-size.js';
export {
  checksumIn,
  countRecords,
  isCoordinatorsMarker,
  lastLeaderEpoch,
  patchBatch,
  readBatchHeader,
  validateBatch,
  validateProducerBatch,
} from './record-batch/header.js';
export { markWaiting } from './record-batch/mark-delayed-records.js';
export type { AuditOutcome, AuditRecord } from './audit-record.js';
export { DENY_ONLY_PREFIX, UNKNOWN_GROUPS } from './group-markers.js';
