import { BarnabasError } from '@barnabas/protocol';
import { resolveClientOptions } from './client-options.js';
import { CONSUMER_OPTIONS, resolveConsumerOptions } from './consumer-options.js';
import { PRODUCER_OPTIONS, resolveProducerOptions } from './producer-options.js';

function thrownBy(run: () => unknown): BarnabasError {
  try {
    run();
  } catch (error) {
    if (error instanceof BarnabasError) return error;
  }
  throw new Error('nothing was refused');
}

test('producer options have the same defaults as in Kafka', () => {
  expect(resolveProducerOptions({})).toMatchObject({
    acks: 'all',
    lingerMs: 5,
    batchSize: 16_384,
    bufferMemory: 33_554_432,
    maxBlockMs: 60_000,
    maxRequestSize: 1_048_576,
    compressionType: 'none',
    deliveryTimeoutMs: 120_000,
    requestTimeoutMs: 30_000,
    retries: 2_147_483_647,
    maxInFlight: 5,
    enableIdempotence: true,
  });
});

test('consumer options have the same defaults as in Kafka', () => {
  expect(resolveConsumerOptions({})).toMatchObject({
    isolationLevel: 'read_uncommitted',
    autoOffsetReset: 'latest',
    fetchMaxBytes: 52_428_800,
    maxPartitionFetchBytes: 1_048_576,
    fetchMinBytes: 1,
    fetchMaxWaitMs: 500,
    checkCrcs: true,
  });
});

test('rejects an unknown option and suggests the closest known one', () => {
  const nearest = (name: string): unknown => thrownBy(() => resolveProducerOptions({ [name]: 1 })).facts?.['nearest'];
  expect(nearest('lingerMS')).toBe('lingerMs');
  expect(nearest('bachSize')).toBe('batchSize');
  expect(nearest('linger.ms')).toBe('lingerMs');
  expect(nearest('maxInFlightRequestsPerConnection')).toBe('maxInFlight');
  expect(thrownBy(() => resolveProducerOptions({ lingerMS: 1 } as never)).message).toBe(
    'Unknown producer option lingerMS: did you mean lingerMs?',
  );
});

/** From ProducerConfig and ConsumerConfig of Apache Kafka 4, except for features that plain JavaScript provides. */
const KAFKA_OPTIONS = {
  producer: `acks batch.size bootstrap.servers buffer.memory client.dns.lookup client.id compression.gzip.level
    compression.lz4.level compression.type compression.zstd.level connections.max.idle.ms delivery.timeout.ms
    enable.idempotence enable.metrics.push interceptor.classes key.serializer linger.ms max.block.ms
    max.in.flight.requests.per.connection max.request.size metadata.max.age.ms metadata.max.idle.ms
    metadata.recovery.strategy metric.reporters metrics.num.samples metrics.recording.level metrics.sample.window.ms
    partitioner.adaptive.partitioning.enable partitioner.availability.timeout.ms partitioner.class
    partitioner.ignore.keys receive.buffer.bytes reconnect.backoff.max.ms reconnect.backoff.ms request.timeout.ms retries
    retry.backoff.max.ms retry.backoff.ms sasl.jaas.config sasl.mechanism security.protocol send.buffer.bytes
    socket.connection.setup.timeout.ms ssl.truststore.location transaction.timeout.ms transactional.id value.serializer`,
  consumer: `allow.auto.create.topics auto.commit.interval.ms auto.offset.reset bootstrap.servers check.crcs
    client.dns.lookup client.id client.rack connections.max.idle.ms default.api.timeout.ms enable.auto.commit
    enable.metrics.push exclude.internal.topics fetch.max.bytes fetch.max.wait.ms fetch.min.bytes group.id group.instance.id group.protocol
    group.remote.assignor heartbeat.interval.ms interceptor.classes isolation.level key.deserializer
    max.partition.fetch.bytes max.poll.interval.ms max.poll.records metadata.max.age.ms metadata.recovery.strategy
    metric.reporters partition.assignment.strategy receive.buffer.bytes reconnect.backoff.max.ms reconnect.backoff.ms
    request.timeout.ms retry.backoff.max.ms retry.backoff.ms sasl.jaas.config security.protocol send.buffer.bytes
    session.timeout.ms socket.connection.setup.timeout.ms ssl.truststore.location value.deserializer`,
};

