/**
 * Counters and histograms that prom-client's registry renders. They accumulate in plain numbers, because prom-client's
 * own types validate, sort and join the labels on every update, and a broker makes ten updates per batch.
 *
 * Cardinality is bounded: a metric keeps MAX_SERIES label sets. Additional sets are aggregated into one series, with
 * every label set to OTHERS.
 */
import type { Counter, Histogram, Labels, MetricOptions } from '../metrics.js';

const MAX_SERIES = 2_000;
const OVERFLOW_LABEL = '(others)';
const NO_LABELS: Labels = {};

/** A metric's state for each label set. */
export class Series<T> {
  readonly #byKey = new Map<string, T>();
  readonly #names: readonly string[];
  /** The latest update of a metric with one label. The batches of a request usually have the same topic. */
  #lastValue: Labels[string] | undefined;
  #last: T | undefined;

  constructor(
    private readonly metric: MetricOptions,
    private readonly make: (labels: Labels) => T,
  ) {
    this.#names = metric.labels ?? [];
    if (this.#names.length === 0) this.of(NO_LABELS);
  }

  all(): Iterable<T> {
    return this.#byKey.values();
  }

  of(labels: Labels): T {
    const names = this.#names;
    if (names.length > 1) return this.#find(labels);
    const value = names.length === 0 ? undefined : labels[names[0] as string];
    if (this.#last === undefined || value !== this.#lastValue) {
      this.#last = this.#find(labels);
      this.#lastValue = value;
    }
    return this.#last;
  }

  #find(labels: Labels): T {
    return this.#byKey.get(this.#keyOf(labels)) ?? this.#add(labels);
  }

  #keyOf(labels: Labels): string {
    let key: string | undefined;
    for (const name of this.#names) {
      const value = String(labels[name] ?? '');
      key = key === undefined ? value : `${key}\n${value}`;
    }
    return key ?? '';
  }

  #add(given: Labels): T {
    const unknown = Object.keys(given).find((name) => !this.#names.includes(name));
    if (unknown !== undefined) throw new Error(`Metric ${this.metric.name} has no label ${unknown}`);
    const isFull = this.#byKey.size >= MAX_SERIES;
    const labels = isFull ? Object.fromEntries(this.#names.map((name) => [name, OVERFLOW_LABEL])) : { ...given };
    const key = this.#keyOf(labels);
    const series = this.#byKey.get(key) ?? this.make(labels);
    this.#byKey.set(key, series);
    return series;
  }
}

/** One sample line in the exposition. */
interface Line {
  readonly metricName: string;
  readonly labels: Labels;
  readonly value: number;
}

/** A metric in the form that the registry reads. */
abstract class Counted {
  abstract readonly type: string;
  readonly name: string;
  readonly help: string;
  readonly labelNames: readonly string[];

  constructor({ name, help, labels = [] }: MetricOptions) {
    if (!/^[a-zA-Z_:][\w:]*$/.test(name)) throw new Error(`${name} is not a valid metric name`);
    this.name = name;
    this.help = help;
    this.labelNames = labels;
  }

  get(): { readonly name: string; readonly help: string; readonly type: string; readonly values: readonly Line[] } {
    return { name: this.name, help: this.help, type: this.type, values: [...this.lines()] };
  }

  protected abstract lines(): Iterable<Line>;
}

export class CounterSeries extends Counted implements Counter {
  readonly type = 'counter';
  readonly #series: Series<{ readonly labels: Labels; sum: number }>;

  constructor(options: MetricOptions) {
    super(options);
    this.#series = new Series(options, (labels) => ({ labels, sum: 0 }));
  }

  readonly add = (amount: number, labels = NO_LABELS): void => {
    if (!(amount >= 0 && amount < Infinity)) throw new Error(`Cannot increment counter ${this.name} by ${amount}`);
    this.#series.of(labels).sum += amount;
  };

  protected *lines(): Iterable<Line> {
    for (const { labels, sum } of this.#series.all()) yield { metricName: this.name, labels, value: sum };
  }
}

export class HistogramSeries extends Counted implements Histogram {
  readonly type = 'histogram';
  readonly #bounds: readonly number[];
  /** `counts` is per bucket, not cumulative. Its last element counts values above the highest bound. */
  readonly #series: Series<{ readonly labels: Labels; readonly counts: Float64Array; sum: number }>;

  constructor(options: MetricOptions & { readonly buckets: readonly number[] }) {
    super(options);
    this.#bounds = [...options.buckets, Infinity];
    this.#series = new Series(options, (labels) => ({ labels, counts: new Float64Array(this.#bounds.length), sum: 0 }));
  }

  readonly observe = (value: number, labels = NO_LABELS): void => {
    if (!Number.isFinite(value)) throw new Error(`Histogram ${this.name} cannot observe ${value}`);
    const series = this.#series.of(labels);
    let bucket = 0;
    while (value > (this.#bounds[bucket] ?? Infinity)) bucket++;
    series.counts[bucket] = (series.counts[bucket] ?? 0) + 1;
    series.sum += value;
  };

  protected *lines(): Iterable<Line> {
    for (const { labels, counts, sum } of this.#series.all()) {
      let count = 0;
      for (const [bucket, bound] of this.#bounds.entries()) {
        count += counts[bucket] ?? 0;
        const le = bound === Infinity ? '+Inf' : bound;
        yield { metricName: `${this.name}_bucket`, labels: { le, ...labels }, value: count };
      }
      yield { metricName: `${this.name}_sum`, labels, value: sum };
      yield { metricName: `${this.name}_count`, labels, value: count };
    }
  }
}
