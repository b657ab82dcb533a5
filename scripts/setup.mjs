// Makes a clone ready: installs the locked dependencies if they are missing, and compiles the sources that have changed.
// A clone that is ready needs no write access, so it also runs from a read-only place and as another user.
// Needs nothing but Node.js and npm. `--build` forces the type check, and `--no-types` skips it.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import requireSupportedNode from '../bin/supported-node.cjs';
import { buildState } from './build-state.mjs';
import { recordCommit } from './commit.mjs';
import { compiler } from './compiler.mjs';
import {
  installRecord,
  linkWorkspace,
  missingPackage,
  removeAbandonedWorkspaces,
  unlinkedWorkspaces,
} from './installed.mjs';
import { npmCommand } from './npm.mjs';
import { withLock } from './setup-lock.mjs';
import { transpile } from './transpile.mjs';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const typesStamp = path.join(root, 'node_modules', '.barnabas-types');
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'];
const NO_ACCESS = ['EACCES', 'EPERM', 'EROFS'];
/** The explicit options override NODE_ENV=production and the user's npm configuration. */
const NPM_CI = [
  'ci',
  '--include=dev',
  '--include=optional',
  '--no-dry-run',
  '--no-global',
  '--no-audit',
  '--no-fund',
  '--loglevel=error',
];

const log = (text) => process.stderr.write(`[set-up] ${text}\n`);
const secondsSince = (started) => Math.round((Date.now() - started) / 1000);

/** Runs a program, and forwards signals to it so that it does not outlive an interrupted set-up. */
async function run(title, [command, args, options], remedy, registerChild) {
  log(title);
  const started = Date.now();
  const child = spawn(command, args, { ...options, cwd: root, stdio: ['ignore', process.stderr, process.stderr] });
  let interruption;
  const forward = (signal) => child.kill((interruption = signal));
  for (const signal of SIGNALS) process.on(signal, forward);
  try {
    registerChild(child.pid);
    const [status, signal] = await once(child, 'exit').catch((error) => {
      throw new Error(`Cannot run ${command} (${error.code}). Install it, and check that it is on the PATH.`);
    });
    if (interruption !== undefined) {
      const message = `Interrupted by ${interruption}. Run the command again to complete the set-up.`;
      throw Object.assign(new Error(message), { exitCode: 128 + os.constants.signals[interruption] });
    }
    if (status !== 0) throw new Error(`Failed while ${title}: ${signal ?? `exit status ${status}`}. ${remedy}`);
  } finally {
    for (const signal of SIGNALS) process.off(signal, forward);
  }
  log(`done in ${secondsSince(started)} s`);
}

async function install(registerChild) {
  // npm deletes the old packages in no particular order, so an interruption could leave its record behind.
  fs.rmSync(installRecord(root), { force: true });
  // BARNABAS_SETUP makes scripts/prepare.mjs leave the compilation to this script.
  const command = npmCommand(NPM_CI, { env: { ...process.env, BARNABAS_SETUP: '1' } });
  const remedy = 'Fix the error that npm reports above, then run the command again.';
  await run('installing dependencies (npm ci)', command, remedy, registerChild);
  const missing = missingPackage(root, { withTools: true });
  if (missing !== undefined) {
    throw new Error(`npm did not install ${missing}. Check "npm config list" for os, cpu or install-strategy.`);
  }
}

const hasCheckedTypes = (state) => fs.existsSync(typesStamp) && fs.readFileSync(typesStamp, 'utf8') === state.digest();

/** Updates that a built clone can run without. */
function ifWritable(update) {
  try {
    update();
  } catch (error) {
    if (![...NO_ACCESS, 'ENOSPC', 'EDQUOT'].includes(error.code)) throw error;
  }
}

async function makeReady({ withTools = false, types = 'skip' }) {
  const needsTypes = (state) => types === 'force' || (types === 'check' && !hasCheckedTypes(state));
  const needsInstall = (state) =>
    missingPackage(root, { withTools: withTools || state.stale.length > 0 }) !== undefined;
  const found = buildState(root);
  if (found.isBuilt && !needsInstall(found) && !needsTypes(found)) {
    if (!found.isRecordCurrent) ifWritable(found.save);
    ifWritable(() => unlinkedWorkspaces(root).forEach(linkWorkspace));
    ifWritable(() => recordCommit(root));
    return;
  }
  const onWait = (pids) => log(`waiting for another set-up (pid ${pids[0] ?? 'unknown'}) to finish`);
  await withLock(root, onWait, async (registerChild) => {
    const state = buildState(root);
    removeAbandonedWorkspaces(root);
    if (needsInstall(state)) await install(registerChild);
    unlinkedWorkspaces(root).forEach(linkWorkspace);
    if (!state.isBuilt) {
      const started = Date.now();
      fs.rmSync(typesStamp, { force: true });
      log(`compiled ${await transpile(root)} files in ${secondsSince(started)} s`);
    }
    recordCommit(root);
    if (needsTypes(state)) {
      fs.rmSync(typesStamp, { force: true });
      // The programs of test/ and all that they use. Jest's tests are checked by `npm run check`.
      await run('checking types', [process.execPath, [compiler, '-b', 'test']], 'Fix the errors above.', registerChild);
      fs.writeFileSync(typesStamp, state.digest());
    }
  });
}

function explain(error) {
  if (NO_ACCESS.includes(error.code)) {
    return (
      `Cannot set up ${root}: no access to ${error.path} (${error.code}). Run "npm run build" there as a user who ` +
      'can write to it. Other users then need only read access.'
    );
  }
  if (['ENOSPC', 'EDQUOT'].includes(error.code)) {
    return `Cannot set up ${root}: the disk is full (${error.code}). Free some space, then run the command again.`;
  }
  if (error.code === undefined) return error.message;
  return `Cannot set up ${root}: ${error.message}\nRestore missing files with git, or delete node_modules and try again.`;
}

/**
 * Exits the process if the set-up fails. `withTools` requires the development dependencies even if nothing needs
 * compiling, and `types` is 'skip', 'check' or 'force'.
 */
export async function setUp(options = {}) {
  requireSupportedNode();
  try {
    await makeReady(options);
  } catch (error) {
    log(explain(error));
    if (process.env.BARNABAS_DEBUG) log(error.stack);
    process.exit(error.exitCode ?? 1);
  }
}

const program = process.argv[1] ?? '';
if (fs.existsSync(program) && fs.realpathSync(program) === fileURLToPath(import.meta.url)) {
  const types = process.argv.includes('--build') ? 'force' : process.argv.includes('--no-types') ? 'skip' : 'check';
  await setUp({ withTools: true, types });
}
