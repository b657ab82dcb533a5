/** Injected bugs in group members. */
import { errorFromProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { GroupBug } from './injected-bug.js';

export const goOnAfterFencing: GroupBug = {
  name: 'go-on-after-fencing',
  description: 'a member that is told that its life is over takes no notice',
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
  description: 'a node whose client has gone on elsewhere joins again under the incarnation of that other stream',
  caughtBy: ['one-owner'],
  actions: ['resume'],
  membership: (options) => ({ ...options, isResumable: false }),
};
