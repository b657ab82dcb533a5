/** Individual rules of share groups that the randomized runs in share-group.property.test.ts rarely exercise. */
import { MetadataDelta, emptyImage } from '@barnabas/metadata';
import { v1 } from '@barnabas/protocol';
import { Backlog } from './backlog.js';
import { DEFAULT_SHARE_SETTINGS } from './settings.js';
import { ShareShard } from './share-shard.js';
import type { ShareDecision } from './share-shard.js';
import type { ShareMember } from './share-group.js';
import type { ReadRecord, SharePartition } from './share-partition.js';

const NOW = { monotonicMs: 0, wallMs: 1_000 };

let core: ShareShard;
beforeEach(() => {
  core = new ShareShard({ ...DEFAULT_SHARE_SETTINGS, maxRecordLocks: 8 });
  const settings = v1.ShareGroupSettings.create({ deliveryCountLimit: 1, deadLetterTopic: 'dead' });
  write({ records: [{ type: 'group', groupId: 'g', value: { settings, config: undefined } }], response: undefined });
});

function write<T>({ records, response }: ShareDecision<T>): T {
  for (const record of records) core.replay(record, NOW);
  return response;
}

function record(offset: number, change: Partial<ReadRecord> = {}): ReadRecord {
  return { offset, timestampMs: 0, keyHash: -1, deliverAtMs: 0, expiresAtMs: Infinity, ...change };
}

/** Creates a share partition with `count` records. */
function partition(topicId: string, count: number, change: Partial<ReadRecord> = {}, index = 0): SharePartition {
  write(core.start([{ groupId: 'g', topicId, partition: index, startOffset: 0 }]));
  const created = core.group('g')?.partition(topicId, index) as SharePartition;
  created.begin();
  created.offer(
    Array.from({ length: count }, (_, offset) => record(offset, change)),
    count,
    NOW.wallMs,
  );
  return created;
}

function member(memberId: string, topicIds: readonly string[], maxRecords: number): ShareMember {
  const created: ShareMember = {
    memberId,
    clientId: '',
    topicIds,
    maxRecords,
    demand: Infinity,
    isBlocked: false,
    unsentBytes: 0,
    holdMs: Infinity,
    held: new Set(),
    backlog: new Backlog(),
  };
  core.group('g')?.addMember(created);
  return created;
}

/** Returns the records delivered to each member, as topic/offset. */
function dispatch(): Record<string, string[]> {
  const delivered: Record<string, string[]> = {};
  for (const { member: to, partition: from, entries } of write(core.dispatch('g', NOW))) {
    delivered[to.memberId] = [
      ...(delivered[to.memberId] ?? []),
      ...entries.map(({ offset }) => `${from.sharePartition.topicId}/${offset}`),
    ];
  }
  return delivered;
}

test('a consumer gets no more records than it has requested', () => {
  partition('t', 8);
  const consumer = member('m', ['t'], 10);
  consumer.demand = 0;
  expect(dispatch()).toEqual({});
  consumer.demand = 2;
  expect(dispatch()).toEqual({ m: ['t/0', 't/1'] });
  expect(dispatch()).toEqual({});
  // The remaining records are available to other consumers.
  member('n', ['t'], 2);
  expect(dispatch()).toEqual({ n: ['t/2', 't/3'] });
});

test('a consumer that specifies partitions gets records only from those', () => {
  partition('t', 2);
  partition('u', 2);
  const consumer = member('m', ['t', 'u'], 10);
  consumer.partitions = new Map([
    ['t', new Set([1])],
    ['u', new Set([0])],
  ]);
  expect(dispatch()).toEqual({ m: ['u/0', 'u/1'] });
  consumer.partitions = new Map([['t', new Set([0])]]);
  expect(dispatch()).toEqual({ m: ['t/0', 't/1'] });
});

test('a consumer gets consecutive records from one partition, and a backlog starves no other partition', () => {
  for (let index = 0; index < 20; index++) partition('t', 200, {}, index);
  member('m', ['t'], 4);
  const served: number[] = [];
  while (served.length < 20 * 8) {
    for (const { partition: from, entries } of write(core.dispatch('g', NOW))) {
      const offsets = entries.map(({ offset }) => offset);
      expect(offsets).toHaveLength(4);
      served.push(from.sharePartition.partition);
      write(
        core.acknowledge(
          'g',
          'm',
          { ...from.sharePartition, offsets, type: v1.AcknowledgeType.ACCEPT, reason: '' },
          NOW,
        ),
      );
    }
  }
  expect(new Set(served).size).toBe(20);
});

