/**
 * The earlier readings of a broker's clock, each continued by the time that has been measured since. Pure.
 *
 * Measured time never exceeds true time, so a reading that was right stays a lower bound of the true time, whatever the
 * clock does afterwards. Data expires by the lowest reading that was current during its lifetime.
 * Protocol: docs/protocols/destruction.md
 */

/** Beyond this many readings, the closest two are joined. */
const MAX_READINGS = 100;

export interface PastReading {
  /** What the clock would show now if it had neither jumped nor been off since. */
  readonly timeMs: number;
  /** For how much running time the clock has no longer shown this. 0 for the current reading. */
  readonly ageMs: number;
}

export interface ClockHistory {
  /** Increases with each new reading. */
  readonly revision: number;
  /** Oldest first, with increasing times. */
  readonly readings: readonly PastReading[];
}

/** Continues readings by `elapsedMs`. That time does not age them, because their broker may have been off. */
export function continued(readings: readonly PastReading[], elapsedMs: number): PastReading[] {
  return readings.map(({ timeMs, ageMs }) => ({ timeMs: Math.floor(timeMs + elapsedMs), ageMs }));
}

/** Orders readings, and omits those that cannot be the lowest of any period. The result never permits earlier expiry. */
export function lowestReadings(readings: readonly PastReading[]): PastReading[] {
  const kept: PastReading[] = [];
  for (const reading of [...readings].sort((a, b) => a.ageMs - b.ageMs || a.timeMs - b.timeMs))
    if (reading.timeMs < (kept[0]?.timeMs ?? Infinity)) kept.unshift(reading);
  while (kept.length > MAX_READINGS) {
    const steps = kept.slice(1).map(({ timeMs }, index) => timeMs - (kept[index]?.timeMs ?? 0));
    const index = steps.indexOf(Math.min(...steps));
    kept.splice(index, 2, { timeMs: kept[index]?.timeMs ?? 0, ageMs: kept[index + 1]?.ageMs ?? 0 });
  }
  return kept;
}
