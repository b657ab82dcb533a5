// `npm run suite -- interop`: tests examples/clients in every language. `--short` tests only Python, Go, TypeScript and
// shell, as running these tests with Jest does. The other languages take minutes to install and build.
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { requireTools } from './tools.cjs';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const { values } = parseArgs({ options: { short: { type: 'boolean', default: false } } });
// Installing them during a test would count against its timeout.
if (!values.short) requireTools('java', 'maven', 'rust', 'cc', 'grpc-cpp', 'grpc-ruby');
const { status } = spawnSync(
  process.execPath,
  [path.join(root, 'node_modules/jest/bin/jest.js'), 'test/compatibility/interop'],
  {
    cwd: root,
    env: { ...process.env, INTEROP_LANGUAGES: values.short ? 'short' : 'all' },
    stdio: 'inherit',
  },
);
process.exit(status ?? 1);
