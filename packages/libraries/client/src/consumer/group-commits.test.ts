/** Automatic and manual offset commits of group consumers. */
import { onMethod, settle, times } from '../testing/index.js';
import {
  append,
  appendToAll,
  committed,
  consumer,
  gate,
  group,
  harness,
  pass,
  Reader,
  start,
  texts,
  until,
} from './test-kit/group-consumers.js';

afterEach(() => harness.close());

describe('auto-commit', () => {
  test('auto-commit includes only the records that the consume loop has finished processing', async () => {
    start();
    append(0, 5);
    const blocker = gate();
    const reader = new Reader(consumer(), async ({ offset }) => {
      if (offset === 3) await blocker.whenOpen;
    });
    await until(() => reader.records.length === 4);
    await pass(6_000);
    expect(committed(0)).toBe(3);
    blocker.open();
    await until(() => reader.records.length === 5);
    await pass(6_000);
    expect(committed(0)).toBe(5);
  });

  test('does not auto-commit a record whose processing failed', async () => {
    start();
    append(0, 5);
    const firstReader = new Reader(consumer(), ({ offset }) => {
      if (offset === 3) throw new TypeError('broken');
    });
    await until(() => firstReader.failure !== undefined);
    await harness.run(firstReader.consumer.close());
    expect(committed(0)).toBe(3);
    const secondReader = new Reader(consumer());
    await until(() => secondReader.records.length === 2);
    expect(texts(secondReader.records)).toEqual(['0/3', '0/4']);
  });

  test('auto-commits the start position of a partition even if no record was consumed', async () => {
    start();
    appendToAll(3);
    const reader = new Reader(consumer({ autoOffsetReset: 'latest' }));
    await until(() => reader.consumer.assignment().length === 4);
    await pass(6_000);
    expect([0, 1, 2, 3].map(committed)).toEqual([3, 3, 3, 3]);
  });

  test('a consumer commits nothing when auto-commit is disabled', async () => {
    start();
    append(0, 5);
    const reader = new Reader(consumer({ enableAutoCommit: false }));
    await until(() => reader.records.length === 5);
    await pass(6_000);
    await harness.run(reader.consumer.close());
    expect(committed(0)).toBeUndefined();
  });
});

test('a consumer notifies interceptors of successful commits, but not of rejected ones', async () => {
  start();
  append(0, 5);
  const intercepted: string[] = [];
  const firstConsumer = consumer({
    enableAutoCommit: false,
    interceptors: [
      {
        onCommit: () => {
          throw new Error('faulty');
        },
      },
      {
        onCommit: (offsets) =>
          intercepted.push(offsets.map((offset) => `${offset.partition}/${offset.offset}`).join(' ')),
      },
    ],
  });
  const reader = new Reader(firstConsumer);
  await until(() => reader.records.length === 5);
  await harness.run(firstConsumer.commit());
  const some = [
    { topic: 't', partition: 9, offset: 1 },
    { topic: 't', partition: 0, offset: 2 },
  ];
  await expect(harness.run(firstConsumer.commit(some))).rejects.toMatchObject({
    errorName: 'UNKNOWN_TOPIC_OR_PARTITION',
  });
  expect(intercepted).toEqual(['0/5 1/0 2/0 3/0', '0/2']);
});

