/** `barnabas services`, `barnabas subscriptions` and their declared kinds, against a real node. */
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { RunningNode } from '@barnabas/node';
import { until } from '../../../../../../test/support/nodes.js';
import { reservePort } from '../../../../../../test/support/ports.js';
import { startTestNode } from '../../../../../../test/support/test-node.js';
import { run } from '../../test-kit/captured-terminal.js';
import type { RunOptions } from '../../test-kit/captured-terminal.js';

const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-services-'));
const SECRET = `whsec_${Buffer.alloc(24, 7).toString('base64')}`;
const hooks = createServer((_request, response) => response.writeHead(400).end('no'));
let node: RunningNode;
let [url, target] = ['', ''];

beforeAll(async () => {
  node = await startTestNode({ dataDir: path.join(directory, 'data') });
  await once(hooks.listen(0, '127.0.0.1'), 'listening');
  url = `http://127.0.0.1:${(hooks.address() as AddressInfo).port}/hook`;
  target = `grpc://127.0.0.1:${await reservePort()}`;
});
afterAll(async () => {
  await node.stop(2_000);
  hooks.close();
  rmSync(directory, { recursive: true });
});

const barnabas = (argv: readonly string[], options?: RunOptions) => run([...argv, '-b', node.bootstrap ?? ''], options);
const json = async (...argv: string[]) => JSON.parse((await barnabas([...argv, '--json'])).out) as never;

function write(name: string, content: string | Buffer): string {
  const file = path.join(directory, name);
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, content);
  return file;
}

const MONEY = 'syntax = "proto3"; package money; message Money { int64 cents = 1; }';
const protoOf = (scope: string, imported = 'money/money.proto', more = '') => `syntax = "proto3";
package ${scope};
import "google/api/annotations.proto";
import "google/protobuf/empty.proto";
import "${imported}";
message Order { string id = 1; string customer = 2; money.Money total = 3; }
service Orders {
  rpc Place(Order) returns (google.protobuf.Empty);
  rpc Quote(Order) returns (money.Money);
}
${more}`;

test('a service is registered with its imports, described and unregistered', async () => {
  write('a/money/money.proto', Buffer.from(`\uFEFF${MONEY}`, 'utf16le'));
  const file = write('a/shop/v1/orders.proto', `\uFEFF${protoOf('shop.v1').replaceAll('\n', '\r\n')}`);
  const register = ['services', 'register', file, '--target', target, '--key-field', 'customer', '--timeout', '2s'];
  register.push('--method-key-field', 'Quote=id', '--outlives-caller', 'Quote');
  expect((await barnabas([...register, '--dry-run'])).out).toMatch(/^dry run: service shop.v1.Orders would be/);
  expect(await json('services', 'list')).toEqual([]);
  const { out } = await barnabas(register);
  expect(out).toMatch(/^registered service shop.v1.Orders\nsigning secret: whsec_/);
  expect(out).toContain(`${node.bootstrap} shop.v1.Orders/Place\n`);
  expect(await json(...register)).toMatchObject({ changed: false });
  expect(await json('services', 'describe', 'shop.v1.Orders')).toMatchObject({
    target: { url: target, timeoutMs: 2_000 },
    methods: [{ keyField: 'customer' }, { keyField: 'id', outlivesCaller: true }],
  });
  expect((await barnabas(['services', 'list'])).out).toContain(target);
  expect((await barnabas(register.slice(0, 3).concat(register.slice(5, 7), register.slice(9)))).err).toContain(
    `no longer delivered to ${target}`,
  );
  expect(await barnabas(['services', 'unregister', 'shop.v1.Orders'])).toMatchObject({ code: 0 });
  expect((await barnabas(['services', 'describe', 'shop.v1.Orders'])).err).toContain('is not registered');
});

