/** Produce requests on a leader, and changes of its partition assignments. */
import { BarnabasError } from '@barnabas/protocol';
import fc from 'fast-check';
import type { Acks } from './index.js';
import { Harness, rejectedWith, typesOf } from './test-kit/replica-harness.js';
import type { Request } from './test-kit/replica-harness.js';

describe('a leader that is the only in-sync replica', () => {
  it('a sole in-sync leader responds to acks=all and acks=leader once the append is durable, and to acks=none at once', () => {
    const harness = new Harness();
    const partition = harness.online();
    const all = harness.produce(partition, 'all');
    const leader = harness.produce(partition, 'leader');
    const none = harness.produce(partition, 'none');
    expect([all.outcome, leader.outcome]).toEqual([undefined, undefined]);
    expect(none.outcome).toEqual({ kind: 'appended', baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1 });
    harness.stable(partition, 10);
    expect(all.outcome).toEqual({ kind: 'appended', baseOffset: 0, logAppendTimeMs: -1, logStartOffset: 0 });
    expect(leader.outcome).toBeUndefined();
    expect(partition.highWatermark).toBe(10);
    harness.stable(partition);
    expect(leader.outcome).toMatchObject({ kind: 'appended', baseOffset: 10 });
    expect(partition.appends.committedBytes).toBe(30);
    expect(harness.manager.purgatorySize).toBe(0);
  });

  it('the leader opens the log on the first produce request, and appends queued requests in order', () => {
    const harness = new Harness();
    const partition = harness.assign();
    const requests = [harness.produce(partition, 'all'), harness.produce(partition, 'all')];
    expect(harness.opening.has(partition)).toBe(true);
    harness.open(partition, { start: 5, end: 40, highWatermark: 7 });
    expect(partition.highWatermark).toBe(40);
    harness.stable(partition);
    expect(requests.map((request) => request.outcome)).toMatchObject([
      { kind: 'appended', baseOffset: 40, logStartOffset: 5 },
      { kind: 'appended', baseOffset: 50 },
    ]);
  });

  it('a produce request fails with REQUEST_TIMED_OUT at its deadline, even if its records are committed later', () => {
    const harness = new Harness();
    const partition = harness.online();
    const request = harness.produce(partition, 'all', 100);
    harness.advance(99);
    expect(request.outcome).toBeUndefined();
    harness.advance(25);
    expect(rejectedWith(request)).toBe('REQUEST_TIMED_OUT');
    harness.stable(partition);
    expect(partition.highWatermark).toBe(10);
    expect(partition.appends.committedBytes).toBe(10);
  });

  it('the leader times out the request with the earliest deadline first, even if it arrived later', () => {
    const harness = new Harness();
    const partition = harness.online();
    const lateProduce = harness.produce(partition, 'all', 30_000);
    const earlyProduce = harness.produce(partition, 'all', 50);
    harness.advance(80);
    expect(rejectedWith(earlyProduce)).toBe('REQUEST_TIMED_OUT');
    expect(lateProduce.outcome).toBeUndefined();
    harness.advance(30_000);
    expect(rejectedWith(lateProduce)).toBe('REQUEST_TIMED_OUT');
  });

  it('the leader does not append a request that timed out while the log was opening', () => {
    const harness = new Harness();
    const partition = harness.assign();
    const request = harness.produce(partition, 'all', 50);
    harness.advance(80);
    expect(rejectedWith(request)).toBe('REQUEST_TIMED_OUT');
    harness.open(partition);
    expect(harness.disk(partition).logEndOffset).toBe(0);
  });

  it('the leader returns the log’s error for a rejected append, and accepts the next request', () => {
    const harness = new Harness();
    const partition = harness.online();
    harness.disk(partition).failsAppends = true;
    expect(rejectedWith(harness.produce(partition, 'all'))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER');
    harness.disk(partition).failsAppends = false;
    const next = harness.produce(partition, 'all');
    harness.stable(partition);
    expect(next.outcome).toMatchObject({ kind: 'appended', baseOffset: 0 });
  });

  it('the leader responds to a duplicate batch with the original offsets, once those are committed', () => {
    const harness = new Harness();
    const partition = harness.online();
    const first = harness.produce(partition, 'all');
    const manager = harness.manager;
    const token: Request = { id: 99, partition, acks: 'all', deadline: 1000, endOffset: 10 };
    const input = { ownsBuffer: false, batches: new Uint8Array(10), acks: 'all' as const, deadline: 1000, token };
    const [append] = manager.handle({ type: 'produce', partition, input });
    if (append?.type !== 'append') throw new Error('a produce is appended');
    const { produce } = append;
    const appendedEvent = { type: 'appended', partition, produce, baseOffset: 0, endOffset: 10 } as const;
    expect(manager.handle({ ...appendedEvent, logAppendTimeMs: -1, duplicate: true })).toEqual([]);
    harness.stable(partition);
    expect(first.outcome).toMatchObject({ baseOffset: 0 });
    expect(token.outcome).toMatchObject({ kind: 'appended', baseOffset: 0 });
    expect(partition.logEndOffset).toBe(10);
    expect(partition.appends.committedBytes).toBe(10);
  });
});

describe('a leader with followers', () => {
  it('the leader advances the high watermark to the lowest log end offset in the ISR', () => {
    const harness = new Harness();
    const partition = harness.online({ isr: [1, 2] });
    const all = harness.produce(partition, 'all');
    const leader = harness.produce(partition, 'leader');
    harness.stable(partition);
    expect(leader.outcome).toMatchObject({ kind: 'appended' });
    expect(all.outcome).toBeUndefined();
    expect(partition.highWatermark).toBe(0);
    harness.acknowledge(partition, 2, harness.follow(partition, 2), 10);
    expect(all.outcome).toMatchObject({ kind: 'appended', baseOffset: 0 });
    expect(partition.highWatermark).toBe(10);
  });

  it('the leader returns APPEND_CONFLICT only once the conflicting records are committed', () => {
    const harness = new Harness();
    const partition = harness.online({ isr: [1, 2] });
    const produceConflict = () => {
      harness.produce(partition, 'all');
      const disk = harness.disk(partition);
      Object.assign(disk, {
        failsAppends: true,
        appendError: new BarnabasError('APPEND_CONFLICT', 'the log ends at 10'),
      });
      const lateProduce = harness.produce(partition, 'all');
      disk.failsAppends = false;
      harness.stable(partition);
      expect(lateProduce.outcome).toBeUndefined();
      return lateProduce;
    };
    const [first, sink] = [produceConflict(), harness.follow(partition, 2)];
    harness.acknowledge(partition, 2, sink, 10);
    expect(rejectedWith(first)).toBe('APPEND_CONFLICT');
    const second = produceConflict();
    harness.assign({ isr: [1, 2], leader: 2, leaderEpoch: 1, partitionEpoch: 1 });
    // This broker cannot know whether the new leader's log contains the first attempt.
    expect(rejectedWith(second)).toBe('REQUEST_TIMED_OUT');
  });

  it('the leader ignores a follower acknowledgement from an earlier leader epoch', () => {
    const harness = new Harness();
    const partition = harness.online({ isr: [1, 2] });
    harness.produce(partition, 'all');
    harness.stable(partition);
    const sink = harness.follow(partition, 2);
    harness.assign({ isr: [1, 2], leaderEpoch: 1, partitionEpoch: 1 });
    harness.acknowledge(partition, 2, sink, 10);
    expect(partition.highWatermark).toBe(0);
    expect(harness.ended.map((error) => error.errorName)).toEqual(['FENCED_LEADER_EPOCH']);
    harness.follow(partition, 2, { leaderEpoch: 0 });
    harness.follow(partition, 2, { leaderEpoch: 2 });
    expect(harness.ended.slice(1).map((error) => error.errorName)).toEqual([
      'FENCED_LEADER_EPOCH',
      'UNKNOWN_LEADER_EPOCH',
    ]);
  });

  it('the leader rejects acks=all but accepts acks=leader while the ISR is below min.insync.replicas', () => {
    const harness = new Harness();
    const partition = harness.online({ config: { 'min.insync.replicas': 2 } });
    expect(rejectedWith(harness.produce(partition, 'all'))).toBe('NOT_ENOUGH_REPLICAS');
    expect(harness.disk(partition).logEndOffset).toBe(0);
    const leader = harness.produce(partition, 'leader');
    harness.stable(partition);
    expect(leader.outcome).toMatchObject({ kind: 'appended' });
  });

  it('replicas that a reassignment adds raise the required ISR only once it has completed', () => {
    const harness = new Harness();
    const assignment = { replicas: [1, 2], isr: [1], config: { 'min.insync.replicas': 2 } };
    const partition = harness.online({ ...assignment, addingReplicas: [2] });
    const request = harness.produce(partition, 'all');
    harness.stable(partition);
    expect(request.outcome).toMatchObject({ kind: 'appended' });
    const completed = { isr: [1, 2], eligibleLeaderReplicas: [], partitionEpoch: 1 };
    partition.isrCommitted(completed, 0);
    harness.assign({ ...assignment, ...completed, addingReplicas: [] });
    expect(partition.requiredIsr).toBe(2);
  });

  it('the leader fails with NOT_ENOUGH_REPLICAS_AFTER_APPEND at the deadline if the ISR shrinks below the minimum', () => {
    const harness = new Harness();
    const config = { 'min.insync.replicas': 2 };
    const partition = harness.online({ isr: [1, 2], config });
    const request = harness.produce(partition, 'all');
    harness.stable(partition);
    harness.assign({ isr: [1], partitionEpoch: 1, config });
    expect(partition.highWatermark).toBe(0);
    expect(request.outcome).toBeUndefined();
    harness.advance(1100);
    expect(rejectedWith(request)).toBe('NOT_ENOUGH_REPLICAS_AFTER_APPEND');
    expect(partition.highWatermark).toBe(0);
  });
});

describe('partition assignment changes', () => {
  it('a leader fails pending requests with REQUEST_TIMED_OUT and the new leader’s id when leadership moves', () => {
    const harness = new Harness();
    const partition = harness.online();
    const request = harness.produce(partition, 'all');
    harness.assign({ leader: 2, isr: [2], leaderEpoch: 1, partitionEpoch: 1 });
    expect(request.outcome).toMatchObject({
      error: { errorName: 'REQUEST_TIMED_OUT', facts: { leader: 2, leaderEpoch: 1 } },
    });
    expect(rejectedWith(harness.produce(partition, 'all'))).toBe('NOT_LEADER_OR_FOLLOWER');
    expect(harness.unavailable.map((error) => error.errorName)).toEqual(['NOT_LEADER_OR_FOLLOWER']);
    // A late disk completion has no effect.
    harness.stable(partition);
    expect(partition.highWatermark).toBe(0);
  });

  it('the leader distinguishes a recreated topic from its predecessor by topic id', () => {
    const harness = new Harness();
    harness.send({ type: 'started' });
    const old = harness.online();
    harness.produce(old, 'none');
    const written = harness.produce(old, 'all');
    harness.send({
      type: 'assigned',
      changes: [{ kind: 'unassign', topicId: 'id-1', partition: 0, deleted: true }],
      now: harness.now,
    });
    const fresh = harness.online({ topicId: 'id-2' });
    expect(harness.manager.find('orders', 0)).toBe(fresh);
    expect(harness.deleted).toEqual([old]);
    expect(rejectedWith(written)).toBe('REQUEST_TIMED_OUT');
    expect(rejectedWith(harness.produce(old, 'all'))).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    harness.stable(old);
    expect(fresh.highWatermark).toBe(0);
  });

  it('a broker deletes no log based on metadata that may be older than the broker’s registration', () => {
    const harness = new Harness();
    const unassign = (partition: number) => {
      const change = { kind: 'unassign', topicId: 'id-1', partition, deleted: false } as const;
      harness.send({ type: 'assigned', changes: [change], now: harness.now });
    };
    const moved = harness.assign();
    const removed = harness.assign({ partition: 1 });
    unassign(0);
    unassign(1);
    // The first replica was moved away and has since come back. The second has not.
    const back = harness.assign({ isr: [1, 2, 3], leader: 2, leaderEpoch: 7, partitionEpoch: 9 });
    expect(harness.deleted).toEqual([]);
    harness.send({ type: 'started' });
    expect(harness.deleted).toEqual([removed]);
    // From here on, the metadata is current.
    unassign(0);
    expect(harness.deleted).toEqual([removed, back]);
    expect(back).not.toBe(moved);
  });

  it('the leader rejects a client’s leader epoch that is older or newer than the current one', () => {
    const harness = new Harness();
    const partition = harness.online({ leaderEpoch: 5 });
    expect(partition.leaderError(4)?.errorName).toBe('FENCED_LEADER_EPOCH');
    expect(partition.leaderError(6)?.errorName).toBe('UNKNOWN_LEADER_EPOCH');
    expect(partition.leaderError(5)).toBeUndefined();
    expect(partition.leaderError(-1)).toBeUndefined();
  });
});

describe('log failures', () => {
  it('a broker takes only the partition with the failed log offline', () => {
    const harness = new Harness();
    const broken = harness.online();
    const healthy = harness.online({ partition: 1 });
    const request = harness.produce(broken, 'all');
    harness.send({ type: 'logFailed', partition: broken, reason: 'the disk is full', corrupt: false });
    expect(rejectedWith(request)).toBe('KAFKA_STORAGE_ERROR');
    expect(rejectedWith(harness.produce(broken, 'all'))).toBe('KAFKA_STORAGE_ERROR');
    expect(broken.log).toEqual({ kind: 'offline', reason: 'the disk is full' });
    const other = harness.produce(healthy, 'all');
    harness.stable(healthy);
    expect(other.outcome).toMatchObject({ kind: 'appended' });
  });

  it('a broker reopens a log that failed on a full disk if no other replica can lead', () => {
    const harness = new Harness();
    harness.send({ type: 'started' });
    const partition = harness.online({ replicas: [1], isr: [1] });
    const isTransient = true;
    harness.send({ type: 'logFailed', partition, reason: 'the disk is full', corrupt: false, isTransient });
    expect(typesOf(harness)).toContain('reopenLater');
    expect(partition.log.kind).toBe('offline');
    harness.send({ type: 'reopen', partition });
    expect(partition.log.kind).toBe('opening');
    const request = harness.produce(partition, 'all');
    harness.send({ type: 'opened', partition, logStartOffset: 0, logEndOffset: 0, highWatermark: 0 });
    harness.stable(partition);
    expect(request.outcome).toMatchObject({ kind: 'appended' });
    // A late retry timer has no effect.
    harness.send({ type: 'reopen', partition });
    expect(partition.log.kind).toBe('online');
  });

  it('the leader fails queued requests with KAFKA_STORAGE_ERROR if the log cannot be opened', () => {
    const harness = new Harness();
    const partition = harness.assign();
    const request = harness.produce(partition, 'all');
    harness.send({ type: 'logFailed', partition, reason: 'corrupt', corrupt: true });
    expect(rejectedWith(request)).toBe('KAFKA_STORAGE_ERROR');
  });
});

/** One step of a randomized run: a partition, an action, and a numeric argument. */
const step = fc.record({
  partition: fc.nat(2),
  action: fc.constantFrom<Action>(
    'produce',
    'produce',
    'produce',
    'produce',
    'stable',
    'stable',
    'stable',
    'follower',
    'open',
    'time',
    'lead',
    'isr',
    'lose',
    'fail',
    'refuse',
    'recreate',
  ), // prettier-ignore
  acks: fc.constantFrom<Acks>('none', 'leader', 'all'),
  number: fc.nat(40),
});
type Action =
  | 'produce'
  | 'stable'
  | 'follower'
  | 'open'
  | 'time'
  | 'lead'
  | 'isr'
  | 'lose'
  | 'fail'
  | 'refuse'
  | 'recreate'; // prettier-ignore

/** Three partitions under random events. The harness checks each response, and the core checks its invariants. */
class RandomizedRun {
  readonly harness = new Harness();
  readonly #assignments = [0, 1, 2].map((partition) => ({
    partition,
    topicId: `id-${partition}-0`,
    topic: `topic-${partition}`,
    isr: [1],
    leader: 1,
    leaderEpoch: 0,
    partitionEpoch: 0,
    eligibleLeaderReplicas: [],
  }));
  #incarnation = 0;

  constructor() {
    for (const assignment of this.#assignments) this.harness.assign(assignment);
  }

  run({ partition: index, action, acks, number }: { partition: number; action: Action; acks: Acks; number: number }) {
    const { harness } = this;
    const assignment = this.#assignments[index];
    if (assignment === undefined) throw new Error('three partitions');
    const partition = harness.manager.findById(assignment.topicId, index);
    if (partition === undefined) throw new Error('assigned');
    const isOpen = partition.log.kind === 'online';
    switch (action) {
      case 'produce':
        harness.produce(partition, acks, number * 10);
        return;
      case 'stable':
        if (isOpen) harness.stable(partition, harness.disk(partition).stableEndOffset + number);
        return;
      case 'follower':
        if (isOpen) {
          const logEndOffset = Math.min(number * 10, harness.disk(partition).logEndOffset);
          // Use a new stream each time. Other tests cover acknowledgements on an earlier stream.
          harness.acknowledge(partition, 2, harness.follow(partition, 2), logEndOffset);
        }
        return;
      case 'open':
        if (harness.opening.has(partition)) harness.open(partition, { end: number, highWatermark: number });
        return;
      case 'time':
        harness.advance(number * 5);
        return;
      case 'lead':
      case 'lose':
        assignment.leader = action === 'lead' ? 1 : 2;
        assignment.leaderEpoch += 1;
        assignment.isr = [assignment.leader];
        assignment.partitionEpoch += 1;
        harness.assign({ ...assignment });
        return;
      case 'isr':
        if (assignment.leader === 1) assignment.isr = number % 2 === 0 ? [1] : [1, 2];
        assignment.partitionEpoch += 1;
        harness.assign({ ...assignment, config: { 'min.insync.replicas': (number % 3) + 1 } });
        return;
      case 'fail':
        if (number === 0) harness.send({ type: 'logFailed', partition, reason: 'planted', corrupt: false });
        return;
      case 'refuse':
        if (isOpen) harness.disk(partition).failsAppends = number % 4 === 0;
        return;
      case 'recreate': {
        const { topicId } = assignment;
        harness.send({
          type: 'assigned',
          changes: [{ kind: 'unassign', topicId, partition: index, deleted: true }],
          now: harness.now,
        });
        this.#incarnation += 1;
        assignment.topicId = `id-${index}-${this.#incarnation}`;
        harness.assign({ ...assignment });
        return;
      }
    }
  }
}

