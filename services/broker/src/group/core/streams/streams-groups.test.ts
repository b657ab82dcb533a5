/** The rules of streams groups, one per test. streams-groups.property.test.ts has the randomized runs. */
import { v1 } from '@barnabas/protocol';
import { errorNameOf } from '../test-kit/coordinator.js';
import { GROUP, TOPOLOGY, TestInstance, settle, streamsCoordinator } from '../test-kit/instance.js';
import { configureTopology } from './topology.js';

const { StreamsStatusCode } = v1;

test('a streams group assigns tasks evenly after the initial rebalance delay', () => {
  const coordinator = streamsCoordinator(4, { initialRebalanceDelayMs: 3_000 });
  const [a, b] = [new TestInstance(coordinator, 'a'), new TestInstance(coordinator, 'b')];
  a.join();
  b.join();
  expect([a.epoch, a.tasks.size, a.statuses]).toEqual([1, 0, [StreamsStatusCode.ASSIGNMENT_DELAYED]]);
  coordinator.advance(3_000);
  coordinator.tick();
  settle([a, b]);
  expect([a.active.length, b.active.length, a.statuses]).toEqual([4, 4, []]);
  // Each member gets half of each subtopology, because stateful tasks are balanced separately.
  expect(a.active.filter((key) => key.startsWith('active/1/'))).toHaveLength(2);
});

test('a streams group moves a task only after its owner has released it', () => {
  const coordinator = streamsCoordinator();
  const [a, b] = [new TestInstance(coordinator, 'a'), new TestInstance(coordinator, 'b')];
  a.join();
  expect(a.active).toHaveLength(8);
  const before = a.tasks;
  b.join();
  expect(b.active).toHaveLength(0);
  // The member must release some tasks, but still reports all of them.
  a.heartbeat();
  const kept = a.tasks;
  expect(kept.size).toBe(4);
  a.tasks = before;
  a.heartbeat();
  b.heartbeat();
  expect(b.active).toHaveLength(0);
  a.tasks = kept;
  a.heartbeat();
  b.heartbeat();
  expect(b.active).toHaveLength(4);
  expect([...a.tasks].filter((key) => b.tasks.has(key))).toEqual([]);
});

test('a streams group removes a member whose session expires or that releases its tasks too late', () => {
  const coordinator = streamsCoordinator();
  const [a, b] = [
    new TestInstance(coordinator, 'a', { rebalanceTimeoutMs: 10_000 }),
    new TestInstance(coordinator, 'b'),
  ];
  a.join();
  const all = a.tasks;
  b.join();
  a.heartbeat();
  const advance = (seconds: number, each: () => void = () => undefined): void => {
    for (let second = 0; second < seconds; second++) {
      coordinator.advance(1_000);
      coordinator.tick();
      each();
    }
  };
  advance(9, () => {
    a.tasks = all;
    a.heartbeat();
  });
  b.heartbeat();
  expect(b.active).toHaveLength(0);
  advance(1);
  b.heartbeat();
  expect(b.active).toHaveLength(8);
  expect(errorNameOf(() => a.heartbeat())).toBe('UNKNOWN_MEMBER_ID');
  advance(44);
  expect(coordinator.shard.listGroups(new Set()).response).toMatchObject([{ state: 'Stable', members: 1 }]);
  advance(1);
  expect(coordinator.shard.listGroups(new Set()).response).toMatchObject([{ state: 'Empty', protocolType: 'streams' }]);
});

test('a streams group resends a lost response, and fences a member with an older epoch', () => {
  const coordinator = streamsCoordinator();
  const [a, b] = [new TestInstance(coordinator, 'a'), new TestInstance(coordinator, 'b')];
  a.join();
  b.join();
  settle([a, b]);
  const { epoch, tasks } = b;
  coordinator.take(
    coordinator.shard.streamsHeartbeat(
      v1.StreamsGroupHeartbeatRequest.create({ ...a.facts, groupId: GROUP, memberId: 'a', memberEpoch: -1 }),
      coordinator.now,
      coordinator.metadata.image,
    ),
  );
  b.heartbeat();
  expect(b.epoch).toBeGreaterThan(epoch);
  // The member repeats its previous heartbeat.
  Object.assign(b, { epoch, tasks });
  b.heartbeat();
  expect(b.active).toHaveLength(8);
  b.epoch = 1;
  expect(errorNameOf(() => b.heartbeat())).toBe('FENCED_MEMBER_EPOCH');
  b.join();
  expect(b.active).toHaveLength(8);
});

