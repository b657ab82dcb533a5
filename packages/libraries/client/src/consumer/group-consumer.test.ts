/** Consumers in groups: how they share partitions, and what they do when some are taken away. */
import type { BarnabasError, v1 } from '@barnabas/protocol';
import { BarnabasClient } from '../client.js';
import type { ConsumerOptions } from '../options/consumer-options.js';
import type { ConsumerRecord } from '../records.js';
import { FAKE_INTERVAL_MS, FAKE_SESSION_MS, onMethod, settle, times } from '../testing/index.js';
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
} from './test-kit/group-reading.js';

afterEach(() => harness.close());

describe('sharing', () => {
  test('every record comes to one member, in order in each partition; who comes later goes on', async () => {
    start();
    appendToAll(50);
    const one = new Reader(consumer());
    await until(() => one.records.length === 200);
    const two = new Reader(consumer());
    await until(() => two.consumer.assignment().length === 2 && one.consumer.assignment().length === 2);
    appendToAll(50);
    await until(() => one.records.length + two.records.length === 400);
    await pass(500);
    const all = [...texts(one.records), ...texts(two.records)];
    expect(new Set(all).size).toBe(400);
    expect(all).toHaveLength(400);
    for (const { records } of [one, two]) {
      for (let partition = 0; partition < 4; partition++) {
        const offsets = records.filter((record) => record.partition === partition).map(({ offset }) => offset);
        expect(offsets).toEqual([...offsets].sort((left, right) => left - right));
      }
    }
    expect(one.told).toEqual(['+ 0123', expect.stringMatching(/^- \d\d$/)]);
    await harness.run(two.consumer.close());
    await until(() => one.consumer.assignment().length === 4);
    expect(two.told[1]).toMatch(/^- \d\d$/);
    await harness.run(one.consumer.close());
    expect([0, 1, 2, 3].map(committed)).toEqual([100, 100, 100, 100]);
    expect(group().members.size).toBe(0);
    await one.ended;
  });

  test('by a pattern, also topics that come later', async () => {
    start({ topics: { 'orders-1': 1, other: 1 } });
    const one = consumer();
    one.subscribe(/orders-\d+/);
    expect(one.subscription()).toEqual({ topics: [], pattern: 'orders-\\d+' });
    const reader = new Reader(one, undefined, false);
    await until(() => one.assignment().length === 1);
    harness.cluster.createTopic('orders-2', 2);
    await until(() => one.assignment().length === 3);
    expect(new Set(one.assignment().map(({ topic }) => topic))).toEqual(new Set(['orders-1', 'orders-2']));
    one.subscribe('other');
    await until(() => one.assignment().length === 1);
    expect(one.assignment()).toEqual([{ topic: 'other', partition: 0 }]);
    await harness.run(one.unsubscribe());
    expect([one.assignment(), group().members.size]).toEqual([[], 0]);
    await harness.run(one.close());
    await reader.ended;
  });

  test('a pattern that the group refuses ends the loop, and the next one goes on as before', async () => {
    start();
    append(0, 1);
    const one = consumer();
    one.subscribe('t');
    const refused = new Reader(one, undefined, false);
    await until(() => refused.records.length === 1);
    one.subscribe({ pattern: '(' });
    await until(() => refused.failure !== undefined);
    expect(refused.failure).toMatchObject({ errorName: 'INVALID_REGULAR_EXPRESSION' });
    expect(one.subscription()).toEqual({ topics: ['t'], pattern: '' });
    append(0, 1);
    const next = new Reader(one, undefined, false);
    await until(() => next.records.length === 1);
    expect(next.records[0]?.offset).toBe(1);
    await harness.run(one.close());
  });

  test('a pattern that is refused while the consumer unsubscribes subscribes it to nothing again', async () => {
    start();
    const one = consumer();
    const { open, whenOpen } = gate();
    one.subscribe('t');
    const reader = new Reader(one, undefined, false);
    await until(() => one.assignment().length === 4);
    one.subscribe({ pattern: '(' }, { onRevoked: () => whenOpen });
    const left = one.unsubscribe();
    await pass(500);
    open();
    await harness.run(left);
    expect(one.subscription()).toEqual({ topics: [], pattern: '' });
    await harness.run(one.close());
    await reader.ended;
  });

  test('a consumer does not join before records are asked for', async () => {
    start();
    const one = consumer();
    one.subscribe(['t']);
    await pass(1_000);
    expect(group().members.size).toBe(0);
    expect(one.groupMetadata()).toEqual({ groupId: 'g', memberId: '', memberEpoch: -1, groupInstanceId: '' });
    const reader = new Reader(one, undefined, false);
    await until(() => one.assignment().length === 4);
    const { memberId, memberEpoch } = one.groupMetadata();
    expect(group().members.get(memberId)?.epoch).toBe(memberEpoch);
    await harness.run(one.close());
    await reader.ended;
  });

  test('a static member that restarts moves nothing', async () => {
    start();
    const one = new Reader(consumer({ groupInstanceId: 'i' }));
    const two = new Reader(consumer());
    await until(() => one.consumer.assignment().length === 2 && two.consumer.assignment().length === 2);
    const before = one.consumer.assignment();
    const told = two.told.length;
    await harness.run(one.consumer.close());
    const again = new Reader(consumer({ groupInstanceId: 'i' }));
    await until(() => again.consumer.assignment().length === 2);
    expect(again.consumer.assignment()).toEqual(before);
    expect(two.told).toHaveLength(told);
  });

  test('who begins at a committed offset finds the leaders, too', async () => {
    start();
    appendToAll(2);
    const one = new Reader(consumer());
    await until(() => one.records.length === 8);
    await harness.run(one.consumer.close());
    appendToAll(1);
    // Of its own client nothing else has asked for the topic.
    const { cluster, environment } = harness;
    const client = new BarnabasClient({ bootstrap: cluster.bootstrap, connector: cluster.connector, environment });
    const two = new Reader(client.consumer({ groupId: 'g' }));
    await until(() => two.records.length === 4);
    expect(texts(two.records).sort()).toEqual(['0/2', '1/2', '2/2', '3/2']);
    await harness.run(client.close());
  });

  test('another look at the assignment can be asked for', async () => {
    start();
    const one = new Reader(consumer());
    await until(() => one.consumer.assignment().length === 4);
    const before = one.consumer.groupMetadata().memberEpoch;
    one.consumer.enforceRebalance();
    await until(() => one.consumer.groupMetadata().memberEpoch > before);
  });

  test('a partition that the coordinator has heard of first is read once brokers know it', async () => {
    start();
    appendToAll(1);
    const reader = new Reader(consumer());
    await until(() => reader.records.length === 4);
    harness.cluster.freezeMetadata();
    harness.cluster.addPartitions('t', 5);
    append(4, 2);
    await until(() => reader.told.includes('+ 4'));
    await pass(5_000);
    expect([reader.records.length, reader.failure]).toEqual([4, undefined]);
    harness.cluster.thawMetadata();
    await until(() => reader.records.length === 6);
    expect(texts(reader.records.slice(4))).toEqual(['4/0', '4/1']);
  });

  test('so is a whole topic, however long that takes', async () => {
    start({ topics: { other: 1 } });
    const one = consumer({ defaultApiTimeoutMs: 2_000 });
    one.subscribe(/.*/);
    const reader = new Reader(one, undefined, false);
    await until(() => one.assignment().length === 1);
    harness.cluster.freezeMetadata();
    harness.cluster.createTopic('t', 1);
    append(0, 2);
    await until(() => one.assignment().length === 2);
    await pass(10_000);
    expect([reader.records.length, reader.failure]).toEqual([0, undefined]);
    harness.cluster.thawMetadata();
    await until(() => reader.records.length === 2);
    await harness.run(one.close());
  });

  test('a partition whose leader is away for long is read once it is back', async () => {
    start();
    appendToAll(1);
    const stop = harness.cluster.intercept(onMethod('ListOffsets', { kind: 'error', error: 'LEADER_NOT_AVAILABLE' }));
    const reader = new Reader(consumer({ defaultApiTimeoutMs: 2_000 }));
    await until(() => reader.told.length > 0);
    await pass(7_000);
    expect([reader.records.length, reader.failure]).toEqual([0, undefined]);
    stop();
    await until(() => reader.records.length === 4);
  });

  test('a partition that is revoked while brokers do not know it holds nothing up', async () => {
    start();
    appendToAll(1);
    const reader = new Reader(consumer());
    await until(() => reader.records.length === 4);
    harness.cluster.freezeMetadata();
    harness.cluster.addPartitions('t', 5);
    await until(() => reader.told.includes('+ 4'));
    const other = new Reader(consumer());
    await until(() => other.told.length > 0 && group().members.size === 2);
    await until(() => reader.told.some((told) => told.startsWith('-')), 3_000);
    await harness.run(reader.consumer.close(1_000));
    expect(reader.failure).toBeUndefined();
  });
});

