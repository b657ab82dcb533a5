/** The broker's components without network or controller, for the simulator to run under virtual time. */
export { brokerConfig, brokerConfigEntries } from '../config.js';
export type { BrokerConfig } from '../config.js';
export { deleteRecords } from '../cleanup/delete-records.js';
export { FetchStream, listOffsets } from '@barnabas/api/log';
export type { FollowerStream, LeaderStream } from '../replication/messages.js';
export { checkGroup } from '../group/core/state/check-group.js';
export { emptyGroup, stateOf, targetOf } from '../group/core/state/group-image.js';
export type { GroupImage, MemberImage } from '../group/core/state/group-image.js';
export { partitionKey, parsePartitionKey } from '../coordinator/core/partition-key.js';
export { replayInto } from '../group/core/state/decision-plan.js';
export type { Assignor, CommitRequest, GroupRecord, GroupShard, HeartbeatRequest } from '../group/core/index.js';
export { decodeShareRecord } from '../share/core/index.js';
export type { ShareGroup, ShareShard } from '../share/core/index.js';
export type { GroupCoordinatorOptions } from '../group/group-coordinator.js';
export type {
  CoordinatorLog as GroupLog,
  CoordinatorLogListener as GroupLogListener,
} from '../coordinator/coordinator-log.js';
export { decodeBatches } from '../group/group-records.js';
export { ReplicaNode } from '../replica-node.js';
export type { ChangeCoordinator, ReplicaNodeOptions, ReplicationOptions } from '../assembly/options.js';
export { ReplicaPublisher } from '../replicas/replica-publisher.js';
export { BrokerMetrics } from '../metrics/broker-metrics.js';
export type { ReplicaDriver, ReplicaPartition } from '../replicas/replica-driver.js';
export { TopicConfigs } from '../metadata/topic-configs.js';
export type { OpenLetters } from '../share/open-letters.js';
