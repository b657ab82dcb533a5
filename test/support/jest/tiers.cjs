// Assigns each Jest test file to a tier by its path. CONTRIBUTING.md describes the tiers.

/** Files that a long suite runs (scripts/suites.mjs). */
const LONG = ['<rootDir>/test/compatibility/(interop|kerberos)/', 'scenario\\.test\\.ts$'];
/** Files that `npm run test:integration` runs. */
const INTEGRATION = ['<rootDir>/test/integration/(?!main-paths/)', '\\.integration\\.test\\.ts$'];
/** Files of either tier that read the manual. CI runs them as one step, so an edit to a page does not repeat a tier. */
const PAGE_TESTS = [
  'packages/server/log/src/recovery/decide-recovery.test.ts',
  'test/integration/connect-guide.test.ts',
  'test/integration/group-admin.test.ts',
  'test/integration/monitoring.test.ts',
  'test/integration/operations.test.ts',
  'test/integration/runbooks.test.ts',
];
/** The patterns that both tiers ignore. */
const IGNORED = [
  '/node_modules/',
  ...(process.env.TEST_PAGES === 'off' ? PAGE_TESTS.map((file) => `<rootDir>/${file}`) : []),
];

module.exports = { LONG, INTEGRATION, PAGE_TESTS, IGNORED };
