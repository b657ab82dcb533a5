/** The memory budget on the wire. Its time is virtual, so waits expire and stalls are noticed only when a test says so. */
import { deferred, MemoryBudget, TimeSlicer, VirtualTime } from '@barnabas/common';
import type { MemoryAccount } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import fc from 'fast-check';
import { connect } from 'node:http2';
import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders } from 'node:http2';
import { gzipSync } from 'node:zlib';
import { until } from '../../../../../test/support/until.js';
import { NODE_HEADERS } from '../caller.js';
import { service } from '../role.js';
import { record, TestDefinition } from '../test-kit/index.js';
import type { TestHandlers } from '../test-kit/index.js';
import type { MessageStream, RunningServer } from '../types.js';
import { RequestReader } from './request-reader.js';
import { serve } from './server.js';

const MiB = 1024 * 1024;
const [UNARY, LIST, CHAT] = ['test.TestService/Unary', 'test.TestService/List', 'test.TestService/Chat'];
const REJECTED = 'THROTTLING_QUOTA_EXCEEDED';

let time: VirtualTime;
let budget: MemoryBudget;
let other: MemoryAccount;
let server: RunningServer | undefined;
const sessions: ClientHttp2Session[] = [];

beforeEach(() => {
  time = new VirtualTime();
  budget = new MemoryBudget(32 * MiB, time);
  other = budget.account({ protocol: 'test', address: '', principal: '', clientId: '' });
});

afterEach(async () => {
  for (const session of sessions.splice(0)) session.destroy();
  await server?.stop(0);
  server = undefined;
  await until(() => budget.usedBytes === other.bytes && budget.accounts.size === 1 && budget.waitingCount === 0);
});

async function start(own: Partial<TestHandlers> = {}): Promise<void> {
  const handlers: TestHandlers = {
    unary: async () => record(''),
    list: (_request, stream) => {
      stream.handle({ onMessage() {}, onClose() {} });
      stream.write(record(Buffer.alloc(8 * MiB)));
    },
    chat: (stream) => stream.handle({ onMessage() {}, onEnd: () => stream.end(), onClose() {} }),
    ...own,
  };
  const methods = { chat: { ...TestDefinition.methods.chat, name: 'ProduceStream' } };
  const services = [
    service(TestDefinition, handlers),
    { definition: { ...TestDefinition, fullName: 'barnabas.internal.Test' }, handlers },
    { definition: { ...TestDefinition, fullName: 'barnabas.Writes', methods }, handlers },
  ];
  server = await serve({ listen: { host: '127.0.0.1', port: 0 }, services, memory: budget });
}

function framed(body: Uint8Array, isCompressed = false): Buffer {
  const bytes = Buffer.concat([Buffer.of(Number(isCompressed), 0, 0, 0, 0), body]);
  bytes.writeUInt32BE(body.length, 1);
  return bytes;
}

const encoded = (bytes: number): Uint8Array => v1.Record.encode(record(Buffer.alloc(bytes))).finish();
const message = (bytes: number): Buffer => framed(encoded(bytes));

/** Opens a call on a new connection. */
function open(method: string, more = {}): ClientHttp2Stream {
  const session = connect(`http://127.0.0.1:${server?.port}`).on('error', () => {});
  sessions.push(session);
  const path = method.startsWith('/') ? method : `/barnabas.${method}`;
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc', 'grpc-encoding': 'gzip' };
  return session.request({ ...headers, ...more }).on('error', () => {});
}

/** Resolves with the error's name, or with gRPC's status code. */
function outcomeOf(stream: ClientHttp2Stream): Promise<string> {
  return new Promise((resolve) => {
    const onHeaders = (headers: IncomingHttpHeaders): void => {
      if ('grpc-status' in headers) resolve(String(headers['barnabas-error-code'] ?? headers['grpc-status']));
    };
    stream.on('response', onHeaders).on('trailers', onHeaders).resume();
  });
}

const call = (method: string, bytes: Buffer): Promise<string> => outcomeOf(open(method).end(bytes));

