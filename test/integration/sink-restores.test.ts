/** A running file sink writes each record once while its topic is restored from a backup, copied and recreated. */
import fs from 'node:fs';
import path from 'node:path';
import { silentLogger } from '@barnabas/common';
import { ConnectWorker } from '@barnabas/connect';
import { connectors } from '@barnabas/connectors';
import { command } from '../support/command';
import { Nodes, until } from '../support/nodes';

const nodes = new Nodes();
let worker: ConnectWorker | undefined;

afterAll(async () => {
  await worker?.close();
  await nodes.close();
}, 180_000);

test('a sink resumes in a restored topic, and starts again in a recreated one or a copy with another name', async () => {
  const node = await nodes.start({
    name: 'one',
    config: {
      'offsets.topic.num.partitions': 1,
      'transaction.state.log.num.partitions': 1,
      'group.consumer.heartbeat.interval.ms': 100,
    },
  });
  const [bootstrap, admin] = [node.bootstrap ?? '', nodes.client(node).admin()];
  const [backup, directory] = [nodes.directory('backup'), nodes.directory('files')];
  const run = async (...argv: string[]) => expect(await command(argv, { bootstrap })).toMatchObject({ code: 0 });
  const send = async (...values: number[]) => {
    const producer = nodes.client(node).producer();
    for (const value of values) await producer.send({ topic: 'orders', value: `${value}` });
  };
  const written = (topic: string): number[] =>
    fs
      .readdirSync(directory, { recursive: true, encoding: 'utf8' })
      .filter(
        (name) => path.basename(name).startsWith(`${topic}+`) && name.endsWith('.json') && !name.startsWith('_offsets'),
      )
      .flatMap((name) => fs.readFileSync(path.join(directory, name), 'utf8').trim().split('\n').map(Number))
      .sort((one, other) => one - other);
  const expectWritten = async (topic: string, values: readonly number[]) => {
    await until(() => written(topic).includes(values.at(-1) ?? 0));
    expect(written(topic)).toEqual(values);
  };
  fs.mkdirSync(directory);
  await admin.createTopics([{ name: 'orders', partitions: 1 }]);
  await send(1, 2);
  await run('backup', 'create', backup);
  await send(3);
  const config = { 'bootstrap.servers': bootstrap, listeners: 'http://127.0.0.1:0', 'offset.storage.partitions': '1' };
  worker = await ConnectWorker.start({ config, connectors, isDistributed: false, logger: silentLogger });
  await worker.operations.create('archive', {
    'connector.class': 'FileSinkConnector',
    'topics.regex': 'orders|copy',
    directory,
    'flush.size': '1',
  });
  await expectWritten('orders', [1, 2, 3]);

  await admin.deleteTopics(['orders']);
  await run('backup', 'restore', backup, '--topic', 'orders');
  await send(4, 5);
  await expectWritten('orders', [1, 2, 3, 4, 5]);

  await run('backup', 'restore', backup, '--topic', 'orders', '--as', 'copy');
  await expectWritten('copy', [1, 2]);

  await admin.deleteTopics(['orders']);
  await admin.createTopics([{ name: 'orders', partitions: 1 }]);
  await send(6);
  await expectWritten('orders', [1, 2, 3, 4, 5, 6]);
}, 180_000);
