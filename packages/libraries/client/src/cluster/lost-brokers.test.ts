/** How a client learns that a broker is fenced, also if that broker was its source of metadata. */
import { sleep } from '@barnabas/common';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { createConnector, HEARTBEAT_HEADER, LocalNetwork, rejectAll, service } from '@barnabas/rpc';
import type { Channel, ResponseStream } from '@barnabas/rpc';
import { CONNECTION_OPTIONS } from '../options/connection-options.js';
import { resolveOptions } from '../options/option-table.js';
import { settle, testEnvironment } from '../testing/index.js';
import { MetadataCache } from './metadata-cache.js';
import { NodePool, requestBrokers } from './node-pool.js';

const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

function start(topics: 'all' | 'asked', route: 'leaders' | 'bootstrap' = 'leaders') {
  const environment = testEnvironment();
  const state = {
    silent: new Set<number>(),
    fenced: new Set<number>(),
    metadataOffset: 1,
    cutOff: new Set<number>(),
    epochs: new Map<number, number>(),
  };
  const watches: { id: number; intervalMs: string | undefined; stream: ResponseStream<v1.WatchMetadataResponse> }[] =
    [];
  const metadata = (at = 0) => ({
    clusterId: 'cluster',
    controllerId: state.cutOff.has(at) ? -1 : 1,
    metadataOffset: state.metadataOffset++,
    brokers: [1, 2, 3].map((id) => ({
      id,
      host: 'broker',
      port: id,
      fenced: state.fenced.has(id),
      epoch: state.epochs.get(id),
    })),
  });
  const push = () =>
    watches.at(-1)?.stream.write(v1.WatchMetadataResponse.create({ ...metadata(watches.at(-1)?.id), full: true }));
  const local = new LocalNetwork();
  for (const id of [1, 2, 3]) {
    const registration = service(v1.MetadataServiceDefinition, {
      ...rejectAll(v1.MetadataServiceDefinition),
      async getMetadata(_request, { timeoutMs = 0 }) {
        if (!state.silent.has(id)) return v1.GetMetadataResponse.create(metadata(id));
        // The deadline passes in the test's virtual time.
        await sleep(environment.timers, timeoutMs);
        throw new BarnabasError('REQUEST_TIMED_OUT', 'silent');
      },
      watchMetadata(_request, stream, { headers }) {
        stream.handle({ onMessage() {}, onClose() {} });
        watches.push({ id, stream, intervalMs: headers.get(HEARTBEAT_HEADER) });
        if (!state.silent.has(id)) push();
      },
    });
    local.register(`broker:${id}`, [registration]);
  }
  const inner = createConnector({ local });
  const disconnected: string[] = [];
  const channel = (address: string): Channel => ({
    address,
    client: (definition) => inner.channel(address).client(definition),
    disconnect: () => void disconnected.push(address),
    close() {},
  });
  const options = resolveOptions('client', CONNECTION_OPTIONS, { route });
  const bootstrap = ['broker:1', 'broker:2', 'broker:3'];
  const pool = new NodePool({ bootstrap, connector: { channel, close() {} }, environment, options });
  const cache = new MetadataCache({ pool, environment, options, topics });
  cache.start();
  cleanups.push(() => {
    cache.close();
    pool.close();
    inner.close();
    for (const address of bootstrap) local.unregister(address);
  });
  return { state, watches, push, disconnected, pool, cache, time: environment.time };
}

test('a client drops its connections to a broker when the watch reports it fenced', async () => {
  const { state, push, disconnected } = start('all');
  await settle();
  state.fenced.add(3);
  push();
  await settle();
  expect(disconnected).toEqual(['broker:3']);
});

test('a client drops its connections to a broker with a new epoch, although it never saw it fenced', async () => {
  const { state, push, disconnected } = start('all');
  for (const epoch of [undefined, 7, undefined, 7, 8]) {
    expect(disconnected).toEqual([]);
    await settle();
    state.epochs = new Map(epoch === undefined ? [] : [[3, epoch]]);
    push();
    await settle();
  }
  expect(disconnected).toEqual(['broker:3']);
});

test('a silent watch moves to a node that responds, not to the next in order', async () => {
  const { state, watches, disconnected } = start('all');
  await settle();
  state.silent = new Set([1, 2]);
  state.fenced.add(1);
  watches[0]?.stream.end(new BarnabasError('NETWORK_EXCEPTION', 'silent', { silentMs: 3_000 }));
  await settle();
  expect(watches).toMatchObject([
    { id: 1, intervalMs: '1000' },
    { id: 3, intervalMs: '1000' },
  ]);
  expect(disconnected).toEqual(['broker:1']);
});

test('the watch leaves a node without a controller, but only for a node that has one', async () => {
  const { state, watches, push, time } = start('all');
  const watchedAfter = async (ms: number) => {
    await settle();
    time.advance(ms);
    await settle();
    return watches.map(({ id }) => id);
  };
  await settle();
  state.cutOff = new Set([1, 2, 3]);
  push();
  expect(await watchedAfter(1_000)).toEqual([1]);
  state.cutOff.delete(3);
  expect(await watchedAfter(1_000)).toEqual([1, 3]);
  expect(await watchedAfter(60_000)).toEqual([1, 3]);
});

test('a call without a watch waits for a busy broker, and only until that broker is fenced', async () => {
  const { state, disconnected, pool, time } = start('asked');
  state.silent.add(1);
  pool.call((channel) => requestBrokers(channel, 60_000)).catch(() => {});
  for (let second = 0; second < 10; second++) {
    await settle();
    expect(disconnected).toEqual([]);
    if (second === 9) state.fenced.add(1);
    time.advance(1_000);
    await settle();
    time.advance(250);
  }
  await settle();
  expect(disconnected).toEqual(['broker:1']);
});

test('a call without a watch leaves a fenced broker that responds but is cut off from the controllers', async () => {
  const { state, disconnected, pool, time } = start('asked');
  state.cutOff.add(1);
  pool.call(() => new Promise(() => {})).catch(() => {});
  time.advance(1_000);
  // Only the other nodes know of the fencing.
  state.fenced = { has: (id: number) => id === 1 && state.metadataOffset > 2 } as Set<number>;
  await settle();
  expect(disconnected).toEqual(['broker:1']);
});

test('a slow call to a responsive broker is not cut by late news about that broker', async () => {
  const { state, disconnected, pool, time } = start('asked');
  state.fenced.add(1);
  pool.call(() => new Promise(() => {})).catch(() => {});
  for (let second = 0; second < 5; second++) {
    time.advance(1_000);
    await settle();
  }
  expect(disconnected).toEqual([]);
});

test('a client that uses only gateways leaves brokers to them', async () => {
  const { state, push, disconnected, watches } = start('all', 'bootstrap');
  await settle();
  state.fenced.add(3);
  push();
  await settle();
  expect([disconnected, watches[0]?.intervalMs]).toEqual([[], undefined]);
});

test.each([
  ['leaders', []],
  ['bootstrap', ['broker:2', 'broker:3']],
] as const)('with the route %s, the alternatives to a silent broker are %j', async (route, expected) => {
  const { cache } = start('all', route);
  await settle();
  expect([cache.brokers.size, cache.alternativesOf('broker:1')]).toEqual([3, expected]);
});