describe('a partition that is revoked', () => {
  test('waits for the record in hand, its listener and its commit; nothing more of it is handed out', async () => {
    start();
    // The model keeps partitions 0 and 1 where they are and moves the others.
    append(3, 10);
    const held = gate();
    const order: string[] = [];
    const one = consumer();
    one.subscribe('t', {
      onRevoked: async () => {
        order.push('revoking');
        await held.whenOpen;
        await settle(3);
        order.push('revoked');
      },
    });
    const reader = new Reader(
      one,
      async ({ offset }) => {
        if (offset !== 2) return;
        await held.whenOpen;
        order.push('done');
      },
      false,
    );
    await until(() => reader.records.length === 3);
    harness.cluster.intercept(({ method }) => {
      if (method === 'CommitOffsets') order.push('commit');
      return undefined;
    });
    const two = new Reader(consumer());
    await until(() => two.consumer.groupMetadata().memberEpoch > 0);
    await pass(2_000);
    expect([order, two.consumer.assignment(), one.assignment().length]).toEqual([[], [], 4]);
    held.open();
    await until(() => two.records.length === 7);
    expect(order).toEqual(['done', 'revoking', 'revoked', 'commit']);
    expect(reader.records.map(({ offset }) => offset)).toEqual([0, 1, 2]);
    expect(two.records.map(({ offset }) => offset)).toEqual([3, 4, 5, 6, 7, 8, 9]);
    expect(committed(3)).toBe(3);
  });

  test('goes at the end of the grace though its handler does not end; the handler is told', async () => {
    start();
    append(0, 1);
    const one = consumer({ maxPollIntervalMs: 20_000, enableAutoCommit: false });
    const signals: AbortSignal[] = [];
    const held = gate();
    one.subscribe('t');
    const running = one.run({
      eachRecord: async (_, { signal }) => {
        signals.push(signal);
        await held.whenOpen;
      },
    });
    await until(() => signals.length === 1);
    // Only partition 0 is interesting: everybody else's are given to newcomers first.
    const others = [new Reader(consumer()), new Reader(consumer()), new Reader(consumer()), new Reader(consumer())];
    await until(() => group().members.size === 5);
    await pass(25_000);
    await until(() => one.assignment().length === 0 || signals[0]?.aborted === true);
    expect(signals[0]?.aborted).toBe(true);
    held.open();
    await harness.run(Promise.all([one.close(), ...others.map((other) => other.consumer.close())]));
    await running;
  });
});

