/**
 * Checks the metadata of every node.
 *
 *   images      images at the same offset are equal on all nodes
 *   isr         the ISR, eligible replicas and leader are among the replicas; the leader is in the ISR; no replica is
 *               both in the ISR and eligible
 *   epochs      leader and partition epochs never decrease, and the leader changes only with its epoch
 *   election    a new leader's ISR contains a replica that was in sync or eligible before, unless unclean elections
 *               are allowed. Checked only for consecutive images: if images are several changes apart, a replica may
 *               have been admitted in between, and `electable` checks admissions
 */
import { createHash } from 'node:crypto';
import { NO_LEADER, snapshotRecords } from '@barnabas/metadata';
import type { MetadataImage, PartitionImage, TopicImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { Violation } from '../../kernel/violation.js';

export class ImageChecks {
  /** By offset. */
  readonly #fingerprints = new Map<number, string>();
  readonly #seen = new Map<object, MetadataImage>();
  #newest: MetadataImage | undefined;

  constructor(
    private readonly mayElectUncleanly: (topic: TopicImage, partition: number) => boolean,
    private readonly onNewest: (image: MetadataImage) => void,
  ) {}

  /** `who` identifies one process of a node. */
  runChecks(process: object, name: string, image: MetadataImage): void {
    if (this.#seen.get(process) === image) return;
    this.#seen.set(process, image);
    const fingerprint = fingerprintOf(image);
    const existing = this.#fingerprints.get(image.offset) ?? fingerprint;
    this.#fingerprints.set(image.offset, existing);
    if (existing !== fingerprint) {
      throw new Violation('images', 'two nodes see different metadata', { node: name, offset: image.offset });
    }
    if (image.offset > (this.#newest?.offset ?? -1)) this.#advance(image);
  }

  forget(process: object): void {
    this.#seen.delete(process);
  }

  #advance(image: MetadataImage): void {
    for (const topic of image.topics.values()) {
      const before = this.#newest?.topics.withId(topic.id);
      if (topic !== before) this.#compare(topic, before, image);
    }
    this.#newest = image;
    this.onNewest(image);
  }

  #compare(topic: TopicImage, before: TopicImage | undefined, image: MetadataImage): void {
    topic.partitions.forEach((partition, number) => {
      const facts = { partition: `${topic.name}-${number}`, state: JSON.stringify(partition) };
      checkSets(partition, facts);
      const old = before?.partitions[number];
      if (old === undefined || old === partition) return;
      checkEpochs(partition, old, facts);
      const { leader } = partition;
      const isElected = leader !== NO_LEADER && partition.leaderEpoch > old.leaderEpoch;
      const isNext = partition.partitionEpoch === old.partitionEpoch + 1;
      const existing = [...old.isr, ...old.eligibleLeaderReplicas, ...old.addingReplicas];
      // A departing leader admits its successor and steps down in one change. Its shutdown may also first appear in
      // that change.
      const hasLeft = [this.#newest, image].some((at) => at?.brokers.get(old.leader)?.inControlledShutdown === true);
      // The admission that completes a reassignment also removes the leader that requested it, in one change.
      const isReplaced = old.removingReplicas.includes(old.leader) && !partition.replicas.includes(old.leader);
      const isClean = hasLeft || isReplaced || partition.isr.some((id) => existing.includes(id));
      if (isNext && isElected && !isClean && !this.mayElectUncleanly(topic, number)) {
        throw new Violation('election', 'the elected leader may be missing committed records', {
          ...facts,
          before: JSON.stringify(old),
        });
      }
    });
  }
}

function checkSets(partition: PartitionImage, facts: Readonly<Record<string, string>>): void {
  const { replicas, isr, leader, eligibleLeaderReplicas: elr } = partition;
  const isConsistent =
    [...isr, ...elr].every((id) => replicas.includes(id)) &&
    (leader === NO_LEADER || isr.includes(leader)) &&
    !elr.some((id) => isr.includes(id)) &&
    new Set(isr).size === isr.length &&
    new Set(replicas).size === replicas.length;
  if (!isConsistent)
    throw new Violation('isr', 'a partition’s leader, ISR, eligible replicas and replicas are inconsistent', facts);
}

function checkEpochs(now: PartitionImage, old: PartitionImage, facts: Readonly<Record<string, string>>): void {
  const decreased = now.leaderEpoch < old.leaderEpoch || now.partitionEpoch < old.partitionEpoch;
  const isSilent = now.leader !== old.leader && now.leaderEpoch === old.leaderEpoch;
  if (decreased || isSilent) {
    throw new Violation('epochs', 'a partition’s epochs decreased, or its leader changed within an epoch', {
      ...facts,
      before: JSON.stringify(old),
    });
  }
}

function fingerprintOf(image: MetadataImage): string {
  const records = [...snapshotRecords(image)].map((record) =>
    Buffer.from(internal.MetadataRecord.encode(record).finish()).toString('latin1'),
  );
  const hash = createHash('sha1');
  for (const record of records.sort()) hash.update(record, 'latin1').update('\n');
  return hash.digest('hex');
}
