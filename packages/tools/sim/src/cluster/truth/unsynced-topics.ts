/**
 * Tracks which brokers may become leader with committed records missing, in a topic that is not synced on every write.
 *
 * The controller cannot know whether a broker lost data in an unclean shutdown. When the broker registers again, the
 * controller removes it from the ISR and the eligible replicas, provided that another broker remains in them. The last
 * one stays, and leads again with whatever is on its disk. A loss is therefore permitted only for a broker that had the
 * record, lost power, and was the only one in the ISR and eligible replicas when it registered again. This applies even
 * if the record survives on other brokers whose processes crashed without a power loss (docs/protocols/replication.md,
 * section 6).
 *
 * The replica's shadow copy (replica-log.ts) tracks which records a power loss removed.
 */
import type { MetadataImage, PartitionImage, TopicImage } from '@barnabas/metadata';

export class RelaxedTopics {
  /** By broker: the registration as last seen. */
  readonly #registrations = new Map<number, number>();
  /** `<broker>/<topic id>-<partition>` where the broker was alone in ISR and eligible replicas when it last registered. */
  readonly #lastReplicas = new Set<string>();
  /** Brokers that have lost power and have not registered since. */
  readonly #unregistered = new Set<number>();

  constructor(private readonly isRelaxed: (topic: string) => boolean) {}

  isLossPermitted(brokerId: number, topicId: string, partition: number): boolean {
    return this.#lastReplicas.has(keyOf(brokerId, topicId, partition));
  }

  lostPower(brokerId: number): void {
    this.#unregistered.add(brokerId);
  }

  /**
   * Whether the broker may be in the ISR or eligible and lack records that a power loss has taken: the controller
   * does not know of the loss yet, or has no other broker.
   */
  mayBeMissingRecords(brokerId: number, topicId: string, partition: number): boolean {
    return this.#unregistered.has(brokerId) || this.isLossPermitted(brokerId, topicId, partition);
  }

  /** Called after a metadata change, to find brokers that have registered again. */
  changed(image: MetadataImage): void {
    for (const { id, epoch } of image.brokers.values()) {
      if (this.#registrations.get(id) === epoch) continue;
      this.#registrations.set(id, epoch);
      this.#unregistered.delete(id);
      this.#onBrokerRegistered(id, image);
    }
  }

  #onBrokerRegistered(brokerId: number, image: MetadataImage): void {
    for (const topic of image.topics.values()) {
      if (!this.isRelaxed(topic.name)) continue;
      topic.partitions.forEach((partition, number) => this.#updateLastReplica(brokerId, topic, partition, number));
    }
  }

  #updateLastReplica(brokerId: number, topic: TopicImage, partition: PartitionImage, number: number): void {
    const electable = [...partition.isr, ...partition.eligibleLeaderReplicas];
    const key = keyOf(brokerId, topic.id, number);
    if (electable.every((id) => id === brokerId)) this.#lastReplicas.add(key);
    else this.#lastReplicas.delete(key);
  }
}

function keyOf(brokerId: number, topicId: string, partition: number): string {
  return `${brokerId}/${topicId}-${partition}`;
}
