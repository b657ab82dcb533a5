import { EndMarks } from './end-offset-history.js';

test('a mirror is complete up to the latest time at which it has the source’s end offset', () => {
  const marks = new EndMarks();
  expect(marks.completeUntil(100)).toBeUndefined();
  marks.heard(1_000, 10, 0);
  marks.heard(2_000, 20, 0);
  marks.heard(3_000, 30, 0);
  expect([9, 10, 25, 30, 99].map((end) => marks.completeUntil(end))).toEqual([undefined, 1_000, 2_000, 3_000, 3_000]);
});

test('a mirror of an idle source stays up to date while the source responds', () => {
  const marks = new EndMarks();
  for (const askedAt of [1_000, 2_000, 3_000]) marks.heard(askedAt, 10, 9);
  expect(marks.completeUntil(10)).toBe(3_000);
  expect(marks.completeUntil(9)).toBeUndefined();
});

test('uses the lower end offset after the source’s log is truncated', () => {
  const marks = new EndMarks();
  marks.heard(1_000, 30, 0);
  marks.heard(2_000, 20, 0);
  expect(marks.completeUntil(25)).toBe(2_000);
});

test('estimates the lag of a mirror that is hours behind to within 2%', () => {
  const marks = new EndMarks();
  const whole = 8_640;
  // The source gets ten records per second, while the mirror makes no progress.
  for (let second = 1; second <= whole; second++) marks.heard(second * 1_000, second * 10, 5);
  expect(marks.completeUntil(whole * 10)).toBe(whole * 1_000);
  for (const second of [1_000, 4_320, 8_000]) {
    const until = (marks.completeUntil(second * 10) ?? 0) / 1_000;
    expect(until).toBeLessThanOrEqual(second);
    expect(until).toBeGreaterThan(second - whole / 50);
  }
  for (const second of [1, 2, 3])
    marks.heard((whole + second) * 1_000, (whole + second) * 10, (whole + second) * 10 - 5);
  expect(marks.completeUntil((whole + 2) * 10)).toBe((whole + 2) * 1_000);
});
