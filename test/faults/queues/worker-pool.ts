/**
 * The workers of a run: processes in several languages that are killed and paused, and are restarted when they exit.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import type { Program } from '../../support/examples.js';
import type { Worked } from './checker.js';

export interface WorkerPoolOptions {
  readonly programs: ReadonlyMap<string, Program>;
  readonly size: number;
  /** Each worker has one of these. */
  readonly bootstrap: readonly string[];
  readonly queue: string;
  readonly logs: string;
  readonly onWorked: (worked: Worked) => void;
  readonly onProblem: (text: string) => void;
}

const RESTART_AFTER_MS = 300;

export class Worker {
  process: ChildProcess | undefined;
  incarnations = 0;
  /** True while the worker is paused, and from its death until its replacement starts. */
  isBlocked = false;

  constructor(
    readonly name: string,
    readonly program: Program,
    readonly address: string,
  ) {}

  signal(signal: NodeJS.Signals): void {
    this.process?.kill(signal);
  }
}

export class WorkerPool {
  readonly workers: readonly Worker[];
  #isClosing = false;
  #turnMs: number | undefined;

  constructor(private readonly options: WorkerPoolOptions) {
    const { programs, size, bootstrap } = options;
    const all = [...programs];
    this.workers = Array.from({ length: size }, (_, index) => {
      const [language, program] = all[index % all.length] as (typeof all)[number];
      const address = bootstrap[index % bootstrap.length] ?? '';
      return new Worker(`${language}-${Math.floor(index / all.length) + 1}`, program, address);
    });
  }

  start(): void {
    for (const worker of this.workers) this.#start(worker);
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    await Promise.all(
      this.workers.map(async ({ process: child }) => {
        if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
        const exited = once(child, 'exit');
        child.kill('SIGKILL');
        await exited;
      }),
    );
  }

  /** Lines that are read in one turn of the event loop get one time, because their order is unknown, however long it takes. */
  #timeOfTurn(): number {
    if (this.#turnMs === undefined) setImmediate(() => (this.#turnMs = undefined));
    return (this.#turnMs ??= performance.now());
  }

  #start(worker: Worker): void {
    if (this.#isClosing) return;
    const { queue, logs, onWorked, onProblem } = this.options;
    const { command, args, environment } = worker.program;
    worker.incarnations += 1;
    const child = spawn(command, [...args, worker.address, queue], {
      env: { ...process.env, ...environment },
      // Workers on the TypeScript client end with this process.
      stdio: ['pipe', 'pipe', 'pipe'],
    });
    worker.process = child;
    child.stdin.on('error', () => undefined);
    child.stderr.pipe(createWriteStream(path.join(logs, `${worker.name}.log`), { flags: 'a' }));
    createInterface({ input: child.stdout }).on('line', (line) => {
      const number = Number(/^\d+ \d+ (\d+)$/.exec(line)?.[1] ?? NaN);
      if (Number.isNaN(number)) onProblem(`${worker.name} has printed: ${line}`);
      else onWorked({ worker: worker.name, atMs: this.#timeOfTurn(), number });
    });
    child.once('error', (error) => onProblem(`${worker.name} cannot start: ${error.message}`));
    // Restarts workers that were killed, and the Java example, which exits on an error.
    child.once('exit', () => {
      worker.isBlocked = true;
      setTimeout(() => {
        worker.isBlocked = false;
        this.#start(worker);
      }, RESTART_AFTER_MS);
    });
  }
}
