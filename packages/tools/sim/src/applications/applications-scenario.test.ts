import { testScenario } from '../test-kit/scenario-tests.js';
import { applicationsScenario } from './scenario.js';

jest.setTimeout(300_000);

testScenario(applicationsScenario);
