/** Kafka's share state requests (API keys 83 to 87) read and write the same state that the group's consumers use. */
import type { BarnabasClient, QueueRecord } from '@barnabas/client';
import { v1 } from '@barnabas/protocol';
import { RawKafkaClient } from '../compatibility/kafka-programs/responses/raw-kafka-client.js';
import { reservePorts, Nodes } from '../support/nodes.js';

const nodes = new Nodes();
let client: BarnabasClient;
let kafkaClient: RawKafkaClient;
let topicId: string;

beforeAll(async () => {
  const address = `127.0.0.1:${(await reservePorts(1))[0]}`;
  const config = { 'kafka.listener': address, 'share.coordinator.state.topic.num.partitions': 1 };
  client = nodes.client(await nodes.start({ name: 'node', config }));
  kafkaClient = new RawKafkaClient(address);
  topicId = await kafkaClient.topic('jobs', 1);
}, 120_000);
afterAll(async () => {
  kafkaClient.close();
  await nodes.close();
}, 120_000);

const requestWith = <P>(fields: P) => ({
  groupId: 'jobs',
  topics: [{ topicId, partitions: [{ partition: 0, ...fields }] }],
});
const batch = (firstOffset: number, lastOffset: number, deliveryState: number, deliveryCount: number) => {
  return { firstOffset, lastOffset, deliveryState, deliveryCount };
};
const write = async (startOffset: number, ...stateBatches: ReturnType<typeof batch>[]) =>
  (await kafkaClient.request('writeShareGroupState', requestWith({ startOffset, stateBatches }))).results[0]
    ?.partitions[0]?.errorCode;

test('share consumers resume from written share state, and their progress can be read back', async () => {
  const queue = client.queue('jobs');
  for (let number = 0; number < 6; number++) await queue.send({ value: `${number}` });
  expect(await write(1, batch(2, 3, 2, 1), batch(4, 4, 0, 2))).toBe(0);
  const consumer = queue.consumer();
  const records = consumer[Symbol.asyncIterator]();
  const got = [];
  while (got.length < 3) got.push((await records.next()).value as QueueRecord);
  expect(got.map(({ offset, deliveryCount }) => `${offset}/${deliveryCount}`).sort()).toEqual(['1/1', '4/3', '5/1']);
  expect(await write(6)).toBe(v1.ErrorCode.NON_EMPTY_GROUP);
  await consumer.acknowledge({ topic: 'jobs', partition: 0, offset: 5 });
  await consumer.close();
  const { results } = await kafkaClient.request('readShareGroupState', requestWith({}));
  expect(results[0]?.partitions).toMatchObject([
    { errorCode: 0, startOffset: 1, stateBatches: [batch(2, 3, 2, 1), batch(4, 4, 0, 2), batch(5, 5, 2, 1)] },
  ]);
}, 120_000);

test.each([
  ['below 0', batch(-1, 3, 2, 1)],
  ['whose offsets decrease', batch(3, 2, 2, 1)],
  ['of too many offsets', batch(0, 2 ** 40, 2, 1)],
])(
  'writing share group state rejects a state batch %s',
  async (_what, wrong) => {
    expect(await write(0, wrong)).toBe(v1.ErrorCode.INVALID_REQUEST);
  },
  120_000,
);
