/**
 * Recognizes a client that joins again after its Subscribe stream broke, without resuming its membership. The member of the
 * broken stream would keep its partitions until the session timeout, and the client would wait for them.
 *
 * Replicas of one service look alike, so a match only shortens the deadline for the next heartbeat (member-timers.ts).
 */
import type { GroupImage } from '../state/group-image.js';
import type { HeartbeatRequest } from './heartbeat-request.js';
import type { MemberTimers } from './member-timers.js';
import { descriptionOf, sameSubscription } from '../state/member-description.js';

/** Returns the ids of the members that may be earlier sessions of the joining client. */
export function possiblePredecessors(
  group: GroupImage | undefined,
  request: HeartbeatRequest,
  timers: MemberTimers,
): string[] {
  if (group === undefined || request.isRelayed !== true || group.members.has(request.memberId)) return [];
  const joining = descriptionOf(undefined, { ...request, ready: [] });
  if (joining.instanceId !== '') {
    const holder = group.staticMembers.get(joining.instanceId);
    return holder === undefined ? [] : [holder];
  }
  return timers.unsuspected(group.id, joining).filter((memberId) => {
    const member = group.members.get(memberId);
    return member !== undefined && sameSubscription(member, joining);
  });
}
