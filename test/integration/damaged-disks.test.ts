/** Disks that lost writes: no truncated log is served and no offset is reused until an operator accepts the loss. */
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { RunningNode } from '@barnabas/node';
import { command } from '../support/command';
import { Nodes, readAll, until } from '../support/nodes';

let nodes: Nodes;
beforeEach(() => {
  nodes = new Nodes();
});
afterEach(() => nodes.close());

/** Flips bits of the first byte at the text's first place in a write-ahead file below the node's directory. */
function flip(role: 'broker' | 'controller', text: string, bits = 1): void {
  const root = path.join(nodes.directory('node'), role);
  for (const name of readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((item) => item.endsWith('.log'))) {
    const file = path.join(root, name);
    const bytes = readFileSync(file);
    const index = bytes.indexOf(text);
    if (index === -1) continue;
    bytes.writeUInt8(bytes.readUInt8(index) ^ bits, index);
    writeFileSync(file, bytes);
    return;
  }
  throw new Error(`${text} is in no write-ahead file of the ${role}`);
}

const start = () => nodes.start({ name: 'node' });

async function produce(node: RunningNode, from: number, to: number, topic = 't'): Promise<readonly number[]> {
  const client = nodes.client(node);
  const producer = client.producer({ lingerMs: 0 });
  const offsets: number[] = [];
  for (let n = from; n < to; n++) {
    offsets.push((await producer.send({ topic, partition: 0, value: `record-${n}-end` })).offset);
  }
  await client.close();
  return offsets;
}

const readValues = async (node: RunningNode) => (await readAll(nodes.client(node), 't', 1)).map(({ value }) => value);
const accept = (node: RunningNode) =>
  command(['leader-election', '--type', 'unclean', '--topic', 't'], { bootstrap: node.bootstrap ?? '' });
const describeTopic = (node: RunningNode) => command(['topics', 'describe', 't'], { bootstrap: node.bootstrap ?? '' });

test('health names a lost partition that nobody has opened, also after another restart', async () => {
  const first = await start();
  await nodes
    .client(first)
    .admin()
    .createTopics([{ name: 't', partitions: 1 }]);
  await produce(first, 0, 3);
  await nodes.stop('node');
  const root = path.join(nodes.directory('node'), 'broker');
  rmSync(path.join(root, readdirSync(root).find((name) => name.startsWith('t-0.')) ?? 'missing'), { recursive: true });
  const health = async ({ bootstrap = '' }: RunningNode) => (await command(['cluster', 'health'], { bootstrap })).out;
  const second = await start();
  await until(async () => (await describeTopic(second)).err.includes('has lost records'));
  expect(await health(second)).toMatch(/t-0.*lost/);
  await nodes.stop('node');
  expect(await health(await start())).toMatch(/t-0.*lost/);
});

test('health names idle partitions whose files are missing or emptied, although nobody uses them', async () => {
  const first = await start();
  const topics = ['no-directory', 'no-files', 'emptied', 'intact'];
  await nodes
    .client(first)
    .admin()
    .createTopics(topics.map((name) => ({ name, partitions: 1 })));
  for (const topic of topics) await produce(first, 0, 3, topic);
  await nodes.stop('node');
  const root = path.join(nodes.directory('node'), 'broker');
  const logOf = (topic: string) =>
    path.join(root, readdirSync(root).find((name) => name.startsWith(`${topic}-0.`)) ?? 'missing');
  const filesOf = (topic: string) => readdirSync(logOf(topic)).map((name) => path.join(logOf(topic), name));
  rmSync(logOf('no-directory'), { recursive: true });
  for (const file of filesOf('no-files')) rmSync(file);
  for (const file of filesOf('emptied')) writeFileSync(file, '');
  const { bootstrap = '' } = await start();
  const health = async () => (await command(['cluster', 'health'], { bootstrap })).out;
  await until(async () => {
    const text = await health();
    return topics.slice(0, 3).every((topic) => text.includes(`${topic}-0`));
  });
  expect(await health()).not.toContain('intact-0');
});

test('a partition with a flipped bit stays offline until accept-loss is run, then serves the other records', async () => {
  let node = await start();
  await nodes
    .client(node)
    .admin()
    .createTopics([{ name: 't', partitions: 1 }]);
  await produce(node, 0, 20);
  await nodes.stop('node');
  flip('broker', 'record-7-end');

  node = await start();
  await expect(readValues(node)).rejects.toMatchObject({
    errorName: 'KAFKA_STORAGE_ERROR',
    message: expect.stringContaining('records from offset 7 to 8 are lost') as string,
  });
  // A restart does not repair it either.
  await nodes.stop('node');
  node = await start();
  await expect(readValues(node)).rejects.toMatchObject({ errorName: 'KAFKA_STORAGE_ERROR' });
  const described = await describeTopic(node);
  expect(described.err + described.out).toContain('broker 1 has lost records from offset 7 to 8');

  expect(await accept(node)).toMatchObject({ code: 0 });
  expect(await produce(node, 20, 21)).toEqual([20]);
  const kept = Array.from({ length: 21 }, (_, n) => `record-${n}-end`).filter((_, n) => n !== 7);
  expect(await readValues(node)).toEqual(kept);
  expect((await describeTopic(node)).err).not.toContain('lost');
  await nodes.stop('node');
  expect(await readValues(await start())).toEqual(kept);
}, 180_000);

