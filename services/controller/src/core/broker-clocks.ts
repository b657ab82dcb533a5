/**
 * The clocks that brokers report in heartbeats, in the active controller's memory. The controller returns the cluster's
 * time, which is their median, and measures the time for a broker that is off. Does no I/O.
 * Protocol: docs/protocols/destruction.md
 */
import { clocksAgree, continued, lowestReadings, medianTime } from '@barnabas/common';
import type { ClockHistory, ClusterClock } from '@barnabas/common';
import type { internal } from '@barnabas/protocol';

/** A fenced broker's reading counts for this long. */
const READING_LIFETIME_MS = 30_000;
/** After a restart of the whole cluster, the first broker of an earlier release waits this long for a second one. */
const STARTUP_WAIT_MS = 300_000;
/** An ordinary heartbeat uses a summary of this age, so that its cost does not grow with the number of brokers. */
const SUMMARY_LIFETIME_MS = 1_000;

type Request = Pick<internal.BrokerHeartbeatRequest, 'timeMs' | 'hasClockJumped' | 'clockHistory' | 'wantHistory'>;
type Response = Pick<internal.BrokerHeartbeatResponse, 'clocks' | 'clockHistory'>;
type Brokers = { values(): Iterable<{ readonly id: number; readonly fenced: boolean }> };

interface Summary {
  /** A monotonic time, for which the other fields hold. */
  readonly atMs: number;
  readonly clusterMs: number;
  readonly steadyCount: number;
  /** The two earliest readings, the controller's included. */
  readonly earliest: readonly internal.ClockReading[];
}

export class BrokerClocks {
  /** `timeMs` is absent for a release that does not compare clocks. */
  readonly #reports = new Map<number, { timeMs: number | undefined; hasJumped: boolean; atMs: number }>();
  readonly #histories = new Map<number, ClockHistory & { readonly atMs: number }>();
  #summary: Summary | undefined;
  #firstAtMs: number | undefined;

  constructor(private readonly clock: ClusterClock) {}

  /** Called when this controller becomes active. */
  forget(): void {
    this.#reports.clear();
    this.#histories.clear();
    this.#summary = undefined;
    this.#firstAtMs = undefined;
  }

  recordHeartbeat(brokerId: number, { timeMs, hasClockJumped = false, clockHistory, wantHistory }: Request): void {
    const atMs = this.clock.monotonic();
    this.#firstAtMs ??= atMs;
    const last = this.#reports.get(brokerId);
    const isSame =
      last?.hasJumped === hasClockJumped && clocksAgree((last.timeMs ?? 0) - last.atMs, (timeMs ?? 0) - atMs);
    if (!isSame || wantHistory === true) this.#summary = undefined;
    this.#reports.set(brokerId, { timeMs, hasJumped: hasClockJumped, atMs });
    if (clockHistory === undefined || clockHistory.readings.length === 0) return;
    // The copy of a restarted broker's history includes the time that it was off, unless the disk has a later one.
    if (wantHistory === true && clockHistory.revision <= (this.#histories.get(brokerId)?.revision ?? -1)) return;
    this.#histories.set(brokerId, { ...clockHistory, atMs });
  }

  responseTo(brokerId: number, request: Request, brokers: Brokers, controllerId: number): Response {
    if (request.timeMs === undefined) return {};
    const nowMs = this.clock.monotonic();
    if (this.#summary === undefined || nowMs - this.#summary.atMs >= SUMMARY_LIFETIME_MS)
      this.#summary = this.#summarize(brokers, controllerId);
    const { atMs, clusterMs, steadyCount, earliest } = this.#summary;
    const current = (one: internal.ClockReading): internal.ClockReading => ({
      ...one,
      timeMs: Math.round(one.timeMs + nowMs - atMs),
    });
    // Two readings of the cluster's time outvote the broker's own clock.
    const cluster = current({ nodeId: controllerId, timeMs: clusterMs });
    const silent = (): { readonly fenced: boolean }[] =>
      [...brokers.values()].filter(({ id }) => !this.#reports.has(id));
    if (request.clockHistory === undefined) {
      // Release 0.4.0 deletes once a reading confirms its clock, so only the earliest other clock may confirm it.
      const other = earliest.slice(earliest[0]?.nodeId === brokerId ? 1 : 0).slice(0, 1);
      const isFirst = this.#reports.size === 1 && nowMs - (this.#firstAtMs ?? nowMs) < STARTUP_WAIT_MS;
      const awaited = silent().some(({ fenced }) => isFirst || !fenced) ? 2 : 0;
      const readings = clocksAgree(request.timeMs, cluster.timeMs) ? other.map(current) : [cluster, cluster];
      return { clocks: { readings, awaited } };
    }
    const isAlone = steadyCount === 1 && request.hasClockJumped !== true;
    const readings = isAlone ? [{ nodeId: controllerId, ...this.clock.reading() }] : [cluster, cluster];
    if (request.wantHistory !== true) return { clocks: { readings, awaited: 0 } };
    const clockHistory = this.#historyFor(brokerId, brokers);
    return { clocks: { readings, awaited: silent().length }, ...(clockHistory && { clockHistory }) };
  }

  /** The broker's own history or, for an empty disk, the lowest readings of all others. */
  #historyFor(brokerId: number, brokers: Brokers): internal.ClockHistory | undefined {
    const own = this.#histories.get(brokerId);
    const known = own === undefined ? [...brokers.values()].flatMap(({ id }) => this.#histories.get(id) ?? []) : [own];
    const readings = known.flatMap(({ readings, atMs }) => continued(readings, this.clock.monotonic() - atMs));
    if (readings.length === 0) return undefined;
    return { revision: own?.revision ?? 0, readings: own === undefined ? lowestReadings(readings) : readings };
  }

  #summarize(brokers: Brokers, controllerId: number): Summary {
    const atMs = this.clock.monotonic();
    const readings = [...brokers.values()].flatMap(({ id, fenced }) => {
      const report = this.#reports.get(id);
      if (report?.timeMs === undefined || (fenced && atMs - report.atMs >= READING_LIFETIME_MS)) return [];
      return [{ nodeId: id, timeMs: report.timeMs + atMs - report.atMs, hasJumped: report.hasJumped }];
    });
    const own = { nodeId: controllerId, ...this.clock.reading() };
    const steadyCount = readings.filter(({ hasJumped }) => !hasJumped).length;
    const counted = steadyCount === 0 && !own.hasJumped ? [own] : readings;
    const clusterMs = medianTime(counted, own.hasJumped ? this.clock.now() : own.timeMs);
    this.clock.adopt(clusterMs);
    const earliest = [...readings, own].sort((a, b) => a.timeMs - b.timeMs).slice(0, 2);
    return { atMs, clusterMs, steadyCount, earliest };
  }
}
