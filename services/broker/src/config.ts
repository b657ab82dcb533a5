/**
 * Broker configuration, using Kafka's keys and defaults where they exist. Barnabas-specific keys start with
 * `barnabas.`. Only keys that have an effect are defined. Topic defaults come from @barnabas/metadata, so that the
 * broker's `log.retention.ms` and the topic's `retention.ms` share one definition.
 */
import { HOUR_MS, KiB, MiB, MINUTE_MS } from '@barnabas/common';
import {
  advertisedListeners,
  boolean,
  defineConfig,
  enumeration,
  integer,
  key,
  list,
  listeners,
  long,
  string,
} from '@barnabas/common/config';
import type { ConfigEntry, ConfigOf } from '@barnabas/common/config';
import {
  clientApiKeys,
  clientApiRules,
  clockKeys,
  cordonKeys,
  groupLimitKeys,
  loggingKeys,
  replicationThrottleKeys,
  scrubKeys,
  topicDefaultKeys,
} from '@barnabas/metadata';

/** A built-in assignor's name or a module path. Anything else is treated as a typo. */
const assignorName = string({
  pattern: /^(uniform|range|.*[/\\.].*)$/,
  allowed: 'uniform, range, or the path of a custom assignor module',
});

const MAX_DELIVERY_COUNT_LIMIT = 10_000;

type Numbers<Min extends string, Key extends string, Max extends string> = Readonly<Record<Min | Key | Max, number>>;

/** Requires the default for all groups to lie within the bounds for a single group. */
function between<Min extends string, Key extends string, Max extends string>(min: Min, name: Key, max: Max) {
  return {
    key: name,
    holds: (config: Numbers<Min, Key, Max>) => config[min] <= config[name] && config[name] <= config[max],
    allowed: `from ${min} to ${max}`,
  };
}

