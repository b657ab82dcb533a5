/**
 * ConsumerGroupHeartbeat: the single call with which members join, stay alive, acknowledge revocations and leave
 * (KIP-848, KIP-345). It produces a decision and modifies no stored state.
 *
 * Errors: those of heartbeat-request.ts (validation) and member-fencing.ts (UNKNOWN_MEMBER_ID and FENCED_MEMBER_EPOCH:
 * rejoin with no partitions; FENCED_INSTANCE_ID: another member has taken over, so stop); GROUP_MAX_SIZE_REACHED;
 * UNRELEASED_INSTANCE_ID (another member still has the instance id: retry later); INVALID_REQUEST (a changed instance
 * id, or a temporary leave without one).
 * Protocol: docs/protocols/groups.md, sections 4 to 6.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { Now } from '../../../coordinator/core/coordinator-shard.js';
import type { PartitionKey, TopicPartitionId } from '../../../coordinator/core/partition-key.js';
import { parsePartitionKey, partitionKey, toTopicPartitions } from '../../../coordinator/core/partition-key.js';
import { JOINING_EPOCH, LEAVING_EPOCH, STATIC_LEAVING_EPOCH, targetOf } from '../state/group-image.js';
import type { GroupImage, MemberImage } from '../state/group-image.js';
import { checkRequest } from './heartbeat-request.js';
import type { HeartbeatRequest, HeartbeatResponse } from './heartbeat-request.js';
import { descriptionOf, sameDescription, sameSubscription } from '../state/member-description.js';
import type { MemberDescription, PartialDescription } from '../state/member-description.js';
import { checkIncarnation, checkMemberEpoch, validMember } from './member-fencing.js';
import {
  currentAssignmentRecord,
  groupRecord,
  memberRecord,
  memberTombstones,
  targetMemberRecord,
} from '../member-records.js';
import type { Plan } from '../state/decision-plan.js';
import { NO_OWNED_PARTITIONS, UNKNOWN_OWNERSHIP, reconcile } from '../state/reconciliation.js';
import type { OwnershipReport } from '../state/reconciliation.js';
import { timeoutsFor } from '../settings.js';
import { refreshTarget } from './target-assignment.js';
import type { AssignmentContext } from './target-assignment.js';

export function heartbeat(
  plan: Plan,
  request: HeartbeatRequest,
  now: Now,
  context: AssignmentContext,
): HeartbeatResponse {
  checkRequest(request, context);
  switch (request.memberEpoch) {
    case LEAVING_EPOCH:
      return leave(plan, request, now, context);
    case STATIC_LEAVING_EPOCH:
      return leaveTemporarily(plan, request, context);
    case JOINING_EPOCH:
      return join(plan, request, context);
    default:
      return updateMember(plan, request, context);
  }
}

/** Removes members that have left, have timed out, or did not revoke their partitions in time. */
export function removeMembers(
  plan: Plan,
  groupId: string,
  memberIds: Iterable<string>,
  now: Now,
  context: AssignmentContext,
): void {
  const { members, targetEpoch } = plan.group(groupId);
  const freed = [...memberIds].flatMap((memberId) => {
    plan.add(...memberTombstones(groupId, memberId));
    const member = members.get(memberId);
    return member === undefined ? [] : ownedBy(member);
  });
  const left = plan.group(groupId);
  if (left.members.size === 0)
    plan.add(groupRecord(left, { epoch: left.epoch + 1, metadataHash: 0, emptySinceMs: now.wallMs }));
  refreshTarget(plan, groupId, left.members.size > 0 ? 'changed' : 'none', context);
  if (plan.group(groupId).targetEpoch === targetEpoch) wakeWaiting(plan, groupId, freed, context);
  else wakeOthers(plan, groupId, undefined);
}

/** After a new target assignment, wakes the members whose assignment would change if they sent a heartbeat now. */
export function wakeOthers(plan: Plan, groupId: string, except: string | undefined): void {
  const group = plan.group(groupId);
  const isLarge = group.members.size > MAX_MEMBERS_WOKEN_FOR_EPOCH;
  const affected = [...group.members.values()].filter(
    (member) =>
      member.id !== except &&
      member.epoch > 0 &&
      !(isLarge && hasItsTarget(group, member)) &&
      member.state !== 'unrevoked' &&
      member.epoch !== group.targetEpoch,
  );
  plan.wakeMembers(groupId, affected.map(({ id }) => id).sort());
}

