/** Gateways with Kafka listeners appear as the brokers of one cluster. Clients continue when one joins or leaves. */
import { connect } from 'node:net';
import type { BarnabasClient } from '@barnabas/client';
import type { RunningNode } from '@barnabas/node';
import { ConfigResourceTypes, Kafka, logLevel, Partitioners } from 'kafkajs';
import type { Admin, ISocketFactory, KafkaConfig } from 'kafkajs';
import { addressOf, reservePorts, Nodes, readAll, until } from '../support/nodes.js';

const PARTITIONS = 32;
const ALL = Array.from({ length: PARTITIONS }, (_, partition) => partition);
const PRODUCER = { createPartitioner: Partitioners.DefaultPartitioner, idempotent: true, maxInFlightRequests: 1 };

const nodes = new Nodes();
let client: BarnabasClient;
let voters: string;
/** Cleanups, which run in reverse order. */
const ends: (() => Promise<unknown>)[] = [];

interface Gateway {
  readonly port: number;
  readonly node: RunningNode;
  readonly stop: (graceMs?: number) => Promise<void>;
}

async function startGateway(config: object = {}, given?: number): Promise<Gateway> {
  const [port = 0] = given === undefined ? await reservePorts(1) : [given];
  const ownConfig = { 'controller.quorum.voters': voters, 'kafka.listener': `127.0.0.1:${port}`, ...config };
  const node = await nodes.start({ name: `gateway-${port}`, roles: ['gateway'], config: ownConfig });
  const stop = (graceMs?: number) => nodes.stop(`gateway-${port}`, graceMs);
  ends.push(stop);
  return { port, node, stop };
}

const kafkaAt = ({ port }: Pick<Gateway, 'port'>, more: Partial<KafkaConfig> = {}) =>
  new Kafka({
    brokers: [`127.0.0.1:${port}`],
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 50, maxRetryTime: 500, retries: 60 },
    ...more,
  });

async function connectClient<One extends Pick<Admin, 'connect' | 'disconnect'>>(one: One): Promise<One> {
  await one.connect();
  ends.push(() => one.disconnect());
  return one;
}

/** Sends every request to this gateway, whichever broker the client chooses. */
async function withAdmin<Result>(
  gateway: Pick<Gateway, 'port'>,
  request: (admin: Admin) => Promise<Result>,
): Promise<Result> {
  const socketFactory: ISocketFactory = ({ onConnect }) => connect(gateway.port, '127.0.0.1', onConnect);
  const admin = kafkaAt(gateway, { socketFactory }).admin();
  await admin.connect();
  return await request(admin).finally(() => admin.disconnect());
}

const brokersAt = (gateway: Pick<Gateway, 'port'>) =>
  withAdmin(gateway, async (admin) => (await admin.describeCluster()).brokers);

/** Waits until each gateway advertises exactly these. */
async function untilNamed(gateways: readonly Pick<Gateway, 'port'>[]): Promise<void> {
  const portsOf = (some: readonly { readonly port: number }[]) => String(some.map(({ port }) => port).toSorted());
  for (const gateway of gateways) await until(async () => portsOf(await brokersAt(gateway)) === portsOf(gateways));
}

/** The leader id of each partition. */
async function leadersAt(gateway: Gateway, topic: string): Promise<readonly number[]> {
  const { topics } = await withAdmin(gateway, (admin) => admin.fetchTopicMetadata({ topics: [topic] }));
  return topics[0]?.partitions.toSorted((a, b) => a.partitionId - b.partitionId).map(({ leader }) => leader) ?? [];
}

const toAll = (topic: string, value: string) => ({ topic, messages: ALL.map((partition) => ({ partition, value })) });

/** By partition. */
async function valuesOf(topic: string): Promise<readonly string[]> {
  const records = await readAll(client, topic, PARTITIONS);
  return ALL.map((at) => String(records.filter(({ partition }) => partition === at).map(({ value }) => value)));
}

