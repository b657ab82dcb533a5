/** Heartbeats: their timing in virtual time, and the wire as a plain HTTP/2 client sees it. */
import { once } from 'node:events';
import { connect, createServer } from 'node:http2';
import type { ClientHttp2Session, IncomingHttpHeaders } from 'node:http2';
import { VirtualTime } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import { createConnector } from '../channel-connector.js';
import { rejectAll, service } from '../role.js';
import { StreamRecorder } from '../test-kit/index.js';
import type { RunningServer, ServiceDefinition } from '../types.js';
import {
  hasHeartbeats,
  HEARTBEAT_BYTES,
  HEARTBEAT_HEADER,
  HeartbeatTimer,
  isHeartbeat,
  planHeartbeats,
} from './heartbeats.js';
import { serve } from './server.js';

test('every stream of the public API has heartbeats, with the same encoding in both directions', () => {
  const services = Object.values(v1).filter(
    (item) => typeof item === 'object' && 'methods' in item,
  ) as ServiceDefinition[];
  const streams = services.flatMap(({ fullName, methods }) =>
    Object.values(methods).flatMap((method) => (method.responseStream ? [{ fullName, ...method }] : [])),
  );
  expect(streams.length).toBeGreaterThan(7);
  const lacking = streams.filter(
    ({ fullName, name, requestStream, requestType, responseType }) =>
      !hasHeartbeats(`${fullName}/${name}`) ||
      !isHeartbeat(responseType.decode(HEARTBEAT_BYTES)) ||
      (requestStream && !isHeartbeat(requestType.decode(HEARTBEAT_BYTES))),
  );
  expect(lacking.map(({ name }) => name)).toEqual([]);
});

describe('a client that does not support heartbeats', () => {
  const sourceOf = (method: string) => planHeartbeats(`barnabas.v1.${method}`, undefined)?.source;

  test('a client without heartbeat support is sent no heartbeat that it could mistake for a write result', () => {
    expect(sourceOf('LogService/ProduceStream')?.next()).toBeUndefined();
    expect(sourceOf('TransactionService/TransactStream')?.next()).toBeUndefined();
  });

  test('on Fetch, a client without heartbeat support gets the subscription’s last offsets as a heartbeat', () => {
    const source = sourceOf('LogService/Fetch');
    const state = v1.FetchResponse.create({ subscriptionId: 7, nextOffset: 12, highWatermark: 12 });
    const more = { responses: [{ ...state, subscriptionId: 8, batches: Buffer.from('bundled') }] };
    source?.observe?.({ ...state, batches: Buffer.from('batches'), more });
    expect(v1.FetchResponse.decode(source?.next() ?? Buffer.alloc(0))).toEqual({ ...state, heartbeat: true });
    source?.observe?.({ ...state, ended: true, more: { responses: [{ ...state, subscriptionId: 8, ended: true }] } });
    expect(source?.next()).toBeUndefined();
  });

  test('on WatchMetadata, a client without heartbeat support gets an empty update as a heartbeat', () => {
    const source = sourceOf('MetadataService/WatchMetadata');
    const unchanged = v1.WatchMetadataResponse.create({ clusterId: 'c', controllerId: 3, metadataOffset: 9 });
    source?.observe?.({ ...unchanged, full: true, removedTopics: ['t'] });
    expect(v1.WatchMetadataResponse.decode(source?.next() ?? Buffer.alloc(0))).toEqual({
      ...unchanged,
      heartbeat: true,
    });
  });
});

describe('the heartbeat timer', () => {
  function start() {
    const time = new VirtualTime();
    const seen = { idle: 0, silent: 0, isListening: true };
    const timer = new HeartbeatTimer(time, 1_000, {
      onIdle: () => (seen.idle += 1),
      isListening: () => seen.isListening,
      onSilent: () => (seen.silent += 1),
    });
    return { time, seen, timer };
  }

  test('the heartbeat timer sends one heartbeat per interval, and none while other messages are sent', () => {
    const { time, seen, timer } = start();
    time.advance(3_000);
    expect(seen.idle).toBe(3);
    for (let step = 0; step < 10; step++) {
      timer.sent();
      time.advance(400);
    }
    expect(seen.idle).toBe(3);
    timer.stop();
    expect(time.nextDeadline()).toBeUndefined();
  });

  test('the heartbeat timer times out a silent peer only if the peer is monitored and the local side is reading', () => {
    const { time, seen, timer } = start();
    time.advance(60_000);
    expect(timer.isOverdue).toBe(false);
    timer.received();
    timer.watch(3_000);
    seen.isListening = false;
    time.advance(60_000);
    seen.isListening = true;
    time.advance(3_000);
    expect([seen.silent, timer.isOverdue]).toEqual([0, true]);
    time.advance(500);
    expect([seen.silent, time.nextDeadline()]).toEqual([1, undefined]);
  });
});

