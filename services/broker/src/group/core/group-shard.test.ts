/** The rules of membership, one by one. Those of offsets: group-offsets.test.ts. */
import type { ErrorName } from '@barnabas/protocol';
import { partitionKey } from '../../coordinator/core/partition-key.js';
import { TestMetadata } from '../../coordinator/core/test-kit/metadata.js';
import type { HeartbeatRequest } from './heartbeat-request.js';
import { coordinator, refused, state } from './test-kit/coordinator.js';
import type { TestCoordinator } from './test-kit/coordinator.js';
import { TestMember, converge } from './test-kit/member.js';

const orders = (at: TestCoordinator, ...partitions: number[]) =>
  partitions.map((partition) => partitionKey(at.metadata.topicId('orders'), partition));

describe('joining and leaving', () => {
  test('the first member gets everything at once', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    expect(one.beat()).toMatchObject({ memberEpoch: 1, heartbeatIntervalMs: 5_000 });
    expect(one.partitions).toEqual(orders(at, 0, 1, 2, 3));
    expect(state(at)).toBe('Stable');
  });

  test('a second one gets only what the first has confirmed to have given up, and only that stops', () => {
    const at = coordinator();
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    one.beat();
    two.beat();
    expect(two.partitions).toEqual([]);
    expect(state(at)).toBe('Reconciling');
    expect(at.wakeups.at(-1)).toEqual({ groupId: 'g', memberIds: ['one'] });

    // Told to give two up, it says that it still has all four: nothing moves, and its epoch stays.
    const before = one.owned;
    expect(one.beat().assignment?.partitions).toHaveLength(2);
    one.beat({ owned: before });
    two.beat();
    expect([one.epoch, two.partitions]).toEqual([1, []]);

    one.beat();
    expect(at.wakeups.at(-1)).toEqual({ groupId: 'g', memberIds: ['two'] });
    two.beat();
    expect([one.epoch, two.epoch]).toEqual([2, 2]);
    expect([...one.partitions, ...two.partitions].sort()).toEqual(orders(at, 0, 1, 2, 3));
    expect(state(at)).toBe('Stable');
  });

  test('what is heard late of an older assignment confirms nothing', () => {
    const at = coordinator(2);
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    one.beat();
    const late = one.request({ owned: [] });
    two.beat();
    one.beat();
    at.heartbeat({ ...late, appliedVersion: one.version - 1 });
    two.beat();
    expect(two.partitions).toEqual([]);
    // The same without a version is a Kafka client's, whose heartbeats come in order.
    at.heartbeat({ ...late, appliedVersion: one.version });
    two.beat();
    expect(two.partitions).toHaveLength(1);
  });

  test('a join that comes once more does not confirm that partitions are given up', () => {
    const at = coordinator(2);
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    const join = one.request();
    one.beat();
    two.beat();
    one.beat();
    at.heartbeat(join);
    two.beat();
    expect(two.partitions).toEqual([]);
    // A join with a higher incarnation does: the member has started over, and owns nothing.
    at.heartbeat({ ...join, incarnation: 1 });
    two.beat();
    expect(two.partitions).toHaveLength(1);
  });

  test('one that leaves makes room at once', () => {
    const at = coordinator();
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    converge(one, two);
    two.leave();
    one.beat();
    expect(one.partitions).toHaveLength(4);
    one.leave();
    expect(state(at)).toBe('Empty');
    expect(refused(() => one.beat({ memberEpoch: 3 }))).toBe('UNKNOWN_MEMBER_ID');
  });

  test('group.consumer.max.size is kept', () => {
    const at = coordinator(4, { settings: { maxSize: 1 } });
    new TestMember(at, 'one').beat();
    expect(refused(() => new TestMember(at, 'two').beat())).toBe('GROUP_MAX_SIZE_REACHED');
    new TestMember(at, 'one').beat();
  });

  test.each<[ErrorName, Parameters<TestMember['beat']>[0]]>([
    ['INVALID_GROUP_ID', { groupId: '' }],
    ['INVALID_GROUP_ID', { groupId: 'x'.repeat(256) }],
    ['INVALID_REQUEST', { memberId: '' }],
    ['INVALID_REQUEST', { memberEpoch: -3 }],
    ['INVALID_REQUEST', { incarnation: -1 }],
    ['INVALID_REQUEST', { rebalanceTimeoutMs: 0 }],
    ['INVALID_REQUEST', { owned: [{ topicId: 'x', partition: 0 }] }],
    ['INVALID_TOPIC_EXCEPTION', { topicNames: ['no/topic'] }],
    ['INVALID_REGULAR_EXPRESSION', { topicPattern: '(' }],
    ['UNSUPPORTED_ASSIGNOR', { serverAssignor: 'best' }],
  ])('%s for %j', (error, change) => {
    const at = coordinator();
    expect(refused(() => new TestMember(at, 'one').beat(change))).toBe(error);
    expect(at.log).toEqual([]);
  });
});

