import { checkCounts } from './flink-checker.js';

test('the Flink checker accepts output with interleaved keys', () => {
  expect(checkCounts(['a:1:1', 'ab:1:1', 'ab:2:2', 'a:2:2'], ['a', 'ab'], 2)).toEqual([]);
});

test.each([
  ['a duplicate', ['a:1:1', 'a:1:1', 'a:2:2']],
  ['a gap', ['a:2:2']],
  ['a missing last result', ['a:1:1']],
  ['reordered results', ['a:2:2', 'a:1:1']],
  ['lost state', ['a:1:1', 'a:2:1']],
])('the Flink checker reports %s', (_, results) => {
  expect(checkCounts(results, ['a'], 2)).toHaveLength(1);
});
