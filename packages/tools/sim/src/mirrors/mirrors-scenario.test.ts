import { testScenario } from '../test-kit/scenario-tests.js';
import { mirrorsScenario } from './scenario.js';

jest.setTimeout(300_000);

testScenario(mirrorsScenario);
