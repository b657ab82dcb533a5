/** Metrics for the mirror partitions that a broker leads, named in Prometheus style. */
import type { Counter, Metrics } from '@barnabas/common';
import type { v1 } from '@barnabas/protocol';

interface MirrorState {
  progress(): v1.MirrorProgress;
  readonly behindMs: number;
}

export class MirrorMetrics {
  readonly #bytes: Counter;

  constructor(metrics: Metrics, followed: () => Iterable<MirrorState>) {
    this.#bytes = metrics.counter({
      name: 'barnabas_mirror_fetched_bytes_total',
      help: 'Bytes of record batches that this broker has fetched from other clusters.',
    });
    const maxOf = (read: (partition: MirrorState) => number) => () => {
      let max = 0;
      for (const partition of followed()) max = Math.max(max, read(partition));
      return max;
    };
    const count = (matches: (progress: v1.MirrorProgress) => boolean) => () => {
      let matching = 0;
      for (const partition of followed()) if (matches(partition.progress())) matching += 1;
      return matching;
    };
    const name = 'barnabas_mirror_partitions';
    metrics.sampled(
      { name, help: 'Mirror partitions that this broker replicates from other clusters.' },
      count(() => true),
    );
    metrics.sampled(
      {
        name: 'barnabas_mirror_partitions_failing',
        help: 'Mirror partitions that currently cannot fetch from their source.',
      },
      count(({ error }) => error !== undefined),
    );
    metrics.sampled(
      { name: 'barnabas_mirror_max_lag_records', help: 'Maximum lag of a mirror partition, in records.' },
      maxOf((partition) => partition.progress().lag),
    );
    metrics.sampled(
      {
        name: 'barnabas_mirror_max_lag_seconds',
        help: 'Maximum time since a mirror partition was last caught up with its source.',
      },
      maxOf(({ behindMs }) => behindMs / 1000),
    );
  }

  fetched(bytes: number): void {
    this.#bytes.add(bytes);
  }
}
