import { BatchBuffers } from './batch-buffers';

test.each([0, 1, 2_048, 2_049, 65_536, 2 ** 20, 2 ** 20 + 1])(
  'a batch buffer allocated for %i bytes is at least that large',
  (bytes) => {
    const buffers = new BatchBuffers();
    buffers.release(buffers.take(Math.floor(bytes / 2)));
    expect(buffers.take(bytes).length).toBeGreaterThanOrEqual(bytes);
  },
);

test('a batch buffer is reused only after it is released', () => {
  const buffers = new BatchBuffers();
  const first = buffers.take(3_000);
  expect(buffers.take(3_000)).not.toBe(first);
  buffers.release(first);
  expect(buffers.take(4_096)).toBe(first);
  expect(buffers.take(4_096)).not.toBe(first);
});

test('at most 8 MiB of free batch buffers are retained', () => {
  const buffers = new BatchBuffers();
  const takeTen = () => Array.from({ length: 10 }, () => buffers.take(2 ** 20));
  const released = new Set(takeTen());
  for (const buffer of released) buffers.release(buffer);
  expect(takeTen().filter((buffer) => released.has(buffer))).toHaveLength(8);
});
