/** The metrics of push delivery. */
import type { Counter, Histogram, Labels, Metrics } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';

export type DeliveryResult = 'accepted' | 'retried' | 'rejected' | 'unattempted' | 'expired' | 'reply_failed';

export interface SubscriptionSample {
  readonly name: string;
  readonly state: v1.PushState;
  readonly inFlight: number;
  readonly limit: number;
}

export interface SubscriptionMetrics {
  count(outcome: DeliveryResult): void;
  observe(latencyMs: number): void;
}

export class PushMetrics {
  readonly #deliveries: Counter;
  readonly #latency: Histogram;

  constructor(metrics: Metrics, samples: () => readonly SubscriptionSample[]) {
    this.#deliveries = metrics.counter({
      name: 'barnabas_push_deliveries_total',
      help: 'Push deliveries by outcome: accepted, retried, rejected, unattempted (the target was down), expired, or reply_failed (accepted, but the reply could not be written).',
      labels: ['subscription', 'outcome'],
    });
    this.#latency = metrics.histogram({
      name: 'barnabas_push_delivery_seconds',
      help: 'Time from sending a record to a push target until its response.',
      labels: ['subscription'],
      buckets: [0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 30],
    });
    const each = (read: (sample: SubscriptionSample) => number) => () =>
      samples().map((sample) => ({ labels: { subscription: sample.name }, value: read(sample) }));
    metrics.sampledEach?.(
      { name: 'barnabas_push_in_flight', help: 'Push deliveries in flight.', labels: ['subscription'] },
      each(({ inFlight }) => inFlight),
    );
    metrics.sampledEach?.(
      {
        name: 'barnabas_push_concurrency_limit',
        help: 'The number of concurrent deliveries to which the gateway has adapted.',
        labels: ['subscription'],
      },
      each(({ limit }) => limit),
    );
    metrics.sampledEach?.(
      {
        name: 'barnabas_push_circuit_open',
        help: '1 while the gateway delivers nothing because the target is down.',
        labels: ['subscription'],
      },
      each(({ state }) => Number(state === v1.PushState.TARGET_DOWN)),
    );
    metrics.sampledEach?.(
      {
        name: 'barnabas_push_failed',
        help: '1 while the subscription cannot run, for example because its owner has lost a permission.',
        labels: ['subscription'],
      },
      each(({ state }) => Number(state === v1.PushState.FAILED)),
    );
  }

  of(subscription: string): SubscriptionMetrics {
    const own = { subscription };
    const labels: Partial<Record<DeliveryResult, Labels>> = {};
    return {
      count: (outcome) => this.#deliveries.add(1, (labels[outcome] ??= { subscription, outcome })),
      observe: (latencyMs) => this.#latency.observe(latencyMs / 1000, own),
    };
  }
}