describe('a process that has stood still for a session', () => {
  /** A consumer that has the first of many batches in hand when time jumps, and hears of its group when told. */
  async function awake(): Promise<{ one: Reader; hear: () => void }> {
    start();
    for (let batch = 0; batch < 10; batch++) append(0, 5);
    const [held, news] = [gate(), gate()];
    const one = new Reader(consumer(), () => held.whenOpen);
    await until(() => one.records.length === 1);
    harness.cluster.intercept(onMethod('ConsumerGroupHeartbeat', { kind: 'hold', until: news.whenOpen }));
    // At once: nothing that comes meanwhile is looked at.
    harness.environment.time.advance(FAKE_SESSION_MS + FAKE_INTERVAL_MS);
    held.open();
    await settle(20);
    return { one, hear: news.open };
  }

  test('hands out no batch that is another’s by then', async () => {
    const { one, hear } = await awake();
    expect(one.records).toHaveLength(5);
    group().remove(one.consumer.groupMetadata().memberId);
    hear();
    await until(() => one.told.length === 3);
    expect(one.told).toEqual(['+ 0123', '! 0123', '+ 0123']);
    await until(() => one.records.length === 55);
    await harness.run(one.consumer.close());
    expect(committed(0)).toBe(50);
  });

  test('goes on where it was if it is a member still', async () => {
    const { one, hear } = await awake();
    hear();
    await until(() => one.records.length === 50);
    expect(one.told).toEqual(['+ 0123']);
    await harness.run(one.consumer.close());
  });
});

