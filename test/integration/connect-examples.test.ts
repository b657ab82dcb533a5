/** Checks the documented behaviour of examples/log-aggregation and examples/website-activity, without their scripts. */
import fs from 'node:fs';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import type { BarnabasClient } from '@barnabas/client';
import { ConnectWorker } from '@barnabas/connect';
import { connectors } from '@barnabas/connectors';
import { Program } from '../../examples/log-aggregation/programs';
import { search } from '../../examples/log-aggregation/search';
import { readEvent } from '../../examples/website-activity/events';
import { openSite } from '../../examples/website-activity/site';
import { addressOf, Nodes, until } from '../support/nodes';

const nodes = new Nodes();
const data = path.join(nodes.root, 'data');
let client: BarnabasClient;
let worker: ConnectWorker;

beforeAll(async () => {
  const node = await nodes.start({ name: 'one', config: { 'offsets.topic.num.partitions': 1 } });
  client = nodes.client(node);
  const config = {
    'bootstrap.servers': addressOf(node, 'broker'),
    listeners: 'http://127.0.0.1:0',
    'offset.flush.interval.ms': '100',
  };
  worker = await ConnectWorker.start({ config, connectors, isDistributed: false });
}, 180_000);
afterAll(async () => {
  await worker?.close();
  await nodes.close();
}, 180_000);

/** Creates the connector from an example's file, with a short rotation interval for its output files. */
async function connect(file: string): Promise<void> {
  const text = fs
    .readFileSync(path.join(__dirname, '../../examples', file), 'utf8')
    .replaceAll('${env:DATA_DIR}', data);
  const { name, config } = JSON.parse(text) as { readonly name: string; readonly config: Record<string, string> };
  await worker.operations.create(
    name,
    config['directory'] ? { ...config, 'rotate.schedule.interval.ms': '1' } : config,
  );
}

function archivedFiles(): string[] {
  const folder = path.join(data, 'archive', 'logs');
  if (!fs.existsSync(folder)) return [];
  const names = fs.readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => name.endsWith('.json')).map((name) => path.join(folder, name));
}

test('the log aggregation example makes each record searchable and archives it once', async () => {
  const programs = ['shop', 'mail'].map((name) => new Program(path.join(data, 'logs'), name));
  // Each program's file is rotated once.
  for (let order = 1; order <= 150; order++) for (const program of programs) program.serve(order);
  await connect('log-aggregation/follow.json');
  await connect('log-aggregation/archive.json');
  const archivedLines = () => archivedFiles().flatMap((file) => fs.readFileSync(file, 'utf8').trim().split('\n'));
  await until(() => Promise.resolve(archivedLines().length >= 300));
  const values = archivedLines().map((line) => (JSON.parse(line) as { readonly value: string }).value.slice(25));
  expect(new Set(values).size).toBe(300);
  expect(values).toHaveLength(300);
  const result = await search(client, { text: 'order 20 failed' });
  expect(result.map(({ file }) => path.basename(file)).sort()).toEqual(['mail.log', 'shop.log']);
  expect(result[0]?.text).toMatch(/failed\n {4}at pay/);
  expect(await search(client, { text: 'order 20 failed', since: Date.now() + 60_000 })).toEqual([]);
}, 180_000);

test('the activity tracking example counts page events', async () => {
  const { server, counts } = await openSite(client);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await connect('website-activity/archive.json');
  const send = async (event: object) =>
    (await fetch(`${url}/events`, { method: 'POST', body: JSON.stringify(event) })).status;
  const page = '/products/bolt';
  expect(await send({ type: 'view', visitor: 'ann', page })).toBe(204);
  expect(await send({ type: 'view', visitor: 'bob', page })).toBe(204);
  expect(await send({ type: 'click', visitor: 'ann', page, what: 'buy bolt' })).toBe(204);
  expect(await send({ type: 'constructor', visitor: 'ann', page })).toBe(400);
  await until(() => Promise.resolve(counts.top().length === 2));
  expect(await (await fetch(`${url}/counts`)).json()).toEqual([
    { what: `view ${page}`, count: 2 },
    { what: 'click buy bolt', count: 1 },
  ]);
  expect(await (await fetch(`${url}/search?q=%3Cb%3E`)).text()).toContain('Results for &#60;b&#62;');

  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
  await counts.close();
}, 180_000);

test('the activity tracking example ignores malformed browser events', () => {
  for (const text of ['', 'null', '[]', '{"type":"view"}', '{"type":"search","visitor":"a","page":"/"}']) {
    expect(readEvent(text)).toBeUndefined();
  }
});
