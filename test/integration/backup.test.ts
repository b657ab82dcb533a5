/**
 * Backs up a running cluster and restores it into an empty one with the command line: records at their offsets,
 * committed group offsets, configuration, users and ACLs.
 */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { Readable } from 'node:stream';
import { checkPosition, readShareGroupState, writeShareGroupState } from '@barnabas/client';
import type { BarnabasClient } from '@barnabas/client';
import { command } from '../support/command';
import { addressOf, Nodes, readAll, until } from '../support/nodes';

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
  for (const file of segmentFiles(directory)) expect(readFileSync(file).toString('latin1', 1, 4)).toBe('ENC');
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

function segmentFiles(directory: string): string[] {
  const names = readdirSync(path.join(directory, 'segments'), { recursive: true, encoding: 'utf8' });
  return names.filter((name) => name.length > 64).map((name) => path.join(directory, 'segments', name));
}

test('restores a deleted topic with its replicas, transactions and offsets into the running cluster', async () => {
  const first = await nodes.start({ name: 'first', config: CONFIG });
  const voters = { 'controller.quorum.bootstrap.servers': addressOf(first, 'controller') };
  await nodes.start({ name: 'second', roles: ['broker'], config: { ...CONFIG, ...voters, 'node.id': 2 } });
  const [at, client, directory] = [first.bootstrap ?? '', nodes.client(first), nodes.directory('backup')];
  const admin = client.admin();
  await admin.createTopics([{ name: 'orders', partitions: 4, replicationFactor: 2 }]);
  await send(client, 0, 10);
  // Partition 0 needs two segments, 2 has lost all of its records, and 3 never had any.
  const producer = client.producer();
  for (let n = 0; n < 12; n++) await producer.send({ topic: 'orders', partition: 0, value: 'x'.repeat(900_000) });
  await producer.send({ topic: 'orders', partition: 2, value: 'deleted' });
  await admin.deleteRecords([{ topic: 'orders', partition: 2, beforeOffset: 1 }]);
  await admin.alterGroupOffsets('billing', [{ topic: 'orders', partition: 1, offset: 3 }]);
  await admin.shareGroups().alterOffsets('packers', [{ topic: 'orders', partition: 1, startOffset: 2 }]);
  await run(at, 'backup', 'create', directory);
  const shared = segmentFiles(directory);
  const transactional = client.producer({ transactionalId: 'shop' });
  const aborted = transactional.transaction(async (transaction) => {
    await transaction.send({ topic: 'orders', partition: 1, value: 'aborted' });
    throw new Error('abort');
  });
  await expect(aborted).rejects.toThrow('abort');
  await transactional.transaction((transaction) =>
    transaction.send({ topic: 'orders', partition: 1, value: 'committed' }),
  );
  const committed = (to: string) =>
    run(
      to,
      'consume',
      'orders',
      '--partition',
      '1',
      '--from-beginning',
      '--exit-at-end',
      '--isolation-level',
      'read_committed',
    );
  await until(async () => (await committed(at)).includes('committed'));
  await send(client, 10, 12);
  await run(at, 'backup', 'create', directory);
  const added = segmentFiles(directory).filter((file) => !shared.includes(file));
  expect(added.reduce((sum, file) => sum + statSync(file).size, 0)).toBeLessThan(1_000);
  const before = await readAll(client, 'orders', 2);

  await admin.deleteTopics(['orders']);
  await run(at, 'backup', 'create', directory);
  const listed: unknown = JSON.parse(await run(at, '--json', 'backup', 'list', directory, '--topic', 'orders'));
  expect(listed).toMatchObject([{ generation: 1 }, { generation: 2 }]);
  expect(await run(at, 'backup', 'restore', directory, '--topic', 'orders')).toContain('generation 2');
  expect(await readAll(nodes.client(first), 'orders', 2)).toEqual(before);
  expect(await committed(at)).toBe('1\n3\n5\n7\n9\ncommitted\n11\n');
  expect((await admin.describeTopics(['orders']))[0]?.partitions[0]?.replicas).toHaveLength(2);
  expect(await admin.listGroupOffsets('billing')).toMatchObject([{ partition: 1, offset: 3 }]);
  expect(await admin.shareGroups().describe(['packers'])).toMatchObject([{ partitions: [{ startOffset: 2 }] }]);
  const invalid = await command(['backup', 'restore', directory, '--topic', 'orders', '--as', 'a b'], {
    bootstrap: at,
  });
  expect([invalid.code, (await admin.describeMirrors()).links]).toEqual([1, []]);

  const small = await nodes.start({ name: 'small', config: CONFIG });
  const lowered = await command(['backup', 'restore', directory, '--generation', '1'], {
    bootstrap: small.bootstrap ?? '',
  });
  expect(lowered).toMatchObject({ code: 0, err: expect.stringContaining('orders has 1 replica instead of 2') });
}, 240_000);

