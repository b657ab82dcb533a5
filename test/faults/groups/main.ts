/**
 * `npm run suite -- groups --minutes N --seed S`: runs members of one group in several languages while members,
 * gateways and brokers are killed, paused and isolated. Then heals all faults and checks the history.
 * test/faults/README.md explains the output. Exits with status 1 at the first anomaly, and keeps the data and logs.
 */
import { parseArgs } from 'node:util';
import { describe } from '../chaos/plan.js';
import {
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
import { GROUP_FAULT_KINDS, GROUP_FAULTS, isLinkFault } from './faults.js';
import type { GroupFaultKind } from './faults.js';
import { plan, run } from './run.js';
import { DEFAULT_MEMBERS, KNOWN_MEMBERS } from './fixture.js';

const HELP = helpOf(
  'groups',
  `  --members N           (default 12)
  --languages a,b,c     of the members, in turn (default ${DEFAULT_MEMBERS.join(',')}; there are ${KNOWN_MEMBERS.join(', ')})
  --static              members have instance ids
  --partitions N        (default 24)
  --brokers N           (default 3)
  --controllers N       (default 1)
  --gateways N          (default 2)
  --rate N              records per second (default 600)`,
  GROUP_FAULTS,
);

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      ...runOptions(GROUP_FAULT_KINDS),
      members: { type: 'string', default: '12' },
      languages: { type: 'string', default: DEFAULT_MEMBERS.join(',') },
      static: { type: 'boolean', default: false },
      partitions: { type: 'string', default: '24' },
      brokers: { type: 'string', default: '3' },
      controllers: { type: 'string', default: '1' },
      gateways: { type: 'string', default: '2' },
      rate: { type: 'string', default: '600' },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const planned = {
    seed: Number(values.seed),
    faultMs: positive(values.minutes, 'minutes') * 60_000,
    kinds: possible(chosenFaults(values.faults, GROUP_FAULT_KINDS)),
  };
  if (values.explain) {
    for (const fault of plan(planned)) console.log(describe(fault));
    return 0;
  }
  return withDataDirectory(values['data-dir'], 'groups', (dataDir) =>
    run({
      ...planned,
      members: Number(values.members),
      languages: values.languages.split(','),
      areStatic: values.static,
      partitions: Number(values.partitions),
      brokers: Number(values.brokers),
      controllers: Number(values.controllers),
      gateways: Number(values.gateways),
      recordsPerSecond: Number(values.rate) / TIME_SCALE,
      set: settingsOf(values.set),
      dataDir,
      logLevel: values['log-level'],
      isNetworkFaulty: planned.kinds.some(isLinkFault),
    }),
  );
}

/** Cutting a member's link requires knowing which process owns each connection. */
function possible(kinds: readonly GroupFaultKind[]): readonly GroupFaultKind[] {
  if (canFindSocketOwners || !kinds.some(isLinkFault)) return kinds;
  const others = kinds.filter((kind) => !isLinkFault(kind));
  throw new Error(`Link faults require Linux. Run the others with --faults ${others.join() || 'none'}.`);
}

endWith(main);
