// Makes a fresh clone ready, once, and shows that it is doing so: installs the locked
// dependencies when package-lock.json has changed since the last install, compiles when a
// source is newer than the last build. When nothing changed it costs a few milliseconds.
// The barnabas command starts without a check of types, which takes most of the time.
// Needs nothing but Node and npm. `--build` forces the compile, and `--no-types` skips the type check.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { compiler } from './compiler.mjs';
import { missingPackage } from './installed.mjs';
import { writeOtlpProtos } from './otlp-protos.mjs';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const buildStamp = path.join(root, 'node_modules', '.barnabas-build');
const typesStamp = path.join(root, 'node_modules', '.barnabas-types');
/** The barnabas command imports this file, and starts without declarations. */
const isProgram = path.resolve(process.argv[1] ?? '') === fileURLToPath(import.meta.url);
const checksTypes = isProgram && !process.argv.includes('--no-types');
const lock = path.join(root, '.setup-lock');

function say(text) {
  process.stderr.write(`[set-up] ${text}\n`);
}

function run(title, command, args, environment = {}) {
  say(title);
  const started = Date.now();
  const shell = process.platform === 'win32';
  const env = { ...process.env, ...environment };
  const result = spawnSync(command, args, { cwd: root, env, stdio: ['ignore', process.stderr, process.stderr], shell });
  if (result.status !== 0) {
    say(`${title} failed: ${command} ${args.join(' ')} ended with ${result.status ?? result.error?.message}`);
    fs.rmSync(lock, { recursive: true, force: true });
    process.exit(1);
  }
  say(`done in ${Math.round((Date.now() - started) / 1000)} s`);
}

function read(file) {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

const isInstalled = () => missingPackage(root, { withTools: true }) === undefined;

/** One line per source with its size and time: cheap to make, and it also notices deletions. */
function sourceFingerprint() {
  const hash = createHash('sha256');
  const visit = (directory) => {
    for (const entry of fs.readdirSync(directory, { withFileTypes: true })) {
      if (entry.name === 'node_modules' || entry.name === 'dist') continue;
      const file = path.join(directory, entry.name);
      if (entry.isDirectory()) visit(file);
      else if (/\.(ts|json|proto|txt)$/.test(entry.name)) {
        const stat = fs.statSync(file);
        hash.update(`${file} ${stat.size} ${stat.mtimeMs}\n`);
      }
    }
  };
  for (const top of ['packages', 'services', 'proto', 'test']) visit(path.join(root, top));
  hash.update(read(path.join(root, 'tsconfig.base.json')));
  return hash.digest('hex');
}

/** Two set-ups at once (npm start beside npm test) would trip over each other's node_modules. */
async function withLock(work) {
  for (let told = false; ; ) {
    try {
      fs.mkdirSync(lock);
      fs.writeFileSync(path.join(lock, 'pid'), String(process.pid));
      break;
    } catch (error) {
      if (error.code !== 'EEXIST') throw error;
      const pid = Number(read(path.join(lock, 'pid')));
      let alive = true;
      try {
        if (pid > 0) process.kill(pid, 0);
      } catch {
        alive = false;
      }
      if (!alive) fs.rmSync(lock, { recursive: true, force: true });
      else {
        if (!told) say(`waiting for another set-up (pid ${pid || '?'}) to finish`);
        told = true;
        await new Promise((resolve) => setTimeout(resolve, 200));
      }
    }
  }
  try {
    await work();
  } finally {
    fs.rmSync(lock, { recursive: true, force: true });
  }
}

const [major, minor] = process.versions.node.split('.').map(Number);
if (major < 20 || (major === 20 && minor < 12)) {
  say(`Barnabas needs Node 20.12 or newer; this is ${process.versions.node}. Install a newer Node and try again.`);
  process.exit(1);
}

const force = process.argv.includes('--build');
const ready = () => {
  if (!isInstalled()) return false;
  const fingerprint = sourceFingerprint();
  return read(buildStamp) === fingerprint && (!checksTypes || read(typesStamp) === fingerprint);
};

if (force || !ready()) {
  await withLock(async () => {
    if (!isInstalled()) {
      const args = ['ci', '--include=dev', '--include=optional', '--no-audit', '--no-fund', '--loglevel=error'];
      // scripts/prepare.mjs leaves the compile to us.
      run('installing dependencies (npm ci), once', 'npm', args, { BARNABAS_SETUP: '1' });
    }
    writeOtlpProtos(root);
    const fingerprint = sourceFingerprint();
    if (read(buildStamp) !== fingerprint) {
      const started = Date.now();
      const { transpile } = await import('./transpile.mjs');
      say(`compiled ${await transpile(root)} files in ${Math.round((Date.now() - started) / 1000)} s`);
      fs.writeFileSync(buildStamp, fingerprint);
    }
    if (force || (checksTypes && read(typesStamp) !== fingerprint)) {
      // The programs of test/ and all that they use. Jest's tests are checked by `npm run check`.
      run('checking types', process.execPath, [compiler, '-b', 'test']);
      fs.writeFileSync(typesStamp, fingerprint);
    }
  });
}
