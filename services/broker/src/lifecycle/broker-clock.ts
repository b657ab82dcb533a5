/**
 * A broker's time, and the time by which its data expires: the lowest reading of its clock during the data's lifetime,
 * continued by elapsed time. Does no I/O: the broker stores the history, and exchanges it in heartbeats.
 *
 * Invariants, if the first reading was right and the data's timestamp is:
 *   BC1  while the system clock is right, nothing expires early
 *   BC2  data expires early only if the clock has been ahead for its whole lifetime, or for the trust delay
 *   BC3  a shutdown delays only data that was written before it, by at most the trust delay of running time
 * Protocol: docs/protocols/destruction.md
 */
import { ClusterClock, continued, HOUR_MS, lowestReadings, MAX_CLOCK_SKEW_MS } from '@barnabas/common';
import type { ClockHistory, ClusterClockOptions, PastReading } from '@barnabas/common';
import type { internal } from '@barnabas/protocol';

/** A smaller change of the clock does not count as a new reading. */
const MIN_STEP_MS = 1_000;

export interface BrokerClockOptions extends ClusterClockOptions {
  /** barnabas.clock.trust.delay.ms. */
  readonly trustDelayMs: () => number;
}

type ClockReport = Pick<internal.BrokerHeartbeatRequest, 'timeMs' | 'hasClockJumped' | 'clockHistory' | 'wantHistory'>;

export class BrokerClock extends ClusterClock {
  /** As of `#atMs`. Empty if the disk had no history, until the first heartbeat. */
  #readings: readonly PastReading[] = [];
  #revision = 0;
  /** A monotonic time. Undefined until the first heartbeat: before it, the node's time has not been corrected. */
  #atMs: number | undefined;
  /** The monotonic time since which a broker with an empty disk has waited for the other brokers' history. */
  #waitingSinceMs: number | undefined;
  #reportedLagMs = 0;

  constructor(private readonly parts: BrokerClockOptions) {
    super(parts);
  }

  /** Takes the history on disk or, if an earlier release wrote that disk, the time of its last write. */
  restore(stored: ClockHistory | undefined, lastWriteMs: number | undefined): void {
    this.#readings = stored?.readings ?? (lastWriteMs === undefined ? [] : [{ timeMs: lastWriteMs, ageMs: 0 }]);
    this.#revision = stored?.revision ?? 0;
  }

  /** The history as of now, for the disk. */
  get history(): ClockHistory | undefined {
    this.#observe();
    return this.#readings.length === 0 ? undefined : { revision: this.#revision, readings: this.#aged() };
  }

