/**
 * The tests that every scenario must pass: a seed fully determines a run, and each injected bug is caught by its
 * intended check. `npm run sim` runs more seeds, and checks that they cover enough events.
 *
 * The tests run the compiled simulator in a separate process, because it is three times slower in jest's module
 * contexts.
 *
 * Each injected bug runs with its recorded seed, and with other seeds if that one misses. A bug that needs an unlikely
 * sequence of events has a directed scenario instead, which must catch it with the first seed, and must pass without it.
 */
import type { RunOptions, Scenario } from '../kernel/report.js';
import { RunnerProcess } from '../runner-process.js';
import { DEFAULT_SEED, MAX_SEEDS, readSeeds, SeedHints } from '../seeds/recorded-seeds.js';

const SEARCH_TIMEOUT_MS = 3_600_000;

export function testScenario(scenario: Scenario): void {
  const { events, directed = [] } = scenario;
  const recorded = readSeeds()[scenario.name] ?? {};
  let runner: RunnerProcess;

  beforeAll(() => {
    runner = new RunnerProcess();
  });

  afterAll(() => runner.close());

  const run = (options: RunOptions) => runner.run({ scenario: scenario.name, options });

  // A slow scenario is a larger size of another one, whose test covers this.
  if (scenario.isSlow !== true)
    it('the simulation produces the same trace for the same seed, and a different one for another seed', async () => {
      const [first, second, other] = [
        await run({ seed: 1, events }),
        await run({ seed: 1, events }),
        await run({ seed: 2, events }),
      ];
      expect([first.failure?.stack, other.failure?.stack]).toEqual([undefined, undefined]);
      expect([second.hash, second.events]).toEqual([first.hash, first.events]);
      expect(other.hash).not.toBe(first.hash);
    });

  it('every recorded seed and directed scenario belongs to an injected bug that exists', () => {
    const names = scenario.bugs.map(({ name }) => name);
    expect([...Object.keys(recorded), ...directed].filter((name) => !names.includes(name))).toEqual([]);
  });

  for (const name of directed) {
    it(`the scripted scenario for the injected bug ${name} passes when the bug is not injected`, async () => {
      const { failure } = await run({ seed: 1, events, directed: name });
      expect(failure?.stack).toBeUndefined();
    });
  }

  it.each(scenario.bugs.map((bug) => [bug.name, bug.description, bug] as const))(
    'the simulation catches the injected bug %s: %s',
    async (name, _, { caughtBy }) => {
      const outcomes = new Set<string>();
      const catches = async (seed: number): Promise<boolean> => {
        const { failure } = await run({ seed, events, bug: name });
        outcomes.add(failure === undefined ? 'no check failed' : `${failure.check} failed`);
        return failure !== undefined && caughtBy.includes(failure.check);
      };
      const isDirected = directed.includes(name);
      const isCaught = isDirected
        ? await catches(DEFAULT_SEED)
        : (await new SeedHints(scenario.name, name).find(catches)) !== undefined;
      if (isCaught) return;
      const where = isDirected ? 'its directed scenario' : `seeds 1 to ${MAX_SEEDS}`;
      throw new Error(
        `${name} is not caught by ${caughtBy.join(' or ')} in ${where} (${[...outcomes].join(', ')}). ` +
          'Repair the check, the injected bug or the scenario.',
      );
    },
    SEARCH_TIMEOUT_MS,
  );
}
