/** Advice for Kafka client options that do not exist here. Consulted only for names that are in no option table. */

const GIVE_TO_CLIENT = 'it is an option of BarnabasClient';
const OF_THE_GROUP = 'groups have it: "barnabas configs alter --group GROUP --set consumer.';

const ANSWERS: Readonly<Record<string, string>> = {
  'bootstrap.servers': `${GIVE_TO_CLIENT}, bootstrap`,
  'client.id': `${GIVE_TO_CLIENT}, clientId`,
  'session.timeout.ms': `${OF_THE_GROUP}session.timeout.ms=…"`,
  'heartbeat.interval.ms': `${OF_THE_GROUP}heartbeat.interval.ms=…"`,
  'group.protocol': 'the cluster assigns partitions: leave it out',
  'partition.assignment.strategy': 'it is groupRemoteAssignor here',
  'key.serializer': 'keys are texts or bytes: encode them before send, with SchemaSerde for registered schemas',
  'value.serializer': 'values are texts or bytes: encode them before send, with SchemaSerde for registered schemas',
  'key.deserializer': 'keys are bytes: decode them as they come, with SchemaSerde for registered schemas',
  'value.deserializer': 'values are bytes: decode them as they come, with SchemaSerde for registered schemas',
  'compression.gzip.level': 'it is compressionLevel here',
  'compression.zstd.level': 'it is compressionLevel here',
  'compression.lz4.level': 'lz4 has one level here: leave it out',
  'send.buffer.bytes': 'the system sizes its buffers: leave it out',
  'receive.buffer.bytes': 'the system sizes its buffers: leave it out',
  'metric.reporters': `${GIVE_TO_CLIENT}, environment.metrics`,
  'connections.max.idle.ms': 'nodes close connections that are idle: leave it out',
  'client.dns.lookup': 'every address of a host name is tried: leave it out',
  'metadata.max.idle.ms': 'what is known of topics is kept: leave it out',
  'exclude.internal.topics': 'patterns match no internal topics: leave it out',
  'allow.auto.create.topics': 'consumers create no topics: leave it out',
  retries: 'calls are tried again until defaultApiTimeoutMs is over: leave it out',
  'metadata.recovery.strategy': 'the bootstrap addresses are always asked again: leave it out',
};

/** Options of the connections, which all producers and consumers of a client share. */
const CONNECTION =
  /^(metadata\.max\.age|(retry|reconnect)\.backoff(\.max)?|request\.timeout|default\.api\.timeout|socket\.connection\.setup\.timeout)\.ms$|^enable\.metrics\.push$/;
const SECURITY = /^(security\.protocol|ssl\.|sasl\.)/;

/** Converts a Kafka key to an option name: `linger.ms` becomes `lingerMs`. */
export function camelCase(kafkaName: string): string {
  return kafkaName.replace(/[.-](\w)/g, (_, letter: string) => letter.toUpperCase());
}

/**
 * Returns advice on what replaces a Kafka client option, given in dotted or camel case form. Returns undefined if the
 * name is not a known Kafka option.
 */
export function answerTo(name: string): string | undefined {
  const known = Object.entries(ANSWERS).find(([kafkaName]) => kafkaName === name || camelCase(kafkaName) === name);
  if (known !== undefined) return known[1];
  // The name may be in either form.
  const dotted = name.replace(/[A-Z]/g, (letter) => `.${letter.toLowerCase()}`);
  if (CONNECTION.test(dotted)) return `${GIVE_TO_CLIENT}, ${camelCase(dotted)}`;
  if (dotted.startsWith('metrics.')) return ANSWERS['metric.reporters'];
  return SECURITY.test(dotted) ? `${GIVE_TO_CLIENT}: security: { '${dotted}': … }` : undefined;
}
