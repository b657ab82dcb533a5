/**
 * Keeps the matches of regular expressions from holding the event loop. They occur deep inside synchronous code, so work
 * that needs a long match is abandoned, and repeated once the worker thread has the result. Work with many short matches
 * is repeated in the next turn.
 *
 * Invariant: work keeps the outcomes of its matches, so each runs once and every attempt gets further. The work must
 * therefore match the same texts in each attempt.
 */
import {
  BUDGET_REASON,
  CPU_LIMIT_REASON,
  hasCpuLimit,
  MatchBudget,
  SHORT_MATCH_MS,
  withinCpuLimit,
} from './match-limits.js';
import { TaskThread } from './node/task-thread.js';
import { isSameList } from './values.js';

/** Work that has kept this much text finishes on the event loop, within one CPU limit. */
const MAX_KEPT_CHARACTERS = 64 * 1024 * 1024;
const BYTES_PER_CHARACTER = 8;

/** Thrown by a match that was asked to be short, and is not. */
export class MatchTooLong extends Error {}

/** Thrown through work that will be repeated. */
export class MatchPostponed extends Error {}

/** The text, followed by the pattern and any options. */
type MatchInput = readonly [string, ...string[]];

/** A pure function that the module `file` exports as `name`. It returns expected errors as values. */
export interface MatchTask<Input extends MatchInput, Outcome> {
  readonly file: () => string;
  readonly name: string;
  readonly run: (input: Input, isShort?: boolean) => Outcome;
  /** The outcome of a match that exceeds the CPU limit. */
  readonly tooExpensive: (reason: string) => Outcome;
}

function runOnEventLoop<Input extends MatchInput, Outcome>(
  task: MatchTask<Input, Outcome>,
  input: Input,
  limitMs?: number,
): Outcome {
  const outcome = withinCpuLimit(() => task.run(input), limitMs);
  return outcome === undefined ? task.tooExpensive(CPU_LIMIT_REASON) : outcome.result;
}

/** Most matches are short, and take less time than starting the watchdog of the CPU limit. */
function runAtOnce<Input extends MatchInput, Outcome>(
  task: MatchTask<Input, Outcome>,
  input: Input,
  budget: MatchBudget,
): Outcome {
  if (!hasCpuLimit()) return task.run(input);
  if (budget.isSpent) return task.tooExpensive(BUDGET_REASON);
  const startedMs = performance.now();
  try {
    return task.run(input, true);
  } catch (error) {
    if (!(error instanceof MatchTooLong)) throw error;
    budget.startMeasuring();
    return runOnEventLoop(task, input, budget.limitMs);
  } finally {
    budget.charge(performance.now() - startedMs);
  }
}

let lastTurn: Promise<void> = Promise.resolve();

/** Resolves in a later turn of the event loop than all earlier calls. */
const ownTurn = (): Promise<void> =>
  (lastTurn = lastTurn.then(() => new Promise<void>((resolve) => setImmediate(resolve))));

interface KeptMatch {
  readonly name: string;
  readonly input: MatchInput;
  readonly outcome: unknown;
}

/** The time that the matches of all work have taken in this turn of the event loop. */
let turnMs: number | undefined;

function chargeTurn(ms: number): void {
  if (turnMs === undefined) setImmediate(() => (turnMs = undefined));
  turnMs = (turnMs ?? 0) + ms;
}

class MatchLog {
  /** What the current attempt has been postponed for. */
  ready: Promise<unknown> | undefined;
  readonly #kept: KeptMatch[] = [];
  #characters = 0;
  /** Attempts make their matches in the same order, but may skip those whose results they have cached. */
  #next = 0;
  #startedMs = performance.now();
  #matchingMs = 0;
  #isFirstMatch = true;
  #budget: MatchBudget | undefined;

  constructor(private readonly signal: AbortSignal | undefined) {}

