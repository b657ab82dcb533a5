import { trailersOf } from './raw-calls.js';

it('keeps the trailers that Node.js and a client accept', () => {
  const given = [
    ['a', '1'],
    ['a', '2'],
    ['etag', '1'],
    ['etag', '2'],
    ['connection', 'x'],
    ['grpc-status', '0'],
    ['b', '\n'],
    ['c', 'x'.repeat(8_000)],
    ['D', 'x'],
  ] as const;
  const trailers = trailersOf(given.map(([name, value]) => [name, Buffer.from(value)]));
  expect({ ...trailers.toHttp2Headers() }).toEqual({ a: ['1', '2'], etag: '1, 2' });
});
