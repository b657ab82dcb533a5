/**
 * Merges the histories of all brokers. Counters are summed. Gauges take the maximum, because a group that has moved is
 * reported by two coordinators. Gaps are null, because JSON has no NaN.
 */
import { BarnabasError, errorFromProto, v1 } from '@barnabas/protocol';
import type { CallerView } from './gateway-access.js';

/** One value per interval, or null if nothing was measured. */
export type Values = readonly (number | null)[];

export interface History {
  readonly startMs: number;
  readonly intervalMs: number;
  /** By name, then by metric. */
  readonly series: ReadonlyMap<string, ReadonlyMap<string, Values>>;
}

export interface HistoryQuery {
  readonly subject: v1.HistorySubject;
  readonly names?: readonly string[];
  readonly sinceMs: number;
}

/** Skips brokers that do not respond, and fails only if none does. */
export async function historyOf(
  view: Pick<CallerView, 'history'>,
  { subject, names = [], sinceMs }: HistoryQuery,
): Promise<History> {
  const request = v1.DescribeHistoryRequest.create({ subject, names: [...names], sinceMs });
  const { brokers } = await view.history.describeHistory(request, { timeoutMs: TIMEOUT_MS });
  const responses = brokers.filter(({ error }) => error === undefined);
  const [failed] = brokers;
  if (responses.length === 0 && failed?.error !== undefined) throw errorFromProto(failed.error);
  if (responses.length === 0) throw new BarnabasError('BROKER_NOT_AVAILABLE', 'No broker has registered yet');
  const isCounted = subject === v1.HistorySubject.BROKER || subject === v1.HistorySubject.TOPIC;
  return merged(responses, isCounted ? (a, b) => a + b : Math.max);
}

/** Shorter than the page's timeout, so that one stalled broker does not delay the others. */
const TIMEOUT_MS = 5_000;

export function merged(responses: readonly v1.BrokerHistory[], combine: (a: number, b: number) => number): History {
  const intervalMs = responses[0]?.intervalMs ?? 1;
  const sameInterval = responses.filter((response) => response.intervalMs === intervalMs);
  const startMs = Math.min(...sameInterval.map((item) => item.startMs));
  const series = new Map<string, Map<string, (number | null)[]>>();
  for (const response of sameInterval) {
    const skipped = Math.round((response.startMs - startMs) / intervalMs);
    for (const { name, metric, values } of response.series) {
      const metrics = series.get(name) ?? new Map<string, (number | null)[]>();
      const all = metrics.get(metric) ?? [];
      for (const [index, value] of values.entries()) {
        const at = skipped + index;
        while (all.length <= at) all.push(null);
        const known = all[at] ?? null;
        if (!Number.isNaN(value)) all[at] = known === null ? value : combine(known, value);
      }
      series.set(name, metrics.set(metric, all));
    }
  }
  return { startMs, intervalMs, series };
}

/** The minimum elapsed part of the current interval that gives a meaningful rate. */
const MIN_INTERVAL_MS = 10_000;

/**
 * Converts amounts to per-second rates, combining `every` intervals into one. `elapsedMs` is the time since the first
 * interval started.
 */
export function ratesOf(values: Values, intervalMs: number, elapsedMs: number, every = 1): Values {
  const rates: (number | null)[] = [];
  for (let index = 0; index < values.length; index += every) {
    const bucket = values.slice(index, index + every);
    const ms = Math.min(bucket.length * intervalMs, elapsedMs - index * intervalMs);
    if (ms < Math.min(MIN_INTERVAL_MS, intervalMs)) break;
    const nonNullValues = bucket.filter((value) => value !== null);
    const seconds = (ms * nonNullValues.length) / bucket.length / 1_000;
    rates.push(nonNullValues.length === 0 ? null : nonNullValues.reduce((sum, value) => sum + value, 0) / seconds);
  }
  return rates;
}

/** The most recent known value. */
export function newestOf(values: Values | undefined): number | undefined {
  return values?.findLast((value) => value !== null) ?? undefined;
}

/** A value's growth per second over the whole period, or undefined if there is too little data. */
export function slopeOf(values: Values, intervalMs: number): number | undefined {
  const first = values.findIndex((value) => value !== null);
  const last = values.findLastIndex((value) => value !== null);
  const [from, to] = [values[first], values[last]];
  if (last <= first || from === undefined || from === null || to === undefined || to === null) return undefined;
  return ((to - from) * 1_000) / ((last - first) * intervalMs);
}

/** The per-second growth of an increasing value. Null where the value decreased or is unknown. */
export function growthOf(values: Values, intervalMs: number): Values {
  return values.map((value, index) => {
    const before = values[index - 1] ?? null;
    return value === null || before === null || value < before ? null : ((value - before) * 1_000) / intervalMs;
  });
}
