/**
 * This broker's own measurements over the last six hours, for HistoryService/DescribeHistory. Traffic is counted as it
 * occurs, and history-sampler.ts samples disks, consumer groups and share groups.
 *
 * Memory use: 0.3 MB for the broker and its disks, plus 12 KB per topic and per consumer group and 35 KB per share
 * group, for up to 1,000 of each.
 */
import type { Clock } from '@barnabas/common';
import { isInternalTopic } from '@barnabas/metadata';
import type { LocalHistory } from '@barnabas/api';
import { v1 } from '@barnabas/protocol';

const HOURS_MS = 6 * 3_600_000;
export const MAX_NAMES = 1_000;
const MAX_DISKS = 100;
const TRAFFIC = ['records_in', 'bytes_in', 'records_out', 'bytes_out'];
const SHARE_METRICS = ['depth', 'oldest_age_ms', 'dead_letters', 'accepted', 'released', 'abandoned'] as const;
/** The series name for the broker's totals. */
const BROKER = '';

const everyInterval = (intervalMs: number) => ({ intervalMs, intervals: HOURS_MS / intervalMs });

const RETENTION = {
  broker: { ...everyInterval(10_000), metrics: TRAFFIC, maxNames: 1, empty: 0 },
  topics: { ...everyInterval(60_000), metrics: TRAFFIC, maxNames: MAX_NAMES, empty: 0 },
  groups: {
    ...everyInterval(30_000),
    metrics: ['lag', 'committed', 'consumed'],
    maxNames: MAX_NAMES,
    empty: Number.NaN,
  },
  shareGroups: { ...everyInterval(30_000), metrics: SHARE_METRICS, maxNames: MAX_NAMES, empty: Number.NaN },
  disks: { ...everyInterval(60_000), metrics: ['used_bytes', 'total_bytes'], maxNames: MAX_DISKS, empty: Number.NaN },
} satisfies Record<string, IntervalOptions>;

export class BrokerHistory implements LocalHistory {
  readonly #broker: IntervalValues;
  readonly #topics: IntervalValues;
  readonly #groups: IntervalValues;
  readonly #shareGroups: IntervalValues;
  readonly #disks: IntervalValues;

  constructor(
    readonly brokerId: number,
    private readonly clock: Pick<Clock, 'now'>,
  ) {
    const now = clock.now();
    this.#broker = new IntervalValues(RETENTION.broker, now);
    this.#topics = new IntervalValues(RETENTION.topics, now);
    this.#groups = new IntervalValues(RETENTION.groups, now);
    this.#shareGroups = new IntervalValues(RETENTION.shareGroups, now);
    this.#disks = new IntervalValues(RETENTION.disks, now);
    // A broker that has had no traffic has a history of zeros.
    this.#broker.add(BROKER, now, []);
  }

  appended(topic: string, records: number, bytes: number): void {
    this.#passed(topic, [records, bytes, 0, 0]);
  }

  fetched(topic: string, records: number, bytes: number): void {
    this.#passed(topic, [0, 0, records, bytes]);
  }

  recordGroup(group: string, lag: number, committed: number, consumed: number): void {
    this.#groups.set(group, this.clock.now(), [lag, committed, consumed]);
  }

  /** A negative value is unknown. */
  recordShareGroup(group: string, sample: Readonly<Record<(typeof SHARE_METRICS)[number], number>>): void {
    const values = SHARE_METRICS.map((metric) => (sample[metric] < 0 ? Number.NaN : sample[metric]));
    this.#shareGroups.set(group, this.clock.now(), values);
  }

  recordDisk(directory: string, usedBytes: number, totalBytes: number): void {
    this.#disks.set(directory, this.clock.now(), [usedBytes, totalBytes]);
  }

  describe({ subject, names, sinceMs }: v1.DescribeHistoryRequest): v1.BrokerHistory {
    const { startMs, intervalMs, series } = this.#valuesOf(subject).read(names, sinceMs, this.clock.now());
    return { brokerId: this.brokerId, startMs, intervalMs, series: [...series], error: undefined };
  }

  #passed(topic: string, amounts: readonly number[]): void {
    const now = this.clock.now();
    this.#topics.add(topic, now, amounts);
    if (!isInternalTopic(topic)) this.#broker.add(BROKER, now, amounts);
  }

  #valuesOf(subject: v1.HistorySubject): IntervalValues {
    switch (subject) {
      case v1.HistorySubject.TOPIC:
        return this.#topics;
      case v1.HistorySubject.GROUP:
        return this.#groups;
      case v1.HistorySubject.SHARE_GROUP:
        return this.#shareGroups;
      case v1.HistorySubject.DISK:
        return this.#disks;
      default:
        return this.#broker;
    }
  }
}

