/**
 * Online partition reassignment (KIP-455, KIP-860). A reassignment adds the new replicas, waits until all target
 * replicas are in sync, and then removes the old ones. partition-change.ts handles the waiting and the completion.
 *
 * The original replicas are those from before the reassignment: all except the ones being added. A new target for an
 * ongoing reassignment starts again from the original replicas, and replicas needed only by the previous target are
 * removed immediately. A target that is empty or equal to the original replicas cancels the reassignment.
 *
 * The request fails as a whole with UNSUPPORTED_VERSION (below metadata.version 2) or INVALID_REQUEST (too many
 * partitions). Errors per partition: INVALID_REQUEST (duplicate), UNKNOWN_TOPIC_OR_PARTITION,
 * INVALID_REPLICA_ASSIGNMENT (duplicate broker; a new replica's broker is unregistered, fenced, shutting down or
 * decommissioning; or no remaining replica would have every record), INVALID_REPLICATION_FACTOR (the request forbids
 * changing it), NO_REASSIGNMENT_IN_PROGRESS.
 */
import { decideDestruction, partitionDataId } from '@barnabas/common';
import { requireSupport } from '@barnabas/metadata';
import type { ConfiguredBroker, MetadataImage, PartitionImage } from '@barnabas/metadata';
import { BarnabasError, checkPartitionCount } from '@barnabas/protocol';
import type { internal, v1 } from '@barnabas/protocol';
import { serves } from './broker-states.js';
import { Plan, rejection } from './decision.js';
import type { Decision, Unit } from './decision.js';
import { PartitionElections } from './leader-election.js';
import type { PartitionAt } from './leader-election.js';
import { isReassigning, sameMembers, targetOf } from './partition-change.js';
import type { Assignment } from './partition-change.js';
import { partitionNamed } from './partition-names.js';
import { checkDistinct, checkMayTakeReplicas } from './replica-assignment.js';

export function alterReassignments(
  image: MetadataImage,
  request: Pick<v1.AlterPartitionReassignmentsRequest, 'partitions' | 'forbidReplicationFactorChange'>,
  defaults: ConfiguredBroker,
): Decision<v1.PartitionReassignmentResult[]> {
  requireSupport(image, 'replication');
  checkPartitionCount(request.partitions.length);
  const plan = new Plan(image);
  const elections = new PartitionElections(image, defaults);
  const times = new Map<string, number>();
  for (const entry of request.partitions) times.set(keyOf(entry), (times.get(keyOf(entry)) ?? 0) + 1);
  const units: Unit[] = [];
  const results = request.partitions.map((entry): v1.PartitionReassignmentResult => {
    const { topic, partition, replicas } = entry;
    try {
      if ((times.get(keyOf(entry)) ?? 0) > 1) {
        throw new BarnabasError('INVALID_REQUEST', 'The request names this partition more than once');
      }
      const partitionRef = partitionNamed(image, topic, partition);
      const record =
        replicas.length === 0
          ? cancellation(elections, partitionRef)
          : reassignment(image, elections, partitionRef, replicas, request.forbidReplicationFactorChange);
      if (record !== undefined) units.push([record]);
      return { topic, partition, error: undefined };
    } catch (error) {
      return { topic, partition, error: rejection(error) };
    }
  });
  // The units can be added together, because each partition appears once.
  plan.addAll(units);
  return plan.decide(results);
}

/** Returns the replicas as they were before any ongoing reassignment. */
export function originalOf({ replicas, addingReplicas }: Assignment): readonly number[] {
  return addingReplicas.length === 0 ? replicas : replicas.filter((id) => !addingReplicas.includes(id));
}

/** Cancels a reassignment. Throws INVALID_REPLICA_ASSIGNMENT if no remaining replica would have every record. */
export function cancellation(
  elections: PartitionElections,
  partitionRef: PartitionAt,
): internal.MetadataRecord | undefined {
  if (!isReassigning(partitionRef.partition)) {
    throw new BarnabasError(
      'NO_REASSIGNMENT_IN_PROGRESS',
      `Partition ${partitionRef.number} of topic ${partitionRef.topic.name} is not being reassigned`,
    );
  }
  const replicas = originalOf(partitionRef.partition);
  return change(elections, partitionRef, { replicas, addingReplicas: [], removingReplicas: [] });
}

