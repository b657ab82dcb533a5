import type { BrokerLogDirs } from '@barnabas/client';
import { roomOf } from './loads.js';

const onDisk = (brokerId: number, usableBytes: number, totalBytes = 1_000): BrokerLogDirs => ({
  brokerId,
  error: undefined,
  logDirs: [{ path: `/data/${brokerId}`, totalBytes, usableBytes, replicas: [], isCordoned: false }],
});

test('brokers on the same disk share its free space', () => {
  const [one, other, apart] = [onDisk(1, 600), onDisk(2, 598), onDisk(3, 300)];
  expect(roomOf(one, [one])).toBe(600);
  expect(roomOf(one, [one, other, apart])).toBe(300);
  expect(roomOf(apart, [one, other, apart])).toBe(300);
  expect(roomOf(undefined, [])).toBe(0);
});
