import { testScenario } from '../test-kit/scenario-tests.js';
import { brokerScenario } from './scenario.js';

// Generous: what else runs on the machine must not fail a simulation.
jest.setTimeout(300_000);

testScenario(brokerScenario, {
  caughtAt: {
    'acknowledge-on-append': 3,
    'acknowledge-before-sync': 5,
    'acknowledge-before-sync-of-file': 73,
    'end-file-before-entries': 3,
    'retry-failed-syncs': 3,
    'forget-log-start': 8,
    'keep-torn-tail': 53,
    'lose-a-write': 9,
    'ignore-sequences': 2,
    'forget-producers': 3,
    'misplace-duplicates': 13,
    'serve-above-high-watermark': 2,
    'confuse-topics': 3,
    'list-uncommitted': 5,
  },
});
