import type { PartitionImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { chooseUncleanLeader } from './unclean-choice.js';

const { ONLINE, DAMAGED, FAILED } = internal.LogCondition;
type Log = internal.InspectedLog;

function log(
  logEndOffset: number,
  fields: Partial<internal.LogSummary> = {},
  condition: internal.LogCondition = ONLINE,
): Log {
  const offsets = { logStartOffset: 0, logEndOffset, highWatermark: logEndOffset, undecidedFromOffset: -1 };
  const epochs = logEndOffset > 0 ? [{ leaderEpoch: 0, startOffset: 0 }] : [];
  return { condition, summary: { ...offsets, gaps: [], tieredGaps: [], epochs, isEndKnown: true, ...fields } };
}

const damaged = (fromOffset: number, toOffset: number): Log => log(100, { gaps: [{ fromOffset, toOffset }] }, DAMAGED);
const tiered = (fromOffset: number, toOffset: number): Log =>
  log(100, { gaps: [{ fromOffset, toOffset }], tieredGaps: [{ fromOffset, toOffset }] }, DAMAGED);
const wiped = log(0, { isEndKnown: false }, DAMAGED);
/** A lost disk whose first 80 records are in tiered storage. */
const restorable = log(
  80,
  {
    highWatermark: 0,
    gaps: [{ fromOffset: 0, toOffset: 80 }],
    tieredGaps: [{ fromOffset: 0, toOffset: 80 }],
    epochs: [{ leaderEpoch: 0, startOffset: 79 }],
    isEndKnown: false,
  },
  DAMAGED,
);
const newer = log(60, {
  epochs: [
    { leaderEpoch: 0, startOffset: 0 },
    { leaderEpoch: 1, startOffset: 50 },
  ],
});

/** Broker 1 is the last in-sync replica. A silent broker is serving, but does not respond. */
function choose(
  logs: readonly (Log | 'down' | 'silent')[],
  isAutomatic = false,
  state: Partial<PartitionImage> = {},
  skipsFailed = false,
): string | undefined {
  const none = {
    addingReplicas: [],
    removingReplicas: [],
    eligibleLeaderReplicas: [],
    lastKnownElr: [],
    offlineReplicas: [],
  };
  const replicas = logs.map((_, index) => index + 1);
  const partition = { ...none, replicas, isr: [1], leader: -1, leaderEpoch: 5, partitionEpoch: 5, ...state };
  const inspected = new Map(logs.flatMap((one, index) => (typeof one === 'string' ? [] : [[index + 1, one] as const])));
  const serves = (id: number): boolean => logs[id - 1] !== 'down';
  const choice = chooseUncleanLeader(partition, inspected, { serves, isAutomatic, skipsFailed });
  if (choice === undefined) return undefined;
  const { lostOffsets, uncertainFromOffset, unaskedBrokers } = choice.loss;
  return [
    `broker ${choice.brokerId}`,
    ...lostOffsets.map(({ fromOffset, toOffset }) => `loses ${fromOffset}-${toOffset}`),
    ...(uncertainFromOffset < 0 ? [] : [`unknown from ${uncertainFromOffset}`]),
    ...unaskedBrokers.map((id) => `without ${id}`),
  ].join(', ');
}

test.each([
  ['a damaged log over a short one', [damaged(25, 26), log(90)], 'broker 1, loses 25-26'],
  ['a short log over one that has lost more', [damaged(0, 80), log(90)], 'broker 2, loses 90-100'],
  ['a complete log over a damaged one', [damaged(25, 26), log(100)], 'broker 2'],
  ['a log whose gap is in tiered storage over a short one', [tiered(0, 80), log(90)], 'broker 1, loses 0-80'],
  ['a complete log over one whose gap is in tiered storage', [tiered(0, 80), log(100)], 'broker 2'],
  ['the log that needs less from tiered storage', [tiered(0, 80), tiered(10, 11)], 'broker 2, loses 10-11'],
  [
    'a lost disk that tiered storage restores over a short log',
    [restorable, log(10)],
    'broker 1, loses 0-80, unknown from 0',
  ],
  ['a complete log over a lost disk that tiered storage restores', [restorable, log(80)], 'broker 2, unknown from 80'],
  [
    'a damaged log over tiered records that it has replaced',
    [restorable, log(60, { ...newer.summary, gaps: [{ fromOffset: 5, toOffset: 6 }] }, DAMAGED)],
    'broker 2, loses 5-6, loses 60-80, unknown from 60',
  ],
  ['the less damaged log', [damaged(10, 30), damaged(70, 71)], 'broker 2, loses 70-71'],
  [
    'a committed record over an uncommitted one',
    [log(100, { highWatermark: 99, gaps: [{ fromOffset: 5, toOffset: 6 }] }, DAMAGED), log(99)],
    'broker 2, loses 99-100',
  ],
  ['the longer log', ['down', log(10), log(20)], 'broker 3, unknown from 20, without 1'],
  ['a later epoch over a longer log', ['down', log(90), newer], 'broker 3, loses 50-90, unknown from 60, without 1'],
  ['any records over an empty disk', [wiped, log(1)], 'broker 2, unknown from 1'],
  ['the empty log that skips offsets', [wiped, log(0)], 'broker 1, unknown from 0'],
  ['an unknown log over an empty one', [wiped, log(0), 'silent'], 'broker 3, unknown from 0, without 3'],
  [
    'an expired log over an older one',
    ['down', log(50), log(90, { logStartOffset: 90 })],
    'broker 3, unknown from 90, without 1',
  ],
  ['a complete log on a full disk', [log(14, {}, FAILED), log(8)], 'broker 1'],
] as const)('elects %s', (_, logs, expected) => {
  expect(choose(logs)).toBe(expected);
});

test('an automatic election accepts damage only instead of a larger loss', () => {
  expect(choose([damaged(25, 26), log(20)], true)).toBe('broker 1, loses 25-26');
  expect(choose([damaged(25, 26), 'down'], true)).toBeUndefined();
});

test('an automatic election tries a replica with a disk error only instead of a larger loss', () => {
  const failed = log(14, {}, FAILED);
  expect(choose([failed, log(8)], true)).toBe('broker 1');
  expect(choose([failed, log(14)], true)).toBe('broker 2');
  expect(choose([failed, 'down'], true)).toBeUndefined();
  expect(choose([failed, log(8)], true, {}, true)).toBe('broker 2, loses 8-14');
});

test('uses the metadata for brokers that cannot be asked', () => {
  const lostReplicas = [{ brokerId: 1, fromOffset: 25, toOffset: undefined }];
  expect(choose(['silent', log(20)], false, { lostReplicas, offlineReplicas: [1] })).toMatch(/^broker 1/);
  expect(choose(['down', 'silent', 'silent'], false, { lastKnownElr: [3] })).toMatch(/^broker 3/);
  expect(choose(['silent'], false, { offlineReplicas: [1] })).toBeUndefined();
});
