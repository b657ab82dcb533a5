/** Synthetic histories: a correct one, and one for each anomaly. */
import { check } from './checker';
import { FINAL } from './history';
import type { History, Operation, Poll, Send } from './history';

let nextProcess = 0;
const send = (values: number[], offset?: number, more: Partial<Send> = {}): Send => ({
  kind: 'send',
  process: more.process ?? `p${nextProcess++}`,
  partition: 0,
  values,
  mayDuplicate: false,
  isContiguous: true,
  outcome: offset === undefined ? 'info' : 'ok',
  offset,
  ...more,
});
/** A poll of `[offset, value]`. */
const poll = (process: string, ...records: readonly (readonly [number, number])[]): Poll => ({
  kind: 'poll',
  process,
  partition: 0,
  offsets: records.map(([offset]) => offset),
  values: records.map(([, value]) => value),
});
const a = { process: 'a' };
/** Three sends of one producer, acknowledged; a reader that saw them in two polls. */
const sends = [send([10], 0, a), send([11], 1, a), send([12], 2, a)];
const reads = [poll('r', [0, 10]), poll('r', [1, 11], [2, 12])];
const final = poll(FINAL, [0, 10], [1, 11], [2, 12]);

const kinds = (...history: Operation[]) => check(history).anomalies.map(({ kind }) => kind);
const declared = (...history: Operation[]) => check(history).declared.map(({ kind }) => kind);

