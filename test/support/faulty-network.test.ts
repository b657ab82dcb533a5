/** The proxy network of the chaos suites, with real sockets and virtual time. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';
import { VirtualTime } from '@barnabas/common';
import { until } from './until.js';
import { FaultyNetwork } from './faulty-network';
import { canFindSocketOwners, ownerOf } from './socket-owner';

let time: VirtualTime;
let network: FaultyNetwork;
let node: Server;
let accepted: Socket[];
let port: number;
let clients: Socket[];

beforeEach(async () => {
  time = new VirtualTime();
  network = new FaultyNetwork({ clock: time, timers: time, identifyCaller: () => 'a' });
  accepted = [];
  clients = [];
  node = createServer((socket) => {
    socket.on('error', () => {});
    accepted.push(socket);
  });
  await new Promise<void>((resolve) => node.listen(0, '127.0.0.1', resolve));
  port = await network.open('b', (node.address() as AddressInfo).port);
});
afterEach(async () => {
  for (const client of clients) client.destroy();
  await network.close();
  await new Promise((resolve) => node.close(resolve));
});

function dial(): Socket {
  const client = connect(port, '127.0.0.1');
  client.on('error', () => {});
  clients.push(client);
  return client;
}

/** A connection from a to b, and what each side has received. */
async function connectClient() {
  const client = dial();
  await until(() => accepted.length === clients.length);
  const server = accepted.at(-1) as Socket;
  const got = { client: '', server: '' };
  client.on('data', (bytes: Buffer) => (got.client += bytes.toString()));
  server.on('data', (bytes: Buffer) => (got.server += bytes.toString()));
  return { client, server, got };
}

it('the fault-injecting network forwards bytes and the connection close in both directions', async () => {
  const { client, server, got } = await connectClient();
  client.write('ping');
  await until(() => got.server === 'ping');
  server.write('pong');
  await until(() => got.client === 'pong');
  client.end('bye');
  await once(server, 'end');
  expect(got.server).toBe('pingbye');
});

it('the fault-injecting network passes neither bytes nor a reset on an abandoned connection, but accepts new ones', async () => {
  const old = await connectClient();
  network.abandon('b');
  old.server.write('lost');
  old.server.resetAndDestroy();
  const { server, got } = await connectClient();
  server.write('new');
  await until(() => got.client === 'new');
  expect([old.got.client, old.client.readyState]).toEqual(['', 'open']);
});

it('the fault-injecting network buffers traffic in the cut direction only, and delivers it when the link is restored', async () => {
  const { client, server, got } = await connectClient();
  network.link('a', 'b').cut();
  client.write('held');
  await until(() => network.link('a', 'b').heldBytes === 4);
  server.write('passes');
  await until(() => got.client === 'passes');
  expect(got.server).toBe('');
  network.link('a', 'b').restore();
  await until(() => got.server === 'held');
});

it('the fault-injecting network restores a link only after all overlapping cuts are removed', async () => {
  const { client, got } = await connectClient();
  const link = network.link('a', 'b');
  link.cut();
  link.cut();
  client.write('held');
  await until(() => link.heldBytes === 4);
  link.restore();
  expect(link.isCut).toBe(true);
  expect(link.heldBytes).toBe(4);
  link.restore();
  await until(() => got.server === 'held');
});

it('the fault-injecting network does not propagate a connection close across a cut link', async () => {
  const { client, server } = await connectClient();
  let reported = false;
  client.on('close', () => (reported = true));
  network.link('b', 'a').cut();
  server.resetAndDestroy();
  await once(server, 'close');
  expect(reported).toBe(false);
  network.link('b', 'a').restore();
  await until(() => reported);
});

it('the fault-injecting network shuts down while a connection close is buffered on a cut link', async () => {
  const { client, server } = await connectClient();
  network.link('b', 'a').slow({ delayMs: 1_000, bytesPerSecond: Number.POSITIVE_INFINITY });
  server.resetAndDestroy();
  await once(server, 'close');
  // Makes sure that the network has seen the close before the next step.
  const later = await connectClient();
  later.client.write('later');
  await until(() => later.got.server === 'later');
  await network.close();
  await until(() => client.destroyed);
});

it('a connection attempt across a cut link hangs until the link is restored', async () => {
  network.link('b', 'a').cut();
  const client = dial();
  await once(client, 'connect');
  client.write('first');
  const another = connect((node.address() as AddressInfo).port, '127.0.0.1');
  clients.push(another);
  await until(() => accepted.length === 1); // The straight one alone.
  network.link('b', 'a').restore();
  network.dialPending();
  await until(() => accepted.length === 2);
  const [bytes] = (await once(accepted[1] as Socket, 'data')) as [Buffer];
  expect(bytes.toString()).toBe('first');
});

it('the fault-injecting network applies latency and a bandwidth limit', async () => {
  const { client, got } = await connectClient();
  const link = network.link('a', 'b');
  link.slow({ delayMs: 50, bytesPerSecond: 100 });
  client.write('0123456789');
  await until(() => link.heldBytes === 10);
  time.advance(149);
  expect(link.heldBytes).toBe(10);
  time.advance(1);
  await until(() => got.server === '0123456789');
});

it('the fault-injecting network refuses connections to a node that is not listening, and resets them on demand', async () => {
  const { client } = await connectClient();
  network.reset('b', 'a');
  await until(() => client.closed);
  await new Promise((resolve) => node.close(resolve));
  const rejected = dial();
  await until(() => rejected.closed);
});

(canFindSocketOwners ? it : it.skip)('finds the process that opened a connection', async () => {
  const owners: (number | undefined)[] = [];
  const server = createServer((socket) => {
    owners.push(ownerOf(socket, [1, process.pid]), ownerOf(socket, [1]));
    socket.destroy();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  await once(connect((server.address() as AddressInfo).port, '127.0.0.1'), 'close');
  await new Promise((resolve) => server.close(resolve));
  expect(owners).toEqual([process.pid, undefined]);
});
