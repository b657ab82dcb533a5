/** Share group coordinator metrics, named in Prometheus style. */
import type { Counter, Metrics } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';

export class ShareMetrics {
  readonly #delivered: Counter;
  readonly #acknowledged: Counter;
  readonly #dropped: Counter;
  readonly #deadLettered: Counter;

  constructor(private readonly metrics: Metrics) {
    this.#delivered = metrics.counter({
      name: 'barnabas_share_records_delivered_total',
      help: 'Records delivered to share consumers, including redeliveries.',
    });
    this.#acknowledged = metrics.counter({
      name: 'barnabas_share_records_acknowledged_total',
      help: 'Records that consumers of share groups have acknowledged, by type.',
      labels: ['type'],
    });
    this.#dropped = metrics.counter({
      name: 'barnabas_share_records_dropped_total',
      help: 'Records dropped by share groups without a dead letter topic, by cause: delivery_limit, rejected or expired.',
      labels: ['cause'],
    });
    this.#deadLettered = metrics.counter({
      name: 'barnabas_share_records_dead_lettered_total',
      help: 'Records that share groups sent to dead letter topics, by cause: delivery_limit, rejected or expired.',
      labels: ['cause'],
    });
  }

  delivered(records: number): void {
    this.#delivered.add(records);
  }

  acknowledged(type: v1.AcknowledgeType, records: number): void {
    this.#acknowledged.add(records, { type: (v1.AcknowledgeType[type] ?? '').toLowerCase() });
  }

  recordAbandoned(cause: string, isDropped: boolean, records: number): void {
    (isDropped ? this.#dropped : this.#deadLettered).add(records, { cause });
  }

  sample(read: {
    readonly groups: () => number;
    readonly consumers: () => number;
    readonly loading: () => number;
  }): void {
    const { metrics } = this;
    metrics.sampled({ name: 'barnabas_share_groups', help: 'Share groups coordinated by this broker.' }, read.groups);
    metrics.sampled(
      { name: 'barnabas_share_consumers', help: 'Consumers in share groups coordinated by this broker.' },
      read.consumers,
    );
    metrics.sampled(
      { name: 'barnabas_share_partitions_loading', help: 'Partitions of __share_group_state that are being loaded.' },
      read.loading,
    );
  }
}
