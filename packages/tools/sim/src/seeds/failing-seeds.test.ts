import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { RunReport } from '../kernel/report.js';
import { searchFailures } from './failing-seeds.js';

let root: string;
let folder: string;
beforeEach(() => {
  root = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-failing-seeds-'));
  folder = path.join(root, 'kept');
});
afterEach(() => fs.rmSync(root, { recursive: true }));

/** The time is up after `budget` runs. A run is named SCENARIO-SEED. */
async function search(firstSeed: number, budget: number, outcomes: Readonly<Record<string, 'fails' | 'crashes'>> = {}) {
  const [runs, printed]: [string[], string[]] = [[], []];
  const isQuiet = await searchFailures({
    scenarios: ['a', 'b'].map((name) => ({ name, events: 100 })),
    firstSeed,
    folder,
    commit: 'abc123',
    trace: 1,
    run: ({ name: scenario }, seed) => {
      const outcome = outcomes[`${scenario}-${seed}`];
      runs.push(`${scenario}-${seed}`);
      if (outcome === 'crashes') return Promise.reject(new Error('The simulator exited'));
      const failure = outcome && { check: 'lost', message: 'a record is lost', stack: '', trace: [] };
      const report: RunReport = {
        scenario,
        seed,
        bug: undefined,
        events: 1,
        virtualMs: 1,
        hash: '',
        counts: {},
        failure,
      };
      return Promise.resolve(report);
    },
    hasTime: () => runs.length < budget,
    print: (line) => printed.push(line),
  });
  return { isQuiet, runs, printed };
}

test('the scenarios take turns until the time is up, and a quiet search keeps nothing', async () => {
  expect(await search(7, 3)).toMatchObject({ isQuiet: true, runs: ['a-7', 'b-7', 'a-8'] });
  expect(fs.existsSync(folder)).toBe(false);
});

test('the search continues after a failure or a crash, and keeps each with its commit', async () => {
  const { isQuiet, runs } = await search(7, 4, { 'a-7': 'fails', 'b-7': 'crashes' });
  expect([isQuiet, runs.length]).toEqual([false, 4]);
  expect(fs.readdirSync(folder).sort()).toEqual(['a-7.txt', 'b-7.txt']);
  expect(fs.readFileSync(path.join(folder, 'a-7.txt'), 'utf8')).toMatch(/abc123[^]*is lost[^]*--scenario a --seed 7/);
});

test('a kept seed runs first and fails later searches, and its report outlasts a run that passes', async () => {
  await search(7, 2, { 'b-7': 'fails' });
  expect(await search(50, 2, { 'b-7': 'fails' })).toMatchObject({ isQuiet: false, runs: ['b-7', 'a-50'] });
  const { isQuiet, printed } = await search(50, 2);
  expect([isQuiet, printed[0]]).toEqual([true, expect.stringContaining('seed 7 passes now')]);
  expect(fs.readdirSync(folder)).toEqual(['b-7.txt']);
});