describe('epochs', () => {
  test('the epoch before is accepted once more, of a member that owns no more than it should', () => {
    const at = coordinator();
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    converge(one, two);
    expect(one.epoch).toBe(2);
    expect(at.heartbeat(one.request({ memberEpoch: 1 })).memberEpoch).toBe(2);
    const tooMuch = [...one.owned, ...two.owned];
    expect(refused(() => one.beat({ memberEpoch: 1, owned: tooMuch }))).toBe('FENCED_MEMBER_EPOCH');
    expect(refused(() => one.beat({ memberEpoch: 3 }))).toBe('FENCED_MEMBER_EPOCH');
  });

  test('an answer that was lost comes again', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    at.heartbeat(one.request());
    one.epoch = 1;
    expect(one.beat().assignment?.partitions).toHaveLength(4);
    expect(one.beat().assignment).toBeUndefined();
  });

  test('a stream that the member has left behind is fenced, and the new one goes on without a rebalance', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    one.beat();
    const groupEpoch = at.shard.group('g')?.epoch;
    const resumed = new TestMember(at, 'one', { incarnation: 1 });
    resumed.epoch = one.epoch;
    expect(resumed.beat().assignment?.partitions).toHaveLength(4);
    expect(at.shard.group('g')?.epoch).toBe(groupEpoch);
    expect(refused(() => one.beat())).toBe('FENCED_MEMBER_EPOCH');
    expect(refused(() => one.leave())).toBe('FENCED_MEMBER_EPOCH');
    at.move();
    expect(refused(() => one.beat())).toBe('FENCED_MEMBER_EPOCH');
    resumed.beat();
  });
});

describe('a member of Kafka’s own protocol, which counts nothing', () => {
  const ofKafka = { isUnversioned: true } as const;

  test('has an answer that was lost in the next one, and confirms by what it owns alone', () => {
    const at = coordinator();
    const [one, two] = [new TestMember(at, 'one', ofKafka), new TestMember(at, 'two', ofKafka)];
    one.beat(ofKafka);
    two.beat(ofKafka);
    const { owned, appliedVersion, ...same } = one.request(ofKafka);
    expect([owned, appliedVersion]).toEqual([expect.any(Array), 1]);
    const lost = at.heartbeat(same);
    expect(lost.assignment?.partitions).toHaveLength(2);
    expect(at.heartbeat(same)).toEqual(lost);
    at.heartbeat({ ...same, owned: lost.assignment?.partitions ?? [] });
    expect(two.beat(ofKafka).assignment?.partitions).toHaveLength(2);
  });

  test('owns nothing whenever it joins', () => {
    const at = coordinator();
    const [one, two] = [new TestMember(at, 'one', ofKafka), new TestMember(at, 'two')];
    one.beat(ofKafka);
    two.beat();
    one.beat(ofKafka);
    one.forget();
    expect(one.beat(ofKafka).assignment?.partitions).toHaveLength(2);
    two.beat();
    expect(two.partitions).toHaveLength(2);
  });
});

describe('a client that goes on in a new stream', () => {
  /** Three share four partitions; `behind` is what the client of `one` had heard when there were two. */
  const scene = () => {
    const at = coordinator();
    const [one, two, three, four] = ['one', 'two', 'three', 'four'].map((id) => new TestMember(at, id));
    if (one === undefined || two === undefined || three === undefined || four === undefined) throw new Error();
    converge(one, two);
    const behind = { memberEpoch: one.epoch, owned: one.owned, appliedVersion: -1, incarnation: 1 };
    converge(one, two, three);
    converge(one, two, three, four);
    return { at, one, two, three, four, behind };
  };

  test('may be epochs behind: it hears what it has not any more, and nothing moves', () => {
    const { at, one, behind } = scene();
    const { partitions } = one;
    const groupEpoch = at.shard.group('g')?.epoch;
    expect(one.epoch).toBeGreaterThan(behind.memberEpoch + 1);
    expect(behind.owned.length).toBeGreaterThan(partitions.length);
    one.beat(behind);
    expect(one.partitions).toEqual(partitions);
    expect(at.shard.group('g')?.epoch).toBe(groupEpoch);
    // Its old stream is no more behind than it was, and over.
    expect(refused(() => one.beat({ ...behind, incarnation: 0 }))).toBe('FENCED_MEMBER_EPOCH');
  });

  test('is fenced if another member had one of its partitions meanwhile', () => {
    const { one, two, three, four, behind } = scene();
    three.leave();
    four.leave();
    two.leave();
    converge(one);
    expect(one.partitions).toHaveLength(4);
    expect(refused(() => one.beat(behind))).toBe('FENCED_MEMBER_EPOCH');
  });
});

