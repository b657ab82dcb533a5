import { testScenario } from '../test-kit/scenario-tests.js';
import { transactionsScenario } from './scenario.js';

// Generous: what else runs on the machine must not fail a simulation.
jest.setTimeout(300_000);

testScenario(transactionsScenario, {
  caughtAt: {
    'late-in-next': 20,
    'judge-retries': 8,
    'forget-sequences': 8,
    'late-behind-others': 8,
    'forget-direct': 3,
    'take-old-epochs': 14,
  },
});
