/** Synthetic histories: a correct one, and one for each anomaly. */
import { check } from './checker';
import { FINAL } from './history';
import type { History, Operation, Poll, Send } from './history';
import { checkTransactions } from './transaction-checker';

type Outcome = Send['outcome'];
const send = (transaction: number, value: number, partition: number, outcome: Outcome = 'ok'): Send => ({
  kind: 'send',
  process: 'w',
  partition,
  values: [value],
  mayDuplicate: false,
  isContiguous: true,
  outcome,
  offset: undefined,
  transaction,
});
const begin = (transaction: number, process = 'w'): Operation => ({ kind: 'begin', process, transaction });
const request = (transaction: number): Operation => ({ kind: 'ask', transaction });
/** `[offset, value]`. */
const poll = (process: string, partition: number, ...records: readonly (readonly [number, number])[]): Poll => ({
  kind: 'poll',
  process,
  partition,
  offsets: records.map(([offset]) => offset),
  values: records.map(([, value]) => value),
});
const kinds = (...history: Operation[]) => checkTransactions(history).map(({ kind }) => kind);

const first = [begin(1), send(1, 10, 0), send(1, 11, 1), request(1)];
const second = [begin(2), send(2, 12, 0), request(2)];

test('the checker accepts transactions that are complete and in order, or entirely absent', () => {
  const history = [...first, poll('r', 0, [0, 10]), ...second, begin(3), send(3, 13, 1, 'info'), request(3)];
  expect(kinds(...history, poll(FINAL, 0, [0, 10], [2, 12]), poll(FINAL, 1, [0, 11]))).toEqual([]);
});

test('the transaction checker reports precommitted-read for a record that was consumed before its commit was requested', () =>
  expect(kinds(begin(1), send(1, 10, 0), poll('r', 0, [0, 10]), request(1), poll(FINAL, 0, [0, 10]))).toEqual([
    'precommitted-read',
  ]));

test('the transaction checker reports a torn (partially visible) transaction', () =>
  expect(kinds(...first, poll(FINAL, 0, [0, 10]))).toEqual(['torn']));

test('the transaction checker reports a write cycle (G0) when the transactions of one transactional id are reordered', () =>
  expect(kinds(...first, ...second, poll(FINAL, 0, [0, 12], [2, 10]), poll(FINAL, 1, [0, 11]))).toEqual(['G0']));

test('the transaction checker reports a cycle (G1c) when a record that was read before a transaction began appears after it', () => {
  const other = [begin(2, 'v'), send(2, 12, 0), request(2)];
  const final = [poll(FINAL, 0, [0, 12], [2, 10]), poll(FINAL, 1, [0, 11])];
  expect(kinds(...first, poll('r', 1, [0, 11]), ...other, ...final)).toEqual(['G1c']);
  expect(kinds(...first, ...other, poll('r', 1, [0, 11]), ...final)).toEqual([]);
});

describe('the history checker also covers transactional records', () => {
  const anomalyKinds = (...history: History) => check(history).anomalies.map(({ kind }) => kind);
  const reads = (...records: readonly (readonly [number, number])[]) => [
    poll('r', 0, ...records),
    poll(FINAL, 0, ...records),
  ];

  test('the transaction checker reports an aborted read (G1a) for a visible record of an aborted transaction', () =>
    expect(anomalyKinds(begin(1), send(1, 10, 0, 'fail'), ...reads([0, 10]))).toEqual(['G1a', 'G1a']));
  test('the transaction checker reports lost-write for a missing record of a committed transaction', () =>
    expect(anomalyKinds(begin(1), send(1, 10, 0), request(1), ...second, ...reads([2, 12]))).toEqual(['lost-write']));
  test('the transaction checker reports a duplicate transactional record', () =>
    expect(anomalyKinds(begin(1), send(1, 10, 0), request(1), ...reads([0, 10], [1, 10]))).toEqual(['duplicate']));
});
