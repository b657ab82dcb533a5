// `npm run suite -- interop`: tests examples/clients in every installed language, including those whose first build
// takes minutes. Other runs of these tests skip those languages until they have been built.
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const { status } = spawnSync(
  process.execPath,
  [path.join(root, 'node_modules/jest/bin/jest.js'), 'test/compatibility/interop'],
  {
    cwd: root,
    env: { ...process.env, INTEROP_LANGUAGES: 'all' },
    stdio: 'inherit',
  },
);
process.exit(status ?? 1);
