/**
 * One application instance in the streams suite: a slot whose process is killed and restarted, and its on-disk state.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { repository } from '../../support/node-process.js';
import type { Report } from './application.js';

export interface InstanceOptions {
  readonly name: string;
  readonly bootstrap: readonly string[];
  readonly directory: string;
  readonly guarantee: string;
  readonly threads: number;
  readonly standbys: number;
  /** Called when the process exits unexpectedly. */
  readonly onUnexpectedExit: (how: string) => void;
}

export class Instance {
  /** The client id of its process, or empty while none is running. */
  state = '';
  /** Offsets of changelogs that this process had to read, by task. */
  readonly restored = new Map<string, number>();
  #child: ChildProcess | undefined;
  #isExpectedToEnd = false;

  constructor(private readonly options: InstanceOptions) {}

  get name(): string {
    return this.options.name;
  }

  /** `isStatic` sets an instance id, so that the group waits for a restart. */
  start(isStatic: boolean): void {
    const { name, bootstrap, directory, guarantee, threads, standbys } = this.options;
    const log = fs.openSync(path.join(directory, `${name}.log`), 'a');
    const child = spawn(
      process.execPath,
      [
        path.join(repository, 'test/dist/faults/streams/program.js'),
        ...[bootstrap.join(','), this.#stateDir, guarantee, String(threads), String(standbys)],
        ...(isStatic ? [name] : []),
      ],
      { stdio: ['pipe', 'pipe', log] },
    );
    fs.closeSync(log);
    this.#child = child;
    this.#isExpectedToEnd = false;
    this.restored.clear();
    child.stdin?.on('error', () => undefined);
    if (child.stdout !== null) createInterface({ input: child.stdout }).on('line', (line) => this.#handleLine(line));
    child.once('exit', (code, signal) => {
      this.state = '';
      if (!this.#isExpectedToEnd) this.options.onUnexpectedExit(`${name} has ended with ${signal ?? `code ${code}`}`);
    });
  }

  get isRunning(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    const child = this.#child;
    if (child === undefined || !this.isRunning) return;
    this.#isExpectedToEnd = true;
    const exited = once(child, 'exit');
    child.kill(signal);
    await exited;
  }

  pause(): void {
    this.#child?.kill('SIGSTOP');
  }

  resume(): void {
    this.#child?.kill('SIGCONT');
  }

  /** Deletes the local state, as if the machine had been lost. */
  loseDisk(): void {
    fs.rmSync(this.#stateDir, { recursive: true, force: true });
  }

  get #stateDir(): string {
    return path.join(this.options.directory, this.options.name);
  }

  #handleLine(line: string): void {
    const { state, restored, taskId = '' } = JSON.parse(line) as Report;
    if (state !== undefined) this.state = state;
    if (restored !== undefined) this.restored.set(taskId, (this.restored.get(taskId) ?? 0) + restored);
  }
}
