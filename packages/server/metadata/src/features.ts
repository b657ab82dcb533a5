/**
 * Features and their levels (KIP-584), and the one table of what each level permits. A node that does not support the
 * cluster's level stops, because it would silently drop unknown fields.
 *
 * A broker's registration includes its supported features and its machine at every level. No decision of an older
 * release depends on them, and losing the machine field only affects how replicas are spread across machines.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';

/** The record types and fields of the metadata log. Level 1 has brokers, unreplicated topics and configurations. */
export const METADATA_VERSION = 'metadata.version';
/** Kafka's transaction.version. Level 0 has no transactions, and there is no level 1. */
export const TRANSACTION_VERSION = 'transaction.version';
/** The storage format of partition logs. At level 0, everything is in LevelDB. It cannot be downgraded. */
export const STORAGE_VERSION = 'storage.version';
/** Kafka's streams.version. It cannot be downgraded, because earlier releases cannot read the groups' records. */
export const STREAMS_VERSION = 'streams.version';
/** The state of share groups and durable calls. It cannot be downgraded, because earlier releases cannot read it. */
export const QUEUE_VERSION = 'queue.version';

/** The levels that this release uses for a new cluster, and the highest that it supports. */
export const SUPPORTED_METADATA_VERSION = 13;
export const SUPPORTED_TRANSACTION_VERSION = 6;
export const SUPPORTED_STORAGE_VERSION = 5;
export const SUPPORTED_STREAMS_VERSION = 1;
export const SUPPORTED_QUEUE_VERSION = 1;

/** Each capability with its feature, the level that introduces it, and its name in errors. */
const CAPABILITIES = {
  /** Also ISR changes, reassignments, eligible and offline replicas, and decommissioning. */
  replication: [METADATA_VERSION, 2, 'replication'],
  users: [METADATA_VERSION, 3, 'users and ACLs'],
  mirrors: [METADATA_VERSION, 4, 'cluster links and mirrors'],
  quotas: [METADATA_VERSION, 4, 'quotas'],
  clientMetrics: [METADATA_VERSION, 5, 'client metrics subscriptions'],
  groupConfigs: [METADATA_VERSION, 5, 'consumer group configurations'],
  tenants: [METADATA_VERSION, 6, 'tenants'],
  userGroups: [METADATA_VERSION, 7, 'groups of users'],
  auditTopic: [METADATA_VERSION, 7, 'the audit log topic'],
  scopedRequestIds: [METADATA_VERSION, 7, 'request ids that are scoped to their principal and content'],
  controllerState: [METADATA_VERSION, 8, 'self-healing and the record of deleted topics'],
  histories: [METADATA_VERSION, 9, "identities of metadata histories and of the voters' disks"],
  markerCompaction: [METADATA_VERSION, 9, 'compaction of transaction markers'],
  scrubs: [METADATA_VERSION, 10, 'stored progress of scrubs and database repairs'],
  truncations: [METADATA_VERSION, 11, 'recorded truncations'],
  requestSeries: [METADATA_VERSION, 11, 'series of produce requests'],
  credentials: [METADATA_VERSION, 12, 'shared sessions and the groups of delegation tokens'],
  lineage: [METADATA_VERSION, 13, 'the lineage of mirror partitions'],
  /** KIP-890. An earlier release would misinterpret transactional data. */
  transactions: [TRANSACTION_VERSION, 2, 'transactions'],
  /** KIP-939. An earlier release would time them out. */
  preparedTransactions: [TRANSACTION_VERSION, 3, 'prepared transactions'],
  /** An earlier release would not notify the affected leaders of a higher epoch. */
  directCommits: [TRANSACTION_VERSION, 4, 'single-batch transactions that the leader commits'],
  /** An earlier release rejects producers' markers, and never aborts such transactions. */
  leaderCommits: [TRANSACTION_VERSION, 5, 'single-partition transactions that the leader commits'],
  /** An earlier release rejects a transaction whose sequence numbers do not start at 0. */
  keptEpochs: [TRANSACTION_VERSION, 6, 'producers that keep their epoch'],
  valueFiles: [STORAGE_VERSION, 1, 'value files for large writes, and a journal for small ones'],
  /** An earlier release would remove the files without updating the list. */
  journalLedger: [STORAGE_VERSION, 2, "the list of the journal's files"],
  /** A log starts from its checkpoint, and may have no database yet. */
  stateCheckpoints: [STORAGE_VERSION, 3, "checkpoints of the logs' state"],
  /** Only release 0.4 writes them. An earlier one would read holes in value files, and reject the journal's records. */
  sharedFiles: [STORAGE_VERSION, 4, 'shared files, which store large batches once'],
  /** Release 0.4 would not find the batches of a partition whose directory comes back. */
  unclaimedFiles: [STORAGE_VERSION, 5, 'dissolving shared files while a partition is absent'],
  streamsGroups: [STREAMS_VERSION, 1, 'streams groups'],
  /** An earlier release would ignore a pause, a rate or a filter, and cannot load a redriven record. */
  durableCalls: [QUEUE_VERSION, 1, 'queue controls, dead letter operations and durable calls'],
} as const;

