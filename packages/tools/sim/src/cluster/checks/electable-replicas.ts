/**
 * electable   every replica that the controller could elect (the ISR and the eligible replicas) has all
 *               committed records
 *
 * Replication depends on this rule (docs/protocols/replication.md, section 6). The check detects a bug before data is
 * lost: a replica admitted with a record missing causes harm only if its leader fails before it catches up.
 */
import type { MetadataImage, PartitionImage, TopicImage } from '@barnabas/metadata';
import { Violation } from '../../kernel/violation.js';
import type { PartitionTruth } from '../truth/partition-truth.js';
import type { ReplicaLog } from '../truth/replica-log.js';
import type { GroundTruth } from '../truth/ground-truth.js';

interface Member {
  readonly id: number;
  readonly log: ReplicaLog;
  /** The log's truncation count when it was last checked. */
  truncations: number;
  /** The offset up to which it has been compared since. */
  upTo: number;
}

interface CheckedPartition {
  readonly partition: PartitionImage;
  readonly truth: PartitionTruth;
  readonly members: readonly Member[];
}

export interface ElectableOptions {
  readonly truth: GroundTruth;
  /** Whether a power loss removed records, and the broker has not registered since or was the last replica. */
  readonly mayBeMissingRecords: (brokerId: number, topicId: string, partition: number) => boolean;
}

export class ElectableChecks {
  /** By topic, as it is in the image; each with its partitions. */
  #checked = new Map<TopicImage, readonly CheckedPartition[]>();
  #image: MetadataImage | undefined;

  constructor(private readonly parts: ElectableOptions) {}

  /** Called after every event, with the newest metadata that any node has. */
  runChecks(image: MetadataImage): void {
    if (image !== this.#image) this.#take(image);
    for (const partitions of this.#checked.values()) {
      for (const checked of partitions) for (const member of checked.members) this.#checkMember(member, checked);
    }
  }

  #take(image: MetadataImage): void {
    this.#image = image;
    const topics = [...image.topics.values()];
    this.#checked = new Map(topics.map((topic) => [topic, this.#checked.get(topic) ?? this.#begin(topic)]));
  }

  #begin({ name, id: topicId, partitions }: TopicImage): readonly CheckedPartition[] {
    const { truth } = this.parts;
    return partitions.map((partition, number): CheckedPartition => {
      const ids = [...partition.isr, ...partition.eligibleLeaderReplicas];
      const members = ids.map((id) => ({ id, log: truth.replica(id, topicId, number), truncations: -1, upTo: 0 }));
      return { partition, truth: truth.partition(name, topicId, number), members };
    });
  }

  #checkMember(member: Member, { partition, truth }: CheckedPartition): void {
    const { id, log } = member;
    const { topicId, partition: number, endOffset } = truth;
    if (member.truncations === log.truncations && member.upTo === endOffset) return;
    const from = member.truncations === log.truncations ? Math.min(member.upTo, endOffset) : 0;
    member.truncations = log.truncations;
    member.upTo = endOffset;
    // A corrupted log differs from what was written, which the cluster cannot know until the damaged bytes are read.
    if (truth.mayHaveLost || log.isCorrupt) return;
    // Nor can it know of a restore before the broker registers. A replica marked as lost is not elected cleanly.
    if (log.isRestored || partition.lostReplicas?.some(({ brokerId }) => brokerId === id) === true) return;
    const lacking = truth.firstMissing(log, from);
    if (lacking === undefined) return;
    if (log.wasLostInPowerFailure(lacking) && this.parts.mayBeMissingRecords(id, topicId, number)) {
      // Check it again once the broker has registered.
      member.truncations = -1;
      return;
    }
    throw new Violation('electable', 'an electable replica is missing committed records', {
      partition: truth.name,
      topicId,
      broker: id,
      committed: endOffset,
      lacks: lacking.fingerprint,
      logEndOffset: log.endOffset,
      state: JSON.stringify(partition),
    });
  }
}
