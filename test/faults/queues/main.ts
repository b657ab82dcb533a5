/**
 * `npm run suite -- queues --minutes N --seed S`: workers in several languages share a queue while workers, gateways
 * and brokers are killed, paused and isolated. Then all faults are healed and the workers' output is checked
 * (checker.ts).
 */
import path from 'node:path';
import { parseArgs } from 'node:util';
import { LANGUAGES, example } from '../../support/examples.js';
import type { Program } from '../../support/examples.js';
import { chosenFaults, endWith, positive, withDataDirectory } from '../../support/suite-helpers.js';
import { TIME_SCALE } from '../../support/short-timeouts.js';
import { QUEUE_FAULTS, run } from './run.js';

const DIRECT = 'typescript';
const HELP = `npm run suite -- queues [options]

  --minutes N           how long faults are injected (default 5)
  --seed S              the seed of the fault plan (default 1)
  --faults a,b,c        only these (default all: ${QUEUE_FAULTS.join(', ')}); none disables faults
  --workers N           (default 9)
  --languages a,b,c     of the workers, in turn (default typescript,python,go; there is java, too)
  --rate N              records per second (default 300)
  --delay-seconds N     the shortest delay in the second queue, whose retention is 5 s (default 60)
  --data-dir DIR        keep data and logs here (default: a temporary directory, removed after a successful run)
`;

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      minutes: { type: 'string', default: '5' },
      seed: { type: 'string', default: '1' },
      faults: { type: 'string', default: QUEUE_FAULTS.join(',') },
      workers: { type: 'string', default: '9' },
      languages: { type: 'string', default: 'typescript,python,go' },
      rate: { type: 'string', default: '300' },
      'delay-seconds': { type: 'string', default: '60' },
      'data-dir': { type: 'string' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const kinds = chosenFaults(values.faults, QUEUE_FAULTS);
  const faultMs = positive(values.minutes, 'minutes') * 60_000;
  const programs = await programsOf(values.languages.split(','));
  return withDataDirectory(values['data-dir'], 'queues', (dataDir) => {
    const workersText = `${values.workers} workers (${[...programs.keys()].join(', ')})`;
    console.log(`queues, seed ${values.seed}: ${workersText}, ${dataDir}`);
    return run({
      seed: Number(values.seed),
      faultMs,
      kinds,
      programs,
      dataDir,
      workers: Number(values.workers),
      delayMs: Number(values['delay-seconds']) * 1_000,
      recordsPerSecond: Number(values.rate) / TIME_SCALE,
    });
  });
}

async function programsOf(names: readonly string[]): Promise<ReadonlyMap<string, Program>> {
  const programs = new Map<string, Program>();
  for (const name of names) {
    const language = LANGUAGES.find((known) => known === name);
    if (language === undefined) throw new Error(`there is no worker in ${name}`);
    if (language === DIRECT)
      programs.set(name, { command: process.execPath, args: [path.join(__dirname, 'worker.js')], environment: {} });
    else programs.set(name, await example(language, 'worker'));
  }
  return programs;
}

endWith(main);
