import { PauseMeter } from './pause-meter.js';

function meterWith(...successesMs: number[]): PauseMeter {
  const meter = new PauseMeter(0);
  for (const timeMs of successesMs) meter.succeed(timeMs);
  return meter;
}

describe('the pause meter of the Kubernetes suite', () => {
  it('reports the longest pause once', () => {
    const meter = meterWith(200, 9_200, 9_400);
    expect(meter.take(9_500)).toEqual({ durationMs: 9_000, endMs: 9_200 });
    meter.succeed(9_700);
    expect(meter.take(9_800)).toEqual({ durationMs: 300, endMs: 9_700 });
  });

  it('reports a client that has not continued, and later the whole pause', () => {
    const meter = meterWith(200, 400);
    expect(meter.take(30_400)).toEqual({ durationMs: 30_000 });
    meter.succeed(40_400);
    expect(meter.take(40_500)).toEqual({ durationMs: 40_000, endMs: 40_400 });
  });
});
