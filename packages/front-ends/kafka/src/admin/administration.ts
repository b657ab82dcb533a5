/**
 * Dispatches the Kafka admin requests that need no connection state. Each is handled by calling the gRPC services, so
 * their authorization applies. An error for the whole request is reported for each of its parts.
 */
import { createAcls, deleteAcls, describeAcls } from './acl-requests.js';
import { answered } from '../listener/answering.js';
import type { Administration } from '../listener/apis.js';
import { describeCluster, describeLogDirs, unregisterBroker } from './cluster-requests.js';
import { alterConfigs, describeConfigs, incrementalAlterConfigs, listConfigResources } from './config-requests.js';
import {
  deleteGroups,
  deleteOffsets,
  describeConsumerGroups,
  describeGroups,
  listGroups,
} from './group-administration.js';
import { KEYS } from '../messages/table.js';
import { findCoordinator, metadata } from '../cluster/metadata-requests.js';
import { listOffsets, offsetForLeaderEpoch } from '../fetch/offset-lookups.js';
import {
  alterPartitionReassignments,
  alterReplicaLogDirs,
  describeTopicPartitions,
  electLeaders,
  listPartitionReassignments,
} from './placement-requests.js';
import { addVoter, describeQuorum, removeVoter, unregisterController, updateFeatures } from './quorum-requests.js';
import { alterClientQuotas, describeClientQuotas } from './quota-requests.js';
import {
  alterShareOffsets,
  deleteShareOffsets,
  describeShareGroups,
  describeShareOffsets,
} from './share-administration.js';
import {
  deleteShareState,
  initializeShareState,
  readShareState,
  summarizeShareState,
  writeShareState,
} from '../share-groups/share-state-requests.js';
import { describeStreamsGroups, updateTopologyDescription } from './streams-administration.js';
import { getTelemetrySubscriptions, pushTelemetry } from './telemetry-requests.js';
import { createToken, describeTokens, expireToken, renewToken } from './token-requests.js';
import { createPartitions, createTopics, deleteRecords, deleteTopics } from './topic-requests.js';
import {
  abortHanging,
  describeProducers,
  describeTransactions,
  listTransactions,
} from './transaction-administration.js';
import { alterUserScramCredentials, describeUserScramCredentials } from './user-requests.js';

export const ADMINISTRATION: ReadonlyMap<number, Administration> = new Map([
  answered(KEYS.metadata, metadata),
  answered(KEYS.findCoordinator, findCoordinator),
  answered(KEYS.listOffsets, listOffsets),
  answered(KEYS.offsetForLeaderEpoch, offsetForLeaderEpoch),
  answered(KEYS.electLeaders, electLeaders),
  answered(KEYS.alterPartitionReassignments, alterPartitionReassignments),
  answered(KEYS.listPartitionReassignments, listPartitionReassignments),
  answered(KEYS.alterReplicaLogDirs, alterReplicaLogDirs),
  answered(KEYS.describeTopicPartitions, describeTopicPartitions),
  answered(KEYS.createTopics, createTopics),
  answered(KEYS.deleteTopics, deleteTopics),
  answered(KEYS.createPartitions, createPartitions),
  answered(KEYS.deleteRecords, deleteRecords),
  answered(KEYS.describeConfigs, describeConfigs),
  answered(KEYS.alterConfigs, alterConfigs),
  answered(KEYS.incrementalAlterConfigs, incrementalAlterConfigs),
  answered(KEYS.listConfigResources, listConfigResources),
  answered(KEYS.describeClientQuotas, describeClientQuotas),
  answered(KEYS.alterClientQuotas, alterClientQuotas),
  answered(KEYS.describeUserScramCredentials, describeUserScramCredentials),
  answered(KEYS.alterUserScramCredentials, alterUserScramCredentials),
  answered(KEYS.createDelegationToken, createToken),
  answered(KEYS.renewDelegationToken, renewToken),
  answered(KEYS.expireDelegationToken, expireToken),
  answered(KEYS.describeDelegationToken, describeTokens),
  answered(KEYS.listTransactions, listTransactions),
  answered(KEYS.describeTransactions, describeTransactions),
  answered(KEYS.describeProducers, describeProducers),
  answered(KEYS.writeTxnMarkers, abortHanging),
  answered(KEYS.describeQuorum, describeQuorum),
  answered(KEYS.updateFeatures, updateFeatures),
  answered(KEYS.getTelemetrySubscriptions, getTelemetrySubscriptions),
  answered(KEYS.pushTelemetry, pushTelemetry),
  answered(KEYS.describeCluster, describeCluster),
  answered(KEYS.unregisterBroker, unregisterBroker),
  answered(KEYS.addRaftVoter, addVoter),
  answered(KEYS.removeRaftVoter, removeVoter),
  answered(KEYS.unregisterController, unregisterController),
  answered(KEYS.describeLogDirs, describeLogDirs),
  answered(KEYS.listGroups, listGroups),
  answered(KEYS.describeGroups, describeGroups),
  answered(KEYS.consumerGroupDescribe, describeConsumerGroups),
  answered(KEYS.shareGroupDescribe, describeShareGroups),
  answered(KEYS.streamsGroupDescribe, describeStreamsGroups),
  answered(KEYS.streamsGroupTopologyDescriptionUpdate, updateTopologyDescription),
  answered(KEYS.describeShareGroupOffsets, describeShareOffsets),
  answered(KEYS.alterShareGroupOffsets, alterShareOffsets),
  answered(KEYS.deleteShareGroupOffsets, deleteShareOffsets),
  answered(KEYS.initializeShareGroupState, initializeShareState),
  answered(KEYS.readShareGroupState, readShareState),
  answered(KEYS.writeShareGroupState, writeShareState),
  answered(KEYS.deleteShareGroupState, deleteShareState),
  answered(KEYS.readShareGroupStateSummary, summarizeShareState),
  answered(KEYS.deleteGroups, deleteGroups),
  answered(KEYS.offsetDelete, deleteOffsets),
  answered(KEYS.describeAcls, describeAcls),
  answered(KEYS.createAcls, createAcls),
  answered(KEYS.deleteAcls, deleteAcls),
]);
