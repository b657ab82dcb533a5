/** Injected bugs in group members. */
import { errorFromProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { GroupBug } from './injected-bug.js';

export const ignoreFencing: GroupBug = {
  name: 'go-on-after-fencing',
  description: 'a member ignores that it has been fenced',
  caughtBy: ['fenced'],
  actions: ['stall', 'cutOff'],
  onReceive: ({ method, isRequest, message }) => {
    if (method !== 'ConsumerGroupHeartbeat' || isRequest) return message;
    const response = message as v1.ConsumerGroupHeartbeatResponse;
    const name = response.error === undefined ? '' : errorFromProto(response.error).errorName;
    const isOver = (name === 'FENCED_MEMBER_EPOCH' || name === 'UNKNOWN_MEMBER_ID') && response.memberEpoch > 0;
    return isOver ? { ...response, error: undefined } : message;
  },
};

export const rejoinUnderOneIncarnation: GroupBug = {
  name: 'rejoin-under-one-incarnation',
  description: 'a node rejoins under the incarnation of a client that has resumed elsewhere',
  caughtBy: ['one-owner'],
  actions: ['resume'],
  membership: (options) => ({ ...options, isResumable: false }),
};