beforeAll(async () => {
  const config = { 'group.initial.rebalance.delay.ms': 0 };
  const node = await nodes.start({ name: 'cluster', roles: ['controller', 'broker'], config });
  voters = `1@${addressOf(node, 'controller')}`;
  client = nodes.client(node);
  await client
    .admin()
    .createTopics(['spread', 'killed', 'copied', 'moved'].map((name) => ({ name, partitions: PARTITIONS })));
}, 60_000);

afterEach(async () => {
  for (const end of ends.splice(0).toReversed()) await end();
}, 60_000);

afterAll(() => nodes.close());

test('gateways divide the partitions among themselves, and only the partitions of a joining or leaving gateway move', async () => {
  const first = await startGateway();
  expect(await brokersAt(first)).toEqual([{ nodeId: 1, host: '127.0.0.1', port: first.port }]);
  const second = await startGateway();
  await untilNamed([first, second]);
  const two = await brokersAt(first);
  expect(await brokersAt(second)).toEqual(two);
  const before = await leadersAt(first, 'spread');
  expect(await leadersAt(second, 'spread')).toEqual(before);
  expect(new Set(before)).toEqual(new Set(two.map(({ nodeId }) => nodeId)));

  const third = await startGateway();
  await untilNamed([first, second, third]);
  const three = await brokersAt(first);
  const { nodeId } = three.find(({ port }) => port === third.port) ?? {};
  const after = await leadersAt(first, 'spread');
  expect(after.map((id, partition) => (id === nodeId ? before[partition] : id))).toEqual(before);

  // The gateway keeps serving, and redirects its own clients to the others.
  third.node.drain();
  await untilNamed([first, second]);
  expect(await leadersAt(third, 'spread')).toEqual(before);
  await third.stop();
  await untilNamed([first, second, await startGateway({}, third.port)]);
  expect(await brokersAt(first)).toEqual(three);
}, 60_000);

test('listings across all gateways have no duplicates, and each gateway reports broker configs', async () => {
  const gateways = [await startGateway(), await startGateway()] as const;
  await untilNamed(gateways);
  const admin = await connectClient(kafkaAt(gateways[0]).admin());
  const groupIds = ALL.slice(0, 8).map((at) => `listed-${at}`);
  for (const groupId of groupIds) {
    await client.admin().alterGroupOffsets(groupId, [{ topic: 'spread', partition: 0, offset: 0 }]);
  }
  // Coordinators of other partitions may still be loading.
  await until(() => admin.listGroups().then(Boolean, () => false));
  const { groups } = await admin.listGroups();
  expect(groups.map(({ groupId }) => groupId).toSorted()).toEqual(groupIds);
  const resources = (await brokersAt(gateways[0])).map(({ nodeId }) => {
    return { type: ConfigResourceTypes.BROKER, name: `${nodeId}`, configNames: ['log.retention.ms'] };
  });
  const described = await admin.describeConfigs({ resources, includeSynonyms: false });
  expect(described.resources.map(({ configEntries }) => configEntries.length)).toEqual([1, 1]);
}, 60_000);

test('metadata omits gateways of other sets, networks and protocols', async () => {
  const advertised = { 'kafka.advertised.listener': 'outside.invalid:9092' };
  const [port = 0] = await reservePorts(1);
  await startGateway(advertised);
  await startGateway(
    { 'kafka.listener': `SASL_PLAINTEXT://127.0.0.1:${port}`, 'sasl.enabled.mechanisms': 'PLAIN' },
    port,
  );
  const alone = [
    await startGateway({ 'kafka.gateway.set': 'none' }),
    await startGateway({ 'kafka.gateway.set': 'none' }),
  ];
  const named = [
    await startGateway({ 'kafka.gateway.set': 'east' }),
    await startGateway({ 'kafka.gateway.set': 'east' }),
  ];
  const others = [await startGateway(), await startGateway()];
  await untilNamed(named);
  await untilNamed(others);
  for (const gateway of alone)
    expect(await brokersAt(gateway)).toEqual([{ nodeId: 1, host: '127.0.0.1', port: gateway.port }]);
}, 60_000);

