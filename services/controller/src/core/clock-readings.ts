/**
 * The wall clocks that brokers report in heartbeats, in the active controller's memory. The controller only passes them
 * on, with its own as one among them, so its clock is no more authoritative than a broker's.
 * Protocol: docs/protocols/destruction.md
 */
import { machineOf } from '@barnabas/common';
import type { BrokerPlace } from '@barnabas/common';
import type { internal } from '@barnabas/protocol';

/** A fenced broker's reading counts for this long. */
const READING_LIFETIME_MS = 30_000;
/** After a restart of the whole cluster, the first machine waits this long for a second one. */
const STARTUP_WAIT_MS = 300_000;
/** Nodes with the same id or machine name share a clock if their readings are this close. */
const SAME_CLOCK_MS = 10_000;

export class ClockReadings {
  /** `timeMs` is undefined for a broker of an earlier release. */
  readonly #readings = new Map<number, { readonly timeMs: number | undefined; readonly atMs: number }>();
  #firstAtMs: number | undefined;

  /** Called when this controller becomes active. */
  forget(): void {
    this.#readings.clear();
    this.#firstAtMs = undefined;
  }

  recordHeartbeat(brokerId: number, timeMs: number | undefined, monotonicMs: number): void {
    this.#firstAtMs ??= monotonicMs;
    this.#readings.set(brokerId, { timeMs, atMs: monotonicMs });
  }

  /** The clocks of all machines except the one of the broker that asks. */
  othersOf(
    asker: BrokerPlace,
    brokers: Iterable<BrokerPlace & { readonly fenced: boolean }>,
    controller: internal.ClockReading,
    monotonicMs: number,
  ): internal.OtherClocks {
    const byMachine = new Map<string, internal.ClockReading[]>();
    const silent = { fenced: 0, unfenced: 0 };
    let isControllerCounted = false;
    for (const broker of brokers) {
      const reported = this.#readings.get(broker.id);
      if (reported === undefined) silent[broker.fenced ? 'fenced' : 'unfenced'] += 1;
      if (reported?.timeMs === undefined) continue;
      const ageMs = monotonicMs - reported.atMs;
      if (broker.fenced && ageMs >= READING_LIFETIME_MS) continue;
      const reading = { nodeId: broker.id, timeMs: Math.round(reported.timeMs + ageMs) };
      byMachine.set(machineOf(broker), [...(byMachine.get(machineOf(broker)) ?? []), reading]);
      isControllerCounted ||= broker.id === controller.nodeId && isOneClock([reading, controller]);
    }
    const readings = [...byMachine].flatMap(([machine, all]) => {
      if (!isOneClock(all)) return all.filter(({ nodeId }) => nodeId !== asker.id);
      return machine === machineOf(asker) ? [] : all.slice(0, 1);
    });
    if (!isControllerCounted) readings.push(controller);
    const isStartup = monotonicMs - (this.#firstAtMs ?? monotonicMs) < STARTUP_WAIT_MS;
    const isFirst = isStartup && readings.length === 0 && this.#readings.size === 1;
    return { readings, awaited: silent.unfenced + (isFirst ? silent.fenced : 0) };
  }
}

function isOneClock(readings: readonly internal.ClockReading[]): boolean {
  const times = readings.map(({ timeMs }) => timeMs);
  return Math.max(...times) - Math.min(...times) <= SAME_CLOCK_MS;
}
