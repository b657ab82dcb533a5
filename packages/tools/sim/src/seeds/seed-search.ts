/**
 * Finds a seed that catches each injected bug, with several workers. A bug's candidates are tried in order until one
 * catches it. The bugs take turns, so one that no seed catches does not delay the results for the others.
 */

export interface SeedSearch<Bug> {
  /** For each bug, the seeds to try, in order. */
  readonly candidates: ReadonlyMap<Bug, readonly number[]>;
  /** Each worker runs one seed at a time, and returns whether it caught the bug. */
  readonly workers: readonly ((bug: Bug, seed: number) => Promise<boolean>)[];
  /** Called at most once per bug, as soon as a seed has caught it. */
  readonly onCaught: (bug: Bug, seed: number) => void;
}

/** Returns the bugs that none of their candidates catches. */
export async function searchSeeds<Bug>({ candidates, workers, onCaught }: SeedSearch<Bug>): Promise<Bug[]> {
  const searches = [...candidates].map(([bug, seeds]) => ({ bug, seeds, started: 0, running: 0, isCaught: false }));
  const next = () =>
    searches
      .filter(({ seeds, started, isCaught }) => !isCaught && started < seeds.length)
      // Workers share a bug only after its first seed has failed, so that a valid first seed is never replaced.
      .filter(({ started, running }) => started > running || running === 0)
      .sort((a, b) => a.running - b.running || a.started - b.started)[0];
  const running = new Set<Promise<unknown>>();

  await Promise.all(
    workers.map(async (catches) => {
      for (let search = next(); search !== undefined || running.size > 0; search = next()) {
        if (search === undefined) {
          // A run in progress may show that its bug needs a search.
          await Promise.race(running);
          continue;
        }
        const seed = search.seeds[search.started++] as number;
        const run = catches(search.bug, seed);
        running.add(run);
        search.running += 1;
        const isCaught = await run;
        running.delete(run);
        search.running -= 1;
        if (!isCaught || search.isCaught) continue;
        search.isCaught = true;
        onCaught(search.bug, seed);
      }
    }),
  );
  return searches.filter(({ isCaught }) => !isCaught).map(({ bug }) => bug);
}
