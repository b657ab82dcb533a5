import { testScenario } from '../test-kit/scenario-tests.js';
import { queuesScenario } from './scenario.js';

// Generous: what else runs on the machine must not fail a simulation.
jest.setTimeout(300_000);

testScenario(queuesScenario, { seeds: 3 });
