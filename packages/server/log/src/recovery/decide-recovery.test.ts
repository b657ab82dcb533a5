import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { decideRecovery } from './decide-recovery.js';
import type { RecoveryFacts, RecoveryOutcome } from './decide-recovery.js';

const INTACT: RecoveryFacts = {
  defect: undefined,
  endOffset: 10,
  latestEpoch: 2,
  syncedTo: 10,
  isResumed: false,
  highWatermark: 10,
  sealedOffset: 10,
  doubt: undefined,
  isSynced: true,
  leaderEpoch: 2,
  isLossAccepted: false,
};

/** How the facts of each row differ from those of an intact log. Some also match a later row. */
const ROWS: Record<RecoveryOutcome, readonly Partial<RecoveryFacts>[]> = {
  'damaged-end': [
    { defect: 'unreadable-end' },
    { defect: 'unreadable-end', isSynced: false },
    { defect: 'bad-last-batch' },
  ],
  damaged: [
    { defect: 'unreadable', isSynced: false },
    { defect: 'unreadable', isLossAccepted: true, latestEpoch: 3 },
    { defect: 'gap', syncedTo: 11, isSynced: false },
    { defect: 'gap', highWatermark: 11 },
    { defect: 'gap', sealedOffset: 11 },
    { defect: 'gap', doubt: 'gap' },
    { defect: 'gap', doubt: 'journal' },
    { defect: 'bad-last-batch', highWatermark: 11 },
    { defect: 'bad-last-batch', isSynced: false, doubt: 'gap' },
  ],
  'future-epoch': [{ latestEpoch: 3 }, { latestEpoch: 3, doubt: 'journal' }, { latestEpoch: 3, isLossAccepted: true }],
  'journal-lost': [{ doubt: 'journal' }, { doubt: 'journal', highWatermark: 11 }],
  'files-missing': [
    { highWatermark: 11 },
    { highWatermark: 11, isResumed: true },
    { sealedOffset: 11, isSynced: false },
    { sealedOffset: 11, isSynced: false, defect: 'gap' },
  ],
  'torn-tail': [
    { defect: 'gap' },
    { defect: 'gap', isSynced: false, highWatermark: 11 },
    { defect: 'bad-last-batch', isSynced: false },
  ],
  resumed: [{ isResumed: true }],
  intact: [
    {},
    { doubt: 'gap' },
    { doubt: 'end' },
    { doubt: 'disk' },
    { highWatermark: 11, isSynced: false },
    { highWatermark: 11, doubt: 'journal', isLossAccepted: true },
  ],
};

describe.each(Object.entries(ROWS))('the outcome of recovery is %s', (outcome, cases) => {
  test.each(cases)('for a log with %j', (facts) => {
    expect(decideRecovery({ ...INTACT, ...facts })).toBe(outcome);
  });
});

test('the protocol page lists the same outcomes of recovery, in the same order', () => {
  const page = readFileSync(join(__dirname, '../../../../../docs/protocols/partition-log.md'), 'utf8');
  const table = page.split('\n\n').find((block) => block.startsWith('| Outcome |')) ?? '';
  expect([...table.matchAll(/^\| `([a-z-]+)`/gm)].map(([, outcome]) => outcome)).toEqual(Object.keys(ROWS));
});
