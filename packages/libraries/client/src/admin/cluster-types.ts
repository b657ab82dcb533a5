/** Request and result types for administering brokers, replicas and controllers. */
import type { BarnabasError } from '@barnabas/protocol';
import type { BrokerNode, PartitionMetadata, TopicMetadata } from '../cluster/cluster-view.js';
import type { TopicPartition } from '../records/records.js';
import type { MirrorProgress } from './mirrors.js';

/** A registered broker and its state. */
export interface BrokerDescription extends BrokerNode {
  /** The broker is shutting down. It still serves requests, but is not elected leader of more partitions. */
  readonly inControlledShutdown: boolean;
  /** The broker is being decommissioned, and is assigned no new replicas. */
  readonly decommissioning: boolean;
  /** The machine that the broker runs on; absent if it has not reported one. */
  readonly machine?: string | undefined;
}

/** The result of `Admin.describeCluster`. */
export interface ClusterDescription {
  /** The cluster's unique id. */
  readonly clusterId: string;
  /** Node id of the active controller, or -1. */
  readonly controllerId: number;
  /** The registered brokers. */
  readonly brokers: readonly BrokerDescription[];
  /** The voting controllers. */
  readonly controllers: readonly { readonly id: number; readonly address: string }[];
  /**
   * The responding node's position in the metadata. `history` has one entry for the cluster's founding and one for each
   * recovery of its quorum, oldest first. Absent below metadata.version 9.
   */
  readonly metadata?: {
    readonly history: readonly { readonly id: string; readonly branchOffset: number }[];
    readonly offset: number;
  };
}

/** A partition's leader, replicas and reassignment state. */
export interface PartitionDescription extends PartitionMetadata {
  /** Replicas outside the ISR that are known to have all committed records (KIP-966). */
  readonly eligibleLeaderReplicas: readonly number[];
  /** Replicas that a reassignment is adding. `removingReplicas` are removed when it completes. */
  readonly addingReplicas: readonly number[];
  /** Broker ids of the replicas that are removed when the reassignment completes. */
  readonly removingReplicas: readonly number[];
  /** Increases with each change of the leader, the replicas or the ISR. */
  readonly partitionEpoch: number;
  /**
   * In-sync replicas that have lost records which no other replica is known to have. The leader rejects all requests
   * until an unclean election accepts the loss. Older nodes omit this field.
   */
  readonly lostReplicas?: readonly LostReplica[];
}

/** A replica that has lost records. */
export interface LostReplica {
  /** The broker's `node.id`. */
  readonly brokerId: number;
  /** The first lost offset; -1 if unknown. */
  readonly fromOffset: number;
  /** The first intact offset after the lost range; -1 if unknown. */
  readonly toOffset: number;
}

/** A topic and its partitions. */
export interface TopicDescription extends Omit<TopicMetadata, 'partitions'> {
  /** Indexed by partition number. */
  readonly partitions: readonly PartitionDescription[];
  /** The partition count before partitions were last added, and the time of that change. Absent if none is recorded. */
  readonly lastGrowth?: { readonly previousCount: number; readonly timeMs: number };
}

/** Selects the given partitions of a topic, or all of them. */
export interface TopicSelection {
  /** The topic name. */
  readonly topic: string;
  /** The partition numbers. Default: all partitions. */
  readonly partitions?: readonly number[];
}

/** A request to change the replicas of a partition. */
export interface PartitionReassignment extends TopicPartition {
  /** Broker ids, preferred leader first. Use null to cancel the reassignment in progress. */
  readonly replicas: readonly number[] | null;
}

/** A reassignment in progress. */
export interface OngoingReassignment extends TopicPartition {
  /** All current replicas, including those being added and removed. */
  readonly replicas: readonly number[];
  /** Broker ids of the replicas that are being added. */
  readonly addingReplicas: readonly number[];
  /** Broker ids of the replicas that are removed when the reassignment completes. */
  readonly removingReplicas: readonly number[];
}

/** `preferred` elects the first replica if it is in sync. `unclean` may elect any replica, which can lose records. */
export type ElectionType = 'preferred' | 'unclean';

