/** Leadership while a disk is full, and afterwards. A reserve that covers the whole disk simulates a full one. */
import type { RunningNode } from '@barnabas/node';
import { Nodes, addressOf, readAll, until } from '../support/nodes';

let nodes: Nodes;
let first: RunningNode;
const SESSION_CONFIG = {
  'broker.heartbeat.interval.ms': 100,
  'leader.imbalance.check.interval.seconds': 1,
};
beforeEach(async () => {
  nodes = new Nodes();
  first = await nodes.start({ name: 'first', config: SESSION_CONFIG });
});
afterEach(() => nodes.close());

const startBroker = (id: number, isFull: boolean) =>
  nodes.start({
    name: `broker-${id}`,
    roles: ['broker'],
    config: {
      'node.id': id,
      ...SESSION_CONFIG,
      'controller.quorum.bootstrap.servers': addressOf(first, 'controller'),
      ...(isFull && { 'barnabas.log.min.free.bytes': 2 ** 50 }),
    },
  });

test("a thin client gets a full disk's own error", async () => {
  await startBroker(2, true);
  await nodes
    .client(first)
    .admin()
    .createTopics([{ name: 't', assignments: [[2]] }]);
  const response = await fetch(`http://127.0.0.1:${first.http?.port}/v1/topics/t/records`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ records: [{ value: 'x' }] }),
  });
  expect(await response.text()).toMatch(/KAFKA_STORAGE_ERROR.*is full/s);
});

test('a leader with a full disk gives up leadership, and leads again once it has free space', async () => {
  await startBroker(2, true);
  await startBroker(3, false);
  const client = nodes.client(first);
  const admin = client.admin();
  const leader = async () => (await admin.describeTopics(['t']))[0]?.partitions[0]?.leader;
  await admin.createTopics([{ name: 't', assignments: [[2, 3, 1]] }]);
  const producer = client.producer({ lingerMs: 0, requestTimeoutMs: 10_000, deliveryTimeoutMs: 25_000 });
  // The full replica does not delay writes for replica.lag.time.max.ms either.
  await producer.send({ topic: 't', value: 'while broker 2 is full' });
  expect(await leader()).toBe(3);
  await expect(admin.electLeaders('preferred', { topics: [{ topic: 't' }] })).rejects.toThrow(/full disk/);

  await nodes.stop('broker-2');
  await startBroker(2, false);
  await until(async () => (await leader()) === 2);
  await producer.send({ topic: 't', value: 'later' });
  expect((await readAll(client, 't', 1)).map(({ value }) => value)).toEqual(['while broker 2 is full', 'later']);
}, 120_000);