test('errors name the missing import, the broken file, and the services to choose from', async () => {
  const register = (...argv: string[]) => barnabas(['services', 'register', '--dry-run', ...argv]);
  const file = write(
    'b/api/orders.proto',
    protoOf('b', 'money.proto', 'service Audit { rpc Log(Order) returns (Order); }'),
  );
  const money = write('b/vendor/money.proto', MONEY);
  expect((await register(file)).err).toContain('b.Orders, b.Audit. Choose one with --service');
  expect((await register(money)).err).toContain('No service is defined');
  expect((await register(file, '--service', 'Audit')).err).toContain(
    `imports money.proto, which is in none of these directories: ${path.dirname(file)}, `,
  );
  expect(await register(money, file, '--service', 'Audit')).toMatchObject({ code: 0 });
  const roots = ['-I', path.dirname(file), '-I', path.dirname(money)];
  expect(await register('orders.proto', '--service', 'b.Audit', ...roots)).toMatchObject({ code: 0 });
  write('b/vendor/money.proto', 'message {');
  expect((await register(file, '--service', 'Audit', ...roots)).err).toContain(`Cannot parse ${money}`);
  const { err } = await register(write('b/escape.proto', protoOf('b', '\u001B[2J.proto')));
  expect(err).toContain('imports  [2J.proto');
});

test('a subscription is created once, altered, and shows its dead letters', async () => {
  await barnabas(['topics', 'create', 'emails', '--partitions', '1']);
  const create = ['subscriptions', 'create', 'emails', '--target', url];
  const environment = { BARNABAS_SIGNING_SECRET: SECRET };
  expect((await barnabas(create, { environment })).out).toBe('created subscription emails\n');
  const file = write('secret.txt', `${SECRET}\r\n`);
  expect((await barnabas([...create, '--signing-secret-file', file])).out).toBe('subscription emails is unchanged\n');
  expect((await barnabas([...create, '--timeout', '1s'])).err).toContain('already exists with other settings');
  await barnabas(['subscriptions', 'alter', 'emails', '--max-concurrency', '3']);
  await barnabas(['produce', 'emails'], { stdin: [Buffer.from('one\n')] });
  await until(async () => /RUNNING +0 +1\n/.test((await barnabas(['subscriptions', 'list'])).out));
  expect(await json('subscriptions', 'describe', 'emails')).toMatchObject({ target: { url, maxConcurrency: 3 } });
  await barnabas(['subscriptions', 'delete', 'emails']);
  expect(await json('subscriptions', 'list')).toEqual([]);
}, 30_000);

const document = (kind: string, name: string, spec: object): string =>
  `---\n${JSON.stringify({ apiVersion: 'barnabas.internal/v1', kind, metadata: { name }, spec })}\n`;

test('services and subscriptions are declared beside their topics and groups, and pruned without them', async () => {
  write('c/vendor/money/money.proto', MONEY);
  write('c/orders.proto', protoOf('c'));
  const service = { file: 'orders.proto', protoPaths: ['vendor'], topic: 'calls', target: { url: target } };
  const declared = [
    document('RegisteredService', 'c.Orders', { ...service, keyField: 'customer' }),
    document('PushSubscription', 'mail', { target: { url: `${url}?token=t` }, signingSecret: { env: 'SECRET' } }),
  ];
  const parts = [
    document('Topic', 'calls', { partitions: 2 }),
    document('Topic', 'calls.replies', { config: { 'retention.ms': 3_600_000 } }),
    document('Topic', 'mail', { partitions: 1 }),
    document('Group', 'calls', { config: { 'share.delivery.count.limit': 3 } }),
  ];
  const apply = async (documents: readonly string[], secret = SECRET, ...more: string[]) => {
    const argv = ['apply', '--prune', '-f', write('c/all.yaml', documents.join('')), ...more];
    const { code, out, err } = await barnabas(argv, { environment: { SECRET: secret } });
    expect({ code, err }).toMatchObject({ code: 0 });
    expect(out + err).not.toMatch(/whsec_|token/);
    return out;
  };
  const all = [...declared, ...parts];
  expect(await apply(all, SECRET, '--dry-run')).toContain('dry run: 6 created');
  expect(await apply(all)).toContain('\n6 created');
  await until(async () => !(await barnabas(['subscriptions', 'list'])).out.includes('STARTING'));
  expect(await apply(all)).toContain('nothing changed: 6 unchanged');

  write('c/orders.proto', protoOf('c', undefined, 'message Added {}'));
  const rotated = `whsec_${Buffer.alloc(24, 8).toString('base64')}`;
  expect(await apply(all, rotated)).toContain('2 changed, 4 unchanged');
  expect(await apply(declared, rotated)).toContain('1 deleted, 5 unchanged');
  expect(await apply(parts.slice(0, 3))).toContain('2 deleted, 3 unchanged');
  expect([await json('services', 'list'), await json('subscriptions', 'list')]).toEqual([[], []]);
  expect((await barnabas(['topics', 'list'])).out).toContain('calls.dead');
}, 30_000);
