import { firstNotBefore } from './binary-search.js';

test.each([
  [[], 5, 0],
  [[7], 5, 0],
  [[3], 5, 1],
  [[1, 5, 5, 9], 5, 1],
  [[1, 2, 3], 5, 3],
])('in %j, binary search finds the first item not below %d at index %d', (items, wanted, index) => {
  expect(firstNotBefore(items, (item) => item < wanted)).toBe(index);
});

test('binary search does not examine items before the start index', () => {
  const examined: number[] = [];
  const isBefore = (item: number) => examined.push(item) > 0 && item < 4;
  expect(firstNotBefore([1, 2, 3, 4, 5], isBefore, 2)).toBe(3);
  expect(Math.min(...examined)).toBeGreaterThanOrEqual(3);
});
