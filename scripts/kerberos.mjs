// `npm run suite -- kerberos`: authenticates to a node with tickets from a real KDC. The first run installs the Debian
// packages (as root), and compiles the npm package `kerberos` in .cache/kerberos.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const cache = path.join(root, '.cache', 'kerberos');
const VERSION = '7.1.0';
const DEBIAN = { 'krb5-kdc': '/usr/sbin/krb5kdc', 'krb5-admin-server': '/usr/sbin/kadmin.local' };
Object.assign(DEBIAN, { 'krb5-user': '/usr/bin/kinit', 'libkrb5-dev': '/usr/include/krb5.h', kcat: '/usr/bin/kcat' });

function run(command, args, environment = {}) {
  const { status } = spawnSync(command, args, { cwd: root, env: { ...process.env, ...environment }, stdio: 'inherit' });
  return status ?? 1;
}

const missing = Object.keys(DEBIAN).filter((name) => !fs.existsSync(DEBIAN[name]));
if (missing.length > 0) {
  const install = ['install', '-y', '--no-install-recommends', ...missing, 'libsasl2-modules-gssapi-mit'];
  const isRoot = process.getuid?.() === 0 && fs.existsSync('/usr/bin/apt-get');
  if (!isRoot || run('apt-get', install, { DEBIAN_FRONTEND: 'noninteractive' }) !== 0) {
    console.error(`Kerberos is missing. On Debian: sudo apt-get ${install.join(' ')}`);
    process.exit(1);
  }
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
