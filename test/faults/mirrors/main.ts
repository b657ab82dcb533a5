/**
 * `npm run suite -- mirrors --seed 1`: runs two clusters of real processes, with the second mirroring the first. The
 * first is killed under load, groups continue on the second, and then everything fails back. The steps are taken
 * verbatim from docs/datacenters.md.
 *
 *   --seconds 20    the duration of each of the three load phases
 *   --rate 300      records per second
 *   --brokers 2     brokers per cluster
 *
 * Exits with status 0 if all guarantees hold. Otherwise exits with status 1, and keeps the data and logs.
 */
import { SeededRandom } from '@barnabas/common';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { canFindSocketOwners } from '../../support/socket-owner.js';
import { endWith, positive } from '../../support/suite-helpers.js';
import { Drill } from './drill.js';
import { Site } from './datacenter.js';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '20' },
    rate: { type: 'string', default: '300' },
    brokers: { type: 'string', default: '2' },
  },
});

async function main(): Promise<number> {
  if (!canFindSocketOwners) {
    console.log('the drill needs Linux, where /proc shows which process owns a connection. Nothing was run.');
    return 0;
  }
  const dataDir = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-mirrors-'));
  const startedAt = performance.now();
  const step = (text: string) => console.log(`${((performance.now() - startedAt) / 1000).toFixed(0)} s: ${text}`);
  const problems: string[] = [];
  const onProblem = (problem: string) => {
    problems.push(problem);
    console.log(`  BAD: ${problem}`);
  };
  step(`two clusters, seed ${values.seed}, data in ${dataDir}`);
  const sites: Site[] = [];
  try {
    for (const name of ['west', 'east']) {
      sites.push(await Site.start({ name, brokers: Number(values.brokers), dataDir, onProblem }));
    }
    const [west, east] = sites as [Site, Site];
    const random = new SeededRandom(Number(values.seed));
    const load = { seconds: positive(values.seconds, 'seconds'), recordsPerSecond: Number(values.rate) };
    await new Drill({ west, east, random, step, onProblem, ...load }).run();
  } catch (error) {
    onProblem(error instanceof Error ? (error.stack ?? error.message) : String(error));
  } finally {
    await Promise.all(sites.map((site) => site.close()));
  }
  step(problems.length === 0 ? 'GOOD' : `BAD: ${problems.length} problems, see ${dataDir}`);
  if (problems.length > 0) return 1;
  fs.rmSync(dataDir, { recursive: true, force: true });
  return 0;
}

endWith(main);
