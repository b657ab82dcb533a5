// @ts-check
// What .ci/run asks git: the files of the working tree, what has changed, and what changed together in the past.
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';

/** A larger commit is a reorganization, which says nothing about which test guards which file. */
const MAX_FILES_OF_A_FIX = 30;

export class Repository {
  /** @param {string} root */
  constructor(root) {
    this.root = root;
  }

  /** @type {(...args: string[]) => string} */
  #git = (...args) => execFileSync('git', args, { cwd: this.root, encoding: 'utf8', maxBuffer: 1 << 28 });

  /** @type {(command: string, ...args: string[]) => string[]} */
  #paths = (command, ...args) =>
    this.#git(command, '-z', ...args)
      .split('\0')
      .filter(Boolean);

  /** @returns {string[]} The tracked and untracked files that exist, relative to the root. */
  files() {
    const listed = new Set(this.#paths('ls-files', '--cached', '--others', '--exclude-standard'));
    const isFile = (/** @type {string} */ file) =>
      fs.statSync(path.join(this.root, file), { throwIfNoEntry: false })?.isFile();
    return [...listed].filter(isFile).sort();
  }

  /**
   * @param {string} ref
   * @returns {string | undefined} The commit's short id, or undefined if there is no such commit.
   */
  commitOf(ref) {
    const args = ['rev-parse', '--verify', '--quiet', '--short', '--end-of-options', `${ref}^{commit}`];
    const { status, stdout } = spawnSync('git', args, { cwd: this.root, encoding: 'utf8' });
    return status === 0 ? stdout.trim() : undefined;
  }

  /** @returns {string} The commit at which the current work left its upstream branch, or else `main`. */
  forkPoint() {
    const branch = ['@{upstream}', 'main', 'origin/main'].find((ref) => this.commitOf(ref) !== undefined) ?? 'HEAD';
    const { status, stdout } = spawnSync('git', ['merge-base', 'HEAD', branch], { cwd: this.root, encoding: 'utf8' });
    return status === 0 ? stdout.trim() : 'HEAD';
  }

  /**
   * @param {string} commit
   * @returns {string[]} The files that were added, changed or deleted since the commit, whether committed or not.
   */
  changedSince(commit) {
    const untracked = this.#paths('ls-files', '--others', '--exclude-standard');
    return [...new Set([...this.#paths('diff', '--name-only', '--no-renames', commit, '--'), ...untracked])].sort();
  }

  /**
   * @param {string} file
   * @returns {{ commit: string, files: string[] }[]} The small commits that changed the file, also under earlier names.
   */
  commitsOf(file) {
    const commits = this.#git('log', '--follow', '--format=%h', '--', file).split('\n').filter(Boolean);
    if (commits.length === 0) return [];
    return this.#git('show', '--name-only', '--no-renames', '--format=%x00%h', ...commits)
      .split('\0')
      .map((text) => text.split('\n').filter(Boolean))
      .flatMap(([commit, ...files]) => (commit && files.length <= MAX_FILES_OF_A_FIX ? [{ commit, files }] : []));
  }
}