test('a streams group reports missing source topics, and lists the internal topics to create with their partition counts', () => {
  const coordinator = streamsCoordinator(0);
  const a = new TestInstance(coordinator, 'a');
  a.join();
  expect(a.statuses).toEqual([StreamsStatusCode.MISSING_SOURCE_TOPICS]);
  const listed = coordinator.shard.listGroups(new Set(), coordinator.metadata.image).response;
  expect(listed).toMatchObject([{ groupId: GROUP, isNotReady: true }]);
  coordinator.follow(coordinator.metadata.addTopic('in', 3));
  const { topicsToCreate } = a.heartbeat();
  expect(topicsToCreate).toMatchObject([
    { name: 'words-repartition', partitions: 3 },
    { name: 'words-changelog', partitions: 3 },
  ]);
  expect(a.statuses).toEqual([StreamsStatusCode.MISSING_INTERNAL_TOPICS]);
  for (const { name, partitions } of topicsToCreate)
    coordinator.follow(coordinator.metadata.addTopic(name, partitions));
  a.heartbeat();
  expect([a.active.length, a.statuses]).toEqual([6, []]);
  coordinator.follow(coordinator.metadata.remove('in'));
  a.heartbeat();
  expect([a.active.length, a.statuses]).toEqual([0, [StreamsStatusCode.MISSING_SOURCE_TOPICS]]);
});

test('a streams group places standby tasks in other processes, which take over when the active members leave', () => {
  const coordinator = streamsCoordinator(4, { standbyReplicas: 1 });
  const instances = ['a', 'b', 'c'].map(
    (id) => new TestInstance(coordinator, id, { processId: id === 'c' ? 'p-b' : `p-${id}` }),
  );
  const [a, b, c] = instances as [TestInstance, TestInstance, TestInstance];
  for (const instance of instances) instance.join();
  settle(instances);
  const copiesOf = (one: TestInstance) => [...one.tasks].flatMap((key) => /^standby\/(.*)/.exec(key)?.[1] ?? []);
  expect(instances.flatMap(copiesOf).sort()).toEqual(['1/0', '1/1', '1/2', '1/3']);
  const shared = new Set([...b.active, ...c.active].map((key) => key.slice('active/'.length)));
  expect([...copiesOf(b), ...copiesOf(c)].filter((task) => shared.has(task))).toEqual([]);
  const copies = copiesOf(a).filter((task) => !a.tasks.has(`active/${task}`));
  b.send({ memberEpoch: -1 });
  c.send({ memberEpoch: -1 });
  settle([a]);
  expect(copies.length).toBeGreaterThan(0);
  expect(a.active).toHaveLength(8);
});

test('a static member that rejoins gets its tasks back without affecting other members', () => {
  const coordinator = streamsCoordinator();
  const [a, b] = [new TestInstance(coordinator, 'a', { instanceId: 'one' }), new TestInstance(coordinator, 'b')];
  a.join();
  b.join();
  settle([a, b]);
  const [staticTasks, others] = [a.active, b.active];
  const rejoined = new TestInstance(coordinator, 'c', { instanceId: 'one', processId: 'p-a' });
  expect(errorNameOf(() => rejoined.join())).toBe('UNRELEASED_INSTANCE_ID');
  a.send({ memberEpoch: -2 });
  b.heartbeat();
  expect(b.active).toEqual(others);
  rejoined.join();
  settle([rejoined, b]);
  expect([rejoined.active, b.active]).toEqual([staticTasks, others]);
  expect(errorNameOf(() => a.send({ memberEpoch: 3, instanceId: 'one' }))).toBe('FENCED_INSTANCE_ID');
});

test('a streams group accepts a changed topology only after the old application has left the group', () => {
  const coordinator = streamsCoordinator();
  const [a, b] = [new TestInstance(coordinator, 'a'), new TestInstance(coordinator, 'b')];
  a.join();
  const [first] = TOPOLOGY.subtopologies;
  const topology = { epoch: 0, subtopologies: first === undefined ? [] : [{ ...first, repartitionSinkTopics: [] }] };
  expect(errorNameOf(() => b.join({ topology }))).toBe('INVALID_REQUEST');
  a.send({ memberEpoch: a.epoch, shutdownApplication: true });
  expect(a.statuses).toEqual([StreamsStatusCode.SHUTDOWN_APPLICATION]);
  coordinator.move();
  a.heartbeat();
  expect(a.statuses).toEqual([StreamsStatusCode.SHUTDOWN_APPLICATION]);
  a.send({ memberEpoch: -1 });
  b.join({ topology });
  expect([b.active.length, b.statuses]).toEqual([4, []]);
});

