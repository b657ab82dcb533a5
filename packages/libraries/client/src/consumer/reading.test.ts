/** Batches that are damaged, leaders that move, and what a consumer may not read. */
import { BatchBuilder } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { settle, times } from '../testing/index.js';
import {
  T0,
  append,
  appendBatches,
  failureOf,
  from,
  harness,
  offsets,
  range,
  start,
  take,
} from './test-kit/assigned-reading.js';

afterEach(() => harness.close());

test('a damaged batch is named and not handed out; a seek goes past it', async () => {
  const consumer = start();
  append(2);
  const builder = new BatchBuilder({ maxBytes: 1_000 });
  builder.tryAppend({ key: null, value: Buffer.from('damaged'), headers: [], timestamp: 1 });
  const damaged = builder.build();
  damaged[damaged.length - 3] = 0;
  harness.cluster.partition('t', 0).appendUnchecked(damaged, 1);
  append(2);
  await harness.run(consumer.assign([from('earliest')]));
  expect(offsets(await harness.run(take(consumer, 2)))).toEqual([0, 1]);
  for (let attempt = 0; attempt < 2; attempt++) {
    const failure = await harness.run(failureOf(take(consumer, 1)));
    expect(failure.errorName).toBe('CORRUPT_MESSAGE');
    expect(failure.facts).toMatchObject({ topic: 't', partition: 0, position: 2 });
  }
  consumer.seek(T0, 3);
  expect(offsets(await harness.run(take(consumer, 2)))).toEqual([3, 4]);
});

test('a batch that was damaged on its way is fetched again', async () => {
  const consumer = start();
  append(3);
  const partition = harness.cluster.partition('t', 0);
  const whole = partition.read.bind(partition);
  let fetches = 0;
  partition.read = (offset, maxBytes) => {
    const found = whole(offset, maxBytes);
    if (++fetches > 2) return found;
    const damaged = Buffer.from(found.bytes);
    damaged[damaged.length - 3] = 0;
    return { ...found, bytes: damaged };
  };
  await harness.run(consumer.assign([from('earliest')]));
  expect(offsets(await harness.run(take(consumer, 3)))).toEqual([0, 1, 2]);
  expect(fetches).toBe(3);
});

test('without check.crcs damaged bytes are not detected', async () => {
  const consumer = start({ checkCrcs: false });
  const builder = new BatchBuilder({ maxBytes: 1_000 });
  builder.tryAppend({ key: null, value: Buffer.from('damaged'), headers: [], timestamp: 1 });
  const damaged = builder.build();
  damaged[damaged.length - 3] = 0;
  harness.cluster.partition('t', 0).appendUnchecked(damaged, 1);
  await harness.run(consumer.assign([from('earliest')]));
  expect(await harness.run(take(consumer, 1))).toHaveLength(1);
});

test('a batch that expands beyond the limit is refused', async () => {
  const consumer = start({ maxDecompressedBytes: 1_000 });
  append(1_000, { compression: 'zstd' });
  await harness.run(consumer.assign([from('earliest')]));
  expect((await harness.run(failureOf(take(consumer, 1)))).errorName).toBe('MESSAGE_TOO_LARGE');
});

test('a leader that moves while metadata is late', async () => {
  const consumer = start({}, { brokers: 2 });
  appendBatches(3, 10);
  await harness.run(consumer.assign([from('earliest')]));
  const first = await harness.run(take(consumer, 15));
  harness.cluster.freezeMetadata();
  harness.cluster.moveLeader('t', 0, 2);
  const taking = take(consumer, 25);
  await settle(20);
  append(10);
  harness.cluster.thawMetadata();
  expect(offsets([...first, ...(await harness.run(taking))])).toEqual(range(0, 40));
});

test('a topic without permission ends the loop', async () => {
  const consumer = start();
  append(1);
  await harness.run(consumer.assign([from('earliest')]));
  const isSubscribe = (message: unknown): boolean => (message as v1.FetchRequest).request?.$case === 'subscribe';
  const refusal = { kind: 'error', error: 'TOPIC_AUTHORIZATION_FAILED' } as const;
  harness.cluster.intercept(times(1, ({ message }) => (isSubscribe(message) ? refusal : undefined)));
  expect((await harness.run(failureOf(take(consumer, 1)))).errorName).toBe('TOPIC_AUTHORIZATION_FAILED');
  expect(await harness.run(take(consumer, 1))).toHaveLength(1);
});

test('a topic that may not be seen any more ends the loop, and is read on once it may', async () => {
  const consumer = start();
  append(1);
  await harness.run(consumer.assign([from('earliest')]));
  expect(await harness.run(take(consumer, 1))).toHaveLength(1);
  harness.cluster.hideTopic('t');
  expect((await harness.run(failureOf(take(consumer, 1)))).errorName).toBe('TOPIC_AUTHORIZATION_FAILED');
  append(1);
  harness.cluster.showTopic('t');
  expect(offsets(await harness.run(take(consumer, 1)))).toEqual([1]);
});
