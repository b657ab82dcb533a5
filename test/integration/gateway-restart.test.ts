/**
 * Gateways restart in turn behind a load balancer that follows their readiness, as in Kubernetes. Neither clients that
 * reconnect for each call nor a client that keeps its connection may see an error.
 */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import os from 'node:os';
import path from 'node:path';
import type { RunningNode } from '@barnabas/node';
import { v1 } from '@barnabas/protocol';
import { Client, credentials } from '@grpc/grpc-js';
import { startTestNode } from '../support/test-node.js';

const METHOD = '/barnabas.v1.MetadataService/GetMetadata';
const REQUEST = { topics: [], allowAutoTopicCreation: false, brokersOnly: false };
const CLIENTS = 4;
const OWN_CONNECTION = { 'grpc.use_local_subchannel_pool': 1 };

const directory = mkdtempSync(path.join(os.tmpdir(), 'barnabas-gateways-'));
const endpoints = new Set<RunningNode>();
const sockets = new Set<Socket>();
const balancer = createServer((socket) => {
  const next = [...endpoints][turn++ % endpoints.size];
  const { host = '', port = 0 } = next?.addresses.get('gateway') ?? {};
  const other = connect(port, host);
  for (const endpoint of [socket, other]) sockets.add(endpoint.once('close', () => sockets.delete(endpoint)));
  // Closing either side closes the other.
  other.on('error', () => socket.destroy()).on('close', () => socket.destroy());
  socket.on('error', () => other.destroy()).on('close', () => other.destroy());
  socket.pipe(other).pipe(socket);
});
let turn = 0;
let cluster: RunningNode;

const start = (roles: readonly ('controller' | 'broker' | 'gateway')[], config: object) =>
  startTestNode({
    roles,
    dataDir: path.join(directory, roles.join()),
    config: { 'http.port': 0, 'broker.http.port': 0, ...config },
  });

async function startGateway(): Promise<RunningNode> {
  const { host = '', port = 0 } = cluster.addresses.get('controller') ?? {};
  const voters = { 'controller.quorum.voters': `1@${host}:${port}`, 'gateway.listeners': 'CLIENT://127.0.0.1:0' };
  const gateway = await start(['gateway'], voters);
  await gateway.ready;
  endpoints.add(gateway);
  return gateway;
}

beforeAll(async () => {
  const listeners = { listeners: 'CLIENT://127.0.0.1:0', 'controller.listeners': 'CONTROLLER://127.0.0.1:0' };
  cluster = await start(['controller', 'broker'], listeners);
  balancer.listen(0, '127.0.0.1');
  await once(balancer, 'listening');
});

afterAll(async () => {
  balancer.close();
  for (const socket of sockets) socket.destroy();
  for (const gateway of endpoints) await gateway.stop(1_000);
  await cluster.stop(5_000);
  rmSync(directory, { recursive: true });
});

function call(client: Client): Promise<void> {
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(
      METHOD,
      (request: typeof REQUEST) => Buffer.from(v1.GetMetadataRequest.encode(request).finish()),
      (bytes: Buffer) => v1.GetMetadataResponse.decode(bytes),
      REQUEST,
      { deadline: Date.now() + 20_000 },
      (error) => (error === null ? resolve() : reject(error)),
    );
  });
}

test('no client call fails while gateways are replaced', async () => {
  const [first, second] = [await startGateway(), await startGateway()];
  const address = `127.0.0.1:${(balancer.address() as AddressInfo).port}`;
  const kept = new Client(address, credentials.createInsecure(), OWN_CONNECTION);
  const calls = Array.from({ length: CLIENTS }, () => 0);
  let isDone = false;
  const work = async (index: number): Promise<void> => {
    for (; !isDone; calls[index] = (calls[index] ?? 0) + 1) {
      const client = index === 0 ? kept : new Client(address, credentials.createInsecure(), OWN_CONNECTION);
      await call(client).finally(() => (client === kept ? undefined : client.close()));
    }
  };
  /** Each client has completed a call. */
  const allHaveCalled = async (): Promise<void> => {
    const before = [...calls];
    while (!calls.every((count, index) => count >= (before[index] ?? 0) + 2)) {
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  const restart = async (): Promise<void> => {
    for (const old of [first, second]) {
      await startGateway();
      old.drain();
      // Connections still arrive, because the balancer has not checked readiness yet.
      await allHaveCalled();
      const { host = '', port = 0 } = old.http ?? {};
      expect((await fetch(`http://${host}:${port}/readyz`)).status).toBe(503);
      endpoints.delete(old);
      // The connections in flight have arrived.
      await allHaveCalled();
      await old.stop(10_000);
    }
  };
  const working = Promise.all(calls.map((_, index) => work(index)));
  try {
    await Promise.race([restart(), working]);
  } finally {
    isDone = true;
    await working.finally(() => kept.close());
  }
});