test('only members of a streams group can commit offsets, and only for tasks that they owned at their epoch', () => {
  const coordinator = streamsCoordinator();
  const [a, b] = [new TestInstance(coordinator, 'a'), new TestInstance(coordinator, 'b')];
  a.join();
  const commit = (memberId: string, memberEpoch: number, partition: number) => () =>
    coordinator.commit({
      groupId: GROUP,
      memberId,
      memberEpoch,
      incarnation: 0,
      offsets: [{ topicId: coordinator.metadata.topicId('in'), partition, offset: 5, leaderEpoch: -1, metadata: '' }],
    });
  const old = a.epoch;
  b.join();
  settle([a, b]);
  const numberOf = (one: TestInstance) => Number(one.active[0]?.split('/')[2]);
  expect(commit('a', old, numberOf(a))()).toEqual([undefined]);
  expect(errorNameOf(commit('a', old, numberOf(b)))).toBe('STALE_MEMBER_EPOCH');
  expect(errorNameOf(commit('b', old, numberOf(b)))).toBe('STALE_MEMBER_EPOCH');
  expect(errorNameOf(commit('', -1, 0))).toBe('UNKNOWN_MEMBER_ID');
  expect(errorNameOf(() => coordinator.take(coordinator.shard.deleteGroup(GROUP)))).toBe('NON_EMPTY_GROUP');
  for (const member of [a, b]) member.send({ memberEpoch: -1 });
  expect(commit('', -1, 0)()).toEqual([undefined]);
  coordinator.take(coordinator.shard.deleteGroup(GROUP));
  coordinator.move({ compacted: true });
  expect(coordinator.shard.size).toBe(0);
});

test('rejects mixing streams and consumer members, and requires the streams.version feature', () => {
  const coordinator = streamsCoordinator();
  const a = new TestInstance(coordinator, 'a');
  const consumer = {
    groupId: GROUP,
    memberId: 'c',
    memberEpoch: 0,
    incarnation: 1,
    topicNames: ['in'],
    rebalanceTimeoutMs: 1,
  };
  a.join();
  expect(errorNameOf(() => coordinator.heartbeat(consumer))).toBe('INCONSISTENT_GROUP_PROTOCOL');
  a.send({ memberEpoch: -1 });
  coordinator.heartbeat(consumer);
  expect(errorNameOf(() => a.join())).toBe('INCONSISTENT_GROUP_PROTOCOL');
  coordinator.heartbeat({ ...consumer, memberEpoch: -1 });
  expect(coordinator.shard.listGroups(new Set()).response).toMatchObject([{ protocolType: '', state: 'Empty' }]);
  // The member rejoins at the epoch that the group has reached.
  a.join();
  expect(a.active).toHaveLength(8);
  coordinator.metadata.setFeature('streams.version', 0);
  expect(errorNameOf(() => a.join())).toBe('UNSUPPORTED_VERSION');
});

describe('the topics of a topology', () => {
  const topic = (name: string, partitions = 0) => v1.StreamsInternalTopic.create({ name, partitions });
  const configured = (subtopologies: readonly Partial<v1.Subtopology>[], topics: Readonly<Record<string, number>>) => {
    const all = subtopologies.map((subtopology, coordinator) =>
      v1.Subtopology.create({ subtopologyId: `${coordinator}`, ...subtopology }),
    );
    return configureTopology({ epoch: 0, subtopologies: all }, (name) => {
      return topics[name] === undefined ? undefined : { id: name, partitions: topics[name] };
    });
  };

  test('a repartition topic gets the partition count of its largest upstream topic, transitively', () => {
    const { topicsToCreate } = configured(
      [
        { repartitionSourceTopics: [topic('second')], stateChangelogTopics: [topic('state')] },
        { repartitionSourceTopics: [topic('first')], repartitionSinkTopics: ['second'] },
        { sourceTopics: ['small', 'large'], repartitionSinkTopics: ['first'] },
      ],
      { small: 2, large: 6 },
    );
    expect(topicsToCreate.map(({ name, partitions }) => [name, partitions])).toEqual([
      ['second', 6],
      ['first', 6],
      ['state', 6],
    ]);
  });

  test('copartitioned topics must have the same partition count, which repartition topics inherit', () => {
    const joins = (names: string[], staticTasks: v1.StreamsInternalTopic) => [
      { sourceTopics: ['wide'], repartitionSinkTopics: [staticTasks.name] },
      {
        sourceTopics: names,
        repartitionSourceTopics: [staticTasks],
        copartitionGroups: [{ topics: [...names, staticTasks.name] }],
      },
    ];
    const topics = { wide: 8, a: 3, b: 4 };
    expect(configured(joins(['a'], topic('r')), topics).topicsToCreate).toMatchObject([{ name: 'r', partitions: 3 }]);
    for (const wrong of [joins(['a', 'b'], topic('r')), joins(['a'], topic('r', 5))]) {
      expect(configured(wrong, topics).problem?.code).toBe(StreamsStatusCode.INCORRECTLY_PARTITIONED_TOPICS);
    }
    const grown = configured(joins(['a'], topic('r')), { ...topics, r: 8 });
    expect(grown.problem?.detail).toContain('topic r has a partition count of 8, but the application needs 3');
  });
});
