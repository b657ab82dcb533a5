// @ts-check
// Runs steps in their lanes, prints each step's log in one piece, and ends with a summary. A failed step does not stop
// the others.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';

/** @import { StoredResults } from './stored-results.mjs' */

const cores = os.availableParallelism();

/**
 * A lane decides what shares the processors with a step. It starts once the lanes in `after` have ended, and runs its
 * steps in order, `workers` at a time. `limitMinutes` only ends a step that hangs.
 */
export const LANES = {
  /** Jest starts a worker for each core. */
  jest: { workers: 1, niceness: 0, limitMinutes: 45, after: [] },
  /** Suites whose clusters have short timeouts. They spend most of their time waiting for faults and recoveries. */
  timed: { workers: cores, niceness: 0, limitMinutes: 30, after: ['jest'] },
  /** Other suites that start real processes. */
  untimed: { workers: cores, niceness: 5, limitMinutes: 45, after: ['jest'] },
  /** Computation without deadlines, which uses the processor time that the other lanes leave. */
  background: { workers: cores, niceness: 19, limitMinutes: 85, after: [] },
  /** Long suites, which run only on request. */
  extended: { workers: 1, niceness: 0, limitMinutes: 120, after: ['jest', 'timed', 'untimed', 'background'] },
};

/**
 * @typedef {object} Step
 * @property {string} name
 * @property {keyof typeof LANES} lane
 * @property {boolean} [isExtended] It runs only on request, whichever lane's workers run it.
 * @property {boolean} [isFirst] All steps with this mark end before any other starts.
 * @property {string} command For bash. `$SEED` stands for the run's fresh seed.
 * @property {(file: string) => boolean} reads Whether a file is an input.
 * @property {readonly string[]} [tools] The programs of tools.cjs that the set-up installs for it.
 * @property {readonly string[]} [features] The files and folders whose changes make `--quick` run it.
 * @property {string} [program] The main source file of its suite.
 *
 * @typedef {{ hasPassed: boolean, line: string }} Result
 */

const TIMED_OUT = 124;
/** A command can name hundreds of test files. `--list` prints it in full. */
const MAX_COMMAND_LENGTH = 200;

/** @type {(output: string) => number} Adds up the output of bash's `times`. */
const cpuSecondsOf = (output) =>
  [...output.matchAll(/(\d+)m(\d+)/g)].reduce(
    (sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds),
    0,
  );

/** @type {(outcome: string, step: Step, details: string) => string} */
const summaryLine = (outcome, { name, lane }, details) =>
  `${outcome.padEnd(7)}${name.padEnd(22)}${lane.padEnd(12)}${details}`;

export class Scheduler {
  #options;
  #logs = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-ci.'));
  /** @type {Map<Step, Result>} */
  #results = new Map();
  /** @type {Set<import('node:child_process').ChildProcess>} */
  #running = new Set();
  #isInterrupted = false;

  /** @param {{ root: string, seed: number, stored: StoredResults, rerun: (failed: string[]) => string }} options */
  constructor(options) {
    this.#options = options;
  }

