import { testScenario } from '../test-kit/scenario-tests.js';
import { largeScenario } from './scenario.js';

jest.setTimeout(300_000);

testScenario(largeScenario);