test('a damaged segment affects only its topic, and the next backup replaces it', async () => {
  const old = await nodes.start({ name: 'old', config: CONFIG });
  const [from, directory] = [old.bootstrap ?? '', nodes.directory('backup')];
  for (const name of ['orders', 'other']) await run(from, 'topics', 'create', name, '--partitions', '2');
  await send(nodes.client(old), 0, 10);
  await run(from, 'backup', 'create', directory);
  for (const file of segmentFiles(directory)) writeFileSync(file, readFileSync(file).fill(7, 62, 64));
  const fresh = await nodes.start({ name: 'fresh', config: CONFIG });
  const to = fresh.bootstrap ?? '';
  const partial = await command(['backup', 'restore', directory], { bootstrap: to });
  expect(partial).toMatchObject({ code: 1, err: expect.stringContaining('read-only: orders') });
  await run(to, 'produce', 'other');
  expect((await command(['backup', 'create', directory], { bootstrap: from })).err).toContain('copied again');
  const mixed = await command(['backup', 'restore', directory, '--generation', '2'], { bootstrap: to });
  expect(mixed).toMatchObject({ code: 1, err: expect.stringContaining('unfinished restore') });
  await run(to, 'backup', 'restore', directory);
  expect(await readAll(nodes.client(fresh), 'orders', 2)).toHaveLength(10);
  expect(await readAll(nodes.client(fresh), 'other', 2)).toHaveLength(1);
}, 240_000);

test('a generation has no record that compaction or a deletion has removed, whatever the settings are now', async () => {
  const node = await nodes.start({
    name: 'old',
    config: { ...CONFIG, 'log.cleaner.backoff.ms': 50, 'log.retention.check.interval.ms': 50 },
  });
  const [address, directory, client] = [node.bootstrap ?? '', nodes.directory('backup'), nodes.client(node)];
  const admin = client.admin();
  await admin.createTopics(['users', 'events'].map((name) => ({ name, partitions: 1 })));
  const producer = client.producer();
  for (const topic of ['users', 'events'])
    for (const key of ['ann', 'bob']) await producer.send({ topic, key, value: `private-${key}` });
  await run(address, 'backup', 'create', directory);
  const configure = (settings: Record<string, string>) =>
    admin.incrementalAlterConfigs([
      {
        resource: { type: 'topic', name: 'users' },
        ops: Object.entries(settings).map(([key, value]) => ({ key, value })),
      },
    ]);
  await configure({ 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '100' });
  await producer.send({ topic: 'users', key: 'ann', value: null });
  await until(async () => !(await readAll(client, 'users', 1)).some(({ value }) => value === 'private-ann'));
  await configure({ 'cleanup.policy': 'delete' });
  await admin.deleteRecords([{ topic: 'events', partition: 0, beforeOffset: 1 }]);
  await run(address, 'backup', 'create', directory);
  const manifest = readFileSync(path.join(directory, 'backup.json'), 'utf8');
  const used = segmentFiles(directory).filter((file) => manifest.includes(path.basename(file)));
  expect(used.map((file) => readFileSync(file, 'latin1').match(/private-(ann|bob)/g))).toEqual([
    ['private-bob'],
    ['private-bob'],
  ]);
}, 240_000);

