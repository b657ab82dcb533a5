/** A temporary git repository in which tests run the modules of scripts/ci. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { repository } from '../support/node-process.js';

export const moduleUrl = (name: string): string => pathToFileURL(path.join(repository, 'scripts/ci', name)).href;

export class ScratchRepository {
  readonly root = mkdtempSync(path.join(tmpdir(), 'barnabas-ci-test-'));

  constructor(files: Readonly<Record<string, string>>) {
    this.git('init', '--quiet', '--initial-branch=main');
    this.commit({ '.gitignore': '/.cache/\n/tmp/\n', 'tmp/ran': '', ...files });
  }

  git(...args: readonly string[]): string {
    const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.com', '-c', 'commit.gpgsign=false'];
    return execFileSync('git', [...identity, ...args], { cwd: this.root, encoding: 'utf8' }).trim();
  }

  write(files: Readonly<Record<string, string>>): void {
    for (const [file, content] of Object.entries(files)) {
      mkdirSync(path.dirname(path.join(this.root, file)), { recursive: true });
      writeFileSync(path.join(this.root, file), content);
    }
  }

  /** Returns the commit's short id. */
  commit(files: Readonly<Record<string, string>>): string {
    this.write(files);
    this.git('add', '--all');
    this.git('commit', '--quiet', '--message', 'Change');
    return this.git('rev-parse', '--short', 'HEAD');
  }

  /** Runs the text of an ES module. */
  run(script: string, args: readonly string[] = [], environment: NodeJS.ProcessEnv = {}) {
    this.write({ 'tmp/script.mjs': script });
    const env = { ...process.env, NODE_OPTIONS: '', TMPDIR: path.join(this.root, 'tmp'), ...environment };
    return spawnSync(process.execPath, ['tmp/script.mjs', ...args], { cwd: this.root, encoding: 'utf8', env });
  }

  remove(): void {
    rmSync(this.root, { recursive: true });
  }
}
