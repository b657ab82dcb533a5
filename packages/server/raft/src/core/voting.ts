/**
 * Handles vote and pre-vote requests in any role. By this point the request's term equals the node's, except that a
 * pre-vote's may be higher. The node responds even if it does not consider itself a voter: it may not yet know of its
 * promotion, while the candidate does.
 *
 *   VO1  one vote per term, for a log at least as up to date as this one (Raft paper, 5.2 and 5.4.1).
 *   VO2  a pre-vote changes no state, so it can be granted to several nodes (dissertation, 9.6).
 */
import { senderOf } from './node-state.js';
import type { NodeState } from './node-state.js';
import type { PreVote, Vote } from './types.js';

export function handleVoteRequest(node: NodeState, request: Vote): void {
  const granted = node.rules.grantsVote(node, request);
  if (granted) {
    node.voteFor(request.from);
    // After voting, wait a full election timeout before campaigning, to give the candidate time to win.
    node.electionElapsed = 0;
  }
  node.send(senderOf(request), { type: 'voteResponse', granted });
}

export function handlePreVoteRequest(node: NodeState, request: PreVote): void {
  const granted = node.rules.grantsPreVote(node, request);
  const term = granted ? request.term : node.term;
  node.send(senderOf(request), { type: 'preVoteResponse', granted, term });
}
