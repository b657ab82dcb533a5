import { testScenario } from '../test-kit/scenario-tests.js';
import { healingScenario } from './scenario.js';

jest.setTimeout(300_000);

testScenario(healingScenario);
