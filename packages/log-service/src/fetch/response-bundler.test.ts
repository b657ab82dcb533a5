import { VirtualTime } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import { ResponseBundler } from './response-bundler.js';

const response = (subscriptionId: number, bytes = 10) =>
  v1.FetchResponse.create({ subscriptionId, batches: Buffer.alloc(bytes) });

function bundling(hasRoom = true) {
  const messages: number[][] = [];
  const bundler = new ResponseBundler(new VirtualTime(), (message) => {
    messages.push([message, ...(message.more?.responses ?? [])].map(({ subscriptionId }) => subscriptionId));
    return hasRoom;
  });
  return { bundler, messages };
}

test('the responses of a turn share a message, in order, and a large one goes alone', async () => {
  const { bundler, messages } = bundling();
  for (const one of [response(1), response(2), response(3, 1 << 20), response(4), response(1)]) bundler.add(one);
  await Promise.resolve();
  expect(messages).toEqual([[1, 2], [3], [4, 1]]);
});

test('a full transport is reported until it drains', async () => {
  const { bundler } = bundling(false);
  expect(bundler.add(response(1))).toBe(true);
  await Promise.resolve();
  expect(bundler.add(response(2))).toBe(false);
  bundler.drained();
  expect(bundler.add(response(3))).toBe(true);
});
