/** All injected bugs of the broker scenario. */
import * as inCheckpoints from './checkpoint-bugs.js';
import * as onDisk from './disk-bugs.js';
import * as inJournal from './journal-bugs.js';
import * as inLog from './log-bugs.js';
import type { BrokerBug } from './injected-bug.js';

export const NO_BUG: BrokerBug = { name: 'none', description: 'no bug is injected', caughtBy: [] };

export const BROKER_BUGS: readonly BrokerBug[] = [
  ...Object.values(onDisk),
  ...Object.values(inJournal),
  ...Object.values(inCheckpoints),
  ...Object.values(inLog),
];