test('a generation has no tombstone that an idle log has removed', async () => {
  const node = await nodes.start({
    name: 'old',
    config: { ...CONFIG, 'log.cleaner.backoff.ms': 50, 'log.retention.check.interval.ms': 50 },
  });
  const [address, directory, client] = [node.bootstrap ?? '', nodes.directory('backup'), nodes.client(node)];
  const configs = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '100' };
  await client.admin().createTopics([{ name: 'users', partitions: 1, configs }]);
  const producer = client.producer();
  await producer.send({ topic: 'users', key: 'private-ann', value: null });
  await producer.send({ topic: 'users', key: 'bob', value: '1' });
  await until(
    async () => (await client.admin().describeReplicas({ topics: [{ topic: 'users' }] }))[0]?.compactedOffset === 2,
  );
  await run(address, 'backup', 'create', directory);
  await run(address, 'configs', 'alter', '--topic', 'users', '--set', 'delete.retention.ms=1');
  await until(async () => (await readAll(client, 'users', 1)).length === 1);
  await run(address, 'backup', 'create', directory);
  const manifest = readFileSync(path.join(directory, 'backup.json'), 'utf8');
  const used = segmentFiles(directory).filter((file) => manifest.includes(path.basename(file)));
  expect(used.map((file) => readFileSync(file).includes('private-ann'))).toEqual([false]);
}, 240_000);

test('an unavailable partition fails the backup, keeps its copy, and does not stop the others', async () => {
  let node = await nodes.start({ name: 'old', config: CONFIG });
  const directory = nodes.directory('backup');
  await run(node.bootstrap ?? '', 'topics', 'create', 'orders', '--partitions', '2');
  await send(nodes.client(node), 0, 2);
  await run(node.bootstrap ?? '', 'backup', 'create', directory);
  await send(nodes.client(node), 2, 4);
  await nodes
    .client(node)
    .admin()
    .alterGroupOffsets(
      'g',
      [0, 1].map((partition) => ({ topic: 'orders', partition, offset: 2 })),
    );
  await nodes.stop('old');
  const logs = path.join(nodes.directory('old'), 'broker');
  rmSync(path.join(logs, readdirSync(logs).find((name) => name.startsWith('orders-1.')) ?? 'missing'), {
    recursive: true,
  });
  node = await nodes.start({ name: 'old', config: CONFIG });
  const partial = await command(['backup', 'create', directory], { bootstrap: node.bootstrap ?? '' });
  expect(partial).toMatchObject({ code: 1, err: expect.stringMatching(/Generation 2 is incomplete.*orders-1/) });
  const listed = await command(['backup', 'list', directory], { bootstrap: node.bootstrap ?? '' });
  expect(listed.err).toMatch(/^Generation 2 is incomplete.* 1 partition\.\n$/);
  const fresh = await nodes.start({ name: 'fresh', config: CONFIG });
  const restored = await command(['backup', 'restore', directory], { bootstrap: fresh.bootstrap ?? '' });
  expect(restored).toMatchObject({ code: 0, err: expect.stringContaining('orders-1 was unavailable') });
  expect((await readAll(nodes.client(fresh), 'orders', 2)).map(({ value }) => value).sort()).toEqual(['0', '1', '2']);
  expect((await nodes.client(fresh).admin().listGroupOffsets('g')).map(({ offset }) => offset)).toEqual([2, 1]);
}, 240_000);