/** The result of a leader election for one partition. */
export interface ElectedLeader extends TopicPartition {
  /** Broker id of the current leader. */
  readonly leader: number;
  /** False if no election was needed. */
  readonly elected: boolean;
  /** The cost of an unclean election. */
  readonly loss?: ElectionLoss;
}

/** The records that an unclean election loses. A replica that still has some of them sets them aside on its disk. */
export interface ElectionLoss {
  /** Offsets that an inspected replica has or had, and whose records the new leader lacks. `toOffset` is exclusive. */
  readonly lostOffsets: readonly { readonly fromOffset: number; readonly toOffset: number }[];
  /** Committed records from this offset on that the new leader lacks are lost too; -1 if `lostOffsets` is complete. */
  readonly uncertainFromOffset: number;
  /** Transactions from this offset on are aborted if their outcome is lost; -1 if the log shows every outcome. */
  readonly undecidedFromOffset: number;
  /** The brokers whose replicas could not be inspected. */
  readonly unaskedBrokers: readonly number[];
  /** The same information as text. */
  readonly summary: string;
}

/** A replica's progress, as seen by its leader. */
export interface ReplicaDescription {
  /** The broker's `node.id`. */
  readonly brokerId: number;
  /** The first offset that the replica does not have on disk; -1 if unknown. */
  readonly logEndOffset: number;
  /** The number of records by which the replica trails the leader; -1 if unknown. */
  readonly lag: number;
  /** Milliseconds since the replica was last caught up; 0 for the leader, -1 if never or unknown. */
  readonly caughtUpMs: number;
  /** Whether the replica is in the ISR. */
  readonly inSync: boolean;
}

/** The offsets and replication state of a partition. */
export interface PartitionReplicas extends TopicPartition {
  /** Broker id of the leader, or -1. */
  readonly leader: number;
  /** The partition's leader epoch, which increases with each leader change. */
  readonly leaderEpoch: number;
  /** This offset, `highWatermark` and `logEndOffset` are -1 if the leader could not be queried. */
  readonly logStartOffset: number;
  /** The offset after the last fully replicated record. */
  readonly highWatermark: number;
  /** The offset after the last record in the leader's log. */
  readonly logEndOffset: number;
  /** The progress of each replica. */
  readonly replicas: readonly ReplicaDescription[];
  /** Progress relative to the source partition; absent if this is not a mirror. */
  readonly mirror?: MirrorProgress | undefined;
  /** The size of the leader's log; absent if unknown. */
  readonly sizeBytes?: number | undefined;
  /** Compaction has removed the superseded records below this offset in the leader's log; absent if unknown. */
  readonly compactedOffset?: number | undefined;
  /** Set if the partition is readable but rejects writes, because its leader's disk is full. */
  readonly writeError?: BarnabasError | undefined;
  /** The error if the leader could not be queried. */
  readonly error: BarnabasError | undefined;
}

/** A partition that accepts no writes, because it has no leader or its leader's disk has failed or is full. */
export interface OfflinePartition extends TopicPartition {
  /** The error that explains why writes fail. */
  readonly reason: BarnabasError;
}

/** The progress of moving all replicas off a broker. */
export interface Decommission {
  /** The number of partitions that still have a replica on the broker. */
  readonly remainingPartitions: number;
  /** Partitions that cannot be moved off the broker, with the reason. */
  readonly stuck: readonly (TopicPartition & { readonly error: BarnabasError })[];
}

/** A controller as seen by the quorum leader. Offsets are Raft log offsets, not metadata offsets. */
export interface QuorumReplica {
  /** The controller's `node.id`. */
  readonly id: number;
  /** Identifies the controller's metadata directory. With a new disk, the controller is a different voter. */
  readonly directoryId: string;
  /** The address at which the other controllers reach it. */
  readonly address: string;
  /** The first offset that the controller does not have on disk; -1 if unknown. */
  readonly logEndOffset: number;
  /** The number of entries by which the controller trails the leader; -1 if unknown. */
  readonly lag: number;
  /** Milliseconds since the leader last heard from the controller; 0 for the leader, -1 if never. */
  readonly lastContactMs: number;
}

