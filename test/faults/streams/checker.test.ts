import { compare } from './checker';
import type { Written, WrittenRecord } from './checker';

const record = (key: string, value: string, timestamp = 0): WrittenRecord => ({ key, value, timestamp });

const right: Written = {
  lines: [record('', 'a b'), record('', 'a')],
  clicks: [record('k', 'c1', 1_000)],
  views: [record('k', 'v1', 0), record('k', 'v2', 2_000), record('k', 'v3', 2_001), record('other', 'v4', 1_000)],
  counts: [record('a', '1'), record('b', '1'), record('a', '2')],
  pairs: [record('k', 'c1 v2'), record('k', 'c1 v1')],
};

const kinds = (written: Partial<Written>) => compare({ ...right, ...written }, 1_000).map(({ kind }) => kind);

test('the streams checker accepts results in which each record is counted once', () => {
  expect(kinds({})).toEqual([]);
});

test('the streams checker reports records that are counted twice or not at all', () => {
  expect(kinds({ counts: [...right.counts, record('a', '3')] })).toEqual(['wrong-count']);
  expect(kinds({ counts: [...right.counts, record('a', '2')] })).toEqual(['repeated']);
  expect(kinds({ counts: right.counts.slice(1) })).toEqual(['missing']);
  expect(kinds({ counts: right.counts.slice(0, 2) })).toEqual(['wrong-count']);
});

test('the streams checker reports join pairs that are missing, duplicated or outside the window', () => {
  expect(kinds({ pairs: right.pairs.slice(1) })).toEqual(['wrong-pairs']);
  expect(kinds({ pairs: [...right.pairs, ...right.pairs] })).toEqual(['wrong-pairs', 'wrong-pairs']);
  expect(kinds({ pairs: [...right.pairs, record('k', 'c1 v3')] })).toEqual(['wrong-pairs']);
});
