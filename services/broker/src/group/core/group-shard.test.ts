/** The rules of group membership, one per test. group-offsets.test.ts covers offsets. */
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
  test('the first member gets all partitions at once', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    expect(one.beat()).toMatchObject({ memberEpoch: 1, heartbeatIntervalMs: 5_000 });
    expect(one.partitions).toEqual(orders(at, 0, 1, 2, 3));
    expect(state(at)).toBe('Stable');
  });

  test('a second member gets partitions only after the first has confirmed their revocation', () => {
    const at = coordinator();
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    one.beat();
    two.beat();
    expect(two.partitions).toEqual([]);
    expect(state(at)).toBe('Reconciling');
    expect(at.wakeups.at(-1)).toEqual({ groupId: 'g', memberIds: ['one'] });

    // The member must revoke two partitions but still reports all four, so nothing moves and its epoch stays.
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

  test('a late heartbeat for an older assignment does not confirm a revocation', () => {
    const at = coordinator(2);
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    one.beat();
    const late = one.request({ owned: [] });
    two.beat();
    one.beat();
    at.heartbeat({ ...late, appliedVersion: one.version - 1 });
    two.beat();
    expect(two.partitions).toEqual([]);
    // The same heartbeat with the current assignment version does confirm it.
    at.heartbeat({ ...late, appliedVersion: one.version });
    two.beat();
    expect(two.partitions).toHaveLength(1);
  });

  test('a duplicate join request does not confirm a revocation', () => {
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

  test('the partitions of a member that leaves are reassigned at once', () => {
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

  test('rejects a new member beyond group.consumer.max.size', () => {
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
  ])('returns %s for a heartbeat with %j', (error, change) => {
    const at = coordinator();
    expect(refused(() => new TestMember(at, 'one').beat(change))).toBe(error);
    expect(at.log).toEqual([]);
  });
});

describe('member epochs', () => {
  test('accepts the previous member epoch if the member owns only its assigned partitions', () => {
    const at = coordinator();
    const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
    converge(one, two);
    expect(one.epoch).toBe(2);
    expect(at.heartbeat(one.request({ memberEpoch: 1 })).memberEpoch).toBe(2);
    const tooMuch = [...one.owned, ...two.owned];
    expect(refused(() => one.beat({ memberEpoch: 1, owned: tooMuch }))).toBe('FENCED_MEMBER_EPOCH');
    expect(refused(() => one.beat({ memberEpoch: 3 }))).toBe('FENCED_MEMBER_EPOCH');
  });

  test('sends the assignment again if the response was lost', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    at.heartbeat(one.request());
    one.epoch = 1;
    expect(one.beat().assignment?.partitions).toHaveLength(4);
    expect(one.beat().assignment).toBeUndefined();
  });

  test('fences a member’s old stream, and continues on the new one without a rebalance', () => {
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

describe('a member that uses the Kafka protocol, without assignment versions', () => {
  const ofKafka = { isUnversioned: true } as const;

  test('gets a lost assignment again, and confirms a revocation by its owned partitions alone', () => {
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

  test('is assumed to own no partitions whenever it joins', () => {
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

describe('a client that resumes on a new stream', () => {
  /** Four members share four partitions. `behind` is the state of `one` from when there were two members. */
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

  test('may be several epochs behind, and gets its current assignment without a rebalance', () => {
    const { at, one, behind } = scene();
    const { partitions } = one;
    const groupEpoch = at.shard.group('g')?.epoch;
    expect(one.epoch).toBeGreaterThan(behind.memberEpoch + 1);
    expect(behind.owned.length).toBeGreaterThan(partitions.length);
    one.beat(behind);
    expect(one.partitions).toEqual(partitions);
    expect(at.shard.group('g')?.epoch).toBe(groupEpoch);
    // The same state on the old stream is fenced.
    expect(refused(() => one.beat({ ...behind, incarnation: 0 }))).toBe('FENCED_MEMBER_EPOCH');
  });

  test('is fenced if another member has owned one of its partitions in the meantime', () => {
    const { one, two, three, four, behind } = scene();
    three.leave();
    four.leave();
    two.leave();
    converge(one);
    expect(one.partitions).toHaveLength(4);
    expect(refused(() => one.beat(behind))).toBe('FENCED_MEMBER_EPOCH');
  });
});

describe('session and rebalance timeouts', () => {
  test('removes a member whose session expires, and reassigns its partitions', () => {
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

  test('honors a member’s own session timeout, even after a coordinator failover', () => {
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

  test('removes a member that does not revoke within the rebalance timeout, despite its heartbeats', () => {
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

  test('a coordinator that was stalled extends sessions by half the session timeout', () => {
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

  test('retries the removal of an expired member until it is written to the log', () => {
    const at = coordinator();
    new TestMember(at, 'one').beat();
    at.tick();
    at.pass(20_000);
    at.tick();
    at.pass(22_000);
    at.tick();
    at.pass(5_000);
    // The append fails, so the state is unchanged.
    expect(at.shard.tick(at.now, at.metadata.image)).toHaveLength(1);
    expect(state(at)).toBe('Stable');
    expect(at.shard.wakeAt - at.now.monotonicMs).toBeLessThanOrEqual(520);
    at.pass(520);
    at.tick();
    expect(state(at)).toBe('Empty');
  });

  test('a new coordinator gives every member a full session timeout', () => {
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
  /** Advances time in small steps, so that the coordinator does not appear to have stalled. */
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

  test('removes no member that still sends heartbeats, is a different client, or is not relayed', () => {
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

  test('a static member that rejoins with a new member id keeps its partitions without a rebalance', () => {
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

  test('a static member that does not rejoin is removed when its session expires', () => {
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

  test('the error for deleting a group explains that stopped static members still count', () => {
    const at = coordinator();
    converge(member(at, 'one'), new TestMember(at, 'other'));
    expect(() => at.shard.deleteGroup('g')).toThrow(/active members \(2\)\. Stop them first\.$/);
    member(at, 'one').beat({ memberEpoch: -2 });
    expect(() => at.shard.deleteGroup('g')).toThrow(/static members \(1\) count/);
  });

  test('rejects a join with the instance id of an active member', () => {
    const at = coordinator();
    member(at, 'one').beat();
    expect(refused(() => member(at, 'two').beat())).toBe('UNRELEASED_INSTANCE_ID');
    at.passAwake(50_000);
    member(at, 'two').beat();
  });

  test('a static member that leaves temporarily releases the partitions that it was revoking', () => {
    const at = coordinator();
    const [one, two] = [member(at, 'one'), new TestMember(at, 'two')];
    one.beat();
    two.beat();
    one.beat();
    one.beat({ memberEpoch: -2 });
    two.beat();
    expect(two.partitions).toHaveLength(2);
  });

  test('a dynamic member can neither leave temporarily nor become static', () => {
    const at = coordinator();
    const one = new TestMember(at, 'one');
    one.beat();
    expect(refused(() => one.beat({ memberEpoch: -2 }))).toBe('INVALID_REQUEST');
    expect(refused(() => member(at, 'one').beat())).toBe('INVALID_REQUEST');
  });

  test('a static member that rejoins with the same id and incarnation joins as a new member', () => {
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

describe('topic changes', () => {
  test('rebalances when a subscribed topic is expanded, created or deleted', () => {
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

  test('a pattern subscription includes matching topics as they are created', () => {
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

  test('a new coordinator rebalances if topic metadata changed during the failover', () => {
    const at = coordinator(2);
    const one = new TestMember(at, 'one');
    one.beat();
    at.metadata.grow('orders', 3);
    at.move();
    one.beat();
    expect(one.partitions).toHaveLength(3);
  });

  test('balances partitions across members in different racks', () => {
    const metadata = new TestMetadata(['a', 'b', 'c']);
    metadata.addTopic('orders', 6, (partition) => [1 + (partition % 3)]);
    const at = coordinator(6, { metadata });
    const members = ['c', 'b', 'a'].map((rackId) => new TestMember(at, `in-${rackId}`, { rackId }));
    // All members join before any partition is assigned, so that stickiness does not affect placement.
    for (const one of members) one.beat({ topicNames: ['none'] });
    for (const one of members) one.beat({ topicNames: ['orders'] });
    converge(...members);
    expect(members.map((one) => one.partitions.length)).toEqual([2, 2, 2]);
  });

  test('uses the assignor that most members prefer', () => {
    const at = coordinator(4);
    const members = ['one', 'two'].map((id) => new TestMember(at, id, { serverAssignor: 'range' }));
    converge(...members);
    expect(members.map((one) => one.partitions)).toEqual([orders(at, 0, 1), orders(at, 2, 3)]);
  });
});

describe('a partially written decision', () => {
  test.each([1, 2, 3, 4, 5, 6])(
    'the group converges after a failover that kept only %i records of a decision',
    (keep) => {
      const at = coordinator();
      const [one, two] = [new TestMember(at, 'one'), new TestMember(at, 'two')];
      one.beat();
      at.take(at.shard.heartbeat(two.request(), at.now, at.metadata.image), keep);
      at.move();
      converge(one, two);
      expect([...one.partitions, ...two.partitions].sort()).toEqual(orders(at, 0, 1, 2, 3));
      expect(state(at)).toBe('Stable');
    },
  );
});

describe('administration', () => {
  test('lists, describes and deletes groups', () => {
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
