export * from './changes.js';
export * from './config/client-api-config.js';
export { withEntry } from './config-entries.js';
export * from './config/config-values.js';
export * from './controller-state.js';
export * from './session-state.js';
export * from './delta.js';
export * from './descriptions.js';
export * from './config/effective-config.js';
export * from './features.js';
export * from './config/group-config.js';
export * from './history.js';
export * from './image.js';
export * from './image-file.js';
export * from './loaded.js';
export * from './link-rules.js';
export * from './config/mirror-config.js';
export * from './mirror-lineage.js';
export * from './mirror-records.js';
export * from './persistent-map.js';
export type * from './publisher.js';
export {
  callerQuotas,
  checkQuotaKey,
  describeClientQuotas,
  parseQuotaPath,
  quotaConfig,
} from './config/quota-config.js';
export * from './recovery.js';
export * from './snapshot.js';
export { clientMetricsConfig } from './config/client-metrics-config.js';
export * from './config/tenants.js';
export * from './config/topic-config.js';
export * from './topic-name.js';
export { AUDIT_RESERVE, AUDIT_RETENTION, checkAuditTopicConfig, retainedBytes } from './config/audit-topic-config.js';
export * from './uuid.js';
export { isWanted, mergeSubscriptions } from './config/client-metrics-config.js';
export type { QuotaKey } from './config/quota-config.js';
export { acceptsRequestSeries, requestScope } from './request-scope.js';
export { MAX_SCRUB_PROBLEMS, reportedScrub, SCRUB_CHECK_INTERVAL_MS, ScrubMetrics, scrubKeys } from './scrub.js';
export * from './partition-growth.js';
export type { BrokerPartitions, PartitionAt, PartitionCondition, PartitionIndex } from './partition-index.js';
export * from './reassignment-list.js';
export { brokerStatuses } from './broker-statuses.js';
