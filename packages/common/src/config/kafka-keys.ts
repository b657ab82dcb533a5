/**
 * Handles Kafka broker keys that Barnabas does not have, since users bring their existing server.properties. The table
 * is consulted only for undefined keys, so an entry is harmless if its key is added later.
 */

/** The key that does here what theirs does there, or how the same is said. */
const OTHER_NAMES: Readonly<Record<string, string>> = {
  'broker.id': 'it is node.id here',
  'metadata.log.dirs': 'it is metadata.log.dir here',
  'process.roles': 'say it with "barnabas start --role broker --role controller"; a node has all roles without',
  'security.inter.broker.protocol': 'it is inter.broker.listener.name here, with listener.security.protocol.map',
  'control.plane.listener.name': 'it is controller.listener.names here',
  'sasl.mechanism.inter.broker.protocol': 'nodes log in with the username and password of sasl.jaas.config: remove it',
  'sasl.mechanism.controller.protocol': 'nodes log in with the username and password of sasl.jaas.config: remove it',
  'ssl.keystore.password': 'PEM files have one password, that of the key: it is ssl.key.password here',
  'ssl.truststore.password': 'a truststore is a PEM file without a password: remove it',
  'remote.log.storage.system.enable': 'give remote.log.storage.location instead',
  'remote.log.storage.manager.class.name': 'give remote.log.storage.location instead',
  'remote.log.metadata.manager.class.name': 'names of objects say what they hold: remove it',
  'delegation.token.secret.key': 'tokens need no common secret: remove it',
  'delegation.token.expiry.check.interval.ms': 'an expired token is refused without that check: remove it',
  port: 'it is part of listeners here',
  'host.name': 'it is part of listeners here',
  'advertised.host.name': 'it is part of advertised.listeners here',
  'advertised.port': 'it is part of advertised.listeners here',
  'broker.id.generation.enable': 'set node.id for each node',
  'reserved.broker.max.id': 'any node.id is allowed: remove it',
  'num.replica.fetchers': 'followers fetch over one stream from each leader: remove it',
  'log.flush.scheduler.interval.ms': 'it is log.flush.interval.ms here',
  'log.message.timestamp.difference.max.ms':
    'it is log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms here',
  'message.timestamp.difference.max.ms':
    'it is message.timestamp.before.max.ms and message.timestamp.after.max.ms here',
  'offsets.topic.compression.codec': 'remove it: offsets are not compressed',
  'compression.lz4.level': 'lz4 has one level here: remove it',
  'group.max.size': 'it is group.consumer.max.size here',
  'group.consumer.migration.policy': 'a group takes members of both protocols: remove it',
  'controller.quorum.fetch.timeout.ms': 'it is controller.quorum.election.timeout.ms here',
  'controller.socket.timeout.ms': 'it is request.timeout.ms here',
  'controller.quorum.request.timeout.ms': 'nodes see to this by themselves: remove it',
  'replica.fetch.min.bytes': 'leaders push records to followers as they come: remove it',
  'ssl.protocol': 'it is ssl.enabled.protocols here',
  'metadata.log.max.snapshot.interval.ms': 'it is metadata.log.max.record.bytes.between.snapshots here',
  'eligible.leader.replicas.enable': 'eligible leader replicas are always kept: remove it',
  'transaction.partition.verification.enable': 'partitions of transactions are always registered: remove it',
  'errors.deadletterqueue.copy.record.enable': 'dead letters always have the whole record: remove it',
  'client.quota.callback.class': 'set quotas with "barnabas configs alter"',
};

const REMOVED: readonly (readonly [keys: RegExp, why: string])[] = [
  [/^zookeeper\./, 'there is no ZooKeeper here: remove it, and name the controllers in controller.quorum.voters'],
  [
    /^num\.(network|io|recovery|replica\.alter)\.|^background\.threads$|^queued\.max\.requests$|^log\.cleaner\.threads$|^(group|share)\.coordinator\.threads$|\.thread\.pool\.size$|^remote\.log\.reader\.|\.purgatory\.purge\.interval\.requests$|^max\.incremental\.fetch\.session\./,
    'nodes choose their threads and queues themselves: remove it',
  ],
  [
    /^(replica\.)?socket\.(send|receive|listen)\.|\.load\.buffer\.size$|^log\.cleaner\.io\.buffer\./,
    'the system sizes its buffers: remove it',
  ],
  [
    /^(log\.)?(index\.|segment\.index\.|preallocate$)|^log\.(flush\.(offset|start)|initial\.task)\.|^metadata\.(log\.segment|max\.retention)\./,
    'logs have no such files here: remove it',
  ],
  [/^(log\.)?message\.(format|downconversion)\./, 'records have one format here: remove it'],
  [/^group\.coordinator\.(new|rebalance)\./, 'a group takes members of both protocols: remove it'],
  [
    /^group\.consumer\.((min|max)\.)?(assignment|assignor\.offload|regex\.refresh)\./,
    'a group gets a new assignment as soon as something changes: remove it',
  ],
  [
    /^inter\.broker\.protocol\.version$|^unstable\./,
    'levels of the cluster are features: see "barnabas features", and remove it',
  ],
  [
    /^(auto\.include\.jmx|metric\.reporters$|metrics\.|kafka\.metrics\.)/,
    'metrics are at /metrics of the HTTP port: remove it',
  ],
  [/^password\.encoder\./, 'passwords are not kept in configurations of the cluster: remove it'],
  [/^(remote\.log\.metadata|rlmm\.config)\./, 'names of objects say what they hold: remove it'],
  [
    /\.(class|class\.path|provider|algorithm|implementation)$|^(remote\.log\.storage\.manager|rsm\.config)\.|^security\.providers$/,
    'a node loads no Java classes: remove it',
  ],
  [/^replica\.fetch\.(wait|min|backoff)\./, 'leaders push records to followers as they come: remove it'],
  [
    /^(controlled\.shutdown|controller\.quorum|group\.coordinator|share\.coordinator|producer\.id|transaction|unclean\.leader\.election|metadata\.max\.idle)\..*(retries|backoff\.ms|backoff\.max\.ms|linger\.ms|interval\.ms|write\.timeout\.ms)$/,
    'nodes see to this by themselves: remove it',
  ],
  [/^replica\.alter\.log\.dirs\.io\./, 'moves between disks are not throttled: remove it'],
  [/quota\.window\./, 'rates of replication hold in every second: remove it'],
  [
    /^(ssl|sasl|security|authorizer|delegation|principal|super|transaction|transactional|share|group\.(share|streams)|remote|quota|connections?|max\.connections?|telemetry|log\.dir\.failure|server\.max\.startup|socket\.connection|early\.start|max\.request\.partition)\./,
    'there is no such setting here: remove it',
  ],
];

/** Undefined for what has no other name here. */
export function otherNameOf(key: string): string | undefined {
  return Object.hasOwn(OTHER_NAMES, key) ? OTHER_NAMES[key] : undefined;
}

/** Undefined for what is none of Kafka's keys, as far as is known here. */
export function whyNotHere(key: string): string | undefined {
  return REMOVED.find(([keys]) => keys.test(key))?.[1];
}
