/**
 * Starts the replica moves in a plan, tracks their progress, and throttles them while they run. The cluster performs
 * the moves, so they continue after the command exits.
 */
import { PartialFailureError } from '@barnabas/client';
import type { Admin, OngoingReassignment, ReplicaLogDir, TopicDescription } from '@barnabas/client';
import { listTopicSummaries } from '@barnabas/client/internals';
import { formatPartition } from '@barnabas/common';
import { isSameList } from '@barnabas/common/values';
import type { PartitionReplicas } from '@barnabas/metadata/placement';
import { count } from '@barnabas/common/quantities';
import { CliError, hasCode } from '../../terminal/errors.js';
import { ANY_DIRECTORY } from './plan-file.js';
import { throttlesFor, withoutThrottles } from './throttles.js';
import type { Move } from './throttles.js';
import { describeListed } from '../../connection/resolve-topics.js';

export interface StartMovesOptions {
  /** The maximum bytes per second that each broker may copy. */
  readonly throttle?: number | undefined;
  /** Allows the plan to run alongside other reassignments. */
  readonly additional?: boolean;
  readonly forbidReplicationFactorChange?: boolean;
  /** The plan comes from a planner, so its partitions do not count as placed by hand. */
  readonly allowHealing?: boolean;
}

export async function begin(
  admin: Admin,
  plan: readonly PartitionReplicas[],
  { throttle, additional = false, forbidReplicationFactorChange = false, allowHealing = false }: StartMovesOptions,
): Promise<void> {
  const before = await currentPlaces(admin, plan);
  const moves = plan.map((item) => ({
    ...item,
    before: (before.get(formatPartition(item)) ?? throwMissing(item)).settled,
  }));
  const ongoing = await admin.listPartitionReassignments();
  if (!additional) assertNoOngoingMoves(ongoing);
  // Set the directories first, so that brokers create new logs in the requested place.
  const directories = plan.flatMap(directoriesOf);
  if (directories.length > 0) await admin.alterReplicaLogDirs(directories);
  if (throttle !== undefined) {
    const throttled = [...moves, ...otherMovesOfTopics(plan, ongoing)];
    await admin.incrementalAlterConfigs(throttlesFor(throttled, throttle));
  }
  try {
    await admin.alterPartitionReassignments(plan, { forbidReplicationFactorChange, allowHealing });
  } catch (error) {
    // The reassignment did not start, so remove the throttle.
    if (throttle !== undefined && !(error instanceof PartialFailureError)) await unthrottle(admin, plan);
    throw error;
  }
}

function directoriesOf({ topic, partition, replicas, logDirs = [] }: PartitionReplicas): ReplicaLogDir[] {
  return logDirs.flatMap((logDir, index) => {
    const brokerId = replicas[index];
    return logDir === ANY_DIRECTORY || brokerId === undefined ? [] : [{ topic, partition, brokerId, logDir }];
  });
}

/** As in Kafka's tool, rejects concurrent reassignments, whose disk and network load the user may not expect. */
function assertNoOngoingMoves(ongoing: readonly OngoingReassignment[]): void {
  if (ongoing.length === 0) return;
  const remedy =
    'Wait for them to finish ("barnabas reassign list"), or add --additional to run this plan concurrently';
  throw new CliError(
    `The cluster already has reassignments in progress for ${count(ongoing.length, 'partition')}. ${remedy}. That option also changes the throttle of a running plan.`,
  );
}

/** Other ongoing moves of the plan's topics. A topic lists all its throttled replicas in one value. */
function otherMovesOfTopics(
  plan: readonly PartitionReplicas[],
  ongoing: readonly OngoingReassignment[],
): readonly Move[] {
  const topics = new Set(plan.map(({ topic }) => topic));
  const planned = new Set(plan.map(formatPartition));
  return ongoing
    .filter((item) => topics.has(item.topic) && !planned.has(formatPartition(item)))
    .map(({ topic, partition, replicas, addingReplicas, removingReplicas }) => ({
      topic,
      partition,
      replicas: replicas.filter((id) => !removingReplicas.includes(id)),
      before: replicas.filter((id) => !addingReplicas.includes(id)),
    }));
}

