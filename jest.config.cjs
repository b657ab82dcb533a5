// Sources are mapped straight to TypeScript, so tests never run a stale build.
// This configuration matches the files of every tier, so `npx jest PATH` runs any of them.
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');

const moduleNameMapper = {};
for (const parent of ['packages', 'services']) {
  for (const name of fs.readdirSync(path.join(__dirname, parent))) {
    const manifest = path.join(__dirname, parent, name, 'package.json');
    if (!fs.existsSync(manifest)) continue;
    for (const [subpath, target] of Object.entries(JSON.parse(fs.readFileSync(manifest, 'utf8')).exports)) {
      const source = target.replace('./dist/', 'src/').replace(/\.js$/, '.ts');
      moduleNameMapper[`^@barnabas/${name}${subpath.slice(1)}$`] = path.join(__dirname, parent, name, source);
    }
  }
}
moduleNameMapper['^fast-check$'] = path.join(__dirname, 'test/support/jest/fast-check.cjs');
moduleNameMapper['^fast-check/original$'] = require.resolve('fast-check');
// Sources import siblings as './name.js', as Node wants them; the transform finds the .ts beside.
moduleNameMapper['^(\\.{1,2}/.*)\\.js$'] = '$1';

const compile = (syntax) => ['<rootDir>/test/support/jest/transform.cjs', { syntax }];
// Packages that are ES modules only.
const MODULES = 'node_modules/hyparquet';

module.exports = {
  testMatch: ['<rootDir>/{packages,services}/*/src/**/*.test.ts', '<rootDir>/test/**/*.test.ts'],
  transform: { '^.+\\.ts$': compile('typescript'), [`${MODULES}.+\\.js$`]: compile('ecmascript') },
  testEnvironment: '<rootDir>/test/support/jest/environment.cjs',
  setupFiles: ['<rootDir>/test/support/jest/quiet.cjs'],
  setupFilesAfterEnv: ['<rootDir>/test/support/jest/lazy-expect.cjs'],
  transformIgnorePatterns: [`/(?!${MODULES})node_modules/`],
  moduleNameMapper,
  modulePathIgnorePatterns: ['<rootDir>/.*/dist/', '<rootDir>/.cache/'],
  // Ends what hangs. Slow machines are no reason to fail.
  testTimeout: 60_000,
  // Many tests wait for processes that they have started.
  maxWorkers: Math.ceil(1.5 * os.availableParallelism()),
  reporters: ['default', '<rootDir>/test/support/jest/summary.cjs'],
  // What a worker keeps of the files before slows those behind: at 1 GB the simulator ran at half its speed.
  workerIdleMemoryLimit: '900MB',
};
