import { unixTimeFor } from './unix-time';

const time = new Date('2024-04-03T13:13:20Z');

test.each([
  [1_712_150_000, 'datetime(6)'],
  [1_712_150_000_000, 'timestamp with time zone'],
  [1_712_150_000_000_000n, 'date'],
  ['1712150000', 'timestamptz'],
])('treats %s as Unix time for a column of type %s', (value, type) => expect(unixTimeFor(value, type)).toEqual(time));

test.each([
  [1_712_150_000, 'bigint'],
  [1_712_150_000, 'daterange'],
  [20_260_131, 'date'],
  ['20260131120000', 'datetime'],
  ['2026-01-31', 'date'],
  [null, 'date'],
])('does not treat %s as Unix time for a column of type %s', (value, type) =>
  expect(unixTimeFor(value, type)).toBeUndefined(),
);
