/** A child process that runs the compiled simulator (runner.ts), one seed at a time. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import type { RunOptions, RunReport } from './kernel/report.js';

const RUNNER = path.join(__dirname, '../dist/runner.js');

export interface RunRequest {
  readonly scenario: string;
  readonly options: RunOptions;
}

export class RunnerProcess {
  readonly #child = fork(RUNNER);

  run(request: RunRequest): Promise<RunReport> {
    const child = this.#child;
    return new Promise((resolve, reject) => {
      const onExit = (): void => reject(new Error(`The simulator exited while it ran ${JSON.stringify(request)}.`));
      child.once('exit', onExit);
      child.once('message', (report) => {
        child.off('exit', onExit);
        resolve(report as RunReport);
      });
      child.send(request, (error) => error && reject(error));
    });
  }

  /** Ends the process, and abandons a run that is in progress. */
  async close(): Promise<void> {
    if (this.#child.kill()) await once(this.#child, 'exit');
  }
}
