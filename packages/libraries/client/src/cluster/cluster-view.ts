/**
 * A client's view of the cluster: brokers, topics and leaders. All routing reads metadata through this interface.
 * MetadataCache implements it with the public API, and a gateway may implement it with the metadata log that it
 * follows.
 */

import type { BarnabasError, CurrentLeader, v1 } from '@barnabas/protocol';

/** A broker in the cluster metadata. */
export interface BrokerNode {
  /** The broker's node.id. */
  readonly id: number;
  /** The advertised `host:port`. */
  readonly address: string;
  /** The broker's `broker.rack`; empty if it has none. */
  readonly rack: string;
  /** Registered but not serving. */
  readonly fenced: boolean;
}

/** A partition's leader and replicas. */
export interface PartitionMetadata {
  /** The partition number, starting at 0. */
  readonly partition: number;
  /** Broker id, or -1. */
  readonly leader: number;
  /** The partition's leader epoch, which increases with each leader change. */
  readonly leaderEpoch: number;
  /** Broker ids of all replicas, preferred leader first. */
  readonly replicas: readonly number[];
  /** Broker ids of the in-sync replicas. */
  readonly isr: readonly number[];
  /** Set if the topic is or was a mirror, or was restored from a backup. See `Admin.describeLineages`. */
  readonly lineage?: v1.PartitionLineage | undefined;
}

/** A topic in the cluster metadata. */
export interface TopicMetadata {
  /** The topic name. */
  readonly name: string;
  /** The topic's unique id, which changes if the topic is recreated. */
  readonly topicId: string;
  /** Whether the cluster uses the topic for its own state. */
  readonly internal: boolean;
  /** Indexed by partition number. */
  readonly partitions: readonly PartitionMetadata[];
}

/** The error that the cluster returned for a topic's metadata, and when, by the client's monotonic clock. */
export interface TopicRefusal {
  /** The error that the cluster returned. */
  readonly error: BarnabasError;
  /** When the error arrived, in monotonic milliseconds. */
  readonly atMs: number;
}

/** A local view of the cluster's brokers, topics and leaders. */
export interface ClusterView {
  /** Returns cached metadata; undefined if the topic does not exist or has not been requested. */
  topic(name: string): TopicMetadata | undefined;
  /** Returns the topic's latest metadata error if it is non-retriable, such as a missing permission. */
  refusal?(name: string): TopicRefusal | undefined;
  /** Returns the broker with this id, or undefined if it is unknown. */
  broker(id: number): BrokerNode | undefined;
  /** The known brokers, by id. */
  readonly brokers: ReadonlyMap<number, BrokerNode>;
  /** The cluster's level of a feature. Only nodes know it, from the metadata log. */
  featureLevel?(name: string): number;
  /** Empty until the cluster's first response. */
  readonly clusterId: string;
  /**
   * Requests the topic's metadata until it is known. Rejects with UNKNOWN_TOPIC_OR_PARTITION after `timeoutMs`, and
   * immediately on a non-retriable error (an invalid name, a missing permission).
   */
  ensureTopic(name: string, options: EnsureTopicOptions): Promise<TopicMetadata>;
  /** Schedules a refresh because some metadata proved stale. Calls are coalesced. */
  requestRefresh(): void;
  /** Fetches the metadata of the known topics now. Absent in a view that follows the metadata log. */
  refresh?(): Promise<void>;
  /** Records a leader reported by a node (KIP-951). Ignored unless its epoch is newer than the known one. */
  learnLeader(topic: string, partition: number, leader: CurrentLeader): void;
  /**
   * Discards what `learnLeader` recorded for the partition, because a node that should know that epoch does not. The
   * epoch may belong to a deleted topic of the same name.
   */
  doubtLeader(topic: string, partition: number): void;
  /** Calls the listener after each change. Returns a function that removes it. */
  onChange(listener: () => void): () => void;
}

/** Returns the topic with the partition's new leader; undefined if it already has this leader epoch or a later one. */
export function withLeader(
  topic: TopicMetadata,
  partition: number,
  { leaderId, leaderEpoch }: CurrentLeader,
): TopicMetadata | undefined {
  const known = topic.partitions[partition];
  if (known === undefined || known.leaderEpoch >= leaderEpoch) return undefined;
  return { ...topic, partitions: topic.partitions.with(partition, { ...known, leader: leaderId, leaderEpoch }) };
}

/** Returns the topic with the partition reverted to its fetched metadata; undefined if no newer leader was learned. */
export function withoutLearned(
  topic: TopicMetadata,
  fetched: TopicMetadata | undefined,
  partition: number,
): TopicMetadata | undefined {
  const [known, before] = [topic.partitions[partition], fetched?.partitions[partition]];
  if (known === undefined || before === undefined || known.leaderEpoch <= before.leaderEpoch) return undefined;
  return { ...topic, partitions: topic.partitions.with(partition, before) };
}

/** Options of `ClusterView.ensureTopic`. */
export interface EnsureTopicOptions {
  /** The total time to wait, including retries, in milliseconds. */
  readonly timeoutMs: number;
  /** Create the topic if it does not exist and the cluster allows it. */
  readonly allowAutoTopicCreation: boolean;
}
