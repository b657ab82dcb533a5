/**
 * The replication races that random runs almost never produce, each under the name of the injected bug that it exposes.
 * The rules and races that they refer to are in docs/protocols/replication.md.
 */
import { present } from '@barnabas/common';
import { offlineCompleteReplica } from './offline-complete-replica.js';
import { damagedLastReplica } from './damaged-last-replica.js';
import { CHECKPOINT_INTERVAL_MS, REQUEST_TIMEOUT_MS } from './director.js';
import type { DirectedScenario, Director } from './director.js';

const MAX_LAG_MS = 1_500;
/** Longer than all steps that happen while a request is delayed. */
const DELAY_MS = 12_000;

/**
 * Broker 1 proposes broker 3 for the ISR, and that request is delayed beyond its timeout. Broker 3 receives nothing
 * more, and ends up outside the ISR without the latest committed records.
 */
async function delayAdmission(director: Director): Promise<void> {
  const leader = director.replica(1);
  director.block(1, 3);
  director.write(1);
  await director.until('broker 3 has left the ISR', () => !leader.isr.includes(3));
  director.delayIsrChange(1, DELAY_MS);
  director.unblock(1, 3);
  await director.until('broker 3 is proposed', () => leader.leading?.isr.maximal.includes(3) === true);
  director.block(1, 3);
  // Frequent writes let the leader commit as soon as it stops counting broker 3.
  for (let elapsedMs = 0; elapsedMs < REQUEST_TIMEOUT_MS + 200; elapsedMs += 20) {
    director.write(1);
    await director.wait(20);
  }
  await director.until('the writes are committed without broker 3', () => leader.highWatermark === leader.logEndOffset);
}

/** R6, C2, race 8: the delayed request arrives in the same leader epoch. */
const lateAdmission: DirectedScenario = {
  maxLagMs: MAX_LAG_MS,
  async play(director) {
    await delayAdmission(director);
    await director.wait(DELAY_MS);
  },
};

/** C2: the delayed request arrives when its sender leads again, in a later leader epoch. */
const admissionOfEarlierEpoch: DirectedScenario = {
  maxLagMs: MAX_LAG_MS,
  async play(director) {
    await delayAdmission(director);
    director.block(2, 3);
    await director.elect(2);
    await director.elect(1);
    await director.wait(DELAY_MS);
  },
};

/** R5: a follower reaches the new leader's stale high watermark, but not the committed offset. */
const staleHighWatermark: DirectedScenario = {
  maxLagMs: MAX_LAG_MS,
  async play(director) {
    director.block(1, 3);
    director.write(1, 20, 500);
    await director.until('broker 2 has all records', () => director.acknowledged(1, 2) === 21);
    director.block(1, 2);
    await director.until('they are committed, unknown to broker 2', () => director.replica(1).highWatermark === 21);
    // The first response reaches broker 3, and none after the leader has seen its position.
    director.block(3, 2);
    await director.elect(2);
    director.unblock(3, 2);
    await director.until('broker 3 has reported its position', () => director.acknowledged(2, 3) >= 1);
    director.block(2, 3);
    await director.wait(500);
  },
};

/** R3: a follower truncates records that it has acknowledged to a leader, which then leads again. */
const truncatedAcknowledgement: DirectedScenario = {
  async play(director) {
    director.block(1, 3);
    director.write(1, 3);
    await director.until('broker 2 has acknowledged the records', () => director.acknowledged(1, 2) === 4);
    await director.elect(3);
    director.unblock(1, 3);
    await director.until('both have truncated them', () => [1, 2].every((id) => director.acknowledged(3, id) === 1));
    director.block(1, 2);
    await director.elect(1);
    director.write(1);
    await director.until('broker 3 has the new record', () => director.acknowledged(1, 3) === 2);
    await director.wait(100);
  },
};

/** R4, race 12: a batch of the previous leader arrives on a stream that stays open for another partition. */
const batchOfEarlierLeader: DirectedScenario = {
  async play(director) {
    director.block(1, 2);
    director.block(1, 3);
    director.write(1);
    await director.wait(50);
    await director.elect(3);
    director.unblock(1, 3);
    await director.until('both follow broker 3', () => [1, 2].every((id) => director.acknowledged(3, id) === 1));
    director.block(3, 2);
    director.write(3);
    await director.until('broker 1 has the new record', () => director.acknowledged(3, 1) === 2);
    director.unblock(1, 2);
    await director.wait(100);
  },
};

/** JS2, SC3: a broker crashes just after it has truncated flushed batches and replaced the first of them. */
const crashAfterTruncation: DirectedScenario = {
  async play(director) {
    director.block(1, 2);
    director.block(1, 3);
    director.write(1, 3);
    await director.wait(2 * CHECKPOINT_INTERVAL_MS);
    await director.elect(3);
    await director.until('broker 2 follows broker 3', () => director.acknowledged(3, 2) === 1);
    director.write(3);
    director.unblock(1, 3);
    await director.until('broker 1 has only the new record', () => director.acknowledged(3, 1) === 2);
    await director.restart(1);
  },
};

/** The last replica in the ISR loses power while its disk has not written the latest record. */
const unwrittenRecord: DirectedScenario = {
  async play(director) {
    const follower = present(director.cluster.brokers[1], 'broker 2');
    const others = director.cluster.brokers.filter((broker) => broker !== follower);
    follower.disk.stall(DELAY_MS);
    director.write(1);
    await director.wait(100);
    for (const broker of others.toReversed()) {
      broker.stop(100);
      await director.until(`${broker.name} has stopped`, () => broker.isDown);
    }
    follower.losePower(false);
    follower.disk.heal();
    await director.restart(2);
    await director.until('broker 2 leads', () => director.replica(2).isLeader);
    for (const broker of others) broker.start();
  },
};

export const DIRECTED_CLUSTER_SCENARIOS: ReadonlyMap<string, DirectedScenario> = new Map([
  ['admit-by-the-watermark-alone', staleHighWatermark],
  ['append-of-any-epoch', batchOfEarlierLeader],
  ['count-earlier-epochs', truncatedAcknowledgement],
  ['drop-lost-records', damagedLastReplica],
  ['follower-acknowledges-on-append', unwrittenRecord],
  ['forget-unknown-outcomes', lateAdmission],
  ['ignore-accepted-losses', damagedLastReplica],
  ['ignore-leader-epochs', admissionOfEarlierEpoch],
  ['ignore-partition-epochs', lateAdmission],
  ['keep-state-checkpoints', crashAfterTruncation],
  ['omit-lost-markers', damagedLastReplica],
  ['overlook-damaged-logs', damagedLastReplica],
  ['overlook-offline-logs', offlineCompleteReplica],
  ['replay-truncated-batches', crashAfterTruncation],
]);
