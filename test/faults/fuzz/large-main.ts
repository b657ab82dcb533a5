/**
 * `npm run suite -- fuzz:large`: sends the requests of large-requests.ts to a node that it starts on loopback, and prints
 * the CPU time of the longest turn of the node's event loop for each. Exits with status 1 if the node dies. Needs Linux.
 *
 *   --only PATTERN    a regular expression for case names
 *   --items 10000     the length of the list in the `list` cases
 */
import { parseArgs } from 'node:util';
import { endWith } from '../../support/suite-helpers.js';
import { LARGE_CASES, listCases } from './large-requests.js';
import { ProbedNode } from './probed-node.js';
import type { Request, Response } from './probed-node.js';

const { values } = parseArgs({
  options: { only: { type: 'string', default: '' }, items: { type: 'string', default: '10000' } },
});
/** These calls may wait for records or members, so they are cancelled. */
const WAITING = /(?:\/Fetch|Subscribe|Consume|WatchMetadata|JoinGroup|SyncGroup)$/;

async function main(): Promise<void> {
  const cases = Object.entries({ ...LARGE_CASES, ...listCases(Number(values.items)) }).filter(([name]) =>
    new RegExp(values.only).test(name),
  );
  if (cases.length === 0) throw new Error(`No case matches "${values.only}".`);
  let node = await ProbedNode.start();
  console.log('longest turn (ms), total CPU time (ms), memory growth (MiB), case, outcome');
  for (const [name, make] of cases) {
    let response: Response | undefined;
    for (const request of ([] as Request[]).concat(make(node.topicId))) {
      await node.read();
      response = await node.send(request, name.startsWith('list') && WAITING.test(request.name) ? 2_000 : undefined);
    }
    const reading = await node.read();
    if (reading === undefined) {
      console.log(`FAILED ${name}: ${await node.failure()}`);
      process.exitCode = 1;
      await node.close();
      node = await ProbedNode.start();
      continue;
    }
    const figures = [reading.longestTurnMs, reading.cpuMs, reading.growthBytes / 2 ** 20].map((figure) =>
      figure.toFixed().padStart(6),
    );
    const message = /[A-Z][a-z]* [ -~]{15,70}/.exec(response?.body.toString('latin1', 0, 300) ?? '')?.[0] ?? '';
    console.log(`${figures.join(' ')}  ${name}: ${response?.status} ${message}`);
  }
  await node.close();
}

endWith(main);
