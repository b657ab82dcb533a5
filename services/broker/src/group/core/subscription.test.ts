import { runToEnd } from '@barnabas/common';
import { PatternTable } from './subscription.js';

test('stored patterns load in steps, even if one is not valid, and are not compiled again', () => {
  const table = new PatternTable();
  expect([...table.load(['', '(?=a)', '.*a.{11}'])].length).toBeGreaterThan(5);
  expect(runToEnd(table.compile('.*a.{11}'))).toBe(table.find('.*a.{11}'));
  expect(() => table.check('(?=a)')).toThrow('not valid');
});
