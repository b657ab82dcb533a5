import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { Http2Session } from 'node:http2';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Client, Server, credentials } from '@grpc/grpc-js';
import type { ServerTls } from './server.js';
import { createConnector } from '../channel-connector.js';
import { HealthDefinition } from '../health.js';
import { service } from '../role.js';
import { StreamRecorder, record, TestDefinition, text } from '../test-kit/index.js';
import type { TestHandlers } from '../test-kit/index.js';
import type { Connector, RunningServer } from '../types.js';
import { serve } from './server.js';

const handlers: TestHandlers = {
  unary: async (request) => request,
  list: (_request, stream) => stream.handle({ onMessage() {}, onClose() {} }),
  chat: (stream) => stream.handle({ onMessage() {}, onClose() {} }),
};
const services = [service(TestDefinition, handlers)];
const listen = { host: '127.0.0.1', port: 0 };

describe('a server', () => {
  let server: RunningServer | undefined;
  let connector: Connector;

  beforeEach(() => {
    connector = createConnector();
  });
  afterEach(async () => {
    connector.close();
    await server?.stop(0);
    server = undefined;
  });

  test('a server fails with INVALID_CONFIG if its address is already in use', async () => {
    server = await serve({ listen, services });
    const secondServer = serve({ listen: { host: '127.0.0.1', port: server.port }, services });
    await expect(secondServer).rejects.toMatchObject({
      errorName: 'INVALID_CONFIG',
      message: expect.stringContaining('EADDRINUSE'),
    });
  });

  test('a finished unary call does not keep its request in memory', async () => {
    const calls: { context: unknown; bytes: WeakRef<object> }[] = [];
    const unary: TestHandlers['unary'] = async (request, context) => {
      calls.push({ context, bytes: new WeakRef((request.value as Buffer).buffer) });
      return record('done');
    };
    server = await serve({ listen, services: [service(TestDefinition, { ...handlers, unary })] });
    await connector
      .channel(`127.0.0.1:${server.port}`)
      .client(TestDefinition)
      .unary(record(Buffer.alloc(200_000)));
    await nextTurn();
    setFlagsFromString('--expose-gc');
    runInNewContext('gc()');
    expect(calls.map(({ bytes }) => bytes.deref() === undefined)).toEqual([true]);
  });

  test('a gRPC server reports its own health and that of each service through Check and Watch', async () => {
    server = await serve({ listen, services });
    const health = connector.channel(`127.0.0.1:${server.port}`).client(HealthDefinition);
    const name = TestDefinition.fullName;
    expect(await health.check({ service: '' })).toEqual({ status: 2 });
    const watch = new StreamRecorder(health.watch({ service: name }));
    const unknown = new StreamRecorder(health.watch({ service: 'nobody' }));
    await watch.until(() => watch.messages.length === 1);
    server.setServing(name, true);
    server.setServing('', true);
    expect(await health.check({ service: '' })).toEqual({ status: 1 });
    expect(await health.check({ service: name })).toEqual({ status: 1 });
    await expect(health.check({ service: 'nobody' })).rejects.toMatchObject({ errorName: 'RESOURCE_NOT_FOUND' });
    await watch.until(() => watch.messages.length === 2);
    await unknown.until(() => unknown.messages.length === 1);
    expect(unknown.messages).toEqual([{ status: 3 }]);
    const stopped = server.stop(1_000);
    expect(await watch.closed).toBeUndefined();
    await stopped;
    expect(watch.messages.map(({ status }) => status)).toEqual([2, 1, 2]);
  });

  test('a gRPC server lists health statuses in a form that a generated client can read', async () => {
    server = await serve({ listen, services });
    server.setServing('', true);
    const { service: generated } = await import('grpc-health-check');
    const client = new Client(`127.0.0.1:${server.port}`, credentials.createInsecure());
    const method = generated['List'];
    if (method === undefined) throw new Error('the library has lost Health.List');
    const response = await new Promise((resolve, reject) =>
      client.makeUnaryRequest(method.path, method.requestSerialize, method.responseDeserialize, {}, (error, value) =>
        error === null ? resolve(value) : reject(error),
      ),
    );
    client.close();
    expect(response).toEqual({
      statuses: { '': { status: 'SERVING' }, [TestDefinition.fullName]: { status: 'NOT_SERVING' } },
    });
  });

  test('a gRPC server lets a running call finish during graceful shutdown, and rejects later calls', async () => {
    let finish: () => void = () => {};
    const startedAt = new Promise<void>((started) => {
      shutdownHandlers.unary = (request) =>
        new Promise((resolve) => {
          finish = () => resolve(request);
          started();
        });
    });
    server = await serve({ listen, services: [service(TestDefinition, shutdownHandlers)] });
    const client = connector.channel(`127.0.0.1:${server.port}`).client(TestDefinition);
    const call = client.unary(record('last'));
    await startedAt;
    const stopped = server.stop(10_000);
    finish();
    expect(text(await call)).toBe('last');
    await stopped;
    await expect(client.unary(record('after'))).rejects.toMatchObject({ errorName: 'NETWORK_EXCEPTION' });
  });
  const shutdownHandlers = { ...handlers };

  test('a gRPC server does not wait out the grace period for a client that disconnects during shutdown', async () => {
    server = await serve({ listen, services });
    const client = connector.channel(`127.0.0.1:${server.port}`).client(TestDefinition);
    await client.unary(record('x'));
    const { tryShutdown } = Server.prototype;
    const shutdown = jest.spyOn(Server.prototype, 'tryShutdown').mockImplementation(function (this: Server, done) {
      const { http2Servers } = this as unknown as { http2Servers: Map<object, { sessions: Set<Http2Session> }> };
      const sessions = [...http2Servers.values()].flatMap((item) => [...item.sessions]);
      expect(sessions).toHaveLength(1);
      for (const session of sessions) session.destroy();
      tryShutdown.call(this, done);
    });
    await server.stop(60_000);
    shutdown.mockRestore();
    server = undefined;
  });

  test('a server stops even if grpc-js never completes its graceful shutdown', async () => {
    server = await serve({ listen, services });
    const shutdown = jest.spyOn(Server.prototype, 'tryShutdown').mockImplementation(() => {});
    await server.stop(0);
    expect(shutdown).toHaveBeenCalledTimes(1);
    shutdown.mockRestore();
    server = undefined;
  });

  test('a gRPC server closes connections beyond maxConnections', async () => {
    server = await serve({ listen, services, limits: { maxConnections: 1 } });
    const address = `127.0.0.1:${server.port}`;
    await connector.channel(address).client(TestDefinition).unary(record('first'));
    const second = createConnector();
    await expect(
      second.channel(address).client(TestDefinition).unary(record('x'), { timeoutMs: 3_000 }),
    ).rejects.toMatchObject({
      retriable: true,
    });
    second.close();
  });
});

