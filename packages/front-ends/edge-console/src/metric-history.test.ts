import { v1 } from '@barnabas/protocol';
import { growthOf, merged, newestOf, ratesOf, slopeOf } from './metric-history.js';

const response = (startMs: number, values: number[]) =>
  v1.BrokerHistory.create({ startMs, intervalMs: 10, series: [{ name: 'a', metric: 'in', values }] });
const add = (a: number, b: number) => a + b;

test('merges the metric histories of brokers by timestamp, and preserves gaps', () => {
  const history = merged([response(20, [1, Number.NaN]), response(0, [5, 6, 7])], add);
  expect([history.startMs, history.series.get('a')?.get('in')]).toEqual([0, [5, 6, 8, null]]);
  const highest = merged([response(0, [4, 9]), response(0, [5, Number.NaN])], Math.max);
  expect(highest.series.get('a')?.get('in')).toEqual([5, 9]);
});

test('converts metric counts to rates, and includes a partial interval once it is long enough', () => {
  expect(ratesOf([10, 20, null, 40], 2_000, 7_999)).toEqual([5, 10, null]);
  expect(ratesOf([60, 30], 60_000, 75_000)).toEqual([1, 2]);
  expect(ratesOf([60, 30], 60_000, 69_000)).toEqual([1]);
  expect(ratesOf([10, 20, null, 40, 1], 1_000, 4_500, 2)).toEqual([15, 40]);
  expect(ratesOf([], 1_000, 0)).toEqual([]);
});

test('computes the growth rate, slope and latest value of a metric series with gaps', () => {
  expect(growthOf([1, 3, null, 5, 4], 2_000)).toEqual([null, 1, null, null, null]);
  expect([slopeOf([null, 1, null, 7], 1_000), slopeOf([null, 1], 1_000), slopeOf([], 1_000)]).toEqual([
    3,
    undefined,
    undefined,
  ]);
  expect([newestOf([1, null]), newestOf(undefined)]).toEqual([1, undefined]);
});
