/** The behavior of FakeCluster that depends on time or on several brokers. Integration tests compare the rest with a node. */
import { FAKE_SESSION_MS, Harness } from './index.js';

let harness: Harness;

beforeEach(() => {
  harness = new Harness({ brokers: 2, topics: { t: 1 } });
});
afterEach(() => harness.close());

test('a fetch waits for fetchMinBytes until fetchMaxWaitMs', async () => {
  await harness.run(harness.client.producer().send({ topic: 't', value: 'v' }));
  const consumer = harness.client.consumer({ fetchMinBytes: 10_000, fetchMaxWaitMs: 1_000 });
  await harness.run(consumer.assign([{ topic: 't', partition: 0, position: 'earliest' }]));
  expect(await harness.run(consumer.poll(800))).toHaveLength(0);
  expect(await harness.run(consumer.poll(800))).toHaveLength(1);
});

test('a write with acks=all needs min.insync.replicas', async () => {
  const { client, cluster } = harness;
  await harness.run(
    client.admin().createTopics([{ name: 'safe', replicationFactor: 2, configs: { 'min.insync.replicas': '2' } }]),
  );
  cluster.stopBroker(2);
  const send = (acks: 'all' | 1) =>
    harness.run(client.producer({ acks, retries: 0 }).send({ topic: 'safe', value: 'v' }));
  await expect(send('all')).rejects.toMatchObject({ errorName: 'NOT_ENOUGH_REPLICAS' });
  expect(await send(1)).toMatchObject({ offset: 0 });
});

test('a static member that has left is removed after the session timeout', async () => {
  const consumer = harness.client.consumer({ groupId: 'g', groupInstanceId: 'one' });
  consumer.subscribe('t');
  await harness.run(consumer.poll(500));
  await harness.run(consumer.close());
  const { members } = harness.cluster.groups.group('g');
  expect(members.size).toBe(1);
  harness.environment.time.advance(FAKE_SESSION_MS);
  expect(members.size).toBe(0);
});

test('a new member waits for the offsets of an open transaction', async () => {
  const { client } = harness;
  const join = () => {
    const consumer = client.consumer({ groupId: 'g', autoOffsetReset: 'earliest', enableAutoCommit: false });
    consumer.subscribe('t');
    return consumer;
  };
  await harness.run(client.producer().send({ topic: 't', value: 'first' }));
  const first = join();
  await harness.run(first.poll(1_000));
  const transaction = await harness.run(client.producer({ transactionalId: 'x' }).transaction());
  await harness.run(transaction.sendOffsets(first));
  await harness.run(first.close(1_000));
  await harness.run(client.producer().send({ topic: 't', value: 'second' }));
  const second = join();
  expect(await harness.run(second.poll(1_000))).toHaveLength(0);
  await harness.run(transaction.commit());
  expect(await harness.run(second.poll(5_000))).toMatchObject([{ offset: 1 }]);
});
