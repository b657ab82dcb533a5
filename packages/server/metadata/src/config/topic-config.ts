/**
 * Topic configuration, with Kafka's keys, defaults and limits. There is a key for everything that the partition log,
 * the leader and elections act on, and no key without an effect. For example, there is no compression.lz4.level,
 * because this lz4 codec has only one level.
 *
 * Every topic key has a broker key that provides its default: Kafka's "server default property" (`retention.ms` ↔
 * `log.retention.ms`). Brokers include these keys in their own definition (`topicDefaultKeys`), so both names are
 * parsed in the same way.
 *
 * One default differs from Kafka's: flush.messages is 1 rather than unlimited. A record acknowledged with acks=all is
 * then on the disk of every in-sync replica, and survives a simultaneous power loss on all of them. Concurrent writes
 * share a sync, so this costs far less than one sync per record.
 */
import { HOUR_MS, WEEK_MS } from '@barnabas/common';
import { boolean, defineConfig, double, enumeration, integer, key, list, long, string } from '@barnabas/common/config';
import type { ConfigKeys, ValuesOf } from '@barnabas/common/config';

/** Represents Kafka's Long.MAX_VALUE with the largest safe integer. */
const UNLIMITED = Number.MAX_SAFE_INTEGER;

const cleanupPolicies = {
  ...list(enumeration(['delete', 'compact']), { unique: true }),
  allowed: 'delete, compact, or both',
};

/** The replicas to throttle: `*` for all of a topic's replicas, or a list of partition:broker pairs. */
const throttledReplicas = list(string({ pattern: /^(\*|\d+:\d+)$/, allowed: '* or partition:broker' }), {
  unique: true,
});

const schemaValidation = (part: 'key' | 'value') =>
  key(enumeration(['none', 'subject', 'registered']), {
    default: 'none',
    doc:
      `Rejects records whose ${part} does not begin with the id of a registered schema. With subject, the ` +
      `schema must be registered under TOPIC-${part}; with registered, under any subject.`,
  });

