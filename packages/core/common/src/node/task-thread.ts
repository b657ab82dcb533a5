/**
 * Calls the functions of one module in a worker thread, for long work that cannot be split into steps. Arguments and
 * results are copied. Tasks run one at a time, in order. The thread starts with the first task, and ends when it is idle.
 */
import { Worker } from 'node:worker_threads';

const IDLE_MS = 30_000;
/** A task that exhausts this heap fails without ending the process. The stack is as deep as the main thread's. */
const RESOURCE_LIMITS = { maxOldGenerationSizeMb: 512, stackSizeMb: 1.2 };
/** An exception ends the thread, and so reaches the caller as the thread's error. */
const MAIN = `
  const { parentPort, workerData } = require('node:worker_threads');
  const tasks = require(workerData);
  parentPort.on('message', ({ name, input }) => parentPort.postMessage(tasks[name](input)));`;

interface Task {
  readonly name: PropertyKey;
  readonly input: unknown;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

export class TaskThread<Tasks extends Record<keyof Tasks, (input: never) => unknown>> {
  /** The first one is running. */
  readonly #tasks: Task[] = [];
  #worker: Worker | undefined;
  #idle: NodeJS.Timeout | undefined;

  /** `file` is the absolute path of the compiled module. */
  constructor(private readonly file: string) {}

  /** Rejects if the task throws or the thread fails. Return expected errors as values, because a new thread is costly. */
  run<Name extends keyof Tasks>(name: Name, input: Parameters<Tasks[Name]>[0]): Promise<ReturnType<Tasks[Name]>> {
    return new Promise((resolve, reject) => {
      if (this.#tasks.push({ name, input, resolve, reject }) === 1) this.#next();
    });
  }

  /** Ends the thread unless it has tasks. A later task starts a new one. */
  async release(): Promise<void> {
    if (this.#tasks.length > 0) return;
    clearTimeout(this.#idle);
    const worker = this.#worker;
    this.#worker = undefined;
    await worker?.terminate();
  }

  #next(): void {
    clearTimeout(this.#idle);
    for (let task = this.#tasks[0]; task !== undefined; task = this.#tasks[0]) {
      try {
        this.#worker ??= this.#start();
        this.#worker.ref();
        this.#worker.postMessage({ name: task.name, input: task.input });
        return;
      } catch (error) {
        this.#tasks.shift()?.reject(error);
      }
    }
    this.#worker?.unref();
    this.#idle = setTimeout(() => void this.release(), IDLE_MS).unref();
  }

  #start(): Worker {
    const worker = new Worker(MAIN, { eval: true, workerData: this.file, resourceLimits: RESOURCE_LIMITS });
    const fail = (error: Error): void => {
      if (this.#worker !== worker) return;
      this.#worker = undefined;
      this.#tasks.shift()?.reject(error);
      this.#next();
    };
    return worker
      .on('message', (result: unknown) => {
        this.#tasks.shift()?.resolve(result);
        this.#next();
      })
      .on('error', fail)
      .on('exit', (status) => fail(new Error(`A worker thread exited with status ${status}`)));
  }
}