/** A node and the version that it runs. A process with several roles is one node for each. */
export interface NodeDescription {
  /** The role that this entry describes. */
  readonly role: 'controller' | 'broker' | 'gateway';
  /** The node.id; -1 for a gateway. */
  readonly id: number;
  /** The node's `host:port`; empty if unknown. */
  readonly address: string;
  /** The release and the commit, such as `1.2.3+0123456789ab`; empty if the node is down or does not report it. */
  readonly version: string;
  /** The directories whose disks have not responded for barnabas.disk.timeout.ms; absent if there are none. */
  readonly hungDisks?: readonly { readonly directory: string; readonly stalledMs: number }[];
  /** On the active controller: the nodes that report a failing audit log; absent if there are none. */
  readonly auditFailures?: readonly { readonly node: string; readonly reason: string }[];
  /** A controller's barnabas.machine; absent if it is down or does not report it. */
  readonly machine?: string | undefined;
  /** A controller's broker.rack; absent if it is down or has none. */
  readonly rack?: string | undefined;
}

/** The state of the controller quorum. */
export interface QuorumDescription {
  /** The cluster's unique id. */
  readonly clusterId: string;
  /** Node id of the quorum leader. */
  readonly leaderId: number;
  /** The Raft term. */
  readonly leaderEpoch: number;
  /** The first uncommitted offset. */
  readonly highWatermark: number;
  /** Last offset in the leader's newest snapshot; 0 if there is none. */
  readonly snapshotOffset: number;
  /** The voting controllers. */
  readonly voters: readonly QuorumReplica[];
  /** Non-voting followers. */
  readonly observers: readonly QuorumReplica[];
}

/** Identifies a voting controller. */
export interface VoterKey {
  /** The controller's node.id. */
  readonly id: number;
  /** Defaults to the current directory of the controller with this id. */
  readonly directoryId?: string;
}

/** A controller to add to the quorum. */
export interface NewVoter extends VoterKey {
  /** The `host:port` at which the other controllers reach it. Defaults to the address that it advertises. */
  readonly address?: string;
}

/** A versioned feature and its level in the cluster. */
export interface Feature {
  /** The feature's name, such as `metadata.version`. */
  readonly name: string;
  /** 0 means disabled. */
  readonly level: number;
  /** The lowest level that the active controller supports. */
  readonly minSupported: number;
  /** The highest level that the active controller supports. */
  readonly maxSupported: number;
}

/** A request to change a feature's level. */
export interface FeatureUpdate {
  /** The feature's name, such as `metadata.version`. */
  readonly name: string;
  /** 0 means disabled. */
  readonly level: number;
  /** Allow a level below the current one. Default false. */
  readonly allowDowngrade?: boolean;
}

/** A reassignment that self-healing has started. */
export interface HealingMove {
  /** The topic name. */
  readonly topic: string;
  /** The partition number, starting at 0. */
  readonly partition: number;
  /** The brokers that lose their replica. */
  readonly from: readonly number[];
  /** The brokers that get one. */
  readonly to: readonly number[];
  /** Why the replicas move. */
  readonly reason: string;
  /** Milliseconds since the move started or, for a recent move, since it ended. */
  readonly ageMs: number;
}

/** The state of self-healing. */
export interface HealingDescription {
  /** `off`: it has not been enabled since the cluster was upgraded. */
  readonly mode: 'on' | 'paused' | 'off';
  /** A sentence that says what the controller is doing or waiting for. */
  readonly status: string;
  /** The moves in progress. */
  readonly moves: readonly HealingMove[];
  /** The latest first. */
  readonly recentMoves: readonly HealingMove[];
  /** Problems that need an operator, each with its remedy. */
  readonly problems: readonly string[];
  /** The number of partitions that were placed by hand, and are never moved. */
  readonly manualPartitions: number;
  /** Internal topics with fewer replicas than configured, although more brokers are available. Absent if none. */
  readonly underReplicatedInternalTopics?: readonly string[];
}
