import { check } from './checker';
import type { Found, History } from './checker';

const record = (sequence: number, offset: number, producer = 'p'): Found => ({
  producer,
  partition: 0,
  sequence,
  offset,
});

/** Three records sent, acknowledged and found. */
const good: History = {
  sent: [record(0, -1), record(1, -1), record(2, -1)],
  acknowledged: [record(0, 10), record(1, 11), record(2, 12)],
  found: [record(0, 10), record(1, 11), record(2, 12)],
};

const kinds = (history: Partial<History>) => check({ ...good, ...history }).map(({ kind }) => kind);

describe('crash history checker', () => {
  it('the crash checker accepts a correct history', () => expect(kinds({})).toEqual([]));

  it('the crash checker accepts an unacknowledged record, whether or not it is in the log', () => {
    expect(kinds({ acknowledged: good.acknowledged.slice(0, 2) })).toEqual([]);
    expect(kinds({ acknowledged: good.acknowledged.slice(0, 2), found: good.found.slice(0, 2) })).toEqual([]);
  });

  it('the crash checker reports a lost acknowledged record', () =>
    expect(kinds({ found: good.found.slice(0, 2) })).toEqual(['lost-write']));

  it('the crash checker reports a duplicate record', () =>
    expect(kinds({ found: [...good.found, record(2, 13)] })).toEqual(['duplicate']));

  it('the crash checker reports a record that is not at its acknowledged offset', () =>
    expect(kinds({ found: [record(0, 10), record(1, 11), record(2, 14)] })).toEqual(['inconsistent-offsets']));

  it('the crash checker reports records that are out of order', () =>
    expect(kinds({ acknowledged: [], found: [record(0, 10), record(2, 11), record(1, 12)] })).toEqual([
      'nonmonotonic-send',
    ]));

  it('the crash checker reports a record that was never sent', () =>
    expect(kinds({ found: [...good.found, record(7, 13, 'q')] })).toEqual(['unsent']));
});
