// `npm test`: unit tests, and the main paths on a real cluster.
const config = require('../jest.config.cjs');
const { IGNORED, INTEGRATION, LONG } = require('../test/support/jest/tiers.cjs');

module.exports = { ...config, testPathIgnorePatterns: [...IGNORED, ...INTEGRATION, ...LONG] };
