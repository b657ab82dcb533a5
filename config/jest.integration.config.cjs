// `npm run test:integration`: the remaining tests that start real nodes or processes.
const { testMatch: _, ...config } = require('../jest.config.cjs');
const { INTEGRATION } = require('../test/support/jest/tiers.cjs');

module.exports = {
  ...config,
  testRegex: INTEGRATION.map((pattern) => pattern.replace('<rootDir>', '').replace(/\)$/, ').*\\.test\\.ts$')),
};
