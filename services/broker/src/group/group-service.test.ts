/** The unary RPCs of GroupService on one broker, with in-memory disks and the in-process network. */
import { silentLogger } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { BarnabasError, CONSUMER_OFFSETS_TOPIC, coordinatorPartition, internal, v1 } from '@barnabas/protocol';
import { until } from '../../../../test/support/until.js';
import { batchEntry, batchOf, errorCodeOf, produceRequest } from '../test-kit/requests.js';
import { BROKER_ADDRESS, TestBroker } from '../test-kit/test-broker.js';
import type { TestBrokerOptions } from '../test-kit/test-broker.js';
import { WireMember, committed, settle } from './test-kit/wire-member.js';

const FEW_OFFSET_PARTITIONS = { 'offsets.topic.num.partitions': 3 };

const CONTROLLER = internal.ControllerServiceDefinition;

let broker: TestBroker;
let creations: internal.CreateInternalTopicRequest[];
afterEach(() => broker.stop());

async function start(options: TestBrokerOptions = {}, partitions = 4): Promise<void> {
  broker = await TestBroker.start({ ...options, config: { ...FEW_OFFSET_PARTITIONS, ...options.config } });
  await broker.topic('orders', partitions);
  creations = broker.controller.record(CONTROLLER, 'createInternalTopic');
}

/** Waits until the group's coordinator has loaded. */
async function ready(groupId: string): Promise<void> {
  let response: v1.FetchOffsetsResponse;
  do response = await broker.groups.fetchOffsets(v1.FetchOffsetsRequest.create({ groupId }));
  while (errorCodeOf(response.error) === 'COORDINATOR_LOAD_IN_PROGRESS');
  expect(response.error).toBeUndefined();
}

const orders = (partition: number): v1.GroupPartition => ({ topic: 'orders', topicId: '', partition });

function member(groupId: string, id: string, options: Partial<v1.ConsumerGroupHeartbeatRequest> = {}): WireMember {
  return new WireMember(() => broker.groups, groupId, id, options);
}

test('the first heartbeat creates __consumer_offsets, then members share partitions and commit offsets', async () => {
  await start();
  const firstMember = member('g', 'one');
  expect(errorCodeOf((await firstMember.heartbeat()).error)).toBe('COORDINATOR_LOAD_IN_PROGRESS');
  expect(creations).toMatchObject([
    {
      name: CONSUMER_OFFSETS_TOPIC,
      partitions: 3,
      replicationFactor: 3,
      configs: { 'cleanup.policy': 'compact', 'segment.bytes': '104857600' },
    },
  ]);
  await ready('g');
  expect(await firstMember.heartbeat()).toMatchObject({
    memberEpoch: 1,
    sessionTimeoutMs: 45_000,
    heartbeatIntervalMs: 5_000,
  });
  expect(firstMember.partitions).toEqual([0, 1, 2, 3]);
  const secondMember = member('g', 'two');
  await settle(firstMember, secondMember);
  expect([firstMember.partitions.length, secondMember.partitions.length]).toEqual([2, 2]);

  expect(await firstMember.commit(5)).toEqual([undefined, undefined]);
  expect(
    await firstMember.commit(6, {
      offsets: secondMember.owned.map((partition) => v1.OffsetToCommit.create({ partition })),
    }),
  ).toEqual(['STALE_MEMBER_EPOCH', 'STALE_MEMBER_EPOCH']);
  const [a = -1, b = -1] = firstMember.partitions;
  expect(await committed(broker.groups, 'g')).toEqual({ [a]: 5, [b]: 5 });
  expect(creations).toHaveLength(1);
});

test('committed offsets and group members survive a broker restart', async () => {
  await start();
  await ready('g');
  const firstMember = member('g', 'one');
  await firstMember.heartbeat();
  await firstMember.commit(7);
  broker = await broker.restart({ config: FEW_OFFSET_PARTITIONS });
  await ready('g');
  expect(await committed(broker.groups, 'g')).toEqual({ 0: 7, 1: 7, 2: 7, 3: 7 });
  expect(await firstMember.heartbeat()).toMatchObject({ memberEpoch: 1, error: undefined });
});

