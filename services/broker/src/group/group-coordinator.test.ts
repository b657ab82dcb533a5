/** The group coordinator's runtime: when responses are sent, which requests wait, and what a failover does to them. */
import { deferred } from '@barnabas/common';
import { BarnabasError, BatchBuilder, CONSUMER_OFFSETS_TOPIC, coordinatorPartition } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import { loadShard } from '../coordinator/shard-loader.js';
import { CountedMetrics } from '../test-kit/counted-metrics.js';
import { DEFAULT_GROUP_SETTINGS, GroupShard } from './core/index.js';
import type { ClassicJoin, HeartbeatRequest, HeartbeatResponse, TopicPartitionId } from './core/index.js';
import { GROUP_RECORDS } from './group-records.js';
import { TestCoordinators } from './test-kit/coordinators.js';

let cluster: TestCoordinators;
beforeEach(async () => {
  cluster = new TestCoordinators();
  await cluster.start();
});
afterEach(() => end());

function end(): void {
  for (const coordinator of cluster.all.values())
    coordinator.stop(new BarnabasError('BROKER_NOT_AVAILABLE', 'the end'));
  // No timer is left, so no request is still waiting.
  expect(cluster.time.nextDeadline()).toBeUndefined();
}

/** Tracks the outcome of a promise, so that a test can inspect it synchronously. */
class TrackedPromise<T> {
  value: T | undefined;
  error: ErrorName | undefined;
  facts: BarnabasError['facts'];

  constructor(promise: Promise<T>) {
    promise.then(
      (value) => (this.value = value),
      (error: BarnabasError) => {
        this.error = error.errorName;
        this.facts = error.facts;
      },
    );
  }

  get isSettled(): boolean {
    return this.value !== undefined || this.error !== undefined;
  }
}

function joinRequest(memberId: string, change: Partial<HeartbeatRequest> = {}): HeartbeatRequest {
  return {
    groupId: 'g',
    memberId,
    memberEpoch: 0,
    incarnation: 1,
    topicNames: ['orders'],
    rebalanceTimeoutMs: 10_000,
    ...change,
  };
}

function heartbeatAfter(
  memberId: string,
  last: HeartbeatResponse,
  change: Partial<HeartbeatRequest> = {},
): HeartbeatRequest {
  const { memberEpoch, assignment } = last;
  const applied = assignment === undefined ? {} : { owned: assignment.partitions, appliedVersion: assignment.version };
  return { groupId: 'g', memberId, memberEpoch, incarnation: 1, ...applied, ...change };
}

async function sendHeartbeat(request: HeartbeatRequest, waitMs = 0, signal?: AbortSignal): Promise<HeartbeatResponse> {
  const runner = await cluster.coordinator().runnerFor(request.groupId);
  return runner.heartbeat(request, { waitMs, ...(signal === undefined ? {} : { signal: () => signal }) });
}

function watch(request: HeartbeatRequest, waitMs = 0, signal?: AbortSignal): TrackedPromise<HeartbeatResponse> {
  return new TrackedPromise(sendHeartbeat(request, waitMs, signal));
}

/** Commits an offset without being a member of the group. */
async function commit(offset: number, groupId = 'g'): Promise<void> {
  const runner = await cluster.coordinator().runnerFor(groupId);
  const topicId = cluster.metadata.topicId('orders');
  const offsets = [{ topicId, partition: 0, offset, leaderEpoch: -1, metadata: '' }];
  const request = { groupId, memberId: '', memberEpoch: -1, incarnation: 0, offsets };
  await runner.request((shard, now, image) => shard.commitOffsets(request, now, image));
}

async function commitAs(memberId: string, { memberEpoch }: HeartbeatResponse, offset: number): Promise<void> {
  const runner = await cluster.coordinator().runnerFor('g');
  const offsets = [
    { topicId: cluster.metadata.topicId('orders'), partition: 0, offset, leaderEpoch: -1, metadata: '' },
  ];
  const request = { groupId: 'g', memberId, memberEpoch, incarnation: 1, offsets };
  await runner.request((shard, now, image) => shard.commitOffsets(request, now, image));
}

