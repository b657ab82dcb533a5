// Assigns each Jest test file to a tier by its path. CONTRIBUTING.md describes the tiers.

/** Files that a long suite runs (scripts/suites.mjs). */
const LONG = ['<rootDir>/test/compatibility/(interop|kerberos)/', 'scenario\\.test\\.ts$'];
/** Files that `npm run test:integration` runs. */
const INTEGRATION = ['<rootDir>/test/integration/(?!main-paths/)', '\\.integration\\.test\\.ts$'];

module.exports = { LONG, INTEGRATION };
