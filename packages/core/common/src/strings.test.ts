import fc from 'fast-check';
import { percentDecode } from './strings';

test.each(['50%off', '50%off=1', '50%off^x;y', '50%ab=1', 'é%ab', '100%', '%é€😀', '%ed%a0%80='])(
  'recovers the unescaped password %j from a parsed URL',
  (password) => {
    expect(percentDecode(new URL(`mysql://ann:${password}@db/shop`).password)).toBe(password);
  },
);

test('decodes the escapes on both sides of a stray percent sign', () => {
  const text = fc.string({ unit: 'binary' });
  fc.assert(
    fc.property(text, text, (before, after) => {
      expect(percentDecode(`${encodeURIComponent(before)}%z${encodeURIComponent(after)}`)).toBe(`${before}%z${after}`);
    }),
    { seed: 1, numRuns: 1000 },
  );
});

test('passes all of a malformed component to onInvalid', () => {
  expect(percentDecode('a%20b%', (text) => `invalid: ${text}`)).toBe('invalid: a%20b%');
});
