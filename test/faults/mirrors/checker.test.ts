/** Injects each kind of damage that the drill must detect into a correct history. */
import {
  differences,
  hiddenLag,
  checkTruncations,
  checkJobDeliveries,
  checkPositions,
  checkResumedReads,
} from './checker';
import type { LoggedRecord } from './checker';

const topicPartition = { topic: 'orders', partition: 0 };
const record = (offset: number, value = `${offset}`): LoggedRecord => ({
  ...topicPartition,
  offset,
  timestamp: 1,
  key: null,
  value,
});
const log = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => record(from + index));

test('the mirror checker verifies that a mirror has the same records at the same offsets', () => {
  expect(differences(log(0, 10), log(0, 8))).toEqual([]);
  expect(differences(log(0, 10), [...log(0, 7), record(7, 'another')])).toHaveLength(1);
  expect(differences(log(0, 10), [...log(0, 3), ...log(4, 8)])).toEqual([expect.stringContaining('orders-0@3')]);
  expect(differences(log(0, 5), log(0, 6))).toHaveLength(1);
});

test('the mirror checker verifies that the reported lag does not understate the real lag', () => {
  const sent = log(0, 10).map((item) => ({ ...item, at: item.offset * 100 }));
  const stated = { ...topicPartition, askedAt: 2_000, endOffset: 6, lag: 4 };
  expect(hiddenLag(sent, [{ ...stated, lagMs: 1_400 }])).toEqual([]);
  expect(hiddenLag(sent, [{ ...stated, lagMs: 1_350 }])).toEqual([expect.stringContaining('orders-0@6')]);
  expect(hiddenLag(sent, [{ ...stated, lagMs: -1 }])).toEqual([]);
});

test('the mirror checker verifies that a group resumes at its last commit or at the end of the mirror', () => {
  const commits = [3, 6, 9].map((offset) => ({ ...topicPartition, offset, at: offset * 100 }));
  const check = (offset: number, end: number, asOf: number) =>
    checkPositions(commits, [{ ...topicPartition, offset }], new Map([['orders-0', end]]), asOf);
  expect(check(6, 20, 700)).toEqual([]);
  expect(check(9, 20, 700)).toEqual([]);
  expect(check(5, 5, 700)).toEqual([]);
  expect(check(3, 20, 700)).toHaveLength(1);
  expect(check(10, 20, 700)).toHaveLength(1);
});

test('the mirror checker verifies that a group resumes without duplicating or skipping records', () => {
  const positions = [{ ...topicPartition, offset: 4 }];
  expect(checkResumedReads(log(0, 8), positions, log(4, 8))).toEqual([]);
  expect(checkResumedReads(log(0, 8), positions, log(3, 8))).toHaveLength(1);
  expect(checkResumedReads(log(0, 8), positions, log(5, 8))).toHaveLength(1);
  expect(checkResumedReads(log(0, 8), positions, log(4, 7))).toHaveLength(1);
  expect(checkResumedReads(log(0, 8), positions, [...log(4, 8), record(7)])).toHaveLength(1);
});

test('the mirror checker verifies that queue jobs run once, in one cluster, on time and with the right delivery count', () => {
  const job = (value: string, dueMs = 0, isHard = false) => ({ value, dueMs, isHard });
  const delivery = (value: string, deliveryCount = 1, isDone = true) => ({ value, deliveryCount, isDone, at: 50 });
  const [jobs, first] = [
    [job('a'), job('b', 0, true), job('c', 40)],
    [delivery('a'), delivery('b', 1, false)],
  ];
  expect(checkJobDeliveries(jobs, first, [delivery('b', 2), delivery('c')])).toEqual([]);
  expect(checkJobDeliveries(jobs, first, [delivery('a'), delivery('b', 2), delivery('c')])).toHaveLength(1);
  expect(checkJobDeliveries(jobs, first, [delivery('b'), delivery('c')])).toHaveLength(1);
  expect(checkJobDeliveries(jobs, first, [delivery('b', 2)])).toHaveLength(1);
  expect(checkJobDeliveries([job('c', 60)], [], [delivery('c')])).toHaveLength(1);
  expect(checkJobDeliveries([job('c')], [], [delivery('c'), delivery('c')])).toHaveLength(1);
  const retried = (at: number) => [delivery('b', 1, false), { ...delivery('b', 2, false), at }];
  expect(checkJobDeliveries([job('b')], retried(60_000), [delivery('b', 3)])).toEqual([]);
  expect(checkJobDeliveries([job('b')], retried(1_000), [delivery('b', 3)])).toHaveLength(1);
});

test('the mirror checker verifies that only unmirrored records of the old cluster are truncated', () => {
  const current = [...log(0, 6), record(6, 'new'), record(7, 'new')];
  const check = (fromOffset: number, toOffset: number) =>
    checkTruncations(log(0, 8), current, [{ ...topicPartition, fromOffset, toOffset }]);
  expect(check(6, 8)).toEqual([]);
  expect(check(5, 8)).toHaveLength(1);
  expect(check(7, 8)).toHaveLength(1);
  expect(checkTruncations(log(0, 8), current, [])).toHaveLength(2);
});
