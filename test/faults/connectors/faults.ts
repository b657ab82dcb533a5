/** Faults injected into workers, tasks, targets and the node itself while data flows. Faults do not overlap. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '@barnabas/common';
import type { Server } from '../../support/server.js';
import { freeze } from './processes.js';
import type { S3Server, WorkerProcess } from './processes.js';

/** A server of a scenario, which can crash. */
export interface CrashableServer {
  /** Crashes the server immediately, without a clean shutdown. */
  crash(): Promise<void>;
  up(): Promise<void>;
}

export interface FaultTargets {
  readonly random: Random;
  readonly server: Server;
  /** A killed worker is replaced at the same index. */
  readonly workers: WorkerProcess[];
  readonly startWorker: () => Promise<WorkerProcess>;
  readonly restartTask: () => Promise<void>;
  readonly crashing: readonly CrashableServer[];
  readonly store: S3Server | undefined;
}

export const FAULTS = ['kill', 'restart', 'crash', 'freeze', 'sleep', 'stall'] as const;
type Fault = (typeof FAULTS)[number];

export class Faults {
  readonly #all: readonly Fault[];
  #next: Fault[] = [];

  constructor(
    names: readonly string[],
    private readonly targets: FaultTargets,
  ) {
    const { crashing, store } = targets;
    const exists = (name: Fault): boolean =>
      (name !== 'crash' || crashing.length > 0) && (name !== 'freeze' || store !== undefined);
    this.#all = FAULTS.filter((name) => names.includes(name) && exists(name));
    if (this.#all.length === 0) throw new Error(`--faults takes ${FAULTS.join(', ')}`);
  }

  /** Each kind once in random order, then repeated. */
  next(): Fault {
    if (this.#next.length === 0) this.#next = [...this.#all];
    const [fault] = this.#next.splice(this.targets.random.below(this.#next.length), 1);
    return fault as Fault;
  }

  async inject(fault: Fault): Promise<void> {
    const { random, server, workers, startWorker, restartTask, crashing, store } = this.targets;
    const workerIndex = random.below(workers.length);
    switch (fault) {
      case 'kill':
        await workers[workerIndex]?.end('SIGKILL');
        workers[workerIndex] = await startWorker();
        return;
      case 'restart':
        return restartTask();
      case 'crash': {
        const target = crashing[random.below(crashing.length)];
        await target?.crash();
        await sleep(random.below(2_000));
        await target?.up();
        return;
      }
      case 'freeze':
        return store?.freeze(500 + random.below(2_000));
      // Its transactions time out and other workers take over its tasks, while it still believes that it owns them.
      case 'sleep':
        return workers[workerIndex]?.freeze(12_000 + random.below(6_000));
      // Transactions time out while no task can write.
      case 'stall':
        return freeze(server.pid, 3_000 + random.below(5_000));
    }
  }
}
