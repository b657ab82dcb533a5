/**
 * Implements the metrics interface with prom-client. All roles in a process share one registry. Label cardinality is
 * bounded (metric-series.ts).
 */
import { performance } from 'node:perf_hooks';
import * as prometheus from 'prom-client';
import type { Labels, MetricOptions, Metrics, Sample } from '../metrics.js';
import { HistogramSeries, CounterSeries, Series } from './metric-series.js';

export interface MetricDescription {
  readonly name: string;
  readonly type: string;
  readonly help: string;
  readonly labels: readonly string[];
}

/** The metadata that prom-client stores with a metric, which its typings omit. */
interface StoredMetric {
  readonly name: string;
  readonly type: string;
  readonly help: string;
  readonly labelNames?: readonly string[];
}

export class PrometheusMetrics implements Metrics {
  readonly #registry = new prometheus.Registry();
  readonly #gauges = new Map<string, Series<Labels>>();

  /** `labels` are added to every sample, for when several registries are exposed together. */
  constructor(options: { readonly processMetrics: boolean; readonly labels?: Labels }) {
    if (options.labels !== undefined) this.#registry.setDefaultLabels(options.labels);
    if (!options.processMetrics) return;
    prometheus.collectDefaultMetrics({ register: this.#registry });
    this.#countBusyTime();
  }

  counter(options: MetricOptions) {
    const { add } = this.#once(options.name, () => new CounterSeries(options));
    return { add };
  }

  gauge(options: MetricOptions) {
    const gauge = this.#once(options.name, () => new prometheus.Gauge(this.#config(options)));
    const bounded = this.#gauges.get(options.name) ?? new Series(options, (labels) => labels);
    this.#gauges.set(options.name, bounded);
    return { set: (value: number, labels = {}) => gauge.set(bounded.of(labels), value) };
  }

  sampled(options: MetricOptions, read: () => number): void {
    this.#registry.removeSingleMetric(options.name);
    new prometheus.Gauge({
      ...this.#config(options),
      collect() {
        this.set(read());
      },
    });
  }

  sampledEach(options: MetricOptions, read: () => Iterable<Sample>): void {
    this.#registry.removeSingleMetric(options.name);
    new prometheus.Gauge({
      ...this.#config(options),
      collect() {
        this.reset();
        for (const { labels, value } of read()) this.set(labels, value);
      },
    });
  }

  histogram(options: MetricOptions & { readonly buckets: readonly number[] }) {
    const { observe } = this.#once(options.name, () => new HistogramSeries(options));
    return { observe };
  }

  /** The Prometheus text exposition of everything in this registry. */
  expose(): Promise<string> {
    return this.#registry.metrics();
  }

  /** Describes all metrics, sorted by name. */
  describe(): readonly MetricDescription[] {
    const metrics = this.#registry.getMetricsAsArray() as unknown as readonly StoredMetric[];
    return metrics
      .map(({ name, help, labelNames: labels = [], type }) => ({ name, help, labels, type }))
      .sort((one, other) => (one.name < other.name ? -1 : 1));
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  #config(options: MetricOptions) {
    return {
      name: options.name,
      help: options.help,
      labelNames: [...(options.labels ?? [])],
      registers: [this.#registry],
    };
  }

  #countBusyTime(): void {
    new prometheus.Counter({
      ...this.#config({
        name: 'barnabas_event_loop_busy_seconds_total',
        help: 'Time that the event loop was busy; its rate is the utilization of the process.',
      }),
      collect() {
        this.reset();
        this.inc(performance.eventLoopUtilization().active / 1_000);
      },
    });
  }

  #once<T extends object>(name: string, make: () => T): T {
    const metric = (this.#registry.getSingleMetric(name) as T | undefined) ?? make();
    this.#registry.registerMetric(metric as prometheus.Metric);
    return metric;
  }
}
