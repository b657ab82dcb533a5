/** The readiness of each role through a broker restart and a quorum loss. */
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { silentLogger } from '@barnabas/common';
import { startNode } from '@barnabas/node';
import type { RunningNode } from '@barnabas/node';
import { reservePorts } from '../support/ports.js';
import { until } from '../support/until.js';

const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-readiness-'));
const nodes: RunningNode[] = [];
let client: BarnabasClient | undefined;

afterAll(async () => {
  await client?.close();
  await Promise.all(nodes.map((node) => node.stop(0)));
  rmSync(directory, { recursive: true });
});

const probe = async (node: RunningNode): Promise<string> =>
  (await fetch(`http://127.0.0.1:${node.http?.port}/readyz`)).text();
const reports = (node: RunningNode, text: string) =>
  until(async () => (await probe(node)).includes(text), { what: text, timeoutMs: 60_000 });

test('a quorum loss makes only the controllers unready, and a restarted broker waits for DNS caches', async () => {
  const ports = await reservePorts(3);
  const start = async (role: 'controller' | 'broker' | 'gateway', id: number, own: Record<string, unknown> = {}) => {
    const config = {
      'node.id': id,
      'cluster.id': 'Q2FzZXNDYXNlc0Nhc2VzMQ',
      'controller.quorum.voters': ports.map((port, voter) => `${voter}@localhost:${port}`).join(),
      [role === 'broker' ? 'listeners' : `${role}.listeners`]:
        role === 'controller' ? `CONTROLLER://127.0.0.1:${ports[id]}` : 'CLIENT://127.0.0.1:0',
      [role === 'gateway' ? 'http.port' : `${role}.http.port`]: 0,
      'broker.heartbeat.interval.ms': 200,
      ...own,
    };
    const node = await startNode({
      roles: [role],
      dataDir: path.join(directory, `${id}`),
      config,
      logger: silentLogger,
    });
    nodes.push(node);
    return node;
  };
  const [first, second, third, broker, gateway] = await Promise.all([
    start('controller', 0),
    start('controller', 1),
    start('controller', 2),
    start('broker', 3),
    start('gateway', 4),
  ]);
  for (const node of nodes) await reports(node, '"ready"');
  client = new BarnabasClient({ bootstrap: [gateway.bootstrap ?? ''] });
  const admin = client.admin();

  await Promise.all([first.stop(5_000), second.stop(5_000)]);
  await reports(third, 'not in contact with a quorum leader');
  await expect(admin.createTopics([{ name: 'rejected' }])).rejects.toThrow('needs the controller quorum');
  expect([broker.notReady, gateway.notReady]).toEqual([undefined, undefined]);
  await reports(await start('controller', 0), '"ready"');
  await reports(third, '"ready"');

  // It has the only replica, so it serves at once.
  await admin.createTopics([{ name: 'orders' }]);
  await broker.stop(5_000);
  await reports(await start('broker', 3, { 'barnabas.dns.cache.ms': 3_600_000 }), 'waiting for DNS caches');
}, 120_000);

test('an observer is not ready while the quorum needs its vote, and a scale-up does not wait for that', async () => {
  const ports = await reservePorts(4);
  const config = {
    'cluster.id': 'Q2FzZXNDYXNlc0Nhc2VzMg',
    'controller.quorum.bootstrap.servers': ports.map((port) => `127.0.0.1:${port}`).join(),
  };
  const start = async (role: 'controller' | 'gateway', name: string, own: Record<string, unknown>) => {
    const dataDir = path.join(directory, name);
    const node = await startNode({ roles: [role], dataDir, config: { ...config, ...own }, logger: silentLogger });
    nodes.push(node);
    return node;
  };
  const controller = (id: number, disk = 'first') =>
    start('controller', `${disk}-${id}`, {
      'node.id': id,
      'controller.listeners': `CONTROLLER://127.0.0.1:${ports[id]}`,
      'controller.http.port': 0,
      ...(id === 0 && { 'controller.quorum.voters': `0@127.0.0.1:${ports[0]}` }),
    });
  await controller(0);
  const [second, third, gateway] = await Promise.all([
    controller(1),
    controller(2),
    start('gateway', 'gateway', { 'gateway.listeners': 'CLIENT://127.0.0.1:0', 'http.port': 0 }),
  ]);
  for (const node of [second, third]) await reports(node, '"ready"');
  await client?.close();
  client = new BarnabasClient({ bootstrap: [gateway.bootstrap ?? ''] });
  const admin = client.admin();
  for (const id of [1, 2]) await admin.addVoter({ id });
  await reports(third, '"ready"');

  await admin.removeVoter({ id: 2 });
  await reports(third, 'barnabas quorum add-voter 2');
  await third.stop(0);
  const replacement = await controller(2, 'empty');
  await reports(replacement, 'barnabas quorum add-voter 2');
  await admin.addVoter({ id: 2 });
  await reports(replacement, '"ready"');
  await reports(await controller(3), '"ready"');
}, 120_000);

