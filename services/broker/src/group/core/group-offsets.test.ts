/** The rules of offsets that groups commit, one by one. */
import { partitionKey } from '../../coordinator/core/partition-key.js';
import { TestMetadata } from '../../coordinator/core/test-kit/metadata.js';
import type { TestCoordinator } from './test-kit/coordinator.js';
import { coordinator, refused, state } from './test-kit/coordinator.js';
import { TestMember } from './test-kit/member.js';

describe('offsets', () => {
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

  test('outlive the coordinator, with all that was committed', () => {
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

  test('are committed by the owner, at the epoch of the partition or a later one', () => {
    const at = coordinator(2);
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    one.beat();
    two.beat();
    one.beat();
    // One is at epoch 1 still and gives a partition up; it may commit both until it has.
    const [kept, moved] = [one.owned[0]?.partition ?? -1, 1 - (one.owned[0]?.partition ?? -1)];
    expect([commit(at, one, kept, 1), commit(at, one, moved, 5)]).toEqual([undefined, undefined]);
    expect(commit(at, two, moved, 4)).toBe('STALE_MEMBER_EPOCH');
    one.beat();
    two.beat();
    // The commit was on its way when the partition moved on.
    expect(commit(at, one, moved, 3)).toBe('STALE_MEMBER_EPOCH');
    expect(committed(at, moved)).toBe(5);
    expect(commit(at, two, moved, 6)).toBeUndefined();
    // What one kept it may commit with the epoch it knew; two has had its partition since epoch 2 only.
    expect(commit(at, one, kept, 7, { memberEpoch: 1 })).toBeUndefined();
    expect(commit(at, two, moved, 8, { memberEpoch: 1 })).toBe('STALE_MEMBER_EPOCH');
  });

  test('are refused where member id, incarnation or epoch is not as the group has it', () => {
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

  test('do not go back by a commit that was late, but by one that says so', () => {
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

  test('do not go back by a commit that went back and is late, also after the coordinator has moved', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    one.beat();
    const steps = [
      [9, 0, 9],
      [4, 1, 4],
      [6, 1, 6],
      // Another attempt at what was committed before.
      [4, 1, 6],
      [9, 0, 6],
      // Back again, and the same once more.
      [2, 2, 2],
      [3, 2, 3],
      [6, 1, 3],
      [2, 2, 3],
      // Forward on purpose, and back, without a commit in between.
      [1, 4, 1],
      [8, 3, 1],
    ] as const;
    for (const [offset, rewinds, expected] of steps) {
      expect(commit(at, one, 0, offset, { rewinds })).toBeUndefined();
      expect([offset, rewinds, committed(at, 0)]).toEqual([offset, rewinds, expected]);
      at.move({ compacted: true });
    }
    // Who does not count goes on from what is committed.
    expect(commit(at, one, 0, 0)).toBeUndefined();
    expect(commit(at, one, 0, 5)).toBeUndefined();
    expect(committed(at, 0)).toBe(5);
    // As a client of Kafka commits.
    for (const offset of [2, 7, 1]) {
      expect(commit(at, one, 0, offset, { rewinds: 0, replaces: true })).toBeUndefined();
      expect(committed(at, 0)).toBe(offset);
    }
    for (const rewinds of [-1, 0.5, 2 ** 31]) expect(commit(at, one, 0, 6, { rewinds })).toBe('INVALID_REQUEST');
  });

  test('are counted by a reset, so that the next owner goes on behind it', () => {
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

  test('are committed and reset by any client while there are no members', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    expect(commit(at, one, 0, 9, nonMember)).toBeUndefined();
    expect(commit(at, one, 0, 3, nonMember)).toBeUndefined();
    expect(committed(at, 0)).toBe(3);
    expect(state(at)).toBe('Empty');
  });

  test('stand or fall one by one', () => {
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

  test('are deleted where no member subscribes to their topic', () => {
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

  test('go with their topic, seen to be deleted, and not with one that this broker has not heard of', () => {
    const at = coordinator();
    commit(at, new TestMember(at, 'one'), 0, 9, nonMember);
    const behind = new TestMetadata();
    at.take(at.shard.metadataChanged(behind.image));
    expect(committed(at, 0)).toBe(9);
    const topicId = at.metadata.topicId('orders');
    at.follow(at.metadata.remove('orders'));
    expect(at.shard.group('g')?.offsets.get(partitionKey(topicId, 0))).toBeUndefined();
  });

  test('do not count for a topic that is made anew, which the group is told to have read for as long as they would last', () => {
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

  test('expire, and then the group; not while its topic is subscribed to', () => {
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

  test('that are copies stay as long as their topic is a mirror, and as long as others after its promotion', () => {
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

    // Readers of the mirror are this cluster's own.
    at.follow(at.metadata.mirror('orders', 'mirroring'));
    expect(copy(true)).toBeUndefined();
    expect(copy(false)).toBeUndefined();
    at.passAwake(4_300_000);
    expect(at.shard.group('g')).toBeUndefined();
  });
});
