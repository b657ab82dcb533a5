/**
 * The folder in which old tests run. It has the layout of the old release, because the tests use relative paths, but
 * none of its product code: every path and package that they use leads to the current code.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { program, repository } from '../../support/node-process.js';
import type { SourceTree } from './source-tree.js';

const LINKED = ['bin', 'examples', 'k8s', 'package.json', 'proto', 'scripts'];

export interface Output {
  readonly status: number | null;
  readonly stdout: string;
  /** Standard output and standard error. */
  readonly text: string;
}

export class Stage {
  readonly root: string;

  /** Creates a new folder, so that runs can overlap. It is in the checkout, where tests find node_modules. */
  constructor(name: string, old: SourceTree) {
    const parent = path.join(repository, '.cache', 'previous-release');
    fs.mkdirSync(parent, { recursive: true });
    this.root = fs.mkdtempSync(path.join(parent, `${name}-`));
    this.write(`${old.package('@barnabas/cli').folder}/dist/bin.js`, `require(${JSON.stringify(program)});\n`);
    for (const entry of LINKED) fs.symlinkSync(path.join(repository, entry), this.path(entry));
  }

  remove(): void {
    fs.rmSync(this.root, { recursive: true, force: true });
  }

  path(file: string): string {
    return path.join(this.root, file);
  }

  write(file: string, text: string): void {
    fs.mkdirSync(path.dirname(this.path(file)), { recursive: true });
    fs.writeFileSync(this.path(file), text);
  }

  /**
   * Runs a program in a folder of the stage, and forwards signals so that it does not outlive the suite. The lines of
   * its output that match `progress` are printed at once.
   */
  async run(folder: string, [command = '', ...args]: readonly string[], progress?: RegExp): Promise<Output> {
    const child = spawn(command, args, { cwd: this.path(folder), stdio: ['ignore', 'pipe', 'pipe'] });
    let [stdout, text] = ['', ''];
    child.stdout.setEncoding('utf8').on('data', (chunk: string) => (stdout += chunk));
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (text += String(chunk)));
    createInterface(child.stdout).on('line', (line) => progress?.test(line) && console.log(`  ${line}`));
    const interrupt = (signal: NodeJS.Signals): void => {
      child.once('exit', () => process.exit(130));
      child.kill(signal);
    };
    const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
    for (const signal of signals) process.on(signal, interrupt);
    try {
      const [status] = (await once(child, 'close')) as [number | null];
      return { status, stdout, text };
    } finally {
      for (const signal of signals) process.off(signal, interrupt);
    }
  }
}
