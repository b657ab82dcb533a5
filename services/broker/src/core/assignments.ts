/**
 * Translates metadata image changes into assignment changes for one broker's replicas. Removals come first, because a
 * topic that is deleted and recreated in one step is two distinct topics.
 */
import { isDamagedReplica, isMirror } from '@barnabas/metadata';
import type { ImageChanges, MetadataImage, PartitionImage, TopicImage } from '@barnabas/metadata';
import type { AssignmentChange, ReplicaConfig } from './assignment.js';

/** Returns a topic's effective configuration on this broker. */
export type ConfigOfTopic = (topic: string) => ReplicaConfig;

export function assignmentChanges(
  nodeId: number,
  changes: ImageChanges,
  image: MetadataImage,
  configOf: ConfigOfTopic,
): AssignmentChange[] {
  const result: AssignmentChange[] = [];
  for (const topic of changes.removedTopics.values()) unassignAll(nodeId, topic, changes.isSnapshot === true, result);
  for (const { topic, previous } of changes.changedTopics) {
    if (previous !== undefined) unassignMoved(nodeId, previous, topic, result);
    assignChanged(nodeId, topic, previous, configOf, result);
  }
  for (const topic of reconfigured(changes, image)) assignChanged(nodeId, topic, undefined, configOf, result);
  return result;
}

function unassignAll(
  nodeId: number,
  topic: TopicImage,
  isMissingWithoutDeletion: boolean,
  result: AssignmentChange[],
): void {
  topic.partitions.forEach((partition, index) => {
    if (!partition.replicas.includes(nodeId)) return;
    const change = { kind: 'unassign', topicId: topic.id, partition: index, deleted: true } as const;
    result.push(isMissingWithoutDeletion ? { ...change, isMissingWithoutDeletion } : change);
  });
}

function unassignMoved(nodeId: number, before: TopicImage, now: TopicImage, result: AssignmentChange[]): void {
  before.partitions.forEach((partition, index) => {
    if (!partition.replicas.includes(nodeId) || now.partitions[index]?.replicas.includes(nodeId) === true) return;
    const change = { kind: 'unassign', topicId: now.id, partition: index, deleted: false } as const;
    const remaining = now.partitions[index]?.replicas ?? [];
    const isOriginal = (id: number): boolean =>
      partition.replicas.includes(id) && (partition.isr.includes(id) || !partition.addingReplicas.includes(id));
    const losesRedundancy = remaining.length === 1 && partition.replicas.filter((id) => id !== remaining[0]).length > 1;
    const leavesUnverifiedCopy = isOriginal(nodeId) && (losesRedundancy || remaining.every(isOriginal));
    result.push(leavesUnverifiedCopy ? { ...change, leavesUnverifiedCopy } : change);
  });
}

/** Assigns each local partition of `topic` that is new or has changed since `previous`. */
function assignChanged(
  nodeId: number,
  topic: TopicImage,
  previous: TopicImage | undefined,
  configOf: ConfigOfTopic,
  result: AssignmentChange[],
): void {
  let config: ReplicaConfig | undefined;
  topic.partitions.forEach((partition: PartitionImage, index) => {
    if (!partition.replicas.includes(nodeId) || partition === previous?.partitions[index]) return;
    config ??= configOf(topic.name);
    const { replicas, isr, leader, leaderEpoch, partitionEpoch, eligibleLeaderReplicas } = partition;
    const lost = partition.lostReplicas?.find(({ brokerId }) => brokerId === nodeId);
    const isAccepted = !partition.offlineReplicas.includes(nodeId);
    result.push({
      kind: 'assign',
      assignment: {
        topic: topic.name,
        topicId: topic.id,
        partition: index,
        replicas,
        isr,
        leader,
        leaderEpoch,
        partitionEpoch,
        eligibleLeaderReplicas,
        addingReplicas: partition.addingReplicas,
        config,
        ...(isMirror(topic) && { isMirror: true }),
        ...(partition.mirror?.cut && { cut: partition.mirror.cut }),
        ...(lost && (isDamagedReplica(lost) ? { lost: { ...lost, isAccepted } } : { isElectedOutOfSync: isAccepted })),
        ...(partition.offlineReplicas.includes(leader) && { isLeaderOffline: true }),
      },
    });
  });
}

function* reconfigured(changes: ImageChanges, image: MetadataImage): Generator<TopicImage> {
  // A broker's dynamic settings are the defaults of every topic.
  if (changes.changedBrokerConfigs.size > 0) {
    yield* image.topics.values();
    return;
  }
  for (const name of changes.changedTopicConfigs) {
    const topic = image.topics.named(name);
    if (topic !== undefined) yield topic;
  }
}
