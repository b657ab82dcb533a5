/** The operator's Prometheus metrics. */
import type { Metrics, Sample } from '@barnabas/common';

/** `read` returns the resources by kind and readiness, and nothing while another operator is the leader. */
export function sampleResources(metrics: Metrics, read: () => Iterable<Sample>): void {
  metrics.sampledEach?.(
    {
      name: 'barnabas_operator_resources',
      help: 'Resources that the operator manages, by kind and by whether the cluster matches them.',
      labels: ['kind', 'ready'],
    },
    read,
  );
}