async function committedOffset(groupId = 'g'): Promise<number> {
  const runner = await cluster.coordinator().runnerFor(groupId);
  const partitions = [{ topicId: cluster.metadata.topicId('orders'), partition: 0 }];
  const request = { groupId, memberId: '', memberEpoch: -1, incarnation: 0, partitions };
  const [found] = await runner.request((shard, _, image) => shard.fetchOffsets(request, image));
  return found?.offset ?? -1;
}

const numbers = (partitions: readonly TopicPartitionId[] | undefined) =>
  partitions?.map(({ partition }) => partition).sort();

describe('coordinator responses', () => {
  test('a group coordinator responds only once the records written for the request are committed', async () => {
    cluster.partition.commits = false;
    const join = watch(joinRequest('one'));
    await cluster.advance(4_000);
    expect([join.isSettled, cluster.partition.logEndOffset > 0]).toEqual([false, true]);
    cluster.partition.commit();
    await cluster.settle();
    expect(join.value).toMatchObject({ memberEpoch: 1 });
  });

  test('a read from the group coordinator waits until earlier writes are committed', async () => {
    cluster.partition.commits = false;
    const write = new TrackedPromise(commit(5));
    const read = new TrackedPromise(committedOffset());
    await cluster.settle();
    expect([write.isSettled, read.isSettled]).toEqual([false, false]);
    cluster.partition.commit();
    await cluster.settle();
    expect([write.error, read.value]).toEqual([undefined, 5]);
  });

  test('the group coordinator applies pending commits in order as the high watermark advances', async () => {
    cluster.partition.commits = false;
    const first = new TrackedPromise(commit(5));
    await cluster.settle();
    const end = cluster.partition.logEndOffset;
    const second = new TrackedPromise(commit(6));
    await cluster.settle();
    cluster.partition.commit(end);
    await cluster.settle();
    expect([first.isSettled, second.isSettled]).toEqual([false, false]);
    // `commit` resolves to undefined, so read the offset to check the result.
    cluster.partition.commit();
    await cluster.settle();
    expect(await committedOffset()).toBe(6);
  });

  test('an error response waits for earlier writes to commit, because it may depend on them', async () => {
    const firstMember = await sendHeartbeat(joinRequest('one'));
    cluster.partition.commits = false;
    const leaving = watch(heartbeatAfter('one', firstMember, { memberEpoch: -1 }));
    const lateHeartbeat = watch(heartbeatAfter('one', firstMember));
    await cluster.settle();
    expect([leaving.isSettled, lateHeartbeat.isSettled]).toEqual([false, false]);
    // The leader fails and loses the leave record, so the next coordinator still has the member.
    await cluster.move(2, { lost: true });
    expect([leaving.error, lateHeartbeat.error]).toEqual(['NOT_COORDINATOR', 'NOT_COORDINATOR']);
    cluster.partition.commits = true;
    expect(await sendHeartbeat(heartbeatAfter('one', firstMember))).toMatchObject({ memberEpoch: 1 });
  });

  test('the response to a request that writes nothing waits until the broker has confirmed its leadership', async () => {
    const firstMember = await sendHeartbeat(joinRequest('one'));
    await commitAs('one', firstMember, 5);
    const confirmation = deferred<void>();
    cluster.confirmLeadership = () => confirmation.promise;
    const [read, alive] = [new TrackedPromise(committedOffset()), watch(heartbeatAfter('one', firstMember))];
    // A committed write needs no further confirmation.
    await commitAs('one', firstMember, 6);
    await cluster.settle();
    expect([read.isSettled, alive.isSettled]).toEqual([false, false]);
    await cluster.move(2);
    cluster.confirmLeadership = () => undefined;
    confirmation.resolve();
    await cluster.settle();
    expect([read.error, alive.error]).toEqual(['NOT_COORDINATOR', 'NOT_COORDINATOR']);
    expect(await committedOffset()).toBe(6);
  });

  test('after offsets.commit.timeout.ms, a write fails with REQUEST_TIMED_OUT and a read with COORDINATOR_NOT_AVAILABLE', async () => {
    cluster.partition.commits = false;
    const write = new TrackedPromise(commit(5));
    const read = new TrackedPromise(committedOffset());
    await cluster.advance(4_999);
    expect([write.isSettled, read.isSettled]).toEqual([false, false]);
    await cluster.advance(1);
    expect([write.error, read.error]).toEqual(['REQUEST_TIMED_OUT', 'COORDINATOR_NOT_AVAILABLE']);
    cluster.partition.commit();
    expect(await committedOffset()).toBe(5);
  });
});

