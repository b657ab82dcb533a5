/**
 * Handles Kafka broker keys that Barnabas does not have, since users bring their existing server.properties. The table
 * is consulted only for undefined keys, so an entry is harmless if its key is added later.
 */

/** Advice for each Kafka key: the equivalent Barnabas key, or another way to get the same effect. */
const OTHER_NAMES: Readonly<Record<string, string>> = {
  'broker.id': 'use node.id',
  'metadata.log.dirs': 'use metadata.log.dir',
  'process.roles':
    'select roles with "barnabas start --role broker --role controller"; by default, a node has all roles',
  'security.inter.broker.protocol': 'use inter.broker.listener.name with listener.security.protocol.map',
  'control.plane.listener.name': 'use controller.listener.names',
  'sasl.mechanism.inter.broker.protocol':
    'remove it, because nodes authenticate with the username and password in sasl.jaas.config',
  'sasl.mechanism.controller.protocol':
    'remove it, because nodes authenticate with the username and password in sasl.jaas.config',
  'ssl.keystore.password': 'use ssl.key.password, because a PEM file has a password only for its key',
  'ssl.truststore.password': 'remove it, because the truststore is a PEM file without a password',
  'remote.log.storage.system.enable': 'use remote.log.storage.location',
  'remote.log.storage.manager.class.name': 'use remote.log.storage.location',
  'remote.log.metadata.manager.class.name': 'remove it, because segment metadata is encoded in object names',
  'delegation.token.secret.key': 'remove it, because delegation tokens need no shared secret',
  'delegation.token.expiry.check.interval.ms':
    'remove it, because expired tokens are rejected without a periodic check',
  port: 'use listeners',
  'host.name': 'use listeners',
  'advertised.host.name': 'use advertised.listeners',
  'advertised.port': 'use advertised.listeners',
  'broker.id.generation.enable': 'set node.id for each node',
  'reserved.broker.max.id': 'remove it, because any node.id is allowed',
  'num.replica.fetchers': 'remove it, because a follower uses one stream for each leader',
  'log.flush.scheduler.interval.ms': 'use log.flush.interval.ms',
  'log.message.timestamp.difference.max.ms':
    'use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms',
  'message.timestamp.difference.max.ms': 'use message.timestamp.before.max.ms and message.timestamp.after.max.ms',
  'offsets.topic.compression.codec': 'remove it, because offsets are not compressed',
  'compression.lz4.level': 'remove it, because lz4 has only one level',
  'group.max.size': 'use group.consumer.max.size',
  'group.consumer.migration.policy': 'remove it, because groups accept members of both protocols',
  'controller.quorum.fetch.timeout.ms': 'use controller.quorum.election.timeout.ms',
  'controller.socket.timeout.ms': 'use request.timeout.ms',
  'controller.quorum.request.timeout.ms': 'remove it, because nodes manage this automatically',
  'replica.fetch.min.bytes': 'remove it, because leaders push records to followers immediately',
  'ssl.protocol': 'use ssl.enabled.protocols',
  'metadata.log.max.snapshot.interval.ms': 'use metadata.log.max.record.bytes.between.snapshots',
  'eligible.leader.replicas.enable': 'remove it, because eligible leader replicas are always enabled',
  'transaction.partition.verification.enable':
    'remove it, because the partitions of a transaction are always registered',
  'errors.deadletterqueue.copy.record.enable': 'remove it, because dead letters always contain the whole record',
  'client.quota.callback.class': 'set quotas with "barnabas configs alter"',
};

const REMOVED: readonly (readonly [keys: RegExp, why: string])[] = [
  [
    /^zookeeper\./,
    'remove it, because Barnabas does not use ZooKeeper; list the controllers in controller.quorum.voters',
  ],
  [
    /^num\.(network|io|recovery|replica\.alter)\.|^background\.threads$|^queued\.max\.requests$|^log\.cleaner\.threads$|^(group|share)\.coordinator\.threads$|\.thread\.pool\.size$|^remote\.log\.reader\.|\.purgatory\.purge\.interval\.requests$|^max\.incremental\.fetch\.session\./,
    'remove it, because nodes size their threads and queues automatically',
  ],
  [
    /^(replica\.)?socket\.(send|receive|listen)\.|\.load\.buffer\.size$|^log\.cleaner\.io\.buffer\./,
    'remove it, because the operating system sizes socket buffers',
  ],
  [
    /^(log\.)?(index\.|segment\.index\.|preallocate$)|^log\.(flush\.(offset|start)|initial\.task)\.|^metadata\.(log\.segment|max\.retention)\./,
    'remove it, because Barnabas logs have no such files',
  ],
  [/^(log\.)?message\.(format|downconversion)\./, 'remove it, because there is only one record format'],
  [/^group\.coordinator\.(new|rebalance)\./, 'remove it, because groups accept members of both protocols'],
  [
    /^group\.consumer\.((min|max)\.)?(assignment|assignor\.offload|regex\.refresh)\./,
    'remove it, because a group is reassigned immediately after each change',
  ],
  [
    /^inter\.broker\.protocol\.version$|^unstable\./,
    'remove it, because cluster versions are feature levels; see "barnabas features"',
  ],
  [
    /^(auto\.include\.jmx|metric\.reporters$|metrics\.|kafka\.metrics\.)/,
    'remove it, because metrics are served at /metrics on the HTTP port',
  ],
  [/^password\.encoder\./, 'remove it, because passwords are not stored in the cluster configuration'],
  [/^(remote\.log\.metadata|rlmm\.config)\./, 'remove it, because segment metadata is encoded in object names'],
  [
    /\.(class|class\.path|provider|algorithm|implementation)$|^(remote\.log\.storage\.manager|rsm\.config)\.|^security\.providers$/,
    'remove it, because nodes do not load Java classes',
  ],
  [/^replica\.fetch\.(wait|min|backoff)\./, 'remove it, because leaders push records to followers immediately'],
  [
    /^(controlled\.shutdown|controller\.quorum|group\.coordinator|share\.coordinator|producer\.id|transaction|unclean\.leader\.election|metadata\.max\.idle)\..*(retries|backoff\.ms|backoff\.max\.ms|linger\.ms|interval\.ms|write\.timeout\.ms)$/,
    'remove it, because nodes manage this automatically',
  ],
  [/^replica\.alter\.log\.dirs\.io\./, 'remove it, because moves between disks are not throttled'],
  [/quota\.window\./, 'remove it, because replication rates are enforced every second'],
  [
    /^(ssl|sasl|security|authorizer|delegation|principal|super|transaction|transactional|share|group\.(share|streams)|remote|quota|connections?|max\.connections?|telemetry|log\.dir\.failure|server\.max\.startup|socket\.connection|early\.start|max\.request\.partition)\./,
    'remove it, because Barnabas has no such setting',
  ],
];

/** Returns the advice for a key in OTHER_NAMES, or undefined for any other key. */
export function otherNameOf(key: string): string | undefined {
  return Object.hasOwn(OTHER_NAMES, key) ? OTHER_NAMES[key] : undefined;
}

/** Explains why a Kafka key is not supported. Returns undefined if it is not a known Kafka key. */
export function unsupportedReasonOf(key: string): string | undefined {
  return REMOVED.find(([keys]) => keys.test(key))?.[1];
}