test('each record is due for the dead-letter topic only until it is written there, even the last record of a partition', () => {
  const { sharePartition } = partition('t', 2);
  member('m', ['t'], 10);
  dispatch();
  const request = { topicId: 't', partition: 0, offsets: [0, 1], type: v1.AcknowledgeType.RELEASE, reason: 'no' };
  expect(write(core.acknowledge('g', 'm', request, NOW))).toEqual([]);
  expect([...core.deadLetters()].map(({ offset }) => offset)).toEqual([0, 1]);
  write(core.markDeadLettered(sharePartition, [0]));
  expect([...core.deadLetters()].map(({ offset }) => offset)).toEqual([1]);
  write(core.markDeadLettered(sharePartition, [1]));
  expect([...core.deadLetters()]).toEqual([]);
});

test('a share group distributes records within each consumer’s limit, from the higher-priority topic first', () => {
  partition('urgent', 3);
  partition('other', 5);
  member('one', ['urgent', 'other'], 10);
  member('two', ['urgent', 'other'], 2);
  const delivered = dispatch();
  expect(delivered['two']).toHaveLength(2);
  expect(delivered['one']).toHaveLength(6);
  expect(
    [...(delivered['one'] ?? []), ...(delivered['two'] ?? [])].filter((item) => item.startsWith('urgent')),
  ).toHaveLength(3);
  expect((delivered['one'] ?? []).findLastIndex((one) => one.startsWith('urgent'))).toBeLessThan(3);
});

test('a fast consumer gets several records at once, and a slow one no more than its share', () => {
  partition('t', 6);
  const accept = (id: string, offsets: number[], atMs: number) =>
    write(
      core.acknowledge(
        'g',
        id,
        { topicId: 't', partition: 0, offsets, type: v1.AcknowledgeType.ACCEPT, reason: '' },
        {
          ...NOW,
          monotonicMs: atMs,
        },
      ),
    );
  for (const id of ['quick', 'slow', 'other']) member(id, ['t'], 100);
  expect(Object.values(dispatch()).map(({ length }) => length)).toEqual([2, 2, 2]);
  const offsetsOf = (id: string) => [...(core.group('g')?.members.get(id)?.held ?? [])].map(({ offset }) => offset);
  accept('quick', offsetsOf('quick'), 5);
  accept('slow', offsetsOf('slow'), 5_000);
  const created = core.group('g')?.partition('t', 0);
  created?.offer(
    [6, 7, 8].map((offset) => record(offset)),
    9,
    NOW.wallMs,
  );
  expect(dispatch()).toEqual({ other: ['t/6'], quick: ['t/7', 't/8'] });
});

test('a partition delivers no more records at once than its record lock limit', () => {
  partition('t', 20);
  member('m', ['t'], 100);
  expect(dispatch()['m']).toHaveLength(8);
  expect(dispatch()).toEqual({});
});

test('a share group holds 100,000 delayed records in little memory, and releases them in order of due time', () => {
  const count = 100_000;
  const waiting = partition('t', 0);
  const before = process.memoryUsage().arrayBuffers;
  const records = function* (): Generator<ReadRecord> {
    for (let offset = 0; offset < count; offset++)
      yield record(offset, { deliverAtMs: 2_000 + ((offset * 7_919) % count) });
  };
  waiting.offer(records(), count, NOW.wallMs);
  expect(waiting.waiting).toBe(count);
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(64 * count);
  expect(waiting.takeDue(1_999, 10)).toEqual([]);
  const due = waiting.takeDue(2_002, 10);
  expect(due.map((offset) => (offset * 7_919) % count)).toEqual([0, 1, 2]);
});

test('a delayed record that was already delivered stays due, even if the clock is behind', () => {
  const created = partition('t', 0);
  const { sharePartition } = created;
  const edit = created.progress.edit(sharePartition);
  edit.try(0, { deliveries: 1, dueMs: 0, deadReason: '' });
  write({ records: edit.records(), response: undefined });
  created.offer([record(0, { deliverAtMs: NOW.wallMs + 50 })], 1, NOW.wallMs);
  member('m', ['t'], 10);
  expect(dispatch()).toEqual({ m: ['t/0'] });
});

