/**
 * StreamsGroupHeartbeat: the single call with which stream processor instances join, stay alive, acknowledge tasks and
 * leave (KIP-1071). It produces a decision and modifies no stored state.
 *
 * Errors: those of streams-request.ts; UNKNOWN_MEMBER_ID and FENCED_MEMBER_EPOCH (rejoin with no tasks);
 * GROUP_MAX_SIZE_REACHED; UNRELEASED_INSTANCE_ID (another member still has the instance id: retry later);
 * FENCED_INSTANCE_ID (another member has taken over: stop); INVALID_REQUEST (the topology differs from the group's).
 * Protocol: docs/protocols/groups.md, section 14.
 */
import { BarnabasError, internal } from '@barnabas/protocol';
import type { Now } from '../../../coordinator/core/coordinator-shard.js';
import { JOINING_EPOCH, LEAVING_EPOCH, STATIC_LEAVING_EPOCH } from '../state/group-image.js';
import type { GroupImage } from '../state/group-image.js';
import { groupRecord, targetRecord } from '../member-records.js';
import type { Plan } from '../state/decision-plan.js';
import { NO_OWNED_PARTITIONS, UNKNOWN_OWNERSHIP, reconcile } from '../state/reconciliation.js';
import type { OwnershipReport } from '../state/reconciliation.js';
import { buildStreamsResponse, leftGroupResponse } from './streams-response.js';
import { NO_STREAMS, blockerOf, holderOf } from '../state/streams-image.js';
import type { StreamsMember } from '../state/streams-image.js';
import {
  streamsAssignmentRecord,
  streamsMemberRecord,
  streamsMemberTombstones,
  streamsTargetRecord,
  topologyRecord,
} from '../state/streams-records.js';
import { checkStreamsRequest, invalid } from './streams-request.js';
import type { StreamsResponse, StreamsHeartbeat } from './streams-request.js';
import { refreshTasks } from './streams-target-assignment.js';
import type { StreamsContext } from './streams-target-assignment.js';
import { fromTasks } from '../state/tasks.js';
import { sameTopology } from './topology.js';

export function streamsHeartbeat(
  plan: Plan,
  request: StreamsHeartbeat,
  now: Now,
  context: StreamsContext,
): StreamsResponse {
  checkStreamsRequest(request, context.settings);
  switch (request.memberEpoch) {
    case LEAVING_EPOCH:
      removeStreamsMembers(plan, request.groupId, [memberOf(plan, request).id], now, context);
      return leftGroupResponse(LEAVING_EPOCH);
    case STATIC_LEAVING_EPOCH:
      leaveTemporarily(plan, request);
      return leftGroupResponse(STATIC_LEAVING_EPOCH);
    case JOINING_EPOCH:
      return join(plan, request, context);
    default:
      return updateMember(plan, request, context);
  }
}

/** Removes members that have left, have timed out, or did not revoke their tasks in time. */
export function removeStreamsMembers(
  plan: Plan,
  groupId: string,
  memberIds: Iterable<string>,
  now: Now,
  context: StreamsContext,
): void {
  for (const memberId of memberIds) plan.add(...streamsMemberTombstones(groupId, memberId));
  const left = plan.group(groupId);
  if ((left.streams?.members.size ?? 0) > 0) refreshTasks(plan, groupId, true, context);
  else plan.add(groupRecord(left, { epoch: left.epoch + 1, metadataHash: 0, emptySinceMs: now.wallMs }));
}

// --- joining ---

function join(plan: Plan, request: StreamsHeartbeat, context: StreamsContext): StreamsResponse {
  const { groupId, memberId, instanceId = '' } = request;
  const { streams = NO_STREAMS } = plan.group(groupId);
  const existingMember = streams.members.get(memberId);
  const holder = holderOf(streams, instanceId);
  if (holder !== undefined && holder.id !== memberId && holder.epoch !== STATIC_LEAVING_EPOCH) {
    throw new BarnabasError(
      'UNRELEASED_INSTANCE_ID',
      `Member ${holder.id} still holds group.instance.id ${instanceId}. Stop it, or retry after its session expires.`,
    );
  }
  const { maxSize } = context.settings.streamsOf(groupId);
  if (existingMember === undefined && holder === undefined && streams.members.size >= maxSize) {
    throw new BarnabasError(
      'GROUP_MAX_SIZE_REACHED',
      `Group ${groupId} has reached its maximum size of ${streams.members.size} (group.streams.max.size)`,
    );
  }
  begin(plan, groupId);
  takeTopology(plan, request, streams.members.size === (existingMember === undefined ? 0 : 1));
  const before = existingMember ?? holder;
  if (holder !== undefined && holder.id !== memberId) takeOver(plan, groupId, holder, memberId);
  const isChanged = describe(plan, request) || before === undefined;
  return settle(plan, request, { isChanged, report: NO_OWNED_PARTITIONS }, context);
}

