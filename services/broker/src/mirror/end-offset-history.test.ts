import { EndOffsetHistory } from './end-offset-history.js';

test('a mirror is up to date as of the latest source end offset that it has reached', () => {
  const marks = new EndOffsetHistory();
  expect(marks.completeUntil(100)).toBeUndefined();
  marks.record(1_000, 10, 0);
  marks.record(2_000, 20, 0);
  marks.record(3_000, 30, 0);
  expect([9, 10, 25, 30, 99].map((end) => marks.completeUntil(end))).toEqual([undefined, 1_000, 2_000, 3_000, 3_000]);
});

test('a mirror of an idle source stays up to date while the source responds', () => {
  const marks = new EndOffsetHistory();
  for (const requestedAt of [1_000, 2_000, 3_000]) marks.record(requestedAt, 10, 9);
  expect(marks.completeUntil(10)).toBe(3_000);
  expect(marks.completeUntil(9)).toBeUndefined();
});

test('mirror lag tracking uses the lower end offset after the source’s log is truncated', () => {
  const marks = new EndOffsetHistory();
  marks.record(1_000, 30, 0);
  marks.record(2_000, 20, 0);
  expect(marks.completeUntil(25)).toBe(2_000);
});

test('estimates the lag of a mirror that is hours behind to within 2%', () => {
  const marks = new EndOffsetHistory();
  const totalSeconds = 8_640;
  // The source gets ten records per second, while the mirror makes no progress.
  for (let second = 1; second <= totalSeconds; second++) marks.record(second * 1_000, second * 10, 5);
  expect(marks.completeUntil(totalSeconds * 10)).toBe(totalSeconds * 1_000);
  for (const second of [1_000, 4_320, 8_000]) {
    const until = (marks.completeUntil(second * 10) ?? 0) / 1_000;
    expect(until).toBeLessThanOrEqual(second);
    expect(until).toBeGreaterThan(second - totalSeconds / 50);
  }
  for (const second of [1, 2, 3])
    marks.record((totalSeconds + second) * 1_000, (totalSeconds + second) * 10, (totalSeconds + second) * 10 - 5);
  expect(marks.completeUntil((totalSeconds + 2) * 10)).toBe((totalSeconds + 2) * 1_000);
});