test('clients cannot write to __consumer_offsets or delete its records', async () => {
  await start();
  await ready('g');
  const request = produceRequest([batchEntry(CONSUMER_OFFSETS_TOPIC, batchOf(['x']))]);
  const { results } = await broker.log.produce(request);
  expect(errorCodeOf(results[0]?.error)).toBe('INVALID_TOPIC_EXCEPTION');
  const entries = [{ topic: CONSUMER_OFFSETS_TOPIC, partition: 0, beforeOffset: -1 }];
  const deleted = await broker.log.deleteRecords({ entries });
  expect(errorCodeOf(deleted.results[0]?.error)).toBe('INVALID_TOPIC_EXCEPTION');
});

describe('creation of __consumer_offsets', () => {
  test('concurrent requests share one creation of __consumer_offsets, which is retried after a failure', async () => {
    await start();
    broker.controller.rejectNext(
      CONTROLLER,
      'createInternalTopic',
      new BarnabasError('INVALID_REPLICATION_FACTOR', 'no broker serves'),
    );
    creations = broker.controller.record(CONTROLLER, 'createInternalTopic');
    const find = () => broker.groups.findCoordinator({ groupIds: ['g'] });
    const names = (await Promise.all([find(), find(), find()])).map(({ coordinators }) =>
      errorCodeOf(coordinators[0]?.error),
    );
    expect(names).toEqual(['COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_NOT_AVAILABLE']);
    expect(creations).toHaveLength(1);
    const found = await Promise.all([find(), find(), find()]);
    expect(found.map(({ coordinators }) => coordinators[0]?.brokerId)).toEqual([1, 1, 1]);
    expect(creations).toHaveLength(2);
  });

  test('ListGroups does not create the offsets topic', async () => {
    await start();
    expect(await broker.groups.listGroups({ states: [] })).toEqual({ groups: [], errors: [] });
    expect(creations).toEqual([]);
  });

  test('creating __consumer_offsets logs no replication factor warning in a single-broker cluster', async () => {
    const lines: string[] = [];
    const logger: Logger = {
      ...silentLogger,
      child: () => logger,
      warn: (message: string) => void lines.push(message),
    };
    await start({ logger });
    await ready('g');
    expect(lines).toEqual([]);
  });
});

