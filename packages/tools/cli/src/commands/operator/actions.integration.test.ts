/** `barnabas operator` with a fake Kubernetes API server, a real node, and a scripted Connect worker. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { makeAuthority, makeCertificate } from '@barnabas/auth';
import type { RunningNode } from '@barnabas/node';
import { until } from '../../../../../../test/support/until.js';
import { startTestNode } from '../../../../../../test/support/test-node.js';
import { run } from '../../test-kit/captured-terminal.js';
import { FakeKubernetes } from '../../test-kit/fake-kubernetes.js';

const API = '/apis/barnabas.internal/v1/namespaces/a';
const interruption = new AbortController();
const tasks: object[] = [{ id: 0, state: 'RUNNING', worker_id: 'w:1' }];
const reported: string[] = [];
let config: object | undefined;
let root: string;
let node: RunningNode;
let kubernetes: FakeKubernetes;
let workers: Server;
let completion: ReturnType<typeof run>;

/** Responds like a Connect worker, for the connector `files` only. */
function reply(method: string, url: string, body: string): unknown {
  if (method === 'PUT' && url.endsWith('/config')) config = JSON.parse(body) as object;
  else if (method === 'PUT') reported.push(url);
  if (url.endsWith('/status')) {
    const state = reported.at(-1)?.endsWith('/pause') === true ? 'PAUSED' : 'RUNNING';
    return { name: 'files', type: 'source', connector: { state, worker_id: 'w:1' }, tasks };
  }
  return url === '/connectors' ? (config === undefined ? [] : ['files']) : config;
}

beforeAll(async () => {
  root = mkdtempSync(path.join(tmpdir(), 'barnabas-operator-'));
  node = await startTestNode({
    dataDir: path.join(root, 'data'),
  });
  const authority = makeAuthority({ commonName: 'kubernetes', days: 1 });
  kubernetes = new FakeKubernetes(makeCertificate({ commonName: 'server', hosts: ['127.0.0.1'], days: 1 }, authority));
  workers = createServer((request, response) => {
    const parts: Buffer[] = [];
    request.on('data', (part: Buffer) => parts.push(part));
    request.on('end', () => {
      const body = reply(request.method ?? '', request.url ?? '', Buffer.concat(parts).toString());
      response.end(JSON.stringify(body));
    });
  }).listen(0, '127.0.0.1');
  await once(workers, 'listening');
  const [token, ca] = ['token', 'ca.crt'].map((name) => path.join(root, name));
  writeFileSync(token ?? '', 'token');
  writeFileSync(ca ?? '', authority.certificate);
  const server = ['--kubernetes-url', await kubernetes.start(), '--kubernetes-token-file', token ?? ''];
  const connect = `http://127.0.0.1:${(workers.address() as AddressInfo).port}`;
  const targetArgs = ['--bootstrap', node.bootstrap ?? '', '--connect-url', connect, '--kubernetes-ca-file', ca ?? ''];
  completion = run(['operator', '--namespace', 'a', '--interval-ms', '1000', ...server, ...targetArgs], {
    interrupted: interruption.signal,
  });
}, 60_000);

afterAll(async () => {
  interruption.abort();
  await completion;
  workers.close();
  workers.closeAllConnections();
  await kubernetes.close();
  await node.stop(5_000);
  rmSync(root, { recursive: true, force: true });
});

const conditionOf = (resource: string) => kubernetes.get(`${API}/${resource}`)?.status?.conditions?.[0];
const becomes = (resource: string, reason: string) => until(() => conditionOf(resource)?.reason === reason);
const users = async () => (await run(['users', 'list', '--json', '--bootstrap', node.bootstrap ?? ''])).out;

test('the operator rejects renaming a user, and deletes the user when its Kubernetes resource is deleted', async () => {
  const spec = { name: 'Shop', acls: [{ topic: 'orders', operation: 'read' }] };
  kubernetes.create(`${API}/users`, { metadata: { name: 'shop', labels: { cluster: 'a' } }, spec });
  await becomes('users/shop', 'AsDeclared');
  const secret = kubernetes.get('/api/v1/namespaces/a/secrets/shop-barnabas');
  expect(secret?.metadata.labels).toMatchObject({ cluster: 'a', 'barnabas.internal/kind': 'User' });
  expect(kubernetes.get(`${API}/users/shop`)?.status).toMatchObject({ name: 'Shop', secret: 'shop-barnabas' });

  kubernetes.patch(`${API}/users/shop`, { spec: { name: 'Store' } });
  await becomes('users/shop', 'Renamed');
  expect(conditionOf('users/shop')).toMatchObject({ status: 'False' });
  expect(await users()).toContain('Shop');
  expect(await users()).not.toContain('Store');

  kubernetes.delete(`${API}/users/shop`);
  await until(() => kubernetes.get(`${API}/users/shop`) === undefined);
  expect(await users()).not.toContain('Shop');
});

