/**
 * A broker's configuration: Kafka's keys and defaults where Kafka has them. Keys of our own begin
 * with `barnabas.`. Only keys that do something are here; the defaults of topics come from
 * @barnabas/metadata, so that `log.retention.ms` here and `retention.ms` there are one rule.
 */
import {
  addresses,
  advertisedListeners,
  boolean,
  defineConfig,
  enumeration,
  integer,
  key,
  list,
  listeners,
  long,
  quorumVoters,
  string,
} from '@barnabas/common/config';
import type { ConfigEntry, ConfigOf } from '@barnabas/common/config';
import {
  cordonKeys,
  delegationTokenKeys,
  groupLimitKeys,
  loggingKeys,
  replicationThrottleKeys,
  topicDefaultKeys,
} from '@barnabas/metadata';

/** A name, or a path: what is neither is a slip of the pen. */
const assignorName = string({
  pattern: /^(uniform|range|.*[/\\.].*)$/,
  allowed: 'uniform, range, or the path of a module with an assignor of your own',
});

const KiB = 1024;
const MiB = 1024 * KiB;
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const MAX_DELIVERY_COUNT_LIMIT = 10_000;

type Numbers<Least extends string, Key extends string, Most extends string> = Readonly<
  Record<Least | Key | Most, number>
>;

/** The default of all groups is within what one of them may have. */
function between<Least extends string, Key extends string, Most extends string>(least: Least, name: Key, most: Most) {
  return {
    key: name,
    holds: (config: Numbers<Least, Key, Most>) => config[least] <= config[name] && config[name] <= config[most],
    allowed: `from ${least} to ${most}`,
  };
}