  /**
   * @param {Step | undefined} setup Runs first and alone. If it fails, nothing else runs. Absent if there is no work.
   * @param {readonly Step[]} steps
   * @param {ReadonlyMap<Step, string>} passedOn The steps that need not run, each with the commit that it passed on.
   * @returns {Promise<number>} The exit status.
   */
  async run(setup, steps, passedOn) {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => this.#interrupt());
    for (const [step, commit] of passedOn) {
      this.#results.set(step, { hasPassed: true, line: summaryLine('ok', step, `passed on ${commit}`) });
    }
    const pending = steps.filter((step) => !passedOn.has(step));
    if (setup === undefined) return this.#summarize(steps);
    if (!(await this.#runStep(setup))) return this.#summarize([setup]);
    await this.#runLanes(pending.filter(({ isFirst }) => isFirst));
    await this.#runLanes(pending.filter(({ isFirst }) => !isFirst));
    return this.#summarize([setup, ...steps]);
  }

  /** @type {(pending: readonly Step[]) => Promise<void>} */
  async #runLanes(pending) {
    /** @type {Map<string, Promise<unknown>>} */
    const lanes = new Map();
    for (const [lane, { workers, after }] of Object.entries(LANES)) {
      const queue = pending.filter((step) => step.lane === lane);
      const work = async () => {
        await Promise.all(after.flatMap((earlier) => lanes.get(earlier) ?? []));
        for (let step = queue.shift(); step && !this.#isInterrupted; step = queue.shift()) await this.#runStep(step);
      };
      lanes.set(lane, Promise.all(Array.from({ length: workers }, work)));
    }
    await Promise.all(lanes.values());
  }

  #interrupt() {
    this.#isInterrupted = true;
    for (const child of this.#running) child.kill();
  }

  /** @type {(step: Step) => Promise<boolean>} */
  async #runStep(step) {
    const { root, seed, stored } = this.#options;
    const { niceness, limitMinutes } = LANES[step.lane];
    const command = step.command.replaceAll('$SEED', String(seed));
    const startedAt = process.uptime();
    console.log(`=== ${step.name}: started at ${Math.round(startedAt)} s`);
    const record = stored.begin(step);
    const logFile = path.join(this.#logs, `${step.name}.log`);
    const log = fs.openSync(logFile, 'a');
    // timeout starts a process group, which it ends as a whole. Descriptor 3 reports the processor time.
    const script = `(${command}) 3>&-; status=$?; times >&3; exit $status`;
    const args = ['-k', '30', `${limitMinutes}m`, 'nice', '-n', String(niceness), 'bash', '-c', script];
    const child = spawn('timeout', args, { cwd: root, stdio: ['ignore', log, log, 'pipe'] });
    fs.closeSync(log);
    this.#running.add(child);
    const times = text(/** @type {import('node:stream').Readable} */ (child.stdio[3]));
    const [code, signal] = await once(child, 'exit').catch((/** @type {Error} */ error) => {
      throw new Error(`Cannot run "timeout" (${error.message}). Install GNU coreutils.`);
    });
    this.#running.delete(child);
    // A suite may exit with status 0 when it is told to stop.
    if (this.#isInterrupted) return false;

    const hasPassed = code === 0;
    record(hasPassed);
    const [outcome, seconds] = [hasPassed ? 'ok' : 'FAILED', Math.round(process.uptime() - startedAt)];
    const cpu = cpuSecondsOf(await times);
    const seedNote = command === step.command ? '' : `, seed ${seed}`;
    const details = `${String(seconds).padStart(5)} s${String(cpu).padStart(5)} s CPU${seedNote}`;
    this.#results.set(step, { hasPassed, line: summaryLine(outcome, step, details) });
    if (code === TIMED_OUT) fs.appendFileSync(logFile, `Stopped after ${limitMinutes} minutes.\n`);
    console.log(
      `=== ${step.name}: ${command.length > MAX_COMMAND_LENGTH ? `${command.slice(0, MAX_COMMAND_LENGTH)}…` : command}`,
    );
    process.stdout.write(fs.readFileSync(logFile));
    console.log(`=== ${step.name}: ${outcome} after ${seconds} s, with status ${code ?? signal}`);
    return hasPassed;
  }

  /** @type {(steps: readonly Step[]) => number} */
  #summarize(steps) {
    console.log(`=== summary after ${Math.round(process.uptime())} s`);
    for (const step of steps) console.log(this.#results.get(step)?.line ?? summaryLine('-', step, 'interrupted'));
    if (this.#isInterrupted) {
      console.log(`Interrupted. Logs are in ${this.#logs}. To continue, repeat the command with --resume.`);
      return 130;
    }
    const failed = steps.filter((step) => !this.#results.get(step)?.hasPassed).map(({ name }) => name);
    console.log(`steps: ${steps.length - failed.length} passed, ${failed.length} failed`);
    if (failed.length > 0) {
      console.log(`Logs are in ${this.#logs}. To repeat the failed steps: ${this.#options.rerun(failed)}`);
      return 1;
    }
    fs.rmSync(this.#logs, { recursive: true });
    return 0;
  }
}
