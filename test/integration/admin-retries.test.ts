/** An admin change whose response is lost: the retry reports the outcome of the attempt that made the change. */
import { BarnabasClient, BarnabasError } from '@barnabas/client';
import type { Admin } from '@barnabas/client';
import { v1 } from '@barnabas/protocol';
import { createConnector, REQUEST_ID_HEADER } from '@barnabas/rpc';
import type { Channel, Connector, ServiceDefinition } from '@barnabas/rpc';
import { addressOf } from '../support/nodes.js';
import { startTestNode } from '../support/test-node.js';
import type { RunningNode } from '../support/test-node.js';

type Call = (...args: unknown[]) => Promise<unknown>;

let node: RunningNode;
let connector: Connector;
let client: BarnabasClient;
let admin: Admin;
let responses = 0;

/** Loses every second response of AdminService, starting with the first. */
function lossy(channel: Channel): Channel {
  const losing =
    (call: Call): Call =>
    async (...args) => {
      const response = await call(...args);
      if (responses++ % 2 === 0) throw new BarnabasError('NETWORK_EXCEPTION', 'The response was lost.');
      return response;
    };
  const stubOf = (service: ServiceDefinition): unknown => {
    const stub = channel.client(service);
    if (service.fullName !== v1.AdminServiceDefinition.fullName) return stub;
    return Object.fromEntries(Object.entries(stub).map(([name, call]) => [name, losing(call as unknown as Call)]));
  };
  return { address: channel.address, client: stubOf as Channel['client'], close: () => channel.close() };
}

beforeAll(async () => {
  node = await startTestNode();
  connector = createConnector();
  client = new BarnabasClient({
    bootstrap: addressOf(node, 'gateway'),
    connector: { channel: (address) => lossy(connector.channel(address)), close: () => {} },
  });
  admin = client.admin();
});

afterAll(async () => {
  await client.close();
  connector.close();
  await node.stop(0);
});

test('retried requests to create, grow and delete a topic succeed', async () => {
  const before = responses;
  const [created] = await admin.createTopics([{ name: 'orders', partitions: 2 }]);
  const [described] = await admin.describeTopics(['orders']);
  expect(created).toMatchObject({ topicId: described?.topicId, partitions: 2 });
  await admin.createPartitions([{ name: 'orders', totalCount: 3 }]);
  expect(await admin.deleteTopics(['orders'])).toEqual([{ name: 'orders', topicId: described?.topicId }]);
  expect(responses - before).toBe(6);
});

test('a retried topic creation still reports a topic that existed before the first attempt', async () => {
  await admin.createTopics([{ name: 'taken' }]);
  await expect(admin.createTopics([{ name: 'taken' }])).rejects.toMatchObject({ errorName: 'TOPIC_ALREADY_EXISTS' });
});

test('an admin request id matches only the same request, regardless of its timeout and the order of its configs', async () => {
  const stub = connector.channel(addressOf(node, 'gateway')).client(v1.AdminServiceDefinition);
  const create = async (name: string, configs: Record<string, string>, timeoutMs: number) => {
    const request = v1.CreateTopicsRequest.create({ topics: [{ name, configs }], timeoutMs });
    return (await stub.createTopics(request, { headers: { [REQUEST_ID_HEADER]: 'reused' } })).results[0];
  };
  const first = await create('first', { 'retention.ms': '60000', 'cleanup.policy': 'delete' }, 30_000);
  expect(first?.error).toBeUndefined();
  expect(await create('first', { 'cleanup.policy': 'delete', 'retention.ms': '60000' }, 20_000)).toEqual(first);
  expect((await create('first', {}, 30_000))?.error?.code).toBe(v1.ErrorCode.TOPIC_ALREADY_EXISTS);
  expect(await create('second', {}, 30_000)).toMatchObject({ name: 'second', error: undefined });
});
