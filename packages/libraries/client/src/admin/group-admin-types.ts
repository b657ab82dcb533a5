/** Request and result types for administering groups. */
import type { BarnabasError } from '@barnabas/protocol';
import type { GroupSubscription, GroupTopicPartition } from '../group/group-types.js';

/** Kafka's group states. `Unknown` is a state that this version does not recognize. */
export type GroupState = 'Empty' | 'Assigning' | 'Reconciling' | 'Stable' | 'Dead' | 'Unknown';

/** A summary of a consumer group. */
export interface GroupListing {
  /** The group id. */
  readonly groupId: string;
  /** The group's current state. */
  readonly state: GroupState;
  /** The number of members. */
  readonly members: number;
  /** Broker id of the coordinator. */
  readonly coordinatorId: number;
  /**
   * For groups with client-side assignment, the protocol type: `consumer` (as in Kafka Streams) or `connect`. Empty if
   * the coordinator assigns partitions or the group has no members.
   */
  readonly protocolType: string;
}

/** A member of a consumer group and its partitions. */
export interface GroupMemberDescription {
  /** The member's id in its group. */
  readonly memberId: string;
  /** Empty unless the member is static. */
  readonly instanceId: string;
  /** The member's `client.rack`; empty if it has none. */
  readonly rackId: string;
  /** The client's `client.id`. */
  readonly clientId: string;
  /** The member's host. */
  readonly clientHost: string;
  /** The topics or pattern that the member subscribes to. */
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

/** A consumer group and its members. */
export interface GroupDescription {
  /** The group id. */
  readonly groupId: string;
  /** The group's current state. */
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
  /** Broker id of the coordinator. */
  readonly coordinatorId: number;
  /** Sorted by member id. */
  readonly members: readonly GroupMemberDescription[];
}

/** A group's progress in one partition. Reported for each partition that has a committed offset or an owner. */
export interface PartitionLag extends GroupTopicPartition {
  /** The next offset to read; undefined if nothing is committed. */
  readonly committedOffset: number | undefined;
  /** The application's text that was committed with the offset; empty if there is none. */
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

/** A group's lag in each of its partitions. */
export interface GroupLag extends GroupDescription {
  /** Sorted by topic and partition. */
  readonly partitions: readonly PartitionLag[];
}
