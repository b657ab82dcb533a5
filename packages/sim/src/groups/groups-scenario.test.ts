import { testScenario } from '../test-kit/scenario-tests.js';
import { groupsScenario } from './scenario.js';

// Generous: what else runs on the machine must not fail a simulation.
jest.setTimeout(300_000);

testScenario(groupsScenario, {
  caughtAt: {
    'answer-after-losing-the-lead': 7,
    'assign-before-revoked': 11,
    'every-commit-rewinds': 4,
    'late-rewinds': 19,
    'ignore-incarnations': 7,
    'static-without-fencing': 4,
    'look-at-no-metadata': 3,
    'never-remove': 4,
    'unbalanced-targets': 1,
    'targets-that-move': 1,
    'go-on-after-fencing': 4,
    'rejoin-under-one-incarnation': 7,
  },
});