test('the group configuration takes precedence over the settings that consumers request', () => {
  const delta = new MetadataDelta(emptyImage);
  delta.replay({ record: { $case: 'topic', topic: { name: 't', topicId: 'id' } } });
  const image = delta.apply({ offset: 1, term: 1 });
  const config = v1.ShareGroupSettings.create({ deliveryCountLimit: 7, retryBackoffMs: 0 });
  write(core.alterConfig('g', config, image));
  expect(core.group('g')?.settings).toMatchObject({
    deliveryCountLimit: 7,
    retryBackoffMs: 0,
    deadLetterTopic: 'dead',
  });
  const settings = v1.ShareGroupSettings.create({ deliveryCountLimit: 2, recordLockDurationMs: 9 });
  const joining = { groupId: 'g', memberId: 'm', clientId: '', topics: ['t'], maxRecords: 0, settings };
  write(core.join(joining, image));
  core.admit(joining, image);
  expect(core.group('g')?.settings).toMatchObject({ deliveryCountLimit: 7, recordLockDurationMs: 9 });
  const ownDeadLetterTopic = v1.ShareGroupSettings.create({ deadLetterTopic: 't' });
  expect(() => core.alterConfig('g', ownDeadLetterTopic, image)).toThrow('cannot consume its own dead letter topic');
  write(core.alterConfig('g', v1.ShareGroupSettings.create(), image));
  expect(core.group('g')?.settings).toMatchObject({ deliveryCountLimit: 2, retryBackoffMs: 1_000 });
});

describe('share group limits', () => {
  const image = emptyImage;
  const settings = (change: Partial<v1.ShareGroupSettings>) => v1.ShareGroupSettings.create(change);
  const limited = (change: Partial<typeof DEFAULT_SHARE_SETTINGS>, allGroups?: () => number) => {
    core = new ShareShard({ ...DEFAULT_SHARE_SETTINGS, ...change }, allGroups);
  };

  test('rejects a share group setting outside the limits, and clamps a stored one', () => {
    limited({
      deliveryCountLimits: { min: 2, max: 10 },
      recordLockDurationLimits: { min: 15_000, max: 60_000 },
    });
    const set = (change: Partial<v1.ShareGroupSettings>) => () => core.alterConfig('g', settings(change), image);
    expect(set({ deliveryCountLimit: 1 })).toThrow(
      'share.delivery.count.limit must be at least 2 (group.share.min.delivery.count.limit), not 1',
    );
    expect(set({ deliveryCountLimit: 11 })).toThrow('at most 10 (group.share.max.delivery.count.limit)');
    expect(set({ recordLockDurationMs: 14_999 })).toThrow(
      'share.record.lock.duration.ms must be at least 15000 (group.share.min.record.lock.duration.ms), not 14999',
    );
    expect(set({ recordLockDurationMs: 60_001 })).toThrow('share.record.lock.duration.ms must be at most 60000');
    write(set({ deliveryCountLimit: 10, recordLockDurationMs: 15_000 })());
    expect(core.group('g')?.settings).toMatchObject({ deliveryCountLimit: 10, recordLockDurationMs: 15_000 });
    const before = { settings: settings({ deliveryCountLimit: 100, recordLockDurationMs: 1 }), config: undefined };
    core.replay({ type: 'group', groupId: 'old', value: before }, NOW);
    expect(core.group('old')?.settings).toMatchObject({ deliveryCountLimit: 10, recordLockDurationMs: 15_000 });
  });

  test('no request can create a share group beyond the maximum number of groups', () => {
    let others = 1;
    limited({ maxGroups: 2 }, () => others + core.size);
    write(core.alterConfig('g', settings({}), image));
    const full = 'limit of 2 share groups';
    expect(() => core.alterConfig('h', settings({}), image)).toThrow(full);
    expect(() => core.alterOffsets('h', [])).toThrow(full);
    write(core.alterConfig('g', settings({ deliveryCountLimit: 3 }), image));
    others = 0;
    write(core.alterOffsets('h', []));
    expect(core.size).toBe(2);
  });
});

