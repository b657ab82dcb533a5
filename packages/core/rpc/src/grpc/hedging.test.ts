/** Hedging: its timing in virtual time, and calls through a round-robin proxy with one frozen gateway. */
import { once } from 'node:events';
import { createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { deferred, VirtualTime } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import { createConnector } from '../channel-connector.js';
import { StreamRecorder } from '../test-kit/index.js';
import type { Channel, Connector } from '../types.js';
import { HEARTBEAT_HEADER } from './heartbeats.js';
import { Hedging } from './hedging.js';

describe('hedging timing', () => {
  let time: VirtualTime;
  let hedging: Hedging;
  let copies: { atMs: number; signal: AbortSignal | undefined; outcome: Deferred<unknown> }[];

  beforeEach(() => {
    time = new VirtualTime();
    hedging = new Hedging(100, { timers: time, nowMs: () => time.monotonic(), sendHealthCheck: () => {} });
    copies = [];
  });

  const call = (method: string, request: object = {}, given?: AbortSignal): Promise<unknown> =>
    hedging.unary(`barnabas.v1.${method}`, request, given, (signal) => {
      const outcome = deferred<unknown>();
      copies.push({ atMs: time.monotonic(), signal, outcome });
      return outcome.promise;
    });
  const sentAtMs = (): number[] => copies.map(({ atMs }) => atMs);

  test('the client sends hedged requests at growing intervals, and cancels the others on the first response', async () => {
    hedging.activate();
    const response = call('GroupService/CommitOffsets');
    time.advance(750);
    copies[0]?.outcome.resolve('slow but alive');
    expect(await response).toBe('slow but alive');
    time.advance(10_000);
    expect(sentAtMs()).toEqual([0, 100, 300, 700]);
    expect(copies.map(({ signal }) => signal?.aborted)).toEqual([true, true, true, true]);
  });

  test('the client hedges a waiting call only if a gateway was recently found unresponsive', () => {
    void call('TransactionService/EndTransaction');
    time.advance(950);
    expect(sentAtMs()).toEqual([0]);
    hedging.activate();
    time.advance(50);
    expect(sentAtMs()).toEqual([0, 1_000]);
    time.advance(60_000);
    expect(hedging.isActive).toBe(false);
  });

  test('the client hedges a long poll only after its maximum wait time', () => {
    hedging.activate();
    void call('GroupService/ConsumerGroupHeartbeat', { maxWaitMs: 5_000 });
    time.advance(5_100);
    expect(sentAtMs()).toEqual([0, 5_100]);
  });

  test.each([
    ['TransactionService/InitTransactions', {}],
    ['AdminService/CreateTopics', {}],
    ['LogService/Produce', {}],
    ['AuthenticationService/Authenticate', { mechanism: 'GSSAPI' }],
  ])('the client sends no hedged request for %s with the request %j', (method, request) => {
    hedging.activate();
    void call(method, request);
    time.advance(30_000);
    expect(sentAtMs()).toEqual([0]);
  });

  test('the client cancels every hedged request when the caller cancels', () => {
    hedging.activate();
    const caller = new AbortController();
    void call('MetadataService/GetMetadata', {}, caller.signal);
    time.advance(100);
    caller.abort();
    expect(copies.map(({ signal }) => signal?.aborted)).toEqual([true, true]);
  });
});

describe('through a round-robin proxy with a frozen gateway', () => {
  const EMPTY_MESSAGE = Buffer.alloc(5);
  let proxy: ReturnType<typeof createServer>;
  let connector: Connector;
  let channel: Channel;

  const getMetadata = (timeoutMs = 30_000) =>
    channel.client(v1.MetadataServiceDefinition).getMetadata(v1.GetMetadataRequest.create(), { timeoutMs });
  const openStream = () => new StreamRecorder(channel.client(v1.LogServiceDefinition).fetch()).closed;

  /** The first call reaches the healthy gateway, and the second one times out at the frozen one. */
  beforeEach(async () => {
    // The hedging delay grows with the measured latency, which must not depend on the machine.
    jest.spyOn(performance, 'now').mockReturnValue(0);
    let calls = 0;
    proxy = createServer().listen(0, '127.0.0.1');
    proxy.on('stream', (stream) => {
      stream.on('error', () => {}).resume();
      if (calls++ % 2 === 1) return;
      const headers = { ':status': 200, 'content-type': 'application/grpc', [HEARTBEAT_HEADER]: '60000' };
      stream.respond(headers, { waitForTrailers: true });
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' })).end(EMPTY_MESSAGE);
    });
    await once(proxy, 'listening');
    connector = createConnector({ limits: { heartbeatIntervalMs: 60_000, hedgingDelayMs: 200 } });
    channel = connector.channel(`127.0.0.1:${(proxy.address() as AddressInfo).port}`);
    expect(await openStream()).toBeUndefined();
    await expect(getMetadata(500)).rejects.toMatchObject({ errorName: 'REQUEST_TIMED_OUT' });
  });

  afterEach(async () => {
    jest.restoreAllMocks();
    connector.close();
    await new Promise((resolve) => proxy.close(resolve));
  });

  test('every idempotent call succeeds through a proxy with one frozen gateway', async () => {
    for (let count = 0; count < 3; count++) expect(await getMetadata()).toMatchObject({ topics: [] });
  });

  test('a stream routed to a frozen gateway times out early, and a retry succeeds even with other calls in between', async () => {
    const outcomes: unknown[] = [];
    for (let attempt = 0; attempt < 2; attempt++) {
      await getMetadata();
      outcomes.push((await openStream())?.facts ?? 'ok');
    }
    expect(outcomes).toEqual(expect.arrayContaining(['ok', { silentMs: 800 }]));
  });
});
