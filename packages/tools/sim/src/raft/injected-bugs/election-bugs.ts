/** Injected bugs in elections. */
import { directoryIdOf } from '@barnabas/raft';
import { Rules } from '@barnabas/raft/core';
import type { Elector, PreVote } from '@barnabas/raft/core';
import { LOST_STATE_CHECKS } from './injected-bug.js';
import type { QuorumBug } from './injected-bug.js';

export const voteTwice: QuorumBug = {
  name: 'vote-twice',
  description: 'a node grants more than one vote per term',
  caughtBy: ['votes'],
  needs: ['isolation'],
  onSend: (message) => (message.type === 'voteResponse' ? { ...message, granted: true } : message),
};

export const reuseDirectoryId: QuorumBug = {
  name: 'reuse-directory-id',
  description: 'an empty disk gets the directory id of the disk that it replaces',
  caughtBy: LOST_STATE_CHECKS,
  needs: ['deposeLeader', 'split'],
  tune: (plan) => ({ ...plan, nodes: 3, voters: 3, changeEveryMs: 20 }),
  initialVoters: (voters) => voters.map((voter) => ({ ...voter, directoryId: directoryIdOf('simulated', voter.id) })),
};

export const ignorePreVoteTerm: QuorumBug = {
  name: 'ignore-pre-vote-term',
  description: 'a pre-vote is granted regardless of its term',
  caughtBy: ['pre-vote'],
  needs: ['isolation', 'freeze'],
  rules: () => new TermlessPreVote(),
};

class TermlessPreVote extends Rules {
  override grantsPreVote({ log }: Elector, { lastIndex, lastTerm }: PreVote): boolean {
    return log.isUpToDate(lastIndex, lastTerm);
  }
}

export const countRejectedVotes: QuorumBug = {
  name: 'count-refused-votes',
  description: 'a candidate counts rejected votes',
  caughtBy: ['one-leader', 'leader-completeness', 'state-machine', 'fault'],
  needs: ['isolation'],
  onReceive: (message) => (message.type === 'voteResponse' ? { ...message, granted: true } : message),
};

export const voteForStaleLog: QuorumBug = {
  name: 'elect-the-ignorant',
  description: 'a vote is granted to a candidate with an outdated log',
  caughtBy: ['leader-completeness', 'state-machine', 'fault'],
  needs: ['isolation', 'powerLoss'],
  onReceive: (message) => {
    const isVoteRequest = message.type === 'vote' || message.type === 'preVote';
    return isVoteRequest ? { ...message, lastIndex: 1e9, lastTerm: message.term } : message;
  },
};

export const respondWithStaleTerm: QuorumBug = {
  name: 'answer-in-the-past',
  description: 'a node occasionally responds with an earlier term',
  caughtBy: ['terms'],
  onSend: (message, { rng }) =>
    message.type === 'heartbeatResponse' && rng.below(50) === 0 ? { ...message, term: message.term - 1 } : message,
};
