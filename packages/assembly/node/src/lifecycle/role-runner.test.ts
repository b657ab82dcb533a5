import { once } from 'node:events';
import { connect } from 'node:http2';
import { createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { deferred, silentLogger } from '@barnabas/common';
import { systemClock } from '@barnabas/common/node';
import { HealthDefinition, LocalNetwork, createConnector } from '@barnabas/rpc';
import type { Role } from '@barnabas/rpc';
import { until } from '../../../../../test/support/until.js';
import { RoleRunner } from './role-runner.js';
import type { RoleSetup } from './role-runner.js';
import type { RoleName } from '../config/role-set.js';

const LOCALHOST = { host: '127.0.0.1', port: 0 };

function setup(journal: string[], name: RoleName, overrides: Partial<Role> = {}): RoleSetup {
  const role: Role = {
    name,
    services: [],
    start: async () => void journal.push(`${name} started`),
    stop: async () => void journal.push(`${name} stopped`),
    failed: new Promise<never>(() => {}),
    ...overrides,
  };
  return { name, listen: [LOCALHOST], portSetting: `--${name}-port`, create: () => role, aliases: [] };
}

function runner(setups: readonly RoleSetup[], local = new LocalNetwork()): RoleRunner {
  return new RoleRunner({ setups, local, logger: silentLogger, clock: systemClock });
}

async function healthOf(port: number): Promise<unknown> {
  const connector = createConnector();
  try {
    const health = connector.channel(`127.0.0.1:${port}`).client(HealthDefinition);
    return await health.check({ service: '' });
  } finally {
    connector.close();
  }
}

test('a node binds the ports of all its roles first, starts the roles in order, and stops them in reverse', async () => {
  const journal: string[] = [];
  const node: RoleRunner = runner([
    setup(journal, 'controller', { start: async () => void journal.push(`bound ${node.addresses.size}`) }),
    setup(journal, 'gateway'),
  ]);
  await node.start();
  expect([...node.addresses.keys()]).toEqual(['controller', 'gateway']);
  await node.stop(1000);
  await node.stop(1000);
  expect(journal).toEqual(['bound 2', 'gateway started', 'gateway stopped', 'controller stopped']);
});

test('a gateway that is not ready asks its clients to reconnect', async () => {
  let problem: { reason: string } | undefined;
  const node = runner([setup([], 'gateway', { checkReadiness: async () => problem })]);
  await node.start();
  const session = connect(`http://127.0.0.1:${node.addresses.get('gateway')?.port}`);
  try {
    await once(session, 'remoteSettings');
    problem = { reason: 'isolated' };
    expect((await once(session, 'goaway'))[0]).toBe(0);
  } finally {
    session.destroy();
    await node.stop(0);
  }
});

test('no role stops and no port closes until the broker has handed over its partitions', async () => {
  const journal: string[] = [];
  const steps = (name: RoleName): Partial<Role> => ({
    start: async () => undefined,
    waitUntilSafeToStop: async () => void journal.push(`${name} waited`),
    async handOver() {
      // A health check fails if the port is closed.
      await Promise.all([...node.addresses.values()].map(({ port }) => healthOf(port)));
      journal.push(`${name} handed over`);
    },
  });
  const node: RoleRunner = new RoleRunner({
    setups: (['broker', 'gateway'] as const).map((name) => setup(journal, name, steps(name))),
    local: new LocalNetwork(),
    logger: silentLogger,
    clock: systemClock,
    closePorts: async () => void journal.push('ports closed'),
  });
  await node.start();
  await node.stop(1000);
  expect(journal.join(', ')).toBe(
    'gateway waited, broker waited, gateway handed over, broker handed over, ports closed, gateway stopped, broker stopped',
  );
});

test('a role serves requests only after it has started', async () => {
  const started = deferred<void>();
  const node = runner([setup([], 'broker', { start: () => started.promise })]);
  const starting = node.start();
  await until(() => node.addresses.size !== 0);
  const port = node.addresses.get('broker')?.port ?? 0;
  const before = await healthOf(port);
  started.resolve();
  await starting;
  const after = await healthOf(port);
  expect([before, after]).toEqual([{ status: 2 }, { status: 1 }]);
  await node.stop(1000);
});

test('a draining gateway keeps serving but reports not ready, then asks clients to reconnect before rejecting them', async () => {
  const mayStop = deferred<void>();
  const node = runner([setup([], 'gateway', { stop: () => mayStop.promise })]);
  await node.start();
  const port = node.addresses.get('gateway')?.port ?? 0;
  node.drain();
  expect(await healthOf(port)).toEqual({ status: 2 });
  expect(node.notReady).toBe('stopping');
  const session = connect(`http://127.0.0.1:${port}`);
  await once(session, 'remoteSettings');
  const goAway = once(session, 'goaway');
  const stopped = node.stop(1000);
  await goAway;
  mayStop.resolve();
  await stopped;
});

test('aborting a pending start stops the roles that have started', async () => {
  const journal: string[] = [];
  const waits = deferred<void>();
  const node = runner([setup(journal, 'controller'), setup(journal, 'gateway', { start: () => waits.promise })]);
  const abort = new AbortController();
  const starting = node.start(abort.signal);
  await until(() => journal.length > 0);
  abort.abort();
  await expect(starting).rejects.toThrow('stop request');
  expect(journal).toEqual(['controller started', 'gateway stopped', 'controller stopped']);
});

test('a role that fails to start stops the earlier roles and propagates the error', async () => {
  const journal: string[] = [];
  const node = runner([
    setup(journal, 'controller'),
    setup(journal, 'broker', { start: () => Promise.reject(new Error('no disk')) }),
  ]);
  await expect(node.start()).rejects.toThrow('no disk');
  expect(journal).toEqual(['controller started', 'broker stopped', 'controller stopped']);
});

test('a fatal error in one role aborts the start of another', async () => {
  const fault = deferred<never>();
  const node = runner([
    setup([], 'controller', { failed: fault.promise }),
    setup([], 'broker', {
      start: () => {
        fault.reject(new Error('disk died'));
        return new Promise<void>(() => {});
      },
    }),
  ]);
  await expect(node.start()).rejects.toThrow('disk died');
  await expect(node.failed).rejects.toThrow('disk died');
});

test('a fatal error in a running role fails the node', async () => {
  const fault = deferred<never>();
  const node = runner([setup([], 'controller', { failed: fault.promise })]);
  await node.start();
  fault.reject(new Error('disk died'));
  await expect(node.failed).rejects.toThrow('disk died');
  await node.stop(0);
});

test('a role that fails to stop does not keep the others running', async () => {
  const journal: string[] = [];
  const node = runner([
    setup(journal, 'controller'),
    setup(journal, 'broker', { stop: () => Promise.reject(new Error('stuck')) }),
  ]);
  await node.start();
  await node.stop(1000);
  expect(journal).toEqual(['controller started', 'broker started', 'controller stopped']);
});

test('a port in use gives an error that explains how to choose another', async () => {
  const blocker = createServer();
  await new Promise<void>((resolve) => blocker.listen(0, '127.0.0.1', resolve));
  const { port } = blocker.address() as AddressInfo;
  const node = runner([{ ...setup([], 'gateway'), listen: [{ host: '127.0.0.1', port }] }]);
  await expect(node.start()).rejects.toThrow(
    `The gateway cannot listen on 127.0.0.1:${port}: the port is in use. Choose another with --gateway-port`,
  );
  await new Promise((resolve) => blocker.close(resolve));
});

test('co-located roles find each other under their bound address and under their aliases', async () => {
  const local = new LocalNetwork();
  const node = runner([{ ...setup([], 'controller'), aliases: ['controller-0.example:7800'] }], local);
  await node.start();
  const bound = `127.0.0.1:${node.addresses.get('controller')?.port}`;
  expect([local.find(bound), local.find('controller-0.example:7800')]).not.toContain(undefined);
  await node.stop(0);
  expect([local.find(bound), local.find('controller-0.example:7800')]).toEqual([undefined, undefined]);
});