test('nodes that are cut off together do not keep each other ready', async () => {
  const ports = await reservePorts(6);
  const start = async (role: 'controller' | 'broker' | 'gateway', id: number) => {
    const config = {
      'node.id': role === 'broker' ? id + 3 : id,
      'cluster.id': 'Q2FzZXNDYXNlc0Nhc2VzMw',
      'controller.quorum.voters': [0, 1, 2].map((voter) => `${voter}@127.0.0.1:${ports[voter]}`).join(),
      'controller.listeners': `CONTROLLER://127.0.0.1:${ports[id]}`,
      listeners: `CLIENT://127.0.0.1:${ports[id + 3]}`,
      'gateway.listeners': 'CLIENT://127.0.0.1:0',
      [role === 'gateway' ? 'http.port' : `${role}.http.port`]: 0,
      'broker.heartbeat.interval.ms': 200,
    };
    const dataDir = path.join(directory, `machine-${id}-${role}`);
    const node = await startNode({ roles: [role], dataDir, config, logger: silentLogger });
    nodes.push(node);
    return node;
  };
  const startThree = (role: 'controller' | 'broker') => Promise.all([start(role, 0), start(role, 1), start(role, 2)]);
  const [gateway, [, ...farControllers], [near, ...farBrokers]] = await Promise.all([
    start('gateway', 0),
    startThree('controller'),
    startThree('broker'),
  ]);
  for (const node of [gateway, near]) {
    await client?.close();
    client = new BarnabasClient({ bootstrap: [node.bootstrap ?? ''] });
    const admin = client.admin();
    await until(async () => (await admin.describeCluster()).brokers.filter(({ fenced }) => !fenced).length === 3);
    await reports(node, '"ready"');
  }

  // The other two machines accept connections and never respond. Their controllers stop first, or they would fence
  // the stopping brokers.
  for (const far of [farControllers, farBrokers]) await Promise.all(far.map((node) => node.stop(0)));
  const sockets: Socket[] = [];
  const hold = (socket: Socket) => sockets.push(socket.on('error', () => {}));
  const servers = [1, 2, 4, 5].map((index) => createServer(hold).listen(ports[index], '127.0.0.1'));
  try {
    for (const node of [near, gateway]) await reports(node, 'no controller quorum is reachable, and only 1 of');
  } finally {
    for (const server of servers) server.close();
    for (const socket of sockets) socket.destroy();
  }
}, 120_000);

test('a gateway that reaches the controller but no broker is not ready', async () => {
  const [controllerPort, closedPort] = await reservePorts(2);
  const config = {
    'node.id': 0,
    'cluster.id': 'Q2FzZXNDYXNlc0Nhc2VzNA',
    'controller.quorum.voters': `0@127.0.0.1:${controllerPort}`,
    'controller.listeners': `CONTROLLER://127.0.0.1:${controllerPort}`,
    listeners: 'CLIENT://127.0.0.1:0',
    'advertised.listeners': `CLIENT://127.0.0.1:${closedPort}`,
    'gateway.listeners': 'CLIENT://127.0.0.1:0',
    'http.port': 0,
  };
  const start = async (...roles: ('controller' | 'broker' | 'gateway')[]) => {
    const dataDir = path.join(directory, `unreachable-${roles.join('-')}`);
    const node = await startNode({ roles, dataDir, config, logger: silentLogger });
    nodes.push(node);
    return node;
  };
  await start('controller', 'broker');
  await reports(await start('gateway'), 'most of the unfenced brokers are unreachable');
}, 120_000);