function wakeWaiting(plan: Plan, groupId: string, freed: readonly PartitionKey[], context: AssignmentContext): void {
  if (freed.length > 0) plan.wakeMembers(groupId, context.rebalances.waitingFor(groupId, freed));
}

function ownedBy({ assigned, pendingRevocation }: MemberImage): PartitionKey[] {
  return [...assigned.keys(), ...pendingRevocation.keys()];
}

/**
 * In a larger group, a member whose partitions stay learns the new epoch with its next regular heartbeat. Otherwise every
 * join would cost a call and a record for each member.
 */
const MAX_MEMBERS_WOKEN_FOR_EPOCH = 32;

function hasItsTarget(group: GroupImage, { id, state, assigned }: MemberImage): boolean {
  const target = targetOf(group, id);
  return state === 'stable' && target.size === assigned.size && [...target].every((key) => assigned.has(key));
}

// --- joining ---

function join(plan: Plan, request: HeartbeatRequest, context: AssignmentContext): HeartbeatResponse {
  const { groupId, memberId } = request;
  const group = plan.group(groupId);
  const known = joiningMember(group, request);
  const holder = heldInstance(group, request);
  if (known === undefined && holder === undefined && group.members.size >= context.settings.maxSize) {
    throw new BarnabasError(
      'GROUP_MAX_SIZE_REACHED',
      `Group ${groupId} has reached its maximum size of ${group.members.size} (group.consumer.max.size)`,
    );
  }
  // A member that starts over owns nothing, and signals that with a higher incarnation. A second join with the same
  // incarnation is a retry after a lost response, or a delayed request:
  //   1. M joins. The response is slow, so its node retries. The retry succeeds, and M owns p.
  //   2. p is reassigned. M is told to revoke it, but is still processing it.
  //   3. The first request arrives. If it meant "I own nothing", p would go to another member while M processes it.
  // An uncounted member has only one request in flight, as in Kafka.
  const isNewIncarnation =
    known === undefined ||
    known.epoch === STATIC_LEAVING_EPOCH ||
    request.incarnation > known.incarnation ||
    request.isUnversioned === true;
  const description = descriptionOf(undefined, {
    ...describedIn(request),
    instanceId: request.instanceId ?? known?.instanceId ?? '',
  });
  if (holder !== undefined) takeOver(plan, groupId, holder, memberId, description);
  const isChanged = describeTo(plan, request, description, known ?? holder);
  const report = isNewIncarnation ? NO_OWNED_PARTITIONS : UNKNOWN_OWNERSHIP;
  return settle(plan, request, isChanged, report, context);
}

/** Returns the member if it is rejoining, or undefined if it is new. */
function joiningMember(group: GroupImage, request: HeartbeatRequest): MemberImage | undefined {
  const existingMember = group.members.get(request.memberId);
  if (existingMember === undefined) return undefined;
  checkIncarnation(existingMember, request);
  if ((request.instanceId ?? existingMember.instanceId) === existingMember.instanceId) return existingMember;
  throw new BarnabasError(
    'INVALID_REQUEST',
    `Member ${existingMember.id} cannot change its group.instance.id. Join as a new member.`,
  );
}

/** Returns the static member that the joining member replaces, if any. */
function heldInstance(group: GroupImage, { instanceId, memberId }: HeartbeatRequest): MemberImage | undefined {
  const holderId = instanceId === undefined || instanceId === '' ? undefined : group.staticMembers.get(instanceId);
  const holder = holderId === undefined || holderId === memberId ? undefined : group.members.get(holderId);
  if (holder === undefined) return undefined;
  if (holder.epoch === STATIC_LEAVING_EPOCH) return holder;
  throw new BarnabasError(
    'UNRELEASED_INSTANCE_ID',
    `Member ${holder.id} still holds group.instance.id ${holder.instanceId}. Stop it, or retry after its session expires.`,
  );
}

