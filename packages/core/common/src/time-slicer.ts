/**
 * Spreads long work over turns of the event loop. The work is a generator that yields wherever it may be suspended.
 *
 * Invariants:
 *   SLI1  work that does not yield runs synchronously, unless earlier work of its owner is unfinished
 *   SLI2  the jobs of one owner run in order, one at a time. Owners take turns.
 *   SLI3  a job that yields KEEP_TURN continues before any other suspended job. If jobs yield before a large allocation,
 *         and KEEP_TURN while they hold it, only one such allocation exists at a time.
 */

/** Yield this while holding much temporary memory (SLI3). */
export const KEEP_TURN = true;

export type Steps<Result = void> = Generator<typeof KEEP_TURN | undefined, Result, void>;

interface Job {
  readonly steps: Steps<unknown>;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

const SLICE_MS = 10;

/** There is one for each event loop, in its `Timers`. Virtual time has none, because work takes no time there. */
export class TimeSlicer {
  /** By owner, in the order of their turns. */
  readonly #jobs = new Map<object, Job[]>();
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

  /** Returns a promise only if the work was suspended. */
  run<Result>(steps: Steps<Result>, owner: object = steps): Result | Promise<Result> {
    if (this.#jobs.size === 0 || !this.#jobs.has(owner)) {
      do {
        const step = steps.next();
        if (step.done === true) return step.value;
      } while (this.#jobs.size === 0 && !this.isOver);
    }
    return new Promise<Result>((resolve, reject) => {
      const jobs = this.#jobs.get(owner) ?? [];
      jobs.push({ steps, resolve, reject });
      this.#jobs.set(owner, jobs);
      this.#schedule();
    });
  }

  #schedule(): void {
    if (this.#isScheduled || this.#jobs.size === 0) return;
    this.#isScheduled = true;
    this.inNextTurn(() => {
      const endMs = this.now() + SLICE_MS;
      do this.#step();
      while (this.#jobs.size > 0 && this.now() < endMs);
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
