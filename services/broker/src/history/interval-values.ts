/**
 * Time series for the last few hours, stored as one ring buffer of intervals per name.
 *
 * Owns: what is retained, and for how long. The caller supplies the time.
 *
 * Invariant: memory is bounded by maxNames * metrics * intervals numbers. Beyond maxNames, the least recently updated
 * names are evicted.
 */

export interface IntervalOptions {
  readonly metrics: readonly string[];
  readonly intervalMs: number;
  /** Number of intervals retained, including the current one. */
  readonly intervals: number;
  readonly maxNames: number;
  /** The value of an interval with no data: 0 for counters, NaN for sampled values. */
  readonly empty: number;
}

export interface IntervalSeries {
  readonly name: string;
  readonly metric: string;
  readonly values: number[];
}

export interface IntervalHistory {
  readonly startMs: number;
  readonly intervalMs: number;
  readonly series: readonly IntervalSeries[];
}

interface Ring {
  readonly values: Float64Array;
  readonly first: number;
  last: number;
}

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
