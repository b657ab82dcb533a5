/**
 * Hints for the seed that catches each injected bug. A simulation draws from one random stream, so any change in timing
 * can make a hint miss. injected-bug-seeds.json has the committed hints, and .cache those that this clone has found.
 */
import fs from 'node:fs';
import path from 'node:path';

const FILE = path.join(__dirname, '../../injected-bug-seeds.json');
const CACHE = path.join(__dirname, '../../../../../.cache/injected-bug-seeds');

/** The seed of a directed scenario, and of a bug that has no recorded seed yet. */
export const DEFAULT_SEED = 1;
/** The number of seeds that a search tries after the hints. */
export const MAX_SEEDS = 400;

/** Seeds by scenario, then by injected bug. */
export type RecordedSeeds = Record<string, Record<string, number>>;

export function readSeeds(): RecordedSeeds {
  return JSON.parse(fs.readFileSync(FILE, 'utf8')) as RecordedSeeds;
}

export function writeSeeds(seeds: RecordedSeeds): void {
  fs.writeFileSync(FILE, `${JSON.stringify(seeds, undefined, 2)}\n`);
}

/** The hints for one injected bug. */
export class SeedHints {
  readonly #file: string;

  constructor(
    scenario: string,
    bug: string,
    private readonly recorded: number = readSeeds()[scenario]?.[bug] ?? DEFAULT_SEED,
    cache: string = CACHE,
  ) {
    this.#file = path.join(cache, `${scenario}.${bug}`);
  }

  /** The seeds to try, in order: the hints, and then 1 to `maxSeeds`. */
  candidates(maxSeeds: number = MAX_SEEDS): number[] {
    const cached = fs.existsSync(this.#file) ? fs.readFileSync(this.#file, 'utf8') : '';
    const hints = /^\d{1,9}$/.test(cached) ? [Number(cached), this.recorded] : [this.recorded];
    return [...new Set([...hints, ...Array.from({ length: maxSeeds }, (_, index) => index + 1)])];
  }

  /** Returns the first candidate that catches the bug, which the next search tries first. */
  async find(catches: (seed: number) => Promise<boolean>): Promise<number | undefined> {
    for (const [index, seed] of this.candidates().entries()) {
      if (!(await catches(seed))) continue;
      if (index > 0) {
        fs.mkdirSync(path.dirname(this.#file), { recursive: true });
        fs.writeFileSync(this.#file, String(seed));
      }
      return seed;
    }
    return undefined;
  }
}
