/**
 * Bumps a group's epoch and computes a new target assignment when its members, subscriptions or topics change.
 *
 * The group epoch is written first and the target epoch last. If the write is interrupted, the group epoch is ahead of
 * the target epoch and the next decision recomputes the target. A partially written target is harmless, because a
 * partition is assigned only when it has no owner (reconciliation.ts).
 */
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import { parsePartitionKey } from '../../../coordinator/core/partition-key.js';
import { checkAssignment } from '../assignors/assignor.js';
import type { Assignor, AssignorInput } from '../assignors/assignor.js';
import { sortedMembers, targetOf } from '../state/group-image.js';
import type { GroupImage, MemberImage } from '../state/group-image.js';
import { groupRecord, targetMemberRecord, targetRecord } from '../member-records.js';
import type { Plan } from '../state/decision-plan.js';
import type { Rebalances } from '../rebalances.js';
import type { GroupSettings } from '../settings.js';
import { resolveSubscriptions, subscribesTo } from '../subscription.js';
import type { PatternTable } from '../subscription.js';
import { deferUnreadyMoves } from '../assignors/warmup-handover.js';
import type { Ready } from '../assignors/warmup-handover.js';

export interface AssignmentContext {
  readonly settings: GroupSettings;
  readonly patterns: PatternTable;
  readonly image: MetadataImage;
  readonly rebalances: Rebalances;
  /** In monotonic milliseconds. Undefined for a metadata change. */
  readonly nowMs: number | undefined;
}

/** The reason for refreshing the target. */
export type RefreshReason =
  /** The members or their subscriptions have changed since the group epoch was set. */
  | 'changed'
  /** The metadata may have changed. */
  | 'look'
  /** Nothing has changed. The target is refreshed only if an earlier decision was interrupted or deferred it. */
  | 'none';

/**
 * Brings the group epoch and target assignment up to date with the members and the metadata, unless the assignment is
 * deferred (rebalances.ts). `ready` describes the member whose heartbeat is being handled.
 */
export function refreshTarget(
  plan: Plan,
  groupId: string,
  reason: RefreshReason,
  context: AssignmentContext,
  ready?: Ready,
): void {
  const { settings, patterns, image, rebalances, nowMs } = context;
  const before = plan.group(groupId);
  if (reason === 'none' && before.epoch === before.targetEpoch) return;
  if (
    reason !== 'look' &&
    rebalances.isDeferred(before) &&
    !(reason === 'changed' && isUrgent(before, context, ready))
  ) {
    if (reason === 'changed') plan.add(groupRecord(before, { epoch: before.epoch + 1 }));
    return;
  }
  const subscriptions = resolveSubscriptions(before, image, patterns);
  if (reason === 'changed' || subscriptions.hash !== before.metadataHash) {
    plan.add(groupRecord(before, { epoch: before.epoch + 1, metadataHash: subscriptions.hash }));
  }
  const group = plan.group(groupId);
  if (group.epoch === group.targetEpoch) return;
  const members = sortedMembers(group);
  const input: AssignorInput = {
    members: members.map((member) => ({
      id: member.id,
      instanceId: member.instanceId,
      rackId: member.rackId,
      topicIds: subscriptions.topicIdsOf(member),
      target: targetOf(group, member.id),
    })),
    topics: subscriptions.topics,
  };
  const assignment = deferUnreadyMoves(group, input, assignorOf(members, settings).assign(input), ready);
  checkAssignment(input, assignment);
  for (const { id, target } of input.members) {
    const next = assignment.get(id) ?? new Set();
    if (!sameSet(target, next) || (next.size === 0 && !group.targets.has(id)))
      plan.add(targetMemberRecord(groupId, id, next));
  }
  plan.add(targetRecord(groupId, group.epoch));
  const partitions = [...input.topics.values()].reduce((sum, topic) => sum + topic.partitions, 0);
  rebalances.assigned(group, partitions, nowMs);
}

/** Whether the member is ready to take over a partition, or its target has a topic that it no longer subscribes to. */
function isUrgent(group: GroupImage, { image, patterns }: AssignmentContext, ready: Ready | undefined): boolean {
  const member = ready && group.members.get(ready.memberId);
  if (ready === undefined || member === undefined) return false;
  const target = targetOf(group, member.id);
  const topicIds = new Set(Array.from(target, (key) => parsePartitionKey(key).topicId));
  return (
    [...ready.partitions].some((key) => !target.has(key)) ||
    [...topicIds].some((id) => !subscribesTo(member, image.topics.withId(id)?.name ?? '', image, patterns))
  );
}

/** The assignor that most members prefer; the first that the broker offers if no member prefers one of those. */
export function assignorOf(members: readonly MemberImage[], { assignors }: GroupSettings): Assignor {
  const votes = new Map<string, number>();
  for (const { serverAssignor } of members) votes.set(serverAssignor, (votes.get(serverAssignor) ?? 0) + 1);
  let best: Assignor | undefined;
  for (const assignor of assignors) {
    const count = votes.get(assignor.name) ?? 0;
    if (count > 0 && count > (best === undefined ? 0 : (votes.get(best.name) ?? 0))) best = assignor;
  }
  const chosen = best ?? assignors[0];
  if (chosen === undefined) {
    throw new BarnabasError('UNSUPPORTED_ASSIGNOR', 'This broker has no assignors. Set group.consumer.assignors.');
  }
  return chosen;
}

export function checkAssignorName(name: string, { assignors }: GroupSettings): void {
  if (name === '' || assignors.some((assignor) => assignor.name === name)) return;
  throw new BarnabasError(
    'UNSUPPORTED_ASSIGNOR',
    `Unknown assignor ${JSON.stringify(name)}. This broker supports ${assignors.map((item) => item.name).join(', ')}.`,
  );
}

/** Whether a topic change affects the group. */
export function isAffectedByTopics(group: GroupImage, { image, patterns }: AssignmentContext): boolean {
  return (
    group.members.size > 0 &&
    (group.epoch !== group.targetEpoch || resolveSubscriptions(group, image, patterns).hash !== group.metadataHash)
  );
}

function sameSet(one: ReadonlySet<string>, other: ReadonlySet<string>): boolean {
  return one === other || (one.size === other.size && [...one].every((key) => other.has(key)));
}
