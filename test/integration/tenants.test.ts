/** Two tenants in one cluster, managed with the command line: permissions, limits and reported usage. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import type { BarnabasClient } from '@barnabas/client';
import { command } from '../support/command';
import { Nodes, until } from '../support/nodes';

const USERS = ['admin', 'ann', 'bob', 'carl'];

let nodes: Nodes;
let bootstrap: string;
let ann: BarnabasClient;
let carl: BarnabasClient;

beforeAll(async () => {
  nodes = new Nodes();
  const users = USERS.map((user) => `user_${user}="x"`).join(' ');
  const node = await nodes.start({
    name: 'node',
    config: {
      'listener.security.protocol.map': 'CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      'sasl.jaas.config': `PlainLoginModule required username="admin" password="x" ${users};`,
      'authorizer.class.name': 'StandardAuthorizer',
      'super.users': 'User:admin',
      'offsets.topic.num.partitions': 1,
      'broker.heartbeat.interval.ms': 100,
    },
  });
  bootstrap = node.bootstrap ?? '';
  const login = (user: string) => ({
    security: { 'security.protocol': 'SASL_PLAINTEXT' as const, 'sasl.username': user, 'sasl.password': 'x' },
  });
  [ann, carl] = [nodes.client(node, login('ann')), nodes.client(node, login('carl'))];
  const profile = `security.protocol=SASL_PLAINTEXT\nsasl.username=admin\nsasl.password=x\n`;
  writeFileSync(path.join(nodes.root, 'admin.properties'), profile);
}, 60_000);
afterAll(() => nodes.close(), 60_000);

/** Runs a command as the administrator. */
async function tenants(...words: readonly string[]): Promise<string> {
  const environment = { BARNABAS_PROFILE: path.join(nodes.root, 'admin.properties') };
  const { code, out, err } = await command(['tenants', ...words], { bootstrap, environment });
  return code === 0 ? out : `${code}: ${err}`;
}

const rejection = (errorName: string) => expect.objectContaining({ errorName }) as Error;

test('a tenant has its own namespace, limits and usage, isolated from other tenants', async () => {
  expect(await tenants('create', 'shop', '--user', 'ann', '--user', 'bob', '--max-topics', '1')).toBe(
    'created tenant shop: prefix shop. is reserved for ann, bob\n',
  );
  expect(await tenants('create', 'bank', '--user', 'carl', '--prefix', 'money-')).toMatch(/^created tenant bank/);
  expect(await tenants('create', 'shop')).toContain('Tenant shop already exists');
  expect(await tenants('alter', 'bank', '--add-user', 'bob')).toContain('bob already belongs to tenant shop');

  await ann.admin().createTopics([{ name: 'shop.orders', partitions: 2 }]);
  const create = (client: BarnabasClient, name: string) => client.admin().createTopics([{ name }]);
  await expect(create(ann, 'money-in')).rejects.toThrow(rejection('TOPIC_AUTHORIZATION_FAILED'));
  await expect(create(carl, 'shop.theirs')).rejects.toThrow(rejection('TOPIC_AUTHORIZATION_FAILED'));
  await expect(create(ann, 'shop.more')).rejects.toThrow(rejection('POLICY_VIOLATION'));
  expect((await carl.admin().listTopics()).map(({ name }) => name)).toEqual([]);
  expect((await carl.admin().describeTenants()).map(({ name }) => name)).toEqual(['bank']);

  const producer = ann.producer();
  const send = () => producer.send({ topic: 'shop.orders', partition: 0, value: Buffer.alloc(10_000, 'x') });
  await send();
  const uses = async () => {
    const [shop] = JSON.parse(await tenants('describe', 'shop', '--json')) as [
      { storedBytes: number; writeRate: number },
    ];
    return shop;
  };
  await until(async () => (await uses()).storedBytes > 10_000 && (await uses()).writeRate > 0);
  expect(await tenants('list')).toMatch(/shop +shop\. +ann, bob +1 of 1 +2 +10\.\d kB +\S+ kB\/s +0 B\/s/);

  // Users of a tenant at its limit can still read and delete, and can write again once space is freed.
  expect(await tenants('alter', 'shop', '--max-stored-bytes', '10000')).toContain('max.stored.bytes');
  await until(() =>
    send().then(
      () => false,
      (error: unknown) => String(error).includes('(max.stored.bytes)'),
    ),
  );
  await expect(send()).rejects.toThrow(rejection('POLICY_VIOLATION'));
  await tenants('alter', 'shop', '--delete', 'max.stored.bytes');
  await until(() =>
    send().then(
      () => true,
      () => false,
    ),
  );
  await producer.close();

  expect(await tenants('delete', 'shop')).toBe('deleted tenant shop; topics kept: 1\n');
  await expect(create(ann, 'shop.more')).rejects.toThrow(rejection('TOPIC_AUTHORIZATION_FAILED'));
}, 60_000);
