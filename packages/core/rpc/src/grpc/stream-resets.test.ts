import { deferred } from '@barnabas/common';
import { once } from 'node:events';
import { createServer } from 'node:http2';
import type { ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { createConnector } from '../channel-connector.js';
import { record, TestDefinition } from '../test-kit/index.js';

test.each([1, 40])('a paused client with blocked writes gets the last %d messages and the status', async (count) => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const connector = createConnector();
  const { port } = server.address() as AddressInfo;
  const stream = connector.channel(`127.0.0.1:${port}`).client(TestDefinition).chat();
  const closed = deferred<unknown>();
  const onMessage = jest.fn();
  stream.handle({ onMessage, onClose: closed.resolve });
  const [peer] = (await once(server, 'stream')) as [ServerHttp2Stream];
  const { session } = peer;
  const ping = () => new Promise((resolve) => session?.ping(resolve));
  // A single ping can overtake earlier frames.
  const flush = () => ping().then(ping);
  peer.pause().respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
  await flush();

  for (let left = 4; left > 0; left--) stream.write(record(Buffer.alloc(100_000)));
  stream.pause();
  await flush();
  peer.end(Buffer.alloc(5 * count));
  await once(peer, 'wantTrailers');
  peer.sendTrailers({ 'grpc-status': '0' });
  await flush();
  peer.destroy();
  await flush();
  stream.resume();

  const error = await closed.promise;
  connector.close();
  session?.destroy();
  await new Promise((resolve) => server.close(resolve));
  expect(error).toBeUndefined();
  expect(onMessage).toHaveBeenCalledTimes(count);
});
