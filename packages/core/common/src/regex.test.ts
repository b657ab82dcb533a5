import fc from 'fast-check';
import { compileRe2, linearRegExp, withMatches } from './regex.js';
import { TaskThread } from './node/task-thread.js';

test("the regex engine finds the same match as JavaScript's engine", () => {
  const leaf = fc.constantFrom(
    'a',
    'é',
    '.',
    '[^a]',
    '[\\s.]',
    '\\s',
    '\\S',
    '\\w',
    '\\.',
    '\\u00e9',
    '\\u{1F600}',
    '\\p{L}',
    '\\\\',
  );
  const piece = fc.tuple(leaf, fc.constantFrom('', '*', '+?', '{1,2}')).map((parts) => parts.join(''));
  const branch = fc.array(piece, { minLength: 1, maxLength: 3 }).map((parts) => parts.join(''));
  const pattern = fc
    .tuple(fc.constantFrom('', '^'), branch, branch, fc.constantFrom('', '$'))
    .map(([a, b, c, d]) => `${a}(${b}|${c})${d}`);
  const text = fc.string({
    unit: fc.constantFrom('a', 'A', 'é', '.', ' ', '\u00a0', '\r', '\n', '\v', '\\', '😀'),
    maxLength: 5,
  });
  fc.assert(
    fc.property(pattern, fc.constantFrom('u', 'iu', 'su'), fc.array(text), (source, flags, texts) => {
      const [ours, native] = [linearRegExp(source, flags), new RegExp(source, flags)];
      expect(ours).not.toBeInstanceOf(RegExp);
      for (const one of texts)
        expect([ours.test(one), ours.exec(one)?.[1]]).toEqual([native.test(one), native.exec(one)?.[1]]);
    }),
    { seed: 1, numRuns: 200 },
  );
});

test('the regex engine matches in linear time a pattern that causes exponential backtracking elsewhere', () => {
  expect(linearRegExp('^(a+)+$').test(`${'a'.repeat(5_000)}!`)).toBe(false);
});

test('lookaheads, back-references and named groups work, and invalid patterns throw', () => {
  expect(['internal', 'orders'].map((name) => linearRegExp('^(?!internal)').test(name))).toEqual([false, true]);
  expect(linearRegExp('(a)\\1').test('aa')).toBe(true);
  expect(linearRegExp('(?<kind>\\w+)-').exec('eu-1')?.groups?.['kind']).toBe('eu');
  expect(() => linearRegExp('(')).toThrow('Invalid regular expression');
});

test('the regex engine rejects a pattern that would take long to compile', () => {
  expect(() => compileRe2(`(${'ab'.repeat(400)}){1000}`)).toThrow('too many counted repetitions');
});

test('a long match runs in the worker thread, even if the work catches errors, unless the caller has gone', async () => {
  const inThread = jest.spyOn(TaskThread.prototype, 'run');
  const work = (): boolean | undefined => {
    try {
      return linearRegExp('^a{200}').test('a'.repeat(10_000));
    } catch {
      return undefined;
    }
  };
  expect(await withMatches(work)).toBe(true);
  await expect(inThread.mock.results[0]?.value).resolves.toBe(true);
  await expect(withMatches(work, AbortSignal.abort(new Error('gone')))).rejects.toThrow('gone');
  inThread.mockRejectedValueOnce(new Error('too little memory'));
  expect(await withMatches(work)).toBe(true);
  inThread.mockRestore();
  await new TaskThread('').release();
});