/** Transfers the old member's assignment to the new one, so that no partitions move. */
function takeOver(plan: Plan, groupId: string, old: MemberImage, memberId: string, to: MemberDescription): void {
  const target = targetOf(plan.group(groupId), old.id);
  const { assigned, assignmentVersion } = old;
  const current = { epoch: 0, previousEpoch: 0, state: 'stable', assigned, assignmentVersion } as const;
  plan.add(
    ...memberTombstones(groupId, old.id),
    memberRecord(groupId, memberId, to),
    targetMemberRecord(groupId, memberId, target),
    currentAssignmentRecord(groupId, memberId, { ...current, pendingRevocation: new Map() }),
  );
}

// --- regular heartbeats ---

function updateMember(plan: Plan, request: HeartbeatRequest, context: AssignmentContext): HeartbeatResponse {
  const member = validMember(plan.find(request.groupId), request);
  checkMemberEpoch(member, request);
  const isChanged = describeTo(plan, request, descriptionOf(member, describedIn(request)), member);
  const report = reportOf(member, request);
  // The version of a new incarnation may come from records that the coordinator has lost.
  const mayLackPartitions =
    request.incarnation > member.incarnation && (request.owned?.length ?? Infinity) < member.assigned.size;
  return settle(plan, mayLackPartitions ? { ...request, appliedVersion: -1 } : request, isChanged, report, context);
}

/** Reporting `ready` opts a member into takeover: until it is ready for a partition, a ready owner keeps it. */
function describedIn({ ready, ...request }: HeartbeatRequest): PartialDescription {
  return ready === undefined ? request : { ...request, takesWhenReady: true, ready: toTopicPartitions(keysOf(ready)) };
}

const keysOf = (partitions: readonly TopicPartitionId[]): ReadonlySet<PartitionKey> =>
  new Set(partitions.map(({ topicId, partition }) => partitionKey(topicId, partition)));

/** Returns the ownership that the request reliably reports. */
function reportOf(member: MemberImage, { owned, appliedVersion }: HeartbeatRequest): OwnershipReport {
  if (owned === undefined) return UNKNOWN_OWNERSHIP;
  // A delayed or duplicated heartbeat reports stale ownership:
  //   1. M, at version 1, reports that it owns only q. The request is slow, and its node sends another.
  //   2. p becomes free and is assigned to M in version 2. Then p is reassigned, and version 3 revokes it.
  //   3. The first request arrives. "Only q" would confirm a revocation that M has not seen yet.
  if (appliedVersion !== undefined && appliedVersion !== member.assignmentVersion) return UNKNOWN_OWNERSHIP;
  return new ListedPartitions(owned);
}

/** Builds the set lazily, because most heartbeats report ownership but change nothing. */
class ListedPartitions {
  readonly kind = 'owns';
  #partitions: ReadonlySet<PartitionKey> | undefined;

  constructor(private readonly owned: readonly TopicPartitionId[]) {}

  get partitions(): ReadonlySet<PartitionKey> {
    this.#partitions ??= keysOf(this.owned);
    return this.#partitions;
  }
}

/** Records the member's description if it has changed. Returns true if its subscription has changed. */
function describeTo(
  plan: Plan,
  { groupId, memberId }: HeartbeatRequest,
  description: MemberDescription,
  before: MemberImage | undefined,
): boolean {
  const existingMember = plan.group(groupId).members.get(memberId);
  if (existingMember === undefined || !sameDescription(existingMember, description)) {
    plan.add(memberRecord(groupId, memberId, description));
  }
  const { emptySinceMs } = plan.group(groupId);
  if (emptySinceMs !== -1) plan.add(groupRecord(plan.group(groupId), { emptySinceMs: -1 }));
  return before === undefined || !sameSubscription(before, description);
}