describe('TLS', () => {
  const folder = mkdtempSync(join(tmpdir(), 'barnabas-tls-'));
  const openssl = (...args: string[]) => execFileSync('openssl', args, { cwd: folder, stdio: 'ignore' });
  let tls: ServerTls;
  let ca: Buffer;

  beforeAll(() => {
    const ec = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-days', '2'];
    openssl(
      'req',
      '-x509',
      ...ec,
      '-keyout',
      'key.pem',
      '-out',
      'cert.pem',
      '-subj',
      '/CN=localhost',
      '-addext',
      'subjectAltName=DNS:localhost',
    );
    ca = readFileSync(join(folder, 'cert.pem'));
    tls = { cert: ca, key: readFileSync(join(folder, 'key.pem')), ca };
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  test('a TLS server serves only clients that trust its certificate', async () => {
    const server = await serve({ listen, services, tls });
    const address = `127.0.0.1:${server.port}`;
    const trusting = createConnector({ tls: { ca, serverName: 'localhost' } });
    expect(text(await trusting.channel(address).client(TestDefinition).unary(record('hi')))).toBe('hi');
    const untrusting = createConnector({ tls: { serverName: 'localhost' } });
    await expect(untrusting.channel(address).client(TestDefinition).unary(record('hi'))).rejects.toMatchObject({
      errorName: 'NETWORK_EXCEPTION',
    });
    const plainConnector = createConnector();
    await expect(plainConnector.channel(address).client(TestDefinition).unary(record('hi'))).rejects.toMatchObject({
      errorName: 'NETWORK_EXCEPTION',
    });
    for (const connector of [trusting, untrusting, plainConnector]) connector.close();
    await server.stop(0);
  });

  test('a gRPC server rejects a client without a certificate if requireClientCertificate is set', async () => {
    const server = await serve({ listen, services, tls: { ...tls, requireClientCertificate: true } });
    const address = `127.0.0.1:${server.port}`;
    const known = createConnector({ tls: { ca, cert: tls.cert, key: tls.key, serverName: 'localhost' } });
    expect(text(await known.channel(address).client(TestDefinition).unary(record('hi')))).toBe('hi');
    const anonymous = createConnector({ tls: { ca, serverName: 'localhost' } });
    await expect(anonymous.channel(address).client(TestDefinition).unary(record('hi'))).rejects.toMatchObject({
      errorName: 'NETWORK_EXCEPTION',
    });
    known.close();
    anonymous.close();
    await server.stop(0);
  });
});
