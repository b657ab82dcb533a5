/** A leader whose log may be an older copy, and the last replica after a transient failure. */
import type { Assignment, Follow } from './index.js';
import { Harness, typesOf } from './test-kit/replica-harness.js';

describe('a leader that has just opened a log of 10 records', () => {
  const follow: Follow = {
    brokerId: 2,
    brokerEpoch: 1,
    leaderEpoch: 5,
    partitionEpoch: 0,
    lastEpoch: 3,
    logStartOffset: 0,
    logEndOffset: 20,
  };
  function open(change: Partial<Assignment>) {
    const harness = new Harness();
    const partition = harness.assign({ leaderEpoch: 5, ...change });
    harness.send({ type: 'wanted', partition });
    harness.open(partition, { end: 10 });
    return { harness, partition };
  }

  it('a leader that has just opened its log steps down for an electable follower with a more recent log', () => {
    expect(open({ isr: [1, 2] }).partition.isOutdatedBy(follow, 10)).toBe(true);
    expect(open({ eligibleLeaderReplicas: [2] }).partition.isOutdatedBy(follow, 10)).toBe(true);
  });

  it('a leader truncates a follower that cannot be elected, or whose extra records are from an earlier epoch', () => {
    expect(open({ isr: [1] }).partition.isOutdatedBy(follow, 10)).toBe(false);
    expect(open({ isr: [1, 2] }).partition.isOutdatedBy(follow, 6)).toBe(false);
  });

  it('a leader that has committed a record truncates any follower with a longer log', () => {
    const { harness, partition } = open({ isr: [1] });
    harness.produce(partition, 'all');
    harness.stable(partition);
    harness.assign({ leaderEpoch: 5, partitionEpoch: 1, isr: [1, 2] });
    expect(partition.isOutdatedBy(follow, 10)).toBe(false);
  });
});

describe('the last of several replicas', () => {
  function failed(isTransient: boolean) {
    const harness = new Harness();
    harness.send({ type: 'started' });
    const partition = harness.online();
    harness.send({ type: 'logFailed', partition, reason: 'EMFILE', corrupt: false, isTransient });
    harness.send({ type: 'offlineReported', partition, metadataOffset: 3 });
    harness.assign({ leader: -1, leaderEpoch: 1, partitionEpoch: 1 });
    harness.send({ type: 'caughtUp', metadataOffset: 3 });
    return { harness, partition };
  }

  it('the last remaining replica asks to be re-elected after a transient log failure, and then reopens its log', () => {
    const { harness, partition } = failed(true);
    expect(harness.effects.at(-1)).toMatchObject({ type: 'reopenLater' });
    harness.send({ type: 'reopen', partition });
    expect(harness.effects.at(-1)).toMatchObject({ type: 'reportOffline', leaderEpoch: 1 });
    expect(partition.log).toMatchObject({ isRetry: true });
    harness.send({ type: 'offlineReported', partition, metadataOffset: 4 });
    harness.assign({ leaderEpoch: 2, partitionEpoch: 2 });
    harness.send({ type: 'caughtUp', metadataOffset: 4 });
    expect(harness.effects.at(-1)).toMatchObject({ type: 'reviveLog', corrupt: false });
  });

  it('the last replica does not reopen its log automatically after a disk failure', () => {
    expect(typesOf(failed(false).harness)).not.toContain('reopenLater');
  });
});
