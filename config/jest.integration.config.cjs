// `npm run test:integration`: the remaining tests that start real nodes or processes.
const { testMatch: _, ...config } = require('../jest.config.cjs');
const { IGNORED, INTEGRATION } = require('../test/support/jest/tiers.cjs');

module.exports = {
  ...config,
  testPathIgnorePatterns: IGNORED,
  testRegex: INTEGRATION.map((pattern) => pattern.replace('<rootDir>', '').replace(/\)$/, ').*\\.test\\.ts$')),
};
