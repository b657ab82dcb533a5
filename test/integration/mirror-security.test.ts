/**
 * A mirror between clusters that require TLS and a password, and enforce ACLs. The link's user has exactly the
 * permissions listed in docs/datacenters.md.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import type { BarnabasClient } from '@barnabas/client';
import { makeAuthority, makeCertificate } from '@barnabas/auth';
import { command } from '../support/command';
import { endOf, link, problemsOf } from '../support/mirrors';
import { Nodes, until } from '../support/nodes';

const authority = makeAuthority({ commonName: 'Both datacenters', days: 2 });
const USERS = { node: 'n', admin: 'a', mirror: 'm' };
const security = (user: keyof typeof USERS) => ({
  'security.protocol': 'SASL_SSL' as const,
  'ssl.truststore.certificates': authority.certificate,
  'sasl.username': user,
  'sasl.password': USERS[user],
});

let nodes: Nodes;
let west: BarnabasClient;
let east: BarnabasClient;
let westBootstrap: string;
let eastBootstrap: string;
const fileOf = (name: string) => path.join(nodes.root, name);

beforeAll(async () => {
  nodes = new Nodes();
  const { key, certificate } = makeCertificate({ commonName: 'node', hosts: ['127.0.0.1'], days: 2 }, authority);
  writeFileSync(fileOf('node.pem'), key + certificate);
  writeFileSync(fileOf('ca.pem'), authority.certificate);
  writeFileSync(fileOf('mirror.password'), `${USERS.mirror}\n`);
  writeFileSync(
    fileOf('admin.properties'),
    `security.protocol=SASL_SSL\nssl.truststore.location=${fileOf('ca.pem')}\nsasl.username=admin\nsasl.password=a\n`,
  );
  const users = Object.entries(USERS).map(([user, password]) => `user_${user}="${password}"`);
  const config = {
    'inter.broker.listener.name': 'CLIENT',
    'listener.security.protocol.map': 'CLIENT:SASL_SSL,CONTROLLER:SASL_SSL',
    'sasl.jaas.config': `PlainLoginModule required username="node" password="n" ${users.join(' ')};`,
    'ssl.keystore.location': fileOf('node.pem'),
    'ssl.truststore.certificates': authority.certificate,
    'listener.name.controller.ssl.client.auth': 'none',
    'authorizer.class.name': 'StandardAuthorizer',
    'super.users': 'User:node;User:admin',
    'offsets.topic.num.partitions': 1,
  };
  const started = await Promise.all(['west', 'east'].map((name) => nodes.start({ name, config })));
  [west, east] = started.map((node) => nodes.client(node, { security: security('admin') })) as [
    BarnabasClient,
    BarnabasClient,
  ];
  [westBootstrap = '', eastBootstrap = ''] = started.map(({ bootstrap }) => bootstrap);
}, 180_000);
afterAll(() => nodes?.close(), 180_000);

/** Runs a command as an operator of the first cluster. */
async function allow(...words: readonly string[]): Promise<void> {
  const environment = { BARNABAS_PROFILE: fileOf('admin.properties') };
  const { code, err } = await command(['acls', 'add', '--principal', ...words], {
    bootstrap: westBootstrap,
    environment,
  });
  expect([code, err]).toEqual([0, '']);
}

test('mirroring works over TLS with password authentication and the documented ACLs', async () => {
  await west.admin().createTopics([{ name: 'orders', partitions: 1, replicationFactor: 1 }]);
  const producer = west.producer();
  await producer.send({ topic: 'orders', partition: 0, value: 'paid' });
  await west.admin().alterGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 1 }]);
  await allow('User:ann', '--operation', 'read', '--topic', 'orders');
  await link(east, 'to-west', westBootstrap, {
    'security.protocol': 'SASL_SSL',
    'ssl.truststore.location': fileOf('ca.pem'),
    'sasl.username': 'mirror',
    'sasl.password.location': fileOf('mirror.password'),
  });
  await until(async () => (await problemsOf(east, 'to-west')).includes('User:mirror is not authorized to DESCRIBE'));

  await allow('User:mirror', '--operation', 'read,describe,describe-configs', '--topic', '*');
  await allow('User:mirror', '--operation', 'describe', '--group', '*');
  await allow('User:mirror', '--operation', 'describe', '--cluster');
  await until(async () => (await endOf(east, 'orders')) === 1);
  await until(async () => (await problemsOf(east, 'to-west')) === '');
  const committedOffset = async () =>
    (
      await east
        .admin()
        .listGroupOffsets('billing')
        .catch(() => [])
    )[0]?.offset;
  await until(async () => (await committedOffset()) === 1);
  const environment = { BARNABAS_PROFILE: fileOf('admin.properties') };
  const { out, err } = await command(['acls', 'list'], { bootstrap: eastBootstrap, environment });
  expect(err).toBe('');
  expect(out).toContain('User:ann');
  expect(out).not.toContain('User:mirror');
}, 180_000);

test('a link uses a password file that is replaced, or that appears late', async () => {
  writeFileSync(fileOf('replaced.password'), 'outdated');
  const links = ['replaced', 'late'];
  await west.admin().createTopics([{ name: 'rotation', partitions: 1, replicationFactor: 1 }]);
  for (const name of links) {
    await link(east, name, westBootstrap, {
      topics: 'rotation',
      'topic.prefix': `${name}.`,
      'security.protocol': 'SASL_SSL',
      'ssl.truststore.location': fileOf('ca.pem'),
      'sasl.username': 'admin',
      'sasl.password.location': fileOf(`${name}.password`),
    });
  }
  await until(async () => /password/i.test(await problemsOf(east, 'replaced')));
  expect(await problemsOf(east, 'late')).toContain('Cannot read sasl.password.location');
  await west.producer().send({ topic: 'rotation', partition: 0, value: 'a' });
  for (const name of links) writeFileSync(fileOf(`${name}.password`), USERS.admin);
  for (const name of links) await until(async () => (await endOf(east, `${name}.rotation`)) === 1);
}, 180_000);
