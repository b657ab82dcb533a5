// npm's "prepare" script: compiles what the package ships. npm runs it after `npm install` in a clone, before
// `npm pack`, and when a project installs Barnabas from a git URL. scripts/setup.mjs compiles by itself.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { compiler } from './compiler.mjs';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');

/** With their references, these are all shipped packages. The command loads the connectors by name, without a reference. */
const SHIPPED = ['packages/cli', 'packages/streams', 'packages/connectors'];

if (process.env.BARNABAS_SETUP === undefined) {
  if (fs.existsSync(compiler)) {
    const { status } = spawnSync(process.execPath, [compiler, '-b', ...SHIPPED], {
      cwd: root,
      stdio: ['ignore', process.stderr, process.stderr],
    });
    process.exit(status ?? 1);
  }
  // `npm install --omit=dev` in a clone that is compiled needs no compiler.
  if (!fs.existsSync(path.join(root, 'packages', 'cli', 'dist', 'bin.js'))) {
    console.error('Cannot build Barnabas: the compiler is a development dependency. Install without --omit=dev.');
    process.exit(1);
  }
}
