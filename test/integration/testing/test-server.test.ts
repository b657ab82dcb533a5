/** The TypeScript test server, and the internal `test-server` command behind it. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { BarnabasClient } from '@barnabas/client';
import { TestServer } from '@barnabas/client/testing';
import { silentLogger } from '@barnabas/common';
import { freePorts } from '@barnabas/node/free-ports';
import { leaveStateBehind } from '../../support/leftover-state.js';

jest.setTimeout(120_000);

const servers: TestServer[] = [];
const quiet = { environment: { logger: silentLogger } };

async function start(config: Record<string, string | number> = {}): Promise<TestServer> {
  const server = await TestServer.start({ config });
  servers.push(server);
  return server;
}

afterEach(() => Promise.all(servers.splice(0).map((server) => server.close())));

async function countsOf(client: BarnabasClient): Promise<number[]> {
  const admin = client.admin();
  const lists = await Promise.all([
    admin.listTopics(),
    admin.listGroups(),
    admin.listGroupOffsets('billing'),
    admin.shareGroups().list(),
    admin.transactions().list({}),
    admin.schemas().list(),
    admin.describeClientQuotas(),
  ]);
  return lists.map(({ length }) => length);
}

async function send(server: TestServer): Promise<number> {
  return (await server.client(quiet).producer().send({ topic: 'orders', partition: 1, value: 'v' })).offset;
}

test('a reset removes all state and keeps the configuration, and a restart keeps the address and data', async () => {
  const server = await start({ 'num.partitions': 2 });
  const client = server.client(quiet);
  await leaveStateBehind(client);
  expect(await countsOf(client)).not.toContain(0);
  const first = server.address;
  await server.reset();
  expect(server.address).not.toBe(first);
  expect(() => client.admin()).toThrow('closed');
  expect(await countsOf(server.client())).toEqual([0, 0, 0, 0, 0, 0, 0]);

  expect(await send(server)).toBe(0);
  const { address } = server;
  await server.restart();
  expect([server.address, await send(server)]).toEqual([address, 1]);

  await Promise.all([server.stop(), server.reset(), server.reset()]);
  expect(await send(server)).toBe(0);
  await server.close();
  await expect(server.reset()).rejects.toThrow('The test server is closed');
});

test('a reset keeps a port that the configuration fixes', async () => {
  const address = `127.0.0.1:${(await freePorts('127.0.0.1', 1))[0]}`;
  const server = await start({ 'num.partitions': 2, 'gateway.listeners': `CLIENT://${address}` });
  await send(server);
  await server.reset();
  expect([server.address, await send(server)]).toEqual([address, 0]);
});

test('a reset fails if state would survive it, and the server continues', async () => {
  const directory = await mkdtemp(path.join(tmpdir(), 'barnabas-external-'));
  try {
    const server = await start({ 'num.partitions': 2, 'log.dirs': directory });
    await send(server);
    await expect(server.reset()).rejects.toThrow('log.dirs keeps state outside');
    expect(await send(server)).toBe(1);
    await server.close();
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
});

test('a failed start reports its cause', async () => {
  await expect(start({ 'num.partitions': 'many' })).rejects.toThrow(/status 1[^]*num\.partitions/);
  await expect(TestServer.start({ command: [path.join(__dirname, 'missing')] })).rejects.toThrow('cannot run');
  await expect(TestServer.start({ partitions: 3 } as never)).rejects.toThrow('no option "partitions"');
});