test('the operator keeps a user whose deletionPolicy may be misspelled', async () => {
  kubernetes.create(`${API}/users`, { metadata: { name: 'kept' }, spec: {} });
  await becomes('users/kept', 'AsDeclared');
  kubernetes.patch(`${API}/users/kept`, { spec: { deletionPolcy: 'Retain' } });
  kubernetes.delete(`${API}/users/kept`);
  await until(() => conditionOf('users/kept')?.message.includes('to complete the deletion') === true);
  kubernetes.patch(`${API}/users/kept`, { spec: { deletionPolicy: 'Retain' } });
  await until(() => kubernetes.get(`${API}/users/kept`) === undefined);
  expect(await users()).toContain('kept');
});

test('the operator reports a connector as ready while its tasks run, and keeps it in its declared state', async () => {
  const spec = { config: { 'connector.class': 'FileSourceConnector' } };
  kubernetes.create(`${API}/connectors`, { metadata: { name: 'files' }, spec });
  await becomes('connectors/files', 'AsDeclared');
  tasks[0] = { id: 0, state: 'FAILED', worker_id: 'w:1', trace: 'no such file' };
  await becomes('connectors/files', 'TaskFailed');
  expect(conditionOf('connectors/files')).toMatchObject({
    status: 'False',
    message: 'task 0 of 1 failed: no such file',
  });
  expect(kubernetes.get(`${API}/connectors/files`)?.status).toMatchObject({ connectorStatus: { tasks } });

  tasks[0] = { id: 0, state: 'PAUSED', worker_id: 'w:1' };
  kubernetes.patch(`${API}/connectors/files`, { spec: { state: 'paused' } });
  await becomes('connectors/files', 'AsDeclared');
  expect(conditionOf('connectors/files')?.message).toBe('the cluster matches the spec; the connector is paused');
  expect(reported).toEqual(['/connectors/files/pause']);
});

test('the status of a topic resource shows the topic id', async () => {
  kubernetes.create(`${API}/topics`, { metadata: { name: 'orders' } });
  await becomes('topics/orders', 'AsDeclared');
  const [topic] = JSON.parse(
    (await run(['topics', 'describe', 'orders', '--json', '--bootstrap', node.bootstrap ?? ''])).out,
  ) as readonly { readonly topicId: string }[];
  expect(kubernetes.get(`${API}/topics/orders`)?.status).toMatchObject({ topicId: topic?.topicId });
});

test('a subscription is ready while it runs, and is deleted with its resource', async () => {
  const target = { url: `http://127.0.0.1:${(workers.address() as AddressInfo).port}/hook` };
  const signingSecret = { secretKeyRef: { name: 'hooks' } };
  const spec = { topic: 'orders', target, signingSecret };
  kubernetes.create(`${API}/pushsubscriptions`, { metadata: { name: 'hooks' }, spec });
  await until(() => conditionOf('pushsubscriptions/hooks')?.message === 'Secret hooks does not exist');
  const data = { signingSecret: btoa(`whsec_${btoa('x'.repeat(24))}`) };
  kubernetes.create('/api/v1/namespaces/a/secrets', { metadata: { name: 'hooks' }, data });
  await becomes('pushsubscriptions/hooks', 'AsDeclared');
  kubernetes.delete(`${API}/pushsubscriptions/hooks`);
  await until(() => kubernetes.get(`${API}/pushsubscriptions/hooks`) === undefined);
  expect((await run(['subscriptions', 'list', '--json', '--bootstrap', node.bootstrap ?? ''])).out).toBe('[]\n');
});

test('a service waits for the resource that declares its topic', async () => {
  const files = [{ path: 's.proto', text: 'syntax = "proto3"; message M {} service S { rpc Call(M) returns (M); }' }];
  const spec = { name: 'S', files, topic: 'calls', partitions: 4 };
  kubernetes.create(`${API}/topics`, { metadata: { name: 'calls' }, spec: { partitions: 1 } });
  kubernetes.create(`${API}/registeredservices`, { metadata: { name: 's' }, spec });
  await becomes('registeredservices/s', 'AsDeclared');
  expect(conditionOf('topics/calls')).toMatchObject({ reason: 'AsDeclared' });
});
