/** The rules for committed offsets, one per test. */
import { RETAINED_OFFSET } from '@barnabas/protocol';
import { partitionKey } from '../../../coordinator/core/partition-key.js';
import { TestMetadata } from '../../../coordinator/core/test-kit/metadata.js';
import type { TestCoordinator } from '../test-kit/coordinator.js';
import { createCoordinator, errorNameOf, state } from '../test-kit/coordinator.js';
import { TestMember } from '../test-kit/member.js';

describe('committed offsets', () => {
  const commit = (coordinator: TestCoordinator, member: TestMember, partition: number, offset: number, change = {}) => {
    const { groupId, memberId, memberEpoch, incarnation, rewinds, replaces } = {
      ...member.request(),
      ...change,
    } as ReturnType<TestMember['request']> & { rewinds?: number; replaces?: boolean };
    const topicId = coordinator.metadata.topicId('orders');
    const offsets = [{ topicId, partition, offset, leaderEpoch: 3, metadata: 'm', rewinds, replaces }];
    return coordinator.commit({ groupId, memberId, memberEpoch, incarnation, offsets })[0];
  };
  const committedOffset = (coordinator: TestCoordinator, partition: number) => {
    const topicId = coordinator.metadata.topicId('orders');
    const nonMember = { groupId: 'g', memberId: '', memberEpoch: -1, incarnation: 0 };
    return coordinator.take(
      coordinator.shard.fetchOffsets(
        { ...nonMember, partitions: [{ topicId, partition }] },
        coordinator.metadata.image,
      ),
    )[0]?.offset;
  };
  const nonMember = { memberId: '', memberEpoch: -1, incarnation: 0 };

  test('committed offsets and their metadata survive a coordinator failover', () => {
    const coordinator = createCoordinator();
    const firstMember = new TestMember(coordinator, 'one');
    firstMember.heartbeat();
    expect(commit(coordinator, firstMember, 0, 17)).toBeUndefined();
    coordinator.move({ compacted: true });
    const fetched = coordinator.take(
      coordinator.shard.fetchOffsets({ groupId: 'g', ...nonMember }, coordinator.metadata.image),
    );
    expect(fetched).toEqual([
      {
        topicId: coordinator.metadata.topicId('orders'),
        partition: 0,
        offset: 17,
        leaderEpoch: 3,
        metadata: 'm',
        commitTimestampMs: coordinator.now.wallMs,
        rewinds: 0,
      },
    ]);
    expect(committedOffset(coordinator, 1)).toBe(-1);
  });

  test('only the partition’s owner can commit its offset, at its assignment epoch or later', () => {
    const coordinator = createCoordinator(2);
    const [one, two] = [new TestMember(coordinator, 'one'), new TestMember(coordinator, 'two')];
    one.heartbeat();
    two.heartbeat();
    one.heartbeat();
    // Member one is still at epoch 1 and is revoking a partition. It may commit both until it has done so.
    const [kept, moved] = [one.owned[0]?.partition ?? -1, 1 - (one.owned[0]?.partition ?? -1)];
    expect([commit(coordinator, one, kept, 1), commit(coordinator, one, moved, 5)]).toEqual([undefined, undefined]);
    expect(commit(coordinator, two, moved, 4)).toBe('STALE_MEMBER_EPOCH');
    one.heartbeat();
    two.heartbeat();
    // This commit was in flight when the partition moved.
    expect(commit(coordinator, one, moved, 3)).toBe('STALE_MEMBER_EPOCH');
    expect(committedOffset(coordinator, moved)).toBe(5);
    expect(commit(coordinator, two, moved, 6)).toBeUndefined();
    // Member one may commit its remaining partition at epoch 1. Member two has owned its partition only since epoch 2.
    expect(commit(coordinator, one, kept, 7, { memberEpoch: 1 })).toBeUndefined();
    expect(commit(coordinator, two, moved, 8, { memberEpoch: 1 })).toBe('STALE_MEMBER_EPOCH');
  });

  test('rejects an offset commit or fetch with the wrong member id, incarnation or epoch', () => {
    const coordinator = createCoordinator();
    const firstMember = new TestMember(coordinator, 'one', { incarnation: 1 });
    firstMember.heartbeat();
    expect(errorNameOf(() => commit(coordinator, firstMember, 0, 1, { memberId: 'two' }))).toBe('UNKNOWN_MEMBER_ID');
    expect(errorNameOf(() => commit(coordinator, firstMember, 0, 1, { incarnation: 0 }))).toBe('FENCED_MEMBER_EPOCH');
    expect(errorNameOf(() => commit(coordinator, firstMember, 0, 1, { memberEpoch: 9 }))).toBe('STALE_MEMBER_EPOCH');
    expect(errorNameOf(() => commit(coordinator, firstMember, 0, 1, { memberEpoch: 0 }))).toBe('STALE_MEMBER_EPOCH');
    expect(errorNameOf(() => commit(coordinator, firstMember, 0, 1, nonMember))).toBe('UNKNOWN_MEMBER_ID');
    const fetch = (change: object) => () =>
      coordinator.shard.fetchOffsets({ ...firstMember.request(), ...change }, coordinator.metadata.image);
    expect(errorNameOf(fetch({ memberEpoch: 9 }))).toBe('STALE_MEMBER_EPOCH');
    expect(errorNameOf(fetch({ memberId: 'two' }))).toBe('UNKNOWN_MEMBER_ID');
    expect(errorNameOf(fetch({}))).toBeUndefined();
  });

  test('ignores a late offset commit of a lower offset, but applies an explicit rewind', () => {
    const coordinator = createCoordinator();
    const firstMember = new TestMember(coordinator, 'one');
    firstMember.heartbeat();
    expect(commit(coordinator, firstMember, 0, 9)).toBeUndefined();
    const records = coordinator.log.length;
    expect(commit(coordinator, firstMember, 0, 4)).toBeUndefined();
    expect([committedOffset(coordinator, 0), coordinator.log.length]).toEqual([9, records]);
    expect(commit(coordinator, firstMember, 0, 4, { rewinds: 1 })).toBeUndefined();
    expect(committedOffset(coordinator, 0)).toBe(4);
  });

  test('ignores late offset commits from before the latest rewind, even after a coordinator failover', () => {
    const coordinator = createCoordinator();
    const firstMember = new TestMember(coordinator, 'one');
    firstMember.heartbeat();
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
      expect(commit(coordinator, firstMember, 0, offset, { rewinds })).toBeUndefined();
      expect([offset, rewinds, committedOffset(coordinator, 0)]).toEqual([offset, rewinds, expected]);
      coordinator.move({ compacted: true });
    }
    // A client that does not count rewinds can only advance the committed offset.
    expect(commit(coordinator, firstMember, 0, 0)).toBeUndefined();
    expect(commit(coordinator, firstMember, 0, 5)).toBeUndefined();
    expect(committedOffset(coordinator, 0)).toBe(5);
    // A Kafka client's commit always replaces the offset.
    for (const offset of [2, 7, 1]) {
      expect(commit(coordinator, firstMember, 0, offset, { rewinds: 0, replaces: true })).toBeUndefined();
      expect(committedOffset(coordinator, 0)).toBe(offset);
    }
    for (const rewinds of [-1, 0.5, 2 ** 31])
      expect(commit(coordinator, firstMember, 0, 6, { rewinds })).toBe('INVALID_REQUEST');
  });

  test('the next owner of a partition continues from an offset that was reset to a lower value', () => {
    const coordinator = createCoordinator();
    const [one, two] = [new TestMember(coordinator, 'one'), new TestMember(coordinator, 'two')];
    expect(commit(coordinator, one, 0, 9, nonMember)).toBeUndefined();
    expect(commit(coordinator, one, 0, 3, { ...nonMember, rewinds: 7 })).toBeUndefined();
    expect(commit(coordinator, one, 0, 5, nonMember)).toBeUndefined();
    two.heartbeat();
    const topicId = coordinator.metadata.topicId('orders');
    const fetched = coordinator.take(
      coordinator.shard.fetchOffsets(
        { ...two.request(), partitions: [{ topicId, partition: 0 }] },
        coordinator.metadata.image,
      ),
    );
    expect(fetched).toMatchObject([{ offset: 5, rewinds: 1 }]);
    expect(commit(coordinator, two, 0, 6, { rewinds: 1 })).toBeUndefined();
    expect(committedOffset(coordinator, 0)).toBe(6);
  });

  test('any client can commit and reset offsets while the group is empty', () => {
    const coordinator = createCoordinator();
    const firstMember = new TestMember(coordinator, 'one');
    expect(commit(coordinator, firstMember, 0, 9, nonMember)).toBeUndefined();
    expect(commit(coordinator, firstMember, 0, 3, nonMember)).toBeUndefined();
    expect(committedOffset(coordinator, 0)).toBe(3);
    expect(state(coordinator)).toBe('Empty');
  });

  test('validates each partition of an offset commit independently', () => {
    const coordinator = createCoordinator(2);
    const firstMember = new TestMember(coordinator, 'one');
    firstMember.heartbeat();
    const topicId = coordinator.metadata.topicId('orders');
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
    expect(coordinator.commit({ ...firstMember.request(), offsets })).toEqual([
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
    const coordinator = createCoordinator();
    const firstMember = new TestMember(coordinator, 'one');
    firstMember.heartbeat();
    commit(coordinator, firstMember, 0, 9);
    const topicId = coordinator.metadata.topicId('orders');
    const remove = () =>
      coordinator
        .take(coordinator.shard.deleteOffsets('g', [{ topicId, partition: 0 }], coordinator.metadata.image))
        .map(({ error }) => error?.errorName);
    expect(remove()).toEqual(['GROUP_SUBSCRIBED_TO_TOPIC']);
    firstMember.leave();
    expect(remove()).toEqual([undefined]);
    expect(committedOffset(coordinator, 0)).toBe(-1);
    expect(errorNameOf(() => coordinator.shard.deleteOffsets('h', [], coordinator.metadata.image))).toBe(
      'GROUP_ID_NOT_FOUND',
    );
  });

  test('committed offsets are deleted with their topic, but not when the topic is only missing from lagging metadata', () => {
    const coordinator = createCoordinator();
    commit(coordinator, new TestMember(coordinator, 'one'), 0, 9, nonMember);
    const behind = new TestMetadata();
    coordinator.take(coordinator.shard.metadataChanged(behind.image));
    expect(committedOffset(coordinator, 0)).toBe(9);
    const topicId = coordinator.metadata.topicId('orders');
    coordinator.follow(coordinator.metadata.remove('orders'));
    expect(coordinator.shard.group('g')?.offsets.get(partitionKey(topicId, 0))).toBeUndefined();
  });

  test('the coordinator discards the offsets of a recreated topic, and reports the recreation until they would have expired', () => {
    const coordinator = createCoordinator(2, { settings: { offsetsRetentionMs: 3_600_000 } });
    for (const partition of [0, 1]) commit(coordinator, new TestMember(coordinator, 'one'), partition, 9, nonMember);
    const found = () => {
      const partitions = [{ topicId: coordinator.metadata.topicId('orders'), partition: 1 }];
      const request = { groupId: 'g', ...nonMember, partitions };
      return coordinator
        .take(coordinator.shard.fetchOffsets(request, coordinator.metadata.image))
        .map(({ offset, recreated }) => [offset, recreated]);
    };
    expect(found()).toEqual([[9, undefined]]);
    coordinator.follow(coordinator.metadata.remove('orders'));
    expect([
      state(coordinator),
      coordinator.shard.group('g')?.offsets.size,
      coordinator.shard.group('g')?.deletedTopics.size,
    ]).toEqual(['Dead', 0, 1]);
    coordinator.follow(coordinator.metadata.addTopic('orders', 2));
    expect(found()).toEqual([[-1, true]]);
    coordinator.move({ compacted: true });
    expect(found()).toEqual([[-1, true]]);
    commit(coordinator, new TestMember(coordinator, 'one'), 1, 3, nonMember);
    expect(found()).toEqual([[3, undefined]]);
    coordinator.advanceInSteps(4_300_000);
    expect(found()).toEqual([[-1, undefined]]);
    expect(coordinator.shard.group('g')).toBeUndefined();
  });

  test('committed offsets do not expire while the clock is not trusted', () => {
    const coordinator = createCoordinator(1, { settings: { offsetsRetentionMs: 3_600_000 } });
    commit(coordinator, new TestMember(coordinator, 'one'), 0, 9, nonMember);
    coordinator.advance(8_000_000);
    coordinator.now = { ...coordinator.now, expiry: { expiryNow: () => 0 } };
    coordinator.tick();
    expect(committedOffset(coordinator, 0)).toBe(9);
    coordinator.advance(8_000_000);
    coordinator.tick();
    expect(state(coordinator)).toBe('Dead');
  });

  test('committed offsets and then their group expire, but not while a member subscribes to the topic', () => {
    const coordinator = createCoordinator(1, { settings: { offsetsRetentionMs: 3_600_000 } });
    const firstMember = new TestMember(coordinator, 'one');
    firstMember.heartbeat();
    commit(coordinator, firstMember, 0, 9);
    const advanceWithHeartbeats = (ms: number) => {
      for (let remainingMs = ms; remainingMs > 0; remainingMs -= 30_000) {
        coordinator.advance(30_000);
        firstMember.heartbeat();
        coordinator.tick();
      }
    };
    advanceWithHeartbeats(8_000_000);
    expect(committedOffset(coordinator, 0)).toBe(9);
    firstMember.leave();
    coordinator.advanceInSteps(3_000_000);
    expect(committedOffset(coordinator, 0)).toBe(9);
    coordinator.advanceInSteps(1_300_000);
    expect(coordinator.shard.group('g')).toBeUndefined();
    coordinator.move({ compacted: true });
    expect(coordinator.shard.size).toBe(0);
  });

  test('the offsets of a group with a retained commit do not expire, even after a reset', () => {
    const coordinator = createCoordinator(2, { settings: { offsetsRetentionMs: 3_600_000 } });
    const topicId = coordinator.metadata.topicId('orders');
    const set = (partition: number, offset: number, metadata: string) =>
      coordinator.commit({
        groupId: 'g',
        ...nonMember,
        offsets: [{ topicId, partition, offset, leaderEpoch: -1, metadata }],
      });
    set(0, 9, `${RETAINED_OFFSET} partitions=2`);
    set(1, 4, '');
    set(0, 5, '');
    coordinator.advanceInSteps(8_000_000);
    expect([committedOffset(coordinator, 0), committedOffset(coordinator, 1)]).toEqual([5, 4]);
    set(0, 5, 'another owner');
    coordinator.advanceInSteps(8_000_000);
    expect(coordinator.shard.group('g')).toBeUndefined();
  });

  test('mirrored offsets do not expire until their topic is promoted', () => {
    const coordinator = createCoordinator(1, { settings: { offsetsRetentionMs: 3_600_000 } });
    const topicId = coordinator.metadata.topicId('orders');
    const copy = (mirrored: boolean) => {
      const offsets = [{ topicId, partition: 0, offset: 9, leaderEpoch: -1, metadata: '', mirrored }];
      return coordinator.commit({ groupId: 'g', ...nonMember, offsets })[0];
    };
    expect(copy(true)).toBe('POLICY_VIOLATION');
    coordinator.follow(coordinator.metadata.mirror('orders', 'mirroring'));
    expect(copy(true)).toBeUndefined();
    coordinator.advanceInSteps(8_000_000);
    coordinator.move({ compacted: true });
    coordinator.advanceInSteps(8_000_000);
    expect(committedOffset(coordinator, 0)).toBe(9);
    coordinator.follow(coordinator.metadata.mirror('orders', 'promoted'));
    coordinator.advanceInSteps(3_000_000);
    coordinator.move({ compacted: true });
    expect(committedOffset(coordinator, 0)).toBe(9);
    coordinator.advanceInSteps(1_300_000);
    expect(coordinator.shard.group('g')).toBeUndefined();

    // Offsets that local consumers commit on a mirror expire as usual.
    coordinator.follow(coordinator.metadata.mirror('orders', 'mirroring'));
    expect(copy(true)).toBeUndefined();
    expect(copy(false)).toBeUndefined();
    coordinator.advanceInSteps(4_300_000);
    expect(coordinator.shard.group('g')).toBeUndefined();
  });
});
