/** `barnabas apply` against a real node whose clients authenticate with passwords. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import type { RunningNode } from '@barnabas/node';
import { startTestNode } from '../../../../../../test/support/test-node.js';
import { run } from '../../test-kit/captured-terminal.js';
import type { RunOptions } from '../../test-kit/captured-terminal.js';

const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-apply-'));
const admin = path.join(directory, 'admin.properties');
let node: RunningNode;

beforeAll(async () => {
  node = await startTestNode({
    dataDir: path.join(directory, 'data'),
    config: {
      listeners: 'SECURED://127.0.0.1:0,INTERNAL://127.0.0.1:0',
      'inter.broker.listener.name': 'INTERNAL',
      'gateway.listeners': 'SECURED://127.0.0.1:0',
      'listener.security.protocol.map': 'SECURED:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512',
      'barnabas.sasl.plain.users': 'admin:a',
      'authorizer.class.name': 'StandardAuthorizer',
      'super.users': 'User:admin',
      'push.allowed.destinations': '127.0.0.1',
    },
  });
  writeFileSync(admin, profileOf('admin', 'a'));
});
afterAll(async () => {
  await node.stop(2_000);
  rmSync(directory, { recursive: true });
});

const profileOf = (user: string, password: string): string =>
  `bootstrap.servers=${node.bootstrap}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.username=${user}\nsasl.password=${password}\n`;

const barnabas = (argv: readonly string[], options: RunOptions = {}) => run([...argv, '--profile', admin], options);

/** Creates a directory with these files. */
function documents(name: string, files: Readonly<Record<string, string>>): string {
  const target = path.join(directory, name);
  rmSync(target, { recursive: true, force: true });
  mkdirSync(target);
  for (const [file, text] of Object.entries(files)) writeFileSync(path.join(target, file), text);
  return target;
}

const document = (kind: string, name: string, spec: object): string =>
  `---\n${JSON.stringify({ apiVersion: 'barnabas.internal/v1', kind, metadata: { name }, spec }, undefined, 2)}\n`;

test('apply creates the declared objects, is idempotent, and reverts manual changes', async () => {
  const files = documents('shop', {
    // The user is declared before the topic that it may write to.
    'a-user.yaml': document('User', 'shop', {
      password: { env: 'SHOP_PASSWORD' },
      quotas: { producer_byte_rate: 1_000_000 },
      acls: [{ topic: 'orders', operation: 'read,write' }],
    }),
    'orders.json': document('Topic', 'orders', { partitions: 2, config: { 'retention.ms': 3_600_000 } }).slice(4),
    'schema.yaml': document('Schema', 'orders-value', { file: 'order.avsc', compatibility: 'FULL' }),
    'order.avsc': '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}',
    'others.yaml': 'apiVersion: apps/v1\nkind: Deployment\nmetadata: { name: shop }\n',
  });
  const environment = { SHOP_PASSWORD: 'first' };
  const differences = await barnabas(['diff', '-f', files], { environment });
  expect(differences).toMatchObject({
    code: 1,
    err: 'Topic orders: retention.ms=3600000: records are deleted after 1 hour\n',
  });
  expect(differences.out.split('\n').map((line) => line.slice(0, 11))).toEqual([
    ...['+ Topic ord', '+ Schema or', '+ User shop', ''],
  ]);
  expect((await barnabas(['topics', 'list', '--json'])).out).not.toContain('orders');

  expect((await barnabas(['apply', '-f', files], { environment })).out).toMatch(/\n3 created\n$/);
  const secondResult = await barnabas(['apply', '-f', files], { environment });
  expect(secondResult).toMatchObject({ code: 0, err: '' });
  expect(secondResult.out).toMatch(/\nnothing changed: 3 unchanged\n$/);
  expect(await barnabas(['diff', '-f', files], { environment })).toMatchObject({ code: 0, out: '' });

  await barnabas(['configs', 'alter', '--topic', 'orders', '--set', 'flush.ms=7', '--set', 'retention.ms=1']);
  await barnabas(['acls', 'add', '--topic', '*', '--operation', 'all', '--principal', 'User:shop']);
  const changed = await barnabas(['apply', '-f', files], { environment: { SHOP_PASSWORD: 'second' } });
  expect(changed.out.split('\n')).toEqual([
    'Topic orders changed: retention.ms 1 → 3600000, flush.ms 7 → default',
    'Schema orders-value unchanged',
    'User shop changed: new password for SCRAM-SHA-512; revoked: may ALL TOPIC *',
    '2 changed, 1 unchanged',
    '',
  ]);
  const shop = path.join(directory, 'shop.properties');
  const write = async (password: string) => {
    writeFileSync(shop, profileOf('shop', password));
    const { code } = await run(['topics', 'describe', 'orders', '--profile', shop]);
    return code === 0 ? run(['produce', 'orders', '--profile', shop], { stdin: [Buffer.from('one\n')] }) : undefined;
  };
  expect(await write('first')).toBeUndefined();
  expect(await write('second')).toMatchObject({ code: 0 });
});

