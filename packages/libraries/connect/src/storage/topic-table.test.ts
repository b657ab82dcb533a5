/** A topic-backed table whose reader or producer fails, or whose topic was created by someone else. */
import { silentLogger } from '@barnabas/common';
import { Harness, onMethod, times } from '@barnabas/client/testing';
import type { v1 } from '@barnabas/protocol';
import { readSourceOffsets } from './source-offsets.js';
import { TopicTable } from './topic-table.js';

let harness: Harness;

beforeEach(() => {
  harness = new Harness();
});
afterEach(() => harness.close());

const open = (more = {}) =>
  harness.run(
    TopicTable.open({
      client: harness.client,
      topic: { name: 'configs', partitions: 1, replicationFactor: 1 },
      transactionalId: 'connect',
      logger: silentLogger,
      ...more,
    }),
  );

test('a write to a Connect storage topic completes after its reader fails and recovers', async () => {
  const table = await open();
  await harness.run(table.update(() => ({ one: 1 })));
  const seen: unknown[] = [];
  table.onChange(() => seen.push(table.get('one')));

  // 1. The reader loses its stream and another worker writes, so the update has to wait.
  const stopDropping = harness.cluster.intercept(onMethod('Fetch', { kind: 'drop' }));
  harness.cluster.disconnect(1);
  await harness.run(harness.client.producer().send({ topic: 'configs', key: 'one', value: '2' }));
  const update = table.update(() => ({ two: Number(table.get('one')) + 1 }));
  await harness.pass(1_000);
  expect(table.get('one')).toBe(1);
  // 2. One request of the reader is rejected.
  stopDropping();
  const isSubscribe = (message: unknown) => (message as v1.FetchRequest).request?.$case === 'subscribe';
  harness.cluster.intercept(
    times(1, ({ method, message }) =>
      method === 'Fetch' && isSubscribe(message) ? { kind: 'error', error: 'TOPIC_AUTHORIZATION_FAILED' } : undefined,
    ),
  );
  harness.cluster.disconnect(1);

  await harness.run(update);
  expect([table.get('one'), table.get('two')]).toEqual([2, 3]);
  // Outdated values never reappear.
  expect(seen).toEqual([2, 2]);
  await harness.run(table.close());
});

test('a write to a Connect storage topic times out when the topic cannot be read', async () => {
  const table = await open();
  harness.cluster.intercept(onMethod('Fetch', { kind: 'drop' }));
  harness.cluster.disconnect(1);
  await harness.run(harness.client.producer().send({ topic: 'configs', key: 'one', value: '2' }));
  const failed = harness.run(table.update(() => ({ two: 2 })));
  await expect(failed).rejects.toMatchObject({ errorName: 'REQUEST_TIMED_OUT' });
  await harness.run(table.close());
});

test('a write to a Connect storage topic succeeds after its transactional id has expired', async () => {
  const table = await open();
  await harness.run(table.update(() => ({ one: 1 })));
  harness.cluster.intercept(
    times(1, onMethod('EndTransaction', { kind: 'error', error: 'INVALID_PRODUCER_ID_MAPPING' })),
  );
  await harness.run(table.update(() => ({ two: 2 })));
  expect(table.get('two')).toBe(2);
  await harness.run(table.close());
});

describe('an existing Connect storage topic that expires records', () => {
  beforeEach(async () => {
    const configs = { 'cleanup.policy': 'compact,delete', 'retention.ms': '1000', 'retention.bytes': '1000' };
    await harness.run(harness.client.admin().createTopics([{ name: 'configs', partitions: 1, configs }]));
  });

  test('loses its retention limits', async () => {
    const table = await open();
    const [described] = await harness.run(harness.client.admin().describeConfigs([{ type: 'topic', name: 'configs' }]));
    const configs = Object.fromEntries(described?.entries.map(({ key, value }) => [key, value]) ?? []);
    expect(configs).toMatchObject({ 'retention.ms': '-1', 'retention.bytes': '-1' });
    await harness.run(table.close());
  });

  test('is rejected unaltered if it has several partitions, because it may be misnamed', async () => {
    harness.cluster.addPartitions('configs', 2);
    await expect(open({ isOrdered: true })).rejects.toThrow('required to have a single partition');
    const [described] = await harness.run(harness.client.admin().describeConfigs([{ type: 'topic', name: 'configs' }]));
    expect(described?.entries.find(({ key }) => key === 'retention.ms')?.value).toBe('1000');
  });

  test('is reported if it has already lost records', async () => {
    await harness.run(harness.client.producer().send({ topic: 'configs', key: 'one', value: '1' }));
    await harness.run(harness.client.admin().deleteRecords([{ topic: 'configs', partition: 0, beforeOffset: 1 }]));
    const error = jest.fn();
    const table = await open({ logger: { ...silentLogger, error } });
    expect(error.mock.calls[0]?.[0]).toContain('Retention has deleted records of storage topic configs');
    await harness.run(table.close());
  });

  test('is rejected if it cannot be altered', async () => {
    harness.cluster.intercept(
      onMethod('IncrementalAlterConfigs', { kind: 'error', error: 'TOPIC_AUTHORIZATION_FAILED' }),
    );
    await expect(open()).rejects.toThrow('Set its cleanup.policy to compact');
  });
});

describe('after partitions were added to a Connect storage topic', () => {
  const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];
  const all = (value: number) => Object.fromEntries(KEYS.map((key) => [key, value]));

  test('old and new workers see each other’s changes', async () => {
    const old = await open();
    await harness.run(old.put({ a: 1, b: 1, c: 1 }));
    harness.cluster.addPartitions('configs', 4);
    const added = await open();
    await harness.run(added.put(all(2)));
    await harness.pass(1_000);
    await harness.run(old.refresh());
    expect(KEYS.map((key) => old.get(key))).toEqual(KEYS.map(() => 2));
    await harness.run(Promise.all([old.close(), added.close()]));
  });

  test('each source offset stays in its partition', async () => {
    await harness.run(harness.client.admin().createTopics([{ name: 'offsets', partitions: 2 }]));
    const write = async (line: number) => {
      const stored = await harness.run(readSourceOffsets(harness.client, 'offsets', 'source'));
      const producer = harness.client.producer();
      const sent = KEYS.map((file) => producer.send(stored.recordOf({ file }, { line })));
      return (await harness.run(Promise.all(sent))).map(({ partition }) => partition);
    };
    const before = await write(1);
    harness.cluster.addPartitions('offsets', 5);
    await harness.pass(1_000);
    expect(await write(2)).toEqual(before);
  });
});
