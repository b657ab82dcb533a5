import { testScenario } from '../test-kit/scenario-tests.js';
import { raftScenario } from './scenario.js';

// Generous: what else runs on the machine must not fail a simulation.
jest.setTimeout(300_000);

testScenario(raftScenario, {
  caughtAt: {
    'snapshot-backwards': 2,
    'store-something-else': 2,
    'send-something-else': 2,
    'acknowledge-before-fsync': 1,
    'lose-a-group': 2,
    'vote-twice': 2,
    'ignore-pre-vote-term': 2,
    'count-refused-votes': 5,
    'elect-the-ignorant': 15,
    'answer-in-the-past': 2,
    'count-a-minority': 3,
    'commit-by-an-old-term': 7,
    'membership-change-without-quorum': 8,
  },
});
