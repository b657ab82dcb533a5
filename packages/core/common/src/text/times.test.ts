import { fromUnixTime, parseDate, parseTime, parseTypedTime, timeOfField } from './times.js';

const noon = Date.UTC(2026, 0, 31, 12);

test.each([
  '2026-01-31T12:00',
  '2026-01-31T12:00Z',
  '2026-01-31 12:00:00',
  '2026-01-31 12:00:00 UTC',
  '2026-01-31T12:00:00.000000Z',
  '2026-01-31T12:00:00,000',
  '2026-01-31T13:00:00.000000000+01:00',
  '2026-01-31 13:00+01',
  '2026-01-31T13:30+0130',
  '2026-01-31 06:30:00-05:30',
  '2026-1-31 12:00',
  '2026/01/31 12:00:00',
  '2026-01-31 12:00 pm',
  '20260131T120000Z',
  '31 Jan 2026 12:00:00 GMT',
  'Sat, 31 Jan 2026 12:00:00 GMT',
  'January 31, 2026 12:00',
  '31-Jan-2026 12:00:00',
  '2026-01-30T24:00-12',
  `${noon / 1_000}`,
  `${noon / 1_000}.000`,
  `${noon}`,
  `${noon}000`,
  `${noon}000000`,
  ` ${noon}\n`,
])('parses %j as noon UTC on 2026-01-31', (text) => expect(parseTime(text)).toBe(noon));

test.each([
  ['2026-01-31T12:00:00.123456789Z', noon + 123],
  ['2026-01-31T12:00:00,5', noon + 500],
  ['2026-01-31T12:00:00.29', noon + 290],
  ['2026-01-31', noon - 43_200_000],
  ['2026/1/31', noon - 43_200_000],
  ['20260131', noon - 43_200_000],
  [`${noon / 1_000}.25`, noon + 250],
  ['0', 0],
  ['1000', 1_000],
])('parses %j as timestamp %d', (text, ms) => expect(parseTime(text)).toBe(ms));

test.each([
  ...['', 'now', '12:00', '2026-01', '2026-13-01', '2026-02-30', '2026-01-31T25:00', '2026-01-31T12:60'],
  ...['01/02/2024', '31.01.2026', '2026-01/31', '2026-01-31x', '2026-01-31 12:00 CET', '2026-01-31 13:00 pm', '-5'],
  ...['1969-12-31', '2026-01-31T12:00+99', '2026-01-31-05', '2026-01-31 9:30pm-5', '9'.repeat(21)],
])('rejects %j as a time', (text) => expect(parseTime(text)).toBeUndefined());

test('the time parser accepts a bare year or month in user input', () => {
  expect(['2026', '2026-02', '1000', `${noon}`, '2026-13'].map(parseTypedTime)).toEqual([
    ...[Date.UTC(2026, 0), Date.UTC(2026, 1), 1_000, noon, undefined],
  ]);
  // In a record's timestamp, the same digits are milliseconds.
  expect(parseTime('2026')).toBe(2026);
});

test('parses a month-first date when that order is specified, and dates before 1970', () => {
  expect(parseDate('01/02/2024', { first: 'month' })).toBe(Date.UTC(2024, 0, 2));
  expect(parseDate('31/01/2024', { first: 'month' })).toBeUndefined();
  expect(parseDate('1969-12-31')).toBe(-86_400_000);
  expect(parseDate('0050-01-01')).toBe(Date.parse('0050-01-01T00:00Z'));
});

test('infers the unit of a Unix timestamp from its magnitude', () => {
  expect([99_999_999, 1e8, 99_999_999_999, 1e11, 1e14, 1e17].map(fromUnixTime)).toEqual([
    ...[99_999_999, 1e11, 99_999_999_999_000],
    ...[1e11, 1e11, 1e11],
  ]);
  expect([-1_000, -315_619_200, -315_619_200_000].map(fromUnixTime)).toEqual([
    ...[-1_000, Date.UTC(1960, 0), Date.UTC(1960, 0)],
  ]);
});

test('reads a time from a record field that is a string, a number or a Date', () => {
  const wholes = [noon, noon / 1_000, BigInt(noon) * 1_000n, new Number(noon), new Date(noon), `${noon / 1_000}`];
  expect(wholes.map(timeOfField)).toEqual(wholes.map(() => noon));
  // A time without a zone is UTC, wherever the process runs.
  expect(['2026-01-31 12:00:00', '2026-01', '2026', '1969-12-31'].map(timeOfField)).toEqual([
    ...[noon, Date.UTC(2026, 0), Date.UTC(2026, 0)],
    -86_400_000,
  ]);
  expect([null, undefined, true, [], {}, Number.NaN, 'abc 1', '', new Date(Number.NaN)].map(timeOfField)).toEqual(
    Array.from({ length: 9 }, () => undefined),
  );
});
