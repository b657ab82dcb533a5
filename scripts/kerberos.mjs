// `npm run suite -- kerberos`: authenticates to a node with tickets from a real KDC. The first run compiles the npm
// package `kerberos` in .cache/kerberos.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const cache = path.join(root, '.cache', 'kerberos');
const VERSION = '7.1.0';

function run(command, args, environment = {}) {
  const { status } = spawnSync(command, args, { cwd: root, env: { ...process.env, ...environment }, stdio: 'inherit' });
  return status ?? 1;
}

if (!fs.existsSync(path.join(cache, 'node_modules', 'kerberos', 'build', 'Release', 'kerberos.node'))) {
  fs.mkdirSync(cache, { recursive: true });
  // Use the installed Node.js headers if there are any, so that the build needs only the npm registry.
  const prefix = path.resolve(path.dirname(fs.realpathSync(process.execPath)), '..');
  const headers = fs.existsSync(path.join(prefix, 'include/node/node.h')) ? { npm_config_nodedir: prefix } : {};
  const args = ['install', '--prefix', cache, '--no-audit', '--no-fund', `kerberos@${VERSION}`];
  if (run('npm', args, { npm_config_build_from_source: 'true', ...headers }) !== 0) process.exit(1);
}
process.exit(run(process.execPath, [path.join(root, 'node_modules/jest/bin/jest.js'), 'test/compatibility/kerberos']));
