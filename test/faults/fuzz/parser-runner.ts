/** Runs parser cases in a worker thread, so that the run continues after an endless loop or an exhausted heap. */
import { inspect } from 'node:util';
import { parentPort, Worker, workerData } from 'node:worker_threads';
import { InvariantError, present } from '@barnabas/common';
import { allocatedBytes, checkCost, INJECTED_BUGS, PROGRAMMING_ERROR, threadCpuMs } from './checkers.js';
import type { Cases, Checker, Result } from './checkers.js';
import { Mutator } from './mutator.js';
import { PARSER_TARGETS } from './parser-targets.js';
import { REGRESSIONS } from './regressions.js';

const ENDLESS_CPU_MS = 20_000;

export class ParserRunner {
  /** The index of the case that the worker is running. */
  readonly #progress = new Int32Array(new SharedArrayBuffer(4));
  #worker: Worker | undefined;

  async run(cases: Cases): Promise<Result> {
    const options = { workerData: this.#progress, resourceLimits: { maxOldGenerationSizeMb: 1024, stackSizeMb: 1 } };
    const worker = (this.#worker ??= new Worker(__filename, options));
    let watchdog: NodeJS.Timeout | undefined;
    const outcome = await new Promise<Result | [Checker, string]>((resolve) => {
      let [index, since] = [-1, process.cpuUsage()];
      watchdog = setInterval(() => {
        if (index !== this.#index) [index, since] = [this.#index, process.cpuUsage()];
        else if (process.cpuUsage(since).user / 1000 > ENDLESS_CPU_MS) resolve(['cpu', 'did not finish']);
      }, 500);
      for (const event of ['message', 'error', 'exit']) worker.removeAllListeners(event);
      worker.on('message', resolve).on('error', (error) => resolve(['crash', inspect(error)]));
      worker.on('exit', () => resolve(['crash', 'the thread exited'])).postMessage(cases);
    });
    clearInterval(watchdog);
    if (!Array.isArray(outcome)) return outcome;
    await this.close();
    const { input } = caseAt(cases, this.#index);
    return {
      accepted: 0,
      findings: [{ checker: outcome[0], index: this.#index, detail: `${outcome[1]}\n    ${describeInput(input)}` }],
    };
  }

  async close(): Promise<void> {
    await this.#worker?.terminate();
    this.#worker = undefined;
  }

  get #index(): number {
    return Atomics.load(this.#progress, 0);
  }
}

function caseAt({ target, seed }: Cases, index: number) {
  const generate = target === 'regressions' ? REGRESSIONS[index] : PARSER_TARGETS[target];
  return present(generate, 'the target')(Mutator.of(seed, target, index));
}

/** Callers catch a parser's errors, so any error that describes the input is a valid rejection. */
function isBug(error: unknown): boolean {
  if (!(error instanceof Error) || error instanceof InvariantError || error instanceof ReferenceError) return true;
  return PROGRAMMING_ERROR.test(error.message) || error.message.startsWith('Maximum call stack');
}

async function runCases(cases: Cases): Promise<Result> {
  const result: Result = { accepted: 0, findings: [] };
  for (let index = cases.from; index < cases.to; index++) {
    Atomics.store(workerData as Int32Array, 0, index);
    const { input, parse } = caseAt(cases, index);
    const [cpuMs, bytes] = [threadCpuMs(), allocatedBytes()];
    let bug: string | undefined;
    try {
      if (cases.bug !== undefined) INJECTED_BUGS[cases.bug]();
      if ((await parse()) !== undefined) result.accepted++;
    } catch (error) {
      if (isBug(error)) bug = inspect(error).split('\n', 3).join('\n');
    }
    const findings = checkCost(cases, index, threadCpuMs() - cpuMs, allocatedBytes() - bytes);
    if (bug !== undefined) findings.push({ checker: 'exception', index, detail: bug });
    for (const finding of findings)
      result.findings.push({ ...finding, detail: `${finding.detail}\n    ${describeInput(input)}` });
  }
  return result;
}

/** Abbreviates repetitions. */
export function describeInput(input: string | Buffer): string {
  const text = typeof input === 'string' ? JSON.stringify(input) : input.toString('hex');
  return text
    .replace(/(.{1,40}?)\1{20,}/g, (all, unit: string) => `«${unit}»×${all.length / unit.length}`)
    .slice(0, 700);
}

parentPort?.on('message', (cases: Cases) => void runCases(cases).then((result) => parentPort?.postMessage(result)));
