import { searchSeeds } from './seed-search.js';

/** Searches with two workers. `catching` lists, for each bug, the seeds that catch it. */
async function search(candidates: Record<string, number[]>, catching: Record<string, number[]>) {
  const runs: { worker: number; bug: string; seed: number }[] = [];
  const caught: [string, number][] = [];
  const uncaught = await searchSeeds({
    candidates: new Map(Object.entries(candidates)),
    workers: [0, 1].map((worker) => (bug: string, seed: number) => {
      runs.push({ worker, bug, seed });
      return Promise.resolve(catching[bug]?.includes(seed) === true);
    }),
    onCaught: (bug, seed) => caught.push([bug, seed]),
  });
  return { runs, caught, uncaught };
}

test('the seed search runs no other simulation seed if the recorded seed catches the injected bug', async () => {
  const { runs, caught, uncaught } = await search({ a: [7, 1, 2] }, { a: [7, 1, 2] });
  expect(runs.map(({ seed }) => seed)).toEqual([7]);
  expect([caught, uncaught]).toEqual([[['a', 7]], []]);
});

test('the seed search replaces a stale seed using all workers, and stops at the first seed that catches the injected bug', async () => {
  const { runs, caught } = await search({ a: [7, 1, 2, 3, 4, 5, 6] }, { a: [3, 4, 5, 6] });
  expect(caught).toEqual([['a', 3]]);
  expect(new Set(runs.map(({ worker }) => worker)).size).toBe(2);
  expect(runs.map(({ seed }) => seed)).not.toContain(5);
});

test('the seed search returns the injected bugs that no seed catches, without delaying the search for other bugs', async () => {
  const seeds = [1, 2, 3, 4, 5, 6];
  const { runs, caught, uncaught } = await search({ a: seeds, b: seeds, c: seeds }, { c: [2] });
  expect([caught, uncaught]).toEqual([[['c', 2]], ['a', 'b']]);
  expect(runs.filter(({ bug }) => bug === 'a').map(({ seed }) => seed)).toEqual(seeds);
  expect(runs.slice(6).map(({ bug }) => bug)).not.toContain('c');
});
