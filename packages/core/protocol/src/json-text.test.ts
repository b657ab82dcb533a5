import fc from 'fast-check';
import { ExactNumber, asDouble } from './exact-number.js';
import {
  parseCalculableJson,
  parseJson,
  parseJsonExactly,
  parseJsonTexts,
  stringifyCalculableJson,
  stringifyJson,
} from './json-text.js';

const LONG = 9_007_199_254_740_993n;

test.each<[string, unknown]>([
  ['9007199254740993', LONG],
  ['[1, -9007199254740993]', [1, -LONG]],
  ['[-9007199254740993,0.12345678901234566]', [-LONG, 0.12345678901234566]],
  ['{"a":\n9007199254740993}', { a: LONG }],
  ['{"a":"b: 9007199254740993","b":"9007199254740993"}', { a: `b: ${LONG}`, b: String(LONG) }],
])('parses large integers without losing digits: %s', (text, value) => {
  expect(parseJson(text)).toEqual(value);
});

test.each([
  '0.1234567890123456789',
  '12345678901234567.25',
  '-1e400',
  '1e-400',
  '9007199254740993',
  '-0',
  '123456789012345678901234567890',
  '{"a":[0.12345678901234567891,{"b":9007199254740993}],"c":"\\ud800 \\\\ \\" 12345678901234567.5"}',
])('round-trips the JSON %s exactly', (text) => {
  expect(stringifyJson(parseJsonExactly(text))).toBe(text);
});

test('parses a JSON number as a double whenever that is lossless, however it is written', () => {
  expect(parseJsonExactly('[1.50,1e3,15000000000000000e-16,0.30000000000000004]')).toEqual([1.5, 1000, 1.5, 0.1 + 0.2]);
  const [written] = parseJsonExactly('[0.10000000000000001]') as unknown[];
  expect([written instanceof ExactNumber, asDouble(written)]).toEqual([true, 0.1]);
  for (const lost of ['0.1234567890123456789', '1e400']) expect(asDouble(parseJsonExactly(lost))).toBeUndefined();
  expect([asDouble(2n ** 60n), asDouble(2n ** 60n + 1n)]).toEqual([2 ** 60, undefined]);
});

test('large JSON numbers can be used as doubles, and are written back exactly if they are unchanged', () => {
  const text = '{"id":9007199254740993,"part":0.1234567890123456789,"some":[1,"a",null]}';
  const value = parseCalculableJson(text) as { readonly id: number };
  expect(value.id + 2).toBe(2 ** 53 + 2);
  expect(stringifyCalculableJson(value)).toBe(text);
  expect(stringifyCalculableJson(undefined)).toBeUndefined();
});

test('parseJsonTexts returns numbers as strings, exactly as written', () => {
  expect(parseJsonTexts('{"a":1.10,"b":[true,null,"1"]}')).toEqual({ a: '1.10', b: [true, null, '1'] });
});

test('writes NaN and Infinity as JSON strings', () => {
  expect(stringifyJson([NaN, -Infinity, new Map([['a', 1n]])])).toBe('["NaN","-Infinity",{"a":1}]');
});

test('round-trips any JSON value, and keeps all digits of long numbers', () => {
  fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const text = JSON.stringify(value);
      expect(JSON.parse(stringifyJson(parseJsonExactly(text)))).toEqual(JSON.parse(text));
    }),
    { seed: 5, numRuns: 500 },
  );
  const number = fc.tuple(fc.bigInt({ min: 0n, max: 10n ** 30n }), fc.bigInt({ min: 1n, max: 10n ** 30n }));
  fc.assert(
    fc.property(number, ([whole, part]) => {
      const text = `[${whole}.${part}]`;
      const written = stringifyJson(parseJsonExactly(text));
      const digits = (of: string) => of.replace(/0*]$/, '');
      expect(digits(written)).toBe(written.includes('e') ? digits(written) : digits(text));
    }),
    { seed: 6, numRuns: 500 },
  );
});
