import { v1 } from '@barnabas/protocol';
import { matcherOf, withFields } from './matcher.js';
import type { Filters } from './matcher.js';
import { PREVIEW, showRecord } from './shapes.js';

const none = () => undefined;

function record(value: string | Buffer, key = 'Ann-1', headers: Readonly<Record<string, string>> = {}) {
  return v1.ConsumedRecord.create({
    key: Buffer.from(key),
    value: Buffer.from(value),
    headers: Object.entries(headers).map(([name, text]) => ({ key: name, value: Buffer.from(text) })),
  });
}

const finds = (filters: Partial<Filters>, given: v1.ConsumedRecord) =>
  matcherOf({ key: undefined, text: undefined, where: undefined, ...filters }, none, 0).matches(given);

test.each([
  ['PRAHA', 'in praha'],
  ['KRAKÓW-x (a+b)', 'kraków-X (A+B)'],
  [String.raw`$()*+./?[\]^{|}-`, String.raw`x$()*+./?[\]^{|}-x`],
  [String.raw`é$()*+./?[\]^{|}-`, String.raw`É$()*+./?[\]^{|}-`],
  ['\u202e', 'a\u202eb'],
])('%s is found in %s', (text, value) => {
  expect(finds({ text }, record(value))).toBe(true);
  expect(finds({ text }, record('x', 'k', { [value]: 'y' }))).toBe(true);
  expect(finds({ text }, record('another'))).toBe(false);
});

test('text is found in bytes, and a dot is a dot', () => {
  expect(finds({ text: 'abc' }, record(Buffer.from([0, 255, 65, 66, 67, 200])))).toBe(true);
  expect(finds({ text: 'a.c' }, record('abc'))).toBe(false);
});

test('fields are those of the value, then the key and headers', () => {
  const given = record('{"key":"of the value","n":7}', '{"id":5}', { Source: 'shop' });
  const meets = (where: string) => finds({ where }, given);
  expect(['key = "of the value"', 'key.id = 5', 'header.source = SHOP', 'n > 6'].map(meets)).toEqual(
    Array(4).fill(true),
  );
  expect(['key = x', 'header.other = shop', 'n > 7'].map(meets)).toEqual([false, false, false]);
  expect(finds({ where: 'key = ann-1' }, record('no JSON'))).toBe(true);
  expect(() => finds({ where: 'nothing' }, given)).toThrow(/is not a condition/);
});

test('values that are no JSON have no columns', () => {
  const fieldsIn = (value: string) => withFields(showRecord(record(value), PREVIEW), record(value)).fields;
  expect(fieldsIn(' {"a":{"b":1}}')).toEqual([['a.b', '1']]);
  expect(['{"a":', 'text', '[1]', '{}', ''].map(fieldsIn)).toEqual(Array(5).fill(undefined));
});
