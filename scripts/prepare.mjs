// npm's "prepare" script: compiles what the package ships. npm runs it after `npm install` in a clone, before
// `npm pack`, and when a project installs Barnabas from a git URL. scripts/setup.mjs compiles by itself.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { recordCommit } from './commit.mjs';
import { compiler } from './compiler.mjs';
import { setUp } from './setup.mjs';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');

/** With their references, these are all shipped packages. The command loads the connectors by name, without a reference. */
const SHIPPED = ['packages/tools/cli', 'packages/libraries/streams', 'packages/libraries/connectors'];

if (process.env.BARNABAS_SETUP === undefined) {
  // The image is built from the shipped sources only.
  const isClone = fs.existsSync(path.join(root, 'test'));
  const isPacking = process.env.npm_command === 'pack';
  if (isClone && (isPacking || fs.existsSync(compiler))) await setUp({ withTools: isPacking });
  if (fs.existsSync(compiler)) {
    const { status } = spawnSync(process.execPath, [compiler, '-b', ...SHIPPED], {
      cwd: root,
      stdio: ['ignore', process.stderr, process.stderr],
    });
    if (status === 0) recordCommit(root);
    process.exit(status ?? 1);
  }
  // `npm install --omit=dev` in a clone that is compiled needs no compiler.
  if (!fs.existsSync(path.join(root, 'packages', 'tools', 'cli', 'dist', 'bin.js'))) {
    console.error(
      'Cannot build Barnabas: the compiler is a development dependency, which --omit=dev and NODE_ENV=production ' +
        'leave out. Run "npm run build", which installs it.',
    );
    process.exit(1);
  }
}
