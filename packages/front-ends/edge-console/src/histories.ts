/**
 * Merges the histories of all brokers. Counters are summed. Gauges take the maximum, because a group that has moved is
 * reported by two coordinators. Gaps are null, because JSON has no NaN.
 */
import { BarnabasError, errorFromProto, v1 } from '@barnabas/protocol';
import type { CallerView } from './access.js';

/** One value per interval, or null if nothing was measured. */
export type Values = readonly (number | null)[];

export interface History {
  readonly startMs: number;
  readonly intervalMs: number;
  /** By name, then by metric. */
  readonly series: ReadonlyMap<string, ReadonlyMap<string, Values>>;
}

export interface HistoryQuestion {
  readonly subject: v1.HistorySubject;
  readonly names?: readonly string[];
  readonly sinceMs: number;
}

/** Skips brokers that do not respond, and fails only if none does. */
export async function historyOf(
  view: Pick<CallerView, 'history'>,
  { subject, names = [], sinceMs }: HistoryQuestion,
): Promise<History> {
  const request = v1.DescribeHistoryRequest.create({ subject, names: [...names], sinceMs });
  const { brokers } = await view.history.describeHistory(request, { timeoutMs: TIMEOUT_MS });
  const answers = brokers.filter(({ error }) => error === undefined);
  const [failed] = brokers;
  if (answers.length === 0 && failed?.error !== undefined) throw errorFromProto(failed.error);
  if (answers.length === 0) throw new BarnabasError('BROKER_NOT_AVAILABLE', 'No broker has registered yet');
  const isCounted = subject === v1.HistorySubject.BROKER || subject === v1.HistorySubject.TOPIC;
  return merged(answers, isCounted ? (one, other) => one + other : Math.max);
}

/** Shorter than the page's timeout, so that one stalled broker does not delay the others. */
const TIMEOUT_MS = 5_000;

export function merged(
  answers: readonly v1.BrokerHistory[],
  together: (one: number, other: number) => number,
): History {
  const intervalMs = answers[0]?.intervalMs ?? 1;
  const same = answers.filter((one) => one.intervalMs === intervalMs);
  const startMs = Math.min(...same.map((one) => one.startMs));
  const series = new Map<string, Map<string, (number | null)[]>>();
  for (const answer of same) {
    const skipped = Math.round((answer.startMs - startMs) / intervalMs);
    for (const { name, metric, values } of answer.series) {
      const metrics = series.get(name) ?? new Map<string, (number | null)[]>();
      const all = metrics.get(metric) ?? [];
      for (const [index, value] of values.entries()) {
        const at = skipped + index;
        while (all.length <= at) all.push(null);
        const known = all[at] ?? null;
        if (!Number.isNaN(value)) all[at] = known === null ? value : together(known, value);
      }
      series.set(name, metrics.set(metric, all));
    }
  }
  return { startMs, intervalMs, series };
}

/** The minimum elapsed part of the current interval that gives a meaningful rate. */
const SHORTEST_MS = 10_000;

/**
 * Converts amounts to per-second rates, combining `every` intervals into one. `passedMs` is the time since the first
 * interval started.
 */
export function ratesOf(values: Values, intervalMs: number, passedMs: number, every = 1): Values {
  const rates: (number | null)[] = [];
  for (let at = 0; at < values.length; at += every) {
    const some = values.slice(at, at + every);
    const ms = Math.min(some.length * intervalMs, passedMs - at * intervalMs);
    if (ms < Math.min(SHORTEST_MS, intervalMs)) break;
    const known = some.filter((value) => value !== null);
    const seconds = (ms * known.length) / some.length / 1_000;
    rates.push(known.length === 0 ? null : known.reduce((sum, value) => sum + value, 0) / seconds);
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
