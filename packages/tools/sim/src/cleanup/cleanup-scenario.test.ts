import { testScenario } from '../test-kit/scenario-tests.js';
import { cleanupScenario } from './scenario.js';

jest.setTimeout(300_000);

testScenario(cleanupScenario);
