/** The lifecycle of connections, tested over real sockets. */
import { connect, createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { EventEmitter, once } from 'node:events';
import http2 from 'node:http2';
import type { ServerHttp2Session } from 'node:http2';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { VirtualTime } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { until } from '../../../../../test/support/until.js';
import { ListenerAdmission, REAUTH_INTERVAL_MS } from '../admission.js';
import type { Authenticator, ListenerIdentity } from '../admission.js';
import { NODE_HEADERS } from '../caller.js';
import type { Caller } from '../caller.js';
import { createConnector } from '../channel-connector.js';
import type { ConnectorOptions } from '../channel-connector.js';
import type { ConnectionAge } from '../limits.js';
import { rejectAll, service } from '../role.js';
import { StreamRecorder, record, TestDefinition, text } from '../test-kit/index.js';
import type { StreamEnd } from '../stream-base.js';
import type { Connector, MessageStream, RunningServer } from '../types.js';
import { ConnectionLifetime, LINGER_MS } from './connection-lifetime.js';
import { serve } from './server.js';
import type { ServeOptions } from './server.js';

let server: RunningServer | undefined;
let connector: Connector | undefined;
const callers: Caller[] = [];

async function start(options: Partial<ServeOptions>, connectorOptions: ConnectorOptions = {}) {
  server = await serve({
    listen: { host: '127.0.0.1', port: 0 },
    services: [
      service(TestDefinition, {
        unary: async (request, { caller }) => {
          callers.push(caller);
          return request;
        },
        list: (_request, stream) => stream.handle({ onMessage() {}, onClose() {} }),
        chat: (stream) => stream.handle({ onMessage: (message) => void stream.write(message), onClose() {} }),
      }),
    ],
    ...options,
  });
  connector = createConnector({ clientId: 'gateway-1', ...connectorOptions });
  return connector.channel(`127.0.0.1:${server.port}`).client(TestDefinition);
}

afterEach(async () => {
  connector?.close();
  await server?.stop(0);
  connector = server = undefined;
  callers.length = 0;
});

test('a connection filter can delay or reject a connection, and is notified when it closes', async () => {
  const open: string[] = [];
  let verdict: number | undefined = 1;
  const connectionGate = {
    opened: (address: string) => {
      open.push(address);
      return verdict;
    },
    closed: (address: string) => void open.splice(open.indexOf(address), 1),
  };
  const client = await start({ connectionGate });
  expect(text(await client.unary(record('late')))).toBe('late');
  expect(open).toEqual(['127.0.0.1']);
  connector?.close();
  await until(() => open.length === 0);

  verdict = undefined;
  const rejected = connect({ port: server?.port ?? 0, host: '127.0.0.1' }).on('error', () => {});
  await once(rejected, 'close');
  // A delayed connection does not prevent the server from stopping.
  verdict = 1_000_000;
  const waiting = connect({ port: server?.port ?? 0, host: '127.0.0.1' }).on('error', () => {});
  await until(() => open.length >= 2);
  await server?.stop(1_000_000);
  if (!waiting.destroyed) await once(waiting, 'close');
});

/** Node 20 does not allow raising its limit on cancelled calls. */
const sinceNode22 = Number(process.versions.node.split('.')[0]) < 22 ? test.skip : test;

sinceNode22('many cancelled calls do not end the connection that others use', async () => {
  const client = await start({}, { limits: { maxStreamsPerConnection: 900 } });
  const chat = new StreamRecorder(client.chat());
  chat.stream.write(record('before'));
  await chat.until(() => chat.messages.length === 1);
  // By default, Node closes a connection after 1,000 cancellations.
  for (let round = 0; round < 3; round += 1) {
    const streams = Array.from({ length: 400 }, () => new StreamRecorder(client.list(record(''))));
    await client.unary(record('all of them are there'));
    for (const { stream } of streams) stream.cancel();
    await Promise.all(streams.map(({ closed }) => closed));
  }
  await client.unary(record('all resets have come'));
  chat.stream.write(record('after'));
  await chat.until(() => chat.messages.length === 2 || chat.events.includes('close'));
  expect(chat.events).not.toContain('close');
});

test('a server closes a connection at its maximum age without failing unary calls, and ends streams after the grace period', async () => {
  // The test ends each grace period itself, between calls: a real one could expire during a call on a busy machine.
  const maxAgeGraceMs = 654_321;
  const timers = jest.spyOn(globalThis, 'setTimeout');
  const client = await start({ connectionAge: { maxAgeMs: 150, maxAgeGraceMs } });
  const chat = new StreamRecorder(client.chat());
  let isFinished = false;
  void chat.closed.then(() => (isFinished = true));
  for (let calls = 0; !isFinished || calls < 50; calls++) {
    const graceTimers = timers.mock.calls.filter(([, delayMs]) => delayMs === maxAgeGraceMs);
    expect(text(await client.unary(record(`${calls}`)))).toBe(`${calls}`);
    for (const [expire] of graceTimers) expire();
  }
  timers.mockRestore();
  expect((await chat.closed)?.errorName).toBe('NETWORK_EXCEPTION');
});

test('a server that closes its connections ends their streams, and accepts new connections', async () => {
  const client = await start({});
  const chat = new StreamRecorder(client.chat());
  chat.stream.write(record('before'));
  await chat.until(() => chat.messages.length === 1);
  server?.closeConnections?.(0);
  expect((await chat.closed)?.errorName).toBe('NETWORK_EXCEPTION');
  expect(text(await client.unary(record('after')))).toBe('after');
});

test('a server releases the socket of a peer that has stopped reading', async () => {
  let open = 0;
  const connectionGate = { opened: () => (open++, 0), closed: () => void open-- };
  await start({ connectionGate });
  const peer = connect({ port: server?.port ?? 0, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => {});
  const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0', 'latin1');
  peer.write(preface);
  try {
    await once(peer, 'readable');
    jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate'] });
    server?.closeConnections?.(0);
    const isReleased = (): boolean => {
      jest.advanceTimersByTime(LINGER_MS);
      return open === 0;
    };
    await until(isReleased, { timeoutMs: 4_000 });
  } finally {
    jest.useRealTimers();
    peer.destroy();
  }
});

test('a closing connection still responds to pings, so keepalive does not end its streams', async () => {
  const echoAfterPing = (stream: MessageStream<v1.Record, v1.Record>) =>
    stream.handle({
      onMessage: (message) =>
        void stream.ping?.().then(
          () => stream.write(message),
          () => stream.cancel(),
        ),
      onClose() {},
    });
  const services = [service(TestDefinition, { ...rejectAll(TestDefinition), chat: echoAfterPing })];
  const connected = jest.spyOn(http2, 'connect');
  const timers = jest.spyOn(globalThis, 'setTimeout');
  const connectionAge = { maxAgeMs: 1e9, maxAgeGraceMs: 600_000 };
  const chat = new StreamRecorder((await start({ services, connectionAge })).chat());
  chat.stream.write(record('before'));
  await chat.until(() => chat.messages.length === 1);
  const session = connected.mock.results[0]?.value as http2.ClientHttp2Session;
  connected.mockRestore();
  // The connection reaches its maximum age only now, when the stream is known to be open.
  for (const [expire, delayMs = 0] of timers.mock.calls) if (delayMs > connectionAge.maxAgeMs / 2) expire();
  timers.mockRestore();
  await once(session, 'goaway');
  await nextTurn();
  expect(session.closed).toBe(true);
  expect(await new Promise((resolve) => session.ping(resolve))).toBeNull();
  chat.stream.write(record('after'));
  await chat.until(() => chat.messages.length === 2 || chat.events.includes('close'));
  expect(chat.messages.map(text)).toEqual(['before', 'after']);
});

describe('connection lifetime', () => {
  const fakeSession = () =>
    Object.assign(new EventEmitter(), { destroyed: false, close: jest.fn(), destroy: jest.fn() });
  const live = (session: ReturnType<typeof fakeSession>, age: ConnectionAge) =>
    new ConnectionLifetime(session as unknown as ServerHttp2Session, age);

  beforeEach(() => void jest.useFakeTimers());
  afterEach(() => void jest.useRealTimers());

  test('a server closes a connection after maxIdleMs without calls, but not while a call is open', () => {
    const session = fakeSession();
    live(session, { maxIdleMs: 1_000 });
    jest.advanceTimersByTime(900);
    const call = new EventEmitter();
    session.emit('stream', call);
    jest.advanceTimersByTime(5_000);
    call.emit('close');
    jest.advanceTimersByTime(999);
    expect(session.close).not.toHaveBeenCalled();
    jest.advanceTimersByTime(1_001);
    expect(session.close).toHaveBeenCalledTimes(1);
  });

  test('a server closes a connection gracefully at maxAgeMs, destroys it after the grace period, and leaves no timers', () => {
    const [old, closed] = [fakeSession(), fakeSession()];
    for (const session of [old, closed]) live(session, { maxAgeMs: 1_000, maxAgeGraceMs: 500, maxIdleMs: 60_000 });
    closed.emit('close');
    jest.advanceTimersByTime(1_100);
    expect([old.close.mock.calls.length, old.destroy.mock.calls.length]).toEqual([1, 0]);
    jest.advanceTimersByTime(500);
    expect(old.destroy).toHaveBeenCalledTimes(1);
    expect(closed.close).not.toHaveBeenCalled();
    old.emit('close');
    expect(jest.getTimerCount()).toBe(0);
  });
});

test('a call fails after connectTimeoutMs if the server accepts the connection but never responds', async () => {
  const sockets: Socket[] = [];
  const silent = createServer((socket) => sockets.push(socket)).listen(0, '127.0.0.1');
  await once(silent, 'listening');
  const shortTimeout = createConnector({ limits: { connectTimeoutMs: 50 } });
  const { port } = silent.address() as AddressInfo;
  await expect(
    shortTimeout.channel(`127.0.0.1:${port}`).client(TestDefinition).unary(record('')),
  ).rejects.toMatchObject({
    errorName: 'NETWORK_EXCEPTION',
  });
  shortTimeout.close();
  for (const socket of sockets) socket.destroy();
  silent.close();
});

describe('callers', () => {
  const client: Caller = {
    principal: 'User:Klamm, of the castle',
    clientId: 'letters',
    listener: 'CLIENT',
    address: '10.0.0.7',
    gateway: undefined,
  };
  /** `authorization` is the user's name. */
  const authenticator: Authenticator = {
    authenticate(authorization) {
      if (authorization === undefined) throw new BarnabasError('SASL_AUTHENTICATION_FAILED', 'no credentials');
      return { principal: `User:${authorization}`, isValid: () => true };
    },
  };
  const identity: ListenerIdentity = {
    name: 'INTERNAL',
    authenticator,
    mayForward: (principal) => principal === 'User:gateway',
  };

  test('without authentication, a gateway can forward a client ID but not a principal', async () => {
    const server = await start({ identity: { name: 'INTERNAL' } });
    await server.unary(record(''), { onBehalfOf: client });
    expect(callers[0]).toEqual({
      principal: 'User:ANONYMOUS',
      clientId: 'letters',
      listener: 'INTERNAL',
      address: '127.0.0.1',
      gateway: 'User:ANONYMOUS',
    });
  });

  test('a client listener ignores headers that claim the caller is a node', async () => {
    const server = await start({ identity: { name: 'CLIENT', isForClients: true } });
    await server.unary(record(''), { onBehalfOf: client, headers: NODE_HEADERS });
    await server.unary(record(''), { headers: NODE_HEADERS });
    const ownCaller = { principal: 'User:ANONYMOUS', listener: 'CLIENT', address: '127.0.0.1', gateway: undefined };
    expect(callers).toEqual([
      { ...ownCaller, clientId: 'letters' },
      { ...ownCaller, clientId: 'gateway-1' },
    ]);
  });

  test('a server accepts a forwarded identity only from a principal that may forward', async () => {
    const server = await start({ identity });
    await server.unary(record(''), { onBehalfOf: client, headers: { authorization: 'gateway' } });
    expect(callers[0]).toEqual({ ...client, listener: 'INTERNAL', gateway: 'User:gateway' });
    await expect(
      server.unary(record(''), { onBehalfOf: client, headers: { authorization: 'Frieda' } }),
    ).rejects.toMatchObject({ errorName: 'CLUSTER_AUTHORIZATION_FAILED' });
    await server.unary(record(''), { headers: { authorization: 'Frieda' } });
    expect(callers[1]).toMatchObject({ principal: 'User:Frieda', clientId: 'gateway-1', gateway: undefined });
  });

  test('a server rejects unary calls and streams without credentials', async () => {
    const server = await start({ identity });
    await expect(server.unary(record(''))).rejects.toMatchObject({ errorName: 'SASL_AUTHENTICATION_FAILED' });
    expect((await new StreamRecorder(server.chat()).closed)?.errorName).toBe('SASL_AUTHENTICATION_FAILED');
    expect(callers).toEqual([]);
  });
});

test('a server closes a stream soon after its credentials become invalid', () => {
  const time = new VirtualTime();
  let isValid = true;
  const authenticator = { authenticate: () => ({ principal: 'User:Olga', isValid: () => isValid }) };
  const admission = new ListenerAdmission({ name: 'CLIENT', authenticator }, time).call({}, () => ({ address: 'x' }));
  const ends: (string | undefined)[] = [];
  const stream = { isOver: false, end: (error?: BarnabasError) => ends.push(error?.errorName) };
  void admission.admit(() => undefined);
  admission.opened(stream as unknown as StreamEnd<unknown, unknown>);
  time.advance(REAUTH_INTERVAL_MS);
  expect(ends).toEqual([]);
  isValid = false;
  time.advance(REAUTH_INTERVAL_MS);
  expect(ends).toEqual(['NETWORK_EXCEPTION']);
  expect(time.nextDeadline()).toBeUndefined();
});