test('a broker with a wiped disk does not lead its unreplicated partitions until accept-loss is run', async () => {
  let node = await start();
  await nodes
    .client(node)
    .admin()
    .createTopics([{ name: 't', partitions: 1 }]);
  await produce(node, 0, 5);
  await nodes.stop('node');
  rmSync(path.join(nodes.directory('node'), 'broker'), { recursive: true });

  for (let time = 0; time < 2; time++) {
    node = await start();
    await expect(readValues(node)).rejects.toMatchObject({
      errorName: 'KAFKA_STORAGE_ERROR',
      message: expect.stringContaining('records from offset 0 onward are lost') as string,
    });
    if (time === 0) await nodes.stop('node');
  }
  // New data is not affected.
  await nodes
    .client(node)
    .admin()
    .createTopics([{ name: 'new', partitions: 1 }]);
  expect((await nodes.client(node).producer().send({ topic: 'new', value: 'x' })).offset).toBe(0);
  expect(await accept(node)).toMatchObject({ code: 0 });
  const [offset] = await produce(node, 5, 6);
  expect(offset).toBeGreaterThanOrEqual(10_000_000_000);
  expect(await readValues(node)).toEqual(['record-5-end']);
}, 180_000);

test('a sole controller with a corrupt log starts only after accept-loss, and keeps orphaned logs', async () => {
  const node = await start();
  await nodes
    .client(node)
    .admin()
    .createTopics([{ name: 'before', partitions: 1 }]);
  await nodes
    .client(node)
    .admin()
    .createTopics([{ name: 'forgotten', partitions: 1 }]);
  await produce(node, 0, 3, 'forgotten');
  await nodes.stop('node');
  flip('controller', 'forgotten', 0b11);
  rmSync(path.join(nodes.directory('node'), 'metadata-copy'), { recursive: true });

  await expect(start()).rejects.toMatchObject({ message: expect.stringContaining('storage accept-loss') as string });
  const accepted = await command(['storage', 'accept-loss', '--data-dir', nodes.directory('node')], {
    bootstrap: '127.0.0.1:1',
  });
  expect(accepted).toMatchObject({
    code: 0,
    out: expect.stringContaining('the metadata log now ends at entry') as string,
  });
  expect(readdirSync(nodes.directory('node'))).toContainEqual(expect.stringMatching(/^controller\.damaged-\d+$/));
  const restarted = await start();
  const names = (await nodes.client(restarted).admin().listTopics()).map(({ name }) => name);
  expect(names).toEqual(['before']);
  const kept = readdirSync(path.join(nodes.directory('node'), 'broker')).filter((name) =>
    name.startsWith('forgotten-0.'),
  );
  expect(kept).toEqual([expect.stringMatching(/\.stray-\d+$/)]);
}, 180_000);

test.each([
  ['one flipped bit', 0b1],
  ['more damage, from the broker’s copy', 0b11],
])(
  'storage accept-loss keeps every topic after %s',
  async (_, bits) => {
    const admin = nodes.client(await start()).admin();
    for (const name of ['flipped', 'later']) await admin.createTopics([{ name, partitions: 1 }]);
    await nodes.stop('node');
    flip('controller', 'flipped', bits);
    if (bits === 1) rmSync(path.join(nodes.directory('node'), 'metadata-copy'), { recursive: true });
    const args = ['storage', 'accept-loss', '--data-dir', nodes.directory('node')];
    const options = { bootstrap: '127.0.0.1:1' };
    expect(await command(args, options)).toMatchObject({ code: 0 });
    // The state after an interruption between the two renames.
    const log = path.join(nodes.directory('node'), 'controller');
    renameSync(log, `${log}.recovering`);
    await expect(start()).rejects.toThrow('was interrupted');
    expect(await command(args, options)).toMatchObject({ code: 0 });
    expect(await command(args, options)).toMatchObject({
      code: 0,
      out: expect.stringContaining('is intact') as string,
    });
    const topics = await nodes
      .client(await start())
      .admin()
      .listTopics();
    expect(topics.map(({ name }) => name)).toEqual(expect.arrayContaining(['flipped', 'later']));
  },
  180_000,
);
