/**
 * Features and their levels (KIP-584). `metadata.version` determines which record types and fields the log may contain.
 * A node that does not support the cluster's level stops, because it would silently drop unknown fields.
 *
 * metadata.version:
 *   1  brokers, topics with one replica, configurations, producer ids
 *   2  replication: more than one replica, ISR changes, reassignments, eligible and offline replicas,
 *      broker decommissioning
 *   3  user configurations (SCRAM credentials) and ACLs
 *   4  links to other clusters, mirror topics, client quotas
 *   5  client metrics subscriptions, consumer group configurations
 *   6  tenants
 *   7  groups of users, the audit log topic, request ids that are scoped to their principal and content
 *   8  the controller's own state: deleted topics, self-healing
 *   9  identities of metadata histories and of the voters' disks, compaction of transaction markers
 *  10  stored progress of scrubs and database repairs
 *  11  recorded truncations, series of produce requests
 *  12  console sessions, the groups of delegation tokens
 *  13  the lineage of mirror partitions
 * A broker's registration includes its supported features and its machine at every level. No decision of an older
 * release depends on them, and losing the machine field only affects how replicas are spread across machines.
 */
import type { internal } from '@barnabas/protocol';

export const METADATA_VERSION = 'metadata.version';

/**
 * Kafka's transaction.version. 0: no transactions. 2: KIP-890 transactions (there is no level 1). 3: prepared
 * transactions (KIP-939). 4: single-batch transactions, committed by the partition's leader. 5: any single-partition
 * transaction, committed by its leader. 6: Kafka producers that keep their epoch add partitions explicitly and continue
 * their sequence numbers. At each level, brokers write records that earlier releases cannot read.
 */
export const TRANSACTION_VERSION = 'transaction.version';
export const SUPPORTED_TRANSACTION_VERSION = 6;
/** The level at which a transaction may be prepared. */
export const PREPARED_TRANSACTION_VERSION = 3;
/** The level at which a leader commits a transaction of a single batch. */
export const DIRECT_TRANSACTION_VERSION = 4;
/** The level at which a leader commits any transaction that involves only its partition. */
export const LEADER_COMMIT_TRANSACTION_VERSION = 5;
/** The level at which the coordinator tracks producers that keep their epoch. */
export const KEPT_EPOCH_TRANSACTION_VERSION = 6;

/**
 * The storage format of partition logs. 0: everything is in LevelDB. 1: the batches of large writes are in separate
 * value files, and small ones in a journal. 2: the checkpoints list the journal's files, which an earlier release would
 * remove without updating the list. 3: logs start from a checkpoint of their state, and may have no database yet. This
 * feature cannot be downgraded.
 */
export const STORAGE_VERSION = 'storage.version';
export const SUPPORTED_STORAGE_VERSION = 3;
/** The level at which batches may be stored in value files. */
export const VALUE_FILES_STORAGE_VERSION = 1;
/** The level at which brokers keep a ledger of their journal. */
export const JOURNAL_LEDGER_STORAGE_VERSION = 2;
/** The level at which brokers checkpoint the state of their logs. */
export const STATE_CHECKPOINTS_STORAGE_VERSION = 3;

/**
 * Kafka's streams.version. 1: streams groups. Earlier releases cannot read their records in __consumer_offsets, so this
 * feature cannot be downgraded.
 */
export const STREAMS_VERSION = 'streams.version';
export const SUPPORTED_STREAMS_VERSION = 1;

/** The level at which the log may hold replicated partitions. */
export const REPLICATION_METADATA_VERSION = 2;

/** The level at which the log may hold user configurations and ACLs. */
export const USERS_METADATA_VERSION = 3;

/** The level at which the log may hold links to other clusters, and mirrors. */
export const MIRRORS_METADATA_VERSION = 4;
/** The level at which the log may hold client quotas. */
export const QUOTAS_METADATA_VERSION = 4;
/** The level at which the log may hold client metrics subscriptions and consumer group configurations. */
export const CLIENT_METRICS_METADATA_VERSION = 5;
/** The level at which the log may hold tenants. */
export const TENANTS_METADATA_VERSION = 6;
/** The level at which users may have groups, the audit log has a topic, and request ids are scoped to a principal. */
export const ACCESS_METADATA_VERSION = 7;
/** The level at which the log may hold the controller's own state. */
export const CONTROLLER_STATE_METADATA_VERSION = 8;
/** The level at which histories and the voters' disks have identities, and transaction markers are compacted. */
export const IDENTITY_METADATA_VERSION = 9;
/** The level at which brokers store the progress of their scrubbers, and of the repair of a database. */
export const SCRUB_METADATA_VERSION = 10;
/** The level at which brokers record which batches they have truncated. */
export const TRUNCATIONS_METADATA_VERSION = 11;
/** The level at which produce requests can form a series. */
export const REQUEST_SERIES_METADATA_VERSION = 11;
/** The level at which the log may hold the state of console sessions, and the groups of delegation tokens. */
export const CREDENTIALS_METADATA_VERSION = 12;
/** The level at which mirror partitions record their ancestors, the offset of their promotion, and repeated copies. */
export const LINEAGE_METADATA_VERSION = 13;

/** The level that this release uses for a new cluster, and the highest that it supports. */
export const SUPPORTED_METADATA_VERSION = 13;

/** The range of a feature's levels that a node supports. */
export interface FeatureRangeImage {
  readonly minLevel: number;
  readonly maxLevel: number;
}

/** The feature ranges that this release supports, which every node advertises. */
export const SUPPORTED_FEATURES: ReadonlyMap<string, FeatureRangeImage> = new Map([
  [METADATA_VERSION, { minLevel: 1, maxLevel: SUPPORTED_METADATA_VERSION }],
  [TRANSACTION_VERSION, { minLevel: 2, maxLevel: SUPPORTED_TRANSACTION_VERSION }],
  [STORAGE_VERSION, { minLevel: 1, maxLevel: SUPPORTED_STORAGE_VERSION }],
  [STREAMS_VERSION, { minLevel: 1, maxLevel: SUPPORTED_STREAMS_VERSION }],
]);

/** SUPPORTED_FEATURES in its wire format. */
export function announcedFeatures(): internal.FeatureRange[] {
  return [...SUPPORTED_FEATURES].map(([name, { minLevel, maxLevel }]) => ({ name, minLevel, maxLevel }));
}

/** Parses a node's advertised features. A node that advertises none runs the first release. */
export function featuresFrom(announced: readonly internal.FeatureRange[]): ReadonlyMap<string, FeatureRangeImage> {
  if (announced.length === 0) return FIRST_RELEASE;
  return new Map(announced.map(({ name, minLevel, maxLevel }) => [name, { minLevel, maxLevel }]));
}

const FIRST_RELEASE: ReadonlyMap<string, FeatureRangeImage> = new Map([
  [METADATA_VERSION, { minLevel: 1, maxLevel: 1 }],
]);

/** Whether these ranges support a feature at a level. Level 0 means that the feature is disabled. */
export function supportsLevel(supported: ReadonlyMap<string, FeatureRangeImage>, name: string, level: number): boolean {
  const range = supported.get(name);
  if (range === undefined) return level === 0;
  return (level === 0 && name !== METADATA_VERSION) || (level >= range.minLevel && level <= range.maxLevel);
}
