/**
 * Spreads long work over turns of the event loop. The work is a generator that yields wherever it may be suspended.
 *
 * Invariants:
 *   SLI1  work that does not yield runs synchronously, unless earlier work of its owner is unfinished
 *   SLI2  the jobs of one owner run in order, one at a time. Owners take turns.
 *   SLI3  a job that yields KEEP_TURN continues before any other suspended job. If jobs yield before a large allocation,
 *         and KEEP_TURN while they hold it, only one such allocation exists at a time.
 *   SLI4  a job that waits for a promise (`waitFor`) delays only the later jobs of its owner
 */
import { assert } from './assert.js';

/** Yield this while holding much temporary memory (SLI3). */
export const KEEP_TURN = true;

export type Steps<Result = void> = Generator<typeof KEEP_TURN | Promise<void> | undefined, Result, void>;

interface Job {
  readonly steps: Steps<unknown>;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

const SLICE_MS = 10;

/** There is one for each event loop, in its `Timers`. */
export class TimeSlicer {
  /** By owner, in the order of their turns. */
  readonly #jobs = new Map<object, Job[]>();
  /** The owners whose first job waits for a promise. */
  readonly #waiting = new Map<object, Job[]>();
  #startedMs: number | undefined;
  #isScheduled = false;

  constructor(
    private readonly now: () => number,
    private readonly inNextTurn: (callback: () => void) => void,
  ) {}

  /** Whether this turn of the event loop has used up its time. The first check in a turn starts the clock. */
  get isOver(): boolean {
    const nowMs = this.now();
    if (this.#startedMs === undefined) {
      this.#startedMs = nowMs;
      this.inNextTurn(() => (this.#startedMs = undefined));
    }
    return nowMs - this.#startedMs >= SLICE_MS;
  }

  /** For asynchronous loops: resolves in the next turn if this one has used up its time. */
  pause(): Promise<void> | undefined {
    return this.isOver ? new Promise((resolve) => this.inNextTurn(resolve)) : undefined;
  }

  /** Separates two long steps that cannot be split. One callback is not enough, because it may precede any I/O. */
  nextTurn(): Promise<void> {
    return new Promise((resolve) => this.inNextTurn(() => this.inNextTurn(resolve)));
  }

  /** Returns a promise only if the work was suspended. */
  run<Result>(steps: Steps<Result>, owner: object = steps): Result | Promise<Result> {
    const earlier = this.#jobs.size + this.#waiting.size === 0 ? undefined : this.#jobsOf(owner);
    let awaited: Promise<void> | undefined;
    if (earlier === undefined) {
      do {
        const step = steps.next();
        if (step.done === true) return step.value;
        if (typeof step.value === 'object') awaited = step.value;
      } while (awaited === undefined && this.#jobs.size === 0 && !this.isOver);
    }
    return new Promise<Result>((resolve, reject) => {
      const jobs = this.#jobsOf(owner) ?? [];
      jobs.push({ steps, resolve, reject });
      if (awaited !== undefined) this.#wait(owner, jobs, awaited);
      else if (!this.#waiting.has(owner)) this.#jobs.set(owner, jobs);
      this.#schedule();
    });
  }

  #jobsOf(owner: object): Job[] | undefined {
    return this.#jobs.get(owner) ?? this.#waiting.get(owner);
  }

  #wait(owner: object, jobs: Job[], awaited: Promise<void>): void {
    this.#jobs.delete(owner);
    this.#waiting.set(owner, jobs);
    void awaited.then(() => {
      this.#waiting.delete(owner);
      this.#jobs.set(owner, jobs);
      this.#schedule();
    });
  }

  #schedule(): void {
    if (this.#isScheduled || this.#jobs.size === 0) return;
    this.#isScheduled = true;
    this.inNextTurn(() => {
      const endMs = this.now() + SLICE_MS;
      while (this.#jobs.size > 0) {
        this.#step();
        if (this.now() >= endMs) break;
      }
      this.#isScheduled = false;
      this.#schedule();
    });
  }

  #step(): void {
    const [owner, jobs] = this.#jobs.entries().next().value as [object, [Job, ...Job[]]];
    const [job] = jobs;
    try {
      const step = job.steps.next();
      if (step.done === true) jobs.shift()?.resolve(step.value);
      else if (step.value === KEEP_TURN) return;
      else if (step.value !== undefined) return this.#wait(owner, jobs, step.value);
    } catch (error) {
      jobs.shift()?.reject(error);
    }
    this.#jobs.delete(owner);
    if (jobs.length > 0) this.#jobs.set(owner, jobs);
  }
}

/** Runs the work in slices, after earlier work of the same owner. Returns a promise only if it was suspended. */
export function runSliced<Result>(
  { slicer }: { readonly slicer?: TimeSlicer },
  steps: Steps<Result>,
  owner?: object,
): Result | Promise<Result> {
  return slicer === undefined ? runToEnd(steps) : slicer.run(steps, owner);
}

export function runToEnd<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Like `await`. Only work that a slicer runs may use it. */
export function* waitFor<Result>(promise: Promise<Result>): Generator<Promise<void>, Result, void> {
  const outcomes: PromiseSettledResult<Result>[] = [];
  yield Promise.allSettled([promise]).then((settled) => void outcomes.push(...settled));
  const [outcome] = outcomes;
  assert(outcome !== undefined, 'SLI4: only a slicer can wait for a promise');
  if (outcome.status === 'rejected') throw outcome.reason;
  return outcome.value;
}

/** Like `Array.map`, with a step for every `perStep` items. */
export function* mapInSteps<Item, Result>(
  items: readonly Item[],
  perStep: number,
  map: (item: Item, index: number) => Result,
): Steps<Result[]> {
  const results: Result[] = [];
  for (const item of items) {
    if (results.length > 0 && results.length % perStep === 0) yield KEEP_TURN;
    results.push(map(item, results.length));
  }
  return results;
}
