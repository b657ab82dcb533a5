/**
 * `npm run suite -- injected-bugs --update-seeds`: replaces each recorded seed that no longer catches its injected bug.
 * Exits with status 1 if no seed catches a bug.
 */
import os from 'node:os';
import { Command } from 'commander';
import type { Scenario } from '../kernel/report.js';
import { RunnerProcess } from '../runner-process.js';
import { SCENARIOS } from '../scenarios.js';
import { DEFAULT_SEED, MAX_SEEDS, readSeeds, SeedHints, writeSeeds } from './recorded-seeds.js';
import type { RecordedSeeds } from './recorded-seeds.js';
import { searchSeeds } from './seed-search.js';

const PROGRESS_EVERY_MS = 30_000;

interface Bug {
  readonly scenario: Scenario;
  readonly name: string;
  readonly caughtBy: readonly string[];
  readonly isDirected: boolean;
  seed: number;
}

const labelOf = ({ scenario, name }: Bug): string => `${scenario.name} ${name}`;

function loadBugs(): Bug[] {
  const recorded = readSeeds();
  return SCENARIOS.flatMap((scenario) =>
    scenario.bugs.map(({ name, caughtBy }) => {
      const isDirected = scenario.directed?.includes(name) === true;
      return { scenario, name, caughtBy, isDirected, seed: recorded[scenario.name]?.[name] ?? DEFAULT_SEED };
    }),
  );
}

/** Also drops the entries of bugs that no longer exist. */
function saveBugs(bugs: readonly Bug[]): void {
  const seeds: RecordedSeeds = {};
  for (const scenario of SCENARIOS) {
    const scenarioBugs = bugs.filter((bug) => bug.scenario === scenario && !bug.isDirected);
    scenarioBugs.sort((a, b) => (a.name < b.name ? -1 : 1));
    seeds[scenario.name] = Object.fromEntries(scenarioBugs.map(({ name, seed }) => [name, seed]));
  }
  writeSeeds(seeds);
}

function select(bugs: readonly Bug[], names: readonly string[]): readonly Bug[] {
  const matches = (bug: Bug, name: string): boolean => bug.name === name || bug.scenario.name === name;
  const unknown = names.find((name) => !bugs.some((bug) => matches(bug, name)));
  if (unknown !== undefined) {
    throw new Error(`Unknown scenario or injected bug "${unknown}". \`npm run sim -- --help\` lists them.`);
  }
  return names.length === 0 ? bugs : bugs.filter((bug) => names.some((name) => matches(bug, name)));
}

function candidatesOf({ scenario, name, seed, isDirected }: Bug, maxSeeds: number): number[] {
  return isDirected
    ? [DEFAULT_SEED]
    : [...new Set([seed, ...new SeedHints(scenario.name, name, seed).candidates(maxSeeds)])];
}

async function catches(runner: RunnerProcess, { scenario, name, caughtBy }: Bug, seed: number): Promise<boolean> {
  const options = { seed, events: scenario.events, bug: name };
  const { failure } = await runner.run({ scenario: scenario.name, options });
  return failure !== undefined && caughtBy.includes(failure.check);
}

/** Returns whether every selected bug was caught. */
async function updateSeeds(names: readonly string[], maxSeeds: number): Promise<boolean> {
  const bugs = loadBugs();
  const selected = select(bugs, names);
  saveBugs(bugs);
  /** The bugs that are not caught yet, each with the number of seeds tried. */
  const open = new Map(selected.map((bug) => [bug, 0]));
  const runners = Array.from({ length: os.availableParallelism() }, () => new RunnerProcess());
  const progress = setInterval(() => {
    const first = [...open].slice(0, 8).map(([bug, tried]) => `${labelOf(bug)} (${tried} tried)`);
    console.log(`Searching for ${open.size} of ${selected.length} seeds: ${first.join(', ')}`);
  }, PROGRESS_EVERY_MS);
  try {
    const uncaught = await searchSeeds({
      candidates: new Map(selected.map((bug) => [bug, candidatesOf(bug, maxSeeds)])),
      workers: runners.map((runner) => (bug: Bug, seed: number) => {
        open.set(bug, (open.get(bug) ?? 0) + 1);
        return catches(runner, bug, seed);
      }),
      onCaught: (bug, seed) => {
        open.delete(bug);
        if (seed === bug.seed) return;
        console.log(`${labelOf(bug)}: seed ${seed} replaces ${bug.seed}`);
        bug.seed = seed;
        saveBugs(bugs);
      },
    });
    for (const bug of uncaught) {
      const where = bug.isDirected ? 'its directed scenario' : `seeds 1 to ${maxSeeds}`;
      console.error(`${labelOf(bug)}: NOT caught by ${bug.caughtBy.join(' or ')} in ${where}`);
    }
    console.log(`${selected.length - uncaught.length} of ${selected.length} injected bugs are caught.`);
    return uncaught.length === 0;
  } finally {
    clearInterval(progress);
    await Promise.all(runners.map((runner) => runner.close()));
  }
}

new Command('npm run suite -- injected-bugs --update-seeds')
  .description('Replaces each recorded seed that no longer catches its injected bug.')
  .argument('[NAME...]', 'scenarios or injected bugs (default: all)')
  .option('--max-seeds <N>', 'number of seeds to try for each bug', String(MAX_SEEDS))
  .action(async (names: string[], { maxSeeds }: { maxSeeds: string }) => {
    if (!/^\d+$/.test(maxSeeds)) throw new Error(`--max-seeds is "${maxSeeds}". Set it to a whole number.`);
    if (!(await updateSeeds(names, Number(maxSeeds)))) process.exitCode = 1;
  })
  .parseAsync()
  .catch((error: unknown) => {
    console.error(error instanceof Error ? error.message : error);
    process.exitCode = 1;
  });
