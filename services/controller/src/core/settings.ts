/** The operator's settings that affect controller decisions. */
import type { ConfigResource, ConfiguredBroker, GroupLimits } from '@barnabas/metadata';
import type { HealingSettings } from './healing-rules.js';

/** A topic creation request, with the cluster's defaults filled in. */
export interface TopicRequest {
  readonly topic: string;
  readonly numPartitions: number;
  readonly replicationFactor: number;
  readonly configs: Readonly<Record<string, string>>;
}

/** The keys that a client changes on one resource. An undefined value reverts the key to its default. */
export interface ConfigChange {
  readonly resource: ConfigResource;
  readonly configs: Readonly<Record<string, string | undefined>>;
}

/** Custom policies. Each method throws POLICY_VIOLATION to reject a request. */
export interface Policies {
  createTopic(request: TopicRequest): void;
  alterConfig(change: ConfigChange): void;
}

export interface ControllerSettings {
  readonly policies?: Policies;
  /** num.partitions: the default partition count of new topics. */
  readonly numPartitions: number;
  /** default.replication.factor. */
  readonly defaultReplicationFactor: number;
  /** auto.create.topics.enable. */
  readonly autoCreateTopics: boolean;
  /** delete.topic.enable. */
  readonly deleteTopics: boolean;
  /** broker.session.timeout.ms. */
  readonly sessionTimeoutMs: number;
  /** auto.leader.rebalance.enable. */
  readonly autoLeaderRebalance: boolean;
  /** leader.imbalance.check.interval.seconds, in milliseconds. */
  readonly leaderImbalanceCheckMs: number;
  /** leader.imbalance.per.broker.percentage. */
  readonly leaderImbalancePercentage: number;
  /** The barnabas.healing.* keys. Default: their defaults. */
  readonly healing?: HealingSettings;
  /** Limits on per-group configuration. */
  readonly groupLimits: GroupLimits;
  /** The controller's own defaults for topics; only min.insync.replicas and unclean.leader.election.enable matter here. */
  readonly defaults: ConfiguredBroker;
}