export const brokerConfig = defineConfig(
  {
    ...clientApiKeys({
      'request.timeout.ms': 'How long the broker waits for a response from the controller before it retries.',
      'barnabas.queued.max.stream.bytes':
        'Maximum bytes from one produce stream waiting to be written to disk. Beyond that, the broker pauses the stream.',
      'barnabas.fetch.stream.buffer.bytes':
        'Bytes that the broker buffers for one Subscribe stream whose client is not reading. Each leader may add one more message.',
    }),
    ...topicDefaultKeys,
    ...replicationThrottleKeys,
    ...loggingKeys,
    ...cordonKeys,
    ...clockKeys,

    // Identity and addresses.
    'node.id': key(integer({ min: 0 }), { required: true, doc: 'The id of this broker, unique among brokers.' }),
    'barnabas.machine': key(string({ minLength: 1 }), {
      default: null,
      doc: 'The machine that this broker runs on. Replicas of a partition are placed on different machines when possible. Default: the host name. If several containers may share a host, set it to the name of that host.',
    }),
    'log.dir': key(string({ minLength: 1 }), { required: true, doc: 'The directory for partition logs.' }),
    'log.dirs': key(list(string({ minLength: 1 }), { min: 1, unique: true }), {
      default: null,
      doc: 'Directories for partition logs, one per disk. Overrides log.dir (docs/operations.md#multiple-disks-jbod).',
    }),
    listeners: key(listeners(), {
      default: [{ name: 'CLIENT', host: '', port: 7700 }],
      doc: 'The addresses that the broker listens on.',
    }),
    'advertised.listeners': key(advertisedListeners(), {
      default: null,
      doc: 'The addresses that the broker advertises to clients and other nodes. Default: the bound addresses.',
    }),

    // Communication with the controller.
    'broker.heartbeat.interval.ms': key(integer({ min: 1 }), {
      default: 2000,
      doc: 'Interval between the broker’s heartbeats to the controller. A quarter of the controller’s broker.session.timeout.ms applies if that is shorter.',
    }),
    'initial.broker.registration.timeout.ms': key(integer({ min: 1 }), {
      default: 60_000,
      doc: 'How long a starting broker tries to register before it gives up.',
    }),
    'controlled.shutdown.enable': key(boolean(), {
      default: true,
      doc: 'Whether the broker asks the controller to move its leaderships before it shuts down.',
    }),
    'barnabas.ready.timeout.ms': key(integer({ min: 0 }), {
      default: 10 * MINUTE_MS,
      doc: 'Maximum time that the broker is not ready while its replicas catch up.',
    }),
    'barnabas.shutdown.wait.ms': key(integer({ min: 0 }), {
      default: 0,
      doc: 'Maximum time that a stopping broker waits for other replicas to catch up, if a partition would reject writes without it. Limited to half of the grace period.',
    }),

    // Limits per request and client.
    'queued.max.request.bytes': key(long({ min: 1 }), {
      default: 64 * MiB,
      doc: 'Limit on bytes from all clients waiting to be written to disk. One client may hold twice the remaining capacity; beyond that, the broker pauses its produce streams.',
    }),

    // Replication.
    'replica.lag.time.max.ms': key(integer({ min: 1 }), {
      default: 30_000,
      doc: 'How long a follower may lag behind its leader before it is removed from the ISR.',
    }),
    'replica.fetch.max.bytes': key(integer({ min: KiB }), {
      default: MiB,
      doc: 'Maximum bytes per partition in one message to a follower. At least one batch is always sent.',
    }),
    'replica.fetch.response.max.bytes': key(integer({ min: KiB }), {
      default: 10 * MiB,
      doc: 'Maximum bytes of batches fetched from one leader and not yet written to disk. In-sync partitions get the same amount again when other partitions use it all.',
    }),
    'replica.socket.timeout.ms': key(integer({ min: 10 }), {
      default: 10_000,
      doc: 'How long a replication stream may be silent before it is closed. Kafka’s default is 30,000; here a silent stream should be replaced before replica.lag.time.max.ms removes its followers from the ISR.',
    }),

    'replica.selector.class': key(
      enumeration(['RackAwareReplicaSelector', 'org.apache.kafka.common.replica.RackAwareReplicaSelector']),
      {
        default: null,
        doc:
          'Selects the replica for consumers that set client.rack, and for gateways that set broker.rack. With RackAwareReplicaSelector they read from a ' +
          'replica in their rack; otherwise they read from the leader.',
      },
    ),

    // Logs.
    'log.retention.minutes': key(integer({ min: 1 }), {
      default: null,
      doc: 'Retention time in minutes. Used if log.retention.ms is not set.',
    }),
    'log.retention.hours': key(integer({ min: 1 }), {
      default: null,
      doc: 'Retention time in hours. Used if neither log.retention.ms nor log.retention.minutes is set.',
    }),
    'log.roll.hours': key(integer({ min: 1 }), {
      default: null,
      doc: 'Maximum segment age in hours. Used if log.roll.ms is not set.',
    }),
    'log.roll.jitter.hours': key(integer({ min: 0 }), {
      default: null,
      doc: 'Segment roll jitter in hours. Used if log.roll.jitter.ms is not set.',
    }),
    'log.retention.check.interval.ms': key(long({ min: 1 }), {
      default: 300_000,
      doc: 'How often logs are checked for segments that have exceeded retention.',
    }),
    'remote.log.storage.location': key(string(), {
      default: null,
      doc: 'Remote storage for topics with remote.storage.enable: s3://bucket/prefix, or a directory shared by all brokers. Credentials come from the AWS SDK’s default chain: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a profile, or an IAM role.',
    }),
    'remote.log.storage.endpoint': key(string({ pattern: /^https?:\/\/.+/, allowed: 'an HTTP or HTTPS URL' }), {
      default: null,
      doc: 'The endpoint of an S3-compatible store other than Amazon S3.',
    }),
    'remote.log.storage.region': key(string(), { default: 'us-east-1', doc: 'The region of the bucket.' }),
    'remote.log.storage.sse': key(enumeration(['AES256', 'aws:kms', 'aws:kms:dsse']), {
      default: null,
      doc: 'Server-side encryption of uploaded segments. Default: the bucket’s own setting.',
    }),
    'remote.log.storage.sse.kms.key.id': key(string(), {
      default: null,
      doc: 'The ID, ARN or alias of the KMS key that encrypts uploaded segments. Implies remote.log.storage.sse=aws:kms.',
    }),
    'remote.log.manager.task.interval.ms': key(long({ min: 1 }), {
      default: 30_000,
      doc: 'How often closed segments are copied to remote storage and local.retention.ms and local.retention.bytes are applied.',
    }),
    'remote.log.manager.copy.max.bytes.per.second': key(long({ min: 1 }), {
      default: Number.MAX_SAFE_INTEGER,
      doc: 'Maximum rate in bytes per second at which this broker copies to remote storage.',
    }),
    'log.cleaner.enable': key(boolean(), {
      default: true,
      doc: 'Enables log compaction for topics whose cleanup.policy includes compact.',
    }),
    'log.cleaner.backoff.ms': key(long({ min: 1 }), {
      default: 15_000,
      doc: 'How often the log cleaner checks for logs to compact.',
    }),
    'log.cleaner.dedupe.buffer.size': key(long({ min: MiB }), {
      default: 128 * MiB,
      doc: 'Maximum memory for the keys of one compaction pass, at 24 bytes per key. A log with more keys takes several passes.',
    }),
    'log.cleaner.io.max.bytes.per.second': key(long({ min: 1 }), {
      default: Number.MAX_SAFE_INTEGER,
      doc: 'Maximum bytes per second that compaction reads and writes, across all logs.',
    }),
    'replica.high.watermark.checkpoint.interval.ms': key(long({ min: 1 }), {
      default: 5000,
      doc: 'How often high watermarks are written to disk.',
    }),
    'producer.id.expiration.ms': key(integer({ min: 1 }), {
      default: 86_400_000,
      doc: 'How long a partition keeps the state of an idempotent producer that has stopped writing.',
    }),
    // Groups.
    'offsets.topic.num.partitions': key(integer({ min: 1, max: 10_000 }), {
      default: 50,
      doc:
        'Number of partitions that __consumer_offsets is created with. It cannot change later, because it ' +
        'determines each group’s coordinator.',
    }),
    'offsets.topic.replication.factor': key(integer({ min: 1 }), {
      default: 3,
      doc: 'Replication factor that __consumer_offsets is created with. It is reduced to the number of available brokers if necessary, but not below the controllers’ default.replication.factor.',
    }),
    'offsets.topic.segment.bytes': key(integer({ min: MiB }), {
      default: 100 * MiB,
      doc: 'The segment.bytes that __consumer_offsets is created with. Only full segments are compacted, and a new coordinator reads all segments when it takes over.',
    }),
    'offsets.commit.timeout.ms': key(integer({ min: 1 }), {
      default: 5000,
      doc: 'How long a group coordinator waits for its writes to reach the disks of all in-sync replicas.',
    }),
    'offset.metadata.max.bytes': key(integer({ min: 0 }), {
      default: 4096,
      doc: 'Maximum size in bytes of the metadata attached to a committed offset.',
    }),
    'offsets.retention.minutes': key(integer({ min: 1 }), {
      default: 10_080,
      doc: 'How long to retain empty groups, and committed offsets of topics that no group member subscribes to. The offsets of Streams applications, persistent queries and sink connectors do not expire.',
    }),
    'offsets.retention.check.interval.ms': key(long({ min: 1 }), {
      default: 600_000,
      doc: 'How often group coordinators check for expired offsets.',
    }),
    'group.consumer.session.timeout.ms': key(integer({ min: 10 }), {
      default: 45_000,
      doc: 'How long the coordinator waits for a heartbeat before it removes a member from a consumer group.',
    }),
    'group.consumer.heartbeat.interval.ms': key(integer({ min: 1 }), {
      default: 5000,
      doc:
        'Heartbeat interval for consumer group members. Also the maximum time that the coordinator holds a ' +
        'heartbeat while it waits for an update to return.',
    }),
    ...groupLimitKeys,
    'group.consumer.max.size': key(integer({ min: 1 }), {
      default: 2_147_483_647,
      doc: 'Maximum number of members in a consumer group.',
    }),
    'group.consumer.assignors': key(list(assignorName, { min: 1, unique: true }), {
      default: ['uniform', 'range'],
      doc: 'Server-side assignors that members may request. The first is the default. A custom assignor is a module that exports `assignor` (docs/operations.md).',
    }),
    'group.initial.rebalance.delay.ms': key(integer({ min: 0 }), {
      default: 3000,
      doc: 'How long the first rebalance of a group waits for more members. Applies to groups with client-side assignment, such as those of Kafka Streams.',
    }),
    'group.min.session.timeout.ms': key(integer({ min: 1 }), {
      default: 6000,
      doc: 'Minimum session timeout that a member may request in a group with client-side assignment.',
    }),
    'group.max.session.timeout.ms': key(integer({ min: 1 }), {
      default: 1_800_000,
      doc: 'Maximum session timeout that a member may request in a group with client-side assignment.',
    }),

    // Transactions.
    'transaction.state.log.num.partitions': key(integer({ min: 1, max: 10_000 }), {
      default: 50,
      doc:
        'Number of partitions that __transaction_state is created with. It cannot change later, because it ' +
        'determines each transactional id’s coordinator.',
    }),
    'transaction.state.log.replication.factor': key(integer({ min: 1 }), {
      default: 3,
      doc: 'Replication factor that __transaction_state is created with. It is reduced to the number of available brokers if necessary, but not below the controllers’ default.replication.factor.',
    }),
    'transaction.state.log.segment.bytes': key(integer({ min: MiB }), {
      default: 100 * MiB,
      doc: 'The segment.bytes that __transaction_state is created with. Only full segments are compacted, and a new coordinator reads all segments when it takes over.',
    }),
    'transaction.state.log.min.isr': key(integer({ min: 1 }), {
      default: 2,
      doc: 'The min.insync.replicas that __transaction_state is created with. It is reduced if the topic has fewer replicas, so that one broker may be down.',
    }),
    'transaction.max.timeout.ms': key(integer({ min: 1 }), {
      default: 900_000,
      doc: 'Maximum transaction timeout that a producer may request.',
    }),
    'transaction.two.phase.commit.enable': key(boolean(), {
      default: false,
      doc: 'Whether producers may prepare transactions for two-phase commit (KIP-939). A prepared transaction has no timeout, and read_committed consumers wait at its first record until it completes.',
    }),
    'transactional.id.expiration.ms': key(integer({ min: 1 }), {
      default: 604_800_000,
      doc: 'How long the coordinator keeps a transactional id that starts no transaction.',
    }),

    // Streams groups.
    'group.streams.session.timeout.ms': key(integer({ min: 1_000 }), {
      default: 45_000,
      doc: 'How long the coordinator waits for a heartbeat before it removes a member from a streams group. Kafka Streams uses this value instead of its own session.timeout.ms.',
    }),
    'group.streams.heartbeat.interval.ms': key(integer({ min: 100 }), {
      default: 5000,
      doc: 'Heartbeat interval for streams group members, capped at a third of their session timeout.',
    }),
    'group.streams.max.size': key(integer({ min: 1 }), {
      default: 2_147_483_647,
      doc: 'Maximum number of members (Kafka Streams threads) in a streams group.',
    }),
    'group.streams.initial.rebalance.delay.ms': key(integer({ min: 0 }), {
      default: 3000,
      doc: 'How long a new streams group waits for more members before tasks are assigned.',
    }),
    'group.streams.num.standby.replicas': key(integer({ min: 0, max: 100 }), {
      default: 0,
      doc: 'Number of standby replicas of each task’s state that other processes in a streams group keep for fast failover.',
    }),
    'group.streams.task.offset.interval.ms': key(integer({ min: 1 }), {
      default: 60_000,
      doc: 'How often streams group members report the offsets of their task state.',
    }),
    'group.streams.acceptable.recovery.lag': key(integer({ min: 0 }), {
      default: 10_000,
      doc: 'Maximum number of state records that a streams group member may lag behind and still be eligible to take over a task.',
    }),

    // Share groups.
    'share.coordinator.state.topic.num.partitions': key(integer({ min: 1, max: 10_000 }), {
      default: 50,
      doc:
        'Number of partitions that __share_group_state is created with. It cannot change later, because it ' +
        'determines each share group’s coordinator.',
    }),
    'share.coordinator.state.topic.replication.factor': key(integer({ min: 1 }), {
      default: 3,
      doc: 'Replication factor that __share_group_state is created with. It is reduced to the number of available brokers if necessary.',
    }),
    'share.coordinator.state.topic.min.isr': key(integer({ min: 1 }), {
      default: 2,
      doc: 'The min.insync.replicas that __share_group_state is created with. It is reduced if the topic has fewer replicas, so that one broker may be down.',
    }),
    'share.coordinator.state.topic.segment.bytes': key(integer({ min: MiB }), {
      default: 100 * MiB,
      doc: 'The segment.bytes that __share_group_state is created with. Only full segments are compacted, and a new coordinator reads all segments when it takes over.',
    }),
    'group.share.delivery.count.limit': key(integer({ min: 1, max: MAX_DELIVERY_COUNT_LIMIT }), {
      default: 5,
      doc: 'Default maximum number of delivery attempts for a record in a share group.',
    }),
    'group.share.record.lock.duration.ms': key(integer({ min: 1 }), {
      default: 30_000,
      doc: 'Default time that a share consumer may hold a record before it is redelivered to others.',
    }),
    'group.share.partition.max.record.locks': key(integer({ min: 1 }), {
      default: 2000,
      doc: 'Maximum number of unacknowledged records per partition in a share group.',
    }),
    'group.share.max.size': key(integer({ min: 1 }), {
      default: 2000,
      doc: 'Maximum number of consumers in a share group.',
    }),
    'group.share.max.groups': key(integer({ min: 1 }), {
      default: 2_147_483_647,
      doc: 'Maximum number of share groups that one broker coordinates. No limit by default; early releases of Kafka allowed 10.',
    }),
    'group.share.min.delivery.count.limit': key(integer({ min: 1, max: MAX_DELIVERY_COUNT_LIMIT }), {
      default: 1,
      doc: 'Minimum delivery limit that a share group may set. Kafka’s default is 2. A limit of 1 disables redelivery.',
    }),
    'group.share.max.delivery.count.limit': key(integer({ min: 1, max: MAX_DELIVERY_COUNT_LIMIT }), {
      default: MAX_DELIVERY_COUNT_LIMIT,
      doc: 'Maximum delivery limit that a share group may set. Kafka’s default is 10.',
    }),
    'group.share.min.record.lock.duration.ms': key(integer({ min: 1 }), {
      default: 1,
      doc: 'Minimum record lock duration that a share group may set. Kafka’s default is 15000; here shorter locks have no extra cost.',
    }),
    'group.share.max.record.lock.duration.ms': key(integer({ min: 1 }), {
      default: 2_147_483_647,
      doc: 'Maximum record lock duration that a share group may set. Kafka’s default is 60000; here processing a record may take days.',
    }),

    'group.share.min.partition.max.record.locks': key(integer({ min: 1 }), {
      default: 1,
      doc: 'Minimum share.partition.max.record.locks that a share group may set.',
    }),
    'group.share.max.partition.max.record.locks': key(integer({ min: 1 }), {
      default: 2_147_483_647,
      doc: 'Maximum share.partition.max.record.locks that a share group may set.',
    }),

    'barnabas.log.stray.delete.delay.ms': key(long({ min: 0 }), {
      default: 7 * 24 * HOUR_MS,
      doc: 'How long to keep a stray partition: one that the broker finds on disk at startup but is not assigned to it. Its files are reused if it is assigned again. They are kept indefinitely unless the metadata shows that the partition was deleted or moved. Also applies to the records that a follower truncates after a failover, and to a replica that is moved while it is not following its leader.',
    }),
    ...scrubKeys,
    'barnabas.log.repair.timeout.ms': key(long({ min: 0 }), {
      default: 300_000,
      doc: 'How long a damaged replica waits for brokers that do not respond, if no other broker has the damaged batches. The replica then goes offline.',
    }),
    'barnabas.log.journal.bytes': key(long({ min: 0 }), {
      default: 128 * MiB,
      doc: 'Approximate size limit in bytes of the write-ahead journal of each log directory, on disk and in memory. All partitions of the directory share its syncs. With more than 512 partitions in use, the limit grows in proportion, up to three times this value. 0 disables it, and each partition syncs for itself.',
    }),
    'barnabas.log.shared.files.enable': key(boolean(), {
      default: true,
      doc: 'Has no effect. Brokers write no shared files, and move the batches in those of release 0.4 to their partitions in the background.',
    }),
    'barnabas.log.min.free.bytes': key(long({ min: -1 }), {
      default: -1,
      doc: 'Free space to reserve on the disk of each log directory, because deleting data needs some space first. -1 reserves 5% of the disk, between 32 MiB and 1 GiB, but no more than 20% of a small disk.',
    }),
    'barnabas.log.max.open.partitions': key(integer({ min: 1 }), {
      default: 1000,
      doc: 'Maximum number of open partition databases. Idle ones are closed to stay below the limit.',
    }),
    'barnabas.log.tail.cache.bytes': key(long({ min: 0 }), {
      default: 64 * MiB,
      doc: 'Memory for caching recent batches across all partitions, which serves consumers at the end of the log. Batches over 8 KiB that are already on disk use at most 4 MiB of it; older ones are read from the page cache.',
    }),
  },
  [
    ...clientApiRules,
    {
      key: 'group.consumer.heartbeat.interval.ms',
      holds: (config) => config['group.consumer.heartbeat.interval.ms'] < config['group.consumer.session.timeout.ms'],
      allowed: 'less than group.consumer.session.timeout.ms',
    },
    {
      key: 'group.min.session.timeout.ms',
      holds: (config) => config['group.min.session.timeout.ms'] <= config['group.max.session.timeout.ms'],
      allowed: 'at most group.max.session.timeout.ms',
    },
    between(
      'group.consumer.min.session.timeout.ms',
      'group.consumer.session.timeout.ms',
      'group.consumer.max.session.timeout.ms',
    ),
    between(
      'group.consumer.min.heartbeat.interval.ms',
      'group.consumer.heartbeat.interval.ms',
      'group.consumer.max.heartbeat.interval.ms',
    ),
    between(
      'group.share.min.delivery.count.limit',
      'group.share.delivery.count.limit',
      'group.share.max.delivery.count.limit',
    ),
    between(
      'group.share.min.partition.max.record.locks',
      'group.share.partition.max.record.locks',
      'group.share.max.partition.max.record.locks',
    ),
    between(
      'group.share.min.record.lock.duration.ms',
      'group.share.record.lock.duration.ms',
      'group.share.max.record.lock.duration.ms',
    ),
  ],
);

