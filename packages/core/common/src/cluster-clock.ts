/**
 * A node's time, for timestamps and due jobs. It is the system clock, unless that has jumped or differs from the
 * cluster's time. The node then continues the last good time with its monotonic clock. Does no I/O: the node passes in
 * the readings of other clocks.
 *
 * The cluster's time can be wrong, so it never permits deletion by itself: see clock-history.ts.
 * Protocol: docs/protocols/destruction.md
 */
import type { Logger } from './logger.js';
import type { Clock } from './time.js';

/** Far more than synchronized clocks and slow heartbeats differ by, and little compared with a retention time. */
export const MAX_CLOCK_SKEW_MS = 60_000;

export interface ClockReading {
  readonly timeMs: number;
  /** The clock has jumped, and has not agreed with the cluster's time since. */
  readonly hasJumped?: boolean | undefined;
}

export interface OtherClocks {
  readonly readings: readonly (ClockReading & { readonly nodeId: number })[];
  /** The number of brokers whose first heartbeat is expected soon. */
  readonly awaited: number;
}

export interface ClusterClockOptions {
  readonly clock: Clock;
  readonly logger: Logger;
}

export const clocksAgree = (oneMs: number, otherMs: number): boolean => Math.abs(oneMs - otherMs) <= MAX_CLOCK_SKEW_MS;

/** The median of the clocks that have not jumped, or of all if all have. Of two middle values, the one nearer `tieMs`. */
export function medianTime(readings: readonly ClockReading[], tieMs: number): number {
  const steady = readings.filter(({ hasJumped }) => hasJumped !== true);
  const times = (steady.length > 0 ? steady : readings).map(({ timeMs }) => timeMs).sort((a, b) => a - b);
  const [low = tieMs, high = tieMs] = [times[(times.length - 1) >> 1], times[times.length >> 1]];
  return tieMs - low <= high - tieMs ? low : high;
}

export class ClusterClock implements Clock {
  /** The node's time minus the monotonic time. */
  #origin: number;
  /** The same for the system clock, when it last agreed with the node's time. */
  #systemOrigin: number;
  /** By how much the clock is ahead of the only other clock, which cannot outvote it. */
  #disputedMs = 0;
  #hasWarned = false;

  constructor(private readonly options: ClusterClockOptions) {
    this.#origin = options.clock.now() - options.clock.monotonic();
    this.#systemOrigin = this.#origin;
  }

  monotonic(): number {
    return this.options.clock.monotonic();
  }

  now(): number {
    const own = this.options.clock.now();
    const continued = Math.floor(this.#origin + this.monotonic());
    if (clocksAgree(own, continued)) return own;
    this.#warn('System clock has jumped', own - continued);
    return continued;
  }

  /** The uncorrected time, which other nodes compare with theirs. */
  reading(): { readonly timeMs: number; readonly hasJumped: boolean } {
    const own = this.options.clock.now();
    return { timeMs: Math.round(own), hasJumped: !clocksAgree(own, this.#systemOrigin + this.monotonic()) };
  }

  /** Whether the system time is known or likely to be wrong. */
  get isSuspect(): boolean {
    return !clocksAgree(this.now(), this.options.clock.now()) || this.#disputedMs > MAX_CLOCK_SKEW_MS;
  }

  /** Takes the median of this clock and the others. `requestedAtMs` is the monotonic time of the request for them. */
  compare({ readings }: OtherClocks, requestedAtMs: number): void {
    if (this.monotonic() - requestedAtMs > MAX_CLOCK_SKEW_MS / 2) return;
    const own = this.reading();
    const [only] = readings;
    this.#disputedMs = readings.length === 1 && only?.hasJumped !== true ? own.timeMs - (only?.timeMs ?? 0) : 0;
    this.adopt(medianTime([own, ...readings], this.now()));
  }

  adopt(clusterMs: number): void {
    const own = this.options.clock.now();
    const agrees = clocksAgree(own, clusterMs);
    this.#origin = (agrees ? own : clusterMs) - this.monotonic();
    if (!agrees) return this.#warn("System clock differs from the cluster's", own - clusterMs);
    this.#systemOrigin = this.#origin;
    if (this.isSuspect) return this.#warn('System clock is ahead of the only other clock', this.#disputedMs);
    if (this.#hasWarned) this.options.logger.info("System clock agrees with the cluster's again");
    this.#hasWarned = false;
  }

  #warn(message: string, aheadMs: number): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.options.logger.warn(message, {
      aheadMs: Math.round(aheadMs),
      action: 'check the time and its synchronization (NTP) on this machine and the others; no restart is needed',
    });
  }
}
