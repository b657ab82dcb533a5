/**
 * The replication that internal topics should have. They are created with fewer replicas if the cluster is small, and
 * self-healing adds the rest as it grows. Not replicated: brokers report their configuration in every heartbeat.
 */
import { replicationFactorOf } from '@barnabas/common';
import { AUDIT_TOPIC, SHARED_TOPIC_REPLICATION, SHARED_TOPICS } from '@barnabas/metadata';
import type { MetadataImage, TopicImage } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';
import { placeableBrokers } from './replica-assignment.js';

export interface TopicGoal {
  readonly topic: TopicImage;
  readonly configuredFactor: number;
  /** The configured replication factor, or the number of brokers that accept replicas if that is lower. */
  readonly possibleFactor: number;
  /** 0 if the default for all topics applies. */
  readonly minInSyncReplicas: number;
}

const SHARED_GOALS: readonly internal.InternalTopicGoal[] = [AUDIT_TOPIC, ...SHARED_TOPICS].map((name) => ({
  name,
  ...SHARED_TOPIC_REPLICATION,
}));

export class InternalTopicGoals {
  readonly #byBroker = new Map<number, readonly internal.InternalTopicGoal[]>();

  recordHeartbeat(brokerId: number, goals: readonly internal.InternalTopicGoal[]): void {
    this.#byBroker.set(brokerId, goals);
  }

  /** The goals of the topics that exist. If brokers disagree, the lowest value applies, because replicas are never removed. */
  of(image: MetadataImage, withFailedDisks: ReadonlySet<number>): readonly TopicGoal[] {
    const brokers = placeableBrokers(image).filter(({ id, serving }) => serving && !withFailedDisks.has(id));
    const reports = brokers.map(({ id }) => this.#byBroker.get(id) ?? []);
    const all = [...(reports.every((report) => report.length > 0) ? reports.flat() : []), ...SHARED_GOALS];
    return [...new Set(all.map(({ name }) => name))].flatMap((name) => {
      const topic = image.topics.named(name);
      if (topic === undefined) return [];
      const goals = all.filter((goal) => goal.name === name);
      const configuredFactor = Math.min(...goals.map((goal) => goal.replicationFactor));
      const minInSyncReplicas = Math.min(...goals.map((goal) => goal.minInSyncReplicas));
      return [
        { topic, configuredFactor, possibleFactor: Math.min(configuredFactor, brokers.length), minInSyncReplicas },
      ];
    });
  }
}

export function lacksReplicas({ topic, possibleFactor }: TopicGoal): boolean {
  return topic.partitions.some((partition) => replicationFactorOf(partition) < possibleFactor);
}
