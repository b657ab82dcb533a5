import { testScenario } from '../test-kit/scenario-tests.js';
import { healingScenario } from './scenario.js';

jest.setTimeout(300_000);

testScenario(healingScenario, { seeds: 1, caughtAt: { 'heal-manual-placements': 5, 'heal-back-and-forth': 5 } });
