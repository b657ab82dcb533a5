import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { CallerView } from './gateway-access.js';
import { pages } from './api/connect.js';

const LOGIN = 'admin:se:cret';
const workers = createServer((request, response) => {
  const isKnown = request.headers.authorization === `Basic ${Buffer.from(LOGIN).toString('base64')}`;
  const body = request.url === '/' ? '{"kafka_cluster_id":"ours"}' : `["${request.url}"]`;
  response.writeHead(isKnown ? 200 : 401, { connection: 'close' }).end(isKnown ? body : '');
});

beforeAll(async () => {
  workers.listen(0, '127.0.0.1');
  await once(workers, 'listening');
});
afterAll(() => workers.close());

function connectors(login: string | undefined, clusterId?: string): unknown {
  const admin = () => ({
    listPartitionReassignments: () => Promise.resolve([]),
    describeCluster: () => Promise.resolve({ clusterId }),
  });
  const url = `http://127.0.0.1:${(workers.address() as AddressInfo).port}`;
  const view = {
    client: { admin },
    connect: { url, login, isDefault: clusterId !== undefined },
  } as unknown as CallerView;
  return pages['connectors']?.(view, undefined as never);
}

test('the console authenticates to the Connect workers', async () => {
  expect(await connectors(LOGIN)).toEqual({
    connectors: ['/connectors?expand=status&expand=info'],
    plugins: ['/connector-plugins'],
  });
});

test.each([
  [undefined, /require a user name and password\. Set console\.connect\.basic\.auth\.user\.info/],
  ['admin:other', /rejected the user name and password/],
])('the console reports an actionable error when Connect rejects the credentials %s', async (login, message) => {
  await expect(connectors(login)).rejects.toMatchObject({
    errorName: 'BROKER_NOT_AVAILABLE',
    message: expect.stringMatching(message),
  });
});

test('the console uses a Connect worker at the default URL only if the worker belongs to the same cluster', async () => {
  expect(await connectors(LOGIN, 'ours')).toHaveProperty('connectors');
  expect(await connectors(LOGIN, 'another')).toEqual({
    absent: expect.stringMatching(/not a Connect worker of this cluster.*console\.connect\.url/),
  });
});
