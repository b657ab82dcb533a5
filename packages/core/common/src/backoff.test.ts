import { Backoff } from './backoff';

const limits = { minMs: 100, maxMs: 1_000 };

test('the retry backoff doubles up to maxMs, with jitter of up to half of the delay', () => {
  const longest = new Backoff(limits, { float: () => 0 });
  expect([1, 2, 3, 4, 5, 6].map(() => longest.next())).toEqual([100, 200, 400, 800, 1_000, 1_000]);
  longest.reset();
  expect(longest.next()).toBe(100);
  expect(new Backoff(limits, { float: () => 0.5 }).next()).toBe(75);
});

test('does not reset the backoff after a brief success between two failures', () => {
  const backoff = new Backoff(limits, { float: () => 0 });
  let nowMs = 50_000;
  const pauses = [0, 500, 1_000, 1_000, 1_000, 1_000, 1_001].map((workedMs) => {
    const pauseMs = backoff.afterEnd((nowMs += workedMs));
    nowMs += pauseMs;
    return pauseMs;
  });
  expect(pauses).toEqual([100, 200, 400, 800, 1_000, 1_000, 100]);
});