  rewind(): void {
    [this.ready, this.#next, this.#startedMs, this.#matchingMs] = [undefined, 0, performance.now(), 0];
  }

  match<Input extends MatchInput, Outcome>(task: MatchTask<Input, Outcome>, input: Input): Outcome {
    if (this.ready !== undefined) this.#postpone(this.ready);
    for (let index = this.#next; index < this.#kept.length; index++) {
      const kept = this.#kept[index] as KeptMatch;
      if (kept.name !== task.name || !isSameList(input, kept.input)) continue;
      this.#next = index + 1;
      return kept.outcome as Outcome;
    }
    if (this.#characters > MAX_KEPT_CHARACTERS) return runAtOnce(task, input, (this.#budget ??= new MatchBudget()));
    const startedMs = performance.now();
    const isTurnOver = this.#isFirstMatch && (turnMs ?? 0) > SHORT_MATCH_MS;
    this.#isFirstMatch = false;
    // Repeating the work pays only if most of its time went into new matches.
    if (isTurnOver || this.#matchingMs > Math.max(SHORT_MATCH_MS, (startedMs - this.#startedMs) / 2))
      this.#postpone(new Promise((resolve) => setImmediate(resolve)));
    try {
      return this.#keep(task, input, task.run(input, true));
    } catch (error) {
      if (!(error instanceof MatchTooLong)) throw error;
      return this.#postpone(this.#runInWorker(task, input));
    } finally {
      const elapsedMs = performance.now() - startedMs;
      this.#matchingMs += elapsedMs;
      chargeTurn(elapsedMs);
    }
  }

  async #runInWorker<Input extends MatchInput>(task: MatchTask<Input, unknown>, input: Input): Promise<void> {
    const file = task.file();
    const thread = threads.get(file) ?? new TaskThread<Tasks>(file);
    threads.set(file, thread);
    const beforeStart = (): void => this.signal?.throwIfAborted();
    const options = { bytes: BYTES_PER_CHARACTER * input[0].length, beforeStart };
    const outcome = await thread.run(task.name, input, options).catch(async () => {
      // A thread without memory rejects at once, so the matches would add up in this turn.
      await ownTurn();
      beforeStart();
      // The thread has failed or has no memory. After an error, a streaming query would skip the record.
      return runOnEventLoop(task, input);
    });
    this.#keep(task, input, outcome);
  }

  #keep<Outcome>({ name }: { readonly name: string }, input: MatchInput, outcome: Outcome): Outcome {
    const before = this.#kept[this.#next - 1]?.input;
    for (const [at, part] of [...input, outcome].entries())
      this.#characters += 32 + (typeof part === 'string' && part !== before?.[at] ? part.length : 0);
    this.#kept.splice(this.#next++, 0, { name, input, outcome });
    return outcome;
  }

  #postpone(ready: Promise<unknown>): never {
    this.ready = ready;
    throw new MatchPostponed('The work is waiting for a match');
  }
}

type Tasks = Record<string, (input: MatchInput) => unknown>;
/** Shared by all callers, so that their matches together take one turn among the thread's other tasks. */
const threads = new Map<string, TaskThread<Tasks>>();

/** The running attempt. Its log is created by its first match. */
const current: { isRunning: boolean; signal: AbortSignal | undefined; log: MatchLog | undefined } = {
  isRunning: false,
  signal: undefined,
  log: undefined,
};

/** The running call of a `sharingCpuLimit` function. Its budget is created by its first match. */
const shared: { isRunning: boolean; budget: MatchBudget | undefined } = { isRunning: false, budget: undefined };

/** Wraps work that cannot be postponed, so that all matches of one call share the CPU limit. */
export function sharingCpuLimit<Input, Result>(work: (input: Input) => Result): (input: Input) => Result {
  return (input) => {
    if (shared.isRunning) return work(input);
    shared.isRunning = true;
    try {
      return work(input);
    } finally {
      shared.isRunning = false;
      shared.budget = undefined;
    }
  };
}

/** Outside `withMatches`, the match runs at once, within the CPU limit if there is one. */
export function runMatchTask<Input extends MatchInput, Outcome>(
  task: MatchTask<Input, Outcome>,
  input: Input,
): Outcome {
  if (current.isRunning) return (current.log ??= new MatchLog(current.signal)).match(task, input);
  return runAtOnce(task, input, shared.isRunning ? (shared.budget ??= new MatchBudget()) : new MatchBudget());
}

/**
 * Runs synchronous work that has no effect before its last match. Returns a promise only if it was postponed. A nested
 * call never does, because the outermost work is repeated.
 */
export function withMatches<Result>(work: () => Result, signal?: AbortSignal): Result | Promise<Result> {
  return current.isRunning ? work() : attempt(work, signal, undefined);
}

function attempt<Result>(
  work: () => Result,
  signal: AbortSignal | undefined,
  earlier: MatchLog | undefined,
): Result | Promise<Result> {
  current.isRunning = true;
  current.signal = signal;
  current.log = earlier;
  try {
    const result = work();
    // The work may have caught the exception that postponed it.
    return current.log?.ready === undefined ? result : repeat(work, signal, current.log);
  } catch (error) {
    if (current.log?.ready === undefined) throw error;
    return repeat(work, signal, current.log);
  } finally {
    current.isRunning = false;
    current.signal = undefined;
    current.log = undefined;
  }
}

async function repeat<Result>(work: () => Result, signal: AbortSignal | undefined, log: MatchLog): Promise<Result> {
  await log.ready;
  signal?.throwIfAborted();
  log.rewind();
  return attempt(work, signal, log);
}
