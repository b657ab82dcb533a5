import { check } from './checker';
import type { History, Served } from './checker';

const record = (id: number, offset = id) => ({ topic: 't', partition: 0, offset, id, isIntact: true });
const history: History = {
  topics: ['t'],
  records: [record(1)],
  keys: new Map([
    ['kept', { id: 10, isDeleted: false, mayBeDeleted: false }],
    ['deleted', { id: 11, isDeleted: true, mayBeDeleted: false }],
  ]),
  transactions: [
    { ids: [2, 3], outcome: 'committed' },
    { ids: [4, 5], outcome: 'aborted' },
    { ids: [6, 7], outcome: 'committing' },
  ],
  committedOffset: 5,
};
const records = [record(1), record(2), record(3)];
const served: Served = { topics: ['t'], records, keys: new Map([['kept', 10]]), committedOffset: 5 };

test('the power loss checker accepts writes that were in flight, whether or not they survived', () => {
  expect(check(history, served)).toEqual([]);
  const later = { records: [...records, record(6), record(7)], keys: new Map([['kept', 12]]), committedOffset: 6 };
  expect(check(history, { ...served, ...later })).toEqual([]);
});

test.each<[string, Partial<Served>]>([
  ['lost-topic', { topics: [] }],
  ['lost-write', { records: records.slice(1) }],
  ['lost-write', { records: [record(1, 9), ...records.slice(1)] }],
  ['corrupt-record', { records: [...records, { ...record(9), isIntact: false }] }],
  ['duplicate', { records: [...records, record(3, 4)] }],
  ['stale-key', { keys: new Map() }],
  ['stale-key', { keys: new Map([...served.keys, ['deleted', 9]]) }],
  ['lost-commit', { records: records.slice(0, 2) }],
  ['aborted-read', { records: [...records, record(4)] }],
  ['torn-transaction', { records: [...records, record(6)] }],
  ['lost-offset', { committedOffset: 4 }],
])('the power loss checker reports %s', (kind, change) => {
  expect(check(history, { ...served, ...change })).toEqual([expect.stringMatching(`^${kind}: `)]);
});
