import { v1 } from '@barnabas/protocol';
import { matcherOf, withFields } from './matcher.js';
import type { Filters } from './matcher.js';
import { PREVIEW, showRecord } from './record-json.js';

const noop = () => undefined;

function record(value: string | Buffer, key = 'Ann-1', headers: Readonly<Record<string, string>> = {}) {
  return v1.ConsumedRecord.create({
    key: Buffer.from(key),
    value: Buffer.from(value),
    headers: Object.entries(headers).map(([name, text]) => ({ key: name, value: Buffer.from(text) })),
  });
}

const matches = (filters: Partial<Filters>, consumed: v1.ConsumedRecord) =>
  matcherOf({ key: undefined, text: undefined, where: undefined, ...filters }, noop, 0).matches(consumed);

test.each([
  ['PRAHA', 'in praha'],
  ['KRAKÓW-x (a+b)', 'kraków-X (A+B)'],
  [String.raw`$()*+./?[\]^{|}-`, String.raw`x$()*+./?[\]^{|}-x`],
  [String.raw`é$()*+./?[\]^{|}-`, String.raw`É$()*+./?[\]^{|}-`],
  ['\u202e', 'a\u202eb'],
])('a case-insensitive text search finds %s in %s', (text, value) => {
  expect(matches({ text }, record(value))).toBe(true);
  expect(matches({ text }, record('x', 'k', { [value]: 'y' }))).toBe(true);
  expect(matches({ text }, record('another'))).toBe(false);
});

test('a text search matches inside binary values, and treats a dot literally', () => {
  expect(matches({ text: 'abc' }, record(Buffer.from([0, 255, 65, 66, 67, 200])))).toBe(true);
  expect(matches({ text: 'a.c' }, record('abc'))).toBe(false);
});

test('a search filter resolves field names in the value first, then in the key and headers', () => {
  const consumed = record('{"key":"of the value","n":7}', '{"id":5}', { Source: 'shop' });
  const matchesWhere = (where: string) => matches({ where }, consumed);
  expect(['key = "of the value"', 'key.id = 5', 'header.source = SHOP', 'n > 6'].map(matchesWhere)).toEqual(
    Array(4).fill(true),
  );
  expect(['key = x', 'header.other = shop', 'n > 7'].map(matchesWhere)).toEqual([false, false, false]);
  expect(matches({ where: 'key = ann-1' }, record('no JSON'))).toBe(true);
  expect(() => matches({ where: 'nothing' }, consumed)).toThrow(/is not a condition/);
});

test('a record value that is not a non-empty JSON object yields no table columns', () => {
  const fieldsIn = (value: string) => withFields(showRecord(record(value), PREVIEW), record(value)).fields;
  expect(fieldsIn(' {"a":{"b":1}}')).toEqual([['a.b', '1']]);
  expect(['{"a":', 'text', '[1]', '{}', ''].map(fieldsIn)).toEqual(Array(5).fill(undefined));
});