export type BrokerConfig = ConfigOf<typeof brokerConfig>;

export const logDirectories = (config: Pick<BrokerConfig, 'log.dir' | 'log.dirs'>): readonly string[] =>
  config['log.dirs'] ?? [config['log.dir']];

/** Alternatives to a key that use coarser units, finest first. */
const COARSER_UNIT_KEYS: Readonly<Record<string, readonly (readonly [key: keyof BrokerConfig, unitMs: number])[]>> = {
  'log.retention.ms': [
    ['log.retention.minutes', MINUTE_MS],
    ['log.retention.hours', HOUR_MS],
  ],
  'log.roll.ms': [['log.roll.hours', HOUR_MS]],
  'log.roll.jitter.ms': [['log.roll.jitter.hours', HOUR_MS]],
};

/** Returns the broker's static configuration by key, with millisecond values derived from any hour or minute keys. */
export function brokerConfigEntries(config: BrokerConfig): readonly ConfigEntry[] {
  const entries = brokerConfig.entries(config);
  const entriesByKey = new Map(entries.map((entry) => [entry.key, entry]));
  return entries.map((entry) => {
    if (entry.source !== 'default') return entry;
    for (const [key, unitMs] of COARSER_UNIT_KEYS[entry.key] ?? []) {
      const coarse = entriesByKey.get(key);
      if (coarse === undefined || coarse.value === null) continue;
      return { ...entry, value: String(Number(coarse.value) * unitMs), source: coarse.source };
    }
    return entry;
  });
}
