import { metricName, readTrigger } from './trigger.js';

test('the scaler interprets trigger metadata as KEDA’s Apache Kafka scaler does', () => {
  const metadata = {
    scalerAddress: 'gateway:7600',
    bootstrapServers: 'kafka:9092',
    consumerGroupFromEnv: 'billing',
    topic: 'orders.v1',
    lagThreshold: '50',
    activationLagThreshold: '5',
    offsetResetPolicy: 'earliest',
    limitToPartitionsWithLag: 'true',
    partitionLimitation: '1,2, 10-12',
    sasl: 'none',
    caCert: '/tls/ca.pem',
    tlsClientCert: '/tls/client.pem',
    tlsClientKey: '/tls/client.key',
    tlsCertFile: '/tls/ca.pem',
  };
  const trigger = readTrigger(metadata);
  expect(trigger).toEqual({
    group: 'billing',
    isShareGroup: false,
    topics: ['orders.v1'],
    partitions: new Set([1, 2, 10, 11, 12]),
    lagThreshold: 50,
    activationLagThreshold: 5,
    startsAt: 'earliest',
    ignoresNewPartitions: false,
    excludesStuckPartitions: false,
    limit: 'partitions-with-lag',
  });
  expect(metricName(trigger)).toBe('kafka-orders-v1');
});

test('omitted trigger metadata takes KEDA’s default values, or the defaults for share groups', () => {
  const trigger = readTrigger({ consumerGroup: 'billing team' });
  expect(trigger).toMatchObject({ topics: [], lagThreshold: 10, startsAt: 'latest', limit: 'partitions' });
  expect(metricName(trigger)).toBe('kafka-billing-team-topics');
  expect(readTrigger({ shareGroup: 'jobs', topic: 'a, b' })).toMatchObject({
    isShareGroup: true,
    topics: ['a', 'b'],
    startsAt: 'earliest',
    limit: 'none',
  });
});

test.each<[string, Record<string, string>]>([
  ['exactly one of consumerGroup and shareGroup', {}],
  ['exactly one of consumerGroup and shareGroup', { consumerGroup: 'a', shareGroup: 'b' }],
  ['unknown key lagTreshold', { lagTreshold: '5' }],
  ['lagThreshold must be an integer of at least 1, not 0', { lagThreshold: '0' }],
  ['activationLagThreshold must be an integer of at least 0, not -1', { activationLagThreshold: '-1' }],
  ['offsetResetPolicy must be latest or earliest, not none', { offsetResetPolicy: 'none' }],
  ['allowIdleConsumers must be true or false, not yes', { allowIdleConsumers: 'yes' }],
  ['require a topic', { limitToPartitionsWithLag: 'true' }],
  ['cannot be used together', { topic: 't', allowIdleConsumers: 'true', limitToPartitionsWithLag: 'true' }],
  ['partitions and ranges', { topic: 't', partitionLimitation: '5-1' }],
  ['partitions and ranges', { topic: 't', partitionLimitation: '0-999999999' }],
  ['only to consumer groups', { consumerGroup: '', shareGroup: 'b', excludePersistentLag: 'true' }],
])('rejects invalid trigger metadata with the error "%s"', (text, metadata) => {
  const input = Object.keys(metadata).length === 0 ? {} : { consumerGroup: 'billing', ...metadata };
  expect(() => readTrigger(input)).toThrow(expect.objectContaining({ errorName: 'INVALID_REQUEST' }) as Error);
  expect(() => readTrigger(input)).toThrow(text);
});
