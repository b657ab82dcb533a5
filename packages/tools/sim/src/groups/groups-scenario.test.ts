import { testScenario } from '../test-kit/scenario-tests.js';
import { groupsScenario } from './scenario.js';

// Generous: what else runs on the machine must not fail a simulation.
jest.setTimeout(300_000);

testScenario(groupsScenario);
