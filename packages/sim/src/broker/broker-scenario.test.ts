import { testScenario } from '../test-kit/scenario-tests.js';
import { brokerScenario } from './scenario.js';

// Generous: what else runs on the machine must not fail a simulation.
jest.setTimeout(300_000);

testScenario(brokerScenario, {
  caughtAt: {
    'settle-before-sync-of-closed': 277,
    'settle-later-puts': 22,
    'settle-before-sync': 20,
    'replay-only-last-journal-file': 10,
    'acknowledge-before-journal-sync': 3,
    'acknowledge-on-append': 5,
    'acknowledge-before-sync': 2,
    'acknowledge-before-sync-of-file': 50,
    'end-file-before-entries': 26,
    'retry-failed-syncs': 3,
    'forget-log-start': 16,
    'keep-torn-tail': 21,
    'lose-a-write': 38,
    'ignore-sequences': 2,
    'forget-producers': 22,
    'misplace-duplicates': 1,
    'serve-above-high-watermark': 5,
    'confuse-topics': 7,
    'list-uncommitted': 5,
  },
});
