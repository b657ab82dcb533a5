import { testScenario } from '../test-kit/scenario-tests.js';
import { stallsScenario } from './scenario.js';

jest.setTimeout(300_000);

testScenario(stallsScenario);
