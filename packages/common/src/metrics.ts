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
  /** Asking twice for one name returns the same metric, so that roles in one process can share it. */
  counter(options: MetricOptions): Counter;
  gauge(options: MetricOptions): Gauge;
  /** A gauge read at scrape time. */
  sampled(options: MetricOptions, read: () => number): void;
  /**
   * A gauge for each set of labels that `read` gives at scrape time; sets that it leaves out are gone. Give a
   * bounded number. Optional, since implementations from before it have none.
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