test('a consumer and a producer continue when their only bootstrap gateway crashes', async () => {
  const [doomed, other] = [await startGateway(), await startGateway()];
  await untilNamed([doomed, other]);
  const producer = await connectClient(kafkaAt(doomed).producer(PRODUCER));
  // After an error, kafkajs restarts a consumer from its bootstrap addresses.
  const kafka = kafkaAt(doomed, { brokers: [doomed, other].map(({ port }) => `127.0.0.1:${port}`) });
  const consumer = await connectClient(
    kafka.consumer({ groupId: 'killed', maxWaitTimeInMs: 50, sessionTimeout: 6_000, heartbeatInterval: 200 }),
  );
  await consumer.subscribe({ topic: 'killed', fromBeginning: true });
  const read = new Set<string>();
  await consumer.run({ eachMessage: async ({ partition, message }) => void read.add(`${partition}/${message.value}`) });
  await producer.send(toAll('killed', 'before'));
  await until(async () => read.size === PARTITIONS);

  // Without a grace period the gateway does not deregister, so its lease must expire.
  await doomed.stop(0);
  await producer.send(toAll('killed', 'after'));
  await until(async () => read.size === 2 * PARTITIONS);
  expect(await valuesOf('killed')).toEqual(ALL.map(() => 'before,after'));
  await untilNamed([other]);
}, 90_000);

test('a transaction can commit offsets at a different gateway than the member joined through', async () => {
  const [first, second] = [await startGateway({ 'kafka.gateway.set': 'none' }), await startGateway()];
  const consumer = await connectClient(kafkaAt(first).consumer({ groupId: 'copiers', maxWaitTimeInMs: 50 }));
  await consumer.subscribe({ topic: 'copied' });
  await consumer.run({ autoCommit: false, eachMessage: async () => undefined });
  const producer = await connectClient(kafkaAt(second).producer({ ...PRODUCER, transactionalId: 'copier' }));
  const transaction = await producer.transaction();
  const topics = [{ topic: 'copied', partitions: [{ partition: 0, offset: '7' }] }];
  await transaction.sendOffsets({ consumerGroupId: 'copiers', topics });
  await transaction.commit();
  await until(async () => (await client.admin().listGroupOffsets('copiers')).some(({ offset }) => offset === 7));
}, 60_000);

test('a transaction continues when its partitions move to another gateway', async () => {
  const [first, second] = [await startGateway(), await startGateway()];
  await untilNamed([first, second]);
  const producer = await connectClient(
    kafkaAt(first).producer({ ...PRODUCER, transactionalId: 'mover', metadataMaxAge: 0 }),
  );
  const earlier = await producer.transaction();
  await earlier.send(toAll('moved', 'a'));
  await earlier.commit();
  const transaction = await producer.transaction();
  await transaction.send(toAll('moved', 'b'));
  await second.stop();
  await transaction.send(toAll('moved', 'c'));
  await transaction.commit();
  // Between two transactions a move goes unnoticed.
  await untilNamed([first, await startGateway()]);
  const last = await producer.transaction();
  await last.send(toAll('moved', 'd'));
  await last.commit();

  const consumer = client.consumer({ isolationLevel: 'read_committed' });
  ends.push(() => consumer.close());
  await consumer.assign(ALL.map((partition) => ({ topic: 'moved', partition, position: 'earliest' as const })));
  const read = ALL.map(() => '');
  for await (const { partition, value } of consumer) {
    read[partition] += String(value);
    if (read.every((values) => values.endsWith('d'))) break;
  }
  expect(read).toEqual(ALL.map(() => 'abcd'));
}, 60_000);