it('a broker keeps the log of a topic that is missing from the metadata, and deletes the log of a deleted topic', () => {
  for (const isMissingWithoutDeletion of [true, false]) {
    const harness = new Harness();
    harness.send({ type: 'started' });
    const { topicId, partition } = harness.online();
    const change = { kind: 'unassign', topicId, partition, deleted: true, isMissingWithoutDeletion } as const;
    harness.send({ type: 'assigned', changes: [change], now: 0 });
    expect(harness.effects.find(({ type }) => type === 'deleteLog')).toMatchObject({
      isKept: isMissingWithoutDeletion,
    });
  }
});

it('ignores late replication connection events for a follower replica that has been removed', () => {
  const harness = new Harness();
  harness.send({ type: 'started' });
  const follower = harness.online({ leader: 2, isr: [2] });
  harness.send({ type: 'linked', partition: follower });
  const handle = follower.following?.handle ?? 0;
  const mark = { highWatermark: 0, logStartOffset: 0, logEndOffset: 0 };
  const position = { kind: 'agreed' } as const;
  harness.send({ type: 'positioned', partition: follower, handle, position, mark, localEnd: undefined });
  expect(follower.following?.phase).toBe('fetching');

  const { topicId, partition } = follower;
  const change = { kind: 'unassign', topicId, partition, deleted: false } as const;
  harness.send({ type: 'assigned', changes: [change], now: 0 });
  const before = harness.effects.length;
  harness.send({ type: 'unlinked', partition: follower, handle });
  harness.send({ type: 'linked', partition: follower });
  expect(harness.effects.slice(before)).toEqual([]);
});