describe('appends to __consumer_offsets', () => {
  test('a rejected append leaves the coordinator’s state unchanged', async () => {
    cluster.partition.appendError = new BarnabasError('NOT_ENOUGH_REPLICAS', 'one is not enough');
    await expect(sendHeartbeat(joinRequest('one'))).rejects.toMatchObject({ errorName: 'COORDINATOR_NOT_AVAILABLE' });
    await expect(commit(5)).rejects.toMatchObject({ errorName: 'COORDINATOR_NOT_AVAILABLE' });
    cluster.partition.appendError = undefined;
    expect(await committedOffset()).toBe(-1);
    const runner = await cluster.coordinator().runnerFor('g');
    expect(runner.shard.size).toBe(0);
  });

  test('the group coordinator splits a write that exceeds one batch, and a retry completes it after a partial failure', async () => {
    cluster.metadata.addTopic('many', 500);
    cluster.publish(cluster.metadata.grow('many', 600));
    cluster.partition.maxBatchBytes = 2_500;
    const before = cluster.partition.appends;
    cluster.partition.appendError = new BarnabasError('NOT_ENOUGH_REPLICAS', 'gone in the middle');
    cluster.partition.appendsLeft = 1;
    const join = joinRequest('one', { topicNames: ['many'] });
    await expect(sendHeartbeat(join)).rejects.toMatchObject({ errorName: 'COORDINATOR_NOT_AVAILABLE' });
    expect(cluster.partition.appends).toBe(before + 1);
    cluster.partition.appendError = undefined;
    const { assignment } = await sendHeartbeat(join);
    expect(assignment?.partitions).toHaveLength(600);
    await cluster.move(2);
    expect((await cluster.coordinator().runnerFor('g')).shard.group('g')?.members.size).toBe(1);
  });

  test('the group coordinator rejects a record that exceeds the maximum batch size before writing anything', async () => {
    cluster.partition.maxBatchBytes = 500;
    const topicNames = Array.from({ length: 50 }, (_, index) => `a-topic-with-a-long-name-${index}`);
    const end = cluster.partition.logEndOffset;
    await expect(sendHeartbeat(joinRequest('one', { topicNames }))).rejects.toMatchObject({
      errorName: 'RECORD_LIST_TOO_LARGE',
    });
    expect(cluster.partition.logEndOffset).toBe(end);
  });

  test('the group coordinator writes nothing for heartbeats that change nothing', async () => {
    const firstMember = await sendHeartbeat(joinRequest('one'));
    const { appends } = cluster.partition;
    for (let times = 0; times < 100; times++) await sendHeartbeat(heartbeatAfter('one', firstMember));
    expect(cluster.partition.appends).toBe(appends);
  });
});

