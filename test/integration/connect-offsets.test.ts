/** The offsets of a sink are those of its consumer group, whatever its name. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { ConnectWorker } from '@barnabas/connect';
import { connectors } from '@barnabas/connectors';
import { isRetainedOffset } from '@barnabas/protocol';
import { addressOf, Nodes, until } from '../support/nodes';

const nodes = new Nodes();
const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'connect-offsets-'));
let worker: ConnectWorker | undefined;

afterAll(async () => {
  await worker?.close();
  await nodes.close();
  fs.rmSync(directory, { recursive: true, force: true });
}, 180_000);

test('a sink with its own group lists, keeps and resets the offsets of that group', async () => {
  const node = await nodes.start({ name: 'one', config: { 'offsets.topic.num.partitions': 1 } });
  const client = nodes.client(node);
  await client.admin().createTopics([{ name: 'clicks', partitions: 1 }]);
  await client.producer().send({ topic: 'clicks', value: '1' });
  const config = {
    'bootstrap.servers': addressOf(node, 'broker'),
    listeners: 'http://127.0.0.1:0',
    'offset.storage.partitions': '1',
    'offset.flush.interval.ms': '10',
  };
  worker = await ConnectWorker.start({ config, connectors, isDistributed: false });
  const { operations } = worker;
  const file = path.join(directory, 'copy');
  const sink = { 'connector.class': 'FileStreamSinkConnector', topics: 'clicks', file };
  await operations.create('copy', { ...sink, 'consumer.override.group.id': 'reporting' });
  await until(async () => (await operations.offsets('copy')).length === 1);
  const committed = await client.admin().listGroupOffsets('reporting');
  expect(committed.map(({ offset, metadata }) => [offset, isRetainedOffset(metadata)])).toEqual([[1, true]]);
  await operations.alterOffsets('copy', undefined);
  await until(() => fs.readFileSync(file, 'utf8') === '1\n1\n');
}, 180_000);
