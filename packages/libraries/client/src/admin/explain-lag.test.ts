import { BarnabasError } from '@barnabas/protocol';
import type { GroupLag, GroupMemberDescription, PartitionLag } from './group-admin-types.js';
import { paceVerdict, explainLag } from './explain-lag.js';

const ratesOf = (lag: number, read?: number, written?: number) => ({ lag, read, written });

test.each([
  ['Stable', 2, ratesOf(0, 0, 0), 'good', 'up to date'],
  ['Empty', 0, ratesOf(7), 'bad', 'no consumer is running'],
  ['PreparingRebalance', 2, ratesOf(7), 'warn', 'rebalancing'],
  ['Stable', 2, ratesOf(7), 'info', 'reading'],
  ['Stable', 2, ratesOf(900, 99, 100), 'good', 'keeping up'],
  ['Stable', 2, ratesOf(7, 0, 0), 'bad', 'consumers are not committing'],
  ['Stable', 2, ratesOf(30_000, 150, 50), 'info', 'catching up, about 5 minutes left'],
  ['Stable', 2, ratesOf(5_000, 0.5, 1_200), 'warn', 'consuming 30 per minute, producing 1,200 per second'],
] as const)(
  'a group in state %s with %i members and the rates %j gets the lag verdict %s: %s',
  (state, members, given, kind, text) => {
    expect(paceVerdict(state, members, given)).toEqual({ kind, text });
  },
);

const member = (clientId: string, epoch = 2): GroupMemberDescription => ({
  memberId: clientId,
  instanceId: '',
  rackId: '',
  clientId,
  clientHost: 'h',
  epoch,
  subscription: { topics: ['a'], pattern: '' },
  assignment: [],
  target: [],
});
const partition = (number: number, lag: number, more: Partial<PartitionLag> = {}): PartitionLag => ({
  topic: 'a',
  topicId: 'A',
  partition: number,
  committedOffset: 0,
  logEndOffset: lag,
  lag,
  lagMs: undefined,
  metadata: '',
  member: member('m'),
  error: undefined,
  ...more,
});
const group = (members: readonly string[], partitions: readonly PartitionLag[], state = 'Stable'): GroupLag => ({
  groupId: 'g',
  state: state as GroupLag['state'],
  epoch: 2,
  targetEpoch: 2,
  assignor: 'uniform',
  protocolType: '',
  coordinatorId: 1,
  members: members.map((name) => member(name, name === 'late' ? 1 : 2)),
  partitions,
});
const explain = (
  members: readonly string[],
  given: ReturnType<typeof ratesOf>,
  partitions = [partition(0, 5), partition(1, 5)],
) => explainLag(group(members, partitions), given).map(({ text }) => text);

test('explains why a consumer group is lagging', () => {
  expect(explain([], ratesOf(0), [])).toEqual(['The group has read nothing yet.']);
  expect(explain([], ratesOf(10), [partition(0, 10, { lagMs: 90_000 })])).toEqual([
    'No consumer is running, and 10 records are waiting, the oldest for about 2 minutes. A new consumer will resume from the committed offsets.',
  ]);
  expect(explain(['m'], ratesOf(1_000, 10, 20))).toEqual([
    'Records are consumed at 10 per second and produced at 20 per second, so the group falls behind. Start more consumers: up to 2 can share the partitions, and 1 consumer is running.',
  ]);
  expect(explain(['m', 'n'], ratesOf(1_000, 10, 20))[0]).toContain('add partitions');
  expect(explain(['m', 'n'], ratesOf(1_200, 30, 20))[0]).toContain('will catch up in about 2 minutes');
  const [assigning] = explainLag(group(['m', 'late'], [partition(0, 5)], 'Reconciling'), ratesOf(5));
  expect(assigning?.text).toContain('late at h has yet to release some partitions.');
});

test('names the partitions and consumers that cause the lag of a group', () => {
  const error = new BarnabasError('NETWORK_EXCEPTION', 'no route');
  const uneven = [partition(0, 90), partition(1, 5), partition(2, 4), partition(3, 1, { member: undefined })];
  expect(explain(['m', 'n'], ratesOf(100, 0, 0), [...uneven, partition(4, 0, { error })])).toEqual([
    'The leader of a-4 is not responding: no route',
    '2 consumers are connected (m at h, n at h), but nothing was committed recently. The consumers are taking a long time over a record, are failing and retrying, or do not commit.',
    'No consumer is assigned a-3, because none subscribes to its topic.',
    '90% of the lag is in a-0, assigned to m at h. Either its keys are more frequent than others, or its consumer is slower.',
  ]);
});
