/**
 * `npm run suite -- exactly-once --minutes N --seed S`: programs in several languages read a topic, process its
 * records, and write to another topic in transactions, while brokers, coordinators, gateways and the programs
 * themselves are killed, paused and isolated. At the end, each input must have exactly one committed output.
 * test/faults/README.md explains the output. Exits with status 1 at the first anomaly, and keeps the data and logs.
 */
import { parseArgs } from 'node:util';
import { describe } from '../chaos/plan.js';
import {
  chosen,
  chosenFaults,
  endWith,
  helpOf,
  positive,
  runOptions,
  settingsOf,
  withDataDirectory,
} from '../../support/suite-helpers.js';
import { canFindSocketOwners } from '../../support/socket-owner.js';
import { TIME_SCALE } from '../../support/short-timeouts.js';
import { PIPELINE_FAULT_KINDS, PIPELINE_FAULTS } from './faults.js';
import { plan, run } from './run.js';
import { KNOWN_WORKERS } from './workers.js';

const HELP = helpOf(
  'exactly-once',
  `  --workers a,b,c       in turn (default ${KNOWN_WORKERS.join(',')}: the TypeScript client, and examples/clients)
  --seats N             the number of worker processes (default 4)
  --controllers N       (default 3)
  --gateways N          (default 2)
  --partitions N        of each of the two topics (default 6)
  --rate N              inputs per second (default 300)`,
  PIPELINE_FAULTS,
);

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      ...runOptions(PIPELINE_FAULT_KINDS),
      workers: { type: 'string', default: KNOWN_WORKERS.join(',') },
      seats: { type: 'string', default: '4' },
      controllers: { type: 'string', default: '3' },
      gateways: { type: 'string', default: '2' },
      partitions: { type: 'string', default: '6' },
      rate: { type: 'string', default: '300' },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const planned = {
    seed: Number(values.seed),
    faultMs: positive(values.minutes, 'minutes') * 60_000,
    kinds: chosenFaults(values.faults, PIPELINE_FAULT_KINDS),
  };
  if (values.explain) {
    for (const fault of plan(planned)) console.log(describe(fault));
    return 0;
  }
  if (!canFindSocketOwners) {
    console.log('this needs Linux, where /proc shows which process owns a connection. Nothing was run.');
    return 0;
  }
  return withDataDirectory(values['data-dir'], 'exactly-once', (dataDir) =>
    run({
      ...planned,
      workers: chosen(values.workers, KNOWN_WORKERS, 'worker'),
      shape: { controllers: Number(values.controllers), brokers: 3, gateways: Number(values.gateways) },
      slots: Number(values.seats),
      partitions: Number(values.partitions),
      recordsPerSecond: Number(values.rate) / TIME_SCALE,
      set: settingsOf(values.set),
      dataDir,
      logLevel: values['log-level'],
    }),
  );
}

endWith(main);