test('apply reports an impossible change with its line number and applies the others', async () => {
  await barnabas(['topics', 'create', 'wide', '-p', '3']);
  const files = documents('wrong', {
    'topics.yaml': [
      document('Topic', 'wide', { partitions: 2, config: { 'flush.ms': 5 } }),
      document('Topic', 'mistyped', { partition: 2, config: { 'retention.m': 1 } }),
      document('Topic', 'unkept', { config: { 'cleanup.policy': 'compact', 'remote.storage.enable': true } }),
      document('Topic', 'good', {}),
      document('User', 'nobody', { password: { env: 'NOT_SET' } }),
    ].join(''),
  });
  const { code, out, err } = await barnabas(['apply', '-f', files]);
  const topicsFile = path.join(files, 'topics.yaml');
  expect(code).toBe(1);
  expect(out).toMatch(/^Topic good created: .*\n1 created, 3 failed, 2 invalid\n$/);
  expect(err.split('\n')).toEqual([
    `${topicsFile}:23: Topic mistyped: unknown field spec.partition; did you mean partitions?`,
    `${topicsFile}:25: Topic mistyped: Unknown configuration key "retention.m": the nearest known key is retention.ms`,
    expect.stringContaining(`${topicsFile}:2: Topic wide: spec.partitions is 2, but the topic has 3`),
    expect.stringContaining(`${topicsFile}:30: Topic unkept: `),
    `${topicsFile}:53: User nobody: environment variable NOT_SET is not set`,
    '',
  ]);
  expect((await barnabas(['configs', 'describe', '--topic', 'wide'])).err).toContain('no overrides');
});

test('apply --prune deletes only objects that apply created, and needs extra consent to delete a topic with records', async () => {
  await barnabas(['topics', 'create', 'by-hand']);
  const [kept, gone, byHand] = ['kept', 'gone', 'by-hand'].map((name) => document('Topic', name, {}));
  const all = documents('prune', {
    'topics.yaml': `${kept}${gone}${byHand}`,
    'user.yaml': document('User', 'ann', {
      password: { secretKeyRef: { name: 'ann' } },
    }),
    'secret.yaml': 'apiVersion: v1\nkind: Secret\nmetadata: { name: ann }\ndata: { password: c2VjcmV0 }\n',
  });
  const owned = (...more: string[]) => barnabas(['apply', '-f', all, '--owner', 'test', ...more]);
  expect((await owned()).out).toMatch(/\n3 created, 1 unchanged\n$/);
  await barnabas(['produce', 'gone'], { stdin: [Buffer.from('one\n')] });

  documents('prune', { 'topics.yaml': `${kept}---\nkind: [` });
  expect((await owned('--prune')).err).toContain('pruning was skipped');
  for (const [apiVersion, kind, message] of [
    ['barnabas.internal', 'Topic', 'pruning was skipped'],
    ['barnbas.internal/v1', 'Topic', 'pruning was skipped'],
    ['v1', 'Topic', 'pruning was skipped'],
    ['kafka.strimzi.io/v1beta2', 'KafkaTopic', 'Topic gone: it was not deleted'],
  ]) {
    const typo = `---\napiVersion: ${apiVersion}\nkind: ${kind}\nmetadata: { name: gone }\n`;
    documents('prune', { 'topics.yaml': `${kept}${typo}` });
    const dryRun = await owned('--prune', '--delete-records', '--dry-run');
    expect(dryRun).toMatchObject({ code: 1, err: expect.stringContaining(message ?? '') });
    expect(dryRun.out).not.toContain('- Topic gone');
  }
  documents('prune', { 'topics.yaml': kept ?? '' });
  expect((await owned()).out).toMatch(/nothing changed: 1 unchanged/);
  const empty = await barnabas(['apply', '-f', all, '-f', '-', '--owner', 'test', '--prune'], { stdin: [] });
  expect(empty).toMatchObject({ code: 1, err: expect.stringContaining('standard input has no documents') });
  const unused = documents('unused', { '.gitkeep': '' });
  expect((await owned('-f', unused, '--prune', '--dry-run')).out).toContain('- User ann');
  expect(await barnabas(['apply', '-f', all, '-f', '-', '--owner', 'new', '--prune'], { stdin: [] })).toMatchObject({
    code: 0,
  });
  writeFileSync(path.join(all, 'gone.ymal'), gone ?? '');
  expect(await owned('--prune')).toMatchObject({ code: 1, err: expect.stringContaining('gone.ymal has Barnabas') });
  rmSync(path.join(all, 'gone.ymal'));
  symlinkSync(documents('linked', { 'gone.yaml': gone ?? '' }), path.join(all, 'link'));
  expect((await owned()).out).toMatch(/nothing changed: 2 unchanged/);
  unlinkSync(path.join(all, 'link'));
  expect((await barnabas(['diff', '-f', all, '--owner', 'test', '--prune'])).out).toBe('- User ann\n');
  const pruned = await owned('--prune');
  expect(pruned.out).toMatch(/^User ann deleted\n/m);
  expect(pruned.err).toBe(
    'Topic gone: the topic contains records; add --delete-records to delete it with its records\n',
  );
  expect(pruned.code).toBe(1);
  expect((await owned('--prune', '--delete-records')).out).toMatch(/^Topic gone deleted\n/m);
  expect((await owned('--prune')).out).toMatch(/nothing changed: 1 unchanged/);
  for (const deletionPolicy of ['Delete', 'Retain']) {
    documents('prune', { 'topics.yaml': `${kept}${document('Topic', 'retained', { deletionPolicy })}` });
    await owned();
  }
  documents('prune', { 'topics.yaml': kept ?? '' });
  expect((await owned('--prune')).out).toMatch(/nothing changed: 1 unchanged/);
  const { out } = await barnabas(['topics', 'list']);
  expect(out).toMatch(/^retained /m);
  expect(out).toMatch(/^by-hand /m);
  expect(out).not.toMatch(/^gone /m);
});

