/**
 * Plans elections and other changes to many partitions in one decision. The rules for a single partition are in
 * partition-change.ts.
 */
import { supports } from '@barnabas/metadata';
import type { ConfiguredBroker, MetadataImage, PartitionAt, TopicImage } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';
import { brokerStatesOf } from './broker-states.js';
import type { BrokerStates } from './broker-states.js';
import type { Unit } from './decision.js';
import type { FullReplicas } from './full-disk-replicas.js';
import { changePartition, changeRecord } from './partition-change.js';
import type { PartitionEvent } from './partition-change.js';
import { TopicRules } from './topic-rules.js';

export type { PartitionAt };

/** Computes changes to the partitions of one image, caching the lookups that they share. */
export class PartitionElections {
  readonly brokerStates: BrokerStates;
  readonly #rules = new Map<string, TopicRules>();
  readonly #tracksLastLeader: boolean;

  constructor(
    readonly image: MetadataImage,
    private readonly defaults: ConfiguredBroker,
    private readonly full?: FullReplicas,
  ) {
    this.brokerStates = brokerStatesOf(image);
    this.#tracksLastLeader = supports(image, 'replication');
  }

  rulesOf({ name }: TopicImage): TopicRules {
    const existingRule = this.#rules.get(name);
    if (existingRule !== undefined) return existingRule;
    const rules = new TopicRules(this.image, name, this.defaults);
    this.#rules.set(name, rules);
    return rules;
  }

  /** Whether the preferred leader is able to lead but is not the current leader. */
  canTakeOver({ topic, number, partition }: PartitionAt): boolean {
    const { replicas, isr, leader, offlineReplicas } = partition;
    const [preferred] = replicas;
    if (preferred === undefined || preferred === leader || this.full?.has(preferred, topic.id, number)) return false;
    return isr.includes(preferred) && this.brokerStates.serves(preferred) && !offlineReplicas.includes(preferred);
  }

  /** Returns the record that results from the event, or undefined if nothing changes. */
  change({ topic, number, partition }: PartitionAt, event: PartitionEvent): internal.MetadataRecord | undefined {
    const { brokerStates, full } = this;
    const context = {
      brokerStates,
      rules: this.rulesOf(topic),
      tracksLastLeader: this.#tracksLastLeader,
      isFull: full && ((id: number) => full.has(id, topic.id, number)),
    };
    const change = changePartition(partition, event, context);
    return changeRecord({ topicId: topic.id, partition: number }, partition, change);
  }

  /** Returns the changes of the partitions for which `eventOf` has an event. It stops after `limit` changes. */
  changeAll(
    partitions: Iterable<PartitionAt>,
    eventOf: (partitionRef: PartitionAt) => PartitionEvent | undefined,
    limit = Infinity,
  ): Unit[] {
    const units: Unit[] = [];
    for (const partitionRef of partitions) {
      if (units.length >= limit) break;
      const event = eventOf(partitionRef);
      const record = event === undefined ? undefined : this.change(partitionRef, event);
      if (record !== undefined) units.push([record]);
    }
    return units;
  }
}

/** The partitions that a broker's report lists, each once, as far as they exist. */
export function* reportedPartitions(
  { topics }: MetadataImage,
  report: Iterable<{ readonly topicId: string; readonly partitions: Iterable<number> }>,
): Generator<PartitionAt, void, undefined> {
  const seen = new Map<string, Set<number>>();
  for (const { topicId, partitions } of report) {
    const topic = topics.withId(topicId);
    const numbers = seen.get(topicId) ?? new Set();
    seen.set(topicId, numbers);
    for (const number of partitions) {
      const partition = topic?.partitions[number];
      if (topic === undefined || partition === undefined || numbers.has(number)) continue;
      numbers.add(number);
      yield { topic, number, partition };
    }
  }
}
