/**
 * The client's building blocks, for gateways and brokers: ClusterRouter (finds and reaches leaders), BatchForwarder (sends
 * complete batches in order, with retries), FetchSession (reads partitions within a byte window) and group membership.
 */
export { StickyPartitions } from './batching/sticky-partitions.js';
export { withLeader, withoutLearned } from './cluster/cluster-view.js';
export type * from './cluster/cluster-view.js';
export { ClusterRouter } from './cluster/cluster-router.js';
export type { ClusterRouterParts, LeaderEndpoint } from './cluster/cluster-router.js';
export type { Endpoint } from './cluster/broker-endpoints.js';
export { callLeaders } from './cluster/leader-calls.js';
export { whenPartitionKnown } from './cluster/metadata-updates.js';
export type { PartitionWait } from './cluster/metadata-updates.js';
export type { LeaderCall } from './cluster/leader-calls.js';
export { MetadataCache } from './cluster/metadata-cache.js';
export type { MetadataCacheParts } from './cluster/metadata-cache.js';
export { NodePool } from './cluster/node-pool.js';
export type { NodeCallOptions, NodePoolParts } from './cluster/node-pool.js';
export { ConditionalAppends } from './dispatch/conditional-appends.js';
export { BatchForwarder, PartitionForwarder } from './dispatch/batch-forwarder.js';
/** @deprecated Use `PartitionForwarder`. */
export { PartitionForwarder as ForwardLane } from './dispatch/batch-forwarder.js';
export type { BatchForwarderOptions } from './dispatch/batch-forwarder.js';
export { LeaderProduceStream } from './dispatch/leader-produce-stream.js';
export type { LeaderProduceStreamParts, ProduceAnswer } from './dispatch/leader-produce-stream.js';
export type { AppendResult, OutboundBatch, WireCondition } from './dispatch/outbound.js';
export { isBehindOthers, lastRefusalOf } from './dispatch/partition-sender.js';
export type { ProduceDispatcher } from './dispatch/produce-dispatcher.js';
export { BatchState } from './batching/batch-state.js';
export type { BatchTerms, SealedState } from './batching/batch-state.js';
export { LingerQueue } from './batching/linger-queue.js';
export { ProducerIds } from './batching/producer-ids.js';
export { sequenceAfter } from './batching/partition-sequences.js';
export { ProducerPartition } from './batching/producer-partition.js';
export type { BuiltBatch } from './batching/producer-partition.js';
export { FetchSession } from './fetch/fetch-session.js';
export type { FetchSessionOptions, FetchSubscription } from './fetch/fetch-session.js';
export { removedTransactions, transactionsAtGap } from './fetch/removed-transactions.js';
export { LeaderFetchStream } from './fetch/leader-fetch-stream.js';
export type { LeaderFetchStreamParts, StreamSubscriber } from './fetch/leader-fetch-stream.js';
export type { ReplicaBatches, ReplicaPosition, ReplicaReadOptions } from './fetch/replica-batches.js';
export type {
  FetchedData,
  FetchLimits,
  FetchListener,
  FetchPosition,
  PartitionToRead,
} from './fetch/partition-fetcher.js';
export { callCoordinator, callTransactionCoordinator } from './cluster/coordinator-calls.js';
export { GroupCalls } from './group/group-calls.js';
export type { GroupCallOptions, GroupClient, WholeGroupClient } from './group/group-calls.js';
export { Membership } from './group/membership.js';
export type { ResumedMember } from './group/core/member-rules.js';
export type { MembershipListener, MembershipOptions } from './group/membership.js';
export { MemberOffsets, NOBODYS_MEMBER } from './group/member-offsets.js';
export type { CommitOptions, MemberPorts, PartitionToFetch } from './group/member-offsets.js';
export { isSupportTopic, listUserTopics, supportTopicsAmong } from './admin/component-topics.js';
export { countRecordsFrom, endOfRecords, startOfNewestRecords, totalRecords } from './admin/offset-gaps.js';
export { MAX_UNCOUNTED_OFFSETS, countPassedRecords, countQuery, recordsFound } from './offsets/record-counts.js';
export type { CountedRange } from './offsets/record-counts.js';
export { keyHistory } from './client/key-history.js';
export { Replies } from './queue/replies.js';
export type { ExpectedReply, RepliesOptions } from './queue/replies.js';
export { readAuditEvents } from './admin/audit-events.js';
export type { AuditFilter, AuditPage, AuditQuery } from './admin/audit-events.js';
export { resolveLineage } from './offsets/lineages.js';
export { preventExpiry, watchStateTopics } from './admin/state-topics.js';
export type { StateTopic } from './admin/state-topics.js';
export { isProducerReplaced } from './transactions/transactions.js';
export { internalLoop } from './loops/loop-body.js';
export { withoutSupportTopics } from './admin/component-topics.js';
export { listUnwritablePartitions } from './admin/offline-partitions.js';
export { describeExistingTopics, listTopicSummaries, summarizeTopics } from './admin/topic-summaries.js';
export type { TopicSummary } from './admin/topic-summaries.js';
export { forExistingGroups } from './admin/existing-groups.js';