test('apply creates quotas, groups, mirror links and connectors once, and prunes them', async () => {
  const connectors = new Map<string, unknown>();
  /** A stub with just the Connect REST calls that apply makes. */
  const worker = createServer((request, response) => {
    const [, kind, name = '', what] = (request.url ?? '').split('/');
    const isConnector = kind === 'connectors';
    void text(request).then((body) => {
      if (request.method === 'PUT' && isConnector && what === 'config') connectors.set(name, JSON.parse(body));
      if (request.method === 'DELETE') connectors.delete(name);
      // A newly created connector has no status yet.
      if (what === 'status') response.statusCode = 404;
      const isList = request.url === '/connectors';
      response.end(
        JSON.stringify(
          isList ? [...connectors.keys()] : ((isConnector ? connectors.get(name) : undefined) ?? { configs: [] }),
        ),
      );
    });
  });
  worker.listen(0, '127.0.0.1');
  await once(worker, 'listening');
  const url = `http://127.0.0.1:${(worker.address() as AddressInfo).port}`;
  const config = { 'connector.class': 'FileStreamSource', 'tasks.max': 1 };
  const all = documents('others', {
    'all.yaml': [
      document('Connector', 'lines', { config }),
      document('ClientQuota', 'everybody', { user: '<default>', quotas: { producer_byte_rate: 7_000_000 } }),
      document('Group', 'billing', { config: { 'consumer.session.timeout.ms': 20_000 } }),
      document('Group', 'parcels', { config: { 'share.delivery.count.limit': 3, 'barnabas.share.order': 'none' } }),
      document('Mirror', 'west', { config: { 'bootstrap.servers': '127.0.0.1:1', 'refresh.interval.ms': 3_600_000 } }),
    ].join(''),
  });
  const apply = (...more: string[]) =>
    barnabas(['apply', '-f', all, '--owner', 'others', '--connect-url', url, ...more]);
  try {
    expect(await apply('--dry-run')).toMatchObject({ code: 0, err: '' });
    expect((await apply()).out).toMatch(/\n5 created\n$/);
    expect((await apply()).out).toMatch(/\nnothing changed: 5 unchanged\n$/);
    expect(connectors.get('lines')).toEqual({ ...config, 'tasks.max': '1', name: 'lines' });
    expect((await barnabas(['configs', 'describe', '--user-defaults'])).out).toMatch(/producer_byte_rate +7000000/);
    expect((await barnabas(['configs', 'describe', '--group', 'parcels'])).out).toMatch(/share\.order +none/);
    documents('others', { 'all.yaml': document('Topic', 'left', {}) });
    expect((await apply('--prune')).out).toMatch(/\n1 created, 5 deleted\n$/);
    expect(connectors.size).toBe(0);
    expect((await barnabas(['mirrors', 'list', '--json'])).out).toBe('[]\n');
  } finally {
    worker.close();
    worker.closeAllConnections();
  }
});

