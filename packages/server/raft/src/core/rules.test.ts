/**
 * Injects a bug into each safety rule, and expects the checker to detect it. The bugs are defined here; production
 * code has no switch for them. Each search starts at the seed that last exposed the bug. After a change to the
 * random runs, set RAFT_BUG_SEEDS=500 to search from the first seed.
 */
import { InvariantError } from '@barnabas/common';
import { Rules } from './index.js';
import type { Elector, PreVote, RaftLog, Vote, Voters } from './index.js';
import { randomRun } from './test-kit/random-run.js';
import { TestNode } from './test-kit/test-node.js';

const SEEDS = process.env.RAFT_BUG_SEEDS;

class CountsAMinority extends Rules {
  override majorityOf(voters: number): number {
    return Math.max(1, super.majorityOf(voters) - 1);
  }
}

class CommitsByAnOldTerm extends Rules {
  override canCommit(): boolean {
    return true;
  }
}

class VotesForAnybody extends Rules {
  override grantsVote(node: Elector, request: Vote): boolean {
    return node.votedFor === undefined || node.votedFor === request.from;
  }
  override grantsPreVote(): boolean {
    return true;
  }
}

class VotesTwice extends Rules {
  override grantsVote(node: Elector, request: Vote): boolean {
    return node.log.isUpToDate(request.lastIndex, request.lastTerm);
  }
}

class AppliesSnapshotsBackwards extends Rules {
  override takesSnapshot(): boolean {
    return true;
  }
}

class ChangesWithoutQuorum extends Rules {
  override quorumMatchIndex(log: RaftLog, voters: Voters, matchIndexOf: (id: number) => number): number {
    const isChanging = log.configurationIndex > log.commitIndex;
    return isChanging ? log.configurationIndex : super.quorumMatchIndex(log, voters, matchIndexOf);
  }
}

class ChangesAtAnyTime extends Rules {
  override admitsChange(): boolean {
    return true;
  }
}

class ReadsWithoutProof extends Rules {
  override confirmsRead(): boolean {
    return true;
  }
}

/** Returns the first seed that violates an invariant, and the error message. */
function findViolation(rules: Rules, likelySeed: number): { readonly seed: number; readonly text: string } | undefined {
  const first = SEEDS === undefined ? likelySeed : 1;
  for (let seed = first; seed < first + Number(SEEDS ?? 100); seed++) {
    try {
      const makeNode = (...args: ConstructorParameters<typeof TestNode>): TestNode =>
        new TestNode(args[0], args[1], rules);
      randomRun({ seed, nodes: 3, events: 2000, makeNode });
    } catch (error) {
      if (!(error instanceof InvariantError)) throw error;
      return { seed, text: error.message.split('\n')[0] ?? '' };
    }
  }
  return undefined;
}

describe('an injected bug in a Raft rule', () => {
  it.each([
    ['a minority counts as a quorum', 1, new CountsAMinority(), 'majority|one leader|committed|same|own term'],
    ['an entry of an earlier term commits', 4, new CommitsByAnOldTerm(), 'own term'],
    ['a vote is granted to a candidate with an outdated log', 3, new VotesForAnybody(), 'committed|replaced|same|lost'],
    ['a node votes twice in a term', 17, new VotesTwice(), 'vote at most once'],
    ['an old snapshot rolls back a log', 16, new AppliesSnapshotsBackwards(), 'ahead of the commit index'],
    ['a membership change is committed by the leader alone', 1, new ChangesWithoutQuorum(), 'majority|committed'],
    [
      'membership changes overlap',
      30,
      new ChangesAtAnyTime(),
      'majority|committed|replaced|one leader|lost|same|progress',
    ],
    ['a read is served without a majority', 13, new ReadsWithoutProof(), 'linearizable'],
  ])(
    'the Raft safety checker detects the injected bug that %s',
    (_, seed, rules, expectedMessage) => {
      const result = findViolation(rules, seed);
      if (process.env.RAFT_BUG_SEEDS !== undefined) console.log(result);
      expect(result?.text).toMatch(new RegExp(expectedMessage));
    },
    600_000,
  );

  it('a Raft node grants a pre-vote for a stale term only when an injected bug removes the term check', () => {
    class Lenient extends Rules {
      override grantsPreVote(node: Elector, request: PreVote): boolean {
        return node.log.isUpToDate(request.lastIndex, request.lastTerm);
      }
    }
    const node: Elector = {
      term: 5,
      votedFor: undefined,
      leaderId: undefined,
      log: { isUpToDate: () => true } as unknown as RaftLog,
    };
    const request = { type: 'preVote', from: 1, fromDirectory: '', to: 2, toDirectory: '' } as const;
    const old: PreVote = { ...request, term: 5, lastIndex: 9, lastTerm: 4 };
    expect([new Rules(), new Lenient()].map((rules) => rules.grantsPreVote(node, old))).toEqual([false, true]);
  });
});
