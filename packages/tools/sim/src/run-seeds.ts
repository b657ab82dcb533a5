/** Runs seeds in sequence until one fails or, with an injected bug, until one fails a check intended for that bug. */
import type { RunReport, Scenario } from './kernel/report.js';
import { Counters } from './kernel/counters.js';

export interface SeedRange {
  readonly firstSeed: number;
  readonly seeds: number;
  readonly events: number;
  readonly bug: string | undefined;
  /** Runs each seed again and compares the hashes. */
  readonly twice: boolean;
}

export interface Summary {
  readonly seeds: number;
  readonly events: number;
  readonly virtualMs: number;
  readonly seconds: number;
  /** The first run that failed. */
  readonly failed: RunReport | undefined;
  /** Events that occurred less often than the scenario expects for this many runs. */
  readonly missing: readonly string[];
}

/** The number of runs that Scenario.minCounts refers to. */
const MIN_COVERAGE_SEEDS = 40;

export type OnProgress = (soFar: Omit<Summary, 'failed' | 'missing'>) => void;

export async function runSeeds(scenario: Scenario, range: SeedRange, onProgress: OnProgress): Promise<Summary> {
  const startedAt = performance.now();
  const counters = new Counters();
  let [seeds, events, virtualMs] = [0, 0, 0];
  const soFar = () => ({ seeds, events, virtualMs, seconds: (performance.now() - startedAt) / 1000 });
  for (let seed = range.firstSeed; seed < range.firstSeed + range.seeds; seed++) {
    const report = await runOne(scenario, range, seed);
    seeds += 1;
    events += report.events;
    virtualMs += report.virtualMs;
    counters.add(report.counts);
    const { failure } = report;
    if (failure !== undefined && isWanted(scenario, range.bug, failure.check))
      return { ...soFar(), failed: report, missing: [] };
    onProgress(soFar());
  }
  const checksCoverage = range.bug === undefined && seeds >= MIN_COVERAGE_SEEDS;
  return { ...soFar(), failed: undefined, missing: checksCoverage ? missingIn(scenario, counters.counts()) : [] };
}

function missingIn({ minCounts }: Scenario, counts: Readonly<Record<string, number>>): readonly string[] {
  return Object.entries(minCounts)
    .filter(([what, atLeast]) => (counts[what] ?? 0) < atLeast)
    .map(([what, atLeast]) => `${what}: ${counts[what] ?? 0} times, expected ${atLeast}`);
}

/** Whether a failure is the one sought. Without an injected bug, any failure is. */
function isWanted({ bugs }: Scenario, bug: string | undefined, check: string): boolean {
  return bugs.find(({ name }) => name === bug)?.caughtBy.includes(check) ?? true;
}

async function runOne(scenario: Scenario, range: SeedRange, seed: number): Promise<RunReport> {
  const options = { seed, events: range.events, ...(range.bug === undefined ? {} : { bug: range.bug }) };
  const report = await scenario.run(options);
  if (!range.twice || report.failure !== undefined) return report;
  const secondResult = await scenario.run(options);
  if (secondResult.hash === report.hash) return report;
  const message = `the seed gave ${report.hash} and then ${secondResult.hash}: the code under test is not deterministic`;
  return { ...report, failure: { check: 'determinism', message, stack: message, trace: [] } };
}