// ---- plan progress

export type MoveStatus = 'complete' | 'under way' | 'not begun' | 'no such partition';

export interface PlanState {
  readonly plan: readonly PartitionReplicas[];
  readonly moveStatuses: readonly (PartitionReplicas & {
    readonly state: MoveStatus;
    readonly current: readonly number[];
  })[];
}

export async function moveStatuses(admin: Admin, plan: readonly PartitionReplicas[]): Promise<PlanState> {
  // Query in this order, so that a move that finishes between the two responses is seen as complete.
  const ongoing = new Set((await admin.listPartitionReassignments()).map(formatPartition));
  const places = await currentPlaces(admin, plan);
  return {
    plan,
    moveStatuses: plan.map((item) => {
      const place = places.get(formatPartition(item));
      return {
        ...item,
        current: place?.replicas ?? [],
        state: moveStatusOf(item, place, ongoing.has(formatPartition(item))),
      };
    }),
  };
}

function moveStatusOf(one: PartitionReplicas, place: Placement | undefined, isOngoing: boolean): MoveStatus {
  if (place === undefined) return 'no such partition';
  // The node that returned the assignment may not know yet that the move has finished.
  if (isOngoing || place.isMoving) return 'under way';
  return isSameList(place.replicas, one.replicas) ? 'complete' : 'not begun';
}

/** Removes the throttles of the plan's topics, and the brokers' rates too if no other move is in progress. */
export async function unthrottle(admin: Admin, plan: readonly { readonly topic: string }[]): Promise<void> {
  const others = await admin.listPartitionReassignments();
  const brokers = others.length > 0 ? [] : (await admin.describeCluster()).brokers.map(({ id }) => id);
  const topics = [...new Set(plan.map(({ topic }) => topic))];
  try {
    await admin.incrementalAlterConfigs(withoutThrottles(topics, brokers));
  } catch (error) {
    const failures = error instanceof PartialFailureError ? (error.results as readonly unknown[]) : [error];
    // There is no throttle to remove from a deleted topic, or from a cluster that does not support these keys.
    const isHarmless = (one: unknown) =>
      !(one instanceof Error) || hasCode(one, 'UNKNOWN_TOPIC_OR_PARTITION') || hasCode(one, 'INVALID_CONFIG');
    if (!failures.every(isHarmless)) throw error;
  }
}

// ---- replica placement

/** Indexed by partition name. Partitions that do not exist are omitted. */
async function currentPlaces(
  admin: Admin,
  plan: readonly PartitionReplicas[],
): Promise<ReadonlyMap<string, Placement>> {
  const names = new Set(plan.map(({ topic }) => topic));
  const listed = (await listTopicSummaries(admin, { internal: true })).filter(({ name }) => names.has(name));
  const topics = await describeListed(admin, listed);
  return new Map(topics.flatMap(placesOf).map((item) => [formatPartition(item), item]));
}

export interface Placement extends PartitionReplicas {
  readonly isMoving: boolean;
  /**
   * The replicas that are not being added by a move, which are the source of the data. Throttles are computed from
   * these: compared with all replicas, a plan in progress would appear to add none, and its rate could not be changed.
   */
  readonly settled: readonly number[];
}

export function placesOf({ name, partitions }: TopicDescription): readonly Placement[] {
  return partitions.map(({ partition, replicas, addingReplicas, removingReplicas }) => ({
    topic: name,
    partition,
    replicas,
    isMoving: addingReplicas.length + removingReplicas.length > 0,
    settled: replicas.filter((id) => !addingReplicas.includes(id)),
  }));
}

function throwMissing({ topic, partition }: PartitionReplicas): never {
  throw new CliError(
    `The plan includes ${topic}-${partition}, which does not exist. See "barnabas topics describe ${topic}".`,
  );
}
