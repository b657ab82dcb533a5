import { checkResults } from './checker';
import type { QueueHistory, Sent } from './checker';

const sentRecord = (number: number, change: Partial<Sent> = {}): Sent => ({
  number,
  key: 'k',
  isBad: false,
  offset: { partition: 0, offset: number },
  ...change,
});
const workEvent = (number: number, atMs: number, worker = 'go-1') => ({ number, atMs, worker });

const GOOD: QueueHistory = {
  sent: [sentRecord(1), sentRecord(2), sentRecord(3, { isBad: true }), sentRecord(4, { offset: undefined })],
  worked: [workEvent(1, 0), workEvent(2, 1_000)],
  letters: [{ number: 3, deliveries: 3 }],
  faultPeriods: [{ fromMs: 4_000, untilMs: 5_000 }],
  interruptions: [],
  failuresOf: () => 0,
  deliveryCountLimit: 3,
};
const kindsOf = (change: Partial<QueueHistory>) => checkResults({ ...GOOD, ...change }).map(({ kind }) => kind);

test('the queue checker accepts a correct queue history', () => {
  expect(kindsOf({})).toEqual([]);
  // A new coordinator does not know which worker holds the record.
  expect(kindsOf({ worked: [...GOOD.worked, workEvent(2, 6_000, 'python-1')] })).toEqual([]);
});

test('the checker allows one reprocessing of a record for each failed delivery', () => {
  const history = (failures: number) => ({
    worked: [...GOOD.worked, workEvent(1, 1_500, 'python-1'), workEvent(1, 2_500)],
    failuresOf: () => failures,
  });
  expect(kindsOf(history(2))).toEqual([]);
  expect(kindsOf(history(1))).toEqual(['twice']);
});

test('the checker allows one reprocessing of each record that an interrupted worker may have held', () => {
  const interruption = { worker: 'go-1', fromMs: 0, untilMs: 1_200, maxRecords: 2 };
  const repeated = [...GOOD.worked, workEvent(1, 1_500, 'python-1'), workEvent(2, 1_600, 'python-1')];
  const kindsWith = (change: object, all = repeated) =>
    kindsOf({ worked: all, interruptions: [{ ...interruption, ...change }] });
  expect(kindsWith({})).toEqual([]);
  expect(kindsWith({ worker: 'go-2' })).toEqual(['twice', 'twice']);
  expect(kindsWith({ fromMs: 500 })).toEqual(['twice']);
  expect(kindsWith({ maxRecords: 1 })).toEqual(['twice']);
  expect(kindsWith({ maxRecords: 9 }, [...repeated, workEvent(2, 1_700, 'python-1')])).toEqual(['twice']);
});

test.each([
  ['lost', { worked: [workEvent(1, 0)] }],
  ['twice', { worked: [...GOOD.worked, workEvent(2, 3_000, 'python-1')] }],
  ['order', { worked: [workEvent(2, 0), workEvent(1, 1_000)] }],
  ['counts', { letters: [{ number: 3, deliveries: 2 }] }],
])('the queue checker reports %s', (kind, change) => {
  expect(kindsOf(change)).toEqual([kind]);
});

test('the queue checker requires a record that always fails to be dead-lettered', () => {
  expect(kindsOf({ letters: [], worked: [...GOOD.worked, workEvent(3, 2_000)] })).toEqual(['dead-letters']);
});
