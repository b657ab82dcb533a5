/** The public API: producer, consumer, queues, tables, transactions and admin. */
export * from './records/records.js';
export type { ConsumerInterceptor, ProducerInterceptor } from './records/interceptors.js';
export { OtlpTracer } from '@barnabas/common/otlp-tracer';
export type { OtlpTracerOptions } from '@barnabas/common/otlp-tracer';
export type { Span, SpanOptions, Tracer } from '@barnabas/common';
export { murmur2, partitionForKey, toPositive } from './records/murmur2.js';
export { roundRobinPartitioner } from './records/partitioner.js';
export type { Partitioner, PartitionerTopic } from './records/partitioner.js';
export { answerTo as kafkaOptionElsewhere } from './options/kafka-options.js';
export { CONSUMER_OPTIONS } from './options/consumer-options.js';
export type { AllConsumerOptions, ConsumerOptions } from './options/consumer-options.js';
export { CONNECTION_OPTIONS } from './options/connection-options.js';
export type { ConnectionOptions, Route } from './options/connection-options.js';
export { PRODUCER_OPTIONS } from './options/producer-options.js';
export type { Acks, AllProducerOptions, ProducerOptions } from './options/producer-options.js';

export { BarnabasError, conflictOf } from '@barnabas/protocol';
export type { ClientAction, ErrorName } from '@barnabas/protocol';
export { silentLogger } from '@barnabas/common';
export type { LogFacts, Logger } from '@barnabas/common';
export { createPinoLogger } from './observability/pino-logger.js';
export { withTraceContext } from './observability/trace-context.js';

export { BarnabasClient } from './client/barnabas-client.js';
export type { PingOptions } from './client/ping.js';
export { consoleLogger, lineLogger } from './observability/line-logger.js';
export type { ClientInterceptor, ClientTls, Connector, Environment } from './client/barnabas-client.js';
export type { AllClientOptions, ClientOptions } from './options/client-options.js';
export { Producer } from './producer/producer.js';
export type { ProducerMetrics } from './producer/producer.js';
export { Consumer } from './consumer/consumer.js';
export type { ConsumerGroupMetadata, ConsumerMetrics } from './consumer/consumer.js';
export type { RecordFilter } from './records/record-filter.js';
export type { RecordBatchOptions } from './consumer/batch-collector.js';
export type { HistoryOptions } from './client/key-history.js';
export type { OffsetCommitCallback } from './consumer/commits.js';
export type { BatchHandler, HandlerContext, RecordHandler, RunOptions } from './consumer/run-options.js';
export type {
  GivenPartition,
  RebalanceListener,
  RebalancePartition,
  SubscribedTopics,
} from './consumer/subscription.js';
export { ConsumerBatch } from './reading/consumer-batch.js';
export type { BatchRecord } from './reading/consumer-batch.js';
export { listEachOffset, listOffsets } from './offsets/list-offsets.js';
export type {
  ExtendedOffsetQuery,
  FoundOffset,
  ListOffsetsOptions,
  OffsetQuery,
  OffsetQuestion,
  OffsetSpec,
  RemoteOffsetSpec,
} from './offsets/list-offsets.js';
export { Queue } from './queue/queue.js';
export type { ProcessOptions, QueueRequestOptions, ReceiveOptions } from './queue/queue.js';
export type { QueueOptions } from './options/queue-options.js';
export { QueueConsumer } from './queue/queue-consumer.js';
export type { AcknowledgeOptions, AcknowledgeType } from './queue/queue-consumer.js';
export { QUEUE_HEADERS } from './queue/queue-records.js';
export type { QueueMessage, QueueRecord } from './queue/queue-records.js';
export { ShareGroupAdmin } from './admin/share-group-admin.js';
export { readShareGroupState, writeShareGroupState } from './admin/share-group-state.js';
export {
  discardDeadLetters,
  listDeadLetters,
  pauseShareGroup,
  redriveDeadLetters,
  resumeShareGroup,
} from './admin/share-operations.js';
export type { DeadLetter, ListDeadLettersOptions, RedriveOptions } from './admin/share-operations.js';
export type {
  DeadLetterPosition,
  DeadLetterResult,
  DeadLetterSelection,
  SkippedDeadLetter,
} from './admin/share-letter-pages.js';
export type { ShareGroupState } from './admin/share-group-state.js';
export type {
  ShareGroupConfig,
  ShareGroupControls,
  ShareGroupDescription,
  ShareGroupListing,
  ShareGroupMemberDescription,
  ShareGroupPartitionDescription,
  ShareGroupStart,
} from './admin/share-group-admin.js';
export { QueueWorker } from './queue/queue-worker.js';
export { RejectRecord, RequestFailedError, RetryRecord } from './queue/queue-errors.js';
export type { RejectOptions, RetryOptions } from './queue/queue-errors.js';
export type { QueueHandler } from './queue/queue-worker.js';
export type { SqlColumn, SqlOptions } from './client/sql.js';
export { SharedState } from './table/shared-state.js';
export type { SharedStateParts, StateDecision, StateOfRecords } from './table/shared-state.js';
export { Table } from './table/table.js';
export type { TableChange, TableOptions, TableRow } from './table/table.js';
export { Admin } from './admin/admin.js';
export type * from './admin/admin-types.js';
export type * from './admin/cluster-types.js';
export { listOfflinePartitions, offlineReason } from './admin/offline-partitions.js';
export { AclAdmin } from './admin/acl-admin.js';
export type { AclDescription, AclFilter, NewAcl } from './admin/acl-admin.js';
export { UserAdmin } from './admin/user-admin.js';
export type { PasswordOptions, UserDescription } from './admin/user-admin.js';
export { DelegationTokenAdmin } from './admin/delegation-token-admin.js';
export type {
  CreatedDelegationToken,
  DelegationTokenDescription,
  NewDelegationToken,
} from './admin/delegation-token-admin.js';
export { CallAdmin } from './admin/call-admin.js';
export type * from './admin/call-admin.js';
export { SchemaAdmin } from './admin/schema-admin.js';
export type * from './admin/schema-admin.js';
export type * from './admin/group-admin-types.js';
export { explainLag, paceVerdict, whyBehind } from './admin/explain-lag.js';
export type { GroupPace, GroupVerdict } from './admin/explain-lag.js';
export type { BrokerLogDirs, LogDir, LogDirReplica, ReplicaLogDir, StalledCleanup } from './admin/log-dirs.js';
export type { ClientMemory, ProcessMemory } from './admin/memory.js';
export { listStalledCleanups } from './admin/stalled-cleanup.js';
export type * from './admin/mirrors.js';
export { checkPosition } from '@barnabas/protocol';
export type { AncestorLog, Lineage, PositionCheck, StoredPosition } from '@barnabas/protocol';
export { PartialFailureError } from './admin/partial-failure.js';

export { TRANSACTION_STATES, TransactionAdmin } from './admin/transaction-admin.js';
export type { ListTransactionsOptions } from './admin/transaction-admin.js';
export type * from './admin/transaction-admin-types.js';
export type { OpenTransaction, Transaction } from './producer/transaction.js';
export type * from './group/group-types.js';
export type { NodeScrub } from './admin/scrub.js';
export { ClusterRouter } from './cluster/cluster-router.js';
export type { BrokerNode, PartitionMetadata, TopicMetadata } from './cluster/cluster-view.js';
export type { ReplicaBatches, ReplicaPosition, ReplicaReadOptions } from './fetch/replica-batches.js';
export type { PartitionToFetch } from './group/member-offsets.js';

/** @internal Server code imports these from `/internals`. They stay here for existing programs. */
export * from './internals.js';
