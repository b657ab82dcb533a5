/**
 * Follows the guide in docs/connect.md: writes its package to a directory outside the repository, and runs it in a
 * separate worker process with one thread per task.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { command } from '../support/command';
import { NodeProcess, repository } from '../support/node-process';
import { addressOf, Nodes, until } from '../support/nodes';

let nodes: Nodes;
let worker: NodeProcess | undefined;
let outside: string;

beforeEach(() => {
  nodes = new Nodes();
  outside = mkdtempSync(path.join(tmpdir(), 'barnabas-connector-'));
});
afterEach(async () => {
  await worker?.stop();
  await nodes.close();
  rmSync(outside, { recursive: true, force: true });
}, 240_000);

function writePackage(): string {
  const guide =
    readFileSync(path.join(repository, 'docs', 'connect.md'), 'utf8').split('## Write a connector')[1] ?? '';
  const block = (language: string) => new RegExp(`\`\`\`${language}\\n([\\s\\S]*?)\`\`\``).exec(guide)?.[1] ?? '';
  const folder = path.join(outside, 'ticks');
  mkdirSync(folder);
  writeFileSync(path.join(folder, 'package.json'), block('json'));
  writeFileSync(path.join(folder, 'index.js'), block('js'));
  return folder;
}

test('the example connector in the connector guide works from a directory outside the repository', async () => {
  const node = await nodes.start({ name: 'node', config: { 'offsets.topic.num.partitions': 1 } });
  const bootstrap = addressOf(node, 'broker');
  worker = new NodeProcess({
    args: [
      ...['--json', '--bootstrap', bootstrap, 'connect', 'start', '--plugin', writePackage()],
      ...['--set', 'listeners=http://127.0.0.1:0', '--set', 'offset.storage.partitions=1'],
    ],
  });
  const { url } = (await worker.ready) as unknown as { readonly url: string };
  const connect = async (...args: readonly string[]) => command(['connect', ...args, '--url', url], { bootstrap });

  const keys = ['connector.class=TickSource', 'topic=ticks', 'interval.ms=5'].flatMap((key) => ['--set', key]);
  expect(await connect('create', 'clock', ...keys)).toMatchObject({ code: 0, err: '' });
  // The connector is RUNNING too, once its task is.
  await until(async () => (await connect('status', 'clock')).out.match(/RUNNING/g)?.length === 2);
  await until(async () => (await connect('offsets', 'clock')).out !== '');
  const { out } = await command(['consume', 'ticks', '--from-beginning', '--max-messages', '3'], { bootstrap });
  expect(out).toBe('{"count":1}\n{"count":2}\n{"count":3}\n');
  expect((await connect('list')).out).toMatch(/clock +source +RUNNING +1 of 1/);
  expect((await connect('offsets', 'clock')).out).toMatch(/\{"clock":"main"\} +\{"count":\d+\}/);
  expect((await connect('create', 'bad', '--set', 'connector.class=TickSource')).err).toContain('"topic"');
  expect(await connect('delete', 'clock')).toMatchObject({ code: 0 });
}, 240_000);
