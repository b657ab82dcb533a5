/** The work of one operation beside many members or topics, counted in steps, and the release of unused state. */
import { TopicPattern } from '@barnabas/protocol';
import { uniformAssignor } from './assignors/uniform-assignor.js';
import { ClassicGroup } from './classic/classic-group-state.js';
import { MemberTimers } from './consumer/member-timers.js';
import { PatternTable } from './subscription.js';
import { createCoordinator, state } from './test-kit/coordinator.js';
import { GROUP, TestInstance, settle as settleTasks, streamsCoordinator } from './test-kit/instance.js';
import { TestMember, converge } from './test-kit/member.js';

const PROTOCOLS = [{ name: 'range', metadata: Buffer.alloc(0) }];
const CLASSIC = { clientId: '', clientHost: '', sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000 };

afterEach(() => jest.restoreAllMocks());

test('a join wakes only the members of a large group whose partitions move', () => {
  const coordinator = createCoordinator(51);
  const members = Array.from({ length: 50 }, (_, n) => new TestMember(coordinator, `member-${n}`));
  const settle = (): void => {
    for (let round = 0; round < 5; round++) for (const member of members) member.heartbeat();
    expect(state(coordinator)).toBe('Stable');
  };
  settle();
  coordinator.wakeups = [];
  const last = new TestMember(coordinator, 'last');
  last.heartbeat();
  members.push(last);
  settle();
  expect(coordinator.wakeups.flatMap(({ memberIds }) => memberIds)).toEqual([expect.any(String), 'last']);
});

test('a few members with many partitions also share one assignment', () => {
  const coordinator = createCoordinator(2_500);
  const assignments = jest.spyOn(uniformAssignor, 'assign');
  const members = Array.from({ length: 10 }, (_, n) => new TestMember(coordinator, `member-${n}`));
  for (const member of members) member.heartbeat();
  expect(assignments).toHaveBeenCalledTimes(4);
  coordinator.advanceInSteps(300);
  converge(...members);
  expect(assignments).toHaveBeenCalledTimes(5);
  expect(members.map(({ owned }) => owned.length)).toEqual(Array(10).fill(250));
});

describe('a large group', () => {
  function largeGroup(options = {}) {
    const coordinator = createCoordinator(160);
    const members = Array.from({ length: 80 }, (_, n) => new TestMember(coordinator, `member-${n}`, options));
    for (const member of members) member.heartbeat();
    return { coordinator, members, assignments: jest.spyOn(uniformAssignor, 'assign') };
  }

  test('computes one assignment for the members that join within an interval, and wakes them', () => {
    const { coordinator, members, assignments } = largeGroup();
    expect([state(coordinator), members[79]?.owned]).toEqual(['Assigning', []]);
    expect(coordinator.shard.wakeAt).toBeLessThanOrEqual(100);
    coordinator.wakeups = [];
    coordinator.advanceInSteps(100);
    expect(assignments).toHaveBeenCalledTimes(1);
    expect(coordinator.wakeups.flatMap(({ memberIds }) => memberIds)).toContain('member-79');
    converge(...members);
    expect(new Set(members.map(({ owned }) => owned.length))).toEqual(new Set([2]));
  });

  test('gets its deferred assignment from the next coordinator', () => {
    const { coordinator, members } = largeGroup();
    coordinator.move({ compacted: true });
    converge(...members);
    expect([state(coordinator), members[79]?.owned.length]).toEqual(['Stable', 2]);
  });

  test('computes one assignment for all members that expire together', () => {
    const { coordinator, members, assignments } = largeGroup();
    const survivors = members.slice(0, 10);
    coordinator.advanceInSteps(30_000);
    converge(...survivors);
    assignments.mockClear();
    coordinator.advanceInSteps(20_000);
    expect(assignments).toHaveBeenCalledTimes(1);
    converge(...survivors);
    expect(survivors.map(({ owned }) => owned.length)).toEqual(Array(10).fill(16));
  });

  test('revokes a topic at once when a member unsubscribes from it', () => {
    const { coordinator, members } = largeGroup();
    coordinator.metadata.addTopic('other', 1);
    members[0]?.heartbeat({ topicNames: ['other'] });
    expect(members[0]?.owned).toEqual([]);
  });

  test('examines each similar member once when a client seems to reconnect', () => {
    const suspect = jest.spyOn(MemberTimers.prototype, 'suspect');
    largeGroup({ isRelayed: true });
    expect(suspect).toHaveBeenCalledTimes(79);
  });

  test('of stream processors also combines the joins of an interval', () => {
    const coordinator = streamsCoordinator(40);
    const instances = Array.from({ length: 80 }, (_, n) => new TestInstance(coordinator, `member-${n}`));
    for (const instance of instances) instance.join();
    const { epoch, targetEpoch } = coordinator.shard.group(GROUP) ?? { epoch: 0, targetEpoch: 0 };
    expect(epoch - targetEpoch).toBe(15);
    coordinator.advanceInSteps(100);
    expect(coordinator.shard.group(GROUP)?.targetEpoch).toBe(epoch);
    settleTasks(instances);
    expect(new Set(instances.map(({ active }) => active.length))).toEqual(new Set([1]));
  });
});

test('a pattern examines only the new topic', () => {
  const { metadata } = createCoordinator();
  for (let n = 0; n < 100; n++) metadata.addTopic(`topic-${n}`, 1);
  const patterns = new PatternTable();
  patterns.topicsOf('topic.*', metadata.image);
  metadata.addTopic('topic-new', 1);
  const [matches, scans] = [
    jest.spyOn(TopicPattern.prototype, 'matches'),
    jest.spyOn(metadata.image.topics.idsByName, 'keys'),
  ];
  expect(patterns.topicsOf('topic.*', metadata.image).size).toBe(101);
  expect([matches.mock.calls.length, scans.mock.calls.length]).toEqual([1, 0]);
});

test('a classic group checks a joining member without visiting the others', () => {
  const group = new ClassicGroup('g', 0);
  for (let n = 0; n < 100; n++)
    group.put({ ...CLASSIC, id: `${n}`, instanceId: `host-${n}`, protocols: PROTOCOLS, assignment: Buffer.alloc(0) });
  group.remove('8');
  const scans = jest.spyOn(group.members, 'values');
  expect([group.holderOf('host-7')?.id, group.holderOf('host-8')]).toEqual(['7', undefined]);
  expect([group.accepts('7', '', PROTOCOLS), group.accepts('new', '', PROTOCOLS)]).toEqual([true, true]);
  expect(group.accepts('7', '', [{ name: 'other', metadata: Buffer.alloc(0) }])).toBe(false);
  expect(scans).not.toHaveBeenCalled();
});

test('a classic group with members forgets the producers of old transactions', () => {
  const coordinator = createCoordinator();
  const { shard } = coordinator;
  coordinator.take(
    shard.endTransaction(
      'g',
      { producerId: 1, producerEpoch: 1, committed: true, keepsPartitions: false },
      coordinator.now,
    ),
  );
  coordinator.advance(2 * 86_400_000);
  const join = {
    groupId: 'g',
    memberId: 'm',
    instanceId: '',
    begins: true,
    protocolType: 'work',
    protocols: PROTOCOLS,
  };
  coordinator.take(shard.joinGroup({ ...CLASSIC, ...join }, coordinator.now));
  expect(shard.group('g')?.transactions.size).toBe(1);
  coordinator.tick();
  expect(shard.group('g')?.transactions.size ?? 0).toBe(0);
});