test('a record that retention would delete before its redelivery is appended again, and keeps its delivery count', () => {
  const retention = { retentionMs: 5_000, isUncertain: false };
  core = new ShareShard(DEFAULT_SHARE_SETTINGS, undefined, () => retention);
  const settings = v1.ShareGroupSettings.create({ recordLockDurationMs: 1_000, retryBackoffMs: 3_000 });
  write({ records: [{ type: 'group', groupId: 'g', value: { settings, config: undefined } }], response: undefined });
  const created = partition('t', 2, { timestampMs: NOW.wallMs });
  member('m', ['t'], 10);
  expect(dispatch()).toEqual({ m: ['t/0', 't/1'] });
  const release = { topicId: 't', partition: 0, type: v1.AcknowledgeType.RELEASE, reason: 'busy' };
  write(core.acknowledge('g', 'm', { ...release, offsets: [0] }, NOW));
  expect(core.deadLetters()).toEqual([]);
  retention.retentionMs = 3_999;
  write(core.acknowledge('g', 'm', { ...release, offsets: [1] }, NOW));
  expect(core.deadLetters()).toEqual([
    { sharePartition: created.sharePartition, offset: 1, deliveries: 1, dueMs: NOW.wallMs + 3_000, deadReason: 'busy' },
  ]);
  created.offer([record(2, { earlierDeliveries: 1 })], 3, NOW.wallMs);
  expect(write(core.dispatch('g', NOW))[0]?.entries).toMatchObject([{ offset: 2, deliveries: 2 }]);
});

test('a record’s lock starts when the record is sent to the consumer, not when it is assigned to it', () => {
  const orders = partition('t', 1);
  member('m', ['t'], 1);
  dispatch();
  const { recordLockDurationMs } = core.group('g')?.settings ?? { recordLockDurationMs: 0 };
  const afterLocks = (locks: number) => ({ ...NOW, monotonicMs: locks * recordLockDurationMs });
  for (const locks of [1, 2, 3]) expect(core.expire(afterLocks(locks)).records).toEqual([]);
  const [entry] = core.group('g')?.members.get('m')?.held ?? [];
  if (entry !== undefined) orders.sent(entry, afterLocks(5).monotonicMs);
  expect(core.expire(afterLocks(4)).records).toEqual([]);
  expect(core.expire(afterLocks(5)).records).toMatchObject([{ type: 'page', value: { tries: [{ deliveries: 1 }] } }]);
});

test('an expired record is dead-lettered with a delivery count of 0, even if the first write fails', () => {
  partition('t', 1, { expiresAtMs: 1 });
  member('m', ['t'], 1);
  const dead = [{ type: 'page', value: { tries: [{ deliveries: 0, deadReason: 'the record has expired' }] } }];
  expect(core.dispatch('g', NOW).records).toMatchObject(dead);
  core.leave('g', 'm', false, NOW);
  member('other', ['t'], 1);
  expect(core.dispatch('g', NOW).records).toMatchObject(dead);
});