test.each([
  ['unary', UNARY, message(2 * MiB)],
  ['streamed', CHAT, message(2 * MiB)],
  ['compressed', UNARY, framed(gzipSync(encoded(2 * MiB)), true)],
])('a large %s request waits for memory while a small one passes', async (_name, method, bytes) => {
  await start();
  other.charge('requests', 24 * MiB);
  const large = call(method, bytes);
  await until(() => budget.waitingCount > 0);
  expect(await call(method, message(100))).toBe('0');
  other.release('requests', 24 * MiB);
  expect(await large).toBe('0');
});

test('a long wait ends in a rejection, which is not definite on a stream that has written', async () => {
  await start();
  other.charge('requests', 24 * MiB);
  const large = message(MiB / 2);
  const calls = [call(UNARY, large), call('Writes/ProduceStream', Buffer.concat([message(1), large]))];
  await until(() => budget.waitingCount === 2);
  time.advance(10_000);
  expect(await Promise.all(calls)).toEqual([REJECTED, 'NETWORK_EXCEPTION']);
});

test('health checks and internal streams pass when all clients are rejected', async () => {
  await start();
  other.charge('connections', 16 * MiB);
  other.charge('requests', 14 * MiB);
  expect([await call(UNARY, message(1)), await call(CHAT, message(1))]).toEqual([REJECTED, REJECTED]);
  expect(await call('/grpc.health.v1.Health/Check', framed(Buffer.alloc(0)))).toBe('0');
  expect(await call('internal.Test/Chat', message(4 * MiB))).toBe('0');
});

test.each([
  ['a half-sent request', () => open(UNARY).write(message(3 * MiB).subarray(0, 1_000))],
  ['a request that is never ended', () => open(UNARY).write(message(3 * MiB))],
  ['an unread stream', () => open(LIST).end(message(0))],
  ['an unread unary response', () => open(UNARY).end(message(0))],
])('%s gives way to a waiting request', async (_name, stall) => {
  await start({ unary: async ({ value }) => record(Buffer.alloc(value?.length === 0 ? 8 * MiB : 0)) });
  stall();
  await until(() => budget.usedBytes > 8 * MiB);
  other.charge('requests', 15 * MiB);
  const waiting = call(UNARY, message(MiB));
  await until(() => budget.waitingCount > 0);
  time.advance(4_000);
  expect(await waiting).toBe('0');
  expect(budget.counts.aborts).toBe(1);
});

test('a response that overdraws the budget resets its stream', async () => {
  await start();
  other.charge('responses', 28 * MiB);
  const stream = open(LIST).end(message(0));
  await until(() => stream.closed);
  expect(budget.bytesOf('responses')).toBe(28 * MiB);
});

test('a paused stream is charged for its flow control window', async () => {
  await start({ chat: (stream) => stream.handle({ onMessage: () => stream.pause(), onClose() {} }) });
  open(CHAT).write(Buffer.concat(Array.from({ length: 2_000 }, () => message(1_000))));
  await until(() => budget.bytesOf('requests') > MiB);
  expect(budget.bytesOf('requests')).toBeLessThan(1.5 * MiB);
});

test('a request and its decoded objects stay charged until the handler ends, even without the caller', async () => {
  const [entered, response] = [deferred<void>(), deferred<v1.Record>()];
  await start({ unary: () => (entered.resolve(), response.promise) });
  const headers = Array.from({ length: 10_000 }, () => ({ key: 'k' }));
  open(UNARY).end(framed(v1.Record.encode(v1.Record.create({ headers })).finish()));
  await entered.promise;
  sessions[0]?.destroy();
  await until(() => budget.bytesOf('connections') === 0);
  expect(budget.bytesOf('requests')).toBeGreaterThan(MiB);
  response.resolve(record(''));
});

test('among many clients, a connection has a narrow window until a large request is admitted', async () => {
  await start();
  const others = Array.from({ length: 200 }, () => budget.account(other.client));
  const stream = open(CHAT);
  await until(() => sessions[0]?.remoteSettings.initialWindowSize === 65_535);
  expect(await outcomeOf(stream.end(message(MiB)))).toBe('0');
  expect(sessions[0]?.remoteSettings.initialWindowSize).toBe(MiB);
  for (const account of others) account.close();
});

