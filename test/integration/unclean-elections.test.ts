/** Unclean elections on real disks: the choice, the stated loss, and what each replica holds afterwards. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { BarnabasClient } from '@barnabas/client';
import type { RunningNode } from '@barnabas/node';
import { command } from '../support/command.js';
import { addressOf, Nodes, until } from '../support/nodes.js';

let nodes: Nodes;
let front: RunningNode;
let client: BarnabasClient;

/** Broker 1 hosts the transaction coordinator. The tests' partitions are on brokers 2 and 3. */
beforeAll(async () => {
  nodes = new Nodes();
  front = await nodes.start({ name: 'front' });
  client = nodes.client(front);
  await client.admin().createTopics([{ name: 'first', partitions: 1 }]);
  await client.producer({ transactionalId: 'first' }).transaction((t) => t.send({ topic: 'first', value: 'x' }));
  await Promise.all([start(2), start(3)]);
}, 180_000);
afterAll(() => nodes.close());

function start(id: number): Promise<RunningNode> {
  const config = {
    'controller.quorum.voters': `1@${addressOf(front, 'controller')}`,
    'node.id': id,
    'barnabas.ready.timeout.ms': 1_000,
    // Otherwise a damaged log would wait for its stopped follower, and lose nothing.
    'barnabas.log.repair.timeout.ms': 0,
  };
  return nodes.start({ name: `broker-${id}`, roles: ['broker'], config });
}

const stop = (id: number): Promise<void> => nodes.stop(`broker-${id}`);
const run = (line: string): ReturnType<typeof command> =>
  command(line.split(' '), { bootstrap: front.bootstrap ?? '' });
const stateOf = async (topic: string) => (await client.admin().describeTopics([topic]))[0]?.partitions[0];
const inSync = (topic: string) => until(async () => (await stateOf(topic))?.isr.length === 2);
const create = (name: string, configs: Record<string, string> = {}) =>
  client.admin().createTopics([{ name, assignments: [[2, 3]], configs: { 'min.insync.replicas': '1', ...configs } }]);

async function read(topic: string): Promise<string[]> {
  const { out } = await run(`consume ${topic} --from-beginning --exit-at-end --isolation-level read_committed`);
  return out.split(/\s+/).filter((value) => value !== '');
}

/** The broker's files that contain the text, in the directories that match. */
function filesWith(id: number, directory: RegExp, text: string): string[] {
  return readdirSync(nodes.directory(`broker-${id}`), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && directory.test(entry.parentPath))
    .map((entry) => path.join(entry.parentPath, entry.name))
    .filter((file) => readFileSync(file).includes(text));
}

function flip(file: string, text: string): void {
  const bytes = readFileSync(file);
  bytes.write('R', bytes.indexOf(text));
  writeFileSync(file, bytes);
}

test.each([
  { topic: 'flipped', bytes: 0, damage: flip, lost: [1], stated: 'Lost offsets: 1.' },
  {
    topic: 'removed',
    bytes: 400_000,
    damage: (file: string) => rmSync(file),
    lost: [0, 1],
    stated: 'Lost offsets: 0 to 1.',
  },
])(
  'a log with a $topic file beats a lagging follower, which sets its copy of the lost records aside',
  async ({ topic, bytes, damage, lost, stated }) => {
    await create(topic, { 'segment.bytes': '1048576' });
    const producer = client.producer({ lingerMs: 0, compressionType: 'none' });
    const values = Array.from({ length: 8 }, (_, n) => `record-${n}`);
    for (const [n, value] of values.entries()) {
      if (n === 3) await stop(3);
      await producer.send({ topic, value: value.padEnd(bytes) });
    }
    await stop(2);
    for (const file of filesWith(2, new RegExp(`${topic}-0`), 'record-1')) damage(file, 'record-1');
    await start(2);
    await read(topic);
    await until(async () => (await stateOf(topic))?.lostReplicas?.length === 1);
    const election = `leader-election --type unclean --topic ${topic}`;
    expect((await run(`${election} --dry-run`)).err).toContain('could not be asked, and may have more records: 3.');
    await start(3);
    expect((await run(election)).err).toContain(`The log of broker 2 ends at offset 8. ${stated}\n`);
    expect((await run(election)).err).toContain('no election was needed');

    await inSync(topic);
    const kept = values.filter((_, n) => !lost.includes(n));
    expect(await read(topic)).toEqual(kept);
    await stop(2);
    expect(await read(topic)).toEqual(kept);
    expect(filesWith(3, new RegExp(`${topic}-0.*aside`), 'record-1')).not.toEqual([]);
    await start(2);
  },
  180_000,
);

test('an automatically elected follower that lacks only markers gets the outcomes from the coordinator', async () => {
  const topic = 'markers';
  await create(topic, { 'unclean.leader.election.enable': 'true' });
  const [aborting, committing] = [client.producer({ transactionalId: 'a' }), client.producer({ transactionalId: 'c' })];
  const aborted = aborting.transaction(async (outer) => {
    await outer.send({ topic, value: 'aborted' });
    await committing.transaction(async (inner) => {
      await inner.send({ topic, value: 'committed' });
      await inner.send({ topic: 'first', value: 'x' });
      await stop(3);
    });
    throw new Error('give up');
  });
  await expect(aborted).rejects.toThrow('give up');
  await client.producer().send({ topic, value: 'unreplicated' });
  await until(async () => (await read(topic)).length === 2);
  await stop(2);
  await start(3);
  await aborting.transaction(async (next) => {
    await next.send({ topic, value: 'next' });
  });
  await until(async () => (await read(topic)).includes('next'));
  expect(await read(topic)).toEqual(['committed', 'next']);

  await start(2);
  await inSync(topic);
  await stop(3);
  expect(await read(topic)).toEqual(['committed', 'next']);
  expect(filesWith(2, /markers-0.*aside/, 'unreplicated')).not.toEqual([]);
  await start(3);
}, 180_000);