describe('a membership that is lost', () => {
  test('drops everything without a commit, and the consumer joins again', async () => {
    start();
    append(0, 10);
    const held = gate();
    const one = new Reader(consumer(), async () => {
      if (one.records.length === 4) await held.whenOpen;
    });
    await until(() => one.records.length === 4);
    harness.cluster.groups.remove('g', one.consumer.groupMetadata().memberId);
    await until(() => one.told.length === 3);
    expect(one.told).toEqual(['+ 0123', '! 0123', '+ 0123']);
    expect(committed(0)).toBeUndefined();
    held.open();
    await until(() => one.records.length === 14);
    expect(texts(one.records).slice(4)).toEqual(Array.from({ length: 10 }, (_, offset) => `0/${offset}`));
  });

  test('while the listener deals with its partitions fails nothing: it hears of the loss, and of new ones', async () => {
    start();
    append(0, 3);
    const held = gate();
    const told: string[] = [];
    const one = consumer();
    one.subscribe('t', {
      onAssigned: async (partitions) => {
        told.push('assigned');
        await held.whenOpen;
        one.pause(partitions);
        one.resume(partitions);
      },
      onLost: () => void told.push('lost'),
    });
    const reader = new Reader(one, undefined, false);
    await until(() => told.length === 1);
    harness.cluster.intercept(
      times(5, onMethod('ConsumerGroupHeartbeat', { kind: 'error', error: 'UNKNOWN_MEMBER_ID' })),
    );
    await until(() => one.assignment().length === 0);
    held.open();
    await until(() => reader.records.length === 3 || reader.failure !== undefined);
    expect([reader.failure, told]).toEqual([undefined, ['assigned', 'lost', 'assigned']]);
  });

  test('for good ends the loop with the reason; a new subscription may do better', async () => {
    start();
    harness.cluster.intercept(
      times(1, onMethod('ConsumerGroupHeartbeat', { kind: 'error', error: 'GROUP_AUTHORIZATION_FAILED' })),
    );
    const one = new Reader(consumer());
    await until(() => one.failure !== undefined);
    expect((one.failure as BarnabasError).errorName).toBe('GROUP_AUTHORIZATION_FAILED');
    const again = new Reader(one.consumer);
    await until(() => one.consumer.assignment().length === 4);
    await harness.run(one.consumer.close());
    await again.ended;
  });
});

describe('an application', () => {
  test('that handles slowly stays a member: heartbeats do not wait for it', async () => {
    start();
    append(0, 1);
    const beats: number[] = [];
    harness.cluster.intercept(({ method }) => {
      if (method === 'ConsumerGroupHeartbeat') beats.push(harness.environment.time.monotonic());
      return undefined;
    });
    const held = gate();
    const one = new Reader(consumer(), () => held.whenOpen);
    await until(() => one.records.length === 1);
    await pass(120_000);
    held.open();
    const gaps = beats.slice(1).map((at, index) => at - (beats[index] ?? 0));
    expect(beats.length).toBeGreaterThan(20);
    expect(Math.max(...gaps)).toBeLessThan(6_000);
    expect(one.told).toEqual(['+ 0123']);
  });

  test('that does not come back in time is out of the group, with what is done committed, and in again when it does', async () => {
    start();
    append(0, 5);
    const held = gate();
    const one = new Reader(consumer({ maxPollIntervalMs: 10_000, autoCommitIntervalMs: 1_000_000 }), async () => {
      if (one.records.length === 3) await held.whenOpen;
    });
    await until(() => one.records.length === 3);
    await pass(9_500);
    expect(group().members.size).toBe(1);
    await pass(2_000);
    expect([group().members.size, one.told, committed(0)]).toEqual([0, ['+ 0123', '! 0123'], 2]);
    expect(one.consumer.assignment()).toEqual([]);
    held.open();
    await until(() => one.records.length === 6);
    expect(texts(one.records)).toEqual(['0/0', '0/1', '0/2', '0/2', '0/3', '0/4']);
    expect(group().members.size).toBe(1);
  });

  test('that waits for records is not late', async () => {
    start();
    const one = new Reader(consumer({ maxPollIntervalMs: 5_000 }));
    await until(() => one.consumer.assignment().length === 4);
    await pass(30_000);
    expect(one.told).toEqual(['+ 0123']);
  });

  test('hears of what its listener throws', async () => {
    start();
    const one = consumer();
    one.subscribe('t', {
      onAssigned: () => {
        throw new TypeError('no');
      },
    });
    append(0, 3);
    const reader = new Reader(one, undefined, false);
    await until(() => reader.failure !== undefined);
    expect(String(reader.failure)).toContain('rebalance listener failed: no');
    const again = new Reader(one, undefined, false);
    await until(() => again.records.length === 3);
  });

  test('has what is done committed, although its listener throws when it is told of a revocation', async () => {
    start();
    append(0, 3);
    const one = consumer({ autoCommitIntervalMs: 1_000_000 });
    one.subscribe('t', { onRevoked: () => Promise.reject(new TypeError('no')) });
    const reader = new Reader(one, undefined, false);
    await until(() => reader.records.length === 3);
    await harness.run(one.close());
    expect(committed(0)).toBe(3);
  });

  test('may seek and pause while it is told of partitions', async () => {
    start();
    appendToAll(5);
    const one = consumer();
    one.subscribe('t', {
      onAssigned: (partitions) => {
        for (const partition of partitions) one.seek(partition, 4);
        one.pause([{ topic: 't', partition: 3 }]);
      },
    });
    const reader = new Reader(one, undefined, false);
    await until(() => reader.records.length === 3);
    await pass(1_000);
    expect(texts(reader.records).sort()).toEqual(['0/4', '1/4', '2/4']);
    one.resume([{ topic: 't', partition: 3 }]);
    await until(() => reader.records.length === 4);
    expect(one.currentLag({ topic: 't', partition: 3 })).toBe(0);
  });
});

