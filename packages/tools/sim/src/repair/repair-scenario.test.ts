import { testScenario } from '../test-kit/scenario-tests.js';
import { repairScenario } from './scenario.js';

jest.setTimeout(300_000);

testScenario(repairScenario);