describe('coordinator failover and loading', () => {
  test('a new coordinator has all committed state, and waiting callers are redirected to it', async () => {
    await commit(7, 'empty');
    const firstMember = await sendHeartbeat(joinRequest('one'));
    cluster.partition.commits = false;
    const waiting = [
      watch(heartbeatAfter('one', firstMember, { memberEpoch: -1 })),
      new TrackedPromise(committedOffset()),
    ];
    const heldHeartbeat = watch(heartbeatAfter('one', firstMember), 5_000);
    await cluster.settle();
    await cluster.move(2, { lost: true });
    cluster.partition.commits = true;
    for (const { error, facts } of [...waiting, heldHeartbeat]) {
      expect([error, facts]).toMatchObject(['NOT_COORDINATOR', { leader: 2, leaderEpoch: 1 }]);
    }
    await expect(cluster.coordinator(1).runnerFor('g')).rejects.toMatchObject({
      errorName: 'NOT_COORDINATOR',
      facts: { leader: 2, leaderEpoch: 1 },
    });
    expect(await committedOffset('empty')).toBe(7);
    expect(await sendHeartbeat(heartbeatAfter('one', firstMember))).toMatchObject({
      memberEpoch: 1,
      assignment: undefined,
    });
  });

  test('the group coordinator reloads its state in a new leader epoch, even if the same broker leads again', async () => {
    await commit(7);
    const before = await cluster.coordinator().runnerFor('g');
    await cluster.move(1);
    expect(await cluster.coordinator().runnerFor('g')).not.toBe(before);
    await expect(before.request((shard) => shard.listGroups(new Set()))).rejects.toMatchObject({
      errorName: 'NOT_COORDINATOR',
    });
    expect(await committedOffset()).toBe(7);
  });

  test('the group coordinator returns COORDINATOR_NOT_AVAILABLE if the partition has no leader', async () => {
    await cluster.move(-1);
    await expect(cluster.coordinator(1).runnerFor('g')).rejects.toMatchObject({
      errorName: 'COORDINATOR_NOT_AVAILABLE',
    });
  });

  test('the group coordinator returns COORDINATOR_LOAD_IN_PROGRESS while loading, and stops loading if leadership moves', async () => {
    await commit(7);
    let open!: () => void;
    cluster.partition.readGate = new Promise((resolve) => (open = resolve));
    await cluster.move(2);
    await expect(cluster.coordinator().runnerFor('g')).rejects.toMatchObject({
      errorName: 'COORDINATOR_LOAD_IN_PROGRESS',
    });
    expect(cluster.coordinator().runners()).toMatchObject([
      { kind: 'none', error: { errorName: 'COORDINATOR_LOAD_IN_PROGRESS' } },
    ]);
    await cluster.move(3);
    open();
    await cluster.settle();
    await expect(cluster.coordinator(2).runnerFor('g')).rejects.toMatchObject({ errorName: 'NOT_COORDINATOR' });
    expect(await committedOffset()).toBe(7);
  });

  test('the group coordinator loads the partition that a request needs before the others', async () => {
    end();
    cluster = new TestCoordinators({ partitions: 12 });
    let open!: () => void;
    cluster.openGate = new Promise((resolve) => (open = resolve));
    await cluster.start();
    expect(cluster.opened).toEqual([0, 1, 2, 3]);
    const wanted = Array.from({ length: 99 }, (_, index) => `g${index}`).find(
      (id) => coordinatorPartition(id, 12) === 9,
    );
    const rejected = { errorName: 'COORDINATOR_LOAD_IN_PROGRESS' };
    await expect(cluster.coordinator().runnerFor(wanted ?? '')).rejects.toMatchObject(rejected);
    open();
    await cluster.settle();
    expect(cluster.opened.slice(4)).toEqual([9, 4, 5, 6, 7, 8, 10, 11]);
    expect(cluster.coordinator().runners()).toHaveLength(12);
  });

  test('the group coordinator retries loading after a read error', async () => {
    await commit(7);
    cluster.partition.readErrors.push(new BarnabasError('KAFKA_STORAGE_ERROR', 'the disk hiccups'));
    await cluster.move(2);
    await expect(cluster.coordinator().runnerFor('g')).rejects.toMatchObject({
      errorName: 'COORDINATOR_NOT_AVAILABLE',
    });
    await cluster.advance(500);
    expect(await committedOffset()).toBe(7);
  });

  test('the group coordinator stays unavailable if the log contains an unknown record type', async () => {
    await commit(7);
    const builder = new BatchBuilder({ maxBytes: 1_000 });
    builder.tryAppend({ key: Buffer.from([0, 99]), value: null, headers: [], timestamp: 1 });
    cluster.partition.append(builder.build());
    cluster.partition.commit();
    await cluster.move(2);
    await expect(cluster.coordinator().runnerFor('g')).rejects.toMatchObject({
      errorName: 'COORDINATOR_NOT_AVAILABLE',
      message: expect.stringMatching(/type 99/),
    });
    await cluster.advance(120_000);
    await expect(cluster.coordinator().runnerFor('g')).rejects.toMatchObject({
      errorName: 'COORDINATOR_NOT_AVAILABLE',
    });
  });

  test('the group coordinator yields to the event loop while it loads a long log', async () => {
    for (let group = 0; group < 500; group++) await commit(group, `g${group}`);
    let turns = 0;
    const timers = { after: (ms: number, callback: () => void) => (turns++, cluster.time.after(ms, callback)) };
    // Every clock reading advances time by 10 ms.
    let now = 0;
    const clock = { now: () => 0, monotonic: () => (now += 10) };
    const shard = new GroupShard(DEFAULT_GROUP_SETTINGS);
    const options = { clock, timers, codec: GROUP_RECORDS, isCancelled: () => false };
    const load = new TrackedPromise(loadShard(shard, { log: cluster.partition.lead(), ...options }));
    await cluster.settle();
    expect([load.value, shard.size]).toEqual([true, 500]);
    expect(turns).toBeGreaterThanOrEqual(Math.floor(500 / 64));
  });
});