test.each([
  ['producer', PRODUCER_OPTIONS, resolveProducerOptions],
  ['consumer', CONSUMER_OPTIONS, resolveConsumerOptions],
] as const)('every option of Kafka’s %s is either supported or rejected with a remedy', (owner, table, resolve) => {
  const names = new Set(Object.values(table).map(({ kafka }: { readonly kafka?: string }) => kafka));
  const missing = KAFKA_OPTIONS[owner].split(/\s+/).filter((name) => !names.has(name));
  expect(missing).toContain('client.dns.lookup');
  const camelCased = missing.map((name) => name.replace(/\.(\w)/g, (_, character: string) => character.toUpperCase()));
  for (const name of [...missing, ...camelCased]) {
    const { message } = thrownBy(() => resolve({ [name]: 1 } as never));
    expect([name, message]).toEqual([name, expect.not.stringContaining('nearest')]);
  }
});

test.each([
  [{ acks: 2 }, 'acks must be one of all, 1, 0, not 2'],
  [{ acks: '1' }, 'acks must be one of all, 1, 0, not 1'],
  [{ lingerMs: -1 }, 'lingerMs must be an integer from 0'],
  [{ lingerMs: '5' }, 'lingerMs must be an integer from 0'],
  [{ compressionType: 'brotli' }, 'compressionType must be one of none, gzip, snappy, lz4, zstd, not brotli'],
  [{ partitioner: 'sticky' }, 'partitioner must be a partitioner, not sticky'],
  [{ deliveryTimeoutMs: 100 }, 'deliveryTimeoutMs must be at least lingerMs + requestTimeoutMs (30005), not 100'],
  [{ bufferMemory: 100 }, 'batchSize must be at most bufferMemory (100), not 16384'],
  [{ enableIdempotence: true, acks: 1 }, 'acks must be all when enableIdempotence is set, not 1'],
  [{ enableIdempotence: true, maxInFlight: 6 }, 'maxInFlight must be at most 5 when enableIdempotence is set, not 6'],
  [{ enableIdempotence: true, retries: 0 }, 'retries must be greater than 0 when enableIdempotence is set, not 0'],
  [{ compressionType: 'lz4', compressionLevel: 3 }, 'lz4 does not support a compression level'],
])('rejects the invalid producer options %j', (options, message) => {
  const error = thrownBy(() => resolveProducerOptions(options as never));
  expect(error.errorName).toBe('INVALID_CONFIG');
  expect(error.message).toContain(message);
});

test('a producer enables idempotence by default, unless other options conflict with it', () => {
  expect(resolveProducerOptions({ acks: 1 }).enableIdempotence).toBe(false);
  expect(resolveProducerOptions({ maxInFlight: 6 }).enableIdempotence).toBe(false);
  expect(resolveProducerOptions({ enableIdempotence: false }).enableIdempotence).toBe(false);
});

test('a producer raises the default delivery timeout to cover the linger time and the request timeout', () => {
  expect(resolveProducerOptions({ requestTimeoutMs: 200_000 }).deliveryTimeoutMs).toBe(200_005);
});

test('every option except the Barnabas-specific ones has a Kafka name', () => {
  const without = Object.entries(PRODUCER_OPTIONS).filter(([, { kafka }]) => kafka === undefined);
  expect(without.map(([name]) => name)).toEqual(['compressionLevel']);
});

test('the client accepts bootstrap addresses as an array or a comma-separated string', () => {
  const bootstrap = (value: unknown): unknown => resolveClientOptions({ bootstrap: value } as never).bootstrap;
  expect(bootstrap('a:1, b:2')).toEqual(['a:1', 'b:2']);
  expect(bootstrap(['a:1', '[::1]:2'])).toEqual(['a:1', '[::1]:2']);
  expect(bootstrap(undefined)).toEqual(['127.0.0.1:7600']);
  for (const illegal of ['', 'a', 'a:0', 'a:99999', ['a:1', 'b']]) {
    expect(thrownBy(() => bootstrap(illegal)).errorName).toBe('INVALID_CONFIG');
  }
});

test('the client rejects connection options if it is also given a ready-made connector (transport)', () => {
  const error = thrownBy(() => resolveClientOptions({ connector: {} as never, interceptors: [{} as never] }));
  expect(error.message).toContain('Pass them to the connector');
});
