/** The group coordinator's runtime: when responses are sent, which requests wait, and what a failover does to them. */
import { deferred } from '@barnabas/common';
import { BarnabasError, BatchBuilder, CONSUMER_OFFSETS_TOPIC, coordinatorPartition } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import { loadShard } from '../coordinator/shard-loader.js';
import { CountedMetrics } from '../test-kit/counted-metrics.js';
import { DEFAULT_GROUP_SETTINGS, GroupShard } from './core/index.js';
import type { ClassicJoin, HeartbeatRequest, HeartbeatResponse, TopicPartitionId } from './core/index.js';
import { GROUP_RECORDS } from './group-records.js';
import { Coordinators } from './test-kit/coordinators.js';

let at: Coordinators;
beforeEach(async () => {
  at = new Coordinators();
  await at.start();
});
afterEach(() => end());

function end(): void {
  for (const coordinator of at.all.values()) coordinator.stop(new BarnabasError('BROKER_NOT_AVAILABLE', 'the end'));
  // No timer is left, so no request is still waiting.
  expect(at.time.nextDeadline()).toBeUndefined();
}

/** Tracks the outcome of a promise, so that a test can inspect it synchronously. */
class Watched<T> {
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

function joining(memberId: string, change: Partial<HeartbeatRequest> = {}): HeartbeatRequest {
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

function living(memberId: string, last: HeartbeatResponse, change: Partial<HeartbeatRequest> = {}): HeartbeatRequest {
  const { memberEpoch, assignment } = last;
  const applied = assignment === undefined ? {} : { owned: assignment.partitions, appliedVersion: assignment.version };
  return { groupId: 'g', memberId, memberEpoch, incarnation: 1, ...applied, ...change };
}

async function beat(request: HeartbeatRequest, waitMs = 0, signal?: AbortSignal): Promise<HeartbeatResponse> {
  const runner = await at.at().runnerFor(request.groupId);
  return runner.heartbeat(request, { waitMs, ...(signal === undefined ? {} : { signal: () => signal }) });
}

function watch(request: HeartbeatRequest, waitMs = 0, signal?: AbortSignal): Watched<HeartbeatResponse> {
  return new Watched(beat(request, waitMs, signal));
}

/** Commits an offset without being a member of the group. */
async function commit(offset: number, groupId = 'g'): Promise<void> {
  const runner = await at.at().runnerFor(groupId);
  const topicId = at.metadata.topicId('orders');
  const offsets = [{ topicId, partition: 0, offset, leaderEpoch: -1, metadata: '' }];
  const request = { groupId, memberId: '', memberEpoch: -1, incarnation: 0, offsets };
  await runner.request((shard, now, image) => shard.commitOffsets(request, now, image));
}

async function commitAs(memberId: string, { memberEpoch }: HeartbeatResponse, offset: number): Promise<void> {
  const runner = await at.at().runnerFor('g');
  const offsets = [{ topicId: at.metadata.topicId('orders'), partition: 0, offset, leaderEpoch: -1, metadata: '' }];
  const request = { groupId: 'g', memberId, memberEpoch, incarnation: 1, offsets };
  await runner.request((shard, now, image) => shard.commitOffsets(request, now, image));
}

async function committed(groupId = 'g'): Promise<number> {
  const runner = await at.at().runnerFor(groupId);
  const partitions = [{ topicId: at.metadata.topicId('orders'), partition: 0 }];
  const request = { groupId, memberId: '', memberEpoch: -1, incarnation: 0, partitions };
  const [found] = await runner.request((shard, _, image) => shard.fetchOffsets(request, image));
  return found?.offset ?? -1;
}

const numbers = (partitions: readonly TopicPartitionId[] | undefined) =>
  partitions?.map(({ partition }) => partition).sort();

describe('coordinator responses', () => {
  test('a response waits until its records are committed', async () => {
    at.partition.commits = false;
    const join = watch(joining('one'));
    await at.pass(4_000);
    expect([join.isSettled, at.partition.logEndOffset > 0]).toEqual([false, true]);
    at.partition.commit();
    await at.settle();
    expect(join.value).toMatchObject({ memberEpoch: 1 });
  });

  test('a read waits until earlier writes are committed', async () => {
    at.partition.commits = false;
    const write = new Watched(commit(5));
    const read = new Watched(committed());
    await at.settle();
    expect([write.isSettled, read.isSettled]).toEqual([false, false]);
    at.partition.commit();
    await at.settle();
    expect([write.error, read.value]).toEqual([undefined, 5]);
  });

  test('applies pending commits in order as the high watermark advances', async () => {
    at.partition.commits = false;
    const first = new Watched(commit(5));
    await at.settle();
    const end = at.partition.logEndOffset;
    const second = new Watched(commit(6));
    await at.settle();
    at.partition.commit(end);
    await at.settle();
    expect([first.isSettled, second.isSettled]).toEqual([false, false]);
    // `commit` resolves to undefined, so read the offset to check the result.
    at.partition.commit();
    await at.settle();
    expect(await committed()).toBe(6);
  });

  test('an error response also waits, because it may depend on uncommitted records', async () => {
    const one = await beat(joining('one'));
    at.partition.commits = false;
    const leaving = watch(living('one', one, { memberEpoch: -1 }));
    const late = watch(living('one', one));
    await at.settle();
    expect([leaving.isSettled, late.isSettled]).toEqual([false, false]);
    // The leader fails and loses the leave record, so the next coordinator still has the member.
    await at.move(2, { lost: true });
    expect([leaving.error, late.error]).toEqual(['NOT_COORDINATOR', 'NOT_COORDINATOR']);
    at.partition.commits = true;
    expect(await beat(living('one', one))).toMatchObject({ memberEpoch: 1 });
  });

  test('a response that writes nothing waits until the broker has confirmed its leadership', async () => {
    const one = await beat(joining('one'));
    await commitAs('one', one, 5);
    const sure = deferred<void>();
    at.confirmLeadership = () => sure.promise;
    const [read, alive] = [new Watched(committed()), watch(living('one', one))];
    // A committed write needs no further confirmation.
    await commitAs('one', one, 6);
    await at.settle();
    expect([read.isSettled, alive.isSettled]).toEqual([false, false]);
    await at.move(2);
    at.confirmLeadership = () => undefined;
    sure.resolve();
    await at.settle();
    expect([read.error, alive.error]).toEqual(['NOT_COORDINATOR', 'NOT_COORDINATOR']);
    expect(await committed()).toBe(6);
  });

  test('after offsets.commit.timeout.ms, a write fails with REQUEST_TIMED_OUT and a read with COORDINATOR_NOT_AVAILABLE', async () => {
    at.partition.commits = false;
    const write = new Watched(commit(5));
    const read = new Watched(committed());
    await at.pass(4_999);
    expect([write.isSettled, read.isSettled]).toEqual([false, false]);
    await at.pass(1);
    expect([write.error, read.error]).toEqual(['REQUEST_TIMED_OUT', 'COORDINATOR_NOT_AVAILABLE']);
    at.partition.commit();
    expect(await committed()).toBe(5);
  });
});

describe('appends to __consumer_offsets', () => {
  test('a rejected append leaves the coordinator’s state unchanged', async () => {
    at.partition.refusal = new BarnabasError('NOT_ENOUGH_REPLICAS', 'one is not enough');
    await expect(beat(joining('one'))).rejects.toMatchObject({ errorName: 'COORDINATOR_NOT_AVAILABLE' });
    await expect(commit(5)).rejects.toMatchObject({ errorName: 'COORDINATOR_NOT_AVAILABLE' });
    at.partition.refusal = undefined;
    expect(await committed()).toBe(-1);
    const runner = await at.at().runnerFor('g');
    expect(runner.shard.size).toBe(0);
  });

  test('splits a write that exceeds one batch, and a retry completes it after a partial failure', async () => {
    at.metadata.addTopic('many', 500);
    at.tell(at.metadata.grow('many', 600));
    at.partition.maxBatchBytes = 2_500;
    const before = at.partition.appends;
    at.partition.refusal = new BarnabasError('NOT_ENOUGH_REPLICAS', 'gone in the middle');
    at.partition.appendsLeft = 1;
    const join = joining('one', { topicNames: ['many'] });
    await expect(beat(join)).rejects.toMatchObject({ errorName: 'COORDINATOR_NOT_AVAILABLE' });
    expect(at.partition.appends).toBe(before + 1);
    at.partition.refusal = undefined;
    const { assignment } = await beat(join);
    expect(assignment?.partitions).toHaveLength(600);
    await at.move(2);
    expect((await at.at().runnerFor('g')).shard.group('g')?.members.size).toBe(1);
  });

  test('rejects a record that exceeds the maximum batch size before writing anything', async () => {
    at.partition.maxBatchBytes = 500;
    const topicNames = Array.from({ length: 50 }, (_, index) => `a-topic-with-a-long-name-${index}`);
    const end = at.partition.logEndOffset;
    await expect(beat(joining('one', { topicNames }))).rejects.toMatchObject({ errorName: 'RECORD_LIST_TOO_LARGE' });
    expect(at.partition.logEndOffset).toBe(end);
  });

  test('writes nothing for heartbeats that change nothing', async () => {
    const one = await beat(joining('one'));
    const { appends } = at.partition;
    for (let times = 0; times < 100; times++) await beat(living('one', one));
    expect(at.partition.appends).toBe(appends);
  });
});

describe('coordinator failover and loading', () => {
  test('a new coordinator has all committed state, and waiting callers are redirected to it', async () => {
    await commit(7, 'empty');
    const one = await beat(joining('one'));
    at.partition.commits = false;
    const waiting = [watch(living('one', one, { memberEpoch: -1 })), new Watched(committed())];
    const held = watch(living('one', one), 5_000);
    await at.settle();
    await at.move(2, { lost: true });
    at.partition.commits = true;
    for (const { error, facts } of [...waiting, held]) {
      expect([error, facts]).toMatchObject(['NOT_COORDINATOR', { leader: 2, leaderEpoch: 1 }]);
    }
    await expect(at.at(1).runnerFor('g')).rejects.toMatchObject({
      errorName: 'NOT_COORDINATOR',
      facts: { leader: 2, leaderEpoch: 1 },
    });
    expect(await committed('empty')).toBe(7);
    expect(await beat(living('one', one))).toMatchObject({ memberEpoch: 1, assignment: undefined });
  });

  test('reloads its state in a new leader epoch, even if the same broker leads again', async () => {
    await commit(7);
    const before = await at.at().runnerFor('g');
    await at.move(1);
    expect(await at.at().runnerFor('g')).not.toBe(before);
    await expect(before.request((shard) => shard.listGroups(new Set()))).rejects.toMatchObject({
      errorName: 'NOT_COORDINATOR',
    });
    expect(await committed()).toBe(7);
  });

  test('returns COORDINATOR_NOT_AVAILABLE if the partition has no leader', async () => {
    await at.move(-1);
    await expect(at.at(1).runnerFor('g')).rejects.toMatchObject({ errorName: 'COORDINATOR_NOT_AVAILABLE' });
  });

  test('returns COORDINATOR_LOAD_IN_PROGRESS while loading, and stops loading if leadership moves', async () => {
    await commit(7);
    let open!: () => void;
    at.partition.readGate = new Promise((resolve) => (open = resolve));
    await at.move(2);
    await expect(at.at().runnerFor('g')).rejects.toMatchObject({ errorName: 'COORDINATOR_LOAD_IN_PROGRESS' });
    expect(at.at().runners()).toMatchObject([{ kind: 'none', error: { errorName: 'COORDINATOR_LOAD_IN_PROGRESS' } }]);
    await at.move(3);
    open();
    await at.settle();
    await expect(at.at(2).runnerFor('g')).rejects.toMatchObject({ errorName: 'NOT_COORDINATOR' });
    expect(await committed()).toBe(7);
  });

  test('loads the partition that a request needs before the others', async () => {
    end();
    at = new Coordinators({ partitions: 12 });
    let open!: () => void;
    at.openGate = new Promise((resolve) => (open = resolve));
    await at.start();
    expect(at.opened).toEqual([0, 1, 2, 3]);
    const wanted = Array.from({ length: 99 }, (_, index) => `g${index}`).find(
      (id) => coordinatorPartition(id, 12) === 9,
    );
    const refused = { errorName: 'COORDINATOR_LOAD_IN_PROGRESS' };
    await expect(at.at().runnerFor(wanted ?? '')).rejects.toMatchObject(refused);
    open();
    await at.settle();
    expect(at.opened.slice(4)).toEqual([9, 4, 5, 6, 7, 8, 10, 11]);
    expect(at.at().runners()).toHaveLength(12);
  });

  test('retries loading after a read error', async () => {
    await commit(7);
    at.partition.readErrors.push(new BarnabasError('KAFKA_STORAGE_ERROR', 'the disk hiccups'));
    await at.move(2);
    await expect(at.at().runnerFor('g')).rejects.toMatchObject({ errorName: 'COORDINATOR_NOT_AVAILABLE' });
    await at.pass(500);
    expect(await committed()).toBe(7);
  });

  test('stays unavailable if the log contains an unknown record type', async () => {
    await commit(7);
    const builder = new BatchBuilder({ maxBytes: 1_000 });
    builder.tryAppend({ key: Buffer.from([0, 99]), value: null, headers: [], timestamp: 1 });
    at.partition.append(builder.build());
    at.partition.commit();
    await at.move(2);
    await expect(at.at().runnerFor('g')).rejects.toMatchObject({
      errorName: 'COORDINATOR_NOT_AVAILABLE',
      message: expect.stringMatching(/type 99/),
    });
    await at.pass(120_000);
    await expect(at.at().runnerFor('g')).rejects.toMatchObject({ errorName: 'COORDINATOR_NOT_AVAILABLE' });
  });

  test('yields to the event loop while it loads a long log', async () => {
    for (let group = 0; group < 500; group++) await commit(group, `g${group}`);
    let turns = 0;
    const timers = { after: (ms: number, callback: () => void) => (turns++, at.time.after(ms, callback)) };
    // Every clock reading advances time by 10 ms.
    let now = 0;
    const clock = { now: () => 0, monotonic: () => (now += 10) };
    const shard = new GroupShard(DEFAULT_GROUP_SETTINGS);
    const options = { clock, timers, codec: GROUP_RECORDS, isOver: () => false };
    const load = new Watched(loadShard(shard, { log: at.partition.lead(), ...options }));
    await at.settle();
    expect([load.value, shard.size]).toEqual([true, 500]);
    expect(turns).toBeGreaterThanOrEqual(Math.floor(500 / 64));
  });
});

describe('timers', () => {
  test('removes a member whose session expires, and notifies the other members at once', async () => {
    const one = await beat(joining('one'));
    let two = await beat(joining('two'));
    const gives = await beat(living('one', one));
    await beat(living('one', gives));
    two = await beat(living('two', two));
    expect(numbers(two.assignment?.partitions)).toHaveLength(2);
    // Member two keeps sending heartbeats, and member one stops.
    await at.pass(30_000);
    await beat(living('two', two));
    const held = watch(living('two', two), 20_000);
    await at.pass(15_100);
    expect(numbers(held.value?.assignment?.partitions)).toEqual([0, 1, 2, 3]);
  });

  test('retries a member’s removal if the append fails', async () => {
    await beat(joining('one'));
    await at.pass(44_000);
    at.partition.refusal = new BarnabasError('NOT_ENOUGH_REPLICAS', 'one is not enough');
    await at.pass(5_000);
    const { shard } = await at.at().runnerFor('g');
    expect(shard.group('g')?.members.size).toBe(1);
    at.partition.refusal = undefined;
    await at.pass(600);
    expect(shard.group('g')?.members.size).toBe(0);
  });

  test('expires offsets, and then deletes their empty group', async () => {
    end();
    at = new Coordinators({ settings: { offsetsRetentionMs: 60_000, offsetsRetentionCheckIntervalMs: 10_000 } });
    await at.start();
    await commit(5);
    await at.pass(59_000);
    expect(await committed()).toBe(5);
    await at.pass(11_000);
    expect((await at.at().runnerFor('g')).shard.size).toBe(0);
    expect(await committed()).toBe(-1);
  });
});

describe('metadata changes', () => {
  test('assigns new partitions of a topic, and completes a waiting heartbeat with them', async () => {
    const one = await beat(joining('one'));
    const held = watch(living('one', one), 5_000);
    await at.settle();
    at.tell(at.metadata.grow('orders', 6));
    await at.settle();
    expect(numbers(held.value?.assignment?.partitions)).toEqual([0, 1, 2, 3, 4, 5]);
  });

  test('retries the effects of a topic deletion if the append fails', async () => {
    await commit(5);
    const { shard } = await at.at().runnerFor('g');
    at.partition.refusal = new BarnabasError('NOT_ENOUGH_REPLICAS', 'one is not enough');
    at.tell(at.metadata.remove('orders'));
    at.tell(at.metadata.addTopic('other', 1));
    expect(shard.group('g')?.offsets.size).toBe(1);
    at.partition.refusal = undefined;
    await at.pass(500);
    expect([shard.group('g')?.offsets.size, shard.group('g')?.deletedTopics.size]).toEqual([0, 1]);
  });

  test('applies a topic deletion that arrives while the coordinator is loading', async () => {
    await commit(5);
    let open!: () => void;
    at.partition.readGate = new Promise((resolve) => (open = resolve));
    await at.move(2);
    at.tell(at.metadata.remove('orders'));
    open();
    await at.settle();
    const { shard } = await at.at().runnerFor('g');
    expect([shard.group('g')?.offsets.size, shard.group('g')?.deletedTopics.size]).toEqual([0, 1]);
  });

  test('no group has a coordinator if __consumer_offsets does not exist', async () => {
    at.tell(at.metadata.remove(CONSUMER_OFFSETS_TOPIC));
    await expect(at.at().runnerFor('g')).rejects.toMatchObject({ errorName: 'COORDINATOR_NOT_AVAILABLE' });
    expect(at.at().runners()).toEqual([]);
  });
});

describe('long-polling heartbeats', () => {
  test('a waiting heartbeat completes at its timeout without writing anything', async () => {
    const one = await beat(joining('one'));
    const { appends } = at.partition;
    const held = watch(living('one', one), 5_000);
    await at.pass(4_999);
    expect(held.isSettled).toBe(false);
    await at.pass(1);
    expect(held.value).toMatchObject({ memberEpoch: 1, assignment: undefined });
    expect(at.partition.appends).toBe(appends);
  });

  test('a heartbeat returns at once if there is an assignment or an error to report', async () => {
    expect(await beat(joining('one'), 5_000)).toMatchObject({ memberEpoch: 1 });
    const two = await beat(joining('two'), 5_000);
    expect(two).toMatchObject({ memberEpoch: 2, assignment: { partitions: [] } });
    await expect(beat(living('three', two), 5_000)).rejects.toMatchObject({ errorName: 'UNKNOWN_MEMBER_ID' });
    expect(await beat(living('two', two, { memberEpoch: -1 }), 5_000)).toMatchObject({ memberEpoch: -1 });
  });

  test('discards a waiting heartbeat when its caller cancels', async () => {
    const one = await beat(joining('one'));
    const gone = new AbortController();
    const held = watch(living('one', one), 5_000, gone.signal);
    await at.settle();
    const runner = await at.at().runnerFor('g');
    expect(runner.held).toBe(1);
    gone.abort();
    await at.settle();
    expect([runner.held, held.error]).toEqual([0, 'NETWORK_EXCEPTION']);
    await expect(beat(living('one', one), 5_000, gone.signal)).rejects.toMatchObject({
      errorName: 'NETWORK_EXCEPTION',
    });
  });

  test('a waiting heartbeat gets the same response as a later heartbeat of its member', async () => {
    const one = await beat(joining('one'));
    await beat(joining('two'));
    const gives = await beat(living('one', one));
    const held = watch(living('one', gives, { owned: one.assignment?.partitions ?? [] }), 5_000);
    await at.settle();
    expect(held.isSettled).toBe(false);
    // The member advances its epoch. The waiting request has the old epoch and owns too many partitions.
    const moved = await beat(living('one', gives));
    await at.settle();
    expect(moved.memberEpoch).toBe(2);
    expect([held.value, held.error]).toEqual([moved, undefined]);
  });

  test('fences a waiting heartbeat when its member sends one on a newer stream', async () => {
    const one = await beat(joining('one'));
    const held = watch(living('one', one), 5_000);
    await at.settle();
    await beat(living('one', one, { incarnation: 2 }));
    await at.settle();
    expect(held.error).toBe('FENCED_MEMBER_EPOCH');
    const later = watch(living('one', one, { incarnation: 2 }), 5_000);
    await expect(beat(living('one', one))).rejects.toMatchObject({ errorName: 'FENCED_MEMBER_EPOCH' });
    await at.settle();
    expect(later.isSettled).toBe(false);
    await at.pass(5_000);
    expect(later.value).toMatchObject({ memberEpoch: 1 });
  });

  test('fails a waiting heartbeat when its member is removed at the rebalance timeout', async () => {
    const one = await beat(joining('one', { rebalanceTimeoutMs: 2_000 }));
    await beat(joining('two'));
    const gives = await beat(living('one', one));
    const held = watch(living('one', gives, { owned: one.assignment?.partitions ?? [] }), 5_000);
    await at.pass(2_100);
    expect(held.error).toBe('UNKNOWN_MEMBER_ID');
  });

  test('completes a rebalance without waiting for a heartbeat interval', async () => {
    const members = Array.from({ length: 60 }, (_, index) => `m${index}`);
    at.tell(at.metadata.grow('orders', 120));
    const lives = new Map<string, { last: HeartbeatResponse; owned: number }>();
    const live = async (id: string): Promise<void> => {
      let last = await beat(joining(id));
      for (;;) {
        lives.set(id, { last, owned: last.assignment?.partitions.length ?? 0 });
        const told = await beat(living(id, last), 40_000).catch(() => undefined);
        if (told === undefined) return;
        last = { ...told, assignment: told.assignment ?? last.assignment };
      }
    };
    const running = members.map(live);
    await at.settle();
    const epochs = new Set([...lives.values()].map(({ last }) => last.memberEpoch));
    expect([at.time.monotonic(), epochs.size]).toEqual([0, 1]);
    expect([...lives.values()].map(({ owned }) => owned)).toEqual(members.map(() => 2));
    end();
    await Promise.all(running);
  });
});

test('rebalances on request, even if nothing has changed', async () => {
  const one = await beat(joining('one'));
  const asked = await beat(living('one', one, { enforceRebalance: true }));
  expect(asked.memberEpoch).toBe(2);
  expect(asked.assignment).toBeUndefined();
});

test('reports commit, rebalance and group counts as metrics', async () => {
  const metrics = new CountedMetrics();
  at = new Coordinators({ metrics });
  await at.start();
  await commit(5, 'other');
  await beat(joining('one'));
  expect(metrics.total('barnabas_group_offset_commits_total')).toBe(1);
  expect(metrics.total('barnabas_group_rebalances_total')).toBe(1);
  const sampled = ['groups_stable', 'groups_empty', 'group_members', 'group_partitions_loading'];
  expect(sampled.map((name) => metrics.sample(`barnabas_${name}`))).toEqual([1, 1, 1, 0]);
});

describe('classic groups', () => {
  const asking = (memberId: string): ClassicJoin => ({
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
    const runner = await at.at().runnerFor('work');
    return runner.question(asking(memberId), (shard, now) => shard.joinGroup(asking(memberId), now), { waitMs });
  };
  const sync = async (memberId: string, generation: number, given: readonly string[]) => {
    const runner = await at.at().runnerFor('work');
    const assignments = given.map((one) => ({ memberId: one, assignment: Buffer.from(one) }));
    const request = { groupId: 'work', memberId, instanceId: '', generation, assignments };
    return runner.question(request, (shard, now) => shard.syncGroup(request, now), { waitMs: 5_000 });
  };
  /** Joins two members in generation 1. `a` is the leader. */
  const both = async () => {
    const joined = [new Watched(join('a')), new Watched(join('b'))];
    await at.pass(DEFAULT_GROUP_SETTINGS.initialRebalanceDelayMs + 100);
    expect(joined.map(({ value }) => value?.generation)).toEqual([1, 1]);
  };

  test('SyncGroup completes only when the leader’s assignment is committed', async () => {
    await both();
    const b = new Watched(sync('b', 1, []));
    await at.settle();
    expect(b.isSettled).toBe(false);
    at.partition.commits = false;
    const a = new Watched(sync('a', 1, ['a', 'b']));
    await at.settle();
    expect([a.isSettled, b.isSettled]).toEqual([false, false]);
    at.partition.commit();
    await at.settle();
    expect([a.value?.toString(), b.value?.toString()]).toEqual(['a', 'b']);
  });

  test('a waiting JoinGroup returns empty at its timeout, and NOT_COORDINATOR after a failover', async () => {
    const first = new Watched(join('a', 1_000).then((joined) => joined ?? 'nothing yet'));
    await at.pass(1_100);
    expect(first.value).toBe('nothing yet');
    const again = new Watched(join('a'));
    await at.move(2);
    expect(again.error).toBe('NOT_COORDINATOR');
  });

  test('a member’s new SyncGroup replaces its waiting one, but a heartbeat does not', async () => {
    await both();
    const [early, late] = [new Watched(sync('b', 1, [])), new Watched(sync('b', 1, []))];
    const runner = await at.at().runnerFor('work');
    const member = { groupId: 'work', memberId: 'b', instanceId: '', generation: 1 };
    await runner.question(member, (shard, now) => shard.classicHeartbeat(member, now), { waitMs: 0 });
    await sync('a', 1, ['b']);
    await at.settle();
    expect([early.error, late.value?.toString()]).toEqual(['REBALANCE_IN_PROGRESS', 'b']);
  });
});
