/**
 * Backs up a running cluster and restores it into an empty one with the command line: records at their offsets,
 * committed group offsets, configuration, users and ACLs.
 */
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { Readable } from 'node:stream';
import { readShareGroupState, writeShareGroupState } from '@barnabas/client';
import type { BarnabasClient } from '@barnabas/client';
import { command } from '../support/command';
import { Nodes, readAll } from '../support/nodes';

const CONFIG = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 };

let nodes: Nodes;
beforeEach(() => {
  nodes = new Nodes();
});
afterEach(() => nodes?.close(), 180_000);

async function run(client: string, ...argv: readonly string[]): Promise<string> {
  const { code, out, err } = await command(argv, {
    bootstrap: client,
    stdin: Readable.from([Buffer.from('secret\n')]),
  });
  expect({ code, err: err.replaceAll(/^.*password.*$/gim, '') }).toMatchObject({ code: 0 });
  return out;
}

async function send(client: BarnabasClient, from: number, to: number): Promise<void> {
  const producer = client.producer();
  for (let n = from; n < to; n++) await producer.send({ topic: 'orders', partition: n % 2, value: `${n}` });
  await producer.close();
}

test('restores a cluster from its backup', async () => {
  const old = await nodes.start({ name: 'old', config: CONFIG });
  const from = old.bootstrap ?? '';
  const client = nodes.client(old);
  const directory = path.join(nodes.root, 'backup');
  await run(from, 'topics', 'create', 'orders', '--partitions', '2', '--config', 'retention.ms=86400000000');
  await run(from, 'topics', 'create', 'nothing', '--partitions', '1');
  await run(from, 'users', 'set', 'ann');
  await run(from, 'acls', 'add', '--principal', 'User:ann', '--operation', 'read', '--topic', 'ord', '--prefixed');
  const allBrokers = { type: 'broker', name: '' } as const;
  const ops = [{ key: 'log.segment.bytes', value: '77777777' }];
  await client.admin().incrementalAlterConfigs([{ resource: allBrokers, ops }]);
  await send(client, 0, 100);
  await client.admin().deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 10 }]);
  await client.admin().alterGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 30, metadata: 'note' }]);
  const shares = client.admin().shareGroups();
  await shares.alterConfig('packers', { deliveryCountLimit: 3 });
  await shares.alterOffsets('packers', [{ topic: 'orders', partition: 1, startOffset: 20 }]);
  // After its start offset, the group has completed records 21 and 22, and has attempted 24.
  const tries = [{ index: 24, deliveries: 2, dueMs: 0, deadReason: '' }];
  const packed = { startOffset: 20, pages: [{ page: 0, finished: Buffer.from([0, 0, 0b0110_0000]), tries }] };
  const packers = await readShareGroupState(client.admin(), 'packers');
  const partitions = packers.partitions.map((partition) => ({ ...partition, ...packed }));
  await writeShareGroupState(client.admin(), { ...packers, partitions });
  const quotas = [{ entity: { user: 'ann', clientId: null }, quotas: { producer_byte_rate: 5_000 } }];
  await client.admin().alterClientQuotas(quotas);
  await run(from, 'tenants', 'create', 'shop', '--user', 'ann', '--max-topics', '7');
  await run(from, 'configs', 'alter', '--group', 'billing', '--set', 'consumer.session.timeout.ms=50000');
  await run(from, 'configs', 'alter', '--client-metrics', 'lag', '--set', 'metrics=consumer.');
  expect(await run(from, 'backup', 'create', directory)).toMatch(/2 topics, 2 groups, 1 user, 1 ACL$/m);
  expect(statSync(path.join(directory, 'backup.json')).mode & 0o077).toBe(0);

  // A second backup, which includes the changes since the first and is encrypted.
  const keys = path.join(nodes.root, 'keys');
  writeFileSync(keys, `2026=${Buffer.alloc(32, 1).toString('base64')}\n`);
  await run(from, 'topics', 'delete', 'nothing');
  await send(client, 100, 120);
  await client.admin().alterGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 60 }]);
  expect(await run(from, 'backup', 'create', directory, '--encryption-keys', keys)).toMatch(/1 topic, 2 groups/);
  expect(readFileSync(path.join(directory, 'backup.json')).includes('orders')).toBe(false);
  const before = await readAll(client, 'orders', 2);
  await client.close(1_000);
  await nodes.stop('old');

  // The new cluster may have the old one's id, as happens with a Helm release.
  const fresh = await nodes.start({ name: 'fresh', config: { ...CONFIG, 'cluster.id': old.clusterId } });
  const to = fresh.bootstrap ?? '';
  const unread = await command(['backup', 'restore', directory], { bootstrap: to });
  expect(unread).toMatchObject({ code: 1, err: expect.stringContaining('is encrypted with the key 2026') });
  expect(await run(to, 'backup', 'restore', directory, '--encryption-keys', keys)).toMatch(
    /is restored: 1 topic, 2 groups, 1 user, 1 ACL$/m,
  );
  const restored = nodes.client(fresh);
  const admin = restored.admin();
  expect(before).toHaveLength(110);
  expect(await readAll(restored, 'orders', 2)).toEqual(before);
  expect(await admin.listGroupOffsets('billing')).toMatchObject([{ topic: 'orders', partition: 0, offset: 60 }]);
  const [settings] = await admin.describeConfigs([{ type: 'topic', name: 'orders' }]);
  expect(settings?.entries.find(({ key }) => key === 'retention.ms')?.value).toBe('86400000000');
  const [defaults] = await admin.describeConfigs([allBrokers]);
  expect(defaults?.entries.find(({ key }) => key === 'log.segment.bytes')?.value).toBe('77777777');
  expect(await run(to, 'users', 'list')).toContain('ann');
  expect(await run(to, 'acls', 'list')).toMatch(/PREFIXED +ord +User:ann/);
  expect(await admin.shareGroups().describe(['packers'])).toMatchObject([
    { deliveryCountLimit: 3, partitions: [{ topic: 'orders', partition: 1, startOffset: 20 }] },
  ]);
  expect(await readShareGroupState(admin, 'packers')).toMatchObject({ partitions: [packed] });
  expect(await admin.describeClientQuotas()).toMatchObject(quotas);
  expect(await admin.describeTenants()).toMatchObject([
    { name: 'shop', users: ['ann'], configs: { 'max.topics': '7' } },
  ]);
  expect(await run(to, 'configs', 'describe', '--group', 'billing')).toContain('50000');
  expect(await admin.listClientMetricsResources()).toEqual(['lag']);
  // Producers continue after the last record.
  await send(restored, 120, 122);
  expect((await admin.describeMirrors()).links).toEqual([]);

  const rejected = await command(['backup', 'restore', directory, '--encryption-keys', keys], { bootstrap: to });
  expect(rejected).toMatchObject({ code: 1, err: expect.stringContaining('empty cluster') });
  const other = path.join(nodes.root, 'other');
  mkdirSync(other);
  writeFileSync(path.join(other, 'letter.txt'), 'dear K.');
  const kept = await command(['backup', 'create', other], { bootstrap: to });
  expect(kept).toMatchObject({ code: 1, err: expect.stringContaining('contains other files') });
}, 240_000);
