/** Reads and writes injected-bug-seeds.json, which records a seed that catches each injected bug. */
import fs from 'node:fs';
import path from 'node:path';

const FILE = path.join(__dirname, '../../injected-bug-seeds.json');

export const UPDATE_COMMAND = 'npm run suite -- injected-bugs --update-seeds';

/** The seed of a directed scenario, and of a bug that has no recorded seed yet. */
export const DEFAULT_SEED = 1;

/** Seeds by scenario, then by injected bug. */
export type RecordedSeeds = Record<string, Record<string, number>>;

export function readSeeds(): RecordedSeeds {
  return JSON.parse(fs.readFileSync(FILE, 'utf8')) as RecordedSeeds;
}

export function writeSeeds(seeds: RecordedSeeds): void {
  fs.writeFileSync(FILE, `${JSON.stringify(seeds, undefined, 2)}\n`);
}
