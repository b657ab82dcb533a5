/** The metadata of a partition for which this broker hosts a replica. */

/** Topic settings that apply before a request reaches the log. The log handles the others. */
export interface ReplicaConfig {
  readonly 'min.insync.replicas': number;
  readonly 'key.index.enable'?: boolean;
  readonly 'key.index.allow.added.partitions'?: boolean;
  readonly 'key.schema.validation'?: 'none' | 'subject' | 'registered';
  readonly 'value.schema.validation'?: 'none' | 'subject' | 'registered';
}

/** A range of lost records. An offset is undefined if it is unknown. */
export interface LostOffsets {
  readonly fromOffset: number | undefined;
  /** Exclusive. */
  readonly toOffset: number | undefined;
}

export interface Assignment {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly replicas: readonly number[];
  /** Those of `replicas` that a reassignment is adding. */
  readonly addingReplicas?: readonly number[];
  readonly isr: readonly number[];
  /** Broker id, or -1. */
  readonly leader: number;
  readonly leaderEpoch: number;
  readonly partitionEpoch: number;
  /** Out of the ISR, but known to hold everything committed (KIP-966). */
  readonly eligibleLeaderReplicas: readonly number[];
  /** Records that this broker's replica has lost and that no other replica is known to have. */
  readonly lost?: (LostOffsets & { readonly isAccepted: boolean; readonly isOutdated?: boolean }) | undefined;
  /** This intact replica was elected while it was out of sync, and has not confirmed that yet. */
  readonly isElectedOutOfSync?: boolean;
  /** The leader has lost records, and leads in name only. */
  readonly isLeaderOffline?: boolean;
  readonly config: ReplicaConfig;
  /** The partition accepts records only from its source cluster. */
  readonly isMirror?: boolean;
  /** Truncation point for records that the mirror's source does not have. See MirrorPartitionImage. */
  readonly cut?: LogCut | undefined;
}

/**
 * Before a replica leads, its log is truncated to `offset` if it extends past that offset and has no batch from
 * `leaderEpoch` or later.
 */
export interface LogCut {
  /** The leader's log end offset before the truncation. */
  readonly endOffset?: number;
  readonly offset: number;
  readonly leaderEpoch: number;
}

export type AssignmentChange =
  /** The replica is new on this broker, or its metadata has changed. */
  | { readonly kind: 'assign'; readonly assignment: Assignment }
  /** The topic was deleted, or the replica was reassigned to another broker. */
  | {
      readonly kind: 'unassign';
      readonly topicId: string;
      readonly partition: number;
      readonly deleted: boolean;
      /** The topic disappeared without a deletion record, so the metadata may have lost it. */
      readonly isMissingWithoutDeletion?: boolean;
      /** Unnoticed damage could lose records: one replica remains of several, or none that remains was just copied. */
      readonly leavesUnverifiedCopy?: boolean;
    };
