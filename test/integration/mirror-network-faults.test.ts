/**
 * A mirror over a link that is cut and throttled while the source topics change. Its reported state stays accurate, and
 * it resumes automatically.
 */
import type { BarnabasClient } from '@barnabas/client';
import { systemClock, systemTimers } from '@barnabas/common/node';
import { FaultyNetwork } from '../support/faulty-network';
import { endOf, link, problemsOf, progressOf } from '../support/mirrors';
import { Nodes, readAll, until } from '../support/nodes';

const CONFIG = { 'offsets.topic.num.partitions': 1, 'log.cleaner.backoff.ms': 20 };
const LINE = ['east', 'west'] as const;

let nodes: Nodes;
let network: FaultyNetwork;
let west: BarnabasClient;
let east: BarnabasClient;

beforeAll(async () => {
  nodes = new Nodes();
  network = new FaultyNetwork({ clock: systemClock, timers: systemTimers, identifyCaller: () => 'east' });
  const started = await Promise.all(['west', 'east'].map((name) => nodes.start({ name, config: CONFIG })));
  [west, east] = started.map((node) => nodes.client(node)) as [BarnabasClient, BarnabasClient];
  const port = await network.open('west', Number(started[0]?.bootstrap?.split(':').at(-1)));
  // Routes everything through the gateway, and therefore through the faulty link.
  await link(east, 'to-west', `127.0.0.1:${port}`, { route: 'bootstrap' });
}, 180_000);
afterAll(async () => {
  await nodes?.close();
  await network?.close();
}, 180_000);

async function topic(name: string, configs: Readonly<Record<string, string>> = {}): Promise<void> {
  await west.admin().createTopics([{ name, partitions: 1, replicationFactor: 1, configs }]);
}

async function send(name: string, values: readonly string[]): Promise<void> {
  const producer = west.producer({ lingerMs: 0, batchSize: 1 });
  const now = Date.now();
  // With short segments, each record gets its own segment.
  const records = values.map((value, index) => ({ value, timestamp: now + 10 * index }));
  await Promise.all(records.map((record) => producer.send({ topic: name, partition: 0, key: 'k', ...record })));
  await producer.close();
}

const exists = async (name: string, end: number) => (await endOf(east, name)) === end;

test('mirror lag grows during a network partition, and clears when it heals', async () => {
  await topic('orders');
  await send('orders', ['0', '1']);
  await until(async () => (await exists('orders', 2)) && (await progressOf(east, 'orders'))?.lag === 0);
  network.link(...LINE).cut();
  const cutAt = performance.now();
  await send('orders', ['2']);
  // The connection stays open but silent, so only request timeouts reveal the cut.
  await until(async () => ((await progressOf(east, 'orders'))?.lagMs ?? 0) > 1_500);
  expect((await progressOf(east, 'orders'))?.lagMs).toBeLessThan(performance.now() - cutAt + 2_000);
  network.link(...LINE).restore();
  await until(async () => {
    const { lag, lagMs = 0 } = (await progressOf(east, 'orders')) ?? {};
    return (await exists('orders', 3)) && lag === 0 && lagMs < performance.now() - cutAt - 1_500;
  });
}, 180_000);

test('a throttled mirror reports its lag, and a new rate applies immediately', async () => {
  await link(east, 'to-west', (await east.admin().describeMirrors()).links[0]?.configs['bootstrap.servers'] ?? '', {
    'throttled.rate': '1',
  });
  await topic('slow');
  await send('slow', ['first', 'second', 'third']);
  await until(async () => ((await progressOf(east, 'slow').catch(() => undefined))?.lag ?? 0) > 0);
  const resource = { type: 'mirror' as const, name: 'to-west' };
  await east.admin().incrementalAlterConfigs([{ resource, ops: [{ key: 'throttled.rate', op: 'delete' }] }]);
  await until(async () => exists('slow', 3));
}, 180_000);

test('offsets are preserved when the source deletes and compacts records while the mirror is paused', async () => {
  const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' };
  await Promise.all([topic('short'), topic('table', compacted)]);
  await Promise.all([send('short', ['0', '1']), send('table', ['0', '1'])]);
  await until(async () => (await exists('short', 2)) && (await exists('table', 2)));
  await east.admin().alterMirrors('to-west', 'pause');
  await Promise.all([send('short', ['2', '3', '4', '5']), send('table', ['2', '3', '4', '5', '6'])]);
  await west.admin().deleteRecords([{ topic: 'short', partition: 0, beforeOffset: 4 }]);
  await until(async () => (await readAll(west, 'table', 1)).length <= 2);
  await east.admin().alterMirrors('to-west', 'resume');
  await until(async () => (await exists('short', 6)) && (await exists('table', 7)));
  await until(async () => (await readAll(east, 'short', 1)).length === 2);
  expect(await readAll(east, 'short', 1)).toEqual(await readAll(west, 'short', 1));
  expect((await readAll(east, 'table', 1)).at(-1)).toMatchObject({ offset: 6, value: '6' });
}, 180_000);

test('a mirror follows a source topic that is grown, reconfigured, deleted and recreated', async () => {
  await topic('moody');
  await until(async () => exists('moody', 0));
  await west.admin().createPartitions([{ name: 'moody', totalCount: 2 }]);
  const resource = { type: 'topic' as const, name: 'moody' };
  await west.admin().incrementalAlterConfigs([{ resource, ops: [{ key: 'retention.ms', value: '77777777' }] }]);
  await until(async () => {
    const [described] = await east.admin().describeConfigs([resource]);
    const retention = described?.entries.find(({ key }) => key === 'retention.ms')?.value;
    const match = (await east.admin().listTopics()).find(({ name }) => name === 'moody');
    return retention === '77777777' && match?.partitions.length === 2;
  });
  await send('moody', ['kept']);
  await until(async () => exists('moody', 1));
  await west.admin().deleteTopics(['moody']);
  await until(async () => (await problemsOf(east, 'to-west')).includes('moody was deleted in the source cluster'));
  await topic('moody');
  await until(async () => (await progressOf(east, 'moody'))?.error?.message.includes('deleted and recreated') === true);
  expect(await readAll(east, 'moody', 1)).toMatchObject([{ value: 'kept' }]);
  await east.admin().alterMirrors('to-west', 'promote', { topics: ['moody'] });
  await until(async () => !(await problemsOf(east, 'to-west')).includes('gone'));
}, 180_000);