test('apply creates, changes and prunes a SQL pipeline', async () => {
  const statement = (name: string, sql: string) => document('SqlStatement', name, { statement: sql });
  const files = (total: string) =>
    documents('sql', {
      'pipeline.yaml': [
        document('SqlStatement', 'totals', { file: 'totals.sql' }),
        statement('add-old', 'INSERT INTO visits SELECT * FROM old'),
        statement('visits', 'CREATE STREAM visits AS SELECT user, ms FROM web UNION ALL SELECT user, ms FROM app'),
        ...['web', 'app', 'old'].map((name) =>
          statement(name, `CREATE STREAM ${name} (user VARCHAR, ms BIGINT) WITH (partitions=1)`),
        ),
        statement('sums', `CREATE TABLE sums AS SELECT user, ${total} AS total FROM visits GROUP BY user`),
      ].join(''),
      'totals.sql': 'CREATE TABLE totals WITH (partitions=1) AS\n  SELECT count(*) AS n FROM web;\n',
    });
  const first = await barnabas(['apply', '-f', files('sum(ms)'), '--owner', 'sql']);
  expect(first).toMatchObject({ code: 0, err: '' });
  expect((await barnabas(['diff', '-f', files('sum(ms)'), '--owner', 'sql'])).code).toBe(0);
  const changed = await barnabas(['diff', '-f', files('max(ms)'), '--owner', 'sql']);
  expect(changed.code).toBe(1);
  expect(changed.out).toContain('sum(ms) → max(ms)');
  expect((await barnabas(['apply', '-f', files('max(ms)'), '--owner', 'sql'])).code).toBe(0);
  const queries = await barnabas(['sql', '--json', 'SHOW QUERIES']);
  const names = queries.out
    .trim()
    .split('\n')
    .map((line) => (JSON.parse(line) as { name: string }).name);
  expect(names).toEqual(['add-old', 'sums', 'totals', 'visits']);

  const rest = documents('sql', {
    'web.yaml': statement('web', 'CREATE STREAM web (user VARCHAR, ms BIGINT) WITH (partitions=1)'),
  });
  expect(await barnabas(['apply', '-f', rest, '--owner', 'sql', '--prune'])).toMatchObject({ code: 0, err: '' });
  expect((await barnabas(['sql', '--json', 'SHOW QUERIES; SHOW TABLES; SHOW STREAMS'])).out).toMatch(
    /^\{"name":"web".*\}\n$/,
  );
});

test('apply --prune deletes nothing if no documents are given', async () => {
  const empty = documents('empty', {});
  const { code, err } = await barnabas(['apply', '-f', empty, '--prune']);
  expect(err).toContain('no documents found. Barnabas documents have "apiVersion: barnabas.internal/v1"');
  expect(code).toBe(1);
});

test("a tenant's documents cannot push a topic that it may not read", async () => {
  const setup = documents('team', {
    'all.yaml': [
      document('Topic', 'payroll', {}),
      document('User', 'red', { password: { env: 'PASSWORD' } }),
      document('Tenant', 'red', { prefix: 'red.', users: ['red'] }),
    ].join(''),
    'red.properties': profileOf('red', 'r'),
  });
  const environment = { PASSWORD: 'r' };
  expect(await barnabas(['apply', '-f', setup, '--owner', 'team'], { environment })).toMatchObject({ code: 0 });
  const spec = { topic: 'payroll', target: { url: `http://${node.bootstrap}/` } };
  const files = documents('theft', { 'all.yaml': document('PushSubscription', 'red.copy', spec) });
  const { code, err } = await run(['apply', '-f', files, '--profile', path.join(setup, 'red.properties')]);
  expect([code, err]).toEqual([1, expect.stringMatching(/red\.copy: .*READ.*payroll/i)]);
  expect((await barnabas(['subscriptions', 'list', '--json'])).out).toBe('[]\n');
});
