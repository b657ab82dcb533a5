import { checkKills } from './kills-checker.js';
import type { ConsumerEvent, History, Placed, TopicHistory } from './kills-checker.js';

/** Every other offset, as between the markers of transactions. */
const log = (...values: readonly number[]): readonly Placed[] =>
  values.map((value, index) => ({ partition: 0, offset: 2 * index, value }));
const read = (value: number, offset = 2 * value): ConsumerEvent => ({ type: 'read', partition: 0, offset, value });
const commit = (offset: number): ConsumerEvent => ({ type: 'commit', partition: 0, offset });
const topic = (...values: readonly number[]): TopicHistory => ({
  stored: log(...values),
  consumed: log(...values).map(({ value, offset }) => read(value, offset)),
});
const reading = (...consumed: readonly ConsumerEvent[]): Partial<History> => ({
  copy: { stored: log(0, 1, 2), consumed },
});
const GOOD: History = {
  acknowledged: log(0, 1),
  original: topic(0, 1, 2),
  copy: topic(0, 1, 2),
  stretches: [{ name: 'without broker 1', done: { producer: 3 } }],
};

describe('kill test checker', () => {
  it('the checker accepts an unacknowledged record, and a consumer that rewinds to its committed offset', () => {
    expect(checkKills({ ...GOOD, ...reading(read(0), commit(1), read(1), read(2), read(1), read(2)) })).toEqual([]);
  });

  it.each<[string, Partial<History>]>([
    ['lost: 3 was acknowledged at offset 6', { acknowledged: log(0, 1, 2, 3) }],
    ['lost: 2 was acknowledged at offset 2', { acknowledged: log(0, 2) }],
    ['lost: 1 of partition 0 is not in the copy', { copy: topic(0, 2) }],
    ['invented: 3', { copy: topic(0, 1, 2, 3) }],
    ['original: twice: 2', { original: topic(0, 1, 2, 2) }],
    ['copy: twice: 1', { copy: topic(0, 1, 1, 2) }],
    ['original: out of order: 1', { acknowledged: log(0), original: topic(0, 2, 1) }],
    ['copy: out of order: 0', { copy: topic(1, 0, 2) }],
    ['copy: read, and not stored: 1 at offset 1', reading(read(0), read(1, 1), read(1), read(2))],
    ['copy: read again: offset 2', reading(read(0), read(1), commit(3), read(1), read(2))],
    ['copy: skipped: the record before offset 4', reading(read(0), read(2))],
    ['copy: skipped: the end', reading(read(0), read(1))],
    ['no progress: copier', { stretches: [{ name: 'without broker 1', done: { producer: 3, copier: 0 } }] }],
    ['no progress: no broker', { stretches: [] }],
  ])('the kill test checker reports "%s"', (problem, fault) => {
    expect(checkKills({ ...GOOD, ...fault })).toEqual([expect.stringContaining(problem)]);
  });
});