test('a restore warns if retention is about to delete the restored records', async () => {
  const node = await nodes.start({ name: 'old', config: CONFIG });
  const [bootstrap, directory] = [node.bootstrap ?? '', nodes.directory('backup')];
  await run(bootstrap, 'topics', 'create', 'orders', '--partitions', '2', '--config', 'retention.ms=86400000');
  await send(nodes.client(node), 0, 2);
  await run(bootstrap, 'backup', 'create', directory);
  const restore = (name: string) =>
    command(['backup', 'restore', directory, '--topic', 'orders', '--as', name], { bootstrap });
  expect(await restore('recent')).toMatchObject({ code: 0, err: expect.not.stringContaining('retention.ms') });
  await run(bootstrap, 'topics', 'delete', 'orders');
  await run(bootstrap, 'topics', 'create', 'orders', '--partitions', '2', '--config', 'retention.ms=86400000');
  const client = nodes.client(node);
  const producer = client.producer();
  await producer.send({ topic: 'orders', partition: 1, value: 'old', timestamp: Date.now() - 2 * 86_400_000 });
  await producer.close();
  await send(client, 0, 2);
  await run(bootstrap, 'backup', 'create', directory);
  expect(await restore('late')).toMatchObject({ code: 0, err: expect.stringContaining('retention.ms of topic late') });
}, 240_000);

test('a version 1 backup is protected, and becomes generation 0', async () => {
  const old = await nodes.start({ name: 'old', config: CONFIG });
  const [from, client, directory] = [old.bootstrap ?? '', nodes.client(old), nodes.directory('backup')];
  await run(from, 'topics', 'create', 'orders', '--partitions', '2');
  await send(client, 0, 10);
  const mirror = nodes.client(await nodes.start({ name: 'backup', roles: ['controller', 'broker'], config: CONFIG }));
  const ops = [{ key: 'bootstrap.servers', value: from }];
  await mirror.admin().incrementalAlterConfigs([{ resource: { type: 'mirror', name: 'barnabas-backup' }, ops }]);
  await until(async () => (await mirror.admin().listTopics()).length === 1);
  await until(async () => (await readAll(mirror, 'orders', 2)).length === 10);
  await mirror.close(1_000);
  await nodes.stop('backup');
  const state = {
    topics: [{ name: 'orders', ends: [5, 5], settings: {} }],
    clusterSettings: {},
    groups: [],
    users: {},
    rules: {},
  };
  const manifest = { version: 1, clusterId: old.clusterId, takenAt: '2026-01-01T00:00:00.000Z', ...state };
  writeFileSync(path.join(directory, 'backup.json'), JSON.stringify(manifest));

  await client.admin().deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 4 }]);
  const fresh = await nodes.start({ name: 'fresh', config: { ...CONFIG, 'cluster.id': old.clusterId } });
  const rejected = await command(['backup', 'create', directory], { bootstrap: fresh.bootstrap ?? '' });
  expect(rejected).toMatchObject({ code: 1, err: expect.stringContaining('--adopt') });
  await run(from, 'backup', 'create', directory);
  await run(from, 'backup', 'restore', directory, '--topic', 'orders', '--generation', '0', '--as', 'earlier');
  expect(await readAll(client, 'earlier', 2)).toHaveLength(10);
}, 240_000);

