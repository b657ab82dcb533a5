/** The expected results in the tables are those of PostgreSQL 15. */
import { isSimilar, matches, replacedByPattern } from './regular-expressions.js';

test.each([
  ['10.0.0.1', '^(\\d{1,3}\\.){3}\\d{1,3}$', true],
  ['10.0.0', '\\d+\\.\\d+\\.\\d+\\.\\d+', false],
  ['https://shop', '^http(s)?://', true],
  ['ann.b@example.org', '^[\\w.+-]+@([\\w-]+\\.)+[a-z]{2,}$', true],
  ['ab12', '^[[:alpha:]]+[[:digit:]]+$', true],
  ['a\nb', 'a.b', true],
  ['a cat', '\\ycat\\y', true],
  ['concat', '\\ycat', false],
  ['ORDER', '(?i)^order$', true],
  ['a-b', 'a\\-b', true],
  ['é', '\\u00e9', true],
  ['ab', 'a(?=b)', true],
  ['ab', '(a)\\1', false],
  ['😀', '^.$', true],
])('evaluates %j ~ %j as PostgreSQL does', (text, pattern, expected) => {
  expect(matches(text, pattern)).toBe(expected);
});

test.each([
  ['abc', 'a|b', false],
  ['b', 'a|b', true],
  ['abab', '(ab)+', true],
  ['a_c', 'a\\_c', true],
  ['abc', 'a\\_c', false],
  ['x.', '[^a].%', true],
  ['^', '[^a]', true],
  ['b', '[a_]', false],
  ['50%', '[0-9]+\\%', true],
])('evaluates %j SIMILAR TO %j as PostgreSQL does', (text, pattern, expected) => {
  expect(isSimilar(text, pattern)).toBe(expected);
});

test.each([
  ['2026-01-02', '(\\d{4})-(\\d{2})-(\\d{2})', '\\3.\\2.\\1', '', '02.01.2026'],
  ['a  b \t c', '\\s+', ' ', 'g', 'a b c'],
  ['abc', 'x*', '-', 'g', '-a-b-c-'],
  ['😀😀', '', '-', 'g', '-😀-😀-'],
  ['Aa', 'a', '<\\&>', 'gi', '<A><a>'],
  ['ac', 'a(b)?', '[\\1]', '', '[]c'],
  ['abab', 'a(?=b)', 'x', 'g', 'xbxb'],
])('evaluates regexp_replace(%j, %j, %j, %j) as PostgreSQL does', (text, pattern, by, flags, expected) => {
  expect(replacedByPattern(text, pattern, by, flags)).toBe(expected);
});

test('SQL regular expressions handle nested repetitions and long input strings', () => {
  expect(matches(`${'a'.repeat(50_000)}!`, '(a+)+$')).toBe(false);
});

test('rejects a regular expression that is invalid or could block the process', () => {
  expect(() => matches('a', '(a')).toThrow('"(a" is not a valid regular expression: missing closing )');
  expect(() => matches('a'.repeat(40), '(?=a)(a+)+$')).toThrow('Remove its lookaround');
  expect(() => matches('a'.repeat(100_000), '(a|b)*a.{999}')).toThrow(
    'too expensive for a string of 100000 characters',
  );
});
