/**
 * The tests that every scenario must pass: its guarantees hold, a seed fully determines a run, and each injected bug is
 * caught by its intended check. `npm run sim` checks that the runs cover enough events.
 *
 * The tests run the compiled simulator in a separate process, because it is three times slower in jest's module
 * contexts.
 *
 * To avoid running dozens of seeds, a test first tries those known to catch the injected bug. If the code under test
 * has changed so much that they no longer do, the search starts at 1. `npm run sim -- --plant NAME` reports the seed
 * that catches it now. A bug that needs an unlikely sequence of events has a directed scenario instead, which must catch
 * it with the first seed, and must pass without it.
 */
import { fork } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import type { RunOptions, RunReport, Scenario } from '../kernel/report.js';

export interface ScenarioTestOptions {
  /** For each injected bug, a seed that catches it. Default 1. */
  readonly caughtAt: Readonly<Record<string, number>>;
  /** The number of seeds without an injected bug. Default 4, because `.ci/run` runs dozens. */
  readonly seeds?: number;
}

/** An injected bug must be caught within this many seeds. */
const PLANT_SEEDS = 400;

const RUNNER = path.join(__dirname, '../../dist/runner.js');

export function testScenario(scenario: Scenario, { caughtAt, seeds = 4 }: ScenarioTestOptions): void {
  const { events, name: scenarioName, directed = [] } = scenario;
  let runner: ChildProcess;

  beforeAll(() => {
    runner = fork(RUNNER, [scenarioName]);
  });

  afterAll(async () => {
    runner.disconnect();
    if (runner.exitCode === null) await once(runner, 'exit');
  });

  const run = (options: RunOptions) =>
    new Promise<RunReport>((resolve, reject) => {
      const ended = (): void => reject(new Error('the simulator has ended: is it built?'));
      runner.once('exit', ended);
      runner.once('message', (report) => {
        runner.off('exit', ended);
        resolve(report as RunReport);
      });
      runner.send(options);
    });

  it('keeps every promise over a few seeds', async () => {
    for (let seed = 1; seed <= seeds; seed++) {
      const { failure } = await run({ seed, events });
      if (failure !== undefined) throw new Error(`seed ${seed}: ${failure.stack}`);
    }
  });

  it('depends on its seed alone', async () => {
    const [first, second, other] = [
      await run({ seed: 1, events }),
      await run({ seed: 1, events }),
      await run({ seed: 2, events }),
    ];
    expect([second.hash, second.events]).toEqual([first.hash, first.events]);
    expect(other.hash).not.toBe(first.hash);
  });

  it('names only plants that there are', () => {
    const names = scenario.plants.map(({ name }) => name);
    expect([...Object.keys(caughtAt), ...directed].filter((name) => !names.includes(name))).toEqual([]);
  });

  for (const name of directed) {
    it(`passes the directed scenario of ${name} without the bug`, async () => {
      const { failure } = await run({ seed: 1, events, directed: name });
      expect(failure?.stack).toBeUndefined();
    });
  }

  it.each(scenario.plants.map((plant) => [plant.name, plant] as const))('catches: %s', async (name, { caughtBy }) => {
    for (const seed of directed.includes(name) ? [1] : seedsFrom(caughtAt[name])) {
      const { failure } = await run({ seed, events, plant: name });
      if (failure !== undefined && caughtBy.includes(failure.check)) return;
    }
    throw new Error(`not caught by ${caughtBy.join(' or ')}`);
  });
}

function* seedsFrom(known: number | undefined): Generator<number> {
  if (known !== undefined) yield known;
  for (let seed = 1; seed <= PLANT_SEEDS; seed++) if (seed !== known) yield seed;
}
