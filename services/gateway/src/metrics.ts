/**
 * Gateway metrics. They are updated per request or batch, never per record. Only existing topics are used as labels,
 * never arbitrary names from clients.
 */
import type { Counter, Histogram, Metrics } from '@barnabas/common';
import type { ErrorName } from '@barnabas/protocol';

/** Gauges that are computed when the metrics are read. */
const SAMPLED = {
  queuedBytes: [
    'barnabas_gateway_queued_request_bytes',
    'Bytes received from clients and not yet written; see queued.max.request.bytes.',
  ],
  fetchBufferedBytes: ['barnabas_gateway_fetch_buffered_bytes', 'Bytes of batches buffered for clients to read.'],
  produceStreams: ['barnabas_gateway_produce_streams', 'Open produce streams.'],
  readers: ['barnabas_gateway_readers', 'Open fetch and consume streams.'],
} as const;

export type SampledValues = Readonly<Record<keyof typeof SAMPLED, () => number>>;

export class GatewayMetrics {
  readonly #produced: Counter;
  readonly #producedBytes: Counter;
  readonly #requestSeconds: Histogram;
  readonly #produceFailures: Counter;
  readonly #fetchedBytes: Counter;
  readonly #fetchFailures: Counter;
  readonly #consumedRecords: Counter;

  constructor(private readonly metrics: Metrics) {
    const counter = (name: string, help: string, label: string) => metrics.counter({ name, help, labels: [label] });
    this.#produced = counter('barnabas_gateway_produce_entries_total', 'Produce entries acknowledged.', 'topic');
    this.#producedBytes = counter(
      'barnabas_gateway_produced_bytes_total',
      'In-memory size in bytes of acknowledged produce entries.',
      'topic',
    );
    this.#requestSeconds = metrics.histogram({
      name: 'barnabas_gateway_request_seconds',
      help: 'Time from the arrival of a request at the gateway to its response.',
      labels: ['request'],
      buckets: [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30],
    });
    this.#produceFailures = counter(
      'barnabas_gateway_failed_produce_entries_total',
      'Produce entries that failed, by error.',
      'error',
    );
    this.#fetchedBytes = counter(
      'barnabas_gateway_fetched_bytes_total',
      'Bytes of batches sent to consumers.',
      'topic',
    );
    this.#fetchFailures = counter(
      'barnabas_gateway_failed_fetches_total',
      'Fetch subscriptions and consume calls that ended with an error, by error.',
      'error',
    );
    this.#consumedRecords = counter(
      'barnabas_gateway_consumed_records_total',
      'Decoded records sent to consumers.',
      'topic',
    );
  }

  /** See ProduceMetrics in @barnabas/api. */
  recordEntryResponse(topic: string, error: ErrorName | undefined, bytes: number): void {
    if (error === undefined) {
      this.#produced.add(1, { topic });
      this.#producedBytes.add(bytes, { topic });
    } else this.#produceFailures.add(1, { error });
  }

  recordRequestTime(ms: number): void {
    this.#requestSeconds.observe(ms / 1000, { request: 'Produce' });
  }

  fetched(topic: string, bytes: number): void {
    this.#fetchedBytes.add(bytes, { topic });
  }

  fetchFailed(error: string): void {
    this.#fetchFailures.add(1, { error });
  }

  consumed(topic: string, records: number): void {
    this.#consumedRecords.add(records, { topic });
  }

  sample(read: SampledValues): void {
    for (const [key, [name, help]] of Object.entries(SAMPLED) as [keyof SampledValues, readonly [string, string]][]) {
      this.metrics.sampled({ name, help }, read[key]);
    }
  }
}
