import { byDuration, isShareReset, resetDurationOf, shareResetOf, shareResetToProto } from './offset-reset.js';

test.each([
  ['PT0S', 0],
  ['PT0.5S', 500],
  ['PT1H30M', 5_400_000],
  ['P2D', 172_800_000],
  ['P1DT1S', 86_401_000],
])('parses and formats the offset reset strategy by_duration:%s', (text, ms) => {
  expect(resetDurationOf(`by_duration:${text}`)).toBe(ms);
  expect(byDuration(ms)).toBe(`by_duration:${text}`);
});

test('round-trips a share group’s offset reset strategy, and rejects invalid ones', () => {
  for (const reset of ['earliest', 'latest', 'by_duration:PT1H'] as const) {
    expect(shareResetOf(shareResetToProto(reset))).toBe(reset);
  }
  expect(shareResetOf(shareResetToProto('by_duration:PT60M'))).toBe('by_duration:PT1H');
  expect(['none', 'by_duration:', 'by_duration:1h', 'by_duration:-PT1H', 7].filter(isShareReset)).toEqual([]);
});
