import { sleep } from '@barnabas/common';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { NodePool } from '../cluster/node-pool.js';
import { CONNECTION_OPTIONS } from '../options/connection-options.js';
import { resolveOptions } from '../options/option-table.js';
import { runSql } from './sql.js';
import { runUntil, testEnvironment } from '../testing/index.js';

const down = new BarnabasError('NETWORK_EXCEPTION', 'connection refused');
const unserved = new BarnabasError('UNSUPPORTED_VERSION', 'unknown service');
type Outcome = () => BarnabasError | undefined;

function node(outcome: Outcome) {
  const handle = (handlers: { onMessage(message: unknown): void; onClose(error: unknown): void }) => {
    const error = outcome();
    if (error === undefined) handlers.onMessage(v1.ExecuteResponse.create({ rows: [{ json: '{"n":1}' }] }));
    handlers.onClose(error);
  };
  return { client: () => ({ execute: () => ({ handle, cancel: () => undefined }) }) };
}

function firstRow(gateway: Outcome) {
  const nodes = new Map([
    ['gateway:1', node(gateway)],
    ['broker:1', node(() => unserved)],
    ['broker:2', node(() => down)],
  ]);
  const environment = testEnvironment();
  const pool = new NodePool({
    bootstrap: ['gateway:1'],
    connector: { channel: (address: string) => nodes.get(address) } as never,
    environment,
    options: resolveOptions('client', CONNECTION_OPTIONS, {}),
  });
  pool.setBrokers(['broker:1', 'broker:2']);
  return runUntil(environment, runSql(pool, 'SELECT 1 AS n', {}).next());
}

test('a statement waits for a restarting gateway, although the brokers reject SQL meanwhile', async () => {
  let attempts = 0;
  expect((await firstRow(() => (++attempts < 5 ? down : undefined))).value).toEqual({ n: 1 });
});

test('a statement that times out names the silent node, its connection error and the setting', async () => {
  await expect(firstRow(() => down)).rejects.toThrow(
    /No response from gateway:1 \(connection refused\).*sql.enable=true/,
  );
});

test('a statement fails once every bootstrap node has rejected SQL, even if a broker is down', async () => {
  await expect(firstRow(() => unserved)).rejects.toMatchObject({
    errorName: 'UNSUPPORTED_VERSION',
    message: expect.stringContaining('sql.enable=true'),
  });
});

test.each(['down', 'silent', 'idle'])('a signal ends a query and its stream while the gateway is %s', async (state) => {
  let [opened, cancelled] = [0, 0];
  const handle = (handlers: { onMessage(message: unknown): void; onClose(error: unknown): void }) => {
    opened += 1;
    if (state === 'down') handlers.onClose(down);
    if (state === 'idle') handlers.onMessage(v1.ExecuteResponse.create());
  };
  const channel = { client: () => ({ execute: () => ({ handle, cancel: () => (cancelled += 1) }) }) };
  const environment = testEnvironment();
  const pool = new NodePool({
    bootstrap: ['gateway:1'],
    connector: { channel: () => channel } as never,
    environment,
    options: resolveOptions('client', CONNECTION_OPTIONS, {}),
  });
  const stop = new AbortController();
  const row = runSql(pool, 'SELECT 1 AS n', { signal: stop.signal }).next();
  await runUntil(environment, sleep(environment.timers, 1_000));
  const openedBefore = opened;
  stop.abort('enough');
  await expect(row).rejects.toBe('enough');
  await runUntil(environment, sleep(environment.timers, 5_000));
  expect([opened, cancelled > 0]).toEqual([openedBefore, true]);
});
