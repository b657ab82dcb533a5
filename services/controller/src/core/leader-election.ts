/**
 * Plans elections and other changes to many partitions in one decision. The rules for a single partition are in
 * partition-change.ts.
 */
import { supports } from '@barnabas/metadata';
import type { ConfiguredBroker, MetadataImage, PartitionAt, PartitionImage, TopicImage } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';
import { brokerStatesOf } from './broker-states.js';
import type { BrokerStates } from './broker-states.js';
import type { Plan, Unit } from './decision.js';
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
    private readonly image: MetadataImage,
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
      ...(full && { isFull: (id: number) => full.has(id, topic.id, number) }),
    };
    const change = changePartition(partition, event, context);
    return changeRecord({ topicId: topic.id, partition: number }, partition, change);
  }
}

/**
 * Plans a change for each partition of `plan.image` for which `eventOf` returns an event.
 * This scans all partitions. Brokers rarely join or leave and 100,000 partitions take milliseconds, whereas an index by
 * broker would need updating on every change.
 */
export function changePartitions(
  plan: Plan,
  defaults: ConfiguredBroker,
  eventOf: (partitionRef: PartitionAt, elections: PartitionElections) => PartitionEvent | undefined,
  full?: FullReplicas,
): void {
  const elections = new PartitionElections(plan.image, defaults, full);
  const units: Unit[] = [];
  for (const topic of plan.image.topics.values()) {
    for (const [number, partition] of topic.partitions.entries()) {
      const partitionRef = { topic, number, partition };
      const event = eventOf(partitionRef, elections);
      const record = event === undefined ? undefined : elections.change(partitionRef, event);
      if (record !== undefined) units.push([record]);
    }
  }
  plan.addAll(units);
}

/** Re-evaluates the partitions selected by `affects` after brokers have joined or left. */
export function reelect(
  plan: Plan,
  defaults: ConfiguredBroker,
  affects: (partition: PartitionImage, partitionRef: PartitionAt) => boolean,
  full?: FullReplicas,
): void {
  changePartitions(
    plan,
    defaults,
    (partitionRef) => (affects(partitionRef.partition, partitionRef) ? {} : undefined),
    full,
  );
}
