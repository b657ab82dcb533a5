/** A gateway and a broker that share the smallest memory budget, with clients that want several times as much. */
import { BarnabasClient } from '@barnabas/client';
import { MemoryBudget } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import { Crowd } from '../faults/overload/crowd.js';
import { createTopic } from '../faults/overload/loads.js';
import { startTestNode } from '../support/test-node.js';
import type { RunningNode } from '../support/test-node.js';
import { until } from '../support/until.js';

const MiB = 1024 * 1024;
const RECORDS = 12;
/** Each holds at least one record, so together they exceed the budget. */
const STALLED_CLIENTS = 32;
const connector = createConnector();
let node: RunningNode;
let budget: MemoryBudget;

beforeAll(async () => {
  const holder = jest.spyOn(MemoryBudget.prototype, 'holder');
  node = await startTestNode({ config: { 'barnabas.memory.budget.bytes': 32 * MiB } });
  budget = holder.mock.contexts[0] as MemoryBudget;
  holder.mockRestore();
});

afterAll(async () => {
  connector.close();
  await node.stop(0);
});

function falseIfRejected(error: unknown): false {
  if (error instanceof BarnabasError && error.errorName === 'THROTTLING_QUOTA_EXCEEDED') return false;
  throw error;
}

test.each(['gateway', 'broker'] as const)('the %s serves each record once beside stalled consumers', async (topic) => {
  const channel = connector.channel(formatAddress(node.addresses.get(topic) ?? { host: '', port: 0 }));
  const log = channel.client(v1.LogServiceDefinition);
  await createTopic(channel, topic);
  const payload = { $case: 'records' as const, records: { records: [{ value: Buffer.alloc(1_000_000) }] } };
  const request = v1.ProduceRequest.create({ entries: [{ topic, partition: 0, payload }] });
  const produce = () => log.produce(request).then(({ results }) => results[0]?.error === undefined, falseIfRejected);
  await Promise.all(Array.from({ length: RECORDS }, () => until(produce)));

  const from = (offset: number) =>
    v1.ConsumeRequest.create({ topic, start: { position: { $case: 'offset', offset } }, stopAtEnd: true });
  const crowd = new Crowd(channel.address);
  try {
    await crowd.connect(STALLED_CLIENTS);
    const stalled = v1.ConsumeRequest.encode(from(0)).finish();
    for (let client = 0; client < STALLED_CLIENTS; client++)
      crowd.stall(client, 'LogService/Consume', [[stalled]], true);
    await until(() => budget.waitingCount > 0);
    const offsets: number[] = [];
    const readRest = () =>
      new Promise<true>((resolve, reject) =>
        log.consume(from(offsets.length)).handle({
          onMessage: ({ records }) => offsets.push(...records.map(({ offset }) => offset)),
          onClose: (error) => (error === undefined ? resolve(true) : reject(error)),
        }),
      );
    await until(() => readRest().catch(falseIfRejected));
    expect(offsets).toEqual([...Array(RECORDS).keys()]);
    expect(budget.bytesOf('responses')).toBeLessThan(32 * MiB);
  } finally {
    crowd.close();
  }
  await until(() => budget.bytesOf('requests') + budget.bytesOf('responses') === 0);
});

test('the TypeScript client retries every kind of call that the budget rejects', async () => {
  const options = { bootstrap: node.bootstrap ?? '' };
  const [client, newClient] = [new BarnabasClient(options), new BarnabasClient(options)];
  try {
    await client.admin().createTopics([{ name: 'retried', partitions: 1 }]);
    const record = { topic: 'retried', value: 'value' };
    await client.producer().send(record);
    const heavy = budget.account({ protocol: 'grpc', address: '', principal: '', clientId: '' });
    heavy.charge('requests', 30 * MiB);
    const { rejections } = budget.counts;
    const consumer = client.consumer({ groupId: 'readers', autoOffsetReset: 'earliest' });
    consumer.subscribe(['retried']);
    const outcomes = Promise.allSettled([
      newClient.producer().send(record),
      client.producer().send(record),
      client.producer({ transactionalId: 'writer' }).transaction(async (open) => void (await open.send(record))),
      client.admin().createTopics([{ name: 'created', partitions: 1 }]),
      consumer[Symbol.asyncIterator]().next(),
      new Promise((resolve) => client.queue('retried').process(async (job) => resolve(job))),
    ]);
    await until(() => budget.counts.rejections >= rejections + 40);
    heavy.release('requests', 30 * MiB);
    expect((await outcomes).filter(({ status }) => status === 'rejected')).toEqual([]);
  } finally {
    await Promise.all([client.close(), newClient.close()]);
  }
});
