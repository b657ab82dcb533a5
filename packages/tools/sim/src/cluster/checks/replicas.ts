/**
 * Invariants of every replica on every broker, checked after every event.
 *
 *   one-leader            a partition has one leader per leader epoch
 *   watermark             a leader's high watermark never decreases within its epoch; a follower's never exceeds the
 *                         committed offset
 *   isr                   a leader's view of the ISR is a subset of the replicas, and contains the leader
 *   log-start             records are missing from the start of a log only if a client deleted them
 *   committed             a high watermark is at a batch boundary
 *   committed-prefix      below its high watermark, every replica matches the committed records
 *   leader-completeness   a leader has all committed records
 *   contents, no-duplicates, order    see truth/record-tags.ts
 */
import type { ReplicaNode, ReplicaPartition } from '@barnabas/broker/parts';
import { Violation } from '../../kernel/violation.js';
import type { PartitionTruth } from '../truth/partition-truth.js';
import type { GroundTruth } from '../truth/ground-truth.js';

/** One broker process. */
export interface CheckedBroker {
  readonly id: number;
  readonly node: ReplicaNode;
}

interface ObservedState {
  leaderEpoch: number;
  highWatermark: number;
  isLeader: boolean;
  logStartOffset: number;
  /** The offset below which its log has been compared with the committed records. */
  compared: number;
}

export class ReplicaChecks {
  readonly #seen = new WeakMap<ReplicaPartition, ObservedState>();
  /** `<topic id>-<partition>@<epoch>` to broker. */
  readonly #leaders = new Map<string, number>();

  constructor(private readonly truth: GroundTruth) {}

  runChecks({ id, node }: CheckedBroker): void {
    for (const replica of node.driver.partitions()) {
      if (replica.log.kind === 'online' || this.#hasCommittedBeforeFailing(replica)) this.#runChecks(id, replica);
    }
  }

  /** One event can complete a write and fail the next one. */
  #hasCommittedBeforeFailing(replica: ReplicaPartition): boolean {
    const before = this.#seen.get(replica);
    if (replica.log.kind !== 'offline' || before?.isLeader !== true) return false;
    return before.leaderEpoch === replica.leaderEpoch && before.highWatermark < replica.highWatermark;
  }

  #runChecks(brokerId: number, replica: ReplicaPartition): void {
    const { leaderEpoch, highWatermark, isLeader, logStartOffset } = replica;
    const before = this.#seen.get(replica);
    if (
      before !== undefined &&
      before.leaderEpoch === leaderEpoch &&
      before.highWatermark === highWatermark &&
      before.isLeader === isLeader &&
      before.logStartOffset === logStartOffset
    ) {
      return;
    }
    const partitionTruth = this.truth.partition(replica.topic, replica.topicId, replica.partition);
    const seen = { leaderEpoch, highWatermark, isLeader, logStartOffset, compared: before?.compared ?? 0 };
    this.#seen.set(replica, seen);
    const asked = this.truth.deletable(partitionTruth.name);
    if (logStartOffset > asked) {
      throw violation('log-start', 'records are missing although no client deleted them', brokerId, replica, {
        logStartOffset,
        asked,
      });
    }
    if (isLeader) this.#checkLeader(brokerId, replica, partitionTruth, before);
    this.#compare(brokerId, replica, partitionTruth, seen);
  }

  #checkLeader(
    brokerId: number,
    replica: ReplicaPartition,
    truth: PartitionTruth,
    before: ObservedState | undefined,
  ): void {
    const { topicId, partition, leaderEpoch, highWatermark } = replica;
    const key = `${topicId}-${partition}@${leaderEpoch}`;
    const other = this.#leaders.get(key) ?? brokerId;
    this.#leaders.set(key, other);
    if (other !== brokerId) throw violation('one-leader', 'an epoch has two leaders', brokerId, replica, { other });
    const wentBack =
      before !== undefined &&
      before.isLeader &&
      before.leaderEpoch === leaderEpoch &&
      highWatermark < before.highWatermark;
    if (wentBack) {
      throw violation('watermark', 'the high watermark decreased', brokerId, replica, { before: before.highWatermark });
    }
    const log = this.truth.replica(brokerId, topicId, partition);
    truth.led(brokerId, leaderEpoch, log);
    truth.committed(brokerId, leaderEpoch, log, highWatermark);
  }

  #compare(brokerId: number, replica: ReplicaPartition, truth: PartitionTruth, seen: ObservedState): void {
    const { topicId, partition, highWatermark } = replica;
    if (highWatermark > truth.highestEndOffset && !truth.mayHaveLost) {
      throw violation('watermark', 'a follower’s high watermark is above everything committed', brokerId, replica, {
        committed: truth.endOffset,
      });
    }
    const log = this.truth.replica(brokerId, topicId, partition);
    const from = Math.min(seen.compared, log.endOffset, highWatermark);
    truth.compareFollower(brokerId, log, from, highWatermark);
    seen.compared = highWatermark;
  }
}

function violation(
  check: string,
  what: string,
  brokerId: number,
  replica: ReplicaPartition,
  facts: Readonly<Record<string, number | string>>,
): Violation {
  const { topic, partition, leaderEpoch, highWatermark, logEndOffset } = replica;
  return new Violation(check, what, {
    broker: brokerId,
    partition: `${topic}-${partition}`,
    leaderEpoch,
    highWatermark,
    logEndOffset,
    ...facts,
  });
}
