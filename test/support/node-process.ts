/**
 * A real `barnabas` process that a test can start, wait for until it is ready, and subject to faults. Its standard
 * input is a pipe from the parent, so it exits whenever the parent does, for any reason.
 *
 * Independent of roles and clusters.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';

const root = path.resolve(__dirname, __dirname.includes(`${path.sep}dist${path.sep}`) ? '../../..' : '../..');
export const repository = root;
/** The compiled program; `npm test` and `npm run …` compile before they get here. */
export const program = path.join(root, 'packages', 'tools', 'cli', 'dist', 'bin.js');

/** The line that `barnabas start --json` prints when it is ready. */
export interface ReadyLine {
  readonly pid: number;
  readonly bootstrap: string;
  readonly roles: Readonly<Record<string, string>>;
  /** The port that serves its metrics. */
  readonly http?: string;
}

export interface NodeExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface NodeProcessOptions {
  /** The arguments after `barnabas`. They must make it print a line of JSON when it is ready. */
  readonly args: readonly string[];
  /** The file to which its standard error is appended. Default: this process's standard error. */
  readonly logFile?: string;
  /** Added to the environment of this process. */
  readonly environment?: Readonly<Record<string, string>>;
  /** A command that execs `node`, such as `prlimit`. */
  readonly launcher?: readonly string[];
  /** The program of another release. Default: this release. */
  readonly program?: string;
}

export class NodeProcess {
  /** Rejects if the process exits before it is ready. */
  readonly ready: Promise<ReadyLine>;
  readonly exited: Promise<NodeExit>;
  readonly #child: ChildProcess;
  #hasExited = false;

  constructor({ args, logFile, environment, launcher = [], program: own = program }: NodeProcessOptions) {
    // The log goes through a pipe, so that file size limits on the process do not affect it.
    const [file = process.execPath, ...rest] = [...launcher, process.execPath, own, ...args];
    const child = spawn(file, rest, {
      stdio: ['pipe', 'pipe', logFile === undefined ? 'inherit' : 'pipe'],
      env: { ...process.env, ...environment },
    });
    this.#child = child;
    child.stdin?.on('error', () => {});
    if (logFile !== undefined) child.stderr?.pipe(createWriteStream(logFile, { flags: 'a' }));
    this.exited = once(child, 'exit').then(([code, signal]: (number | string | null)[]) => {
      this.#hasExited = true;
      return { code: code as number | null, signal: signal as NodeJS.Signals | null };
    });
    this.ready = this.#firstLine();
    // A caller that does not await `ready` learns of the exit from `exited`.
    this.ready.catch(() => {});
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new Error('the process could not be started');
    return this.#child.pid;
  }

  get hasExited(): boolean {
    return this.#hasExited;
  }

  /** Sends SIGKILL, so the process cannot flush anything. */
  async kill(): Promise<void> {
    this.signal('SIGKILL');
    await this.exited;
  }

  /** Sends SIGTERM, and resolves with the exit status. */
  async stop(): Promise<number | null> {
    this.signal('SIGTERM');
    return (await this.exited).code;
  }

  /** Does nothing to a process that has ended. */
  signal(signal: NodeJS.Signals): void {
    if (!this.#hasExited) this.#child.kill(signal);
  }

  async #firstLine(): Promise<ReadyLine> {
    const { stdout } = this.#child;
    if (stdout === null) throw new Error('the process has no standard output');
    const lines = createInterface({ input: stdout });
    const line = await new Promise<string | undefined>((resolve) => {
      lines.once('line', resolve);
      lines.once('close', () => resolve(undefined));
    });
    if (line !== undefined) return JSON.parse(line) as ReadyLine;
    const { code, signal } = await this.exited;
    throw new Error(`barnabas ended with ${signal ?? code} before it was ready`);
  }
}
