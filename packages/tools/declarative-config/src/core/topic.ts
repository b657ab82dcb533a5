/**
 * Topics. The partition count can only increase, replicas are moved as needed, and the configuration is set to exactly
 * what is declared.
 */
import { topicConfig } from '@barnabas/metadata';
import { planReassignment } from '@barnabas/metadata/placement';
import type { PlannedBroker } from '@barnabas/metadata/placement';
import { settingsAsTexts } from './check-fields.js';
import type { Values } from './check-fields.js';
import { plan, settingsStep } from './plan.js';
import type { Plan, Step, Texts } from './plan.js';

export interface TopicSpec {
  readonly partitions?: number;
  readonly replicationFactor?: number;
  readonly config?: Values;
}

export interface TopicState {
  /** The replicas of each partition once ongoing reassignments have completed. */
  readonly replicas: readonly (readonly number[])[];
  /** The eligible brokers. Set only if the replication factor must change. */
  readonly brokers?: readonly PlannedBroker[];
  /** The topic's configuration overrides. */
  readonly config: Texts;
  readonly isInternal: boolean;
  /** Overrides that another object manages. They are kept unless they are declared. */
  readonly preservedKeys?: readonly string[];
  /** Undefined if this was not looked up. */
  readonly hasRecords?: boolean;
}

/** Keys that reassignments set and remove. */
const REASSIGNMENT_THROTTLE_KEYS = ['leader.replication.throttled.replicas', 'follower.replication.throttled.replicas'];

export function planTopic(name: string, spec: TopicSpec, state: TopicState | undefined): Plan {
  const config = spec.config === undefined ? undefined : settingsAsTexts(topicConfig, spec.config);
  const { partitions, replicationFactor } = spec;
  if (state === undefined) {
    const topic = {
      name,
      ...(partitions === undefined ? {} : { partitions }),
      ...(replicationFactor === undefined ? {} : { replicationFactor }),
      configs: config ?? {},
    };
    const change = [
      partitions === undefined ? 'default number of partitions' : counted(partitions, 'partition'),
      ...(replicationFactor === undefined ? [] : [`replication factor ${replicationFactor}`]),
      ...Object.entries(config ?? {}).map(([key, value]) => `${key}=${value}`),
    ].join(', ');
    return plan(false, { steps: [{ do: 'createTopic', topic, change }] });
  }
  const count = state.replicas.length;
  const grown: readonly Step[] =
    partitions === undefined || partitions <= count
      ? []
      : [{ do: 'addPartitions', topic: name, totalCount: partitions, change: `partitions ${count} → ${partitions}` }];
  const altered =
    config === undefined
      ? []
      : settingsStep(
          { type: 'topic', name },
          {
            wanted: config,
            actual: state.config,
            preserved: [...REASSIGNMENT_THROTTLE_KEYS, ...(state.preservedKeys ?? [])],
          },
        );
  const blockers = blockersOf(spec, state);
  const moved = blockers.length > 0 || replicationFactor === undefined ? [] : moves(name, replicationFactor, state);
  // The settings of a key index decide whether partitions may be added, which cannot be undone.
  const changesIndex = altered.some(
    (step) => step.do === 'alterConfigs' && step.ops.some(({ key }) => key.startsWith('key.index.')),
  );
  const changed = changesIndex ? [...altered, ...grown] : [...grown, ...altered];
  // Move replicas first, so that new partitions get the new replication factor.
  return plan(true, { steps: [...moved, ...changed], blockers });
}

function blockersOf({ partitions, replicationFactor = 0 }: TopicSpec, state: TopicState): readonly string[] {
  const blockers: string[] = [];
  const count = state.replicas.length;
  if (partitions !== undefined && partitions < count) {
    blockers.push(
      `spec.partitions is ${partitions}, but the topic has ${count}. Partitions cannot be removed, so declare ${count} or more.`,
    );
  }
  const { brokers } = state;
  if (brokers !== undefined && brokers.length < replicationFactor) {
    const available = brokers.length === 1 ? 'there is 1' : `there are ${brokers.length}`;
    blockers.push(`spec.replicationFactor is ${replicationFactor}, which requires that many brokers, but ${available}`);
  }
  return blockers;
}

function moves(topic: string, replicationFactor: number, { replicas, brokers }: TopicState): readonly Step[] {
  if (brokers === undefined) return [];
  const before = replicas.map((ids, partition) => ({ topic, partition, replicas: ids }));
  const after = planReassignment(before, { brokers, replicationFactor });
  const partitions = after.filter((item, index) => item.replicas.join() !== replicas[index]?.join());
  const factors = [...new Set(replicas.map((ids) => ids.length))].sort((a, b) => a - b).join(' and ');
  return [{ do: 'moveReplicas', partitions, change: `replication factor ${factors} → ${replicationFactor}` }];
}

/** Deleting a topic also deletes its records, which requires separate consent. */
export function planTopicRemoval(name: string, state: TopicState | undefined, mayDeleteRecords: boolean): Plan {
  if (state === undefined) return plan(false);
  if (state.isInternal) return plan(true, { blockers: ['this topic is internal to the cluster'] });
  if (state.hasRecords !== false && !mayDeleteRecords) return plan(true, { blockers: [HAS_RECORDS_MESSAGE] });
  return plan(true, { steps: [{ do: 'deleteTopic', topic: name, change: 'deleted' }] });
}

const HAS_RECORDS_MESSAGE = 'the topic contains records; add --delete-records to delete it with its records';

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
