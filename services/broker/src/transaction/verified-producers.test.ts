import { VerifiedProducers } from './verified-producers.js';

const partition = { topicId: 'orders', partition: 0, leaderEpoch: 3 };
const producer = { producerId: 7, producerEpoch: 1 };
let nowMs: number;
let verified: VerifiedProducers;

beforeEach(() => {
  nowMs = 0;
  verified = new VerifiedProducers({ now: () => nowMs, monotonic: () => nowMs }, 100);
  verified.add(partition, producer);
});

test('a cached transaction verification applies only to the same producer id, producer epoch, partition and leader epoch', () => {
  expect(verified.has(partition, producer)).toBe(true);
  expect(verified.has(partition, { ...producer, producerEpoch: 2 })).toBe(false);
  expect(verified.has(partition, { ...producer, producerId: 8 })).toBe(false);
  expect(verified.has({ ...partition, partition: 1 }, producer)).toBe(false);
  expect(verified.has({ ...partition, leaderEpoch: 4 }, producer)).toBe(false);
});

test('cached transaction verifications expire, and a producer’s epochs share one cache entry per partition', () => {
  nowMs = 60;
  verified.add(partition, { ...producer, producerEpoch: 2 });
  verified.add({ ...partition, partition: 1 }, producer);
  expect(verified.size).toBe(2);
  nowMs = 159;
  expect(verified.has(partition, { ...producer, producerEpoch: 2 })).toBe(true);
  nowMs = 160;
  expect(verified.has(partition, { ...producer, producerEpoch: 2 })).toBe(false);
  expect(verified.size).toBe(0);
});
