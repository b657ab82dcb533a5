// @ts-check
// Runs git and other programs for a release, and reads the record of releases.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../..');
export const RELEASES = 'config/releases.json';

/** @returns {{ version: string, commit: string }[]} The releases, oldest first. */
export const readReleases = () => JSON.parse(fs.readFileSync(path.join(root, RELEASES), 'utf8'));

/** @returns {{ version: string, commit: string }} */
export function lastRelease() {
  const release = readReleases().at(-1);
  if (release === undefined) throw new Error(`${RELEASES} lists no release. Restore it with git.`);
  return release;
}

/** @type {(error: unknown) => string} */
export const messageOf = (error) => (error instanceof Error ? error.message : String(error));

/** @type {(a: string, b: string) => number} */
export const compareVersions = (a, b) => a.localeCompare(b, 'en', { numeric: true });

/**
 * Runs a program, and throws if it fails. Returns its output if `options.stdio` captures it.
 * @param {string[]} command
 * @param {import('node:child_process').SpawnSyncOptions} [options]
 * @returns {string}
 */
export function run([program = '', ...args], options = {}) {
  const result = spawnSync(program, args, { cwd: root, stdio: 'inherit', ...options, encoding: 'utf8' });
  if (result.status === 0) return result.stdout?.trim() ?? '';
  const reason = result.error?.message ?? result.signal ?? `exit status ${result.status}`;
  throw new Error(`"${[program, ...args].join(' ')}" failed: ${reason}. ${result.stderr ?? ''}`.trim());
}

/** @param {...string} args */
export const git = (...args) => run(['git', ...args], { stdio: 'pipe' });

/**
 * Returns undefined if git fails.
 * @param {...string} args
 */
export function gitResult(...args) {
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : undefined;
}

/**
 * @template T
 * @param {(folder: string) => T} work
 * @returns {T}
 */
export function withTemporaryFolder(work) {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-release-'));
  try {
    return work(folder);
  } finally {
    fs.rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * Commits a change to the current branch. The change is made in a copy, so an interruption leaves the checkout clean.
 * @param {string} message
 * @param {(tree: string) => void} change
 */
export function commitChange(message, change) {
  withTemporaryFolder((folder) => {
    const tree = path.join(folder, 'tree');
    fs.mkdirSync(tree);
    const env = { ...process.env, GIT_INDEX_FILE: path.join(folder, 'index'), GIT_WORK_TREE: tree };
    const inCopy = (/** @type {string[]} */ ...args) => run(['git', ...args], { stdio: 'pipe', env });
    inCopy('read-tree', '--reset', '-u', 'HEAD');
    change(tree);
    inCopy('add', '--update');
    git('merge', '--ff-only', git('commit-tree', inCopy('write-tree'), '-p', 'HEAD', '-m', message));
  });
}