describe('time', () => {
  test('a silent member is removed, and its partitions go to the others', () => {
    const at = coordinator();
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    converge(one, two);
    for (let beats = 0; beats < 5; beats++) {
      at.passAwake(10_000);
      two.beat();
    }
    expect(two.partitions).toHaveLength(4);
    expect(refused(() => one.beat())).toBe('UNKNOWN_MEMBER_ID');
  });

  test('a member may have a session of its own, also at the next coordinator', () => {
    const at = coordinator();
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    converge(one, two);
    at.move();
    one.beat({ sessionTimeoutMs: 6_000 });
    at.passAwake(5_000);
    expect(two.partitions).toHaveLength(2);
    one.beat({ sessionTimeoutMs: 6_000 });
    at.passAwake(7_000);
    two.beat();
    expect(two.partitions).toHaveLength(4);
    expect(refused(() => one.beat())).toBe('UNKNOWN_MEMBER_ID');
  });

  test('one that does not give up in time is removed, though it is heard from', () => {
    const at = coordinator(2);
    const one = new TestMember(at, 'one', { rebalanceTimeoutMs: 20_000 });
    const two = new TestMember(at, 'two');
    one.beat();
    const all = one.owned;
    two.beat();
    one.beat();
    for (let beats = 0; beats < 3; beats++) {
      at.passAwake(5_000);
      one.beat({ owned: all });
      two.beat();
    }
    expect(two.partitions).toEqual([]);
    at.passAwake(6_000);
    expect(refused(() => one.beat({ owned: all }))).toBe('UNKNOWN_MEMBER_ID');
    two.beat();
    expect(two.partitions).toHaveLength(2);
  });

  test('a coordinator that stood still forgives half a session', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    one.beat();
    at.tick();
    at.pass(60_000);
    at.tick();
    one.beat();
    at.passAwake(50_000);
    expect(refused(() => one.beat())).toBe('UNKNOWN_MEMBER_ID');
  });

  test('a member stays due until its removal is in the log', () => {
    const at = coordinator();
    new TestMember(at, 'one').beat();
    at.tick();
    at.pass(20_000);
    at.tick();
    at.pass(22_000);
    at.tick();
    at.pass(5_000);
    // The append is refused: nothing has happened.
    expect(at.shard.tick(at.now, at.metadata.image)).toHaveLength(1);
    expect(state(at)).toBe('Stable');
    expect(at.shard.wakeAt - at.now.monotonicMs).toBeLessThanOrEqual(520);
    at.pass(520);
    at.tick();
    expect(state(at)).toBe('Empty');
  });

  test('a new coordinator gives everybody the whole time', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    one.beat();
    at.passAwake(40_000);
    at.move();
    at.passAwake(40_000);
    one.beat();
    expect(one.partitions).toHaveLength(4);
  });
});

describe('a client that joins again without resuming its broken stream', () => {
  const relayed = (at: TestCoordinator, id: string, options: Partial<HeartbeatRequest> = {}) => {
    const member = new TestMember(at, id, options);
    const beat = member.beat.bind(member);
    member.beat = (change) => beat({ isRelayed: true, ...change });
    return member;
  };
  /** In steps, as a coordinator that is not stalled wakes up for each deadline. */
  const pass = (at: TestCoordinator, ms: number): void => {
    for (let passed = 0; passed < ms; passed += 500) {
      at.pass(500);
      at.tick();
    }
  };

  test('gets its partitions once the old member has missed a heartbeat', () => {
    const at = coordinator();
    relayed(at, 'old').beat();
    const again = relayed(at, 'again');
    again.beat();
    pass(at, 8_500);
    again.beat();
    expect(again.partitions).toHaveLength(4);
  });

  test('gets the same partitions as a static member, and nothing else moves', () => {
    const at = coordinator();
    const [old, other] = [relayed(at, 'old', { instanceId: 'i' }), relayed(at, 'other')];
    converge(old, other);
    const epoch = at.shard.group('g')?.epoch;
    const again = relayed(at, 'again', { instanceId: 'i' });
    expect(refused(() => again.beat())).toBe('UNRELEASED_INSTANCE_ID');
    pass(at, 8_500);
    again.beat();
    expect([again.partitions, at.shard.group('g')?.epoch]).toEqual([old.partitions, epoch]);
  });

  test('removes no member that sends its heartbeat, differs from it, or sends heartbeats itself', () => {
    const at = coordinator();
    const [alive, different, direct] = [relayed(at, 'a'), relayed(at, 'b', { clientId: 'x' }), new TestMember(at, 'c')];
    for (const member of [alive, different, direct, relayed(at, 'new')]) member.beat();
    pass(at, 5_000);
    alive.beat();
    pass(at, 30_000);
    expect(at.shard.group('g')?.members.size).toBe(4);
  });

  test('removes no member because the coordinator was stalled', () => {
    const at = coordinator();
    for (const id of ['one', 'two']) relayed(at, id).beat();
    at.pass(15_000);
    pass(at, 1_000);
    expect(at.shard.group('g')?.members.size).toBe(2);
  });
});