describe('a partition whose beginning cannot be found out', () => {
  const refusal = { kind: 'error', error: 'KAFKA_STORAGE_ERROR' } as const;

  test('fails a loop, and is begun by the next one once that is over', async () => {
    start();
    append(0, 3);
    const stop = harness.cluster.intercept(onMethod('ListOffsets', refusal));
    const one = new Reader(consumer());
    await until(() => one.failure !== undefined);
    expect(one.failure).toMatchObject({
      errorName: 'KAFKA_STORAGE_ERROR',
      message: expect.stringMatching(/start position of t-\d/) as string,
    });
    stop();
    const again = new Reader(one.consumer, undefined, false);
    await until(() => again.records.length === 3);
  });

  test('is begun although it was paused meanwhile', async () => {
    start();
    append(0, 3);
    const stop = harness.cluster.intercept(onMethod('ListOffsets', { kind: 'error', error: 'NOT_LEADER_OR_FOLLOWER' }));
    const one = new Reader(consumer());
    await until(() => one.consumer.assignment().length === 4);
    await pass(500);
    one.consumer.pause(one.consumer.assignment());
    await pass(500);
    stop();
    one.consumer.resume(one.consumer.assignment());
    await until(() => one.records.length === 3);
  });
});

describe('checks of options', () => {
  test('a group without a position and without a reset is told', async () => {
    start();
    append(0, 3);
    const one = new Reader(consumer({ autoOffsetReset: 'none' }));
    await until(() => one.failure !== undefined);
    expect(one.failure).toMatchObject({ errorName: 'OFFSET_OUT_OF_RANGE' });
    const { consumer: stopped } = one;
    for (const { topic, partition } of stopped.assignment())
      stopped.seek({ topic, partition }, partition === 0 ? 1 : 0);
    const again = new Reader(stopped, undefined, false);
    await until(() => again.records.length === 2);
  });

  test('who reads nothing is told, also after a subscription that was refused', async () => {
    start();
    const nothing = { errorName: 'INVALID_REQUEST', message: expect.stringContaining('no subscription or assignment') };
    const one = consumer();
    await expect(harness.run(one.batches().next())).rejects.toMatchObject(nothing);
    await expect(harness.run(one.run({ eachRecord: () => undefined }))).rejects.toMatchObject(nothing);
    harness.cluster.intercept(
      times(1, onMethod('ConsumerGroupHeartbeat', { kind: 'error', error: 'GROUP_AUTHORIZATION_FAILED' })),
    );
    one.subscribe('t');
    await expect(harness.run(one.batches().next())).rejects.toMatchObject({ errorName: 'GROUP_AUTHORIZATION_FAILED' });
    await expect(harness.run(one.batches().next())).rejects.toMatchObject(nothing);
    append(0, 1);
    const reader = new Reader(one, () => one.unsubscribe());
    await until(() => reader.failure !== undefined);
    expect([reader.records.length, reader.failure]).toEqual([1, expect.objectContaining(nothing)]);
  });

  test('what contradicts itself is refused', async () => {
    start();
    const alone = harness.client.consumer();
    for (const call of [
      () => alone.subscribe('t'),
      () => alone.commitAsync(),
      () => alone.groupMetadata(),
      () => alone.enforceRebalance(),
    ]) {
      expect(call).toThrow(expect.objectContaining({ errorName: 'INVALID_GROUP_ID' }));
    }
    await expect(alone.committed([])).rejects.toMatchObject({ errorName: 'INVALID_GROUP_ID' });
    const one = consumer();
    expect(() => one.subscribe([])).toThrow('at least one topic');
    expect(() => one.subscribe(/a/i)).toThrow(expect.objectContaining({ errorName: 'INVALID_REGULAR_EXPRESSION' }));
    one.subscribe('t');
    await expect(one.assign([{ topic: 't', partition: 0 }])).rejects.toThrow('unsubscribe() first');
    expect(() => one.position({ topic: 't', partition: 0 })).toThrow(
      't-0 is not assigned to this consumer. The group assigns',
    );
    const two = consumer();
    await harness.run(two.assign([{ topic: 't', partition: 0, position: 'earliest' }]));
    expect(() => two.subscribe('t')).toThrow('assign([]) first');
    expect(() => harness.client.consumer({ sessionTimeoutMs: 1 } as ConsumerOptions)).toThrow(
      'Unknown consumer option',
    );
  });
});

