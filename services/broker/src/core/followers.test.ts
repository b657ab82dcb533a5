/** Which follower acknowledgements a leader accepts, and which followers it proposes for the ISR. */
import { Harness, proposalsOf } from './test-kit/replica-harness.js';

describe('follower acknowledgements', () => {
  it('the leader counts a follower’s acknowledgement only if it arrives on the follower’s latest stream', () => {
    const harness = new Harness();
    const partition = harness.online({ isr: [1, 2] });
    harness.produce(partition, 'all');
    harness.stable(partition);
    const earlier = harness.follow(partition, 2);
    const later = harness.follow(partition, 2);
    // The follower's log may have been emptied in between.
    harness.acknowledge(partition, 2, earlier, 10);
    expect(partition.highWatermark).toBe(0);
    harness.acknowledge(partition, 2, later, 10);
    expect(partition.highWatermark).toBe(10);
  });

  it('the leader ignores a follower that may have been removed and re-added, until the follower knows the partition epoch', () => {
    const harness = new Harness();
    const partition = harness.online({ isr: [1], replicas: [1, 2] });
    harness.send({ type: 'started' });
    harness.send({ type: 'brokers', brokers: new Map([[2, { epoch: 1, serves: true }]]) });
    const sink = harness.follow(partition, 2);
    harness.assign({ isr: [1], replicas: [1, 2], partitionEpoch: 2 });
    expect(harness.ended.map((error) => error.errorName)).toEqual(['REPLICA_NOT_AVAILABLE']);
    harness.acknowledge(partition, 2, sink, 0);
    const old = harness.follow(partition, 2, { partitionEpoch: 1 });
    harness.acknowledge(partition, 2, old, 0);
    expect(proposalsOf(harness)).toEqual([]);
    harness.acknowledge(partition, 2, harness.follow(partition, 2, { partitionEpoch: 2 }), 0);
    expect(proposalsOf(harness)).toEqual([[1, 2]]);
  });

  it('the leader adds a follower to the ISR once it has caught up and its broker is unfenced in the same broker epoch', () => {
    const harness = new Harness();
    const partition = harness.assign({ isr: [1], replicas: [1, 2], leaderEpoch: 3, partitionEpoch: 3 });
    harness.send({ type: 'started' });
    harness.send({ type: 'wanted', partition });
    harness.open(partition, { end: 40, highWatermark: 7 });
    const sink = harness.follow(partition, 2);
    harness.acknowledge(partition, 2, sink, 40);
    for (const view of [
      { epoch: 1, serves: false },
      { epoch: 2, serves: true },
    ]) {
      harness.send({ type: 'brokers', brokers: new Map([[2, view]]) });
    }
    expect(proposalsOf(harness)).toEqual([]);
    harness.acknowledge(partition, 2, sink, 39);
    harness.send({ type: 'brokers', brokers: new Map([[2, { epoch: 1, serves: true }]]) });
    expect(proposalsOf(harness)).toEqual([]);
    harness.acknowledge(partition, 2, sink, 40);
    expect(proposalsOf(harness)).toEqual([[1, 2]]);
  });

  it('the leader removes a follower from the ISR when it lags for longer than replica.lag.time.max.ms', () => {
    const harness = new Harness();
    const partition = harness.online({ isr: [1, 2], replicas: [1, 2] });
    harness.send({ type: 'started' });
    const sink = harness.follow(partition, 2);
    harness.acknowledge(partition, 2, sink, 0);
    harness.now = 100_000;
    // An idle follower is not lagging.
    harness.send({ type: 'isrCheck', now: harness.now });
    harness.produce(partition, 'leader');
    harness.now += 30_000;
    harness.send({ type: 'isrCheck', now: harness.now });
    expect(proposalsOf(harness)).toEqual([]);
    harness.now += 1;
    harness.send({ type: 'isrCheck', now: harness.now });
    expect(proposalsOf(harness)).toEqual([[1]]);
  });
});

describe('a follower whose disk is full', () => {
  it('a follower with a full disk leaves the ISR as soon as it lags, and rejoins once it accepts records', () => {
    const harness = new Harness();
    const assignment = { replicas: [1, 2], leaderEpoch: 1 };
    const partition = harness.online({ ...assignment, isr: [1, 2], partitionEpoch: 1 });
    harness.send({ type: 'started' });
    harness.send({ type: 'brokers', brokers: new Map([[2, { epoch: 1, serves: true }]]) });
    const sink = harness.follow(partition, 2);
    harness.acknowledge(partition, 2, sink, 0, true);
    expect(proposalsOf(harness)).toEqual([]);
    harness.produce(partition, 'all');
    harness.acknowledge(partition, 2, sink, 0, true);
    expect(proposalsOf(harness)).toEqual([[1]]);
    harness.assign({ ...assignment, isr: [1], partitionEpoch: 2 });
    harness.acknowledge(partition, 2, sink, 0, true);
    expect(proposalsOf(harness)).toEqual([[1]]);
    const end = partition.logEndOffset;
    harness.acknowledge(partition, 2, harness.follow(partition, 2), end);
    expect(proposalsOf(harness)).toEqual([[1], [1, 2]]);
  });
});
