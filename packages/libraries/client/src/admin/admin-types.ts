/** Request and result types for administering topics, configurations and records. */
import type { QuotaEntity } from '@barnabas/protocol';
import type { TopicPartition } from '../records.js';

export type { QuotaEntity } from '@barnabas/protocol';

export interface NewTopic {
  readonly name: string;
  /** Defaults to the cluster's num.partitions. */
  readonly partitions?: number;
  /** Defaults to the cluster's default.replication.factor. */
  readonly replicationFactor?: number;
  /**
   * The broker ids of each partition's replicas, preferred leader first. Replaces `partitions` and `replicationFactor`.
   */
  readonly assignments?: readonly (readonly number[])[];
  /** Overrides of the cluster's defaults, using Kafka's keys. */
  readonly configs?: Readonly<Record<string, string>>;
}

export interface CreatedTopic {
  readonly name: string;
  /** Empty with validateOnly. */
  readonly topicId: string;
  readonly partitions: number;
  readonly replicationFactor: number;
}

export interface DeletedTopic {
  readonly name: string;
  readonly topicId: string;
}

export interface NewPartitions {
  readonly name: string;
  /** The new partition count, which must be greater than the current one. */
  readonly totalCount: number;
  /** The broker ids of each new partition's replicas. */
  readonly assignments?: readonly (readonly number[])[];
}

export type ConfigResource =
  | { readonly type: 'topic'; readonly name: string }
  /** A node id, or '' for the cluster-wide broker default. */
  | { readonly type: 'broker'; readonly name: string }
  /** A user's SCRAM credentials, which can be set and deleted but not read. */
  | { readonly type: 'user'; readonly name: string }
  /** A consumer group, by id. */
  | { readonly type: 'group'; readonly name: string }
  /** A client metrics subscription. */
  | { readonly type: 'client-metrics'; readonly name: string }
  /** A link to another cluster. It exists as long as it has a configuration. */
  | { readonly type: 'mirror'; readonly name: string }
  /** A tenant. It exists as long as it has a configuration. Admin.describeTenants lists tenants. */
  | { readonly type: 'tenant'; readonly name: string }
  /** The cluster's ACLs; see AuthorizationService in proto/. */
  | { readonly type: 'acl'; readonly name: '' }
  /** Client quotas, named by the entity's path. Admin.alterClientQuotas builds the path. */
  | { readonly type: 'quota'; readonly name: string };

/** A tenant (a team with its own share of the cluster) and its usage. */
export interface TenantDescription {
  readonly name: string;
  /** The name prefix of the tenant's topics, groups and transactional ids. */
  readonly prefix: string;
  readonly users: readonly string[];
  /** The configured values, by key. */
  readonly configs: Readonly<Record<string, string>>;
  readonly topics: number;
  /** The partition count. Neither it nor `storedBytes` counts additional replicas. */
  readonly partitions: number;
  readonly storedBytes: number;
  /** Bytes per second over the last 30 seconds. */
  readonly writeRate: number;
  readonly readRate: number;
}

/** The source of a configuration value, most specific first. */
export type ConfigSource =
  | 'DYNAMIC_TOPIC_CONFIG'
  | 'DYNAMIC_BROKER_CONFIG'
  | 'DYNAMIC_DEFAULT_BROKER_CONFIG'
  | 'DYNAMIC_CLIENT_METRICS_CONFIG'
  | 'DYNAMIC_GROUP_CONFIG'
  | 'STATIC_BROKER_CONFIG'
  | 'DEFAULT_CONFIG'
  | 'UNKNOWN';

export interface ConfigEntry {
  readonly key: string;
  /** Empty if the entry is sensitive. */
  readonly value: string;
  readonly source: ConfigSource;
  readonly readOnly: boolean;
  readonly sensitive: boolean;
  readonly documentation: string;
}

export interface DescribedConfig {
  readonly resource: ConfigResource;
  readonly entries: readonly ConfigEntry[];
}

export interface AlterConfigOp {
  readonly key: string;
  /** Defaults to `set`. `append` and `subtract` apply to lists. */
  readonly op?: 'set' | 'delete' | 'append' | 'subtract';
  /** Omitted for `delete`. */
  readonly value?: string;
}

export interface AlterConfigs {
  readonly resource: ConfigResource;
  readonly ops: readonly AlterConfigOp[];
}

/** The quotas of a user, a client id, a combination of both, or an IP address. */
export interface ClientQuota {
  readonly entity: QuotaEntity;
  /**
   * Values by Kafka's quota names: producer_byte_rate, consumer_byte_rate, request_percentage,
   * controller_mutation_rate, connection_creation_rate.
   */
  readonly quotas: Readonly<Record<string, number>>;
}

export interface ClientQuotaAlteration {
  readonly entity: QuotaEntity;
  /** A null value removes the quota. */
  readonly quotas: Readonly<Record<string, number | null>>;
}

/** Selects quota entities. Each field matches a name (string), the default entity (null), or any entity (true). */
export interface ClientQuotaFilter {
  readonly user?: string | null | true;
  readonly clientId?: string | null | true;
  readonly ip?: string | null | true;
}

export interface DeleteRecords extends TopicPartition {
  /** Records below this offset are deleted; -1 deletes all records. */
  readonly beforeOffset: number;
}

export interface DeletedRecords extends TopicPartition {
  /** The new log start offset. */
  readonly logStartOffset: number;
  /**
   * The number of deleted queue records that were not yet due, and will never be delivered. Absent if there were none.
   */
  readonly waitingRecords?: number;
}

export interface AdminCallOptions {
  /** Timeout for the call in milliseconds, including retries. Defaults to default.api.timeout.ms. */
  readonly timeoutMs?: number;
}

/** Options for calls that are subject to the partition mutation quota (controller_mutation_rate). */
export interface QuotaOptions {
  /** Retry throttled items after the throttle time, until the call times out. Default true. */
  readonly retryOnQuotaViolation?: boolean;
}

export interface ValidateOptions extends AdminCallOptions {
  /** Validate the request without changing anything. */
  readonly validateOnly?: boolean;
}