const topicKeys = {
  'cleanup.policy': key(cleanupPolicies, {
    default: ['delete'],
    doc:
      'How old records are removed. delete removes them according to retention.ms and retention.bytes; compact ' +
      'keeps only the latest record for each key. If empty, all records are kept.',
  }),
  'compression.gzip.level': key(integer({ min: -1, max: 9 }), {
    default: -1,
    doc: 'Compression level when compression.type is gzip. -1 uses the library’s default.',
  }),
  'compression.type': key(enumeration(['producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd']), {
    default: 'producer',
    doc: 'Compression codec for batches in the log. producer keeps the codec that the producer used.',
  }),
  'compression.zstd.level': key(integer({ min: 1, max: 22 }), {
    default: 3,
    doc: 'Compression level when compression.type is zstd.',
  }),
  'delete.retention.ms': key(long({ min: 0 }), {
    default: 24 * HOUR_MS,
    doc: 'How long in milliseconds a tombstone or a transaction marker is retained after it is first compacted. A consumer must read the log from start to end within this time.',
  }),
  'file.delete.delay.ms': key(long({ min: 0 }), {
    default: 60_000,
    doc: 'Delay in milliseconds before the local files of a deleted topic are removed. A broker removes them without delay when it restarts, or if it has not used the partition since startup.',
  }),
  'flush.messages': key(long({ min: 1 }), {
    default: 1,
    doc: 'Number of records after which the log is synced to disk. 1 syncs every write before it is acknowledged.',
  }),
  'flush.ms': key(long({ min: 0 }), {
    default: UNLIMITED,
    doc: 'Maximum time in milliseconds before written records are synced to disk.',
  }),
  'follower.replication.throttled.replicas': key(throttledReplicas, {
    default: [],
    doc: 'Replicas, as partition:broker or *, whose fetches are limited to follower.replication.throttled.rate while they catch up.',
  }),
  'key.index.allow.added.partitions': key(boolean(), {
    default: false,
    doc: 'Allows a topic to have both a key index and added partitions. Key conditions and key lookups then miss the records that a key has in its earlier partition.',
  }),
  'key.index.enable': key(boolean(), {
    default: false,
    doc: 'Maintains a key index, used for conditional appends on a key and for looking up one key without scanning its partition.',
  }),
  'key.schema.validation': schemaValidation('key'),
  'leader.replication.throttled.replicas': key(throttledReplicas, {
    default: [],
    doc: 'Replicas, as partition:broker or *, for which the leader limits replication to leader.replication.throttled.rate while they catch up.',
  }),
  'local.retention.bytes': key(long({ min: -2 }), {
    default: -2,
    doc: 'Bytes per partition to keep on local disk when remote.storage.enable is set. Older records are read from remote storage. -1 means no limit; -2 uses retention.bytes.',
  }),
  'local.retention.ms': key(long({ min: -2 }), {
    default: -2,
    doc: 'How long in milliseconds to keep records on local disk when remote.storage.enable is set. -1 means no limit; -2 uses retention.ms.',
  }),
  'max.compaction.lag.ms': key(long({ min: 1 }), {
    default: UNLIMITED,
    doc: 'Maximum time in milliseconds that a record remains uncompacted, regardless of min.cleanable.dirty.ratio.',
  }),
  'max.message.bytes': key(integer({ min: 0 }), {
    default: 1_048_588,
    doc: 'Largest record batch that is accepted, in bytes, after compression.',
  }),
  'message.timestamp.after.max.ms': key(long({ min: 0 }), {
    default: HOUR_MS,
    doc: 'How far a record’s timestamp may be ahead of the broker’s clock when message.timestamp.type is CreateTime.',
  }),
  'message.timestamp.before.max.ms': key(long({ min: 0 }), {
    default: UNLIMITED,
    doc: 'How far a record’s timestamp may be behind the broker’s clock when message.timestamp.type is CreateTime.',
  }),
  'message.timestamp.type': key(enumeration(['CreateTime', 'LogAppendTime']), {
    default: 'CreateTime',
    doc: 'Whether a record’s timestamp is set by the producer (CreateTime) or by the broker on arrival (LogAppendTime).',
  }),
  'min.cleanable.dirty.ratio': key(double({ min: 0, max: 1 }), {
    default: 0.5,
    doc: 'Fraction of a log, from 0 to 1, that must be uncompacted before compaction runs.',
  }),
  'min.compaction.lag.ms': key(long({ min: 0 }), {
    default: 0,
    doc: 'Minimum time in milliseconds that a record remains uncompacted.',
  }),
  'min.insync.replicas': key(integer({ min: 1 }), {
    default: 1,
    doc: 'Minimum number of in-sync replicas required to accept a write with acks=all.',
  }),
  'remote.log.copy.disable': key(boolean(), {
    default: false,
    doc: 'Stops copying segments to remote storage while remote.storage.enable is set. Remote data remains readable, and local data is kept according to retention.ms and retention.bytes.',
  }),
  'remote.log.delete.on.disable': key(boolean(), {
    default: false,
    doc: 'Whether setting remote.storage.enable to false deletes the records that exist only in remote storage. Otherwise they remain readable according to retention.ms and retention.bytes.',
  }),
  'remote.storage.enable': key(boolean(), {
    default: false,
    doc: 'Enables tiered storage: closed segments are copied to the brokers’ remote.log.storage.location. Requires cleanup.policy delete. Remote data remains readable if it is disabled later.',
  }),
  'retention.bytes': key(long({ min: -1 }), {
    default: -1,
    doc: 'Maximum bytes that each partition retains before its oldest records are deleted. -1 means no limit.',
  }),
  'retention.ms': key(long({ min: -1 }), {
    default: WEEK_MS,
    doc: 'How long in milliseconds records are retained. -1 means no limit.',
  }),
  'segment.bytes': key(integer({ min: 1_048_576 }), {
    default: 1_073_741_824,
    doc: 'Segment size in bytes. Retention deletes whole segments.',
  }),
  'segment.jitter.ms': key(long({ min: 0 }), {
    default: 0,
    doc: 'Maximum jitter subtracted from segment.ms, so that partitions do not all roll segments at the same time.',
  }),
  'segment.ms': key(long({ min: 1 }), {
    default: WEEK_MS,
    doc: 'Time in milliseconds after which a new segment is rolled, even if the current one is not full.',
  }),
  'unclean.leader.election.enable': key(boolean(), {
    default: false,
    doc: 'Whether an out-of-sync replica may become leader when no in-sync replica is left. This restores availability but loses records.',
  }),
  'value.schema.validation': schemaValidation('value'),
} as const satisfies ConfigKeys;

/** The topic keys by name. */
export const topicConfig = defineConfig(topicKeys);

/** A topic key. */
export type TopicConfigKey = keyof typeof topicKeys;
/** The effective configuration of a topic, under Kafka's own keys. */
export type TopicConfig = ValuesOf<typeof topicKeys>;

