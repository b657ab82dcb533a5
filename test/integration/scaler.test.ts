/** KEDA's external scaler calls, for a consumer group and a share group that start, fall behind and catch up. */
import type { BarnabasClient } from '@barnabas/client';
import { keda } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import type { Connector } from '@barnabas/rpc';
import { Nodes, until } from '../support/nodes';

let nodes: Nodes;
let client: BarnabasClient;
let connector: Connector;
let bootstrap: string;

beforeAll(async () => {
  nodes = new Nodes();
  const node = await nodes.start({ name: 'node', config: { 'offsets.topic.num.partitions': 1 } });
  bootstrap = node.bootstrap ?? '';
  client = nodes.client({ bootstrap });
  connector = createConnector();
}, 60_000);
afterAll(async () => {
  connector.close();
  await nodes.close();
}, 60_000);

const scaler = () => connector.channel(bootstrap).client(keda.ExternalScalerDefinition);
const scaledObject = (scalerMetadata: Record<string, string>) =>
  keda.ScaledObjectRef.create({ name: 'workers', namespace: 'shop', scalerMetadata });

/** One KEDA polling round: the metric's target and value, and whether there is work. */
async function request(metadata: Record<string, string>): Promise<readonly [number, number, boolean]> {
  const ref = scaledObject(metadata);
  const { metricSpecs } = await scaler().getMetricSpec(ref);
  const { metricName = '', targetSize = -1 } = metricSpecs[0] ?? {};
  const { metricValues } = await scaler().getMetrics({ scaledObjectRef: ref, metricName });
  expect(metricValues).toMatchObject([{ metricName }]);
  const { result } = await scaler().isActive(ref);
  return [targetSize, metricValues[0]?.metricValue ?? -1, result];
}

async function fill(topic: string, values: number): Promise<void> {
  const producer = client.producer();
  await Promise.all(
    Array.from({ length: values }, (_, index) => producer.send({ topic, partition: index % 2, value: 'v' })),
  );
  await producer.close();
}

test('the autoscaler requests workers while a consumer group lags, and none once it has caught up', async () => {
  await client.admin().createTopics([{ name: 'orders', partitions: 2 }]);
  const metadata = { consumerGroup: 'billing', topic: 'orders', lagThreshold: '4' };
  // The scaler must request a first worker, or the group would never start.
  expect(await request(metadata)).toEqual([4, 2, true]);
  await expect(scaler().isActive(scaledObject({ consumerGroup: 'billing' }))).rejects.toThrow('Set topic');
  await fill('orders', 10);
  expect(await request({ ...metadata, offsetResetPolicy: 'earliest' })).toEqual([4, 8, true]);
  const commit = (offset: number) =>
    client.admin().alterGroupOffsets(
      'billing',
      [0, 1].map((partition) => ({ topic: 'orders', partition, offset })),
    );
  const changes: boolean[] = [];
  const stream = scaler().streamIsActive(scaledObject(metadata));
  stream.handle({ onMessage: ({ result }) => void changes.push(result), onClose: () => undefined });
  await commit(2);
  expect(await request(metadata)).toEqual([4, 6, true]);
  expect(await request({ consumerGroup: 'billing', partitionLimitation: '7' })).toEqual([10, 6, true]);
  expect(await request({ ...metadata, partitionLimitation: '1' })).toEqual([4, 3, true]);
  await until(async () => changes.length === 1);
  await commit(5);
  expect(await request(metadata)).toEqual([4, 0, false]);
  await until(async () => changes.length === 2);
  expect(changes).toEqual([true, false]);
  stream.cancel();
}, 60_000);

test('the autoscaler uses the queue depth of a share group, before and after its first consumer', async () => {
  await client.admin().createTopics([{ name: 'jobs', partitions: 2 }]);
  await fill('jobs', 30);
  const metadata = { shareGroup: 'jobs', topic: 'jobs' };
  expect(await request(metadata)).toEqual([10, 30, true]);
  const consumer = client.queue('jobs').consumer({ maxRecords: 5 });
  let accepted = 0;
  for await (const record of consumer) {
    await consumer.acknowledge(record, 'ACCEPT');
    if ((accepted += 1) === 30) break;
  }
  await consumer.close();
  expect(await request(metadata)).toEqual([10, 0, false]);
  await fill('jobs', 3);
  await until(async () => (await request({ shareGroup: 'jobs' }))[1] === 3);
}, 60_000);

test('the autoscaler rejects an unknown topic, a missing topic and an unknown key', async () => {
  const expectRejection = (metadata: Record<string, string>) =>
    expect(scaler().isActive(scaledObject(metadata))).rejects;
  await expectRejection({ consumerGroup: 'g', topic: 'nowhere' }).toMatchObject({
    errorName: 'UNKNOWN_TOPIC_OR_PARTITION',
  });
  await expectRejection({ shareGroup: 'nobody' }).toThrow('Set topic');
  await expectRejection({ consumerGroup: 'g', topics: 'orders' }).toThrow('unknown key topics');
});