/** Updates the target assignment, and reconciles the member as far as possible. */
function settle(
  plan: Plan,
  request: HeartbeatRequest,
  isChanged: boolean,
  report: OwnershipReport,
  context: AssignmentContext,
): HeartbeatResponse {
  const { groupId, memberId } = request;
  const epochBefore = plan.group(groupId).targetEpoch;
  const isDue = isChanged || request.enforceRebalance === true;
  const ready = { memberId, partitions: keysOf(request.ready ?? []) };
  refreshTarget(plan, groupId, isDue ? 'changed' : 'none', context, ready);
  const group = plan.group(groupId);
  const member = group.members.get(memberId);
  if (member === undefined) throw fencedUnknownMember(memberId);
  const current = reconcileMember(group, member, report);
  if (current !== member) plan.add(currentAssignmentRecord(groupId, memberId, current));
  if (current.state === 'unreleased') {
    const awaited = [...targetOf(group, memberId)].filter((key) => !current.assigned.has(key));
    context.rebalances.awaits(groupId, memberId, awaited);
  }
  if (group.targetEpoch !== epochBefore) wakeOthers(plan, groupId, memberId);
  else if (current !== member) {
    const freed = ownedBy(member).filter((key) => !current.assigned.has(key) && !current.pendingRevocation.has(key));
    wakeWaiting(plan, groupId, freed, context);
  }
  const after = plan.group(groupId).members.get(memberId) ?? member;
  return buildResponse(request, after, current !== member, context);
}

function reconcileMember(
  group: GroupImage,
  member: MemberImage,
  report: OwnershipReport,
): ReturnType<typeof reconcile> {
  return reconcile(member, {
    target: targetOf(group, member.id),
    targetEpoch: group.targetEpoch,
    report,
    ownerOf: (key: PartitionKey) => group.owners.get(key),
  });
}

function buildResponse(
  request: HeartbeatRequest,
  member: MemberImage,
  hasChanged: boolean,
  { settings }: AssignmentContext,
): HeartbeatResponse {
  const hasAssignment =
    request.appliedVersion === undefined ? !hasChanged : request.appliedVersion === member.assignmentVersion;
  const alwaysSendsAssignment = request.memberEpoch === JOINING_EPOCH || request.isUnversioned === true;
  return {
    memberId: member.id,
    memberEpoch: member.epoch,
    heartbeatIntervalMs: timeoutsFor(settings, request.groupId).heartbeatIntervalMs,
    assignment:
      hasAssignment && !alwaysSendsAssignment
        ? undefined
        : { version: member.assignmentVersion, partitions: [...member.assigned.keys()].map(parsePartitionKey) },
  };
}

// --- leaving ---

function leave(plan: Plan, request: HeartbeatRequest, now: Now, context: AssignmentContext): HeartbeatResponse {
  const { groupId, memberId } = request;
  validMember(plan.find(groupId), request);
  removeMembers(plan, groupId, [memberId], now, context);
  return leftGroupResponse(memberId, LEAVING_EPOCH);
}

/** A static member keeps its assignment until its session expires. Partitions pending revocation are released. */
function leaveTemporarily(plan: Plan, request: HeartbeatRequest, context: AssignmentContext): HeartbeatResponse {
  const { groupId, memberId } = request;
  const member = validMember(plan.find(groupId), request);
  if (member.instanceId === '') {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `Member ${memberId} cannot leave temporarily because it has no group.instance.id. Leave with epoch ${LEAVING_EPOCH}.`,
    );
  }
  if (member.epoch !== STATIC_LEAVING_EPOCH) {
    plan.add(
      currentAssignmentRecord(groupId, memberId, {
        epoch: STATIC_LEAVING_EPOCH,
        previousEpoch: member.epoch,
        state: 'stable',
        assigned: member.assigned,
        pendingRevocation: new Map(),
        assignmentVersion: member.assignmentVersion + 1,
      }),
    );
    wakeWaiting(plan, groupId, [...member.pendingRevocation.keys()], context);
  }
  return leftGroupResponse(memberId, STATIC_LEAVING_EPOCH);
}

function leftGroupResponse(memberId: string, memberEpoch: number): HeartbeatResponse {
  return { memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: undefined };
}

function fencedUnknownMember(memberId: string): BarnabasError {
  return new BarnabasError('UNKNOWN_MEMBER_ID', `Member ${memberId} is not in the group. Rejoin the group.`);
}