describe('manual commits', () => {
  test('a consumer does not redeliver a record that was committed before processing (at most once)', async () => {
    start();
    append(0, 5);
    const firstConsumer = consumer({ enableAutoCommit: false });
    const reader = new Reader(firstConsumer, async ({ offset }) => {
      await firstConsumer.commit();
      if (offset === 2) throw new TypeError('died while handling');
    });
    await until(() => reader.failure !== undefined);
    await harness.run(firstConsumer.close());
    const secondReader = new Reader(consumer());
    await until(() => secondReader.records.length === 2);
    expect(texts(secondReader.records)).toEqual(['0/3', '0/4']);
  });

  test('a consumer commits explicit offsets with their metadata, even offsets below the previous commit', async () => {
    start();
    append(0, 5);
    const firstConsumer = consumer({ enableAutoCommit: false });
    const reader = new Reader(firstConsumer);
    await until(() => reader.records.length === 5);
    const [none] = await harness.run(firstConsumer.committed([{ topic: 't', partition: 0 }]));
    expect(none).toBeUndefined();
    await harness.run(firstConsumer.commit());
    await harness.run(
      firstConsumer.commit([{ topic: 't', partition: 0, offset: 2, leaderEpoch: 0, metadata: 'half' }]),
    );
    const [back] = await harness.run(firstConsumer.committed([{ topic: 't', partition: 0 }]));
    expect(back).toEqual({ topic: 't', partition: 0, offset: 2, leaderEpoch: 0, metadata: 'half' });
    const callbackResults: unknown[] = [];
    firstConsumer.commitAsync([{ topic: 't', partition: 0, offset: 4 }], (error, offsets) =>
      callbackResults.push(error, offsets[0]?.offset),
    );
    firstConsumer.commitAsync(undefined, (error) => callbackResults.push(error));
    await until(() => callbackResults.length === 3);
    expect([callbackResults, committed(0)]).toEqual([[undefined, 4, undefined], 5]);
    await expect(harness.run(firstConsumer.commit([{ topic: 't', partition: 0, offset: -1 }]))).rejects.toMatchObject({
      errorName: 'INVALID_REQUEST',
    });
    await expect(harness.run(firstConsumer.commit([{ topic: 't', partition: 9, offset: 1 }]))).rejects.toMatchObject({
      errorName: 'UNKNOWN_TOPIC_OR_PARTITION',
    });
  });

  test('a consumer commits a lower offset after a backward seek, also with auto-commit', async () => {
    start();
    append(0, 5);
    const firstConsumer = consumer();
    const blocker = gate();
    const reader = new Reader(firstConsumer, async () => {
      if (reader.records.length === 7) await blocker.whenOpen;
    });
    await until(() => reader.records.length === 5);
    await pass(6_000);
    expect(committed(0)).toBe(5);
    firstConsumer.seek({ topic: 't', partition: 0 }, 1);
    await until(() => reader.records.length === 7);
    await pass(6_000);
    expect(committed(0)).toBe(2);
    blocker.open();
    await until(() => reader.records.length === 9);
    await pass(6_000);
    expect(committed(0)).toBe(5);
  });

  test('a delayed commit of a lower offset does not overwrite a newer commit', async () => {
    start();
    appendToAll(20);
    const firstConsumer = consumer({ enableAutoCommit: false });
    const reader = new Reader(firstConsumer);
    await until(() => reader.records.length === 80);
    const coordinate = (id: number) => {
      for (let index = 0; index < 4; index++) harness.cluster.moveLeader('__consumer_offsets', index, id);
    };
    coordinate(1);
    const t0 = { topic: 't', partition: 0 };
    await harness.run(firstConsumer.commit([{ ...t0, offset: 15 }]));
    firstConsumer.seek(t0, 3);
    // The first attempt is delayed in flight and abandoned for another coordinator. The second attempt succeeds.
    const late = gate();
    harness.cluster.intercept(times(1, onMethod('CommitOffsets', { kind: 'hold', until: late.whenOpen })));
    const committing = firstConsumer.commit([{ ...t0, offset: 3 }]);
    await settle(20);
    coordinate(2);
    await harness.run(committing);
    coordinate(1);
    expect(committed(0)).toBe(3);
    await harness.run(firstConsumer.commit([{ ...t0, offset: 7 }]));
    expect(committed(0)).toBe(7);
    late.open();
    await settle(10);
    expect(committed(0)).toBe(7);
    // A new rewind still works, by a seek or by an explicit offset.
    await harness.run(firstConsumer.commit([{ ...t0, offset: 5 }]));
    expect(committed(0)).toBe(5);
    firstConsumer.seek(t0, 0);
    await harness.run(firstConsumer.commit([{ ...t0, offset: 0 }]));
    expect(committed(0)).toBe(0);
    await harness.run(firstConsumer.close());
  });

  test('a consumer coalesces the commits that are requested while another commit is in flight', async () => {
    start();
    append(0, 100);
    const firstConsumer = consumer({ enableAutoCommit: false });
    const blocker = gate();
    let requests = 0;
    harness.cluster.intercept(({ method }) => {
      if (method === 'CommitOffsets') requests++;
      return method === 'CommitOffsets' && requests === 1 ? { kind: 'hold', until: blocker.whenOpen } : undefined;
    });
    let callbackResults = 0;
    const reader = new Reader(firstConsumer, () => firstConsumer.commitAsync(undefined, () => callbackResults++));
    await until(() => reader.records.length === 100);
    blocker.open();
    await until(() => callbackResults === 100);
    expect([committed(0), requests]).toEqual([100, 2]);
  });

  test('a consumer with manually assigned partitions commits without joining the group, and the next consumer resumes there', async () => {
    start();
    append(1, 5);
    const firstConsumer = consumer();
    await harness.run(firstConsumer.assign([{ topic: 't', partition: 1, position: { offset: 2 } }]));
    const reader = new Reader(firstConsumer, undefined, false);
    await until(() => reader.records.length === 3);
    await harness.run(firstConsumer.commit());
    expect(group().members.size).toBe(0);
    await harness.run(firstConsumer.close());
    append(1, 1);
    const secondConsumer = consumer();
    await harness.run(secondConsumer.assign([{ topic: 't', partition: 1 }]));
    expect(secondConsumer.position({ topic: 't', partition: 1 })).toBe(5);
    const next = new Reader(secondConsumer, undefined, false);
    await until(() => next.records.length === 1);
  });

  test('rejects a commit from a consumer that has lost its membership', async () => {
    start();
    append(0, 5);
    const firstConsumer = consumer({ enableAutoCommit: false });
    const reader = new Reader(firstConsumer);
    await until(() => reader.records.length === 5);
    harness.cluster.intercept(onMethod('ConsumerGroupHeartbeat', { kind: 'drop' }));
    group().remove(firstConsumer.groupMetadata().memberId);
    await expect(harness.run(firstConsumer.commit())).rejects.toMatchObject({ errorName: 'UNKNOWN_MEMBER_ID' });
  });
});