describe('chaos history checker', () => {
  it('the chaos checker accepts a correct history', () => expect(kinds(...sends, ...reads, final)).toEqual([]));

  it('the chaos checker accepts a write with an unknown outcome, whether or not the record is in the log', () => {
    expect(kinds(...sends, send([13]), ...reads, final)).toEqual([]);
    expect(kinds(...sends, send([13]), ...reads, poll(FINAL, [0, 10], [1, 11], [2, 12], [3, 13]))).toEqual([]);
  });

  it('the checker accepts gaps in offsets', () =>
    expect(
      kinds(send([10], 0, a), send([11], 5, a), poll('r', [0, 10], [5, 11]), poll(FINAL, [0, 10], [5, 11])),
    ).toEqual([]));

  it('the checker accepts a consumer that restarts at another offset', () =>
    expect(kinds(...sends, ...reads, { kind: 'assign', process: 'r' }, poll('r', [0, 10]), final)).toEqual([]));

  it('the chaos checker reports lost-write for an acknowledged record that is missing', () =>
    expect(kinds(...sends, ...reads.slice(0, 1), poll('r', [1, 11]), poll(FINAL, [0, 10], [1, 11]))).toEqual([
      'lost-write',
    ]));

  it('the chaos checker reports lost-write for a consumed record that is missing', () =>
    expect(kinds(...sends, send([13]), ...reads, poll('r', [3, 13]), final)).toEqual(['lost-write']));

  it('the chaos checker reports "unseen" for a record that no consumer received', () =>
    expect(kinds(...sends, poll('r', [0, 10], [1, 11]), final)).toEqual(['unseen']));

  it('the chaos checker reports a duplicate record', () =>
    expect(kinds(...sends, ...reads, poll(FINAL, [0, 10], [1, 11], [2, 12], [3, 12]))).toEqual(['duplicate']));

  it('the chaos checker counts duplicates that the API allows separately from other duplicates', () => {
    const history: History = [
      send([10], 1, { ...a, mayDuplicate: true }),
      poll('r', [0, 10], [1, 10]),
      poll(FINAL, [0, 10], [1, 10]),
    ];
    expect(kinds(...history)).toEqual([]);
    expect(declared(...history)).toEqual(['duplicate']);
  });

  it('the chaos checker reports inconsistent-offsets for two values at one offset', () => {
    const history = [send([13], 2), ...sends, ...reads, poll(FINAL, [0, 10], [1, 11], [2, 12], [3, 13])];
    expect(kinds(...history)).toContain('inconsistent-offsets');
  });

  it('the chaos checker reports inconsistent-offsets when two consumers disagree', () =>
    expect(
      kinds(...sends, send([13]), ...reads, { kind: 'assign', process: 's' }, poll('s', [2, 13]), final),
    ).toContain('inconsistent-offsets'));

  it('the chaos checker reports inconsistent-offsets when a record is not at its acknowledged offset', () =>
    expect(kinds(...sends.slice(0, 2), send([12], 7, a), ...reads, final)).toEqual(['inconsistent-offsets']));

  it('the chaos checker reports "unsent" for a record that no producer sent', () => {
    expect(kinds(...sends, ...reads, poll(FINAL, [0, 10], [1, 11], [2, 12], [3, 99]))).toEqual(['unsent']);
    const elsewhere = send([13], undefined, { partition: 1 });
    expect(kinds(...sends, elsewhere, ...reads, poll('r', [3, 13]), final)).toContain('unsent');
  });

  it('the chaos checker reports G1a (aborted read) for a failed write that is visible', () => {
    const failed = send([13], undefined, { outcome: 'fail' });
    expect(kinds(...sends, failed, ...reads, poll(FINAL, [0, 10], [1, 11], [2, 12], [3, 13]))).toEqual(['G1a']);
  });

  it('the chaos checker reports nonmonotonic-send for acknowledged records that are out of order', () =>
    expect(
      kinds(send([10], 1, a), send([11], 0, a), poll('r', [0, 11], [1, 10]), poll(FINAL, [0, 11], [1, 10])),
    ).toEqual(['nonmonotonic-send']));

  it('the chaos checker reports nonmonotonic-send even if the first record was not acknowledged', () =>
    expect(
      kinds(send([10], undefined, a), send([11], 0, a), poll('r', [0, 11], [1, 10]), poll(FINAL, [0, 11], [1, 10])),
    ).toEqual(['nonmonotonic-send']));

  it('the checker allows reordering after a non-idempotent producer gave up on the first record', () => {
    const late = send([10], undefined, { ...a, mayDuplicate: true });
    expect(kinds(late, send([11], 0, a), poll('r', [0, 11], [1, 10]), poll(FINAL, [0, 11], [1, 10]))).toEqual([]);
  });

  it('the chaos checker reports int-nonmonotonic-send for reordering within one send', () =>
    expect(kinds(send([10, 11], 1, a), poll('r', [0, 11], [1, 10]), poll(FINAL, [0, 11], [1, 10]))).toEqual([
      'int-nonmonotonic-send',
    ]));

  it('the chaos checker reports int-send-skip, and counts it separately if the API does not promise contiguous offsets', () => {
    const history = (isContiguous: boolean) => [
      send([10, 12], 0, { ...a, isContiguous }),
      send([11], 1),
      ...reads,
      final,
    ];
    expect(kinds(...history(true))).toEqual(['int-send-skip']);
    expect(kinds(...history(false))).toEqual([]);
    expect(declared(...history(false))).toEqual(['int-send-skip']);
  });

  it('the chaos checker reports nonmonotonic-poll between polls and int-nonmonotonic-poll within one', () => {
    expect(kinds(...sends, ...reads, poll('r', [1, 11]), poll('r', [2, 12]), final)).toEqual(['nonmonotonic-poll']);
    expect(kinds(...sends, poll('r', [0, 10], [1, 11], [1, 11], [2, 12]), final)).toEqual(['int-nonmonotonic-poll']);
  });

  it('the chaos checker reports poll-skip between polls and int-poll-skip within one', () => {
    const other = poll('s', [0, 10], [1, 11], [2, 12]);
    expect(kinds(...sends, other, poll('r', [0, 10]), poll('r', [2, 12]), final)).toEqual(['poll-skip']);
    expect(kinds(...sends, other, poll('r', [0, 10], [2, 12]), final)).toEqual(['int-poll-skip']);
  });
});