export type Capability = keyof typeof CAPABILITIES;

/** A metadata image, or anything else that knows the cluster's feature levels. */
export interface FeatureLevels {
  readonly features: Pick<ReadonlyMap<string, number>, 'get'>;
}

export function requiredLevel(capability: Capability): number {
  return CAPABILITIES[capability][1];
}

export function supports({ features }: FeatureLevels, capability: Capability): boolean {
  return (features.get(CAPABILITIES[capability][0]) ?? 0) >= requiredLevel(capability);
}

/** The reason and the remedy for a capability that the cluster does not support. */
export function describeUnsupported(capability: Capability): string {
  const [feature, level, name] = CAPABILITIES[capability];
  return `The cluster needs ${feature} ${level} for ${name}. Upgrade all nodes to this release, then run "barnabas features upgrade --feature ${feature}=${level}"`;
}

/** Throws UNSUPPORTED_VERSION unless the cluster supports the capability. */
export function requireSupport(levels: FeatureLevels, capability: Capability): void {
  if (!supports(levels, capability))
    throw new BarnabasError('UNSUPPORTED_VERSION', `${describeUnsupported(capability)}.`);
}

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
  [QUEUE_VERSION, { minLevel: 1, maxLevel: SUPPORTED_QUEUE_VERSION }],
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

// The levels under the names that 0.3.0 exports. New code calls `supports`.
export const REPLICATION_METADATA_VERSION = requiredLevel('replication');
export const USERS_METADATA_VERSION = requiredLevel('users');
export const MIRRORS_METADATA_VERSION = requiredLevel('mirrors');
export const QUOTAS_METADATA_VERSION = requiredLevel('quotas');
export const CLIENT_METRICS_METADATA_VERSION = requiredLevel('clientMetrics');
export const TENANTS_METADATA_VERSION = requiredLevel('tenants');
export const ACCESS_METADATA_VERSION = requiredLevel('userGroups');
export const CONTROLLER_STATE_METADATA_VERSION = requiredLevel('controllerState');
export const IDENTITY_METADATA_VERSION = requiredLevel('histories');
export const SCRUB_METADATA_VERSION = requiredLevel('scrubs');
export const TRUNCATIONS_METADATA_VERSION = requiredLevel('truncations');
export const REQUEST_SERIES_METADATA_VERSION = requiredLevel('requestSeries');
export const CREDENTIALS_METADATA_VERSION = requiredLevel('credentials');
export const LINEAGE_METADATA_VERSION = requiredLevel('lineage');
export const PREPARED_TRANSACTION_VERSION = requiredLevel('preparedTransactions');
export const DIRECT_TRANSACTION_VERSION = requiredLevel('directCommits');
export const LEADER_COMMIT_TRANSACTION_VERSION = requiredLevel('leaderCommits');
export const KEPT_EPOCH_TRANSACTION_VERSION = requiredLevel('keptEpochs');
export const VALUE_FILES_STORAGE_VERSION = requiredLevel('valueFiles');
export const JOURNAL_LEDGER_STORAGE_VERSION = requiredLevel('journalLedger');
export const STATE_CHECKPOINTS_STORAGE_VERSION = requiredLevel('stateCheckpoints');