it('the leader responds to every produce entry exactly once, never before its acks are satisfied, under random events', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 150 }), (steps) => {
      const run = new RandomizedRun();
      for (const next of steps) run.run(next);
      run.harness.advance(1_000_000);
      expect(run.harness.requests.filter((request) => request.outcome === undefined)).toEqual([]);
      expect(run.harness.manager.purgatorySize).toBe(0);
      for (const partition of run.harness.manager.partitions()) {
        expect([...partition.appends.awaitingResponse()]).toEqual([]);
      }
    }),
    { numRuns: 500 },
  );
});

describe('a mirror partition', () => {
  it('a mirror partition accepts records only from its source cluster, and after promotion only from producers', () => {
    const harness = new Harness();
    const partition = harness.online({ isMirror: true });
    expect(rejectedWith(harness.produce(partition, 'leader'))).toBe('POLICY_VIOLATION');
    const mirrored = harness.produce(partition, 'leader', 1000, 'mirror');
    harness.stable(partition, 10);
    expect(mirrored.outcome?.kind).toBe('appended');
    harness.assign({ leaderEpoch: 1, partitionEpoch: 1 });
    expect(rejectedWith(harness.produce(partition, 'leader', 1000, 'mirror'))).toBe('INVALID_REQUEST');
    expect(harness.produce(partition, 'none').outcome?.kind).toBe('appended');
  });

  it('the leader truncates a mirror’s log once per leader epoch, before it accepts more records', () => {
    const harness = new Harness();
    const partition = harness.online({ isMirror: true });
    const waiting = harness.produce(partition, 'all', 1000, 'mirror');
    harness.effects.length = 0;
    const cut = { offset: 4, leaderEpoch: 1 };
    harness.assign({ isMirror: true, leaderEpoch: 1, partitionEpoch: 1, cut });
    expect(harness.effects).toContainEqual({ type: 'cutLog', partition, cut });
    expect(rejectedWith(waiting)).toBe('NOT_LEADER_OR_FOLLOWER');
    const next = harness.produce(partition, 'none', 1000, 'mirror');
    expect(next.outcome).toBeUndefined();
    harness.open(partition, { end: 4, highWatermark: 4 });
    expect(next.outcome?.kind).toBe('appended');
    expect(partition.logEndOffset).toBe(14);
    expect(harness.effects.filter(({ type }) => type === 'cutLog')).toHaveLength(1);
  });

  it('a truncation is not applied to records that were appended after the leader found it unnecessary', () => {
    const harness = new Harness();
    const cut = { offset: 0, leaderEpoch: 0 };
    const partition = harness.online({ cut });
    harness.produce(partition, 'all');
    harness.assign({ partitionEpoch: 1, cut });
    expect(harness.effects.map(({ type }) => type)).not.toContain('cutLog');
  });

  it('a truncation that fails is applied again when the log is reopened', () => {
    const harness = new Harness();
    const partition = harness.assign({ isMirror: true, leaderEpoch: 3, cut: { offset: 4, leaderEpoch: 2 } });
    harness.send({ type: 'wanted', partition });
    harness.open(partition, { end: 9, highWatermark: 9 });
    partition.failed('the disk is full');
    partition.opening();
    harness.open(partition, { end: 9, highWatermark: 9 });
    expect(harness.effects.filter(({ type }) => type === 'cutLog')).toHaveLength(2);
  });

  it('a truncation that a mirror partition has pending is applied when the leader opens the log', () => {
    const harness = new Harness();
    const partition = harness.assign({ isMirror: true, leaderEpoch: 3, cut: { offset: 4, leaderEpoch: 2 } });
    harness.send({ type: 'wanted', partition });
    harness.open(partition, { end: 9, highWatermark: 9 });
    expect(partition.log.kind).toBe('opening');
    // Only here does the high watermark decrease within an epoch. Readers have been disconnected.
    harness.highWatermarks.clear();
    harness.open(partition, { end: 4, highWatermark: 4 });
    expect([partition.log.kind, partition.highWatermark]).toEqual(['online', 4]);
  });
});
