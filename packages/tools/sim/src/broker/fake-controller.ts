/**
 * A minimal controller for a single broker: the committed metadata records, the image built from them, and producer
 * ids. Uses the real records, deltas and images, but no quorum.
 */
import { MetadataDelta, NO_LEADER, emptyImage, randomUuid } from '@barnabas/metadata';
import type { ImageChanges, MetadataImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import type { Rng } from '../kernel/rng.js';
import type { TopicPlan } from './topics.js';

type Body = NonNullable<internal.MetadataRecord['record']>;

export const NODE_ID = 0;

export type MetadataListener = (changes: ImageChanges, image: MetadataImage) => void;

export class FakeController {
  #image: MetadataImage = emptyImage;
  #nextProducerId = 1000;

  constructor(
    private readonly rng: Rng,
    private readonly onChange: MetadataListener,
  ) {
    this.#commit([{ $case: 'clusterId', clusterId: { clusterId: randomUuid(rng) } }]);
  }

  get image(): MetadataImage {
    return this.#image;
  }

  /** Allocates one id at a time, so that the run does not depend on how a broker uses its blocks. */
  producerId(): number {
    this.#nextProducerId += 1;
    return this.#nextProducerId;
  }

  topicId(name: string): string | undefined {
    return this.#image.topics.named(name)?.id;
  }

  create(plan: TopicPlan): string {
    const topicId = randomUuid(this.rng);
    const placement = { replicas: [NODE_ID], isr: [NODE_ID], leader: NODE_ID };
    const records: Body[] = [{ $case: 'topic', topic: { name: plan.name, topicId } }];
    for (let partition = 0; partition < plan.partitions; partition++) {
      records.push({
        $case: 'partition',
        partition: internal.PartitionRecord.create({ topicId, partition, ...placement }),
      });
    }
    for (const [key, value] of Object.entries(plan.config)) records.push(configRecord(plan.name, key, value));
    this.#commit(records);
    return topicId;
  }

  /** Sets a configuration key of an existing topic. */
  configure(name: string, key: string, value: string): void {
    if (this.topicId(name) !== undefined) this.#commit([configRecord(name, key, value)]);
  }

  /** Returns the deleted topic's id. */
  remove(name: string): string | undefined {
    const topicId = this.topicId(name);
    if (topicId === undefined) return undefined;
    this.#commit([{ $case: 'removeTopic', removeTopic: { topicId } }]);
    return topicId;
  }

  /** Gives every partition a leader in a new epoch, as when the broker has registered again. */
  elect(): void {
    this.#leadAll(NODE_ID);
  }

  /** The broker is fenced: no partition has a leader. */
  fence(): void {
    this.#leadAll(NO_LEADER);
  }

  #leadAll(leader: number): void {
    const records: Body[] = [];
    for (const { id: topicId, partitions } of this.#image.topics.values()) {
      partitions.forEach((_, partition) => {
        records.push({ $case: 'partitionChange', partitionChange: { topicId, partition, leader } });
      });
    }
    if (records.length > 0) this.#commit(records);
  }

  #commit(records: readonly Body[]): void {
    const delta = new MetadataDelta(this.#image);
    for (const record of records) delta.replay({ record });
    this.#image = delta.apply({ offset: this.#image.offset + records.length, term: 1 });
    this.onChange(delta, this.#image);
  }
}

function configRecord(resourceName: string, key: string, value: string): Body {
  const resourceType = internal.ConfigRecordResourceType.TOPIC;
  return { $case: 'config', config: { resourceType, resourceName, key, value } };
}