test('a compressed request fails if it is too large or corrupt', async () => {
  await start();
  expect(await call(UNARY, framed(gzipSync(encoded(17 * MiB)), true))).toBe('8');
  expect(await call(UNARY, framed(encoded(100), true))).toBe('13');
});

test('messages are read whole and in order, however the data is split and whenever it is requested', () => {
  const steps = fc.array(fc.tuple(fc.integer({ min: 1, max: 12 }), fc.boolean()), { minLength: 1 });
  const property = fc.property(fc.array(fc.uint8Array()), steps, (bodies, plan) => {
    const events: unknown[] = [];
    const sink = {
      account: other,
      encoding: 'identity',
      tryReserve: (bytes: number) => other.tryReserve('requests', bytes),
      onMessage: (bytes: Buffer) => events.push([...bytes]),
      onHalfClose: () => events.push('end'),
      onRejected: () => reader.stop(),
      onInvalid: () => reader.stop(),
    };
    const reader: RequestReader = new RequestReader(
      { pause() {}, resume() {} },
      sink,
      { bytes: MiB, pausedStreams: 0, onAdmitted() {} },
      MiB,
    );
    const data = Buffer.concat(bodies.map((body) => framed(body)));
    for (let [at, step] = [0, 0]; at < data.length; step++) {
      const [size = 1, isRead] = plan[step % plan.length] ?? [];
      if (isRead === true) reader.read();
      reader.onData(data.subarray(at, (at += size)));
    }
    reader.onEnd();
    for (let read = 0; read <= bodies.length; read++) reader.read();
    expect(events).toEqual([...bodies.map((body) => [...body]), 'end']);
  });
  fc.assert(property, { numRuns: 500, seed: 1 });
});

test('requests that are decoded in slices keep their order, and precede the half-close', async () => {
  const received: number[] = [];
  const handlers = {
    produceStream: (stream: MessageStream<v1.ProduceStreamRequest, never>) =>
      stream.handle({
        onMessage: ({ request }) => void received.push(request?.entries.length ?? 0),
        onEnd: () => stream.end(),
        onClose() {},
      }),
  };
  const definition = {
    ...v1.LogServiceDefinition,
    methods: { produceStream: v1.LogServiceDefinition.methods.produceStream },
  };
  server = await serve({
    listen: { host: '127.0.0.1', port: 0 },
    services: [{ definition, handlers }],
    memory: budget,
  });
  const entry = v1.ProduceEntry.create({ topic: 'a-topic' });
  const counts = [60_000, 1, 60_001];
  const requests = counts.map((count) => {
    const request = { ...v1.ProduceRequest.create(), entries: Array.from({ length: count }, () => entry) };
    return framed(v1.ProduceStreamRequest.encode({ ...v1.ProduceStreamRequest.create(), request }).finish());
  });
  const isOver = jest.spyOn(TimeSlicer.prototype, 'isOver', 'get').mockReturnValue(true);
  try {
    expect(await call('v1.LogService/ProduceStream', Buffer.concat(requests))).toBe('0');
    expect(isOver).toHaveBeenCalledTimes(2);
  } finally {
    isOver.mockRestore();
  }
  expect(received).toEqual(counts);
});

test('a malformed reflection request is rejected as invalid', async () => {
  await start();
  const method = '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo';
  expect(await call(method, framed(Buffer.from('edff', 'hex')))).toBe('INVALID_REQUEST');
});

test("at the connection limit, a gateway's connection is served and kept, and a client's is closed", async () => {
  await start();
  other.charge('connections', 16 * MiB);
  const setTimer = jest.spyOn(globalThis, 'setTimeout');
  expect(await outcomeOf(open(CHAT, NODE_HEADERS).end(message(1)))).toBe('0');
  expect(await call(CHAT, message(1))).toBe(REJECTED);
  const probations = setTimer.mock.calls.filter(([callback]) => callback.name === 'review');
  setTimer.mockRestore();
  const { rejections } = budget.counts;
  for (const [review] of probations) review();
  await until(() => sessions[1]?.destroyed === true);
  expect([probations.length, budget.counts.rejections - rejections, sessions[0]?.destroyed]).toEqual([2, 1, false]);
});
