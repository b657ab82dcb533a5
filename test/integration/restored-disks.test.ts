/**
 * Directories restored from an older copy: acknowledged records survive if a replica has them, else an operator
 * decides.
 */
import { cpSync, readdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { DISPOSABLE } from '@barnabas/common';
import type { RunningNode } from '@barnabas/node';
import { levelStoreFactory } from '@barnabas/store';
import { command } from '../support/command.js';
import { addressOf, Nodes, readAll, until } from '../support/nodes.js';

let nodes: Nodes;
beforeEach(() => {
  nodes = new Nodes();
});
afterEach(() => nodes.close());

/** Copies a directory of a node. The result puts the copy back. */
function copyOf(node: string, directory: string): () => void {
  const [original, copy] = [path.join(nodes.directory(node), directory), path.join(nodes.root, 'copy')];
  cpSync(original, copy, { recursive: true });
  return () => {
    rmSync(original, { recursive: true });
    cpSync(copy, original, { recursive: true });
  };
}

async function produce(node: RunningNode, ...values: readonly string[]): Promise<void> {
  const client = nodes.client(node);
  const producer = client.producer({ lingerMs: 0 });
  for (const value of values) await producer.send({ topic: 't', partition: 0, value });
  await client.close();
}

const readValues = async (node: RunningNode) => (await readAll(nodes.client(node), 't', 1)).map(({ value }) => value);

describe('a single node', () => {
  const start = () => nodes.start({ name: 'node' });

  /** The copy has record "a". Two later runs add "b" and "c". */
  async function restored(directory: string): Promise<RunningNode> {
    const first = await start();
    await nodes
      .client(first)
      .admin()
      .createTopics([{ name: 't', partitions: 1 }]);
    await produce(first, 'a');
    await nodes.stop('node');
    const restore = copyOf('node', directory);
    for (const value of ['b', 'c']) {
      await produce(await start(), value);
      await nodes.stop('node');
    }
    restore();
    return start();
  }

  test('a node with a restored older log directory serves nothing until the loss is accepted', async () => {
    const node = await restored('broker');
    await expect(readValues(node)).rejects.toThrow('records are lost on the only replica');
    const accept = ['leader-election', '--type', 'unclean', '--topic', 't'];
    expect(await command(accept, { bootstrap: node.bootstrap ?? '' })).toMatchObject({ code: 0 });
    await produce(node, 'd');
    await nodes.stop('node');
    expect(await readValues(await start())).toEqual(['a', 'd']);
  });

  test('a node whose metadata log was restored from a backup keeps its records, and does not treat new ones as duplicates', async () => {
    const node = await restored('controller');
    await produce(node, 'd');
    expect(await readValues(node)).toEqual(['a', 'b', 'c', 'd']);
  });
});

describe('with two replicas and a restored first leader', () => {
  let front: RunningNode;
  const startBroker = (id: number) => {
    const config = { 'controller.quorum.voters': `1@${addressOf(front, 'controller')}`, 'node.id': id };
    return nodes.start({ name: `broker-${id}`, roles: ['broker'], config });
  };

  /** Broker 2 stops first, so that broker 1 is the last in sync. */
  async function check(takeCopy: () => () => Promise<void> | void): Promise<void> {
    front = await nodes.start({ name: 'front', roles: ['controller', 'gateway'] });
    await Promise.all([startBroker(1), startBroker(2)]);
    const admin = nodes.client(front).admin();
    await admin.createTopics([{ name: 't', assignments: [[1, 2]], configs: { 'min.insync.replicas': '2' } }]);
    await produce(front, 'a');
    const restore = takeCopy();
    await produce(front, 'b');
    await nodes.stop('broker-2');
    await nodes.stop('broker-1');
    await restore();
    await startBroker(1);
    await startBroker(2);
    await until(async () => (await admin.describeTopics(['t']))[0]?.partitions[0]?.isr.length === 2);
    expect(await readValues(front)).toEqual(['a', 'b']);
  }

  function copyOfPartition(): () => void {
    const name = readdirSync(path.join(nodes.directory('broker-1'), 'broker')).find((candidate) =>
      candidate.startsWith('t-0.'),
    );
    return copyOf('broker-1', path.join('broker', name ?? ''));
  }

  test('no record is lost when the leader restarts from a copy of its directory that was taken while it ran', () =>
    check(() => copyOf('broker-1', 'broker')));

  test('no record is lost when the leader restarts from an older copy of the partition', () => check(copyOfPartition));

  test('no record is lost when the leader restarts from an older copy of the partition, with no checkpoint to reveal that', () =>
    check(() => {
      const restore = copyOfPartition();
      return async () => {
        restore();
        const checkpoints = await levelStoreFactory.open(
          path.join(nodes.directory('broker-1'), 'broker', 'checkpoints'),
        );
        await checkpoints.clear({ gte: Buffer.from('log/'), lt: Buffer.from('log0') }, DISPOSABLE.temporary);
        await checkpoints.close();
      };
    }));
});
