// `npm run suite -- injected-bugs`: checks that the simulator catches each injected bug (CONTRIBUTING.md).
//
//   [JEST OPTIONS]                            run each bug with its recorded seed, and search if that misses
//   --update-seeds [NAME...] [--max-seeds N]  replace the stale seeds, of all bugs or of these scenarios and bugs
import { createRequire } from 'node:module';
import path from 'node:path';

const require = createRequire(import.meta.url);
const flagIndex = process.argv.indexOf('--update-seeds');

if (flagIndex === -1) {
  process.argv.splice(2, 0, 'scenario.test');
  require('jest/bin/jest');
} else {
  process.argv.splice(flagIndex, 1);
  require(path.join(path.dirname(require.resolve('@barnabas/sim')), 'seeds/update-seeds.js'));
}
