// Matches the test files of every tier, so `npx jest PATH` runs any of them. CONTRIBUTING.md describes the tiers.
const os = require('node:os');
const { isPatched } = require('./test/support/patches.cjs');

// The AWS SDK must never look for credentials at an instance metadata address during a test.
process.env.AWS_EC2_METADATA_DISABLED = 'true';

const SUPPORT = '<rootDir>/test/support/jest';
const compile = (syntax) => [`${SUPPORT}/transform.cjs`, { syntax, directImports: isPatched }];
// Packages that are ES modules only.
const MODULES = 'node_modules/(?:hyparquet|jose/)';
const PATCHES = {
  runtime: `${SUPPORT}/runtime.cjs`,
  testEnvironment: `${SUPPORT}/patched-environment.cjs`,
  setupFilesAfterEnv: [`${SUPPORT}/lazy-expect.cjs`],
};

module.exports = {
  rootDir: __dirname,
  // Names the cache of compiled sources. By default, each configuration file would get its own.
  id: 'barnabas',
  testMatch: ['<rootDir>/{packages/*,services}/*/src/**/*.test.ts', '<rootDir>/test/**/*.test.ts'],
  transform: { '^.+\\.ts$': compile('typescript'), [`${MODULES}.+\\.js$`]: compile('ecmascript') },
  transformIgnorePatterns: [`/(?!${MODULES})node_modules/`],
  resolver: `${SUPPORT}/resolver.cjs`,
  testEnvironment: `${SUPPORT}/environment.cjs`,
  setupFiles: [`${SUPPORT}/quiet.cjs`],
  modulePathIgnorePatterns: ['<rootDir>/.*/dist/', '<rootDir>/.cache/'],
  // This only ends a test that hangs. A slow machine must not cause a failure.
  testTimeout: 60_000,
  // Many tests wait for the disk or for a timer.
  maxWorkers: Math.ceil(1.5 * os.availableParallelism()),
  reporters: ['default', `${SUPPORT}/summary.cjs`],
  // A new worker must compile every module again, but one that retains much of earlier files is slow.
  workerIdleMemoryLimit: '700MB',
  // Freeing a heap of that size can take longer than Jest's default of 500 ms. environment.cjs reports real leaks.
  workerGracefulExitTimeout: 15_000,
  ...(isPatched ? PATCHES : {}),
};
