import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { MAX_SEEDS, SeedHints } from './recorded-seeds.js';

let folder: string;
let cache: string;
beforeEach(() => {
  folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-seeds-'));
  cache = path.join(folder, 'cache');
});
afterEach(() => fs.rmSync(folder, { recursive: true }));

/** Searches for a bug whose recorded seed is 7. */
async function search(...catching: number[]): Promise<{ found: number | undefined; tried: number[] }> {
  const tried: number[] = [];
  const found = await new SeedHints('raft', 'vote-twice', 7, cache).find((seed) => {
    tried.push(seed);
    return Promise.resolve(catching.includes(seed));
  });
  return { found, tried };
}

test('a recorded seed that catches its injected bug is the only one that runs', async () => {
  expect(await search(1, 7)).toEqual({ found: 7, tried: [7] });
  expect(fs.existsSync(cache)).toBe(false);
});

test('a miss starts a search, whose result is the next hint', async () => {
  expect(await search(3)).toEqual({ found: 3, tried: [7, 1, 2, 3] });
  expect(await search(3)).toEqual({ found: 3, tried: [3] });
  expect(await search(7)).toEqual({ found: 7, tried: [3, 7] });
  expect(await search(7)).toEqual({ found: 7, tried: [7] });
});

test('a damaged hint is ignored', async () => {
  await search(3);
  fs.writeFileSync(path.join(cache, 'raft.vote-twice'), '\0\0');
  expect(await search(2)).toEqual({ found: 2, tried: [7, 1, 2] });
});

test('the search fails only after every seed has missed', async () => {
  const { found, tried } = await search();
  expect([found, tried.length]).toEqual([undefined, MAX_SEEDS]);
});
