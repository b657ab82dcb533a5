/** The gRPC client against an HTTP/2 server on loopback, for responses that gRPC servers rarely produce. */
import { once } from 'node:events';
import http2 from 'node:http2';
import { connect } from 'node:net';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { present, VirtualTime } from '@barnabas/common';
import { openTarget } from './open-target.js';
import { parseTargetUrl } from './target-url.js';

type Respond = (stream: http2.ServerHttp2Stream) => void;

const status =
  (headers: http2.OutgoingHttpHeaders): Respond =>
  (stream) =>
    stream.respond(headers, { endStream: true });

const message =
  (flag: number, bytes: Buffer): Respond =>
  (stream) => {
    const prefix = Buffer.from([flag, 0, 0, 0, 0]);
    prefix.writeUInt32BE(bytes.length, 1);
    stream.respond({ ':status': 200 }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' })).end(Buffer.concat([prefix, bytes]));
  };

const DROPPED = { outcome: 'ok', message: expect.stringContaining("The target's response") };

test.each<[string, Respond, object]>([
  ['a compressed message', message(1, gzipSync('abc')), { outcome: 'ok', body: Buffer.from('abc') }],
  ['a message that expands too much', message(1, gzipSync(Buffer.alloc(5e6))), DROPPED],
  ['a message that is too large', message(0, Buffer.alloc(5e6)), DROPPED],
  [
    'pushback',
    status({ 'grpc-status': '8', 'grpc-retry-pushback-ms': '70' }),
    { outcome: 'overloaded', retryDelayMs: 70 },
  ],
  ['negative pushback', status({ 'grpc-status': '14', 'grpc-retry-pushback-ms': '-1' }), { outcome: 'final' }],
  [
    'details',
    status({ 'grpc-status': '5', 'grpc-message': 'a%20b', 'grpc-status-details-bin': 'AP8' }),
    { code: 'NOT_FOUND', message: 'a b', trailers: [{ key: 'grpc-status-details-bin', value: Buffer.from([0, 255]) }] },
  ],
  ["a proxy's 503", status({ ':status': 503 }), { outcome: 'unavailable' }],
  ['a redirect', status({ ':status': 307, location: '/' }), { outcome: 'final' }],
  ['no status', status({ ':status': 200 }), { outcome: 'interrupted' }],
  ['a refused stream', (stream) => stream.close(http2.constants.NGHTTP2_REFUSED_STREAM), { outcome: 'refused' }],
  ['a broken connection', (stream) => stream.session?.destroy(), { outcome: 'interrupted' }],
])('%s', async (_name, respond, expected) => {
  const server = http2.createServer().on('stream', (stream) => respond(stream.on('error', () => {}).resume()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const time = new VirtualTime();
  const url = parseTargetUrl(`grpc://target.test:${(server.address() as AddressInfo).port}/a.B/C`);
  const target = openTarget(url, '', {
    guard: { addressesOf: async () => ['127.0.0.1'] },
    dial: (_address, port) => connect(port, '127.0.0.1'),
    tlsContext: () => present<never>(undefined, 'no handshake'),
    timers: time,
    clock: time,
  });
  const response = await target.send({ headers: {}, body: Buffer.from('a'), timeoutMs: 1_000, mayKeep: () => true });
  target.close();
  await once(server.close(), 'close');
  expect(response).toMatchObject(expected);
});
