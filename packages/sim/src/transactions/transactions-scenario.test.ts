import { testScenario } from '../test-kit/scenario-tests.js';
import { transactionsScenario } from './scenario.js';

// Generous: what else runs on the machine must not fail a simulation.
jest.setTimeout(300_000);

testScenario(transactionsScenario, {
  caughtAt: {
    'late-in-next': 16,
    'judge-retries': 4,
    'forget-sequences': 4,
    'late-behind-others': 32,
    'forget-direct': 3,
    'take-old-epochs': 30,
  },
});
