/** The topic settings that govern elections and ISRs, resolved from the metadata log and the controller's defaults. */
import { requiredIsrOf } from '@barnabas/common';
import type { ReplicaLists } from '@barnabas/common';
import { configuredBroker, dynamicBrokerConfig, effectiveTopicValue } from '@barnabas/metadata';
import type { BrokerImage, ConfiguredBroker, MetadataImage } from '@barnabas/metadata';

export interface PartitionRules {
  /** Returns min.insync.replicas, capped at the partition's replication factor. */
  minIsr(assignment: ReplicaLists): number;
  /** unclean.leader.election.enable. */
  isUncleanAllowed(): boolean;
}

/** The rules of one topic. Each value is looked up lazily. */
export class TopicRules implements PartitionRules {
  #minIsr: number | undefined;
  #unclean: boolean | undefined;

  constructor(
    private readonly image: MetadataImage,
    private readonly topic: string,
    private readonly defaults: ConfiguredBroker,
  ) {}

  minIsr(assignment: ReplicaLists): number {
    this.#minIsr ??= effectiveTopicValue(this.image, this.topic, 'min.insync.replicas', this.defaults);
    return requiredIsrOf(this.#minIsr, assignment);
  }

  isUncleanAllowed(): boolean {
    this.#unclean ??= effectiveTopicValue(this.image, this.topic, 'unclean.leader.election.enable', this.defaults);
    return this.#unclean;
  }

  /**
   * Whether this broker can lose acknowledged writes in a crash, which is the case unless flush.messages is 1. Uses the
   * current value, so a topic that was flushed lazily until a moment ago counts as synced.
   */
  mayLoseWrites(broker: ConfiguredBroker): boolean {
    return effectiveTopicValue(this.image, this.topic, 'flush.messages', broker) !== 1;
  }
}

/** Returns the configuration that the broker reported when it registered. */
export function configuredAsRegistered({ id, flushIntervalMessages }: BrokerImage): ConfiguredBroker {
  const input = dynamicBrokerConfig.parse({ 'log.flush.interval.messages': String(flushIntervalMessages) });
  return configuredBroker(id, dynamicBrokerConfig.entries(input));
}
