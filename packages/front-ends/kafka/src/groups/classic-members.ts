/**
 * Group members that use client-side assignment, such as Kafka Streams, Kafka Connect and schema registries. The
 * coordinator holds all group state, so members can connect through any gateway, and nothing is stored here.
 */
import { randomUUID } from 'node:crypto';
import type { v1 } from '@barnabas/protocol';
import { errorFromProto } from '@barnabas/protocol';
import type { ServiceClient } from '@barnabas/rpc';

type Groups = ServiceClient<v1.GroupServiceDefinition>;

/** Identifies a member in a request. */
export interface ClassicMember {
  readonly groupId: string;
  readonly memberId: string;
  readonly instanceId: string;
  readonly generation: number;
}

/** How long a request waits at the coordinator before it is sent again. */
const WAIT_MS = 10_000;

/** Generates the id of a new member. */
export const newMemberId = (clientId: string): string => `${clientId === '' ? 'member' : clientId}-${randomUUID()}`;

/** Resolves when the group's join phase completes. `isOpen` returns whether the client is still connected. */
export async function joinClassic(
  groups: Groups,
  asked: Omit<v1.JoinGroupRequest, 'maxWaitMs'>,
  isOpen: () => boolean,
): Promise<v1.JoinGroupResponse> {
  for (;;) {
    const answer = await groups.joinGroup({ ...asked, maxWaitMs: WAIT_MS });
    if (answer.error !== undefined) throw errorFromProto(answer.error);
    if (isOpen() && answer.waiting) continue;
    // The client disconnected before it received its member id, so the group would wait for a member that never syncs.
    if (!isOpen() && asked.begins) await leaveClassic(groups, { ...asked, generation: -1 });
    return answer;
  }
}

export async function syncClassic(
  groups: Groups,
  member: ClassicMember,
  assignments: v1.ClassicAssignment[],
  isOpen: () => boolean,
): Promise<Buffer> {
  for (;;) {
    const answer = await groups.syncGroup({ ...member, assignments, maxWaitMs: WAIT_MS });
    if (answer.error !== undefined) throw errorFromProto(answer.error);
    if (!answer.waiting || !isOpen()) return answer.assignment;
  }
}

export async function beatClassic(groups: Groups, member: ClassicMember): Promise<void> {
  const { error } = await groups.heartbeat(member);
  if (error !== undefined) throw errorFromProto(error);
}

export async function leaveClassic(groups: Groups, { groupId, memberId, instanceId }: ClassicMember): Promise<void> {
  const { error } = await groups.leaveGroup({ groupId, memberId, instanceId });
  if (error !== undefined) throw errorFromProto(error);
}
