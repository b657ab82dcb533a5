/** The main paths on one real cluster: a controller, three brokers and a gateway with a Kafka listener. */
import type { BarnabasClient } from '@barnabas/client';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { addressOf, Nodes, readAll, reservePort, until } from '../../support/nodes.js';

const PARTITIONS = 3;
const nodes = new Nodes();
let client: BarnabasClient;
let kafka: Kafka;

beforeAll(async () => {
  const controller = await nodes.start({ name: 'controller', roles: ['controller'] });
  const config = {
    'controller.quorum.voters': `1@${addressOf(controller, 'controller')}`,
    'broker.heartbeat.interval.ms': 200,
    'group.consumer.heartbeat.interval.ms': 200,
    'group.initial.rebalance.delay.ms': 0,
  };
  await Promise.all(
    [1, 2, 3].map((id) =>
      nodes.start({ name: `broker-${id}`, roles: ['broker'], config: { ...config, 'node.id': id } }),
    ),
  );
  const listener = `127.0.0.1:${await reservePort()}`;
  const gateway = await nodes.start({
    name: 'gateway',
    roles: ['gateway'],
    config: { ...config, 'node.id': 11, 'kafka.listener': listener },
  });
  client = nodes.client(gateway);
  kafka = new Kafka({ brokers: [listener], logLevel: logLevel.NOTHING });
});
afterAll(() => nodes.close());

const numbers = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index);
const sortNumbers = (values: readonly unknown[]) => values.map((value) => Number(String(value))).sort((a, b) => a - b);

async function createTopic(name: string): Promise<void> {
  const configs = { 'min.insync.replicas': '2' };
  await client.admin().createTopics([{ name, partitions: PARTITIONS, replicationFactor: 3, configs }]);
}

/** Record N goes to partition N modulo 3, so its offset is N divided by 3. */
async function produce(topic: string, values: readonly number[]): Promise<void> {
  const producer = client.producer({ lingerMs: 0 });
  await Promise.all(values.map((value) => producer.send({ topic, partition: value % PARTITIONS, value: `${value}` })));
  await producer.close();
}

async function expectLog(topic: string, count: number): Promise<void> {
  const expected = numbers(0, count)
    .map((value) => ({ partition: value % PARTITIONS, offset: Math.floor(value / PARTITIONS), value: `${value}` }))
    .sort((a, b) => a.partition - b.partition);
  expect(await readAll(client, topic, PARTITIONS)).toMatchObject(expected);
}

test('produced records are consumed once each, in order', async () => {
  await createTopic('plain');
  await produce('plain', numbers(0, 90));
  await expectLog('plain', 90);
});

test('members of a group share the partitions, and a later member resumes at the committed offsets', async () => {
  await createTopic('shared');
  const join = () => {
    const consumer = client.consumer({ groupId: 'workers', autoOffsetReset: 'earliest', enableAutoCommit: false });
    consumer.subscribe(['shared']);
    const values: unknown[] = [];
    const poll = async () => values.push(...[...(await consumer.poll(20))].map(({ value }) => value));
    return { consumer, values, poll };
  };
  const members = [join(), join()];
  const pollUntil = (condition: () => boolean) =>
    until(async () => {
      await Promise.all(members.map(({ poll }) => poll()));
      return condition();
    }, condition.toString());

  await pollUntil(() => sortNumbers(members.map(({ consumer }) => consumer.assignment().length)).join() === '1,2');
  await produce('shared', numbers(0, 30));
  await pollUntil(() => members.flatMap(({ values }) => values).length >= 30);
  expect(sortNumbers(members.flatMap(({ values }) => values))).toEqual(numbers(0, 30));
  expect(sortNumbers(members.map(({ values }) => values.length))).toEqual([10, 20]);
  for (const { consumer } of members) await consumer.commit();
  for (const { consumer } of members) await consumer.close();

  await produce('shared', numbers(30, 36));
  const later = join();
  await until(async () => (await later.poll()) >= 6);
  expect(sortNumbers(later.values)).toEqual(numbers(30, 36));
  await later.consumer.close();
});

test('a read_committed consumer sees committed transactions and skips aborted ones', async () => {
  await createTopic('ledger');
  const producer = client.producer({ transactionalId: 'ledger-1', lingerMs: 0 });
  const write = (values: readonly number[], then = () => {}) =>
    producer.transaction(async (open) => {
      await Promise.all(values.map((n) => open.send({ topic: 'ledger', partition: n % PARTITIONS, value: `${n}` })));
      then();
    });
  await write(numbers(0, 3));
  const aborted = write(numbers(100, 103), () => {
    throw new Error('rolled back');
  });
  await expect(aborted).rejects.toThrow('rolled back');
  await write(numbers(3, 6));
  await producer.close();

  const consumer = client.consumer({ isolationLevel: 'read_committed' });
  await consumer.assign(
    numbers(0, PARTITIONS).map((partition) => ({ topic: 'ledger', partition, position: 'earliest' })),
  );
  const values: unknown[] = [];
  for await (const { value } of consumer) if (values.push(value) === 6) break;
  await consumer.close();
  expect(sortNumbers(values)).toEqual(numbers(0, 6));
});

test('a Kafka client and a gRPC client read each other’s records', async () => {
  await createTopic('mixed');
  await produce('mixed', numbers(0, 6));
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  const consumer = kafka.consumer({ groupId: 'kafka-readers', maxWaitTimeInMs: 100 });
  try {
    await producer.connect();
    const messages = numbers(6, 12).map((value) => ({ partition: value % PARTITIONS, value: `${value}` }));
    await producer.send({ topic: 'mixed', messages });
    await expectLog('mixed', 12);

    const values: unknown[] = [];
    await consumer.subscribe({ topic: 'mixed', fromBeginning: true });
    await consumer.run({ eachMessage: async ({ message }) => void values.push(message.value) });
    await until(() => values.length >= 12);
    expect(sortNumbers(values)).toEqual(numbers(0, 12));
  } finally {
    await Promise.all([producer.disconnect(), consumer.disconnect()]);
  }
});

// Last, because it leaves the cluster without one of its brokers.
test('when a leader stops, another replica takes over with every acknowledged record', async () => {
  await createTopic('durable');
  await produce('durable', numbers(0, 30));
  const leader = async () => (await client.admin().describeTopics(['durable']))[0]?.partitions[0]?.leader;
  const before = await leader();
  await Promise.all([nodes.stop(`broker-${before}`), produce('durable', numbers(30, 60))]);
  await produce('durable', numbers(60, 90));
  await until(async () => [1, 2, 3].filter((id) => id !== before).includes((await leader()) ?? -1));
  await expectLog('durable', 90);
});