describe('timers', () => {
  test('the group coordinator removes a member whose session expires, and notifies the other members at once', async () => {
    const firstMember = await sendHeartbeat(joinRequest('one'));
    let secondMember = await sendHeartbeat(joinRequest('two'));
    const revoking = await sendHeartbeat(heartbeatAfter('one', firstMember));
    await sendHeartbeat(heartbeatAfter('one', revoking));
    secondMember = await sendHeartbeat(heartbeatAfter('two', secondMember));
    expect(numbers(secondMember.assignment?.partitions)).toHaveLength(2);
    // Member two keeps sending heartbeats, and member one stops.
    await cluster.advance(30_000);
    await sendHeartbeat(heartbeatAfter('two', secondMember));
    const heldHeartbeat = watch(heartbeatAfter('two', secondMember), 20_000);
    await cluster.advance(15_100);
    expect(numbers(heldHeartbeat.value?.assignment?.partitions)).toEqual([0, 1, 2, 3]);
  });

  test('the group coordinator retries a member’s removal if the append fails', async () => {
    await sendHeartbeat(joinRequest('one'));
    await cluster.advance(44_000);
    cluster.partition.appendError = new BarnabasError('NOT_ENOUGH_REPLICAS', 'one is not enough');
    await cluster.advance(5_000);
    const { shard } = await cluster.coordinator().runnerFor('g');
    expect(shard.group('g')?.members.size).toBe(1);
    cluster.partition.appendError = undefined;
    await cluster.advance(600);
    expect(shard.group('g')?.members.size).toBe(0);
  });

  test('the group coordinator expires offsets, and then deletes their empty group', async () => {
    end();
    cluster = new TestCoordinators({
      settings: { offsetsRetentionMs: 60_000, offsetsRetentionCheckIntervalMs: 10_000 },
    });
    await cluster.start();
    await commit(5);
    await cluster.advance(59_000);
    expect(await committedOffset()).toBe(5);
    await cluster.advance(11_000);
    expect((await cluster.coordinator().runnerFor('g')).shard.size).toBe(0);
    expect(await committedOffset()).toBe(-1);
  });
});

