/** A topic and its partitions in the metadata image (image.ts). */
import type { AncestorLog } from '@barnabas/protocol';

/** The leader id of a leaderless partition. */
export const NO_LEADER = -1;

/** A replica that has lost records; offsets are undefined where they are not known. */
export interface LostReplicaImage {
  readonly brokerId: number;
  readonly fromOffset: number | undefined;
  /** Exclusive. */
  readonly toOffset: number | undefined;
  /** Other replicas have continued without this one, so its own log does not show which offsets were assigned. */
  readonly isOutdated?: boolean;
}

export function outdatedReplica(brokerId: number): LostReplicaImage {
  return { brokerId, fromOffset: undefined, toOffset: undefined, isOutdated: true };
}

/**
 * False for an entry that ends at offset 0. It marks an intact replica that was elected while it was out of sync, until
 * that replica has recorded the election in its log.
 */
export function isDamagedReplica({ toOffset }: Pick<LostReplicaImage, 'toOffset'>): boolean {
  return toOffset !== 0;
}

/** A leader epoch of a mirror's source, and the offset of its first batch in the mirror. */
export interface SourceEpochImage {
  readonly leaderEpoch: number;
  readonly startOffset: number;
}

/** The state that the replicas of a mirror partition need. */
export interface MirrorPartitionImage {
  /** The oldest first. */
  readonly sourceEpochs: readonly SourceEpochImage[];
  /** The leader epoch in which the partition first accepted producer writes after promotion, or -1 if not promoted. */
  readonly promotedLeaderEpoch: number;
  /** A log that ends after `offset` and has no batch of `leaderEpoch` or later is truncated to `offset`. */
  readonly cut?: MirrorCutImage | undefined;
  /** The source and the logs that it continues. Absent if the source has no lineage of its own. */
  readonly ancestors?: readonly AncestorLog[] | undefined;
  /** The offsets are -1 until the leader has reported them. Absent for a promotion below metadata.version 13. */
  readonly promotion?: { readonly offset: number; readonly stableOffset: number } | undefined;
  /** How far the source was compacted when the copy began. */
  readonly sourceCompactedTo?: number | undefined;
  /** If `cut` has `matchesTo`: the last truncation of records that the source lacks. */
  readonly divergence?: MirrorCutImage | undefined;
}

export interface MirrorCutImage {
  readonly offset: number;
  readonly endOffset: number;
  readonly leaderEpoch: number;
  /** Set if the records from `offset` to this offset are copied again although they match the source's. */
  readonly matchesTo?: number | undefined;
}

/**
 * A partition's state; its number is its position in TopicImage.partitions. Partitions in equal states may share one
 * object (shared-partitions.ts), so the object does not identify a partition.
 */
export interface PartitionImage {
  /** Broker ids, the preferred leader first. */
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** Broker id, or NO_LEADER. */
  readonly leader: number;
  /** Incremented on each leader change. */
  readonly leaderEpoch: number;
  /** Incremented on each change. */
  readonly partitionEpoch: number;
  /** The replicas that a reassignment is adding. */
  readonly addingReplicas: readonly number[];
  /** The replicas that a reassignment removes once the added ones are in sync. */
  readonly removingReplicas: readonly number[];
  /** Out of the ISR, but known to hold everything committed (KIP-966). */
  readonly eligibleLeaderReplicas: readonly number[];
  /** The last leader, while neither the ISR nor the eligible replicas have a member that can lead (KIP-966). */
  readonly lastKnownElr: readonly number[];
  /** The replicas that their brokers cannot use. */
  readonly offlineReplicas: readonly number[];
  /**
   * ISR members that lost records which no other replica is known to have. Absent if there are none. They stay offline
   * until an operator accepts the loss, and stay listed until they confirm that they have resumed without the records.
   */
  readonly lostReplicas?: readonly LostReplicaImage[] | undefined;
  /** The leader epoch of the latest unclean election. A log from before it may have records that the ISR lacks. */
  readonly uncleanLeaderEpoch?: number;
  /** Set if the partition is or was a mirror. */
  readonly mirror?: MirrorPartitionImage | undefined;
}

/** The source topic in another cluster that a topic mirrors, or mirrored before it was promoted. */
export interface MirrorTopicImage {
  readonly link: string;
  readonly topic: string;
  /** Empty while it is not known. */
  readonly topicId: string;
  /** The ids of the clusters that the records pass through, nearest last. */
  readonly clusters: readonly string[];
  readonly state: 'mirroring' | 'paused' | 'promoted';
}

export interface TopicImage {
  /** A UUID in base64url. A topic that is recreated with the same name gets a new id. */
  readonly id: string;
  readonly name: string;
  readonly partitions: readonly PartitionImage[];
  readonly mirror?: MirrorTopicImage | undefined;
}

/** Whether the topic accepts records only from its source. */
export function isMirror({ mirror }: TopicImage): boolean {
  return mirror !== undefined && mirror.state !== 'promoted';
}