test('a commit callback that throws does not make the commit count as failed', async () => {
  start();
  const warn = jest.spyOn(harness.environment.logger, 'warn');
  const firstConsumer = consumer();
  await harness.run(firstConsumer.assign([{ topic: 't', partition: 0, position: { offset: 0 } }]));
  firstConsumer.commitAsync(undefined, () => {
    throw new TypeError('no');
  });
  await until(() => warn.mock.calls.length > 0);
  expect([warn.mock.calls.map(([message]) => message), committed(0)]).toEqual([
    [expect.stringContaining('commitAsync callback')],
    0,
  ]);
  warn.mockRestore();
});

describe('commit without arguments', () => {
  test('commit() fails after the consumer has lost its partitions by exceeding max.poll.interval.ms', async () => {
    start();
    append(0, 3);
    const firstConsumer = consumer({ enableAutoCommit: false, maxPollIntervalMs: 10_000 });
    firstConsumer.subscribe('t');
    const batches = firstConsumer.batches();
    await harness.run(batches.next());
    await until(() => group().members.size === 0);
    const rejected = {
      errorName: 'UNKNOWN_MEMBER_ID',
      message: expect.stringContaining('Cannot commit offsets for t-0'),
    };
    await expect(harness.run(firstConsumer.commit())).rejects.toMatchObject(rejected);
    const callbackResults: unknown[] = [];
    firstConsumer.commitAsync(undefined, (error) => callbackResults.push(error));
    await until(() => callbackResults.length === 1);
    expect(callbackResults).toEqual([expect.objectContaining(rejected)]);
    // After it rejoins, the consumer receives the same records and can commit them.
    await harness.run(batches.next());
    await harness.run(firstConsumer.commit());
    expect(committed(0)).toBe(3);
  });

  test('commit() skips a partition that the application has unassigned', async () => {
    start();
    append(0, 3);
    const firstConsumer = consumer({ enableAutoCommit: false });
    await harness.run(firstConsumer.assign([{ topic: 't', partition: 0 }]));
    await harness.run(firstConsumer.batches().next());
    await harness.run(firstConsumer.assign([{ topic: 't', partition: 1, position: { offset: 0 } }]));
    await harness.run(firstConsumer.commit());
    expect([committed(0), committed(1)]).toEqual([undefined, 0]);
  });
});

describe('leader epochs of positions', () => {
  test('a consumer commits the leader epoch, and uses it on resume to detect log truncation (KIP-320)', async () => {
    start();
    const log = harness.cluster.partition('t', 0);
    append(0, 3);
    harness.cluster.moveLeader('t', 0, 2);
    append(0, 2);
    const firstReader = new Reader(consumer());
    await until(() => firstReader.records.length === 5);
    await harness.run(firstReader.consumer.close());
    const commit = [...group().commits.values()].find(({ partition }) => partition === 0);
    expect(commit).toMatchObject({ offset: 5, leaderEpoch: log.leaderEpoch });
    // As after an unclean election, the log has different records in a later epoch.
    log.truncateTo(3);
    harness.cluster.moveLeader('t', 0, 1);
    append(0, 4);
    const secondReader = new Reader(consumer());
    await until(() => secondReader.records.length === 4);
    expect(secondReader.records.map(({ offset }) => offset)).toEqual([3, 4, 5, 6]);
  });
});