describe('offsets', () => {
  const offset = (partition: Partial<v1.GroupPartition>, committedOffset: number, metadata = '') =>
    v1.OffsetToCommit.create({
      partition: { topic: '', topicId: '', partition: 0, ...partition },
      offset: committedOffset,
      metadata,
    });

  async function commit(...offsets: v1.OffsetToCommit[]): Promise<(string | undefined)[]> {
    const { results, error } = await broker.groups.commitOffsets(
      v1.CommitOffsetsRequest.create({ groupId: 'g', offsets }),
    );
    return error === undefined ? results.map((result) => errorCodeOf(result.error)) : [errorCodeOf(error)];
  }

  test('commits and fetches offsets by topic name or id, with a result per partition', async () => {
    await start({ config: { 'offset.metadata.max.bytes': 4 } });
    const other = await broker.topic('other', 1);
    await ready('g');
    expect(
      await commit(
        offset({ topic: 'orders', partition: 1 }, 5, 'mine'),
        offset({ topicId: other }, 6),
        offset({ topic: 'nothing' }, 1),
        offset({ topicId: 'A'.repeat(22) }, 1),
        offset({ topic: 'orders', topicId: 'A'.repeat(22) }, 1),
        offset({ topic: 'orders', partition: 9 }, 1),
        offset({ topic: 'orders', partition: -1 }, 1),
        offset({}, 1),
        offset({ topic: 'orders' }, -1),
        offset({ topic: 'orders' }, 1, 'metadata'),
      ),
    ).toEqual([
      undefined,
      undefined,
      'UNKNOWN_TOPIC_OR_PARTITION',
      'UNKNOWN_TOPIC_ID',
      'UNKNOWN_TOPIC_ID',
      'UNKNOWN_TOPIC_OR_PARTITION',
      'INVALID_REQUEST',
      'INVALID_REQUEST',
      'INVALID_REQUEST',
      'OFFSET_METADATA_TOO_LARGE',
    ]);
    const all = await broker.groups.fetchOffsets(v1.FetchOffsetsRequest.create({ groupId: 'g' }));
    expect(all.offsets).toMatchObject([
      { partition: { topic: 'orders', partition: 1 }, offset: 5, metadata: 'mine', error: undefined },
      { partition: { topic: 'other', topicId: other, partition: 0 }, offset: 6, leaderEpoch: -1 },
    ]);
    const partitions = [
      { topic: '', topicId: other, partition: 0 },
      { topic: 'orders', topicId: '', partition: 0 },
      { topic: 'nothing', topicId: '', partition: 0 },
    ];
    const some = await broker.groups.fetchOffsets(v1.FetchOffsetsRequest.create({ groupId: 'g', partitions }));
    expect(some.offsets).toMatchObject([
      { partition: { topic: 'other', topicId: other }, offset: 6, error: undefined },
      { partition: { topic: 'orders' }, offset: -1, error: undefined },
      { partition: { topic: 'nothing' }, offset: -1, error: { code: v1.ErrorCode.UNKNOWN_TOPIC_OR_PARTITION } },
    ]);
    expect(some.offsets[1]?.partition?.topicId).not.toBe('');
  });

  test('deletes offsets only if no member subscribes to their topic', async () => {
    await start();
    await ready('g');
    await commit(offset({ topic: 'orders' }, 5));
    const partitions = [
      { topic: 'orders', topicId: '', partition: 0 },
      { topic: 'nothing', topicId: '', partition: 0 },
    ];
    const remove = () => broker.groups.deleteOffsets({ groupId: 'g', partitions });
    const firstMember = member('g', 'one');
    await firstMember.heartbeat();
    const rejected = (await remove()).results.map(({ error }) => errorCodeOf(error));
    expect(rejected).toEqual(['GROUP_SUBSCRIBED_TO_TOPIC', 'UNKNOWN_TOPIC_OR_PARTITION']);
    await firstMember.heartbeat({ memberEpoch: -1 });
    expect((await remove()).results.map(({ error }) => errorCodeOf(error))).toEqual([
      undefined,
      'UNKNOWN_TOPIC_OR_PARTITION',
    ]);
    expect(await committed(broker.groups, 'g')).toEqual({});
    const unknown = await broker.groups.deleteOffsets({ groupId: 'other', partitions });
    expect(errorCodeOf(unknown.error)).toBe('GROUP_ID_NOT_FOUND');
  });
});

test('the group service lists, describes and deletes groups', async () => {
  await start();
  await ready('g');
  await member('g', 'one', { clientId: 'tests', clientHost: 'here', instanceId: 'place' }).heartbeat();
  await member('h', 'two').heartbeat();
  const commit = { groupId: 'i', offsets: [v1.OffsetToCommit.create({ partition: orders(0), offset: 1 })] };
  await broker.groups.commitOffsets(v1.CommitOffsetsRequest.create(commit));
  const list = async (...states: v1.GroupState[]) =>
    (await broker.groups.listGroups({ states })).groups.map(({ groupId, members }) => [groupId, members]);
  expect(await list()).toEqual([
    ['g', 1],
    ['h', 1],
    ['i', 0],
  ]);
  expect(await list(v1.GroupState.EMPTY)).toEqual([['i', 0]]);
  await expect(list(77 as v1.GroupState)).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });

  const { groups } = await broker.groups.describeGroups({ groupIds: ['g', 'nothing', ''] });
  expect(groups).toMatchObject([
    {
      groupId: 'g',
      state: v1.GroupState.STABLE,
      epoch: 1,
      targetEpoch: 1,
      coordinatorId: 1,
      assignor: 'uniform',
      members: [
        {
          memberId: 'one',
          instanceId: 'place',
          clientId: 'tests',
          clientHost: 'here',
          epoch: 1,
          subscription: { topics: ['orders'], pattern: '' },
          assignment: [0, 1, 2, 3].map((partition) => ({ topic: 'orders', partition })),
          target: { length: 4 },
        },
      ],
    },
    { groupId: 'nothing', error: { code: v1.ErrorCode.GROUP_ID_NOT_FOUND } },
    { groupId: '', error: { code: v1.ErrorCode.INVALID_GROUP_ID } },
  ]);
  const deleted = await broker.groups.deleteGroups({ groupIds: ['g', 'i', 'nothing'] });
  expect(deleted.results.map(({ error }) => errorCodeOf(error))).toEqual([
    'NON_EMPTY_GROUP',
    undefined,
    'GROUP_ID_NOT_FOUND',
  ]);
  expect(await list()).toHaveLength(2);
});

