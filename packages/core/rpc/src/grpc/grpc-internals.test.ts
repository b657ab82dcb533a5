/** Uses a plain HTTP/2 client to verify that the changes of grpc-internals.ts to grpc-js take effect on the wire. */
import { once } from 'node:events';
import { connect } from 'node:http2';
import type { ClientHttp2Session, IncomingHttpHeaders, Settings } from 'node:http2';
import { connect as connectSocket, Server } from 'node:net';
import { deferred } from '@barnabas/common';
import { until } from '../../../../../test/support/until.js';
import type { RunningServer } from '../types.js';
import { service } from '../role.js';
import { StreamRecorder, TestDefinition } from '../test-kit/index.js';
import type { TestHandlers } from '../test-kit/index.js';
import { v1 } from '@barnabas/protocol';
import { serve } from './server.js';
import type { ServerLimits } from '../limits.js';

const KiB = 1024;
const MiB = 1024 * KiB;

/** The length-prefixed message of gRPC's wire format. */
function frame(bytes: Uint8Array): Buffer {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(bytes.length, 1);
  return Buffer.concat([head, bytes]);
}

describe('a server, as seen by a plain HTTP/2 client', () => {
  let server: RunningServer;
  let session: ClientHttp2Session;
  let onChat: TestHandlers['chat'] = () => {};

  const start = async (limits: Partial<ServerLimits>): Promise<Settings> => {
    const handlers: TestHandlers = {
      unary: async (request) => request,
      list: (_request, stream) => stream.handle({ onMessage() {}, onClose() {} }),
      chat: (stream, context) => onChat(stream, context),
    };
    server = await serve({
      listen: { host: '127.0.0.1', port: 0 },
      services: [service(TestDefinition, handlers)],
      limits,
    });
    session = connect(`http://127.0.0.1:${server.port}`);
    session.on('error', () => {});
    const [settings] = (await once(session, 'remoteSettings')) as [Settings];
    return settings;
  };

  const call = (method: string, headers: Record<string, string> = {}) =>
    session.request({
      ':method': 'POST',
      ':path': `/barnabas.test.TestService/${method}`,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...headers,
    });

  afterEach(async () => {
    session.destroy();
    await server.stop(0);
  });

  test('a gRPC server binds without a host name when configured with the wildcard address, because IPv6 may be unavailable', async () => {
    const listen = jest.spyOn(Server.prototype, 'listen');
    listen.mockImplementationOnce(function (this: Server, options: unknown, onListening: unknown) {
      expect(options).toEqual({ port: 0 });
      return this.listen({ host: '127.0.0.1', port: 0 }, onListening as () => void);
    } as Server['listen']);
    const everywhere = await serve({ listen: { host: '::', port: 0 }, services: [] });
    listen.mockRestore();
    await everywhere.stop(0);
    await start({});
  });

  test('a gRPC server announces its flow control windows and limits in SETTINGS', async () => {
    const settings = await start({});
    expect(settings.initialWindowSize).toBe(1 * MiB);
    expect(settings.maxConcurrentStreams).toBe(1_000);
    expect(settings.maxHeaderListSize).toBe(16 * KiB);
    // A WINDOW_UPDATE after the settings enlarges the connection's window.
    await until(() => (session.state.remoteWindowSize ?? 0) >= 8 * MiB);
    expect(session.state.remoteWindowSize).toBe(8 * MiB);
  });

  test('a gRPC server can ping a caller at any time to check that it is still connected', async () => {
    await start({});
    const stream = deferred<Parameters<TestHandlers['chat']>[0]>();
    onChat = (serverStream) => {
      serverStream.handle({ onMessage() {}, onClose() {} });
      stream.resolve(serverStream);
    };
    const chatCall = call('Chat');
    chatCall.on('error', () => {});
    const serverStream = await stream.promise;
    const ping = () => serverStream.ping?.() ?? Promise.reject(new Error('the stream does not support ping'));
    // More concurrent pings than HTTP/2 allows.
    await expect(Promise.all(Array.from({ length: 30 }, ping))).resolves.toHaveLength(30);
    await ping();
    // The caller disconnects in the same event loop turn, before it can respond.
    const unanswered = ping();
    session.destroy();
    await expect(unanswered).rejects.toMatchObject({ errorName: 'NETWORK_EXCEPTION' });
    await expect(ping()).rejects.toMatchObject({ errorName: 'NETWORK_EXCEPTION' });
  });

  test('a gRPC server does not report a lost connection as a half-close', async () => {
    await start({});
    const received = deferred<StreamRecorder<v1.Record, v1.Record>>();
    onChat = (serverStream) =>
      received.resolve(new StreamRecorder(serverStream, (message) => serverStream.write(message)));
    session.destroy();
    const socket = connectSocket(server.port, '127.0.0.1');
    session = connect(`http://127.0.0.1:${server.port}`, { createConnection: () => socket }).on('error', () => {});
    const chatCall = call('Chat').on('error', () => {});
    chatCall.write(frame(Buffer.alloc(0)));
    await once(chatCall, 'data');
    const recorder = await received.promise;
    socket.end();
    expect((await recorder.closed)?.errorName).toBe('NETWORK_EXCEPTION');
    expect(recorder.events).toEqual(['message', 'close']);
  });

  test('a gRPC server lets a sender get only one flow control window ahead of a paused reader', async () => {
    await start({ streamWindowBytes: 256 * KiB, connectionWindowBytes: 2 * MiB });
    onChat = (stream) => {
      stream.handle({ onMessage() {}, onClose() {} });
      stream.pause();
    };
    const stream = call('Chat');
    stream.on('error', () => {});
    const message = frame(v1.Record.encode(v1.Record.create({ value: Buffer.alloc(64 * KiB) })).finish());
    const before = session.socket.bytesWritten;
    for (let i = 0; i < 64; i += 1) stream.write(message);
    let through = 0;
    for (let quietTurns = 0; quietTurns < 50; quietTurns += 1) {
      await new Promise((resolve) => setImmediate(resolve));
      const now = session.socket.bytesWritten - before;
      if (now !== through) quietTurns = 0;
      through = now;
    }
    expect(through).toBeGreaterThanOrEqual(256 * KiB - message.length);
    expect(through).toBeLessThan(512 * KiB);
    stream.close();
  });

  test('a gRPC server yields to the event loop between slow messages, and still delivers all of them in order', async () => {
    await start({});
    const received: string[] = [];
    const turns = new Set<number>();
    const endSignal = deferred<void>();
    let turn = 0;
    const count = (): void => {
      turn += 1;
      if (!stream.destroyed) setImmediate(count);
    };
    onChat = (stream) =>
      stream.handle({
        onMessage: ({ value }) => {
          received.push(String(value));
          turns.add(turn);
          for (const startedAt = performance.now(); performance.now() - startedAt < 2; );
        },
        onEnd: () => endSignal.resolve(),
        onClose() {},
      });
    const stream = call('Chat');
    stream.on('error', () => {});
    setImmediate(count);
    const sent = Array.from({ length: 40 }, (_, i) => `${i}`);
    const messages = sent.map((value) => v1.Record.encode(v1.Record.create({ value: Buffer.from(value) })).finish());
    stream.end(Buffer.concat(messages.map(frame)));
    await endSignal.promise;
    stream.close();
    expect(received).toEqual(sent);
    // There are 80 ms of work. Each turn has a budget of 5 ms, which it exceeds by at most one message.
    expect(turns.size).toBeGreaterThanOrEqual(10);
  });

  test('a gRPC server rejects oversized headers without affecting other calls', async () => {
    await start({ maxHeaderBytes: 4 * KiB });
    const large = call('Unary', { 'x-large': 'x'.repeat(8 * KiB) });
    const failed = deferred<void>();
    large.on('error', () => {});
    large.on('close', () => failed.resolve());
    await failed.promise;
    expect(large.rstCode).not.toBe(0);
    await expectStillServing();
  });

  test.each([
    ['a call that does not exist', { ':path': '/nowhere/To%20go' }],
    ['a malformed deadline', { 'grpc-timeout': 'soon' }],
    ['an extremely long deadline', { 'grpc-timeout': '99999999H' }],
    ['an unknown encoding', { 'grpc-encoding': 'brotli' }],
    ['a content type of another protocol', { 'content-type': 'text/html' }],
    ['binary headers that are not base64', { 'x-data-bin': '%%%' }],
  ])('a gRPC server keeps serving after %s', async (_what, headers) => {
    await start({});
    const malformed = call('Unary', headers);
    const closed = once(malformed, 'close');
    malformed.on('error', () => {});
    malformed.resume();
    malformed.end(frame(Buffer.alloc(0)));
    await closed;
    await expectStillServing();
  });

  test.each([
    ['garbage', Buffer.from('this is not a message at all')],
    ['prefixed with a length of 4 GiB', Buffer.from([0, 255, 255, 255, 255, 1])],
    ['a truncated message', frame(Buffer.alloc(100)).subarray(0, 50)],
    ['a compressed message without an encoding', Buffer.concat([Buffer.from([1, 0, 0, 0, 1]), Buffer.from([9])])],
    ['two messages to a unary call', Buffer.concat([frame(Buffer.alloc(0)), frame(Buffer.alloc(0))])],
    ['empty', Buffer.alloc(0)],
  ])('a gRPC server keeps serving after a request body that is %s', async (_what, body) => {
    await start({});
    const malformed = call('Unary');
    const closed = once(malformed, 'close');
    malformed.on('error', () => {});
    malformed.resume();
    malformed.end(body);
    await closed;
    await expectStillServing();
  });

  test.each([
    ['an undecodable message', Buffer.from([0xff, 0xff, 0xff])],
    ['an unterminated varint', Buffer.concat([Buffer.from([0x20]), Buffer.alloc(12, 0xff)])],
    // Record.timestamp_ms = 2^53
    ['an integer beyond 2^53', Buffer.from([0x20, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10])],
  ])('a gRPC server responds with INVALID_ARGUMENT and INVALID_REQUEST to %s', async (_what, message) => {
    await start({});
    onChat = (stream) => stream.handle({ onMessage() {}, onClose() {} });
    for (const method of ['Unary', 'List', 'Chat']) {
      const malformed = call(method);
      const trailers = trailersOf(malformed);
      malformed.resume();
      malformed.end(frame(message));
      const { status, code } = await trailers;
      expect([method, status, code]).toEqual([method, '3', 'INVALID_REQUEST']);
    }
  });

  test('a gRPC server reports the error in grpc-status-details-bin and barnabas-error-code', async () => {
    await start({});
    const malformed = call('Unary');
    const trailers = trailersOf(malformed);
    malformed.resume();
    malformed.end(frame(Buffer.from([0xff])));
    const { details } = await trailers;
    const bytes = Buffer.from(details ?? '', 'base64');
    // google.rpc.Status: code 3 first, then the text, then an Any of barnabas.v1.Error.
    expect(bytes.subarray(0, 2)).toEqual(Buffer.from([8, 3]));
    expect(bytes.includes('type.googleapis.com/barnabas.v1.Error')).toBe(true);
  });

  test('a gRPC server keeps serving after an error on one session or stream', async () => {
    await start({});
    const malformed = call('Chat');
    malformed.on('error', () => {});
    malformed.write(frame(Buffer.alloc(10)));
    session.destroy(new Error('gone'));
    session = connect(`http://127.0.0.1:${server.port}`);
    session.on('error', () => {});
    await expectStillServing();
  });

  async function trailersOf(stream: ReturnType<typeof call>) {
    const headers = await new Promise<IncomingHttpHeaders>((resolve) => {
      stream.on('response', (head) => {
        if (head['grpc-status'] !== undefined) resolve(head);
      });
      stream.on('trailers', resolve);
    });
    return {
      status: headers['grpc-status'],
      code: headers['barnabas-error-code'],
      details: headers['grpc-status-details-bin'] as string | undefined,
    };
  }

  async function expectStillServing(): Promise<void> {
    const stream = call('Unary');
    const trailers = trailersOf(stream);
    stream.resume();
    stream.end(frame(v1.Record.encode(v1.Record.create({})).finish()));
    expect((await trailers).status).toBe('0');
  }
});
