/**
 * Counts the elections in a committed batch, for metrics. The log does not record whether an election was clean. An
 * election counts as unclean if the new leader was in neither the ISR nor the ELR and the previous leader was not
 * usable. A running leader can add its successor to the ISR in the same change, on shutdown or at the end of a
 * reassignment.
 */
import { NO_LEADER } from '@barnabas/metadata';
import type { PartitionImage } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';
import type { CommittedBatch } from './metadata-timeline.js';

export interface ElectionCounts {
  /** Number of partitions whose leader changed. */
  readonly elections: number;
  /** Number of those whose new leader was not known to hold all committed records. */
  readonly unclean: number;
}

type Leadership = Pick<PartitionImage, 'leader' | 'isr' | 'eligibleLeaderReplicas'>;

export function electionsIn(committed: CommittedBatch): ElectionCounts {
  const replay = new ElectionReplay(committed);
  for (const { record } of committed.batch.records) {
    if (record?.$case === 'partitionChange') replay.partition(record.partitionChange);
    if (record?.$case === 'brokerRegistrationChange') replay.broker(record.brokerRegistrationChange);
    if (record?.$case === 'registerBroker') replay.broker(record.registerBroker);
  }
  return { elections: replay.elections, unclean: replay.unclean };
}

/**
 * Returns the names of the partitions that lose their leader in a committed batch. Returns none when the last broker
 * shuts down cleanly: an operator who stops the whole cluster knows that it is unavailable.
 */
export function leaderlessIn({ batch, changes, image }: CommittedBatch): readonly string[] {
  const isShutdown = batch.records.some(
    ({ record }) =>
      record?.$case === 'brokerRegistrationChange' && record.brokerRegistrationChange.inControlledShutdown,
  );
  const isStopped = [...image.brokers.values()].every(({ fenced }) => fenced);
  if (isShutdown && isStopped) return [];
  const names: string[] = [];
  for (const { record } of batch.records) {
    if (record?.$case !== 'partitionChange' || record.partitionChange.leader !== NO_LEADER) continue;
    const { topicId, partition } = record.partitionChange;
    const topic = changes.base.topics.withId(topicId);
    const before = topic?.partitions[partition]?.leader ?? NO_LEADER;
    const leader = changes.base.brokers.get(before);
    // A later slice of that shutdown.
    if (isStopped && leader?.fenced === true && leader.inControlledShutdown) continue;
    if (topic !== undefined && before !== NO_LEADER) names.push(`${topic.name}-${partition}`);
  }
  return names;
}

/** Replays a batch in order, because a record may depend on an earlier one in the same batch. */
class ElectionReplay {
  elections = 0;
  unclean = 0;
  readonly #partitions = new Map<string, Leadership>();
  readonly #fenced = new Map<number, boolean>();

  constructor(private readonly committed: CommittedBatch) {}

  broker({ brokerId, fenced }: { readonly brokerId: number; readonly fenced?: boolean | undefined }): void {
    if (fenced !== undefined) this.#fenced.set(brokerId, fenced);
  }

  partition(record: internal.PartitionChangeRecord): void {
    const { topicId, partition } = record;
    const key = `${partition}/${topicId}`;
    const before = this.#partitions.get(key) ?? this.committed.changes.base.topics.partition(topicId, partition);
    // The partition was created in this batch. Its log is empty, so any election is clean.
    if (before === undefined) return;
    const { leader = before.leader } = record;
    if (leader !== NO_LEADER && leader !== before.leader) {
      this.elections++;
      const wasEligible = before.isr.includes(leader) || before.eligibleLeaderReplicas.includes(leader);
      const isListedAsLost = record.lostReplicas?.replicas.some(({ brokerId }) => brokerId === leader) === true;
      if (!wasEligible && (isListedAsLost || !this.#isUp(before.leader))) this.unclean++;
    }
    const isr = record.isr?.ids ?? before.isr;
    const eligibleLeaderReplicas = record.eligibleLeaderReplicas?.ids ?? before.eligibleLeaderReplicas;
    this.#partitions.set(key, { leader, isr, eligibleLeaderReplicas });
  }

  #isUp(broker: number): boolean {
    if (broker === NO_LEADER) return false;
    return !(this.#fenced.get(broker) ?? this.committed.changes.base.brokers.get(broker)?.fenced ?? true);
  }
}
