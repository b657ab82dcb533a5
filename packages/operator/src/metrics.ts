/** The operator's Prometheus metrics. */
import type { Metrics, Sample } from '@barnabas/common';

/** `read` gives the resources by kind and readiness; nothing while another operator works. */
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
