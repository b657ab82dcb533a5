/** Helpers shared by the long-running suites: option parsing, data directories, and exit handling. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';

/** The parseArgs options of every fault suite. By default, all faults are enabled. */
export const runOptions = (faults: readonly string[]) =>
  ({
    minutes: { type: 'string', default: '5' },
    seed: { type: 'string', default: '1' },
    faults: { type: 'string', default: faults.join(',') },
    set: { type: 'string', multiple: true, default: [] as string[] },
    'data-dir': { type: 'string' },
    'log-level': { type: 'string', default: 'info' },
    explain: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  }) as const;

/** The help text for the common options, with a suite's own options inserted. */
export const helpOf = (
  command: string,
  own: string,
  faults: Readonly<Record<string, string>>,
): string => `npm run suite -- ${command} [options]

  --minutes N           how long faults are injected (default 5)
  --seed S              the seed of the fault plan (default 1)
  --faults a,b,c        only these (default all); --faults none disables faults
${own}
  --set KEY=VALUE       configuration of every node; may be repeated
  --data-dir DIR        keep data and logs here (default: a temporary directory, removed after a successful run)
  --log-level LEVEL     of the nodes (default info)
  --explain             print the fault plan and exit

faults:
${Object.entries(faults)
  .map(([name, what]) => `  ${name.padEnd(26)}${what}`)
  .join('\n')}
`;

/** Exits with the status that the run returns, or prints its error and exits with status 1. */
export function endWith(run: () => Promise<number>): void {
  void run().then(
    (code) => process.exit(code),
    (error: unknown) => {
      console.error(error);
      process.exit(1);
    },
  );
}

/** Parses a list such as `a,b,c` of known names. `none` gives an empty list. */
export function chosen<T extends string>(list: string, known: readonly T[], what: string): readonly T[] {
  if (list === 'none') return [];
  return list.split(',').map((name) => {
    const match = known.find((candidate) => candidate === name.trim());
    if (match === undefined) throw new Error(`there is no ${what} ${name}: choose from ${known.join(', ')}`);
    return match;
  });
}

/** Parses repeated `--set KEY=VALUE` options. */
export function settingsOf(assignments: readonly string[]): Readonly<Record<string, string>> {
  return Object.fromEntries(
    assignments.map((assignment) => assignment.split(/=(.*)/s).slice(0, 2) as [string, string]),
  );
}

/** Provides an empty directory: `--data-dir`, or a temporary one that is removed after a successful run. */
export async function withDataDirectory(
  given: string | undefined,
  name: string,
  run: (directory: string) => Promise<number>,
): Promise<number> {
  const directory = given ?? mkdtempSync(path.join(os.tmpdir(), `barnabas-${name}-`));
  mkdirSync(directory, { recursive: true });
  if (readdirSync(directory).length > 0) {
    throw new Error(`${directory} is not empty: every run bootstraps a new cluster`);
  }
  const code = await run(directory);
  if (code === 0 && given === undefined) rmSync(directory, { recursive: true, force: true });
  return code;
}