export const brokerConfig = defineConfig(
  {
    ...topicDefaultKeys,
    ...replicationThrottleKeys,
    ...loggingKeys,
    ...cordonKeys,

    // Who and where.
    'node.id': key(integer({ min: 0 }), { required: true, doc: 'The id of this broker, unique among brokers.' }),
    'broker.rack': key(string({ minLength: 1 }), {
      default: null,
      doc: 'The rack or zone in which this broker stands.',
    }),
    'barnabas.machine': key(string({ minLength: 1 }), {
      default: null,
      doc: 'The machine on which this broker runs: replicas of a partition go to different machines, as far as there are enough. Default: the host name. In containers name the machine beneath them, if several may run on it.',
    }),
    'log.dir': key(string({ minLength: 1 }), { required: true, doc: 'The directory of partition logs.' }),
    'log.dirs': key(list(string({ minLength: 1 }), { min: 1, unique: true }), {
      default: null,
      doc: 'Directories of partition logs, on a disk each, instead of log.dir (docs/operations.md#multiple-disks-jbod).',
    }),
    listeners: key(listeners(), {
      default: [{ name: 'CLIENT', host: '', port: 7700 }],
      doc: 'Where the broker listens.',
    }),
    'advertised.listeners': key(advertisedListeners(), {
      default: null,
      doc: 'Where others are told to reach the broker; what it is bound to unless set.',
    }),
    'controller.quorum.voters': key(quorumVoters(), {
      default: null,
      doc: 'The controllers that vote, where the configuration says so. Who else votes by now they tell themselves.',
    }),
    'controller.quorum.bootstrap.servers': key(addresses(), {
      default: null,
      doc: 'Controllers to ask for the others, where the quorum says who votes (KIP-853). This or controller.quorum.voters must be given.',
    }),

    // Life with the controller.
    'broker.heartbeat.interval.ms': key(integer({ min: 1 }), {
      default: 2000,
      doc: 'How often the broker tells the controller that it is alive.',
    }),
    'initial.broker.registration.timeout.ms': key(integer({ min: 1 }), {
      default: 60_000,
      doc: 'How long a starting broker tries to register before it gives up.',
    }),
    'controlled.shutdown.enable': key(boolean(), {
      default: true,
      doc: 'Whether a stopping broker asks the controller to move its leaderships away first.',
    }),
    'barnabas.ready.timeout.ms': key(integer({ min: 0 }), {
      default: 10 * MINUTE_MS,
      doc: 'How long a started broker reports NOT_SERVING at most while its replicas are not in sync.',
    }),
    'request.timeout.ms': key(integer({ min: 1 }), {
      default: 30_000,
      doc: 'How long the broker waits for an answer of the controller before it asks again.',
    }),
    ...delegationTokenKeys,

    // What one request or client may cost.
    'socket.request.max.bytes': key(integer({ min: 1 }), {
      default: 100 * MiB,
      doc: 'The most bytes of batches and records in one produce request.',
    }),
    'queued.max.request.bytes': key(long({ min: 1 }), {
      default: 64 * MiB,
      doc: 'Bytes that may wait for the disk, over all clients. A client may have twice as many as are left free; beyond that the broker stops reading its produce streams.',
    }),
    'barnabas.queued.max.stream.bytes': key(long({ min: 1 }), {
      default: 16 * MiB,
      doc: 'Bytes of one produce stream that may wait for the disk; beyond it the broker stops reading that stream.',
    }),
    'fetch.max.bytes': key(integer({ min: KiB }), {
      default: 8 * MiB,
      doc: 'The most bytes of batches in one message of a fetch stream, whatever the client asks for.',
    }),

    'barnabas.fetch.stream.buffer.bytes': key(integer({ min: 65_536 }), {
      default: 4 * MiB,
      doc: 'What the broker holds for one Subscribe stream whose client does not read; each leader may add one message.',
    }),

    // Replication.
    'replica.lag.time.max.ms': key(integer({ min: 1 }), {
      default: 30_000,
      doc: 'How long a follower may be without something that its leader has before it leaves the in-sync set.',
    }),
    'replica.fetch.max.bytes': key(integer({ min: KiB }), {
      default: MiB,
      doc: 'The most bytes of one partition in one message to a follower, but always at least one batch.',
    }),
    'replica.fetch.response.max.bytes': key(integer({ min: KiB }), {
      default: 10 * MiB,
      doc: 'Bytes of batches that a broker holds of one leader before they are on its disk, and as many again of partitions in sync while others take all of these.',
    }),
    'replica.socket.timeout.ms': key(integer({ min: 10 }), {
      default: 10_000,
      doc: 'How long nothing may be heard on a replication stream before it is given up. Kafka’s default is 30,000: a silent stream should be replaced before replica.lag.time.max.ms takes its followers out of in-sync sets.',
    }),

    'replica.selector.class': key(
      enumeration(['RackAwareReplicaSelector', 'org.apache.kafka.common.replica.RackAwareReplicaSelector']),
      {
        default: null,
        doc: 'Whom readers that give a rack (client.rack) read from: with RackAwareReplicaSelector a replica in their rack, else the leader.',
      },
    ),

    // Logs.
    'log.retention.minutes': key(integer({ min: 1 }), {
      default: null,
      doc: 'log.retention.ms in minutes; used where that is not set.',
    }),
    'log.retention.hours': key(integer({ min: 1 }), {
      default: null,
      doc: 'log.retention.ms in hours; used where neither that nor log.retention.minutes is set.',
    }),
    'log.roll.hours': key(integer({ min: 1 }), {
      default: null,
      doc: 'log.roll.ms in hours; used where that is not set.',
    }),
    'log.roll.jitter.hours': key(integer({ min: 0 }), {
      default: null,
      doc: 'log.roll.jitter.ms in hours; used where that is not set.',
    }),
    'log.retention.check.interval.ms': key(long({ min: 1 }), {
      default: 300_000,
      doc: 'How often logs are looked through for what retention drops.',
    }),
    'remote.log.storage.location': key(string(), {
      default: null,
      doc: 'Where segments of topics with remote.storage.enable go: s3://bucket/prefix, or a folder that all brokers share. Credentials come from the AWS SDK’s default chain: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a profile, or an IAM role.',
    }),
    'remote.log.storage.endpoint': key(string({ pattern: /^https?:\/\/.+/, allowed: 'an http or https address' }), {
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
      doc: 'How often closed segments are copied to the remote store, and local.retention.ms and local.retention.bytes applied.',
    }),
    'remote.log.manager.copy.max.bytes.per.second': key(long({ min: 1 }), {
      default: Number.MAX_SAFE_INTEGER,
      doc: 'How fast this broker copies to the remote store at most.',
    }),
    'log.cleaner.enable': key(boolean(), {
      default: true,
      doc: 'Whether logs of topics with cleanup.policy compact are compacted.',
    }),
    'log.cleaner.backoff.ms': key(long({ min: 1 }), {
      default: 15_000,
      doc: 'How often logs are looked through for what is to be compacted.',
    }),
    'log.cleaner.dedupe.buffer.size': key(long({ min: MiB }), {
      default: 128 * MiB,
      doc: 'The most memory for the keys of one pass, at 24 bytes each; a log with more keys takes several passes.',
    }),
    'log.cleaner.io.max.bytes.per.second': key(long({ min: 1 }), {
      default: Number.MAX_SAFE_INTEGER,
      doc: 'The most bytes that compaction reads and writes in a second, over all logs.',
    }),
    'replica.high.watermark.checkpoint.interval.ms': key(long({ min: 1 }), {
      default: 5000,
      doc: 'How often high watermarks are written to disk.',
    }),
    'producer.id.expiration.ms': key(integer({ min: 1 }), {
      default: 86_400_000,
      doc: 'How long a partition remembers an idempotent producer that has stopped writing.',
    }),
    // Groups.
    'offsets.topic.num.partitions': key(integer({ min: 1, max: 10_000 }), {
      default: 50,
      doc: 'Partitions of __consumer_offsets when it is made. They never change: a group is found by their number.',
    }),
    'offsets.topic.replication.factor': key(integer({ min: 1 }), {
      default: 3,
      doc: 'Replicas of __consumer_offsets when it is made; as many as there are brokers that serve, where those are fewer, but not fewer than default.replication.factor of the controllers.',
    }),
    'offsets.topic.segment.bytes': key(integer({ min: MiB }), {
      default: 100 * MiB,
      doc: 'segment.bytes of __consumer_offsets when it is made. Only full segments are compacted, and a coordinator reads all of them when it takes over.',
    }),
    'offsets.commit.timeout.ms': key(integer({ min: 1 }), {
      default: 5000,
      doc: 'How long a group coordinator waits until what it has decided is on the disks of all in-sync replicas.',
    }),
    'offset.metadata.max.bytes': key(integer({ min: 0 }), {
      default: 4096,
      doc: 'The most bytes that a consumer may attach to a committed offset.',
    }),
    'offsets.retention.minutes': key(integer({ min: 1 }), {
      default: 10_080,
      doc: 'How long offsets are kept that no member of their group subscribes to, and groups without members.',
    }),
    'offsets.retention.check.interval.ms': key(long({ min: 1 }), {
      default: 600_000,
      doc: 'How often group coordinators look for offsets that have expired.',
    }),
    'group.consumer.session.timeout.ms': key(integer({ min: 10 }), {
      default: 45_000,
      doc: 'How long a member of a group may be silent before it is removed.',
    }),
    'group.consumer.heartbeat.interval.ms': key(integer({ min: 1 }), {
      default: 5000,
      doc: 'How often members are to be heard from, and how long a heartbeat may wait for something to tell its member.',
    }),
    ...groupLimitKeys,
    'group.consumer.max.size': key(integer({ min: 1 }), {
      default: 2_147_483_647,
      doc: 'Members that one group may have.',
    }),
    'group.consumer.assignors': key(list(assignorName, { min: 1, unique: true }), {
      default: ['uniform', 'range'],
      doc: 'Assignors that members may ask for; the first is used where they ask for none. One of your own is a module that exports `assignor` (docs/operations.md).',
    }),
    'group.initial.rebalance.delay.ms': key(integer({ min: 0 }), {
      default: 3000,
      doc: 'Where members assign the work themselves, as those of Kafka Streams do: how long the first member of a group waits for others.',
    }),
    'group.min.session.timeout.ms': key(integer({ min: 1 }), {
      default: 6000,
      doc: 'The shortest session timeout that a member may ask for where members assign.',
    }),
    'group.max.session.timeout.ms': key(integer({ min: 1 }), {
      default: 1_800_000,
      doc: 'The longest session timeout that a member may ask for where members assign.',
    }),

    // Transactions.
    'transaction.state.log.num.partitions': key(integer({ min: 1, max: 10_000 }), {
      default: 50,
      doc: 'Partitions of __transaction_state when it is made. They never change: a transactional id is found by their number.',
    }),
    'transaction.state.log.replication.factor': key(integer({ min: 1 }), {
      default: 3,
      doc: 'Replicas of __transaction_state when it is made; as many as there are brokers that serve, where those are fewer, but not fewer than default.replication.factor of the controllers.',
    }),
    'transaction.state.log.segment.bytes': key(integer({ min: MiB }), {
      default: 100 * MiB,
      doc: 'segment.bytes of __transaction_state when it is made. Only full segments are compacted, and a coordinator reads all of them when it takes over.',
    }),
    'transaction.state.log.min.isr': key(integer({ min: 1 }), {
      default: 2,
      doc: 'min.insync.replicas of __transaction_state when it is made. Less where it has fewer replicas, so that one broker may be down.',
    }),
    'transaction.max.timeout.ms': key(integer({ min: 1 }), {
      default: 900_000,
      doc: 'The longest time that a producer may ask for before its open transaction is aborted.',
    }),
    'transaction.two.phase.commit.enable': key(boolean(), {
      default: false,
      doc: 'Whether producers may prepare transactions (KIP-939). A prepared transaction has no time-out: until it is ended, readers of committed records wait at its first one.',
    }),
    'transactional.id.expiration.ms': key(integer({ min: 1 }), {
      default: 604_800_000,
      doc: 'How long a transactional id is remembered that begins no transaction.',
    }),

    // Streams groups.
    'group.streams.session.timeout.ms': key(integer({ min: 1_000 }), {
      default: 45_000,
      doc: 'How long a member of a streams group may be silent before it is removed. Kafka Streams takes it from here, not from its own session.timeout.ms.',
    }),
    'group.streams.heartbeat.interval.ms': key(integer({ min: 100 }), {
      default: 5000,
      doc: 'How often members of streams groups are to be heard from; a third of their session timeout at most.',
    }),
    'group.streams.max.size': key(integer({ min: 1 }), {
      default: 2_147_483_647,
      doc: 'Members that one streams group may have: threads of Kafka Streams.',
    }),
    'group.streams.initial.rebalance.delay.ms': key(integer({ min: 0 }), {
      default: 3000,
      doc: 'How long the first member of a streams group waits for others before tasks are assigned.',
    }),
    'group.streams.num.standby.replicas': key(integer({ min: 0, max: 100 }), {
      default: 0,
      doc: 'Copies of the state of each task that other processes of a streams group keep, to take over at once.',
    }),
    'group.streams.task.offset.interval.ms': key(integer({ min: 1 }), {
      default: 60_000,
      doc: 'How often members of streams groups tell how much of the state of their tasks they have.',
    }),
    'group.streams.acceptable.recovery.lag': key(integer({ min: 0 }), {
      default: 10_000,
      doc: 'With no more than so many records of state to fetch a member of a streams group counts as able to take a task over.',
    }),

    // Share groups.
    'share.coordinator.state.topic.num.partitions': key(integer({ min: 1, max: 10_000 }), {
      default: 50,
      doc: 'Partitions of __share_group_state when it is made. They never change: a share group is found by their number.',
    }),
    'share.coordinator.state.topic.replication.factor': key(integer({ min: 1 }), {
      default: 3,
      doc: 'Replicas of __share_group_state when it is made; as many as there are brokers that serve, where those are fewer.',
    }),
    'share.coordinator.state.topic.min.isr': key(integer({ min: 1 }), {
      default: 2,
      doc: 'min.insync.replicas of __share_group_state when it is made. Less where it has fewer replicas, so that one broker may be down.',
    }),
    'share.coordinator.state.topic.segment.bytes': key(integer({ min: MiB }), {
      default: 100 * MiB,
      doc: 'segment.bytes of __share_group_state when it is made. Only full segments are compacted, and a coordinator reads all of them when it takes over.',
    }),
    'group.share.delivery.count.limit': key(integer({ min: 1, max: MAX_DELIVERY_COUNT_LIMIT }), {
      default: 5,
      doc: 'How often a record is delivered before it is given up, in share groups that do not say otherwise.',
    }),
    'group.share.record.lock.duration.ms': key(integer({ min: 1 }), {
      default: 30_000,
      doc: 'How long a consumer may take for a record before others get it, in share groups that do not say otherwise.',
    }),
    'group.share.partition.max.record.locks': key(integer({ min: 1 }), {
      default: 2000,
      doc: 'Records of one partition that the consumers of one share group may have unacknowledged.',
    }),
    'group.share.max.size': key(integer({ min: 1 }), {
      default: 2000,
      doc: 'Consumers that one share group may have.',
    }),
    'group.share.max.groups': key(integer({ min: 1 }), {
      default: 2_147_483_647,
      doc: 'Share groups that one broker may coordinate. No limit by default; early releases of Kafka allowed 10.',
    }),
    'group.share.min.delivery.count.limit': key(integer({ min: 1, max: MAX_DELIVERY_COUNT_LIMIT }), {
      default: 1,
      doc: 'The smallest delivery limit that a share group may have. 2 in Kafka: with 1, nothing is delivered again.',
    }),
    'group.share.max.delivery.count.limit': key(integer({ min: 1, max: MAX_DELIVERY_COUNT_LIMIT }), {
      default: MAX_DELIVERY_COUNT_LIMIT,
      doc: 'The greatest delivery limit that a share group may have. 10 in Kafka.',
    }),
    'group.share.min.record.lock.duration.ms': key(integer({ min: 1 }), {
      default: 1,
      doc: 'The shortest record lock that a share group may have. 15000 in Kafka: here a shorter one costs no more.',
    }),
    'group.share.max.record.lock.duration.ms': key(integer({ min: 1 }), {
      default: 2_147_483_647,
      doc: 'The longest record lock that a share group may have. 60000 in Kafka: here work on a record may take days.',
    }),

    'group.share.min.partition.max.record.locks': key(integer({ min: 1 }), {
      default: 1,
      doc: 'The least share.partition.max.record.locks that may be set for a share group.',
    }),
    'group.share.max.partition.max.record.locks': key(integer({ min: 1 }), {
      default: 2_147_483_647,
      doc: 'The greatest share.partition.max.record.locks that may be set for a share group.',
    }),

    'barnabas.log.stray.delete.delay.ms': key(long({ min: 0 }), {
      default: 7 * 24 * HOUR_MS,
      doc: 'How long the files of a partition are kept that a starting broker finds and the cluster does not know there. They are used again if it knows it again.',
    }),
    'barnabas.log.journal.bytes': key(long({ min: 0 }), {
      default: 128 * MiB,
      doc: 'Approximate size limit in bytes of the write-ahead journal of each log directory, on disk and in memory. All partitions of the directory share its syncs. 0 disables it, and each partition syncs for itself.',
    }),
    'barnabas.log.min.free.bytes': key(long({ min: -1 }), {
      default: -1,
      doc: 'Room that records leave free on the disk of each log directory, since deletions need some before they free any. -1: a twentieth of the disk, at most 1 GiB and at least 32 MiB, but no more than a fifth of a small disk.',
    }),
    'barnabas.log.max.open.partitions': key(integer({ min: 1 }), {
      default: 1000,
      doc: 'Partition databases open at once; idle ones are closed to stay below it.',
    }),
    'barnabas.log.tail.cache.bytes': key(long({ min: 0 }), {
      default: 64 * MiB,
      doc: 'Memory for recent batches, over all partitions, from which consumers at the end are served. Batches over 8 KiB that are on disk take 4 MiB of it at most: older ones are read from the page cache.',
    }),
  },
  [
    {
      key: 'controller.quorum.voters',
      holds: (config) =>
        config['controller.quorum.bootstrap.servers'] !== null || config['controller.quorum.voters'] !== null,
      allowed: 'given, unless controller.quorum.bootstrap.servers is',
    },
    {
      key: 'socket.request.max.bytes',
      holds: (config) => config['socket.request.max.bytes'] >= config['message.max.bytes'],
      allowed: 'at least message.max.bytes',
    },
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

/** The entries that stand for a key in coarser units, finest first. */
const COARSER: Readonly<Record<string, readonly (readonly [key: keyof BrokerConfig, unitMs: number])[]>> = {
  'log.retention.ms': [
    ['log.retention.minutes', MINUTE_MS],
    ['log.retention.hours', HOUR_MS],
  ],
  'log.roll.ms': [['log.roll.hours', HOUR_MS]],
  'log.roll.jitter.ms': [['log.roll.jitter.hours', HOUR_MS]],
};

/** What the broker was started with, by key; milliseconds that were given in hours or minutes are filled in. */
export function brokerConfigEntries(config: BrokerConfig): readonly ConfigEntry[] {
  const entries = brokerConfig.entries(config);
  const given = new Map(entries.map((entry) => [entry.key, entry]));
  return entries.map((entry) => {
    if (entry.source !== 'default') return entry;
    for (const [key, unitMs] of COARSER[entry.key] ?? []) {
      const coarse = given.get(key);
      if (coarse === undefined || coarse.value === null) continue;
      return { ...entry, value: String(Number(coarse.value) * unitMs), source: coarse.source };
    }
    return entry;
  });
}