test.each([
  ['an older copy of the disk', 0],
  ['an older copy of the disk', 30],
  ['no logs', 2],
])(
  'rejects a cluster that restarted with %s and then took %d records',
  async (disk, added) => {
    const [directory, data, copy] = [nodes.directory('backup'), nodes.directory('node'), nodes.directory('copy')];
    const start = () => nodes.start({ name: 'node', config: CONFIG });
    let node = await start();
    const backup = (...args: string[]) => command(['backup', ...args, directory], { bootstrap: node.bootstrap ?? '' });
    await nodes
      .client(node)
      .admin()
      .createTopics([{ name: 'orders', partitions: 2 }]);
    await send(nodes.client(node), 0, 4);
    await nodes.stop('node');
    cpSync(data, copy, { recursive: true });
    node = await start();
    await send(nodes.client(node), 4, 20);
    expect(await backup('create')).toMatchObject({ code: 0 });
    await nodes.stop('node');
    rmSync(disk === 'no logs' ? path.join(data, 'broker') : data, { recursive: true });
    if (disk !== 'no logs') cpSync(copy, data, { recursive: true });
    node = await start();
    const client = nodes.client(node);
    await client.admin().electLeaders('unclean');
    // The metadata offset passes the backup's, so it no longer shows the rollback.
    await client.admin().createTopics([{ name: 'later', partitions: 10 }]);
    await send(client, 100, 100 + added);

    expect(await backup('create')).toMatchObject({ code: 1, err: expect.stringMatching(/orders-\d has lost records/) });
    expect(await backup('restore', '--topic', 'orders', '--as', 'earlier')).toMatchObject({ code: 0 });
    expect(await readAll(client, 'earlier', 2)).toHaveLength(20);
    expect(await backup('create', '--adopt')).toMatchObject({ code: 0 });
    expect(await backup('create', '--keep', '1ms')).toMatchObject({
      code: 0,
      err: expect.stringContaining('does not expire'),
    });
    expect(await backup('restore', '--topic', 'orders', '--as', 'adopted')).toMatchObject({ code: 0 });
    expect(await readAll(client, 'adopted', 2)).toEqual(await readAll(client, 'orders', 2));
  },
  240_000,
);

test('rejects a cluster before it encrypts the backup of another', async () => {
  const [directory, keys] = [nodes.directory('backup'), path.join(nodes.root, 'keys')];
  const owner = (await nodes.start({ name: 'owner', config: CONFIG })).bootstrap ?? '';
  await run(owner, 'backup', 'create', directory);
  writeFileSync(keys, `other=${Buffer.alloc(32, 1).toString('base64')}\n`);
  const bootstrap = (await nodes.start({ name: 'other', config: CONFIG })).bootstrap ?? '';
  expect(await command(['backup', 'create', directory, '--encryption-keys', keys], { bootstrap })).toMatchObject({
    code: 1,
  });
  await run(owner, 'backup', 'list', directory);
}, 240_000);

test('a restored topic continues the deleted one up to the backup, also after a second restore', async () => {
  const node = await nodes.start({ name: 'only', config: CONFIG });
  const [at, client, directory] = [node.bootstrap ?? '', nodes.client(node), nodes.directory('backup')];
  const admin = client.admin();
  const place = { topic: 'orders', partition: 0 };
  const [created] = await admin.createTopics([{ name: 'orders', partitions: 2 }]);
  await send(client, 0, 6);
  await run(at, 'backup', 'create', directory);
  await send(client, 6, 8);
  const consumer = client.consumer({ autoOffsetReset: 'earliest' });
  await consumer.assign([{ ...place, position: 'earliest' }]);
  const seen: string[] = [];
  const readUpTo = (last: string) =>
    until(async () => {
      for (const { value } of await consumer.poll(100)) seen.push(String(value));
      return seen.includes(last);
    });
  await readUpTo('6');
  const restore = async () => {
    await admin.deleteTopics(['orders']);
    await run(at, 'backup', 'restore', directory, '--topic', 'orders');
  };
  await restore();
  await send(client, 8, 12);
  await readUpTo('10');
  expect(seen).toEqual(['0', '2', '4', '6', '8', '10']);
  await consumer.close();

  await run(at, 'backup', 'create', directory);
  await restore();
  const [lineage] = await admin.describeLineages([place]);
  const check = (offset: number) => lineage && checkPosition(lineage, { topicId: created?.topicId ?? '', offset });
  expect([check(3)?.kind, check(4)]).toEqual(['valid', { kind: 'diverged', offset: 3 }]);
}, 180_000);
