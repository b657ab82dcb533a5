import { retryAfterMs } from './retry-after.js';

test('parses Retry-After as seconds or as any of the three HTTP date formats', () => {
  const dates = ['Thu, 01 Jan 1970 00:00:05 GMT', 'Thursday, 01-Jan-70 00:00:05 GMT', 'Thu Jan  1 00:00:05 1970'];
  expect(['3', '999', null, 'soon', ...dates].map((value) => retryAfterMs(value, 1_000))).toEqual([
    ...[3_000, 999_000, 0, 0, 4_000, 4_000, 4_000],
  ]);
});