describe('metadata changes', () => {
  test('the group coordinator assigns new partitions of a topic, and completes a waiting heartbeat with them', async () => {
    const firstMember = await sendHeartbeat(joinRequest('one'));
    const heldHeartbeat = watch(heartbeatAfter('one', firstMember), 5_000);
    await cluster.settle();
    cluster.publish(cluster.metadata.grow('orders', 6));
    await cluster.settle();
    expect(numbers(heldHeartbeat.value?.assignment?.partitions)).toEqual([0, 1, 2, 3, 4, 5]);
  });

  test('the group coordinator retries deleting a deleted topic’s offsets if the append fails', async () => {
    await commit(5);
    const { shard } = await cluster.coordinator().runnerFor('g');
    cluster.partition.appendError = new BarnabasError('NOT_ENOUGH_REPLICAS', 'one is not enough');
    cluster.publish(cluster.metadata.remove('orders'));
    cluster.publish(cluster.metadata.addTopic('other', 1));
    expect(shard.group('g')?.offsets.size).toBe(1);
    cluster.partition.appendError = undefined;
    await cluster.advance(500);
    expect([shard.group('g')?.offsets.size, shard.group('g')?.deletedTopics.size]).toEqual([0, 1]);
  });

  test('the group coordinator applies a topic deletion that arrives while the coordinator is loading', async () => {
    await commit(5);
    let open!: () => void;
    cluster.partition.readGate = new Promise((resolve) => (open = resolve));
    await cluster.move(2);
    cluster.publish(cluster.metadata.remove('orders'));
    open();
    await cluster.settle();
    const { shard } = await cluster.coordinator().runnerFor('g');
    expect([shard.group('g')?.offsets.size, shard.group('g')?.deletedTopics.size]).toEqual([0, 1]);
  });

  test('no group has a coordinator if __consumer_offsets does not exist', async () => {
    cluster.publish(cluster.metadata.remove(CONSUMER_OFFSETS_TOPIC));
    await expect(cluster.coordinator().runnerFor('g')).rejects.toMatchObject({
      errorName: 'COORDINATOR_NOT_AVAILABLE',
    });
    expect(cluster.coordinator().runners()).toEqual([]);
  });
});

