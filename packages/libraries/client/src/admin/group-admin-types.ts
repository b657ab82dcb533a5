/** Request and result types for administering groups. */
import type { BarnabasError } from '@barnabas/protocol';
import type { GroupSubscription, GroupTopicPartition } from '../group/group-types.js';

/** Kafka's group states. `Unknown` is a state that this version does not recognize. */
export type GroupState = 'Empty' | 'Assigning' | 'Reconciling' | 'Stable' | 'Dead' | 'Unknown';

export interface GroupListing {
  readonly groupId: string;
  readonly state: GroupState;
  readonly members: number;
  /** Broker id of the coordinator. */
  readonly coordinatorId: number;
  /**
   * For groups with client-side assignment, the protocol type: `consumer` (as in Kafka Streams) or `connect`. Empty if
   * the coordinator assigns partitions or the group has no members.
   */
  readonly protocolType: string;
}

export interface GroupMemberDescription {
  readonly memberId: string;
  /** Empty unless the member is static. */
  readonly instanceId: string;
  readonly rackId: string;
  readonly clientId: string;
  /** The member's host. */
  readonly clientHost: string;
  readonly subscription: GroupSubscription;
  /** The member epoch. */
  readonly epoch: number;
  /** The partitions that the member owns, including those being revoked. */
  readonly assignment: readonly GroupTopicPartition[];
  /** The member's target assignment. */
  readonly target: readonly GroupTopicPartition[];
}

/** Identifies a member by its id, or a static member by its group.instance.id. */
export type GroupMemberName = { readonly memberId: string } | { readonly instanceId: string };

export interface GroupDescription {
  readonly groupId: string;
  readonly state: GroupState;
  /** The group epoch, which increases when the members or their subscriptions change. */
  readonly epoch: number;
  /** The epoch for which the target assignment was computed. */
  readonly targetEpoch: number;
  /**
   * The assignor that computed the target assignment. With client-side assignment, the one that the members agreed on.
   */
  readonly assignor: string;
  /** As in GroupListing. */
  readonly protocolType: string;
  readonly coordinatorId: number;
  /** Sorted by member id. */
  readonly members: readonly GroupMemberDescription[];
}

/** A group's progress in one partition. Reported for each partition that has a committed offset or an owner. */
export interface PartitionLag extends GroupTopicPartition {
  /** The next offset to read; undefined if nothing is committed. */
  readonly committedOffset: number | undefined;
  readonly metadata: string;
  /** The high watermark; undefined if the leader could not be queried. */
  readonly logEndOffset: number | undefined;
  /** Unconsumed records, without transaction markers and aborted records; undefined if either offset is unknown. */
  readonly lag: number | undefined;
  /**
   * The age of the first unconsumed record in milliseconds, by its timestamp; 0 if there is no such record. Undefined
   * if it is unknown or the record has no timestamp.
   */
  readonly lagMs: number | undefined;
  /** The member that owns the partition. */
  readonly member: GroupMemberDescription | undefined;
  /** The error if the leader could not be queried. */
  readonly error: BarnabasError | undefined;
}

export interface GroupLag extends GroupDescription {
  /** Sorted by topic and partition. */
  readonly partitions: readonly PartitionLag[];
}