describe('on the wire', () => {
  const FRAME = Buffer.concat([Buffer.from([0, 0, 0, 0, 3]), HEARTBEAT_BYTES]);
  let server: RunningServer;
  let session: ClientHttp2Session;
  let received: v1.FetchRequest[];

  beforeEach(async () => {
    received = [];
    const handlers = rejectAll(v1.LogServiceDefinition);
    server = await serve({
      listen: { host: '127.0.0.1', port: 0 },
      services: [
        service(v1.LogServiceDefinition, {
          ...handlers,
          fetch: (stream) =>
            stream.handle({ onMessage: (one) => received.push(one), onEnd: () => stream.end(), onClose() {} }),
        }),
      ],
    });
    session = connect(`http://127.0.0.1:${server.port}`);
  });

  afterEach(async () => {
    session.destroy();
    await server.stop(0);
  });

  async function fetch(headers: Readonly<Record<string, string>>) {
    const call = { ':method': 'POST', ':path': '/barnabas.v1.LogService/Fetch', 'content-type': 'application/grpc' };
    const stream = session.request({ ...call, te: 'trailers', ...headers }).on('error', () => {});
    const [response] = (await once(stream, 'response')) as [IncomingHttpHeaders];
    return { stream, response };
  }

  test('response headers precede any message, and carry the negotiated heartbeat interval', async () => {
    const intervals = [];
    for (const headers of [{}, { [HEARTBEAT_HEADER]: '1' }, { [HEARTBEAT_HEADER]: '0' }]) {
      intervals.push((await fetch(headers)).response[HEARTBEAT_HEADER]);
    }
    expect(intervals).toEqual(['15000', '500', '0']);
    expect((await fetch({ [HEARTBEAT_HEADER]: '3s' })).response).toMatchObject({
      'barnabas-error-code': 'INVALID_REQUEST',
      'barnabas-retriable': 'false',
    });
  });

  test('an idle stream gets heartbeats, and the handler does not see the client’s heartbeats', async () => {
    const { stream } = await fetch({ [HEARTBEAT_HEADER]: '500' });
    stream.write(FRAME);
    expect((await once(stream, 'data'))[0]).toEqual(FRAME);
    stream.end();
    expect((await once(stream, 'trailers'))[0]).toMatchObject({ 'grpc-status': '0' });
    expect(received).toEqual([]);
  });

  test('the client fails a stream whose server agreed to heartbeats but sends none', async () => {
    const frozen = createServer().listen(0, '127.0.0.1');
    const sent: Buffer[] = [];
    frozen.on('stream', (stream) => {
      stream.on('error', () => {}).on('data', (bytes: Buffer) => sent.push(bytes));
      stream.respond({ ':status': 200, 'content-type': 'application/grpc', [HEARTBEAT_HEADER]: '500' });
      stream.write(FRAME);
    });
    await once(frozen, 'listening');
    const connector = createConnector();
    const { port } = frozen.address() as { port: number };
    const recorder = new StreamRecorder(connector.channel(`127.0.0.1:${port}`).client(v1.LogServiceDefinition).fetch());
    expect(await recorder.closed).toMatchObject({ errorName: 'NETWORK_EXCEPTION', facts: { silentMs: 1_500 } });
    expect([recorder.messages, sent[0]]).toEqual([[], FRAME]);
    connector.close();
    await new Promise((resolve) => frozen.close(resolve));
  });

  test('behind a proxy, the client waits one heartbeat interval for response headers, also after a proxy error page', async () => {
    const responses = [
      { ':status': 200, 'content-type': 'application/grpc', [HEARTBEAT_HEADER]: '500' },
      { ':status': 502, 'content-type': 'text/html' },
    ];
    const proxy = createServer().listen(0, '127.0.0.1');
    proxy.on('stream', (stream) => {
      const response = responses.shift();
      stream.on('error', () => {}).resume();
      if (response === undefined) return;
      stream.respond({ ...response, server: 'nginx' }, { waitForTrailers: true });
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '14' })).end();
    });
    await once(proxy, 'listening');
    const connector = createConnector({ limits: { heartbeatIntervalMs: 600 } });
    const { port } = proxy.address() as { port: number };
    const attempt = (headers = {}) =>
      new StreamRecorder(connector.channel(`127.0.0.1:${port}`).client(v1.LogServiceDefinition).fetch({ headers }))
        .closed;
    await attempt();
    await attempt();
    expect(await attempt()).toMatchObject({ errorName: 'NETWORK_EXCEPTION', facts: { silentMs: 600 } });
    // A stream that asks for frequent heartbeats needs no less time to open.
    expect(await attempt({ [HEARTBEAT_HEADER]: '500' })).toMatchObject({ facts: { silentMs: 600 } });
    connector.close();
    await new Promise((resolve) => proxy.close(resolve));
  });
});
