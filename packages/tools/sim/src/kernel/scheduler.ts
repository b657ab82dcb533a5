/**
 * Runs events one at a time in virtual time. The seed determines the order of simultaneous events. Between events, all
 * promises of the components under test run as far as they can. Real components use a Scope for their timers, which
 * ends with the process that it represents.
 *
 * Invariants:
 *   SCH1  code under test runs only inside an event, so a run depends only on its seed
 *   SCH2  after a scope ends, none of its callbacks run and none of its promises settle
 */
import { VirtualTime, present } from '@barnabas/common';
import type { Clock, Timer, Timers } from '@barnabas/common';
import type { Rng } from './rng.js';
import type { Trace } from './trace.js';

interface Task {
  readonly label: string;
  readonly run: () => void;
  cancelled: boolean;
}

/** Timers of this length or more measure the time that `skip` leaves out, such as an hourly check for expired data. */
const LONG_TIMER_MS = 120_000;

export class Scheduler {
  readonly #time = new VirtualTime();
  readonly #due: Task[] = [];
  /** Each brings one pending long timer forward by the given time. */
  readonly #longTimers = new Set<(ms: number) => void>();
  #events = 0;
  #skippedMs = 0;

  constructor(
    private readonly rng: Rng,
    private readonly trace: Trace,
  ) {}

  get events(): number {
    return this.#events;
  }

  /** The total of all `skip` calls. Clocks include it. */
  get skippedMs(): number {
    return this.#skippedMs;
  }

  /** Milliseconds since the run began, without the skipped time. */
  get elapsedMs(): number {
    return this.#time.monotonic();
  }

  /**
   * A clock whose wall time is `skewMs()` ahead of true time. Its monotonic time, used for timeouts, never goes
   * backward.
   */
  clock(skewMs: () => number = () => 0): Clock {
    return {
      now: () => Math.floor(this.#time.now() + this.#skippedMs + skewMs()),
      monotonic: () => this.#time.monotonic() + this.#skippedMs,
    };
  }

  /** Advances all clocks and long timers at once. Short timers keep their remaining delays, and so their order. */
  skip(ms: number): void {
    this.#skippedMs += ms;
    for (const bringForward of this.#longTimers) bringForward(ms);
  }

  after(delayMs: number, label: string, run: () => void): Timer {
    const task: Task = { label, run, cancelled: false };
    const timer =
      delayMs < LONG_TIMER_MS ? this.#time.after(delayMs, () => this.#due.push(task)) : this.#longTimer(delayMs, task);
    return {
      cancel: () => {
        task.cancelled = true;
        timer.cancel();
      },
    };
  }

  /** Runs one event; false when there is none left. */
  async next(): Promise<boolean> {
    const task = this.#take();
    if (task === undefined) return false;
    this.#events += 1;
    this.trace.note(`${this.#time.monotonic()} ${task.label}`);
    task.run();
    await microtasksDone();
    return true;
  }

  #longTimer(delayMs: number, task: Task): Timer {
    let dueMs = this.elapsedMs + delayMs;
    const onDue = (): void => {
      this.#longTimers.delete(bringForward);
      this.#due.push(task);
    };
    let timer = this.#time.after(delayMs, onDue);
    const bringForward = (ms: number): void => {
      timer.cancel();
      dueMs -= ms;
      timer = this.#time.after(dueMs - this.elapsedMs, onDue);
    };
    this.#longTimers.add(bringForward);
    return {
      cancel: () => {
        this.#longTimers.delete(bringForward);
        timer.cancel();
      },
    };
  }

  #take(): Task | undefined {
    while (true) {
      while (this.#due.length > 0) {
        const index = this.rng.below(this.#due.length);
        const task = present(this.#due[index], 'a task that is due');
        this.#due.splice(index, 1);
        if (!task.cancelled) return task;
      }
      const deadline = this.#time.nextDeadline();
      if (deadline === undefined) return undefined;
      this.#time.advance(deadline - this.#time.monotonic());
    }
  }
}

/** setImmediate runs once no microtasks are left. Nothing else is queued in a simulation's event loop. */
function microtasksDone(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** The timers of one process, which are cancelled when it dies. */
export class Scope implements Timers {
  readonly #pending = new Set<Timer>();
  #isFinished = false;
  #suspendedUntilMs = 0;

  constructor(
    private readonly scheduler: Scheduler,
    readonly name: string,
  ) {}

  get isOver(): boolean {
    return this.#isFinished;
  }

  after(delayMs: number, callback: () => void, what = 'timer'): Timer {
    if (this.#isFinished) return { cancel() {} };
    let isCancelled = false;
    const timer = this.scheduler.after(delayMs, `${this.name} ${what}`, () => {
      this.#pending.delete(timer);
      this.whenRunning(() => {
        if (!isCancelled) callback();
      });
    });
    this.#pending.add(timer);
    return {
      cancel: () => {
        isCancelled = true;
        this.#pending.delete(timer);
        timer.cancel();
      },
    };
  }

  /** Runs now, or when the suspended process resumes. Never runs if the process dies first. */
  whenRunning(run: () => void): void {
    if (this.#isFinished) return;
    const ms = this.#suspendedUntilMs - this.scheduler.elapsedMs;
    if (ms <= 0) run();
    else this.after(ms, run, 'resumes');
  }

  /** Suspends the process, as SIGSTOP does. Everything that becomes due meanwhile runs together when it resumes. */
  suspend(ms: number): void {
    this.#suspendedUntilMs = Math.max(this.#suspendedUntilMs, this.scheduler.elapsedMs + ms);
  }

  /** Never settles once the scope has ended. */
  delay(delayMs: number, what: string): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, resolve, what));
  }

  end(): void {
    this.#isFinished = true;
    for (const timer of this.#pending) timer.cancel();
    this.#pending.clear();
  }
}
