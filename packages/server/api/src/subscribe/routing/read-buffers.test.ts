import { MIN_BYTES, ReadBuffers } from './read-buffers.js';

const MiB = 1024 * 1024;

test('many streams share the read buffer memory, and each can make progress', () => {
  const buffers = new ReadBuffers({ streamBytes: 4 * MiB, totalBytes: 256 * MiB });
  const taken = Array.from({ length: 5_000 }, () => buffers.take());
  expect(taken.slice(0, 40)).toEqual(Array.from({ length: 40 }, () => 4 * MiB));
  expect(Math.min(...taken)).toBe(MIN_BYTES);
  expect(taken.reduce((sum, bytes) => sum + bytes, 0)).toBeLessThanOrEqual(256 * MiB + 5_000 * MIN_BYTES);
  for (const bytes of taken) buffers.release(bytes);
  expect(buffers.take()).toBe(4 * MiB);
});

test('does not enlarge a stream’s read buffer if a small size is configured', () => {
  expect(new ReadBuffers({ streamBytes: MIN_BYTES, totalBytes: MiB }).take()).toBe(MIN_BYTES);
});
