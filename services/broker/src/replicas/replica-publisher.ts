/** Applies metadata changes to the replicas: first configuration, then brokers, then assignments and leadership. */
import { changesBetween, emptyImage } from '@barnabas/metadata';
import type { ImageChanges, MetadataImage, MetadataPublisher } from '@barnabas/metadata';
import type { MaintainableLog } from '@barnabas/log';
import { assignmentChanges } from '../core/index.js';
import type { BrokerView } from '../core/index.js';
import type { TopicConfigs } from '../metadata/topic-configs.js';
import type { Replicas } from './replica-driver.js';

export class ReplicaPublisher implements MetadataPublisher {
  readonly name = 'replicas';
  #driver: Replicas<MaintainableLog> | undefined;
  #onPublished: () => void = () => {};

  constructor(
    private readonly nodeId: number,
    private readonly configs: TopicConfigs,
  ) {}

  /** Attaches the driver and applies the whole current image to it. Until then, only configuration is tracked. */
  attach(driver: Replicas<MaintainableLog>, image: MetadataImage, onPublished: () => void = () => {}): void {
    this.#driver = driver;
    this.#onPublished = onPublished;
    driver.brokers(viewsOf(image));
    this.#assign(driver, changesBetween(emptyImage, image), image);
    driver.caughtUp(image.offset);
  }

  publish(changes: ImageChanges, image: MetadataImage): void {
    this.configs.update(changes, image);
    const driver = this.#driver;
    if (driver === undefined) return;
    if (changes.changedBrokerConfigs.size + changes.changedTopicConfigs.size > 0) this.#reconfigure(driver, changes);
    // Brokers go before assignments, because ISR eligibility depends on them.
    if (changes.changedBrokers.size > 0) driver.brokers(viewsOf(image));
    this.#assign(driver, changes, image);
    driver.caughtUp(image.offset);
    this.#onPublished();
  }

  #assign(driver: Replicas<MaintainableLog>, changes: ImageChanges, image: MetadataImage): void {
    const assigned = assignmentChanges(this.nodeId, changes, image, (topic) => this.configs.topicConfig(topic));
    if (assigned.length > 0) driver.assigned(assigned);
  }

  /** Applies new configuration to open logs immediately. Other logs get it when they open. */
  #reconfigure(driver: Replicas<MaintainableLog>, changes: ImageChanges): void {
    const { changedBrokerConfigs, changedTopicConfigs, removedTopics } = changes;
    for (const partition of driver.partitions()) {
      if (changedBrokerConfigs.size === 0 && !changedTopicConfigs.has(partition.topic)) continue;
      // A deleted topic's log keeps its configuration, so that its file.delete.delay.ms applies.
      if (removedTopics.has(partition.topicId)) continue;
      driver.openedLog(partition)?.configure(this.configs.logConfig(partition.topic));
    }
  }
}

function viewsOf({ brokers }: MetadataImage): ReadonlyMap<number, BrokerView> {
  const views = new Map<number, BrokerView>();
  for (const [id, { epoch, fenced, inControlledShutdown }] of brokers) {
    views.set(id, { epoch, serves: !fenced && !inControlledShutdown });
  }
  return views;
}
