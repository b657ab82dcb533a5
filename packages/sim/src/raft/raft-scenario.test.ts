import { testScenario } from '../test-kit/scenario-tests.js';
import { raftScenario } from './scenario.js';

// Generous: what else runs on the machine must not fail a simulation.
jest.setTimeout(300_000);

testScenario(raftScenario, {
  caughtAt: {
    'acknowledge-before-fsync': 37,
    'lose-a-group': 2,
    'vote-twice': 2,
    'ignore-pre-vote-term': 2,
    'count-refused-votes': 2,
    'elect-the-ignorant': 7,
    'answer-in-the-past': 2,
    'count-a-minority': 14,
    'commit-by-an-old-term': 2,
    'membership-change-without-quorum': 23,
  },
});
