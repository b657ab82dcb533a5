/**
 * The metrics interface. Names follow Prometheus conventions, with the unit last (`barnabas_produce_bytes_total`).
 * Label names are fixed when a metric is created. Hot paths update metrics per batch, never per record.
 */
export type Labels = Readonly<Record<string, string | number>>;

export interface Counter {
  add(amount: number, labels?: Labels): void;
}

export interface Gauge {
  set(value: number, labels?: Labels): void;
}

export interface Histogram {
  observe(value: number, labels?: Labels): void;
}

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

export interface MetricOptions {
  readonly name: string;
  readonly help: string;
  readonly labels?: readonly string[];
}

export interface Metrics {
  /** Returns the same metric for the same name, so that roles in one process can share it. */
  counter(options: MetricOptions): Counter;
  gauge(options: MetricOptions): Gauge;
  /** A gauge read at scrape time. */
  sampled(options: MetricOptions, read: () => number): void;
  /**
   * A gauge with one series per label set that `read` returns at scrape time. Omitted sets are removed. The number of
   * sets must be bounded. Optional, because older implementations lack it.
   */
  sampledEach?(options: MetricOptions, read: () => Iterable<Sample>): void;
  histogram(options: MetricOptions & { readonly buckets: readonly number[] }): Histogram;
}

export const noMetrics: Metrics = {
  counter: () => ({ add() {} }),
  gauge: () => ({ set() {} }),
  sampled() {},
  sampledEach() {},
  histogram: () => ({ observe() {} }),
};
