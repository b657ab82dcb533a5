/** Reading from a replica in the rack of the consumer (client.rack). */
import type { ErrorName, v1 } from '@barnabas/protocol';
import { settle } from '../testing/index.js';
import type { Consumer } from '../consumer/consumer.js';
import { append, from, harness, offsets, start, take } from '../consumer/test-kit/assigned-consumer.js';

afterEach(() => harness.close());

/** The nodes that received a fetch for the partition, and the rack in each request. */
function watch(): string[] {
  const requested: string[] = [];
  harness.cluster.intercept(({ nodeId, method, message }) => {
    const { request } = message as v1.FetchRequest;
    if (method === 'Fetch' && request?.$case === 'subscribe') requested.push(`${nodeId} ${request.subscribe.rack}`);
    return undefined;
  });
  return requested;
}

async function begin(): Promise<[Consumer, string[]]> {
  const consumer = start({ clientRack: 'here' }, { brokers: 2 });
  harness.cluster.partition('t', 0).readers.set('here', 2);
  const requested = watch();
  append(2);
  await harness.run(consumer.assign([from('earliest')]));
  expect(offsets(await harness.run(take(consumer, 2)))).toEqual([0, 1]);
  await settle(20);
  return [consumer, requested];
}

test('a consumer fetches from the preferred read replica that the leader returns', async () => {
  const [consumer, requested] = await begin();
  append(2);
  expect(offsets(await harness.run(take(consumer, 2)))).toEqual([2, 3]);
  expect([requested[0], requested.at(-1)]).toEqual(['1 here', '2 here']);
});

test('a consumer reads from the leader while its read replica is out of the ISR', async () => {
  const [, requested] = await begin();
  const { cluster } = harness;
  const expectAfterIsr = async (isr: readonly number[], fetch: string): Promise<void> => {
    cluster.replicas.set(cluster.partition('t', 0), [1, 2], isr);
    harness.client.router.view.requestRefresh();
    await harness.pass(1_000);
    expect(requested.at(-1)).toBe(fetch);
  };
  await expectAfterIsr([1], '1 ');
  await expectAfterIsr([1, 2], '2 here');
});

test.each<ErrorName>(['OFFSET_NOT_AVAILABLE', 'OFFSET_OUT_OF_RANGE', 'NOT_LEADER_OR_FOLLOWER', 'KAFKA_STORAGE_ERROR'])(
  'a consumer falls back to the leader when the read replica returns %s, and retries the replica later',
  async (error) => {
    const consumer = start({ clientRack: 'here', autoOffsetReset: 'none' }, { brokers: 2 });
    harness.cluster.partition('t', 0).readers.set('here', 2);
    const requested = watch();
    const stop = harness.cluster.intercept(({ nodeId, method }) =>
      method === 'Fetch' && nodeId === 2 ? { kind: 'error', error } : undefined,
    );
    append(2);
    await harness.run(consumer.assign([from('earliest')]));
    const taken = take(consumer, 4);
    await harness.run(new Promise<void>((resolve) => harness.environment.timers.after(1_000, resolve)));
    expect(requested.slice(-2)).toEqual(['2 here', '1 ']);
    stop();
    await harness.run(new Promise<void>((resolve) => harness.environment.timers.after(60_000, resolve)));
    expect(requested.slice(-2)).toEqual(['1 here', '2 here']);
    append(2);
    expect(offsets(await harness.run(taken))).toEqual([0, 1, 2, 3]);
  },
);

test('a consumer asks the leader for a read replica again after a leader change, or after five minutes', async () => {
  const [consumer, requested] = await begin();
  expect(requested.at(-1)).toBe('2 here');
  const taken = take(consumer, 2);
  const before = requested.length;
  await harness.run(new Promise<void>((resolve) => harness.environment.timers.after(301_000, resolve)));
  expect(requested.slice(before)).toEqual(['1 here', '2 here']);
  harness.cluster.partition('t', 0).readers.clear();
  harness.cluster.moveLeader('t', 0, 2);
  harness.cluster.moveLeader('t', 0, 1);
  append(2);
  expect(offsets(await harness.run(taken))).toEqual([2, 3]);
  expect(requested.at(-1)).toBe('1 here');
});