/** Maps each topic key to the broker key that provides its default. */
export const brokerSynonyms = {
  'cleanup.policy': 'log.cleanup.policy',
  'compression.gzip.level': 'compression.gzip.level',
  'compression.type': 'compression.type',
  'compression.zstd.level': 'compression.zstd.level',
  'delete.retention.ms': 'log.cleaner.delete.retention.ms',
  'file.delete.delay.ms': 'log.segment.delete.delay.ms',
  'flush.messages': 'log.flush.interval.messages',
  'flush.ms': 'log.flush.interval.ms',
  'follower.replication.throttled.replicas': 'follower.replication.throttled.replicas',
  'key.index.allow.added.partitions': 'log.key.index.allow.added.partitions',
  'key.index.enable': 'log.key.index.enable',
  'key.schema.validation': 'log.key.schema.validation',
  'leader.replication.throttled.replicas': 'leader.replication.throttled.replicas',
  'local.retention.bytes': 'log.local.retention.bytes',
  'local.retention.ms': 'log.local.retention.ms',
  'max.compaction.lag.ms': 'log.cleaner.max.compaction.lag.ms',
  'max.message.bytes': 'message.max.bytes',
  'message.timestamp.after.max.ms': 'log.message.timestamp.after.max.ms',
  'message.timestamp.before.max.ms': 'log.message.timestamp.before.max.ms',
  'message.timestamp.type': 'log.message.timestamp.type',
  'min.cleanable.dirty.ratio': 'log.cleaner.min.cleanable.ratio',
  'min.compaction.lag.ms': 'log.cleaner.min.compaction.lag.ms',
  'min.insync.replicas': 'min.insync.replicas',
  'remote.log.copy.disable': 'log.remote.log.copy.disable',
  'remote.log.delete.on.disable': 'log.remote.log.delete.on.disable',
  'remote.storage.enable': 'log.remote.storage.enable',
  'retention.bytes': 'log.retention.bytes',
  'retention.ms': 'log.retention.ms',
  'segment.bytes': 'log.segment.bytes',
  'segment.jitter.ms': 'log.roll.jitter.ms',
  'segment.ms': 'log.roll.ms',
  'unclean.leader.election.enable': 'unclean.leader.election.enable',
  'value.schema.validation': 'log.value.schema.validation',
} as const satisfies Readonly<Record<TopicConfigKey, string>>;

type Synonyms = typeof brokerSynonyms;
type TopicDefaultKeys = { readonly [K in TopicConfigKey as Synonyms[K]]: (typeof topicKeys)[K] };

/**
 * The broker keys that provide topic defaults, for inclusion in a broker's own definition (`defineConfig({
 * ...topicDefaultKeys, … })`). All of them are dynamic.
 */
export const topicDefaultKeys = Object.fromEntries(
  Object.entries(topicKeys).map(([name, definition]) => [
    brokerSynonyms[name as TopicConfigKey],
    { ...definition, doc: `Default for topics that do not set ${name}. ${definition.doc}`, dynamic: true },
  ]),
) as unknown as TopicDefaultKeys;

/** The replication throttle rates for replicas that are catching up (KIP-73). Both are dynamic. */
export const replicationThrottleKeys = {
  'follower.replication.throttled.rate': key(long({ min: 1 }), {
    default: UNLIMITED,
    dynamic: true,
    doc: 'Maximum bytes per second that this broker fetches for catching-up replicas listed in follower.replication.throttled.replicas.',
  }),
  'leader.replication.throttled.rate': key(long({ min: 1 }), {
    default: UNLIMITED,
    dynamic: true,
    doc: 'Maximum bytes per second that this broker sends to catching-up replicas listed in leader.replication.throttled.replicas.',
  }),
} as const satisfies ConfigKeys;

/** The dynamic log level. */
export const loggingKeys = {
  'log.level': key(enumeration(['debug', 'info', 'warn', 'error']), {
    default: null,
    dynamic: true,
    doc: 'Minimum log level. Default: the value of barnabas start --log-level. A value set for all brokers also applies to gateways.',
  }),
} as const satisfies ConfigKeys;

/** The wildcard for all directories of a broker. */
export const ALL_LOG_DIRS = '*';

/** The log directories that accept no new logs (KIP-1066). */
export const cordonKeys = {
  'cordoned.log.dirs': key(list(string({ minLength: 1 })), {
    default: [],
    dynamic: true,
    doc: 'Directories in log.dirs that receive no new logs. If set to * at runtime, the broker is assigned no new replicas.',
  }),
} as const satisfies ConfigKeys;

/** Protects data from a clock that is ahead. See docs/protocols/destruction.md. */
export const clockKeys = {
  'barnabas.clock.trust.delay.ms': key(long({ min: 0 }), {
    default: 86_400_000,
    dynamic: true,
    doc: 'How long a broker must run after its clock has jumped forward, or after a shutdown of the cluster, before older data expires by the new time. 0 trusts the clock at once, as Kafka does.',
  }),
} as const satisfies ConfigKeys;

/** The broker keys that can be changed at runtime. */
export const dynamicBrokerConfig = defineConfig({
  ...topicDefaultKeys,
  ...replicationThrottleKeys,
  ...loggingKeys,
  ...cordonKeys,
  ...clockKeys,
});

export type LogLevelSetting = ValuesOf<typeof loggingKeys>['log.level'];
