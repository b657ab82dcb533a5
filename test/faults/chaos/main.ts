/**
 * `npm run suite -- chaos --minutes N --seed S`: runs a multi-process cluster with writers, readers and a seeded fault
 * plan. Then heals all faults, reads every partition from the beginning, and checks the history.
 * test/faults/README.md explains the output. Exits with status 1 at the first anomaly that the API does not document,
 * and keeps the data and logs.
 */
import { parseArgs } from 'node:util';
import { chosenFaults, endWith, helpOf, positive, runOptions, settingsOf } from '../../support/suite-helpers.js';
import { TIME_SCALE } from '../../support/short-timeouts.js';
import { run } from './run.js';
import { FAULT_KINDS, FAULTS } from './plan.js';

const HELP = helpOf(
  'chaos',
  `  --brokers N           (default 3)
  --controllers N       (default 3)
  --gateways N          (default 2)
  --replication N       replicas of each partition (default 3, at most the brokers)
  --min-insync N        min.insync.replicas (default 2, at most the replicas)
  --partitions N        (default 6)
  --rate N              records per second, of all writers together (default 600)`,
  FAULTS,
);

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      ...runOptions(FAULT_KINDS),
      brokers: { type: 'string', default: '3' },
      controllers: { type: 'string', default: '3' },
      gateways: { type: 'string', default: '2' },
      replication: { type: 'string', default: '3' },
      'min-insync': { type: 'string', default: '2' },
      partitions: { type: 'string', default: '6' },
      rate: { type: 'string', default: '600' },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const brokers = Number(values.brokers);
  const replication = Math.min(Number(values.replication), brokers);
  return run({
    seed: Number(values.seed),
    faultMs: positive(values.minutes, 'minutes') * 60_000,
    kinds: chosenFaults(values.faults, FAULT_KINDS),
    shape: { brokers, controllers: Number(values.controllers), gateways: Number(values.gateways) },
    replication,
    minInsync: Math.min(Number(values['min-insync']), replication),
    partitions: Number(values.partitions),
    recordsPerSecond: Number(values.rate) / TIME_SCALE,
    set: settingsOf(values.set),
    dataDir: values['data-dir'],
    logLevel: values['log-level'],
    isExplanation: values.explain,
  });
}

endWith(main);