test('rejects invalid group requests with the matching error code', async () => {
  await start();
  const { groups } = broker;
  const heartbeatError = async (change: Partial<v1.ConsumerGroupHeartbeatRequest>) =>
    errorCodeOf((await groups.consumerGroupHeartbeat(member('g', 'one').request(change))).error);
  expect(await heartbeatError({ groupId: '' })).toBe('INVALID_GROUP_ID');
  expect(await heartbeatError({ maxWaitMs: -1 })).toBe('INVALID_REQUEST');
  expect(creations).toEqual([]);
  await ready('g');
  expect(await heartbeatError({ memberId: '' })).toBe('INVALID_REQUEST');
  expect(await heartbeatError({ assignor: 'best' })).toBe('UNSUPPORTED_ASSIGNOR');
  expect(await heartbeatError({ subscription: { topics: ['a/b'], pattern: '' } })).toBe('INVALID_TOPIC_EXCEPTION');
  expect(await heartbeatError({ subscription: { topics: [], pattern: '(' } })).toBe('INVALID_REGULAR_EXPRESSION');
  expect(await heartbeatError({ memberEpoch: 4 })).toBe('UNKNOWN_MEMBER_ID');

  const commit = v1.CommitOffsetsRequest.create({ groupId: 'g' });
  expect(errorCodeOf((await groups.commitOffsets(commit)).error)).toBe('INVALID_REQUEST');
  const tooManyGroups = Array.from({ length: 10_001 }, (_, index) => `g${index}`);
  for (const groupIds of [[], tooManyGroups]) {
    const rejected = { errorName: 'INVALID_REQUEST' };
    await expect(groups.describeGroups({ groupIds })).rejects.toMatchObject(rejected);
    await expect(groups.deleteGroups({ groupIds })).rejects.toMatchObject(rejected);
    await expect(groups.findCoordinator({ groupIds })).rejects.toMatchObject(rejected);
  }
});

test('keeps a member’s client id and host when later heartbeats omit them', async () => {
  await start();
  await ready('g');
  const firstMember = member('g', 'one', { clientId: 'tests' });
  await firstMember.heartbeat();
  await firstMember.heartbeat();
  const { groups } = await broker.groups.describeGroups({ groupIds: ['g'] });
  expect(groups[0]?.members).toMatchObject([{ clientId: 'tests', clientHost: 'local' }]);
});

test('FindCoordinator creates the offsets topic and returns the leader of the group’s partition', async () => {
  await start();
  const groupIds = ['g', '', 'other'];
  const { coordinators } = await broker.groups.findCoordinator({ groupIds });
  expect(coordinators.map(({ brokerId, partition, error }) => [brokerId, partition, errorCodeOf(error)])).toEqual([
    [1, coordinatorPartition('g', 3), undefined],
    [-1, -1, 'INVALID_GROUP_ID'],
    [1, coordinatorPartition('other', 3), undefined],
  ]);
  expect(coordinators[0]?.address).toBe(BROKER_ADDRESS);
});

test('a heartbeat waits until the member’s assignment changes', async () => {
  await start({ config: { 'group.consumer.heartbeat.interval.ms': 40_000 } });
  await ready('g');
  const [one, two] = [member('g', 'one'), member('g', 'two')];
  await one.heartbeat();
  const waiting = one.heartbeat({ maxWaitMs: 30_000 });
  await until(() => broker.metrics.sample('barnabas_group_heartbeats_held') === 1, 'a heartbeat waits');
  await two.heartbeat();
  await waiting;
  expect([one.partitions.length, two.partitions]).toEqual([2, []]);
  // Member two waits for the partitions that member one is about to release.
  const free = two.heartbeat({ maxWaitMs: 30_000 });
  await one.heartbeat();
  await free;
  expect(two.partitions).toHaveLength(2);
});
