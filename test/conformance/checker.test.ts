import { violations } from './checker';

test.each([
  [[1, 0, 2, 3], []],
  [[0, 1, 3], ['1 lost: 2']],
  [[0, 1, 1, 2, 3], ['1 duplicated: 1']],
  [[2, 1, 0, 3], ['1 reordered: 0']],
  [[0, 1, 2, 3, 4], ['1 unexpected: 4']],
])('the conformance checker evaluates the sequence %j for exactly-once delivery with two keys', (seen, expected) => {
  expect(violations(seen, { sent: 4, exactlyOnceWithKeys: 2 })).toEqual(expected);
});

test('at-least-once delivery allows duplicates and reordering, but no loss', () => {
  expect(violations([2, 0, 0, 1], { sent: 3 })).toEqual([]);
  expect(violations([2, 0, 0], { sent: 3 })).toEqual(['1 lost: 1']);
});
