import { PrometheusMetrics } from '@barnabas/common/node';
import { mergePages } from './metrics.js';

test('a node with several broker processes lists each metric once, with the samples of all', async () => {
  const pages = await Promise.all(
    [undefined, '1', '1001'].map((node) => {
      const metrics = new PrometheusMetrics({
        processMetrics: false,
        ...(node !== undefined && { labels: { node_id: node } }),
      });
      metrics.counter({ name: 'in_total', help: 'In.', labels: ['topic'] }).add(1, { topic: 't' });
      if (node === '1001') metrics.gauge({ name: 'own', help: 'Own.' }).set(2);
      return metrics.expose();
    }),
  );
  expect(mergePages(pages)).toBe(`# HELP in_total In.
# TYPE in_total counter
in_total{topic="t"} 1
in_total{topic="t",node_id="1"} 1
in_total{topic="t",node_id="1001"} 1

# HELP own Own.
# TYPE own gauge
own{node_id="1001"} 2
`);
});