describe('static members', () => {
  const member = (at: TestCoordinator, id: string) => new TestMember(at, id, { instanceId: 'i1' });

  test('one that leaves for a moment comes back under another id, and nothing moves', () => {
    const at = coordinator();
    const [one, other] = [member(at, 'one'), new TestMember(at, 'other')];
    converge(one, other);
    const [owned, epoch] = [one.partitions, at.shard.group('g')?.epoch];
    one.beat({ memberEpoch: -2 });
    other.beat();
    const again = member(at, 'again');
    again.beat();
    expect(again.partitions).toEqual(owned);
    expect(at.shard.group('g')?.epoch).toBe(epoch);
    expect(refused(() => member(at, 'one').beat({ memberEpoch: 2 }))).toBe('FENCED_INSTANCE_ID');
  });

  test('one that does not come back is removed when its session is over', () => {
    const at = coordinator();
    const [one, other] = [member(at, 'one'), new TestMember(at, 'other')];
    converge(one, other);
    one.beat({ memberEpoch: -2 });
    for (let beats = 0; beats < 5; beats++) {
      expect(other.partitions).toHaveLength(2);
      at.passAwake(10_000);
      other.beat();
    }
    expect(other.partitions).toHaveLength(4);
  });

  test('who wants to delete the group of one that has stopped hears what he waits for', () => {
    const at = coordinator();
    converge(member(at, 'one'), new TestMember(at, 'other'));
    expect(() => at.shard.deleteGroup('g')).toThrow(/active members \(2\)\. Stop them first\.$/);
    member(at, 'one').beat({ memberEpoch: -2 });
    expect(() => at.shard.deleteGroup('g')).toThrow(/static members \(1\) count/);
  });

  test('the instance id of a living member is not to be had', () => {
    const at = coordinator();
    member(at, 'one').beat();
    expect(refused(() => member(at, 'two').beat())).toBe('UNRELEASED_INSTANCE_ID');
    at.passAwake(50_000);
    member(at, 'two').beat();
  });

  test('what it was giving up is given up when it leaves for a moment', () => {
    const at = coordinator();
    const [one, two] = [member(at, 'one'), new TestMember(at, 'two')];
    one.beat();
    two.beat();
    one.beat();
    one.beat({ memberEpoch: -2 });
    two.beat();
    expect(two.partitions).toHaveLength(2);
  });

  test('a dynamic member cannot leave for a moment, nor change into a static one', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    one.beat();
    expect(refused(() => one.beat({ memberEpoch: -2 }))).toBe('INVALID_REQUEST');
    expect(refused(() => member(at, 'one').beat())).toBe('INVALID_REQUEST');
  });

  test('one that comes back under the same id and incarnation joins as a new member', () => {
    const at = coordinator();
    const [one, two] = [member(at, 'one'), new TestMember(at, 'two')];
    one.beat();
    one.beat({ memberEpoch: -2 });
    two.beat();
    one.forget();
    one.beat();
    two.beat();
    expect([one.epoch, one.partitions.length, two.partitions.length]).toEqual([2, 2, 2]);
  });
});

