/** When a replica with a failed log is reported offline, emptied or reopened. */
import { Harness, proposalsOf, typesOf } from './test-kit/replica-harness.js';

describe('a replica whose log is corrupt', () => {
  it('a corrupt replica is replaced by an empty log in a later leader epoch, once it is out of the ISR', () => {
    const harness = new Harness();
    harness.send({ type: 'started' });
    const assignment = { replicas: [1, 2], leader: 2, leaderEpoch: 4, partitionEpoch: 4 };
    const partition = harness.online({ ...assignment, isr: [2] });
    harness.send({ type: 'logFailed', partition, reason: 'rot', corrupt: true });
    expect(typesOf(harness)).toContain('reportOffline');
    harness.send({ type: 'offlineReported', partition, metadataOffset: 10 });
    harness.send({ type: 'caughtUp', metadataOffset: 9 });
    // In this epoch, an ISR expansion based on the old log may still be in flight.
    harness.send({ type: 'caughtUp', metadataOffset: 10 });
    expect(typesOf(harness)).not.toContain('reviveLog');
    harness.assign({ ...assignment, isr: [2], leaderEpoch: 5, partitionEpoch: 5 });
    harness.send({ type: 'caughtUp', metadataOffset: 11 });
    expect(typesOf(harness)).toContain('reviveLog');
    expect(partition.log.kind).toBe('opening');
    // A full disk may stay full, so the replica counts as offline until its log is open.
    expect(partition.isLogFailed).toBe(true);
    harness.send({ type: 'opened', partition, logStartOffset: 0, logEndOffset: 0, highWatermark: 0 });
    expect(partition.isLogFailed).toBe(false);
  });

  it('a corrupt replica is reported offline again, and not emptied, while it is still in the ISR', () => {
    const harness = new Harness();
    harness.send({ type: 'started' });
    const assignment = { replicas: [1, 2], isr: [1, 2], leader: 2 };
    const partition = harness.online(assignment);
    harness.send({ type: 'logFailed', partition, reason: 'rot', corrupt: true });
    harness.send({ type: 'offlineReported', partition, metadataOffset: 3 });
    harness.assign({ ...assignment, leaderEpoch: 1, partitionEpoch: 1 });
    harness.send({ type: 'caughtUp', metadataOffset: 3 });
    expect(typesOf(harness).filter((type) => type === 'reportOffline')).toHaveLength(2);
    expect(typesOf(harness)).not.toContain('reviveLog');
  });

  it('a corrupt replica is kept for an election while its leader has lost records too', () => {
    const harness = new Harness();
    harness.send({ type: 'started' });
    const assignment = { replicas: [1, 2], isr: [2], leader: 2 };
    const partition = harness.online(assignment);
    harness.send({ type: 'logFailed', partition, reason: 'rot', corrupt: true });
    harness.send({ type: 'offlineReported', partition, metadataOffset: 3 });
    harness.assign({ ...assignment, leaderEpoch: 1, partitionEpoch: 1, isLeaderOffline: true });
    harness.send({ type: 'caughtUp', metadataOffset: 3 });
    expect(typesOf(harness)).not.toContain('reviveLog');
    harness.assign({ ...assignment, leaderEpoch: 2, partitionEpoch: 2 });
    harness.send({ type: 'caughtUp', metadataOffset: 4 });
    expect(typesOf(harness)).toContain('reviveLog');
  });

  it('a corrupt sole replica is reported offline, and reopens once the data loss is accepted', () => {
    const harness = new Harness();
    harness.send({ type: 'started' });
    const partition = harness.online({ replicas: [1], isr: [1] });
    const lost = { fromOffset: 3, toOffset: 5 };
    harness.send({ type: 'logFailed', partition, reason: 'rot', corrupt: true, lost });
    expect(partition.log).toMatchObject({ lost });
    expect(typesOf(harness)).toContain('reportOffline');
    harness.send({ type: 'offlineReported', partition, metadataOffset: 3 });
    const assignment = { replicas: [1], isr: [1], leader: 1 };
    harness.assign({ ...assignment, leaderEpoch: 1, partitionEpoch: 1, lost: { ...lost, isAccepted: false } });
    harness.send({ type: 'caughtUp', metadataOffset: 3 });
    expect(typesOf(harness)).not.toContain('reviveLog');
    harness.assign({ ...assignment, leaderEpoch: 2, partitionEpoch: 2, lost: { ...lost, isAccepted: true } });
    harness.send({ type: 'caughtUp', metadataOffset: 4 });
    expect(harness.effects.at(-1)).toMatchObject({ type: 'reviveLog', corrupt: false });
    harness.send({ type: 'opened', partition, logStartOffset: 0, logEndOffset: 9, highWatermark: 9 });
    // The proposal tells the controller that the replica is usable again.
    expect(proposalsOf(harness)).toEqual([[1]]);
  });

  it('a corrupt replica stays closed after a restart until the data loss is accepted', () => {
    const harness = new Harness();
    harness.send({ type: 'started' });
    const assignment = {
      replicas: [1],
      isr: [1],
      leader: 1,
      lost: { fromOffset: 0, toOffset: undefined, isAccepted: false },
    };
    const partition = harness.assign(assignment);
    harness.send({ type: 'wanted', partition });
    expect(typesOf(harness)).not.toContain('openLog');
    expect(partition.leaderError()).toMatchObject({
      errorName: 'KAFKA_STORAGE_ERROR',
      message: expect.stringContaining('records from offset 0 onward are lost on the only replica'),
    });
  });

  it('a sole replica is not reported offline if its data may be intact', () => {
    const harness = new Harness();
    harness.send({ type: 'started' });
    const partition = harness.online({ replicas: [1], isr: [1] });
    harness.send({ type: 'logFailed', partition, reason: 'no space', corrupt: false });
    expect(typesOf(harness)).not.toContain('reportOffline');
  });
});
