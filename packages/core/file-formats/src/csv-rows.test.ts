import { splitRows } from './csv-rows.js';

test('a run of lines without quotes is rows of its own, unless it is inside a quoted cell', () => {
  const blank = new Array<string>(30).fill('');
  const rows = splitRows(['a,"b', ...blank, 'c"', ...blank, ' d , e'], ',');
  expect(rows.map(({ cells }) => cells)).toEqual([['a', `b${'\n'.repeat(31)}c`], ...blank.map(() => ['']), ['d', 'e']]);
  expect(rows.at(-1)?.first).toBe(62);
});
