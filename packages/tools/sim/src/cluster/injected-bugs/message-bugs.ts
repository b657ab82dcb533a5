/** Injected bugs in the handling of messages between nodes, implemented by altering a message on arrival. */
import type { internal } from '@barnabas/protocol';
import { DATA_LOSS_CHECKS } from './log-bugs.js';
import type { ClusterBug } from './injected-bug.js';

export const neverTruncate: ClusterBug = {
  name: 'never-truncate',
  description: 'a follower does not truncate a log that diverges from the leader’s',
  caughtBy: [...DATA_LOSS_CHECKS, 'fault'],
  needs: ['leaderWithoutFollowers', 'isolation', 'kill'],
  onReceive: ({ method, isRequest, message }) => {
    if (method !== 'Replicate' || isRequest) return message;
    const { parts } = message as internal.ReplicateResponse;
    return { parts: parts.map(agreeing) };
  },
};

export const loseAMetadataRecord: ClusterBug = {
  name: 'lose-a-metadata-record',
  description: 'a metadata log follower occasionally misses a record',
  caughtBy: ['images', 'fault'],
  onReceive: ({ method, isRequest, message }, { rng }) => {
    if (method !== 'FollowMetadata' || isRequest) return message;
    const response = message as internal.FollowMetadataResponse;
    const { part } = response;
    if (part?.$case !== 'records' || rng.below(20) > 0) return message;
    return { ...response, part: { ...part, records: { ...part.records, records: part.records.records.slice(1) } } };
  },
};

export const electIneligibleReplicas: ClusterBug = {
  name: 'elect-anybody',
  description: 'the controller elects replicas that are neither in the ISR nor eligible',
  caughtBy: ['election'],
  needs: ['kill', 'isolation', 'leaderWithoutFollowers'],
  controllerConfig: { 'unclean.leader.election.enable': true },
};

export const trustOwnLeadership: ClusterBug = {
  name: 'trust-own-leadership',
  description: 'a leader without a session answers ListOffsets without asking its followers',
  caughtBy: ['end-offset'],
  needs: ['leaderWithoutControllers', 'isolation'],
  onReceive: ({ method, isRequest, message, to }, context) => {
    const node = method === 'ListOffsets' && isRequest ? context.nodeOf(to) : undefined;
    if (node !== undefined) node.leaderSide.confirmLeadership = () => true;
    return message;
  },
};

function agreeing({ part }: internal.LeaderPart): internal.LeaderPart {
  if (part?.$case !== 'position' || part.position.answer?.$case !== 'diverging') return { part };
  return { part: { ...part, position: { ...part.position, answer: { $case: 'agreed', agreed: {} } } } };
}
