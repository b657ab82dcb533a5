import fc from 'fast-check';
import { JavaPattern } from './index.js';

test.each([
  [String.raw`\Qdb.public.\E(.*)`, 'db.public.orders', 'dbxpublic.orders'],
  [String.raw`\p{Alpha}+`, 'Orders', 'é'],
  [String.raw`\p{L}+\p{IsDigit}`, 'é7', '77'],
  ['[a-z&&[^aeiou]]+', 'xyz', 'xaz'],
  ['[a-c[x-z]]', 'y', '['],
  ['a(?i)b', 'aB', 'AB'],
  ['(?i:a)b', 'Ab', 'AB'],
  [String.raw`\Aa\h\z`, 'a\t', 'Aahz'],
  ['a*+b|a++a', 'aab', 'aaa'],
  [String.raw`(?<x>[ab])\k<x>\1`, 'aaa', 'aba'],
  [String.raw`\s`, '\v', '\u00a0'],
  ['a$\n?', 'a\n', 'a\n\n'],
  [String.raw`\x{1F600}\0101\e`, '😀A\x1b', '😀Ae'],
])('the Java pattern %s matches %j but not %j', (source, matching, other) => {
  expect([matching, other].map((text) => new JavaPattern(source).test(text))).toEqual([true, false]);
});

test.each([
  String.raw`\G`,
  String.raw`\p{InGreek}`,
  '(?x)a b',
  'a{',
  '[a',
  '(a',
  'a)',
  String.raw`(a)?\1`,
  String.raw`\y`,
])('rejects the invalid or unsupported Java pattern %s', (source) =>
  expect(() => new JavaPattern(source)).toThrow(/^Cannot use the regular expression/),
);

test('interprets replacement strings as Java does', () => {
  const pattern = new JavaPattern('(?<first>a)(b)?');
  expect(pattern.replacer('${first}$10\\$$2')('xaya')).toBe('xaa0$ya');
  expect(pattern.replacer('<$0>', true)('abxa')).toBe('<ab>x<a>');
  for (const replacement of ['$3', '${other}', '$', 'a\\'])
    expect(() => pattern.replacer(replacement)).toThrow(SyntaxError);
});

test('a pattern with anchors and nested repetitions takes linear time', () => {
  expect(new JavaPattern('^(a+)+$').test(`${'a'.repeat(5_000)}!`)).toBe(false);
});

test('any text is either a usable Java pattern or rejected with a message, and matches itself once quoted', () => {
  const text = fc.string({ unit: fc.constantFrom(...'ab1()[]{}|&^$.*+?-\\,<>=!:ipé\n'), maxLength: 8 });
  fc.assert(
    fc.property(text, (source) => {
      expect(new JavaPattern(`\\Q${source}\\E`).test(source)).toBe(true);
      try {
        new JavaPattern(source).replacer('$0')(source);
      } catch (error) {
        expect((error as Error).message).toMatch(/^Cannot use the regular expression/);
      }
    }),
    { seed: 61, numRuns: 1_000 },
  );
});

test('a global replacement that backtracks without end fails', () => {
  expect(() => new JavaPattern('(a+)+b').replacer('x', true)('a'.repeat(100))).toThrow('too expensive');
});

test('a pattern whose classes expand without bound is rejected', () => {
  expect(() => new JavaPattern(String.raw`\p{L}`.repeat(20_000))).toThrow('too many character classes');
});