describe('long-polling heartbeats', () => {
  test('a long-polling heartbeat completes at its timeout without writing anything', async () => {
    const firstMember = await sendHeartbeat(joinRequest('one'));
    const { appends } = cluster.partition;
    const heldHeartbeat = watch(heartbeatAfter('one', firstMember), 5_000);
    await cluster.advance(4_999);
    expect(heldHeartbeat.isSettled).toBe(false);
    await cluster.advance(1);
    expect(heldHeartbeat.value).toMatchObject({ memberEpoch: 1, assignment: undefined });
    expect(cluster.partition.appends).toBe(appends);
  });

  test('a heartbeat returns at once if there is an assignment or an error to report', async () => {
    expect(await sendHeartbeat(joinRequest('one'), 5_000)).toMatchObject({ memberEpoch: 1 });
    const secondMember = await sendHeartbeat(joinRequest('two'), 5_000);
    expect(secondMember).toMatchObject({ memberEpoch: 2, assignment: { partitions: [] } });
    await expect(sendHeartbeat(heartbeatAfter('three', secondMember), 5_000)).rejects.toMatchObject({
      errorName: 'UNKNOWN_MEMBER_ID',
    });
    expect(await sendHeartbeat(heartbeatAfter('two', secondMember, { memberEpoch: -1 }), 5_000)).toMatchObject({
      memberEpoch: -1,
    });
  });

  test('the group coordinator discards a long-polling heartbeat when its caller cancels', async () => {
    const firstMember = await sendHeartbeat(joinRequest('one'));
    const abort = new AbortController();
    const heldHeartbeat = watch(heartbeatAfter('one', firstMember), 5_000, abort.signal);
    await cluster.settle();
    const runner = await cluster.coordinator().runnerFor('g');
    expect(runner.held).toBe(1);
    abort.abort();
    await cluster.settle();
    expect([runner.held, heldHeartbeat.error]).toEqual([0, 'NETWORK_EXCEPTION']);
    await expect(sendHeartbeat(heartbeatAfter('one', firstMember), 5_000, abort.signal)).rejects.toMatchObject({
      errorName: 'NETWORK_EXCEPTION',
    });
  });

  test('a long-polling heartbeat gets the same response as a later heartbeat of its member', async () => {
    const firstMember = await sendHeartbeat(joinRequest('one'));
    await sendHeartbeat(joinRequest('two'));
    const revoking = await sendHeartbeat(heartbeatAfter('one', firstMember));
    const heldHeartbeat = watch(
      heartbeatAfter('one', revoking, { owned: firstMember.assignment?.partitions ?? [] }),
      5_000,
    );
    await cluster.settle();
    expect(heldHeartbeat.isSettled).toBe(false);
    // The member advances its epoch. The waiting request has the old epoch and owns too many partitions.
    const moved = await sendHeartbeat(heartbeatAfter('one', revoking));
    await cluster.settle();
    expect(moved.memberEpoch).toBe(2);
    expect([heldHeartbeat.value, heldHeartbeat.error]).toEqual([moved, undefined]);
  });

  test('the group coordinator fences a long-polling heartbeat when its member sends one on a newer stream', async () => {
    const firstMember = await sendHeartbeat(joinRequest('one'));
    const heldHeartbeat = watch(heartbeatAfter('one', firstMember), 5_000);
    await cluster.settle();
    await sendHeartbeat(heartbeatAfter('one', firstMember, { incarnation: 2 }));
    await cluster.settle();
    expect(heldHeartbeat.error).toBe('FENCED_MEMBER_EPOCH');
    const lateHeartbeat = watch(heartbeatAfter('one', firstMember, { incarnation: 2 }), 5_000);
    await expect(sendHeartbeat(heartbeatAfter('one', firstMember))).rejects.toMatchObject({
      errorName: 'FENCED_MEMBER_EPOCH',
    });
    await cluster.settle();
    expect(lateHeartbeat.isSettled).toBe(false);
    await cluster.advance(5_000);
    expect(lateHeartbeat.value).toMatchObject({ memberEpoch: 1 });
  });

  test('the group coordinator fails a long-polling heartbeat when its member is removed at the rebalance timeout', async () => {
    const firstMember = await sendHeartbeat(joinRequest('one', { rebalanceTimeoutMs: 2_000 }));
    await sendHeartbeat(joinRequest('two'));
    const revoking = await sendHeartbeat(heartbeatAfter('one', firstMember));
    const heldHeartbeat = watch(
      heartbeatAfter('one', revoking, { owned: firstMember.assignment?.partitions ?? [] }),
      5_000,
    );
    await cluster.advance(2_100);
    expect(heldHeartbeat.error).toBe('UNKNOWN_MEMBER_ID');
  });

  test('the group coordinator completes a rebalance without waiting for a heartbeat interval', async () => {
    const members = Array.from({ length: 60 }, (_, index) => `m${index}`);
    cluster.publish(cluster.metadata.grow('orders', 120));
    const memberStates = new Map<string, { last: HeartbeatResponse; owned: number }>();
    const runMember = async (id: string): Promise<void> => {
      let last = await sendHeartbeat(joinRequest(id));
      for (;;) {
        memberStates.set(id, { last, owned: last.assignment?.partitions.length ?? 0 });
        const response = await sendHeartbeat(heartbeatAfter(id, last), 40_000).catch(() => undefined);
        if (response === undefined) return;
        last = { ...response, assignment: response.assignment ?? last.assignment };
      }
    };
    const running = members.map(runMember);
    await cluster.settle();
    const epochs = new Set([...memberStates.values()].map(({ last }) => last.memberEpoch));
    expect([cluster.time.monotonic(), epochs.size]).toEqual([0, 1]);
    expect([...memberStates.values()].map(({ owned }) => owned)).toEqual(members.map(() => 2));
    end();
    await Promise.all(running);
  });
});

test('a group rebalances when a member requests it, even if nothing has changed', async () => {
  const firstMember = await sendHeartbeat(joinRequest('one'));
  const response = await sendHeartbeat(heartbeatAfter('one', firstMember, { enforceRebalance: true }));
  expect(response.memberEpoch).toBe(2);
  expect(response.assignment).toBeUndefined();
});

