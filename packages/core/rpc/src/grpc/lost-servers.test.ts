/** Connections to a server that vanishes without a reset, over real sockets. A relay stands for a load balancer. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { BarnabasError } from '@barnabas/protocol';
import { certify } from '../../../../../test/support/certificates.js';
import { createConnector } from '../channel-connector.js';
import type { ClientLimits } from '../limits.js';
import { rejectAll, service } from '../role.js';
import { record, StreamRecorder, TestDefinition, text } from '../test-kit/index.js';
import { serve } from './server.js';

const cleanups: (() => unknown)[] = [];
const pems = certify({ name: 'node', names: ['DNS:node'] });
const [cert, key] = [Buffer.from(pems.cert), Buffer.from(pems.key)];

beforeEach(() => void jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate', 'clearImmediate'] }));
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  jest.useRealTimers();
});

async function start(isSecure: boolean, limits: (serverAddress: string) => Partial<ClientLimits> = () => ({})) {
  const server = await serve({
    listen: { host: '127.0.0.1', port: 0 },
    ...(isSecure && { tls: { cert, key } }),
    services: [
      service(TestDefinition, {
        ...rejectAll(TestDefinition),
        unary: async (request) => request,
        chat: (stream) => stream.handle({ onMessage: (message) => void stream.write(message), onClose() {} }),
      }),
    ],
  });
  const pairs: [Socket, Socket][] = [];
  const network = { isSilentToNew: false };
  const relay = createServer((near) => {
    const far = connect(server.port, '127.0.0.1');
    // A delayed acknowledgement would take real time, which the timers of this test do not wait for.
    for (const socket of [near, far]) socket.setNoDelay().on('error', () => {});
    pairs.push([near, far]);
    if (!network.isSilentToNew) near.pipe(far).pipe(near);
  }).listen(0, '127.0.0.1');
  await once(relay, 'listening');
  const connector = createConnector({
    limits: limits(`127.0.0.1:${server.port}`),
    tls: isSecure ? { ca: cert, serverName: 'node' } : undefined,
  });
  const channel = connector.channel(`127.0.0.1:${(relay.address() as AddressInfo).port}`);
  cleanups.push(
    () => server.stop(0),
    async () => {
      connector.close();
      for (const socket of pairs.flat()) socket.destroy();
      await once(relay.close(), 'close');
    },
  );
  const client = channel.client(TestDefinition);
  await client.unary(record('connect'));
  const silence = () => {
    for (const [near, far] of pairs) for (const socket of [near.unpipe(far), far.unpipe(near)]) socket.pause();
  };
  const resume = () => {
    for (const [near, far] of pairs) near.pipe(far).pipe(near);
  };
  /** Advances the timers in small steps, between which the sockets are served. */
  const advance = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 50) {
      jest.advanceTimersByTime(50);
      for (let turn = 0; turn < 10; turn++) await nextTurn();
    }
  };
  const call = (value: string) => {
    const outcome: { value?: string } = {};
    client.unary(record(value), { timeoutMs: 100_000 }).then(
      (response) => (outcome.value = text(response)),
      (error) => (outcome.value = error.errorName),
    );
    return outcome;
  };
  return { channel, client, network, pairs, silence, resume, advance, call };
}

describe.each([false, true])('with TLS: %s', (isSecure) => {
  test('disconnecting fails the calls and streams that wait, and the next call uses a new connection', async () => {
    const { channel, client, pairs, silence, advance } = await start(isSecure);
    silence();
    const waiting = client.unary(record('lost')).catch((error) => error);
    const stream = new StreamRecorder(client.chat());
    const error = new BarnabasError('NETWORK_EXCEPTION', 'fenced');
    channel.disconnect?.(error);
    expect([await waiting, await stream.closed]).toEqual([error, error]);
    await advance(50);
    expect([text(await client.unary(record('again'))), pairs.length]).toEqual(['again', 2]);
  });

  test('after a disconnect, calls wait only briefly for a host that accepts connections and does not respond', async () => {
    const { channel, network, silence, advance, call } = await start(isSecure);
    silence();
    network.isSilentToNew = true;
    channel.disconnect?.(new BarnabasError('NETWORK_EXCEPTION', 'fenced'));
    await advance(50);
    const first = call('first');
    await advance(1_500);
    const second = call('second');
    await advance(50);
    expect([first.value, second.value]).toEqual(['NETWORK_EXCEPTION', 'NETWORK_EXCEPTION']);
  });

  test('a silent connection is replaced once a new one to the same address responds', async () => {
    const { client, silence, advance, call } = await start(isSecure);
    silence();
    const waiting = call('lost');
    await advance(9_000);
    expect(waiting.value).toBeUndefined();
    await advance(4_000);
    expect(waiting.value).toBe('NETWORK_EXCEPTION');
    expect(text(await client.unary(record('again')))).toBe('again');
  });

  test('a silent connection is dropped once an alternative address responds', async () => {
    const { network, silence, advance, call } = await start(isSecure, (address) => ({
      alternativesOf: () => [address],
    }));
    silence();
    network.isSilentToNew = true;
    const waiting = call('lost');
    await advance(13_000);
    expect(waiting.value).toBe('NETWORK_EXCEPTION');
  });

  test('a busy server keeps its connection', async () => {
    const { network, silence, resume, advance, call } = await start(isSecure);
    silence();
    network.isSilentToNew = true;
    const waiting = call('slow');
    await advance(19_000);
    resume();
    await advance(2_000);
    expect(waiting.value).toBe('slow');
  });

  test('a quiet stream to a healthy server keeps its connection, and causes no other', async () => {
    const { client, pairs, advance } = await start(isSecure);
    const stream = new StreamRecorder(client.chat());
    await advance(40_000);
    expect([stream.events, pairs.length]).toEqual([[], 1]);
  });

  test('an idle connection to a lost server is gone before a later call needs it', async () => {
    const { silence, advance, call } = await start(isSecure);
    silence();
    await advance(31_000);
    const later = call('later');
    await advance(1_000);
    expect(later.value).toBe('later');
  });
});