  expiryNow(lifetimeMs = Infinity): number {
    const timeMs = this.#observe();
    const periodMs = Math.min(lifetimeMs, this.parts.trustDelayMs());
    if (this.#atMs === undefined) return Math.min(timeMs, this.#readings[0]?.timeMs ?? 0);
    const elapsedMs = this.monotonic() - this.#atMs;
    const lowest = this.#readings.find(({ ageMs }) => ageMs + elapsedMs < periodMs);
    if (lowest === undefined || lowest === this.#readings.at(-1)) return timeMs;
    return Math.min(timeMs, Math.floor(lowest.timeMs + elapsedMs));
  }

  /** The clock's fields of a heartbeat request. */
  report(): ClockReport {
    const { timeMs, hasJumped } = this.reading();
    const { revision = 0, readings = [] } = (this.#waitingSinceMs === undefined ? this.history : undefined) ?? {};
    return {
      timeMs,
      ...(hasJumped && { hasClockJumped: true }),
      clockHistory: { revision, readings: [...readings] },
      ...(this.#wantsHistory && { wantHistory: true }),
    };
  }

  /** Takes a heartbeat response. `sentAtMs` is the monotonic time of its request. */
  update(response: Pick<internal.BrokerHeartbeatResponse, 'clocks' | 'clockHistory'>, sentAtMs: number): void {
    const { clocks = { readings: [], awaited: 0 }, clockHistory } = response;
    this.compare(clocks, sentAtMs);
    const wantedHistory = this.#wantsHistory;
    const mustWait = clockHistory === undefined && (clocks.awaited > 0 || this.isSuspect);
    if (this.#waitingSinceMs !== undefined) {
      if (!mustWait) this.#endWait(this.#waitingSinceMs, clockHistory?.readings ?? []);
    } else if (this.#atMs === undefined) {
      this.#atMs = this.monotonic();
      if (clockHistory !== undefined) this.restore(clockHistory, undefined);
      if (mustWait && this.#readings.length === 0) {
        // This reading expires nothing, until it is older than the data's lifetime.
        this.#readings = [{ timeMs: 0, ageMs: 0 }];
        this.#waitingSinceMs = this.#atMs;
      }
    }
    this.#observe();
    if (wantedHistory) this.#reportLag();
  }

  get #wantsHistory(): boolean {
    return this.#atMs === undefined || this.#waitingSinceMs !== undefined;
  }

  /** Replaces the reading of 0 with the other brokers' readings, which stand for the time before this start. */
  #endWait(sinceMs: number, others: readonly PastReading[]): void {
    const waitedMs = Math.ceil(this.monotonic() - sinceMs);
    const earlier = others.map(({ timeMs, ageMs }) => ({ timeMs, ageMs: Math.max(ageMs, waitedMs) }));
    this.#readings = lowestReadings([...earlier, ...this.#aged().filter(({ timeMs }) => timeMs > waitedMs)]);
    this.#atMs = this.monotonic();
    this.#revision += 1;
    this.#waitingSinceMs = undefined;
  }

  /** Adds a reading if the clock has changed, and returns the earlier of the system clock and the node's time. */
  #observe(): number {
    const timeMs = Math.min(this.parts.clock.now(), this.now());
    if (this.#atMs === undefined) return timeMs;
    const expectedMs = (this.#readings.at(-1)?.timeMs ?? -Infinity) + this.monotonic() - this.#atMs;
    if (Math.abs(timeMs - expectedMs) <= MIN_STEP_MS) return timeMs;
    const past = lowestReadings(this.#aged()).filter((one) => one.timeMs < timeMs);
    this.#readings = [...past, { timeMs: Math.floor(timeMs), ageMs: 0 }];
    this.#atMs = this.monotonic();
    this.#revision += 1;
    this.#reportLag();
    return timeMs;
  }

  /** The readings as of now, without those that are older than the trust delay. */
  #aged(): PastReading[] {
    const elapsedMs = this.#atMs === undefined ? 0 : this.monotonic() - this.#atMs;
    const readings = continued(this.#readings, elapsedMs);
    const current = readings.splice(-1);
    const past = readings.map(({ timeMs, ageMs }) => ({ timeMs, ageMs: Math.floor(ageMs + elapsedMs) }));
    return [...past.filter(({ ageMs }) => ageMs < this.parts.trustDelayMs()), ...current];
  }

  #reportLag(): void {
    const delayMs = this.parts.trustDelayMs();
    const lagMs = (this.#readings.at(-1)?.timeMs ?? 0) - (this.#readings[0]?.timeMs ?? 0);
    if (delayMs === 0 || this.#wantsHistory || Math.abs(lagMs - this.#reportedLagMs) <= MAX_CLOCK_SKEW_MS) return;
    this.#reportedLagMs = lagMs;
    if (lagMs <= MAX_CLOCK_SKEW_MS) return;
    const message =
      'System clock is ahead of the measured time, as after a shutdown; delaying the expiry of older data';
    const fields = {
      aheadMs: lagMs,
      maxDelayMs: delayMs,
      action: 'check the system time; if it is right, wait, or set barnabas.clock.trust.delay.ms=0 to expire data now',
    };
    if (lagMs < HOUR_MS) this.parts.logger.info(message, fields);
    else this.parts.logger.warn(message, fields);
  }
}
