import { arrayItems } from './array-text.js';

test.each([
  ['{"a", "b" , c, NULL}', ['a', 'b', 'c', null]],
  ['{ "", " " }', ['', ' ']],
  ['{ }', []],
])('blanks between the items of %s are ignored', (text, items) => {
  expect(arrayItems(text)).toEqual(items);
});
