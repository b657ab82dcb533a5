/** The inventory of copies, as the command, health, metrics and encryption see it. */
import fs from 'node:fs';
import path from 'node:path';
import { silentLogger } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import type { RunningNode } from '@barnabas/node';
import { command } from '../support/command';
import { metric, until } from '../support/nodes';
import { startTestNode } from '../support/test-node';
import { BarnabasClient } from '@barnabas/client';
import os from 'node:os';

const root = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-copies-'));
const dataDir = path.join(root, 'data');
let node: RunningNode | undefined;
afterAll(async () => {
  await node?.stop(1_000);
  fs.rmSync(root, { recursive: true });
});

const copies = (...args: string[]) => command(['copies', ...args, '--data-dir', dataDir], { bootstrap: '127.0.0.1:1' });
const listed = async () =>
  (JSON.parse((await copies('list', '--json')).out) as { path: string; kind: string }[]).map(
    (copy) => `${copy.kind} ${path.relative(dataDir, copy.path).replace(/\.[\w-]{22}(?=[./])/, '')}`,
  );

test('every kind of copy is listed, printed, reported and removed', async () => {
  node = await startTestNode({ dataDir });
  const client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
  // The log of the second topic has a name like a copy of the checkpoints.
  for (const name of ['orders', 'checkpoints.damaged']) await client.admin().createTopics([{ name, partitions: 1 }]);
  await client.producer().send({ topic: 'checkpoints.damaged', value: 'live' });
  await client.producer().send({ topic: 'orders', value: 'private-record' });
  await client.close();
  await node.stop(5_000);
  expect((await copies('list')).out).toBe('There are no copies.\n');

  const at = (...names: string[]) => path.join(dataDir, ...names);
  expect((await copies('list', '--set', `log.dirs=${at('elsewhere')}`)).err).toContain('its logs are not in');
  const log = at('broker', fs.readdirSync(at('broker')).find((name) => name.startsWith('orders-0.')) ?? '');
  const [records = ''] = fs
    .readdirSync(log)
    .map((name) => path.join(log, name))
    .filter((file) => fs.readFileSync(file).includes('private-record'));
  for (const suffix of ['.aside-1', '.aside-99999999999999.expires']) fs.cpSync(log, log + suffix, { recursive: true });
  fs.cpSync(at('controller'), at('controller.set-aside-2'), { recursive: true });
  fs.cpSync(records, at('broker', 'journal.damaged', '1.whole.abcdef01.damaged'));
  fs.cpSync(records, path.join(log, '3.log.abcdef01.damaged'));
  fs.cpSync(at('metadata-copy', 'broker-1'), at('metadata-copy', 'broker-1.forgotten-1-2-3'));
  expect(await listed()).toEqual([
    'journal broker/journal.damaged/1.whole.abcdef01.damaged',
    'set-aside broker/orders-0.aside-1',
    'set-aside broker/orders-0.aside-99999999999999.expires',
    'fragment broker/orders-0/3.log.abcdef01.damaged',
    'metadata-log controller.set-aside-2',
    'metadata-copy metadata-copy/broker-1.forgotten-1-2-3',
  ]);
  for (const name of [`${log}.aside-1`, '1.whole.abcdef01.damaged'])
    expect(await copies('dump', name)).toMatchObject({ code: 0, out: expect.stringContaining('private-record') });
  expect(await copies('remove', log, '--yes')).toMatchObject({
    code: 1,
    err: expect.stringContaining('is not a copy'),
  });

  let named: unknown;
  const logger: Logger = { ...silentLogger, warn: (_, facts) => (named ??= facts['copies']), child: () => logger };
  fs.writeFileSync(path.join(root, 'keys'), `first=${Buffer.alloc(32, 1).toString('base64')}\n`);
  const running = await startTestNode({
    dataDir,
    logger,
    // By default, the files of a deleted log remain for a minute if the broker has opened it.
    config: { 'encryption.keys.location': path.join(root, 'keys'), 'log.segment.delete.delay.ms': '0' },
  });
  node = running;
  await until(() => running.isRenewed);
  const plaintext = fs
    .readdirSync(dataDir, { recursive: true, encoding: 'utf8' })
    .filter(
      (name) =>
        fs.statSync(at(name), { throwIfNoEntry: false })?.isFile() &&
        fs.readFileSync(at(name)).includes('private-record'),
    );
  expect(plaintext).toHaveLength(2);
  expect(named).toHaveLength(4);
  expect(named).toEqual(expect.arrayContaining(plaintext.map((name) => at(name))));
  const health = await command(['cluster', 'health'], { bootstrap: running.bootstrap ?? '' });
  for (const name of ['journal.damaged', 'controller.set-aside-2', 'forgotten-1-2-3'])
    expect(health.out).toContain(name);
  expect(await metric(running, 'barnabas_copies_to_review')).toBe(4);
  const earlier = at('broker', 'journal.damaged', '2.abcdef01.damaged');
  fs.writeFileSync(earlier, '');
  const all: unknown = JSON.parse((await copies('list', '--json')).out);
  expect(all).toContainEqual(expect.objectContaining({ path: earlier, needsReview: false }));
  fs.rmSync(earlier);

  await command(['topics', 'delete', 'orders', '--yes'], { bootstrap: running.bootstrap ?? '' });
  await until(async () => !(await listed()).some((copy) => copy.includes('orders')));
  expect((await copies('remove', '--all', '--yes')).out).toMatch(/^removed 3 copies/);
  expect(await listed()).toEqual([]);
});
