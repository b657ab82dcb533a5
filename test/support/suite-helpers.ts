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

/** Exits with the status that the run returns or sets, or prints its error and exits with status 1. */
export function endWith(run: () => Promise<number | void>): void {
  // Node.js would exit with status 0 if the run waits for a promise that nothing can settle.
  process.once('beforeExit', () => {
    console.error('The suite did not finish: it is waiting for an event that can no longer occur.');
    process.exit(1);
  });
  void run().then(
    (code) => process.exit(typeof code === 'number' ? code : process.exitCode),
    (error: unknown) => {
      console.error(error);
      process.exit(1);
    },
  );
}

/** Parses a list such as `a,b,c` of known names. */
export function chosen<T extends string>(list: string, known: readonly T[], what: string): readonly T[] {
  return list.split(',').map((name) => {
    const match = known.find((candidate) => candidate === name.trim());
    if (match === undefined) throw new Error(`there is no ${what} ${name}: choose from ${known.join(', ')}`);
    return match;
  });
}

/** Parses `--faults`. `none` gives an empty list. */
export function chosenFaults<T extends string>(list: string, known: readonly T[]): readonly T[] {
  return list === 'none' ? [] : chosen(list, known, 'fault');
}

/** Parses an option that sets the amount of work. With zero or a typing error, a run would check nothing. */
export function positive(value: string | number, option: string): number {
  if (!(Number(value) > 0)) throw new Error(`--${option} must be a positive number, not "${value}".`);
  return Number(value);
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