describe('topics', () => {
  test('a topic that grows, appears or goes makes a new target', () => {
    const at = coordinator(2);
    const one = new TestMember(at, 'one', { topicNames: ['orders', 'later'] });
    one.beat();
    at.follow(at.metadata.grow('orders', 5));
    expect(at.wakeups.at(-1)).toEqual({ groupId: 'g', memberIds: ['one'] });
    one.beat();
    expect(one.partitions).toHaveLength(5);
    at.follow(at.metadata.addTopic('later', 1));
    one.beat();
    expect(one.partitions).toHaveLength(6);
    at.follow(at.metadata.remove('orders'));
    converge(one);
    expect(one.partitions).toHaveLength(1);
    const epoch = at.shard.group('g')?.epoch;
    at.follow(at.metadata.addTopic('unrelated', 3));
    expect(at.shard.group('g')?.epoch).toBe(epoch);
  });

  test('a pattern takes in topics as they come', () => {
    const at = coordinator(2);
    const one = new TestMember(at, 'one', { topicNames: [], topicPattern: 'or.*' });
    at.metadata.addTopic('__consumer_offsets', 3);
    one.beat();
    expect(one.partitions).toHaveLength(2);
    at.follow(at.metadata.addTopic('orion', 1));
    at.follow(at.metadata.addTopic('other', 1));
    one.beat();
    expect(one.partitions).toHaveLength(3);
    one.beat({ topicPattern: '', topicNames: ['other'] });
    converge(one);
    expect(one.partitions).toHaveLength(1);
  });

  test('a coordinator that has seen other metadata than the last one makes a new assignment', () => {
    const at = coordinator(2);
    const one = new TestMember(at, 'one');
    one.beat();
    at.metadata.grow('orders', 3);
    at.move();
    one.beat();
    expect(one.partitions).toHaveLength(3);
  });

  test('members get what is in their rack', () => {
    const metadata = new TestMetadata(['a', 'b', 'c']);
    metadata.addTopic('orders', 6, (partition) => [1 + (partition % 3)]);
    const at = coordinator(6, { metadata });
    const members = ['c', 'b', 'a'].map((rackId) => new TestMember(at, `in-${rackId}`, { rackId }));
    // All there before the first target: what is placed at once is placed well.
    for (const one of members) one.beat({ topicNames: ['none'] });
    for (const one of members) one.beat({ topicNames: ['orders'] });
    converge(...members);
    expect(members.map((one) => one.partitions.length)).toEqual([2, 2, 2]);
  });

  test('the assignor that most prefer is used', () => {
    const at = coordinator(4);
    const members = ['one', 'two'].map((id) => new TestMember(at, id, { serverAssignor: 'range' }));
    converge(...members);
    expect(members.map((one) => one.partitions)).toEqual([orders(at, 0, 1), orders(at, 2, 3)]);
  });
});

describe('a decision that is cut off', () => {
  test.each([1, 2, 3, 4, 5, 6])('after %i records leaves a group that goes on', (keep) => {
    const at = coordinator();
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    one.beat();
    at.take(at.shard.heartbeat(two.request(), at.now, at.metadata.image), keep);
    at.move();
    converge(one, two);
    expect([...one.partitions, ...two.partitions].sort()).toEqual(orders(at, 0, 1, 2, 3));
    expect(state(at)).toBe('Stable');
  });
});

describe('administration', () => {
  test('lists, describes and deletes', () => {
    const at = coordinator(1);
    const one = new TestMember(at, 'one');
    one.beat();
    new TestMember(at, 'x', { groupId: 'h' }).beat();
    new TestMember(at, 'x', { groupId: 'h' }).beat({ memberEpoch: -1 });
    const list = (...states: ('Empty' | 'Stable')[]) =>
      at.take(at.shard.listGroups(new Set(states))).map(({ groupId, state: is, members }) => [groupId, is, members]);
    expect(list()).toEqual([
      ['g', 'Stable', 1],
      ['h', 'Empty', 0],
    ]);
    expect(list('Empty')).toEqual([['h', 'Empty', 0]]);
    const topicId = at.metadata.topicId('orders');
    expect(at.take(at.shard.describeGroup('g'))).toMatchObject({
      state: 'Stable',
      epoch: 1,
      members: [{ memberId: 'one', assignment: [{ topicId, partition: 0 }], target: [{ topicId, partition: 0 }] }],
    });
    expect(refused(() => at.shard.deleteGroup('g'))).toBe('NON_EMPTY_GROUP');
    expect(refused(() => at.shard.deleteGroup('nobody'))).toBe('GROUP_ID_NOT_FOUND');
    expect(refused(() => at.shard.describeGroup('nobody'))).toBe('GROUP_ID_NOT_FOUND');
    one.leave();
    at.take(at.shard.deleteGroup('g'));
    expect(list()).toEqual([['h', 'Empty', 0]]);
    at.move({ compacted: true });
    expect(list()).toEqual([['h', 'Empty', 0]]);
  });
});
