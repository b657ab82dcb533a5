/**
 * `npm run sim`: runs seeds and reports the rate. On a failure, prints the seed, the last events and the command that
 * replays it. Exits with status 0 if no check found a violation or, with --plant, if the injected bug was caught by its
 * intended check. Events that were too rare fail a run only with --require-coverage, because their frequency on
 * arbitrary seeds is a matter of chance.
 */
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import os from 'node:os';
import { MINUTE_MS } from '@barnabas/common';
import { Command, InvalidArgumentError, Option } from 'commander';
import { describeFailure, describeProgress, describeSummary } from './format-report.js';
import type { RunReport, Scenario } from './kernel/report.js';
import { runSeeds } from './run-seeds.js';
import type { SeedRange } from './run-seeds.js';
import { RunnerProcess } from './runner-process.js';
import { SCENARIOS } from './scenarios.js';
import { FAILING_SEEDS, searchFailures } from './seeds/failing-seeds.js';

const PROGRESS_EVERY_MS = 2000;

interface Options {
  readonly seed: number;
  readonly seeds?: number;
  /** If undefined, the scenario's default. */
  readonly events?: number;
  readonly scenario?: string;
  readonly plant?: string;
  /** In minutes. */
  readonly search?: number;
  readonly trace: number;
  readonly twice: boolean;
  readonly requireCoverage: boolean;
}

function wholeNumber(text: string): number {
  const number = Number(text);
  if (!Number.isSafeInteger(number) || number < 0) throw new InvalidArgumentError('Expected a non-negative integer.');
  return number;
}

function program(): Command {
  const names = SCENARIOS.map(({ name }) => name);
  const bugs = SCENARIOS.flatMap((scenario) =>
    scenario.bugs.map(({ name, description }) => `  ${scenario.name}  ${name.padEnd(28)} ${description}`),
  );
  return new Command('sim')
    .description('Runs seeded simulations in virtual time, injects faults, and checks invariants after every event.')
    .option('--seed <S>', 'first seed', wholeNumber, 1)
    .option('--seeds <N>', 'number of seeds (default: 1000, or 1 if only --seed is given)', wholeNumber)
    .option(
      '--events <N>',
      `events per seed before faults are healed (default: ${SCENARIOS.map(({ name, events }) => `${name} ${events}`).join(', ')})`,
      wholeNumber,
    )
    .addOption(new Option('--scenario <NAME>', 'run only this scenario').choices(names))
    .option('--plant <NAME>', 'enable an injected bug, and run until a check catches it')
    .option('--trace <N>', 'number of recent events to print on failure', wholeNumber, 60)
    .option('--twice', 'run each seed twice and compare the trace hashes', false)
    .option('--require-coverage', 'fail if an expected event was too rare in 40 or more seeds', false)
    .addOption(
      new Option(
        '--search <MINUTES>',
        'run fresh seeds at low priority, and keep the failing ones in .cache/failing-seeds',
      )
        .argParser(wholeNumber)
        .conflicts(['seeds', 'events', 'plant', 'twice', 'requireCoverage']),
    )
    .addHelpText('after', `\nInjected bugs:\n${bugs.join('\n')}`);
}

function selectScenarios(options: Options): readonly Scenario[] {
  const { scenario, plant: bug } = options;
  const byName = SCENARIOS.filter(({ name, isSlow }) => (scenario === undefined ? isSlow !== true : name === scenario));
  if (bug === undefined) return byName;
  const withBug = byName.filter(({ bugs }) => bugs.some(({ name }) => name === bug));
  if (withBug.length === 0) throw new InvalidArgumentError(`Unknown injected bug "${bug}". --help lists them.`);
  return withBug;
}

/** Returns whether the outcome was as expected. */
async function runScenario(scenario: Scenario, options: Options, range: SeedRange): Promise<boolean> {
  let printedAt = performance.now();
  const summary = await runSeeds(scenario, range, (soFar) => {
    if (performance.now() - printedAt < PROGRESS_EVERY_MS) return;
    printedAt = performance.now();
    console.log(describeProgress(scenario.name, soFar, range.seeds));
  });
  const { failed, missing } = summary;
  if (failed?.failure !== undefined)
    console.log(describeFailure(failed, failed.failure, { ...range, trace: options.trace }));
  console.log(describeSummary(scenario.name, summary));
  return options.plant === undefined
    ? failed === undefined && (missing.length === 0 || !options.requireCoverage)
    : isCaught(scenario, options.plant, failed);
}

function isCaught(scenario: Scenario, bug: string, failed: RunReport | undefined): boolean {
  const { caughtBy = [] } = scenario.bugs.find(({ name }) => name === bug) ?? {};
  const check = failed?.failure?.check;
  const caught = check !== undefined && caughtBy.includes(check);
  console.log(caught ? `${bug} was caught` : `${bug} was NOT caught by ${caughtBy.join(' or ')}`);
  return caught;
}

/** The seeds run in a child process, so that a crash of the simulator is a finding and not the end of the search. */
async function search(options: Options, minutes: number, firstSeed: number): Promise<boolean> {
  os.setPriority(os.constants.priority.PRIORITY_LOW);
  const deadlineMs = performance.now() + minutes * MINUTE_MS;
  const git = spawnSync('git', ['describe', '--always', '--dirty'], { cwd: __dirname, encoding: 'utf8' });
  let runner = new RunnerProcess();
  return searchFailures({
    scenarios: selectScenarios(options),
    firstSeed,
    folder: FAILING_SEEDS,
    commit: git.status === 0 ? git.stdout.trim() : 'unknown',
    trace: options.trace,
    run: ({ name, events }, seed) =>
      runner.run({ scenario: name, options: { seed, events } }).catch((error: unknown) => {
        runner = new RunnerProcess();
        throw error;
      }),
    hasTime: () => performance.now() < deadlineMs,
    print: (line) => console.log(line),
  }).finally(() => runner.close());
}

async function main(argv: readonly string[]): Promise<number> {
  const command = program();
  command.parse([...argv], { from: 'user' });
  const options = command.opts<Options>();
  const hasSeed = command.getOptionValueSource('seed') === 'cli';
  if (options.search !== undefined)
    return (await search(options, options.search, hasSeed ? options.seed : randomInt(1_000_000, 1_000_000_000)))
      ? 0
      : 1;
  const isOneSeed = options.seeds === undefined && hasSeed;
  const seeds = options.seeds ?? (isOneSeed ? 1 : 1000);
  if (seeds === 0) command.error('error: --seeds must be at least 1.');
  const { seed: firstSeed, plant: bug, twice } = options;
  let passed = true;
  for (const scenario of selectScenarios(options)) {
    const range = { firstSeed, seeds, events: options.events ?? scenario.events, bug, twice };
    passed = (await runScenario(scenario, options, range)) && passed;
  }
  return passed ? 0 : 1;
}

// Node.js would exit with status 0 if a run waits for a promise that nothing can settle.
process.exitCode = 1;
main(process.argv.slice(2)).then(
  (code) => {
    process.exitCode = code;
  },
  (error: unknown) => {
    console.error(error instanceof Error ? error.message : error);
    process.exitCode = 1;
  },
);