/** Starts the group at epoch 1 or higher, because a member with epoch 0 would join again. */
function begin(plan: Plan, groupId: string): void {
  const group = plan.group(groupId);
  if (group.targetEpoch > 0) return;
  const epoch = Math.max(1, group.epoch);
  plan.add(groupRecord(group, { epoch, emptySinceMs: -1 }), targetRecord(groupId, epoch));
}

/** `isAlone` means that no other member is running the group's current topology. */
function takeTopology(plan: Plan, { groupId, topology }: StreamsHeartbeat, isAlone: boolean): void {
  const { topology: current, shutdownBy } = plan.group(groupId).streams ?? NO_STREAMS;
  if (topology === undefined) return;
  const isSame = current !== undefined && sameTopology(topology, current);
  if (isSame && !(isAlone && shutdownBy !== '')) return;
  if (isAlone || current === undefined) {
    plan.add(topologyRecord(groupId, { topology, shutdownBy: '' }));
  } else if (topology.epoch >= current.epoch) {
    throw invalid(
      `The members of group ${groupId} use a different topology. Stop all of them before you start the changed application.`,
    );
  }
}

/** Gives a returning static member its previous tasks, so that none move. */
function takeOver(plan: Plan, groupId: string, old: StreamsMember, memberId: string): void {
  plan.add(
    ...streamsMemberTombstones(groupId, old.id),
    streamsMemberRecord(groupId, memberId, old),
    streamsTargetRecord(groupId, memberId, old.target),
  );
}

// --- regular heartbeats ---

function updateMember(plan: Plan, request: StreamsHeartbeat, context: StreamsContext): StreamsResponse {
  const member = memberOf(plan, request);
  const { groupId, memberEpoch, owned, appliedVersion } = request;
  const tasks = owned && fromTasks(owned);
  const hasMissedResponse =
    memberEpoch === member.previousEpoch &&
    tasks !== undefined &&
    [...tasks.keys()].every((key) => member.assigned.has(key));
  if (memberEpoch !== member.epoch && !hasMissedResponse) throw fencedEpoch(member, memberEpoch);
  takeTopology(plan, request, plan.group(groupId).streams?.members.size === 1);
  // A delayed heartbeat reports stale ownership. See reportOf in ../heartbeat.ts.
  const isOld = appliedVersion !== 0 && appliedVersion !== member.assignmentVersion;
  const report: OwnershipReport =
    tasks === undefined || isOld ? UNKNOWN_OWNERSHIP : { kind: 'owns', partitions: new Set(tasks.keys()) };
  return settle(plan, request, { isChanged: describe(plan, request), report }, context);
}

/** Returns the member for which the request was sent, or throws. */
function memberOf(
  plan: Plan,
  { groupId, memberId, instanceId = '' }: Pick<StreamsHeartbeat, 'groupId' | 'memberId' | 'instanceId'>,
): StreamsMember {
  const { streams = NO_STREAMS } = plan.group(groupId);
  const holder = holderOf(streams, instanceId);
  if (holder !== undefined && holder.id !== memberId) {
    throw new BarnabasError(
      'FENCED_INSTANCE_ID',
      `Member ${holder.id} has taken over group.instance.id ${instanceId} from member ${memberId}. Stop this instance.`,
    );
  }
  const member = streams.members.get(memberId);
  if (member !== undefined) return member;
  throw new BarnabasError(
    'UNKNOWN_MEMBER_ID',
    `Streams group ${groupId} has no member ${memberId}. Release all tasks and rejoin.`,
  );
}

