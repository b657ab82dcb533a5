import { testScenario } from '../test-kit/scenario-tests.js';
import { machinesScenario } from './scenario.js';

// The timeout is generous, so that a busy machine does not fail the simulation.
jest.setTimeout(300_000);

testScenario(machinesScenario);