test('a consumer that is closed in the middle of a loop commits what was done and leaves', async () => {
  start();
  append(0, 5);
  const one = consumer();
  const reader = new Reader(one, async ({ offset }) => {
    if (offset === 2) await one.close();
  });
  await until(() => group().members.size === 0 && reader.records.length === 3);
  await harness.run(reader.ended);
  expect([reader.records.length, committed(0)]).toEqual([3, 2]);
});

test('waking up ends a loop that waits, or that comes back: then all is done, and closing commits it', async () => {
  start();
  const one = consumer();
  const idle = new Reader(one);
  await until(() => one.assignment().length === 4);
  one.wakeup();
  await harness.run(idle.ended);
  append(0, 5);
  const busy = new Reader(one, ({ offset }) => {
    if (offset === 2) one.wakeup();
  });
  await harness.run(busy.ended);
  expect([idle.failure, busy.failure, texts(busy.records)]).toEqual([undefined, undefined, ['0/0', '0/1', '0/2']]);
  await harness.run(one.close());
  expect(committed(0)).toBe(3);
});

test('waking up ends a run, or the next one', async () => {
  start();
  append(0, 5);
  const one = consumer();
  one.subscribe('t');
  const seen: number[] = [];
  const eachRecord = ({ offset }: ConsumerRecord): void => {
    seen.push(offset);
    if (offset === 2) one.wakeup();
  };
  one.wakeup();
  await harness.run(one.run({ eachRecord }));
  expect(seen).toEqual([]);
  await harness.run(one.run({ eachRecord }));
  await harness.run(one.close());
  expect([seen, committed(0)]).toEqual([[0, 1, 2], 3]);
});

test('what is revoked by closing may be committed by its listener', async () => {
  start();
  append(0, 5);
  const one = consumer({ enableAutoCommit: false });
  one.subscribe('t', { onRevoked: () => one.commit([{ topic: 't', partition: 0, offset: 4 }]) });
  const reader = new Reader(one, undefined, false);
  await until(() => reader.records.length === 5);
  await harness.run(one.close());
  expect(committed(0)).toBe(4);
  await expect(one.commit()).rejects.toThrow('consumer is closed');
});

test('closing takes no longer than it may', async () => {
  start();
  const one = new Reader(consumer());
  await until(() => one.consumer.assignment().length === 4);
  harness.cluster.stopBroker(1);
  harness.cluster.stopBroker(2);
  const { time } = harness.environment;
  const begun = time.monotonic();
  await harness.run(one.consumer.close(2_000));
  expect(time.monotonic() - begun).toBeLessThan(2_500);
});

test('a member says what it is', async () => {
  start();
  const seen: v1.ConsumerGroupHeartbeatRequest[] = [];
  harness.cluster.intercept(({ method, message }) => {
    if (method === 'ConsumerGroupHeartbeat') seen.push(message as v1.ConsumerGroupHeartbeatRequest);
    return undefined;
  });
  const options = { clientRack: 'r', groupRemoteAssignor: 'range', groupInstanceId: 'i', maxPollIntervalMs: 7_000 };
  const one = new Reader(consumer(options));
  await until(() => one.consumer.assignment().length === 4);
  expect(seen[0]).toMatchObject({
    groupId: 'g',
    rackId: 'r',
    assignor: 'range',
    instanceId: 'i',
    rebalanceTimeoutMs: 7_000,
    subscription: { topics: ['t'], pattern: '' },
  });
});
