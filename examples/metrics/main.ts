// Starts five processes that report metrics, a streams application that aggregates them, and a page with charts.
// See docs/use-cases/README.md#metrics
import { fork } from 'node:child_process';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { Streams } from '@barnabas/streams';
import { Charts } from './charts.js';
import type { Minute } from './sample.js';
import { metricsTopology } from './topology.js';

const TOPICS = [
  { name: 'process-metrics', partitions: 4, configs: { 'retention.ms': '3600000' } },
  { name: 'service-minutes', partitions: 1, configs: { 'cleanup.policy': 'compact' } },
  { name: 'alerts', partitions: 1 },
];
const PROCESSES = ['checkout 1', 'checkout 2', 'search 1', 'search 2', 'mail 1'];

async function main(): Promise<void> {
  const connection = { bootstrap: process.env['BARNABAS_BOOTSTRAP'] ?? '127.0.0.1:7600' };
  const client = new BarnabasClient(connection);
  const existing = new Set((await client.admin().listTopics()).map(({ name }) => name));
  await client.admin().createTopics(TOPICS.filter(({ name }) => !existing.has(name)));
  const streams = new Streams(metricsTopology(), {
    applicationId: 'metrics',
    client: connection,
    stateDir: process.env['DATA_DIR'] ?? './data',
    commitIntervalMs: 1_000,
  });
  await streams.start();
  const children = PROCESSES.map((process) => fork(path.join(__dirname, 'service.js'), process.split(' ')));

  const charts = new Charts();
  await new Promise<void>((resolve) => charts.server.listen(Number(process.env['PORT'] ?? 0), '127.0.0.1', resolve));
  console.log(
    `View the charts at http://127.0.0.1:${(charts.server.address() as AddressInfo).port}. Press Ctrl-C to stop.`,
  );
  process.once('SIGINT', () => {
    charts.close();
    for (const child of children) if (child.connected) child.disconnect();
    void streams.close().then(() => client.close());
  });

  const consumer = client.consumer({ autoOffsetReset: 'earliest' });
  await consumer.assign(['service-minutes', 'alerts'].map((topic) => ({ topic, partition: 0 })));
  // The loop ends when the client is closed.
  for await (const { topic, key, value } of consumer) {
    const [name = '', start] = (key?.toString() ?? '').split('@');
    const text = value?.toString() ?? '';
    if (topic === 'service-minutes') {
      charts.show({ service: name, start: Number(start), minute: JSON.parse(text) as Minute });
      continue;
    }
    charts.show({ service: name, alert: text });
    console.log(`ALERT ${name}: ${text}`);
  }
}

void main();
