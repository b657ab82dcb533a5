import { testScenario } from '../test-kit/scenario-tests.js';
import { clusterScenario } from './scenario.js';

// Generous: what else runs on the machine must not fail a simulation.
jest.setTimeout(300_000);

testScenario(clusterScenario, {
  caughtAt: {
    'ignore-full-disks': 4,
    'ignore-sequences': 2,
    'count-shrinks-at-once': 2,
    'truncate-to-high-watermark': 1,
    'trust-older-disks': 3,
    'never-refill-controllers': 4,
    'out-of-files-is-final': 20,
    'unclassified-read-errors': 7,
    'acknowledge-before-fsync': 1,
    'follower-acknowledges-on-append': 26,
    'ignore-broker-epochs': 14,
    'ignore-pending-admissions': 7,
  },
});