describe('prefetched records', () => {
  const LIMIT = 5;
  const LOCK_MS = 1_000;
  const { ACCEPT, RENEW } = v1.AcknowledgeType;
  let now = NOW;
  let dropped: number[];

  beforeEach(() => {
    now = NOW;
    dropped = [];
    core = new ShareShard({ ...DEFAULT_SHARE_SETTINGS, deliveryCountLimit: LIMIT, recordLockDurationMs: LOCK_MS });
    write(core.alterOffsets('g', []));
    partition('t', 10);
  });

  function apply(decision: ShareDecision<unknown>): void {
    dropped.push(...(decision.abandoned ?? []).flatMap(({ offsets }) => offsets));
    write(decision);
  }

  /** Sends the available records, and returns the offset and the delivery count of each. */
  function push(): [number, number][] {
    const entries = write(core.dispatch('g', now)).flatMap((delivery) => delivery.entries);
    for (const entry of entries) entry.partition.sent(entry, now.monotonicMs + LOCK_MS);
    return entries.map(({ offset, deliveries }) => [offset, deliveries]);
  }

  function advance(ms: number): void {
    now = { ...now, monotonicMs: now.monotonicMs + ms };
    apply(core.expire(now));
  }

  const acknowledge = (type: v1.AcknowledgeType, offset: number): void =>
    apply(core.acknowledge('g', 'm', { topicId: 't', partition: 0, offsets: [offset], type, reason: '' }, now));
  const fresh = (from: number) => Array.from({ length: 10 - from }, (_, index) => [from + index, 1]);

  function pushToSuccessor(): [number, number][] {
    apply(core.leave('g', 'm', false, now));
    member('next', ['t'], 10);
    return push();
  }

  test('prefetched records keep their delivery count while the consumer renews the lock of a long job', () => {
    member('m', ['t'], 10);
    for (let round = 0; round < 4 * LIMIT; round++) {
      push();
      acknowledge(RENEW, 0);
      advance(LOCK_MS / 2);
    }
    acknowledge(ACCEPT, 0);
    expect(pushToSuccessor()).toEqual(fresh(1));
  });

  test('prefetched records keep their delivery count while the consumer hangs on an earlier record', () => {
    member('m', ['t'], 10);
    for (let round = 0; round < 4 * LIMIT; round++) {
      push();
      advance(LOCK_MS);
    }
    expect(dropped).toEqual([0]);
    expect(pushToSuccessor()).toEqual(fresh(1));
  });

  test.each(['in order', 'all at once'])(
    'a share group drops only the poison record that crashes a consumer, when records are processed %s',
    (mode) => {
      const POISON = 4;
      const accepted: number[] = [];
      for (let restart = 0; restart < 30 && dropped.length + accepted.length < 10; restart++) {
        member('m', ['t'], 10);
        for (
          let offsets = push().map(([offset]) => offset);
          offsets.length > 0;
          offsets = push().map(([afterLocks]) => afterLocks)
        ) {
          const crashAt = offsets.indexOf(POISON);
          const done = crashAt < 0 ? offsets : offsets.slice(0, mode === 'in order' ? crashAt : 0);
          for (const offset of done) acknowledge(ACCEPT, offset);
          accepted.push(...done);
          if (crashAt >= 0) break;
        }
        apply(core.leave('g', 'm', true, now));
      }
      expect(dropped).toEqual([POISON]);
      expect(accepted).toEqual([0, 1, 2, 3, 5, 6, 7, 8, 9]);
    },
  );

  test('a prefetched record counts as delivered once the consumer has acknowledged a later record', () => {
    member('m', ['t'], 4);
    push();
    acknowledge(ACCEPT, 1);
    advance(LOCK_MS);
    expect(push().slice(0, 3)).toEqual([
      [0, 2],
      [2, 2],
      [3, 1],
    ]);
  });

  test('every record that a consumer explicitly requested counts as delivered, even if its lock expires', () => {
    const consumer = member('m', ['t'], 10);
    consumer.demand = 2;
    push();
    advance(LOCK_MS);
    consumer.demand = 2;
    expect(push()).toEqual([
      [0, 2],
      [1, 2],
    ]);
  });
});

test('the last offset applies if a request names a partition twice', () => {
  core = new ShareShard(DEFAULT_SHARE_SETTINGS);
  const starts = (...offsets: number[]) => offsets.map((startOffset) => ({ topicId: 't', partition: 0, startOffset }));
  write(core.alterOffsets('g', starts(7, 5)));
  expect(core.readState('g').response.partitions).toMatchObject([{ startOffset: 5 }]);
  const decision = core.alterOffsets('g', starts(0, -1));
  write(decision);
  expect(() => core.check(decision.records)).not.toThrow();
  expect(core.readState('g').response.partitions).toEqual([]);
});

test('delivering one record visits one of a thousand idle consumers', () => {
  const visited = new Set<number>();
  for (let n = 0; n < 1_000; n++) {
    Object.defineProperty(member(`m${n}`, ['t'], 10), 'isBlocked', { get: () => !visited.add(n) });
  }
  expect(dispatch()).toEqual({});
  partition('t', 1);
  expect(Object.values(dispatch())).toEqual([['t/0']]);
  expect(visited.size).toBe(1);
});

test('a group releases the partitions of a topic once their state is deleted', () => {
  const { progress, sharePartition } = partition('t', 1);
  core.group('g')?.forget('t');
  expect(core.group('g')?.partitions()).toHaveLength(1);
  write({ records: progress.tombstones(sharePartition), response: undefined });
  core.group('g')?.forget('t');
  expect(core.group('g')?.partitions()).toEqual([]);
});