/** Starts a reassignment. The caller has validated the target brokers. */
export function beginReassignment(
  elections: PartitionElections,
  partitionRef: PartitionAt,
  target: readonly number[],
): internal.MetadataRecord | undefined {
  const original = originalOf(partitionRef.partition);
  const addingReplicas = target.filter((id) => !original.includes(id));
  const removingReplicas = original.filter((id) => !target.includes(id));
  // The target comes first, so that its first replica becomes the preferred leader.
  return change(elections, partitionRef, {
    replicas: [...target, ...removingReplicas],
    addingReplicas,
    removingReplicas,
  });
}

function reassignment(
  image: MetadataImage,
  elections: PartitionElections,
  partitionRef: PartitionAt,
  target: readonly number[],
  keepFactor: boolean,
): internal.MetadataRecord | undefined {
  checkDistinct(target);
  checkTarget(image, partitionRef.partition, target);
  const factor = originalOf(partitionRef.partition).length;
  if (keepFactor && target.length !== factor) {
    throw new BarnabasError(
      'INVALID_REPLICATION_FACTOR',
      `This request may not change the replication factor from ${factor} to ${target.length}. Specify the same number of brokers as before.`,
    );
  }
  return beginReassignment(elections, partitionRef, target);
}

/** Brokers that get a new replica must be serving. Brokers that already have one may be down. */
function checkTarget(image: MetadataImage, partition: PartitionImage, target: readonly number[]): void {
  const held = originalOf(partition);
  for (const id of target) {
    if (held.includes(id)) continue;
    const broker = checkMayTakeReplicas(image, id);
    if (serves(broker) || partition.replicas.includes(id)) continue;
    throw new BarnabasError(
      'INVALID_REPLICA_ASSIGNMENT',
      `Broker ${id} is not available. Choose another broker, or wait for it.`,
    );
  }
}

function change(
  elections: PartitionElections,
  partitionRef: PartitionAt,
  assignment: Assignment,
): internal.MetadataRecord | undefined {
  checkRemainingReplicas(elections, partitionRef, assignment);
  return elections.change(partitionRef, { assignment });
}

/**
 * Brokers delete the replicas that an assignment drops, so one that remains must have all committed records, even if
 * the topic allows unclean elections. Throws INVALID_REPLICA_ASSIGNMENT.
 */
function checkRemainingReplicas(
  { brokerStates }: PartitionElections,
  { topic, number, partition }: PartitionAt,
  { replicas }: Assignment,
): void {
  const dropped = partition.replicas.filter((id) => !replicas.includes(id));
  if (dropped.length === 0) return;
  const hasLost = (id: number): boolean => partition.lostReplicas?.some(({ brokerId }) => brokerId === id) === true;
  const holders = [...partition.isr, ...partition.eligibleLeaderReplicas].filter((id) => !hasLost(id));
  // A broker that is down may never return with its disk, so it does not replace a complete replica.
  const mustBeUp = dropped.some((id) => holders.includes(id));
  const id = partitionDataId({ topicId: topic.id, partition: number });
  const copies = holders
    .filter((holder) => replicas.includes(holder) && (!mustBeUp || brokerStates.isUp(holder)))
    .map((holder) => ({ holder: `broker ${holder}`, id }));
  const target = { kind: 'replica', name: `${topic.name}-${number}`, id } as const;
  if (decideDestruction(target, { kind: 'held-elsewhere', copies }).verdict === 'destroy') return;
  throw new BarnabasError(
    'INVALID_REPLICA_ASSIGNMENT',
    `Partition ${number} of topic ${topic.name} would be left on brokers ${replicas.join(', ')}, none of which is known to have all its records. Wait until one of them is in sync.`,
  );
}

/** Whether a reassignment to this target is in progress. */
export function isReassigningTo(partition: PartitionImage, target: readonly number[]): boolean {
  return isReassigning(partition) && sameMembers(targetOf(partition), target);
}

function keyOf({ topic, partition }: v1.PartitionReassignment): string {
  return `${partition}/${topic}`;
}
