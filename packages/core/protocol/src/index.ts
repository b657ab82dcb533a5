/// <reference types="node" preserve="true" />
/**
 * Messages generated from proto/: `v1` (public API), `internal` (between services), `keda` (KEDA) and `otlp`
 * (OpenTelemetry).
 */
export * as v1 from './messages/v1.js';
export * as internal from './messages/internal.js';
export * as keda from './gen/externalscaler/external_scaler.js';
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
export * from './consumer-protocol.js';
export * from './record-json.js';
export * from './request-producers.js';
export * from '@barnabas/common/retry-after';
export { TopicPattern } from './topic-pattern.js';
export * from './compression/index.js';
export * from './record-batch/index.js';

// Hot paths use these. A name from `export *` compiles to a generic getter that V8 cannot inline.
export { BarnabasError } from './errors.js';
export { crc32c } from './crc32c.js';
export { BatchBuilder } from './record-batch/builder.js';
export { consumedRecords } from './record-batch/consumed-records.js';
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
export { markWaiting } from './record-batch/mark-waiting.js';
