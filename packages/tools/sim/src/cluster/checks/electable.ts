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
import type { Truth } from '../truth/truth.js';

interface Member {
  readonly id: number;
  readonly log: ReplicaLog;
  /** The log's truncation count when it was last checked. */
  cuts: number;
  /** The offset up to which it has been compared since. */
  upTo: number;
}

interface Looked {
  readonly partition: PartitionImage;
  readonly truth: PartitionTruth;
  readonly members: readonly Member[];
}

export interface ElectableParts {
  readonly truth: Truth;
  /** Whether a power loss removed records, and the broker has not registered since or was the last replica. */
  readonly mayLack: (brokerId: number, topicId: string, partition: number) => boolean;
}

export class ElectableChecks {
  /** By topic, as it is in the image; each with its partitions. */
  #looked = new Map<TopicImage, readonly Looked[]>();
  #image: MetadataImage | undefined;

  constructor(private readonly parts: ElectableParts) {}

  /** Called after every event, with the newest metadata that any node has. */
  look(image: MetadataImage): void {
    if (image !== this.#image) this.#take(image);
    for (const partitions of this.#looked.values()) {
      for (const looked of partitions) for (const member of looked.members) this.#lookAt(member, looked);
    }
  }

  #take(image: MetadataImage): void {
    this.#image = image;
    const topics = [...image.topics.values()];
    this.#looked = new Map(topics.map((topic) => [topic, this.#looked.get(topic) ?? this.#begin(topic)]));
  }

  #begin({ name, id: topicId, partitions }: TopicImage): readonly Looked[] {
    const { truth } = this.parts;
    return partitions.map((partition, number): Looked => {
      const ids = [...partition.isr, ...partition.eligibleLeaderReplicas];
      const members = ids.map((id) => ({ id, log: truth.replica(id, topicId, number), cuts: -1, upTo: 0 }));
      return { partition, truth: truth.partition(name, topicId, number), members };
    });
  }

  #lookAt(member: Member, { partition, truth }: Looked): void {
    const { id, log } = member;
    const { topicId, partition: number, endOffset } = truth;
    if (member.cuts === log.cuts && member.upTo === endOffset) return;
    const from = member.cuts === log.cuts ? Math.min(member.upTo, endOffset) : 0;
    member.cuts = log.cuts;
    member.upTo = endOffset;
    // A corrupted log differs from what was written, which the cluster cannot know until the damaged bytes are read.
    if (truth.mayHaveLost || log.isRotten) return;
    // Nor can it know of a restore before the broker registers. A replica marked as lost is not elected cleanly.
    if (log.isRestored || partition.lostReplicas?.some(({ brokerId }) => brokerId === id) === true) return;
    const lacking = truth.firstLacking(log, from);
    if (lacking === undefined) return;
    if (log.wasTaken(lacking) && this.parts.mayLack(id, topicId, number)) {
      // Check it again once the broker has registered.
      member.cuts = -1;
      return;
    }
    throw new Violation('electable', 'a replica could be elected that lacks what is committed', {
      partition: truth.name,
      topicId,
      broker: id,
      committed: endOffset,
      lacks: lacking.print,
      logEndOffset: log.endOffset,
      state: JSON.stringify(partition),
    });
  }
}
