/**
 * Bumps a streams group's epoch and computes a new target task assignment when its members, topology, topics or
 * settings change.
 *
 * The group epoch is written first and the target epoch last, as in target-assignment.ts.
 */
import type { MetadataImage } from '@barnabas/metadata';
import type { v1 } from '@barnabas/protocol';
import type { GroupImage } from '../state/group-image.js';
import { groupRecord, targetRecord } from '../member-records.js';
import type { Plan } from '../state/decision-plan.js';
import type { Rebalances } from '../rebalances.js';
import type { GroupSettings } from '../settings.js';
import { hashOfText } from '../subscription.js';
import { sortedStreamsMembers } from '../state/streams-image.js';
import { streamsTargetRecord } from '../state/streams-records.js';
import { assignTasks } from './task-assignor.js';
import { configureTopology } from './topology.js';
import type { ConfiguredTopology } from './topology.js';

export interface StreamsContext {
  readonly settings: GroupSettings;
  readonly image: MetadataImage;
  readonly rebalances: Rebalances;
  /** In monotonic milliseconds. Undefined for a metadata change. */
  readonly nowMs: number | undefined;
  /** Whether the group is in its initial rebalance delay. Tasks are assigned after it. */
  readonly isDelayed: (groupId: string) => boolean;
  /** The state offsets that a member has reported, by task (`taskId`). */
  readonly offsetsOf: (groupId: string, memberId: string) => ReadonlyMap<string, number>;
}

/** Cached, because every heartbeat needs the result, and topologies and topics rarely change. */
const configured = new WeakMap<
  v1.StreamsTopology,
  { readonly topics: MetadataImage['topics']; readonly result: ConfiguredTopology }
>();

/** Returns the topology resolved against the cluster's topics, or undefined until a member has sent one. */
export function topologyOf(
  { streams }: GroupImage,
  { topics }: Pick<MetadataImage, 'topics'>,
): ConfiguredTopology | undefined {
  const topology = streams?.topology;
  if (topology === undefined) return undefined;
  const existing = configured.get(topology);
  if (existing?.topics === topics) return existing.result;
  const result = configureTopology(topology, (name) => {
    const topic = topics.named(name);
    return topic && { id: topic.id, partitions: topic.partitions.length };
  });
  configured.set(topology, { topics, result });
  return result;
}

/** Whether tasks can be assigned. False if topics are missing or incompatible. */
export const isReady = (group: GroupImage, image: Pick<MetadataImage, 'topics'>): boolean =>
  topologyOf(group, image)?.problem === undefined;

/** Brings the group epoch and target tasks up to date. `isChanged` means that the members have changed. */
export function refreshTasks(plan: Plan, groupId: string, isChanged: boolean, context: StreamsContext): void {
  const { settings, image, isDelayed, offsetsOf, rebalances, nowMs } = context;
  const before = plan.group(groupId);
  const topology = topologyOf(before, image);
  if (topology === undefined) return;
  const { standbyReplicas } = settings.streamsOf(groupId);
  const metadataHash = hashOfText(`${topology.hash}\n${standbyReplicas}`);
  if (isChanged || metadataHash !== before.metadataHash) {
    plan.add(groupRecord(before, { epoch: before.epoch + 1, metadataHash, emptySinceMs: -1 }));
  }
  const { epoch, targetEpoch, streams } = plan.group(groupId);
  if (epoch === targetEpoch || streams === undefined || isDelayed(groupId)) return;
  if (metadataHash === before.metadataHash && rebalances.isDeferred(before)) return;
  const members = sortedStreamsMembers(streams);
  const assigning = members.map(({ id, processId, target, assigned }) => ({
    id,
    processId,
    target,
    assigned,
    offsets: offsetsOf(groupId, id),
  }));
  const assignment = assignTasks(topology.subtopologies, assigning, standbyReplicas);
  for (const { id, target } of members) {
    const next = assignment.get(id) ?? new Set();
    const isSame = next.size === target.size && [...next].every((key) => target.has(key));
    if (!isSame) plan.add(streamsTargetRecord(groupId, id, next));
  }
  plan.add(targetRecord(groupId, epoch));
  rebalances.assigned(
    before,
    topology.subtopologies.reduce((sum, { tasks }) => sum + tasks, 0),
    nowMs,
  );
}
