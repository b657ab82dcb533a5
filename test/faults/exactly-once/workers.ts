/**
 * The pipeline's worker processes. Each slot has its own transactional id, and its process is killed, paused and
 * restarted. A worker exits on an error, and the next process in its slot starts with a different gateway.
 */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream } from 'node:fs';
import path from 'node:path';
import { example } from '../../support/examples.js';
import type { Program } from '../../support/examples.js';

export const KNOWN_WORKERS = ['direct', 'python', 'go'] as const;
export type WorkerKind = (typeof KNOWN_WORKERS)[number];

export interface WorkersOptions {
  readonly programs: ReadonlyMap<WorkerKind, Program>;
  readonly slots: number;
  readonly bootstrap: readonly string[];
  readonly from: string;
  readonly to: string;
  readonly logs: string;
}

export interface Slot {
  /** Its transactional id. */
  readonly name: string;
  readonly kind: WorkerKind;
  readonly program: Program;
  process: ChildProcess | undefined;
  incarnations: number;
  /** The number of its processes that exited with an error. */
  failures: number;
}

const RESTART_AFTER_MS = 500;

/** Builds the requested workers. */
export async function buildWorkers(kinds: readonly WorkerKind[]): Promise<ReadonlyMap<WorkerKind, Program>> {
  const programs = new Map<WorkerKind, Program>();
  for (const kind of kinds) {
    if (kind === 'direct') {
      const worker = path.join(__dirname, 'worker.js');
      programs.set(kind, { command: process.execPath, args: [worker], environment: {} });
    } else {
      programs.set(kind, await example(kind, kind === 'python' ? 'exactly_once' : 'exactly-once'));
    }
  }
  return programs;
}

export class Workers {
  readonly slots: readonly Slot[];
  #isClosing = false;

  constructor(private readonly options: WorkersOptions) {
    const programs = [...options.programs];
    this.slots = Array.from({ length: options.slots }, (_, index) => {
      const [kind, program] = programs[index % programs.length] ?? [];
      if (kind === undefined || program === undefined) throw new Error('there is no program for workers');
      return { name: `${kind}-${index + 1}`, kind, program, process: undefined, incarnations: 0, failures: 0 };
    });
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));
    process.once('exit', () => {
      for (const slot of this.running) slot.process?.kill('SIGKILL');
    });
  }

  get running(): readonly Slot[] {
    return this.slots.filter((slot) => slot.process !== undefined);
  }

  startAll(): void {
    for (const slot of this.slots) this.start(slot);
  }

  /** Starts a process in the slot, unless one is running. */
  start(slot: Slot): void {
    if (this.#isClosing || slot.process !== undefined) return;
    const { bootstrap, from, to, logs } = this.options;
    const { command, args, environment } = slot.program;
    const first = slot.incarnations++ % bootstrap.length;
    // The TypeScript client finds another node by itself.
    const address = slot.kind === 'direct' ? bootstrap.join(',') : (bootstrap[first] ?? '');
    const child = spawn(command, [...args, address, slot.name, from, to], {
      env: { ...process.env, ...environment },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    child.stderr?.pipe(createWriteStream(path.join(logs, `${slot.name}.log`), { flags: 'a' }));
    slot.process = child;
    child.once('exit', (_, signal) => {
      slot.process = undefined;
      if (signal === 'SIGKILL') return;
      slot.failures++;
      setTimeout(() => this.start(slot), RESTART_AFTER_MS);
    });
  }

  /** kill -9. */
  async kill({ process }: Slot): Promise<void> {
    if (process === undefined) return;
    const exited = once(process, 'exit');
    process.kill('SIGKILL');
    await exited;
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    await Promise.all(this.running.map((slot) => this.kill(slot)));
  }
}
