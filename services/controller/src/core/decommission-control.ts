/**
 * Drains and unregisters brokers. A decommissioning broker gets no new replicas, and its replicas move to brokers
 * near their partitions' other replicas (replica-mover.ts). Repeating the request reports progress, retries
 * replicas that could not move, and replaces any destination broker that is no longer serving.
 *
 * Errors: BROKER_ID_NOT_REGISTERED, UNSUPPORTED_VERSION (below metadata.version 2). UnregisterBroker also fails with
 * INVALID_REQUEST if the broker is running or holds replicas.
 */
import type { Random } from '@barnabas/common';
import { requireSupport } from '@barnabas/metadata';
import type { BrokerImage, ConfiguredBroker, MetadataImage, PartitionImage } from '@barnabas/metadata';
import { ReplicaMover } from '@barnabas/metadata/placement';
import { BarnabasError } from '@barnabas/protocol';
import type { internal, v1 } from '@barnabas/protocol';
import type { BrokerSessions } from './broker-sessions.js';
import { isUp } from './broker-states.js';
import { Plan, rejection } from './decision.js';
import type { Decision, Unit } from './decision.js';
import { PartitionElections } from './leader-election.js';
import { targetOf } from './partition-change.js';
import { sortedByName } from './partition-names.js';
import { beginReassignment, cancellation } from './reassignment-control.js';
import { brokerSetsOf } from './replica-assignment.js';

type Progress = Omit<v1.DecommissionBrokerResponse, 'metadataOffset'>;

export interface DecommissionOptions {
  readonly defaults: ConfiguredBroker;
  /** Not used: the choice of brokers is deterministic. */
  readonly random?: Random;
  /** The most partitions that one decision changes. */
  readonly sliceSize?: number;
}

export function decommissionBroker(
  image: MetadataImage,
  brokerId: number,
  options: DecommissionOptions,
): Decision<Progress> {
  requireSupport(image, 'replication');
  const broker = requireBroker(image, brokerId);
  const plan = new Plan(image);
  if (!broker.decommissioning) plan.add([decommissionRecord(broker, true)]);
  const { stuck, isUnfinished } = moveAway(plan, brokerId, options);
  return plan.decideSlice({ remainingPartitions: replicasOn(plan.image, brokerId), stuck }, isUnfinished);
}

/** Makes the broker eligible for new replicas again, and cancels the reassignments that move replicas off it. */
export function cancelDecommission(
  image: MetadataImage,
  brokerId: number,
  { defaults, sliceSize = Infinity }: DecommissionOptions,
): Decision<Progress> {
  requireSupport(image, 'replication');
  const broker = requireBroker(image, brokerId);
  const plan = new Plan(image);
  const elections = new PartitionElections(plan.image, defaults);
  const units: Unit[] = [];
  const stuck: v1.PartitionReassignmentResult[] = [];
  for (const topic of broker.decommissioning ? sortedByName(image.topics.index.topicsWith('reassigning')) : []) {
    for (const [number, partition] of topic.partitions.entries()) {
      if (!partition.removingReplicas.includes(brokerId) || units.length >= sliceSize) continue;
      try {
        const record = cancellation(elections, { topic, number, partition });
        if (record !== undefined) units.push([record]);
      } catch (error) {
        stuck.push({ topic: topic.name, partition: number, error: rejection(error) });
      }
    }
  }
  const isUnfinished = units.length >= sliceSize;
  plan.addAll(units);
  // Last, so that a repeated request finds the reassignments that an interrupted one has left.
  if (broker.decommissioning && !isUnfinished) plan.add([decommissionRecord(broker, false)]);
  return plan.decideSlice({ remainingPartitions: replicasOn(plan.image, brokerId), stuck }, isUnfinished);
}

export function unregisterBroker(
  image: MetadataImage,
  brokerId: number,
  sessions: BrokerSessions,
  nowMs: number,
): Decision<void> {
  const broker = requireBroker(image, brokerId);
  if (isUp(broker) || sessions.isAlive(broker, nowMs)) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `Broker ${brokerId} is still running. Stop it first, and wait until it is fenced.`,
    );
  }
  const replicas = replicasOn(image, brokerId);
  if (replicas > 0) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `Broker ${brokerId} still holds ${replicas} ${replicas === 1 ? 'replica' : 'replicas'}. Decommission it first.`,
    );
  }
  const plan = new Plan(image);
  plan.add([{ record: { $case: 'unregisterBroker', unregisterBroker: { brokerId, brokerEpoch: broker.epoch } } }]);
  return plan.decide(undefined);
}

