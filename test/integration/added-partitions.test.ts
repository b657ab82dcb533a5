/** Adding partitions on a real node: request ids, and the key index rule through each interface. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { partitionForKey } from '@barnabas/client';
import type { BarnabasClient } from '@barnabas/client';
import { v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import { command } from '../support/command.js';
import { endOf } from '../support/mirrors.js';
import { Nodes, readAll, until } from '../support/nodes.js';

const nodes = new Nodes();
const connector = createConnector();
let bootstrap: string;
let client: BarnabasClient;

beforeAll(async () => {
  const node = await nodes.start({ name: 'one' });
  bootstrap = node.bootstrap ?? '';
  client = nodes.client(node);
});
afterAll(async () => {
  connector.close();
  await nodes.close();
});

const hasPartitions = async (name: string, count: number) =>
  (await client.admin().describeTopics([name]))[0]?.partitions.length === count;

test('a retry of only the failed records succeeds, although they now belong with those that were written', async () => {
  const keys = Array.from({ length: 50 }, (_, index) => Buffer.from(`key-${index}`));
  const written = keys.find((key) => partitionForKey(key, 2) === 0);
  const failed = keys.find((key) => partitionForKey(key, 2) === 1 && partitionForKey(key, 3) === 0);
  const log = connector.channel(bootstrap).client(v1.LogServiceDefinition);
  const send = async (key: Buffer | undefined) => {
    const entries = [{ topic: 'orders', payload: { $case: 'records' as const, records: { records: [{ key }] } } }];
    return (await log.produce(v1.ProduceRequest.create({ requestId: 'one', entries }))).results;
  };
  await client.admin().createTopics([{ name: 'orders', partitions: 2 }]);
  await send(written);
  await client.admin().createPartitions([{ name: 'orders', totalCount: 3 }]);
  await until(() => hasPartitions('orders', 3));
  expect([...(await send(failed)), ...(await send(failed))].map(({ error }) => error)).toEqual([undefined, undefined]);
  expect((await readAll(client, 'orders', 3)).map(({ key }) => key)).toEqual([`${written}`, `${failed}`]);
});

test('a mirror and a restored topic cannot get a key index if their source had grown before', async () => {
  await client.admin().createTopics([{ name: 'grown' }, { name: 'steady', partitions: 2 }]);
  await client.producer().send({ topic: 'grown', key: 'ann', value: 'one' });
  await client.admin().createPartitions([{ name: 'grown', totalCount: 2 }]);
  await until(() => hasPartitions('grown', 2));
  const other = await nodes.start({ name: 'other' });
  const admin = nodes.client(other).admin();
  const run = async (at: string, ...argv: string[]) =>
    expect(await command(argv, { bootstrap: at })).toMatchObject({ code: 0 });
  const [standby, directory] = [other.bootstrap ?? '', nodes.directory('backup')];
  await run(standby, 'mirrors', 'create', 'one', '--source', bootstrap, '--set', 'topics=grown|steady');
  await until(async () => (await admin.describeMirrors()).topics.length === 2);
  await until(async () => (await endOf(nodes.client(other), 'grown')) === 1);
  await run(standby, 'mirrors', 'promote', 'one');
  await run(standby, 'backup', 'create', directory);
  await run(standby, 'backup', 'restore', directory, '--topic', 'grown', '--as', 'restored');
  const index = (name: string) =>
    admin.incrementalAlterConfigs([
      { resource: { type: 'topic', name }, ops: [{ key: 'key.index.enable', value: 'true' }] },
    ]);
  for (const name of ['grown', 'restored']) await expect(index(name)).rejects.toThrow('partitions were added');
  await index('steady');
});

test('apply adds partitions to a topic with a key index only if it is empty or the document allows it', async () => {
  const file = path.join(nodes.root, 'topic.json');
  const apply = (partitions: number, more = {}) => {
    const spec = { partitions, config: { 'key.index.enable': true, ...more } };
    const document = { apiVersion: 'barnabas.internal/v1', kind: 'Topic', metadata: { name: 'accounts' }, spec };
    writeFileSync(file, JSON.stringify(document));
    return command(['apply', '-f', file], { bootstrap });
  };
  expect(await apply(1)).toMatchObject({ code: 0 });
  expect(await apply(2)).toMatchObject({ code: 0 });
  await client.producer().send({ topic: 'accounts', key: 'ann', value: 'opened' });
  expect(await apply(3)).toMatchObject({ code: 1, err: expect.stringContaining('has a key index') });
  expect(await apply(3, { 'key.index.allow.added.partitions': true })).toMatchObject({ code: 0 });
  await until(() => hasPartitions('accounts', 3));
});

test('an empty topic can have both a key index and added partitions, in either order, and its conditions hold', async () => {
  const admin = client.admin();
  const configs = { 'key.index.enable': 'true' };
  await admin.createTopics([{ name: 'new', configs }, { name: 'emptied', configs }, { name: 'indexed-later' }]);
  await client.producer().send({ topic: 'emptied', key: 'bob', value: 'opened' });
  await admin.deleteRecords([{ topic: 'emptied', partition: 0, beforeOffset: 1 }]);
  for (const name of ['new', 'emptied', 'indexed-later']) {
    await admin.createPartitions([{ name, totalCount: 3 }]);
    await admin.incrementalAlterConfigs([
      { resource: { type: 'topic', name }, ops: [{ key: 'key.index.enable', value: 'true' }] },
    ]);
    const open = () => client.producer().send({ topic: name, key: 'ann', value: 'opened' }, { expectedLastOffset: -1 });
    await open();
    await expect(open()).rejects.toMatchObject({ errorName: 'APPEND_CONFLICT' });
    await expect(admin.createPartitions([{ name, totalCount: 4 }])).rejects.toThrow('has a key index');
  }
});