interface IntervalOptions {
  readonly metrics: readonly string[];
  readonly intervalMs: number;
  /** Number of intervals retained, including the current one. */
  readonly intervals: number;
  readonly maxNames: number;
  /** The value of an interval with no data: 0 for counters, NaN for sampled values. */
  readonly empty: number;
}

interface IntervalSeries {
  readonly name: string;
  readonly metric: string;
  readonly values: number[];
}

interface IntervalHistory {
  readonly startMs: number;
  readonly intervalMs: number;
  readonly series: readonly IntervalSeries[];
}

interface Ring {
  readonly values: Float64Array;
  readonly first: number;
  last: number;
}

/**
 * Time series for the last few hours, stored as one ring buffer of intervals per name.
 *
 * Invariant: memory is bounded by maxNames * metrics * intervals numbers. Beyond maxNames, the least recently updated
 * names are evicted.
 */
export class IntervalValues {
  /** Ordered from least to most recently updated. */
  readonly #rings = new Map<string, Ring>();
  readonly #first: number;
  /** The latest interval seen, so that a clock moving backward cannot change past intervals. */
  #now: number;

  constructor(
    private readonly options: IntervalOptions,
    nowMs: number,
  ) {
    this.#first = this.#now = Math.floor(nowMs / options.intervalMs);
  }

  /** `amounts` has one value per metric, in order. */
  add(name: string, nowMs: number, amounts: readonly number[]): void {
    const ring = this.#ringOf(name, nowMs);
    const slot = this.#slotOf(ring.last);
    for (let index = 0; index < amounts.length; index += 1) {
      const amount = amounts[index] ?? 0;
      if (amount !== 0) ring.values[slot + index] = (ring.values[slot + index] ?? 0) + amount;
    }
  }

  set(name: string, nowMs: number, values: readonly number[]): void {
    const ring = this.#ringOf(name, nowMs);
    ring.values.set(values, this.#slotOf(ring.last));
  }

  /** Reads all series if `names` is empty. A requested name gets a series even if it never had a value. */
  read(names: readonly string[], sinceMs: number, nowMs: number): IntervalHistory {
    const { metrics, intervalMs, intervals } = this.options;
    this.#moveTo(nowMs);
    const oldest = Math.max(this.#first, this.#now - intervals + 1);
    const from = Math.min(this.#now, Math.max(oldest, Math.floor(sinceMs / intervalMs)));
    const wanted = names.length > 0 ? names : [...this.#rings.keys()];
    const series = wanted.flatMap((name) => {
      const ring = this.#rings.get(name);
      return metrics.map((metric, index) => ({ name, metric, values: this.#valuesOf(ring, index, from) }));
    });
    return { startMs: from * intervalMs, intervalMs, series };
  }

  #valuesOf(ring: Ring | undefined, metric: number, from: number): number[] {
    const { empty, intervals } = this.options;
    const values: number[] = [];
    for (let interval = from; interval <= this.#now; interval += 1) {
      const isKept =
        ring !== undefined && interval >= ring.first && interval <= ring.last && interval > ring.last - intervals;
      values.push(isKept ? (ring.values[this.#slotOf(interval) + metric] ?? empty) : empty);
    }
    return values;
  }

  #slotOf(interval: number): number {
    return (interval % this.options.intervals) * this.options.metrics.length;
  }

  #moveTo(nowMs: number): void {
    this.#now = Math.max(this.#now, Math.floor(nowMs / this.options.intervalMs));
  }

  /** Returns a name's ring buffer, advanced to the current interval. */
  #ringOf(name: string, nowMs: number): Ring {
    this.#moveTo(nowMs);
    const existing = this.#rings.get(name);
    if (existing?.last === this.#now) return existing;
    const ring = existing ?? this.#newRing();
    this.#rings.delete(name);
    this.#rings.set(name, ring);
    const { empty, intervals, metrics } = this.options;
    for (let interval = Math.max(ring.last + 1, this.#now - intervals + 1); interval <= this.#now; interval += 1) {
      const slot = this.#slotOf(interval);
      ring.values.fill(empty, slot, slot + metrics.length);
    }
    ring.last = this.#now;
    return ring;
  }

  #newRing(): Ring {
    const { empty, intervals, maxNames, metrics } = this.options;
    const [oldest] = this.#rings.keys();
    if (oldest !== undefined && this.#rings.size >= maxNames) this.#rings.delete(oldest);
    const values = new Float64Array(intervals * metrics.length).fill(empty);
    return { values, first: this.#now, last: this.#now };
  }
}