/** Plans a reassignment for each replica on the broker that is not already moving. Returns those that cannot move. */
function moveAway(
  plan: Plan,
  brokerId: number,
  { defaults, sliceSize = Infinity }: DecommissionOptions,
): { stuck: v1.PartitionReassignmentResult[]; isUnfinished: boolean } {
  const { image } = plan;
  const elections = new PartitionElections(image, defaults);
  const topics = sortedByName(image.topics.values());
  const added = new Map<number, number>();
  const mover = new ReplicaMover(brokerSetsOf(image).serving, (id) => {
    const { replicas, removing } = image.topics.index.ofBroker(id);
    return replicas - removing + (added.get(id) ?? 0);
  });
  const units: Unit[] = [];
  const stuck: v1.PartitionReassignmentResult[] = [];
  for (const topic of topics) {
    if (units.length >= sliceSize) break;
    if (!topic.partitions.some((partition) => leavingOf(partition, brokerId, elections).length > 0)) continue;
    const ofTopic = new Map<number, number>();
    for (const partition of topic.partitions) countReplicas(ofTopic, targetOf(partition));
    for (const [number, partition] of topic.partitions.entries()) {
      const leaving = leavingOf(partition, brokerId, elections);
      if (leaving.length === 0 || units.length >= sliceSize) continue;
      try {
        const target = mover.move(targetOf(partition), leaving, (id) => ofTopic.get(id) ?? 0);
        if (target === undefined) throw noTargetBroker(brokerId, targetOf(partition));
        const record = beginReassignment(elections, { topic, number, partition }, target);
        const joining = target.filter((id) => !targetOf(partition).includes(id));
        for (const counts of [added, ofTopic]) countReplicas(counts, joining);
        if (record !== undefined) units.push([record]);
      } catch (error) {
        stuck.push({ topic: topic.name, partition: number, error: rejection(error) });
      }
    }
  }
  plan.addAll(units);
  return { stuck, isUnfinished: units.length >= sliceSize };
}

function countReplicas(counts: Map<number, number>, replicas: readonly number[]): void {
  for (const id of replicas) counts.set(id, (counts.get(id) ?? 0) + 1);
}

/** Returns the brokers to replace in a partition's target: this broker, or replacements for it that are now down. */
function leavingOf(
  partition: PartitionImage,
  brokerId: number,
  { brokerStates }: PartitionElections,
): readonly number[] {
  const target = targetOf(partition);
  if (target.includes(brokerId)) return [brokerId];
  if (!partition.removingReplicas.includes(brokerId)) return [];
  return partition.addingReplicas.filter((id) => !brokerStates.isUp(id));
}

function noTargetBroker(brokerId: number, target: readonly number[]): BarnabasError {
  return new BarnabasError(
    'INVALID_REPLICA_ASSIGNMENT',
    `Cannot move the replica off broker ${brokerId}: apart from brokers ${[...target].sort((a, b) => a - b).join(', ')}, every broker is unavailable or being decommissioned. Add a broker, or lower the replication factor.`,
  );
}

function replicasOn(image: MetadataImage, brokerId: number): number {
  return image.topics.index.ofBroker(brokerId).replicas;
}

function requireBroker(image: MetadataImage, brokerId: number): BrokerImage {
  const broker = image.brokers.get(brokerId);
  if (broker !== undefined) return broker;
  throw new BarnabasError('BROKER_ID_NOT_REGISTERED', `Broker ${brokerId} is not registered`);
}

function decommissionRecord({ id, epoch }: BrokerImage, value: boolean): internal.MetadataRecord {
  const brokerRegistrationChange = { brokerId: id, brokerEpoch: epoch, decommissioning: value };
  return { record: { $case: 'brokerRegistrationChange', brokerRegistrationChange } };
}