test('the group coordinator reports commit, rebalance and group counts as metrics', async () => {
  const metrics = new CountedMetrics();
  cluster = new TestCoordinators({ metrics });
  await cluster.start();
  await commit(5, 'other');
  await sendHeartbeat(joinRequest('one'));
  expect(metrics.total('barnabas_group_offset_commits_total')).toBe(1);
  expect(metrics.total('barnabas_group_rebalances_total')).toBe(1);
  const sampled = ['groups_stable', 'groups_empty', 'group_members', 'group_partitions_loading'];
  expect(sampled.map((name) => metrics.sample(`barnabas_${name}`))).toEqual([1, 1, 1, 0]);
});

describe('classic groups', () => {
  const classicJoinRequest = (memberId: string): ClassicJoin => ({
    groupId: 'work',
    memberId,
    begins: true,
    instanceId: '',
    clientId: '',
    clientHost: '',
    protocolType: 'work',
    protocols: [{ name: 'own', metadata: Buffer.alloc(0) }],
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
  });
  const join = async (memberId: string, waitMs = 5_000) => {
    const runner = await cluster.coordinator().runnerFor('work');
    return runner.requestUntilReady(
      classicJoinRequest(memberId),
      (shard, now) => shard.joinGroup(classicJoinRequest(memberId), now),
      { waitMs },
    );
  };
  const sync = async (memberId: string, generation: number, assignees: readonly string[]) => {
    const runner = await cluster.coordinator().runnerFor('work');
    const assignments = assignees.map((item) => ({ memberId: item, assignment: Buffer.from(item) }));
    const request = { groupId: 'work', memberId, instanceId: '', generation, assignments };
    return runner.requestUntilReady(request, (shard, now) => shard.syncGroup(request, now), { waitMs: 5_000 });
  };
  /** Joins two members in generation 1. `a` is the leader. */
  const both = async () => {
    const joined = [new TrackedPromise(join('a')), new TrackedPromise(join('b'))];
    await cluster.advance(DEFAULT_GROUP_SETTINGS.initialRebalanceDelayMs + 100);
    expect(joined.map(({ value }) => value?.generation)).toEqual([1, 1]);
  };

  test('SyncGroup completes only when the leader’s assignment is committed', async () => {
    await both();
    const b = new TrackedPromise(sync('b', 1, []));
    await cluster.settle();
    expect(b.isSettled).toBe(false);
    cluster.partition.commits = false;
    const a = new TrackedPromise(sync('a', 1, ['a', 'b']));
    await cluster.settle();
    expect([a.isSettled, b.isSettled]).toEqual([false, false]);
    cluster.partition.commit();
    await cluster.settle();
    expect([a.value?.toString(), b.value?.toString()]).toEqual(['a', 'b']);
  });

  test('a waiting JoinGroup returns empty at its timeout, and NOT_COORDINATOR after a failover', async () => {
    const first = new TrackedPromise(join('a', 1_000).then((joined) => joined ?? 'nothing yet'));
    await cluster.advance(1_100);
    expect(first.value).toBe('nothing yet');
    const rejoined = new TrackedPromise(join('a'));
    await cluster.move(2);
    expect(rejoined.error).toBe('NOT_COORDINATOR');
  });

  test('a member’s new SyncGroup request replaces its pending one, but a heartbeat does not', async () => {
    await both();
    const [early, late] = [new TrackedPromise(sync('b', 1, [])), new TrackedPromise(sync('b', 1, []))];
    const runner = await cluster.coordinator().runnerFor('work');
    const member = { groupId: 'work', memberId: 'b', instanceId: '', generation: 1 };
    await runner.requestUntilReady(member, (shard, now) => shard.classicHeartbeat(member, now), { waitMs: 0 });
    await sync('a', 1, ['b']);
    await cluster.settle();
    expect([early.error, late.value?.toString()]).toEqual(['REBALANCE_IN_PROGRESS', 'b']);
  });
});
