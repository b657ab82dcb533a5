/**
 * `npm run sim -- --search MINUTES`: runs fresh seeds until the time is up, and keeps a report of each one that fails.
 * The kept seeds run first. A report stays until someone deletes it, because any change in timing can make its seed
 * pass while the fault remains.
 */
import fs from 'node:fs';
import path from 'node:path';
import { describeFailure } from '../format-report.js';
import type { RunReport, Scenario } from '../kernel/report.js';

export const FAILING_SEEDS = path.join(__dirname, '../../../../../.cache/failing-seeds');

type SearchedScenario = Pick<Scenario, 'name' | 'events'>;

export interface FailureSearch {
  readonly scenarios: readonly SearchedScenario[];
  readonly firstSeed: number;
  readonly folder: string;
  /** The commit, for the reports. */
  readonly commit: string;
  /** The number of events that a report shows. */
  readonly trace: number;
  /** Rejects if the simulator itself has crashed. */
  run(scenario: SearchedScenario, seed: number): Promise<RunReport>;
  hasTime(): boolean;
  print(line: string): void;
}

/** Returns whether the search was quiet: every kept seed and every fresh one has passed. */
export async function searchFailures(search: FailureSearch): Promise<boolean> {
  const { scenarios, folder, print } = search;
  let [runs, failures] = [0, 0];
  const passes = async (scenario: SearchedScenario, seed: number): Promise<boolean> => {
    const problem = await search.run(scenario, seed).then(
      (report) =>
        report.failure && describeFailure(report, report.failure, { events: scenario.events, trace: search.trace }),
      (error: unknown) => String(error),
    );
    runs += 1;
    if (problem === undefined) return true;
    failures += 1;
    const file = path.join(folder, `${scenario.name}-${seed}.txt`);
    fs.mkdirSync(folder, { recursive: true });
    fs.writeFileSync(file, `commit: ${search.commit}\n${problem}\n`);
    print(`${scenario.name}: seed ${seed} failed. See ${file}`);
    return false;
  };

  for (const file of fs.existsSync(folder) ? fs.readdirSync(folder).sort() : []) {
    const [, name, seed] = /^(.+)-(\d+)\.txt$/.exec(file) ?? [];
    const scenario = scenarios.find((one) => one.name === name);
    if (scenario !== undefined && (await passes(scenario, Number(seed))))
      print(`${name}: seed ${seed} passes now. If its fault is fixed, delete ${path.join(folder, file)}`);
  }
  for (let seed = search.firstSeed; search.hasTime(); seed++) {
    for (const scenario of scenarios) if (search.hasTime()) await passes(scenario, seed);
  }
  print(`${failures} of ${runs} runs failed. The first fresh seed was ${search.firstSeed}.`);
  return failures === 0;
}