function fencedEpoch(member: StreamsMember, memberEpoch: number): BarnabasError {
  return new BarnabasError(
    'FENCED_MEMBER_EPOCH',
    `Member ${member.id} is at epoch ${member.epoch}, not ${memberEpoch}. Release all tasks and rejoin.`,
    { memberEpoch, current: member.epoch },
  );
}

/** Records the member's description if it has changed. Returns true if tasks may need to be reassigned. */
function describe(plan: Plan, request: StreamsHeartbeat): boolean {
  const { groupId, memberId, instanceId, rackId, clientId, clientHost, processId } = request;
  const { rebalanceTimeoutMs, topology, userEndpoint, clientTags } = request;
  const existingMember = plan.group(groupId).streams?.members.get(memberId);
  if (existingMember !== undefined && existingMember.instanceId !== (instanceId ?? existingMember.instanceId)) {
    throw invalid(`Member ${memberId} cannot change its group.instance.id. Join as a new member.`);
  }
  const isJoining = request.memberEpoch === JOINING_EPOCH;
  const description: Partial<internal.StreamsMemberValue> = {
    ...(instanceId !== undefined && { instanceId }),
    ...(rackId !== undefined && { rackId }),
    ...(clientId !== '' && { clientId }),
    ...(clientHost !== undefined && { clientHost }),
    ...(processId !== undefined && { processId }),
    ...(rebalanceTimeoutMs !== undefined && { rebalanceTimeoutMs }),
    ...(topology !== undefined && { topologyEpoch: topology.epoch }),
    ...((isJoining || userEndpoint !== undefined) && { userEndpoint }),
    ...(isJoining && { clientTags }),
  };
  const hasChanged = (field: keyof internal.StreamsMemberValue): boolean =>
    field in description && JSON.stringify(description[field]) !== JSON.stringify(existingMember?.[field]);
  const fields = Object.keys(description) as (keyof internal.StreamsMemberValue)[];
  if (existingMember === undefined || fields.some(hasChanged)) {
    const value = { ...internal.StreamsMemberValue.create(), ...existingMember, ...description };
    plan.add(streamsMemberRecord(groupId, memberId, value));
  }
  return existingMember === undefined || hasChanged('processId') || hasChanged('topologyEpoch');
}

/** Updates the target assignment, and reconciles the member as far as possible. */
function settle(
  plan: Plan,
  request: StreamsHeartbeat,
  { isChanged, report }: { readonly isChanged: boolean; readonly report: OwnershipReport },
  context: StreamsContext,
): StreamsResponse {
  const { groupId, memberId, shutdownApplication } = request;
  const { streams = NO_STREAMS } = plan.group(groupId);
  if (shutdownApplication && streams.shutdownBy === '') {
    plan.add(topologyRecord(groupId, { ...streams, shutdownBy: memberId }));
  }
  refreshTasks(plan, groupId, isChanged, context);
  const member = memberOf(plan, { groupId, memberId });
  const current = reconcileMember(plan.group(groupId), member, report);
  if (current !== member) plan.add(streamsAssignmentRecord(groupId, memberId, current));
  return buildStreamsResponse(request, plan.group(groupId), context);
}

function reconcileMember(
  group: GroupImage,
  member: StreamsMember,
  report: OwnershipReport,
): ReturnType<typeof reconcile> {
  const { target } = member;
  const { targetEpoch, streams = NO_STREAMS } = group;
  return reconcile(member, { target, targetEpoch, report, ownerOf: (key) => blockerOf(streams, member, key) });
}

// --- leaving ---

/** A static member keeps its assignment until its session expires. Tasks pending revocation are released. */
function leaveTemporarily(plan: Plan, request: StreamsHeartbeat): void {
  const { groupId } = request;
  const member = memberOf(plan, request);
  if (member.instanceId === '') {
    throw invalid(
      `Member ${member.id} cannot leave temporarily because it has no group.instance.id. Leave with epoch -1.`,
    );
  }
  if (member.epoch === STATIC_LEAVING_EPOCH) return;
  const left = { epoch: STATIC_LEAVING_EPOCH, previousEpoch: member.epoch, state: 'stable' as const };
  const { assigned, assignmentVersion } = member;
  const tasks = { assigned, pendingRevocation: new Map<string, number>(), assignmentVersion: assignmentVersion + 1 };
  plan.add(streamsAssignmentRecord(groupId, member.id, { ...left, ...tasks }));
}
