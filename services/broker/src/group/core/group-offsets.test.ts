/** The rules for committed offsets, one per test. */
import { partitionKey } from '../../coordinator/core/partition-key.js';
import { TestMetadata } from '../../coordinator/core/test-kit/metadata.js';
import type { TestCoordinator } from './test-kit/coordinator.js';
import { coordinator, refused, state } from './test-kit/coordinator.js';
import { TestMember } from './test-kit/member.js';

describe('committed offsets', () => {
  const commit = (at: TestCoordinator, member: TestMember, partition: number, offset: number, change = {}) => {
    const { groupId, memberId, memberEpoch, incarnation, rewinds, replaces } = {
      ...member.request(),
      ...change,
    } as ReturnType<TestMember['request']> & { rewinds?: number; replaces?: boolean };
    const topicId = at.metadata.topicId('orders');
    const offsets = [{ topicId, partition, offset, leaderEpoch: 3, metadata: 'm', rewinds, replaces }];
    return at.commit({ groupId, memberId, memberEpoch, incarnation, offsets })[0];
  };
  const committed = (at: TestCoordinator, partition: number) => {
    const topicId = at.metadata.topicId('orders');
    const nonMember = { groupId: 'g', memberId: '', memberEpoch: -1, incarnation: 0 };
    return at.take(at.shard.fetchOffsets({ ...nonMember, partitions: [{ topicId, partition }] }, at.metadata.image))[0]
      ?.offset;
  };
  const nonMember = { memberId: '', memberEpoch: -1, incarnation: 0 };

  test('committed offsets and their metadata survive a coordinator failover', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    one.beat();
    expect(commit(at, one, 0, 17)).toBeUndefined();
    at.move({ compacted: true });
    const fetched = at.take(at.shard.fetchOffsets({ groupId: 'g', ...nonMember }, at.metadata.image));
    expect(fetched).toEqual([
      {
        topicId: at.metadata.topicId('orders'),
        partition: 0,
        offset: 17,
        leaderEpoch: 3,
        metadata: 'm',
        commitTimestampMs: at.now.wallMs,
        rewinds: 0,
      },
    ]);
    expect(committed(at, 1)).toBe(-1);
  });

  test('only the partition’s owner can commit, at its assignment epoch or later', () => {
    const at = coordinator(2);
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    one.beat();
    two.beat();
    one.beat();
    // Member one is still at epoch 1 and is revoking a partition. It may commit both until it has done so.
    const [kept, moved] = [one.owned[0]?.partition ?? -1, 1 - (one.owned[0]?.partition ?? -1)];
    expect([commit(at, one, kept, 1), commit(at, one, moved, 5)]).toEqual([undefined, undefined]);
    expect(commit(at, two, moved, 4)).toBe('STALE_MEMBER_EPOCH');
    one.beat();
    two.beat();
    // This commit was in flight when the partition moved.
    expect(commit(at, one, moved, 3)).toBe('STALE_MEMBER_EPOCH');
    expect(committed(at, moved)).toBe(5);
    expect(commit(at, two, moved, 6)).toBeUndefined();
    // Member one may commit its remaining partition at epoch 1. Member two has owned its partition only since epoch 2.
    expect(commit(at, one, kept, 7, { memberEpoch: 1 })).toBeUndefined();
    expect(commit(at, two, moved, 8, { memberEpoch: 1 })).toBe('STALE_MEMBER_EPOCH');
  });

  test('rejects a commit or fetch with the wrong member id, incarnation or epoch', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one', { incarnation: 1 });
    one.beat();
    expect(refused(() => commit(at, one, 0, 1, { memberId: 'two' }))).toBe('UNKNOWN_MEMBER_ID');
    expect(refused(() => commit(at, one, 0, 1, { incarnation: 0 }))).toBe('FENCED_MEMBER_EPOCH');
    expect(refused(() => commit(at, one, 0, 1, { memberEpoch: 9 }))).toBe('STALE_MEMBER_EPOCH');
    expect(refused(() => commit(at, one, 0, 1, { memberEpoch: 0 }))).toBe('STALE_MEMBER_EPOCH');
    expect(refused(() => commit(at, one, 0, 1, nonMember))).toBe('UNKNOWN_MEMBER_ID');
    const fetch = (change: object) => () => at.shard.fetchOffsets({ ...one.request(), ...change }, at.metadata.image);
    expect(refused(fetch({ memberEpoch: 9 }))).toBe('STALE_MEMBER_EPOCH');
    expect(refused(fetch({ memberId: 'two' }))).toBe('UNKNOWN_MEMBER_ID');
    expect(refused(fetch({}))).toBeUndefined();
  });

  test('ignores a late commit of a lower offset, but applies an explicit rewind', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    one.beat();
    expect(commit(at, one, 0, 9)).toBeUndefined();
    const records = at.log.length;
    expect(commit(at, one, 0, 4)).toBeUndefined();
    expect([committed(at, 0), at.log.length]).toEqual([9, records]);
    expect(commit(at, one, 0, 4, { rewinds: 1 })).toBeUndefined();
    expect(committed(at, 0)).toBe(4);
  });

  test('ignores late commits from before the latest rewind, even after a coordinator failover', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    one.beat();
    const steps = [
      [9, 0, 9],
      [4, 1, 4],
      [6, 1, 6],
      // Retries of earlier commits.
      [4, 1, 6],
      [9, 0, 6],
      // A second rewind, followed by more retries.
      [2, 2, 2],
      [3, 2, 3],
      [6, 1, 3],
      [2, 2, 3],
      // Two seeks, forward and back, without a commit in between.
      [1, 4, 1],
      [8, 3, 1],
    ] as const;
    for (const [offset, rewinds, expected] of steps) {
      expect(commit(at, one, 0, offset, { rewinds })).toBeUndefined();
      expect([offset, rewinds, committed(at, 0)]).toEqual([offset, rewinds, expected]);
      at.move({ compacted: true });
    }
    // A client that does not count rewinds can only advance the committed offset.
    expect(commit(at, one, 0, 0)).toBeUndefined();
    expect(commit(at, one, 0, 5)).toBeUndefined();
    expect(committed(at, 0)).toBe(5);
    // A Kafka client's commit always replaces the offset.
    for (const offset of [2, 7, 1]) {
      expect(commit(at, one, 0, offset, { rewinds: 0, replaces: true })).toBeUndefined();
      expect(committed(at, 0)).toBe(offset);
    }
    for (const rewinds of [-1, 0.5, 2 ** 31]) expect(commit(at, one, 0, 6, { rewinds })).toBe('INVALID_REQUEST');
  });

  test('an offset reset counts as a rewind, which the next owner continues from', () => {
    const at = coordinator();
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    expect(commit(at, one, 0, 9, nonMember)).toBeUndefined();
    expect(commit(at, one, 0, 3, { ...nonMember, rewinds: 7 })).toBeUndefined();
    expect(commit(at, one, 0, 5, nonMember)).toBeUndefined();
    two.beat();
    const topicId = at.metadata.topicId('orders');
    const fetched = at.take(
      at.shard.fetchOffsets({ ...two.request(), partitions: [{ topicId, partition: 0 }] }, at.metadata.image),
    );
    expect(fetched).toMatchObject([{ offset: 5, rewinds: 1 }]);
    expect(commit(at, two, 0, 6, { rewinds: 1 })).toBeUndefined();
    expect(committed(at, 0)).toBe(6);
  });

  test('any client can commit and reset offsets while the group is empty', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    expect(commit(at, one, 0, 9, nonMember)).toBeUndefined();
    expect(commit(at, one, 0, 3, nonMember)).toBeUndefined();
    expect(committed(at, 0)).toBe(3);
    expect(state(at)).toBe('Empty');
  });

  test('validates each partition of a commit independently', () => {
    const at = coordinator(2);
    const one = new TestMember(at, 'one');
    one.beat();
    const topicId = at.metadata.topicId('orders');
    const offset = { topicId, partition: 0, offset: 1, leaderEpoch: -1, metadata: '' };
    const offsets = [
      offset,
      { ...offset, partition: 2 },
      { ...offset, topicId: 'nowhere' },
      { ...offset, offset: -1 },
      { ...offset, leaderEpoch: -2 },
      { ...offset, metadata: 'ü'.repeat(2_049) },
      { ...offset, partition: 1, metadata: 'ü'.repeat(2_048) },
    ];
    expect(at.commit({ ...one.request(), offsets })).toEqual([
      undefined,
      'UNKNOWN_TOPIC_OR_PARTITION',
      'UNKNOWN_TOPIC_ID',
      'INVALID_REQUEST',
      'INVALID_REQUEST',
      'OFFSET_METADATA_TOO_LARGE',
      undefined,
    ]);
  });

  test('deletes offsets only if no member subscribes to their topic', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    one.beat();
    commit(at, one, 0, 9);
    const topicId = at.metadata.topicId('orders');
    const remove = () =>
      at
        .take(at.shard.deleteOffsets('g', [{ topicId, partition: 0 }], at.metadata.image))
        .map(({ error }) => error?.errorName);
    expect(remove()).toEqual(['GROUP_SUBSCRIBED_TO_TOPIC']);
    one.leave();
    expect(remove()).toEqual([undefined]);
    expect(committed(at, 0)).toBe(-1);
    expect(refused(() => at.shard.deleteOffsets('h', [], at.metadata.image))).toBe('GROUP_ID_NOT_FOUND');
  });

  test('deletes offsets with their topic, but not because the broker’s metadata lags', () => {
    const at = coordinator();
    commit(at, new TestMember(at, 'one'), 0, 9, nonMember);
    const behind = new TestMetadata();
    at.take(at.shard.metadataChanged(behind.image));
    expect(committed(at, 0)).toBe(9);
    const topicId = at.metadata.topicId('orders');
    at.follow(at.metadata.remove('orders'));
    expect(at.shard.group('g')?.offsets.get(partitionKey(topicId, 0))).toBeUndefined();
  });

  test('discards the offsets of a recreated topic, and reports the recreation until they would expire', () => {
    const at = coordinator(2, { settings: { offsetsRetentionMs: 3_600_000 } });
    for (const partition of [0, 1]) commit(at, new TestMember(at, 'one'), partition, 9, nonMember);
    const found = () => {
      const partitions = [{ topicId: at.metadata.topicId('orders'), partition: 1 }];
      const request = { groupId: 'g', ...nonMember, partitions };
      return at
        .take(at.shard.fetchOffsets(request, at.metadata.image))
        .map(({ offset, recreated }) => [offset, recreated]);
    };
    expect(found()).toEqual([[9, undefined]]);
    at.follow(at.metadata.remove('orders'));
    expect([state(at), at.shard.group('g')?.offsets.size, at.shard.group('g')?.deletedTopics.size]).toEqual([
      'Dead',
      0,
      1,
    ]);
    at.follow(at.metadata.addTopic('orders', 2));
    expect(found()).toEqual([[-1, true]]);
    at.move({ compacted: true });
    expect(found()).toEqual([[-1, true]]);
    commit(at, new TestMember(at, 'one'), 1, 3, nonMember);
    expect(found()).toEqual([[3, undefined]]);
    at.passAwake(4_300_000);
    expect(found()).toEqual([[-1, undefined]]);
    expect(at.shard.group('g')).toBeUndefined();
  });

  test('expires offsets and then the group, but not while a member subscribes to the topic', () => {
    const at = coordinator(1, { settings: { offsetsRetentionMs: 3_600_000 } });
    const one = new TestMember(at, 'one');
    one.beat();
    commit(at, one, 0, 9);
    const stay = (ms: number) => {
      for (let left = ms; left > 0; left -= 30_000) {
        at.pass(30_000);
        one.beat();
        at.tick();
      }
    };
    stay(8_000_000);
    expect(committed(at, 0)).toBe(9);
    one.leave();
    at.passAwake(3_000_000);
    expect(committed(at, 0)).toBe(9);
    at.passAwake(1_300_000);
    expect(at.shard.group('g')).toBeUndefined();
    at.move({ compacted: true });
    expect(at.shard.size).toBe(0);
  });

  test('mirrored offsets do not expire until their topic is promoted', () => {
    const at = coordinator(1, { settings: { offsetsRetentionMs: 3_600_000 } });
    const topicId = at.metadata.topicId('orders');
    const copy = (mirrored: boolean) => {
      const offsets = [{ topicId, partition: 0, offset: 9, leaderEpoch: -1, metadata: '', mirrored }];
      return at.commit({ groupId: 'g', ...nonMember, offsets })[0];
    };
    expect(copy(true)).toBe('POLICY_VIOLATION');
    at.follow(at.metadata.mirror('orders', 'mirroring'));
    expect(copy(true)).toBeUndefined();
    at.passAwake(8_000_000);
    at.move({ compacted: true });
    at.passAwake(8_000_000);
    expect(committed(at, 0)).toBe(9);
    at.follow(at.metadata.mirror('orders', 'promoted'));
    at.passAwake(3_000_000);
    at.move({ compacted: true });
    expect(committed(at, 0)).toBe(9);
    at.passAwake(1_300_000);
    expect(at.shard.group('g')).toBeUndefined();

    // Offsets that local consumers commit on a mirror expire as usual.
    at.follow(at.metadata.mirror('orders', 'mirroring'));
    expect(copy(true)).toBeUndefined();
    expect(copy(false)).toBeUndefined();
    at.passAwake(4_300_000);
    expect(at.shard.group('g')).toBeUndefined();
  });
});
