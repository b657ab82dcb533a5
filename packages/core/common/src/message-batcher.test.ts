import { VirtualTime } from './time.js';
import { TurnBuffer } from './message-batcher.js';

function createBuffer() {
  const messages: (readonly number[])[] = [];
  return { buffer: new TurnBuffer<number>(new VirtualTime(), (items) => messages.push(items)), messages };
}

test('the message batcher sends the items of one event loop turn together and in order, and a large item separately', async () => {
  const { buffer, messages } = createBuffer();
  for (const item of [1, 2, 3, 4, 5]) buffer.add(item, item === 3 ? 1 << 20 : 10);
  expect(messages).toEqual([[1, 2], [3]]);
  await Promise.resolve();
  expect(messages).toEqual([[1, 2], [3], [4, 5]]);
});

test('the message batcher does not resend items that were flushed or cleared', async () => {
  const { buffer, messages } = createBuffer();
  buffer.add(1, 10);
  buffer.flush();
  buffer.add(2, 10);
  buffer.clear();
  await Promise.resolve();
  expect(messages).toEqual([[1]]);
});
