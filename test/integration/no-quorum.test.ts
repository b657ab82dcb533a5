/** The calls that work, and those that fail immediately, while no controller is running. */
import path from 'node:path';
import { command } from '../support/command.js';
import { addressOf, Nodes, readAll } from '../support/nodes.js';

const nodes = new Nodes();
afterAll(() => nodes.close());

test('without a controller, calls that change no metadata work, and other calls fail with an explanation', async () => {
  const controller = await nodes.start({ name: 'c', roles: ['controller'] });
  const config = { 'node.id': 1, 'controller.quorum.bootstrap.servers': addressOf(controller, 'controller') };
  const broker = await nodes.start({ name: 'b', roles: ['broker'], config });
  const client = nodes.client(broker);
  const admin = client.admin();
  await admin.createTopics([{ name: 'orders', partitions: 1 }]);
  await admin.incrementalAlterConfigs([
    { resource: { type: 'tenant', name: 'shop' }, ops: [{ key: 'max.topics', value: '5' }] },
  ]);
  const features = await admin.describeFeatures();
  await nodes.stop('c');

  await expect(admin.createTopics([{ name: 'more' }])).rejects.toMatchObject({
    errorName: 'NOT_CONTROLLER',
    facts: { noQuorum: true },
    message: expect.stringContaining('reaches only 0 of 1 controllers') as string,
  });
  expect(await admin.describeFeatures()).toEqual(features);
  expect(await admin.describeTenants()).toMatchObject([{ name: 'shop' }]);
  expect(await admin.listPartitionReassignments()).toEqual([]);

  // This is the broker's first idempotent producer.
  const producer = client.producer();
  for (const value of ['a', 'b']) await producer.send({ topic: 'orders', value });
  await producer.close();
  await admin.deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 1 }]);
  expect(await readAll(client, 'orders', 1)).toMatchObject([{ value: 'b' }]);

  const backup = await command(['backup', 'create', path.join(nodes.root, 'backup')], {
    bootstrap: broker.bootstrap ?? '',
  });
  expect(backup).toMatchObject({ code: 0, out: expect.stringContaining('1 topic') as string });
});
