import { testScenario } from '../test-kit/scenario-tests.js';
import { carelessScenario } from './scenario.js';

jest.setTimeout(300_000);

testScenario(carelessScenario);
