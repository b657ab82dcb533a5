/** A node whose controller has lost its disk, and logs that the metadata no longer names. */
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { v1 } from '@barnabas/protocol';
import { command } from '../support/command.js';
import { addressOf, Nodes, readAll, reservePort, until } from '../support/nodes.js';
import type { RunningNode } from '../support/test-node.js';

const DELETE_IMMEDIATELY = { 'barnabas.log.stray.delete.delay.ms': 0 };

let nodes: Nodes;
beforeEach(() => {
  nodes = new Nodes();
});
afterEach(() => nodes.close());

const logsOf = (node: string, topic: string) =>
  readdirSync(path.join(nodes.directory(node), 'broker')).filter((name) => name.startsWith(`${topic}-0.`));

async function fill(node: RunningNode, topic: string): Promise<void> {
  const client = nodes.client(node);
  await client.admin().createTopics([{ name: topic, partitions: 1 }]);
  await client.producer().send({ topic, value: 'kept' });
}

async function producerIdOf(node: RunningNode): Promise<number> {
  const { producerId } = await nodes
    .client(node)
    .router.callAnyNode((channel, options) =>
      channel.client(v1.LogServiceDefinition).initProducerId(v1.InitProducerIdRequest.create(), options),
    );
  return producerId;
}

test('a node whose controller data was wiped keeps its logs and its broker’s metadata copy, and recovers from them', async () => {
  const start = () => nodes.start({ name: 'node', config: DELETE_IMMEDIATELY });
  const first = await start();
  await fill(first, 'orders');
  const usedId = await producerIdOf(first);
  await nodes.stop('node');
  rmSync(path.join(nodes.directory('node'), 'controller'), { recursive: true });

  for (let restarts = 0; restarts < 2; restarts++) {
    expect(
      await nodes
        .client(await start())
        .admin()
        .listTopics(),
    ).toEqual([]);
    await nodes.stop('node');
    expect(logsOf('node', 'orders')).toEqual([expect.stringMatching(/\.stray-9\d{14}$/)]);
  }

  const recover = [
    'storage',
    'recover-quorum',
    '--data-dir',
    nodes.directory('node'),
    '--yes',
    '--controller-port',
    String(await reservePort()),
  ];
  expect(await command(recover, { bootstrap: '127.0.0.1:1' })).toMatchObject({
    code: 0,
    out: expect.stringMatching(/forgotten.* yes/) as string,
  });
  const recovered = await start();
  expect(await readAll(nodes.client(recovered), 'orders', 1)).toMatchObject([{ value: 'kept' }]);
  expect(await producerIdOf(recovered)).toBeGreaterThan(usedId + 1_000_000);
}, 120_000);

test('a broker starts with a corrupt metadata copy, and removes the log of a topic deleted meanwhile', async () => {
  const listeners = { 'controller.listeners': `CONTROLLER://127.0.0.1:${await reservePort()}` };
  const front = await nodes.start({ name: 'front', roles: ['controller', 'gateway'], config: listeners });
  const config = {
    ...DELETE_IMMEDIATELY,
    'node.id': 2,
    'controller.quorum.bootstrap.servers': addressOf(front, 'controller'),
  };
  const start = () => nodes.start({ name: 'broker', roles: ['broker'], config });
  await fill(await start(), 'obsolete');
  await nodes.stop('broker');
  await nodes.client(front).admin().deleteTopics(['obsolete']);
  writeFileSync(path.join(nodes.directory('broker'), 'metadata-copy', 'broker-2'), Buffer.alloc(100));
  expect(logsOf('broker', 'obsolete')).toHaveLength(1);
  await start();
  await until(() => logsOf('broker', 'obsolete').length === 0);
}, 120_000);
