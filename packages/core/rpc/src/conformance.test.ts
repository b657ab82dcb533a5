/** The guarantees of the gRPC and in-process transports, checked with the same tests. */
import { deferred, InvariantError, silentLogger } from '@barnabas/common';
import type { LogFacts } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { StreamRecorder, overGrpc, overLocal, record, settled, text } from './test-kit/index.js';
import type { Connect, TestConnection, ServerOptions, TestHandlers } from './test-kit/index.js';
import { copyContext } from './call-context.js';
import type { Caller } from './caller.js';
import type { ConnectorOptions } from './channel-connector.js';
import { LOCAL_PEER } from './types.js';
import type { CallContext, MessageStream } from './types.js';

type RecordStream = MessageStream<v1.Record, v1.Record>;

async function failure(promise: Promise<unknown>): Promise<BarnabasError> {
  const error: unknown = await promise.then(
    () => undefined,
    (rejection: unknown) => rejection,
  );
  expect(error).toBeInstanceOf(BarnabasError);
  return error as BarnabasError;
}

describe.each<[string, Connect]>([
  ['over gRPC', overGrpc],
  ['within a process', overLocal],
])('calls %s', (name, connectOver) => {
  let connection: TestConnection | undefined;
  const connect = async (serverOptions: ServerOptions, options?: ConnectorOptions): Promise<TestConnection> => {
    connection = await connectOver(serverOptions, options);
    return connection;
  };

  afterEach(async () => {
    await connection?.close();
    connection = undefined;
  });

  describe('a unary call', () => {
    test('a unary call delivers the request, the response and the call context', async () => {
      const contexts: CallContext[] = [];
      const { client } = await connect(
        {
          handlers: {
            unary: async (request, context) => {
              contexts.push(context);
              return record(`${text(request)}!`);
            },
          },
        },
        { clientId: 'me', interceptors: [{ headers: (method) => ({ 'x-trace': `of ${method}` }) }] },
      );
      const response = await client.unary(record('hello'), { headers: { 'x-more': '1' }, timeoutMs: 5_000 });
      expect(text(response)).toBe('hello!');
      const [context] = contexts;
      expect(context?.method).toBe('barnabas.test.TestService/Unary');
      expect(context?.clientId).toBe('me');
      expect(context?.headers.get('x-trace')).toBe('of barnabas.test.TestService/Unary');
      expect(context?.headers.get('x-more')).toBe('1');
      expect(context?.timeoutMs).toBeGreaterThan(0);
      expect(context?.timeoutMs).toBeLessThanOrEqual(5_000);
      expect(context?.peer).not.toBe('');
      expect(context?.signal.aborted).toBe(false);
    });

    test('calls with the same connection and client ID share one caller object', async () => {
      const callers: Caller[] = [];
      const handlers: Partial<TestHandlers> = {
        unary: async (request, { caller }) => {
          callers.push(caller);
          return request;
        },
        list: (_request, stream, { caller }) => {
          callers.push(caller);
          stream.handle({ onMessage() {}, onClose() {} });
          stream.end();
        },
      };
      const { client } = await connect({ handlers }, { clientId: 'me' });
      await client.unary(record('1'));
      await new StreamRecorder(client.list(record('2'))).closed;
      await client.unary(record('3'), { headers: { 'barnabas-client-id': 'other' } });

      const address = name === 'over gRPC' ? '127.0.0.1' : LOCAL_PEER;
      const expected = { principal: 'User:ANONYMOUS', listener: '', address, gateway: undefined };
      expect(callers[0]).toEqual({ ...expected, clientId: 'me' });
      expect(callers[1]).toBe(callers[0]);
      expect(callers[2]).toEqual({ ...expected, clientId: 'other' });
    });

    test('a call fails with the name and message of the error that the handler threw', async () => {
      const { client } = await connect({
        handlers: {
          unary: async () => {
            throw new BarnabasError('NOT_CONTROLLER', 'ask node 3 – “there” 100%');
          },
        },
      });
      const error = await failure(client.unary(record('')));
      expect(error.errorName).toBe('NOT_CONTROLLER');
      expect(error.message).toBe('ask node 3 – “there” 100%');
      expect(error.retriable).toBe(true);
    });

    test('a server converts an unexpected exception to UNKNOWN_SERVER_ERROR, and logs it with a remedy', async () => {
      const lines: LogFacts[] = [];
      const { client } = await connect({
        handlers: {
          unary: async () => {
            throw new TypeError('x is not a function');
          },
        },
        logger: { ...silentLogger, error: (_message, facts) => lines.push(facts) },
      });
      expect((await failure(client.unary(record('')))).errorName).toBe('UNKNOWN_SERVER_ERROR');
      expect(lines).toHaveLength(1);
      expect(lines[0]).toMatchObject({ method: 'barnabas.test.TestService/Unary', action: expect.any(String) });
    });

    test('a server reports a violated invariant to the server’s onFault callback without revealing it to the caller', async () => {
      const faults: [string, string][] = [];
      const { client } = await connect({
        handlers: {
          unary: async () => {
            throw new InvariantError('secret inner state');
          },
        },
        onFault: (fault, method) => faults.push([fault.message, method]),
      });
      const error = await failure(client.unary(record('')));
      expect(error.errorName).toBe('UNKNOWN_SERVER_ERROR');
      expect(error.message).not.toContain('secret');
      expect(faults).toEqual([['secret inner state', 'barnabas.test.TestService/Unary']]);
    });

    test('a call fails with REQUEST_TIMED_OUT at its deadline, and aborts the handler’s signal', async () => {
      const aborted = deferred<BarnabasError>();
      let wasCalled = false;
      const { client } = await connect({
        handlers: {
          unary: (_request, context) =>
            new Promise(() => {
              wasCalled = true;
              context.signal.addEventListener('abort', () => aborted.resolve(context.signal.reason as BarnabasError));
            }),
        },
      });
      // On a busy machine, the first calls may time out before they reach the handler.
      for (let timeoutMs = 60; !wasCalled; timeoutMs *= 2) {
        const error = await failure(client.unary(record(''), { timeoutMs }));
        expect(error.errorName).toBe('REQUEST_TIMED_OUT');
      }
      await aborted.promise;
    });

    test('a call fails when the caller aborts it, and aborts the handler’s signal', async () => {
      const started = deferred<void>();
      const aborted = deferred<void>();
      const { client } = await connect({
        handlers: {
          unary: (_request, context) =>
            new Promise(() => {
              context.signal.addEventListener('abort', () => aborted.resolve());
              started.resolve();
            }),
        },
      });
      const controller = new AbortController();
      const call = failure(client.unary(record(''), { signal: controller.signal }));
      await started.promise;
      controller.abort();
      const error = await call;
      expect(error.errorName).toBe('NETWORK_EXCEPTION');
      expect(error.facts?.cancelled).toBe(true);
      await aborted.promise;
    });

    test('a call is not sent if its signal is already aborted', async () => {
      const { client } = await connect({ handlers: {} });
      const error = await failure(client.unary(record(''), { signal: AbortSignal.abort() }));
      expect(error.facts?.cancelled).toBe(true);
    });

    test('a call fails with NETWORK_EXCEPTION when the server crashes', async () => {
      const started = deferred<void>();
      const { client, kill } = await connect({
        handlers: {
          unary: () => {
            started.resolve();
            return new Promise(() => {});
          },
        },
      });
      const call = failure(client.unary(record('')));
      await started.promise;
      await kill();
      expect((await call).errorName).toBe('NETWORK_EXCEPTION');
    });

    test('a server rejects an oversized request or response with MESSAGE_TOO_LARGE', async () => {
      const { client } = await connect(
        {
          handlers: { unary: async (request) => (request.key ? record(Buffer.alloc(5_000)) : request) },
          limits: { maxMessageBytes: 4_000 },
        },
        {},
      );
      const small = await client.unary(record(Buffer.alloc(3_000)));
      expect(small.value).toHaveLength(3_000);
      expect((await failure(client.unary(record(Buffer.alloc(5_000))))).errorName).toBe('MESSAGE_TOO_LARGE');
      const largeResponseRequest = { ...record(''), key: Buffer.from('k') };
      expect((await failure(client.unary(largeResponseRequest))).errorName).toBe('MESSAGE_TOO_LARGE');
    });

    test('an interceptor can reject a call before it reaches the handler', async () => {
      const { client } = await connect({
        handlers: {},
        interceptors: [
          {
            admit: async () => {
              throw new BarnabasError('SASL_AUTHENTICATION_FAILED', 'who are you?');
            },
          },
        ],
      });
      expect((await failure(client.unary(record('')))).errorName).toBe('SASL_AUTHENTICATION_FAILED');
    });

    test('a server runs interceptors in order, each with the context returned by the previous one', async () => {
      const peers: string[] = [];
      const add = (mark: string) => ({
        admit: async (context: CallContext) => copyContext(context, { peer: `${context.peer}${mark}` }),
      });
      const { client } = await connect(
        {
          handlers: {
            unary: async (request, context) => {
              peers.push(context.peer, context.clientId);
              return request;
            },
          },
          interceptors: [add('1'), add('2')],
        },
        { clientId: 'c' },
      );
      await client.unary(record(''));
      expect(peers[0]).toMatch(/12$/);
      expect(peers[1]).toBe('c');
    });

    test('a call to an unknown service fails with UNSUPPORTED_VERSION', async () => {
      const { connector, address } = await connect({ handlers: {} });
      const definition = {
        name: 'Other',
        fullName: 'barnabas.test.Other',
        methods: { unary: (await import('./test-kit/index.js')).TestDefinition.methods.unary },
      } as const;
      const error = await failure(connector.channel(address).client(definition).unary(record('')));
      expect(error.errorName).toBe('UNSUPPORTED_VERSION');
    });

    test('a call on a closed channel fails', async () => {
      const { client, connector } = await connect({ handlers: {} });
      connector.close();
      expect((await failure(client.unary(record('')))).errorName).toBe('NETWORK_EXCEPTION');
      const recorder = new StreamRecorder(client.chat());
      expect((await recorder.closed)?.errorName).toBe('NETWORK_EXCEPTION');
    });
  });

  describe('server streams', () => {
    test('a server stream delivers all messages in order, and then closes without an error', async () => {
      const { client } = await connect({
        handlers: {
          list: (request, stream) => {
            stream.handle({ onMessage() {}, onClose() {} });
            for (let i = 0; i < 100; i += 1) stream.write(record(`${text(request)}${i}`));
            stream.end();
          },
        },
      });
      const recorder = new StreamRecorder(client.list(record('m')));
      expect(await recorder.closed).toBeUndefined();
      expect(recorder.messages.map(text)).toEqual(Array.from({ length: 100 }, (_, i) => `m${i}`));
      expect(recorder.events.slice(-2)).toEqual(['end', 'close']);
    });

    test('a server stream closes with the error that the handler passed to end()', async () => {
      const { client } = await connect({
        handlers: {
          list: (_request, stream) => {
            stream.handle({ onMessage() {}, onClose() {} });
            stream.end(new BarnabasError('OFFSET_OUT_OF_RANGE', 'offset 5 is gone'));
          },
        },
      });
      const recorder = new StreamRecorder(client.list(record('')));
      const error = await recorder.closed;
      expect(error?.errorName).toBe('OFFSET_OUT_OF_RANGE');
      expect(error?.message).toBe('offset 5 is gone');
      expect(recorder.events).toEqual(['close']);
    });

    test('a server stream closes with the error that the handler threw', async () => {
      const { client } = await connect({
        handlers: {
          list: () => {
            throw new BarnabasError('INVALID_REQUEST', 'no');
          },
        },
      });
      expect((await new StreamRecorder(client.list(record(''))).closed)?.errorName).toBe('INVALID_REQUEST');
    });

    test('the server is notified when the client cancels a server stream', async () => {
      const server = deferred<StreamRecorder<never, v1.Record>>();
      const { client } = await connect({
        handlers: {
          list: (_request, stream, context) => {
            server.resolve(new StreamRecorder(stream));
            context.signal.addEventListener('abort', () => signalled.resolve());
          },
        },
      });
      const signalled = deferred<void>();
      const recorder = new StreamRecorder(client.list(record('')));
      const serverRecorder = await server.promise;
      recorder.stream.cancel();
      expect((await recorder.closed)?.facts?.cancelled).toBe(true);
      expect((await serverRecorder.closed)?.errorName).toBe('NETWORK_EXCEPTION');
      await signalled.promise;
    });
  });

  describe('bidirectional streams', () => {
    const connectBidi = async (
      onStream: (stream: RecordStream, context: CallContext) => void,
      serverOptions: Omit<ServerOptions, 'handlers'> = {},
      options?: ConnectorOptions,
    ) => connect({ ...serverOptions, handlers: { chat: onStream } }, options);

    test('a bidirectional stream delivers responses, supports a half-close, and closes once on each side', async () => {
      const server = deferred<StreamRecorder<v1.Record, v1.Record>>();
      const { client } = await connectBidi((stream) => {
        const recorder = new StreamRecorder(stream, (message) => stream.write(record(`re: ${text(message)}`)));
        void recorder.until(() => recorder.ended).then(() => stream.end());
        server.resolve(recorder);
      });
      const recorder = new StreamRecorder(client.chat());
      for (const word of ['a', 'b', 'c']) recorder.stream.write(record(word));
      recorder.stream.end();
      expect(await recorder.closed).toBeUndefined();
      expect(recorder.messages.map(text)).toEqual(['re: a', 're: b', 're: c']);
      const serverRecorder = await server.promise;
      expect(await serverRecorder.closed).toBeUndefined();
      expect(serverRecorder.events).toEqual(['message', 'message', 'message', 'end', 'close']);
      await settled();
      expect(recorder.events.filter((event) => event === 'close')).toHaveLength(1);
    });

    test('the server can end a bidirectional stream before the client does', async () => {
      const server = deferred<StreamRecorder<v1.Record, v1.Record>>();
      const { client } = await connectBidi((stream) => {
        server.resolve(new StreamRecorder(stream));
        stream.write(record('bye'));
        stream.end();
      });
      const recorder = new StreamRecorder(client.chat());
      expect(await recorder.closed).toBeUndefined();
      expect(recorder.messages.map(text)).toEqual(['bye']);
      expect(await (await server.promise).closed).toBeUndefined();
      expect(recorder.stream.write(record('too late'))).toBe(true);
    });

    test('a stream fails on both sides when the server cancels it', async () => {
      const server = deferred<StreamRecorder<v1.Record, v1.Record>>();
      const { client } = await connectBidi((stream) =>
        server.resolve(new StreamRecorder(stream, () => stream.cancel())),
      );
      const recorder = new StreamRecorder(client.chat());
      recorder.stream.write(record('x'));
      expect((await recorder.closed)?.errorName).toBe('NETWORK_EXCEPTION');
      expect((await (await server.promise).closed)?.errorName).toBe('NETWORK_EXCEPTION');
    });

    test('a cancellation is not reported as a half-close', async () => {
      const server = deferred<StreamRecorder<v1.Record, v1.Record>>();
      const { client } = await connectBidi((stream) =>
        server.resolve(new StreamRecorder(stream, (message) => stream.write(message))),
      );
      const recorder = new StreamRecorder(client.chat());
      recorder.stream.write(record('x'));
      await recorder.until(() => recorder.messages.length === 1);
      recorder.stream.cancel();
      const serverRecorder = await server.promise;
      expect((await serverRecorder.closed)?.errorName).toBe('NETWORK_EXCEPTION');
      expect(serverRecorder.events).toEqual(['message', 'close']);
    });

    test('a stream fails on both sides when the caller aborts its signal', async () => {
      const server = deferred<StreamRecorder<v1.Record, v1.Record>>();
      const { client } = await connectBidi((stream) => server.resolve(new StreamRecorder(stream)));
      const controller = new AbortController();
      const recorder = new StreamRecorder(client.chat({ signal: controller.signal }));
      const serverRecorder = await server.promise;
      controller.abort();
      expect((await recorder.closed)?.facts?.cancelled).toBe(true);
      expect((await serverRecorder.closed)?.errorName).toBe('NETWORK_EXCEPTION');
    });

    test('a stream ends on both sides at its deadline', async () => {
      const server = deferred<StreamRecorder<v1.Record, v1.Record>>();
      let wasCalled = false;
      const { client } = await connectBidi((stream) => {
        wasCalled = true;
        server.resolve(new StreamRecorder(stream));
      });
      for (let timeoutMs = 60; !wasCalled; timeoutMs *= 2) {
        const recorder = new StreamRecorder(client.chat({ timeoutMs }));
        expect((await recorder.closed)?.errorName).toBe('REQUEST_TIMED_OUT');
      }
      expect(await (await server.promise).closed).toBeInstanceOf(BarnabasError);
    });

    test('a stream closes with NETWORK_EXCEPTION on both sides when the server crashes', async () => {
      const server = deferred<StreamRecorder<v1.Record, v1.Record>>();
      const { client, kill } = await connectBidi((stream) => server.resolve(new StreamRecorder(stream)));
      const recorder = new StreamRecorder(client.chat());
      const serverRecorder = await server.promise;
      await kill();
      expect((await recorder.closed)?.errorName).toBe('NETWORK_EXCEPTION');
      expect((await serverRecorder.closed)?.errorName).toBe('NETWORK_EXCEPTION');
    });

    test('a stream fails and delivers nothing more when the server’s listener throws', async () => {
      const faults: string[] = [];
      const server = deferred<StreamRecorder<v1.Record, v1.Record>>();
      const { client } = await connectBidi(
        (stream) => {
          const recorder: StreamRecorder<v1.Record, v1.Record> = new StreamRecorder(stream, () => {
            throw new InvariantError('broken');
          });
          server.resolve(recorder);
        },
        { onFault: (fault) => faults.push(fault.message) },
      );
      const recorder = new StreamRecorder(client.chat());
      for (const word of ['a', 'b', 'c']) recorder.stream.write(record(word));
      expect((await recorder.closed)?.errorName).toBe('UNKNOWN_SERVER_ERROR');
      const serverRecorder = await server.promise;
      expect((await serverRecorder.closed)?.errorName).toBe('UNKNOWN_SERVER_ERROR');
      expect(serverRecorder.events).toEqual(['message', 'close']);
      expect(faults).toEqual(['broken']);
    });

    test('a stream closes on both sides and reports an internal error when the client’s listener throws', async () => {
      const faults: string[] = [];
      const server = deferred<StreamRecorder<v1.Record, v1.Record>>();
      const { client } = await connectBidi(
        (stream) => server.resolve(new StreamRecorder(stream, (message) => stream.write(message))),
        {},
        { onFault: (fault) => faults.push(fault.message) },
      );
      const recorder: StreamRecorder<v1.Record, v1.Record> = new StreamRecorder(client.chat(), () => {
        throw new InvariantError('client bug');
      });
      recorder.stream.write(record('x'));
      expect((await recorder.closed)?.errorName).toBe('UNKNOWN_SERVER_ERROR');
      expect(await (await server.promise).closed).toBeInstanceOf(BarnabasError);
      expect(faults).toEqual(['client bug']);
    });

    test('a server reports an internal error if the handler attaches no listener to its stream', async () => {
      const faults: string[] = [];
      const { client } = await connectBidi(() => {}, { onFault: (fault) => faults.push(fault.message) });
      expect((await new StreamRecorder(client.chat()).closed)?.errorName).toBe('UNKNOWN_SERVER_ERROR');
      expect(faults).toHaveLength(1);
    });

    test('a stream closes with MESSAGE_TOO_LARGE after an oversized message', async () => {
      const { client } = await connectBidi((stream) => new StreamRecorder(stream), {
        limits: { maxMessageBytes: 4_000 },
      });
      const recorder = new StreamRecorder(client.chat());
      recorder.stream.write(record(Buffer.alloc(5_000)));
      expect((await recorder.closed)?.errorName).toBe('MESSAGE_TOO_LARGE');
    });

    test('a stream holds messages until a slow interceptor has admitted the call', async () => {
      const admitted = deferred<void>();
      const { client } = await connectBidi(
        (stream) => {
          const recorder: StreamRecorder<v1.Record, v1.Record> = new StreamRecorder(stream, (message) =>
            stream.write(message),
          );
          void recorder.until(() => recorder.ended).then(() => stream.end());
        },
        {
          interceptors: [
            {
              admit: async (context) => {
                await admitted.promise;
                return context;
              },
            },
          ],
        },
      );
      const recorder = new StreamRecorder(client.chat());
      recorder.stream.write(record('early'));
      recorder.stream.end();
      await settled();
      expect(recorder.events).toEqual([]);
      admitted.resolve();
      expect(await recorder.closed).toBeUndefined();
      expect(recorder.messages.map(text)).toEqual(['early']);
    });

    test('a handler that starts after its call was cancelled is notified only after handle() returns', async () => {
      const admitting = deferred<void>();
      const admitted = deferred<void>();
      const closed = deferred<[string, BarnabasError | undefined]>();
      const { client } = await connectBidi(
        (stream) => {
          let state = 'inside handle';
          stream.handle({ onMessage() {}, onClose: (error) => closed.resolve([state, error]) });
          state = 'after handle';
        },
        {
          interceptors: [
            {
              admit: async (context) => {
                const aborted = new Promise((resolve) => context.signal.addEventListener('abort', resolve));
                admitting.resolve();
                await aborted;
                admitted.resolve();
                return context;
              },
            },
          ],
        },
      );
      const recorder = new StreamRecorder(client.chat());
      await admitting.promise;
      recorder.stream.cancel();
      await admitted.promise;
      const [state, error] = await closed.promise;
      expect(state).toBe('after handle');
      expect(error?.errorName).toBe('NETWORK_EXCEPTION');
    });

    test('a stream applies backpressure while the reader is paused, and delivers everything on resume', async () => {
      const server = deferred<StreamRecorder<v1.Record, v1.Record>>();
      const limits = {
        writeHighWaterBytes: 64 * 1024,
        maxBufferedBytes: 8 * 1024 * 1024,
        streamWindowBytes: 64 * 1024,
      };
      const { client } = await connectBidi(
        (stream) => {
          const recorder: StreamRecorder<v1.Record, v1.Record> = new StreamRecorder(stream);
          stream.pause();
          server.resolve(recorder);
        },
        { limits },
        { limits: { writeHighWaterBytes: limits.writeHighWaterBytes } },
      );
      const recorder = new StreamRecorder(client.chat());
      const { stream } = recorder;
      const chunk = Buffer.alloc(32 * 1024);
      const serverRecorder = await server.promise;

      // Write until write() returns false and nothing drains any more, so that windows and buffers are full.
      let sent = 0;
      let drains = -1;
      while (drains !== recorder.drains) {
        drains = recorder.drains;
        for (let accepted = true; accepted; sent += 1)
          accepted = stream.write(record(Buffer.concat([chunk, Buffer.from([sent % 256])])));
        await settled();
      }
      expect(stream.bufferedBytes).toBeLessThanOrEqual(limits.writeHighWaterBytes + 40 * 1024);
      expect(stream.bufferedBytes).toBeGreaterThan(0);
      // The bound: grpc-js's send buffer, one window, one high-water mark, and one message at each stage.
      expect(sent * chunk.length).toBeLessThanOrEqual(1024 * 1024 + 2 * 64 * 1024 + 6 * chunk.length);
      const before = serverRecorder.messages.length;
      await settled();
      expect(serverRecorder.messages.length).toBe(before);

      serverRecorder.stream.resume();
      await serverRecorder.until(() => serverRecorder.messages.length === sent);
      await recorder.until(() => recorder.drains > drains);
      expect(serverRecorder.messages.map((message) => message.value?.at(-1))).toEqual(
        Array.from({ length: sent }, (_, i) => i % 256),
      );
      expect(stream.bufferedBytes).toBe(0);
    });

    test('a stream to a peer that never reads closes with THROTTLING_QUOTA_EXCEEDED instead of buffering', async () => {
      const server = deferred<StreamRecorder<v1.Record, v1.Record>>();
      const limits = { writeHighWaterBytes: 64 * 1024, maxBufferedBytes: 1024 * 1024 };
      const { client } = await connectBidi((stream) => server.resolve(new StreamRecorder(stream)), { limits });
      const stream = client.chat();
      stream.pause();
      const recorder = new StreamRecorder(stream);
      const serverRecorder = await server.promise;
      let maxBuffered = 0;
      // A handler that ignores what write() returns.
      for (let i = 0; i < 1_000 && !serverRecorder.events.includes('close'); i += 1) {
        serverRecorder.stream.write(record(Buffer.alloc(64 * 1024)));
        maxBuffered = Math.max(maxBuffered, serverRecorder.stream.bufferedBytes);
        if (i % 10 === 0) await settled();
      }
      const error = await serverRecorder.closed;
      expect(error?.errorName).toBe('THROTTLING_QUOTA_EXCEEDED');
      expect(maxBuffered).toBeLessThanOrEqual(limits.maxBufferedBytes + 70 * 1024);
      expect((await recorder.closed)?.errorName).toBe('THROTTLING_QUOTA_EXCEEDED');
    });

    test('a stream stops delivering as soon as its listener pauses, and resumes with the next message', async () => {
      const server = deferred<StreamRecorder<v1.Record, v1.Record>>();
      const { client } = await connectBidi((stream) =>
        server.resolve(new StreamRecorder(stream, () => stream.pause())),
      );
      const recorder = new StreamRecorder(client.chat());
      for (let i = 0; i < 10; i += 1) recorder.stream.write(record(`${i}`));
      recorder.stream.end();
      const serverRecorder = await server.promise;
      for (let i = 1; i <= 10; i += 1) {
        await serverRecorder.until(() => serverRecorder.messages.length === i);
        await settled();
        expect(serverRecorder.messages.map(text)).toEqual(Array.from({ length: i }, (_, index) => `${index}`));
        expect(serverRecorder.ended).toBe(false);
        serverRecorder.stream.resume();
      }
      await serverRecorder.until(() => serverRecorder.ended);
      serverRecorder.stream.end();
      expect(await recorder.closed).toBeUndefined();
    });

    test('a cancelled stream delivers nothing, not even messages buffered while it was paused', async () => {
      const { client } = await connectBidi((stream) => {
        void new StreamRecorder(stream);
        for (let i = 0; i < 50; i += 1) stream.write(record(`${i}`));
      });
      const recorder = new StreamRecorder(client.chat());
      recorder.stream.pause();
      for (let i = 0; i < 10; i += 1) await settled();
      recorder.stream.resume();
      recorder.stream.cancel();
      expect((await recorder.closed)?.facts?.cancelled).toBe(true);
      expect(recorder.events).toEqual(['close']);
    });

    test('in-flight messages are not delivered to the side that has cancelled the stream', async () => {
      const server = deferred<StreamRecorder<v1.Record, v1.Record>>();
      const { client } = await connectBidi((stream) =>
        server.resolve(
          new StreamRecorder(stream, () => {
            for (let i = 0; i < 50; i += 1) stream.write(record(`${i}`));
          }),
        ),
      );
      const recorder: StreamRecorder<v1.Record, v1.Record> = new StreamRecorder(client.chat(), () =>
        recorder.stream.cancel(),
      );
      recorder.stream.write(record('go'));
      await recorder.closed;
      await (await server.promise).closed;
      await settled();
      expect(recorder.events).toEqual(['message', 'close']);
    });
  });
});
