// A monitored process. It simulates some work and reports its metrics every second.
//   node dist/service.js checkout 2
import { setTimeout as pause } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import type { Sample } from './sample.js';

const [service = 'service', instance = '1'] = process.argv.slice(2);
const host = `${service}-${instance}`;

async function main(): Promise<void> {
  const client = new BarnabasClient({ bootstrap: process.env['BARNABAS_BOOTSTRAP'] ?? '127.0.0.1:7600' });
  const producer = client.producer();
  let isStopping = false;
  process.once('SIGINT', () => (isStopping = true));
  process.once('disconnect', () => (isStopping = true));
  for (let second = 0, before = process.cpuUsage(); !isStopping; second++) {
    const requests = 10 + Math.round(10 * Math.random());
    for (let at = 0; at < requests * 10_000; at++) Math.sqrt(at);
    // Simulate a periodic database outage in one service.
    const isFailing = service === 'checkout' && second % 90 >= 10 && second % 90 < 40;
    const used = process.cpuUsage(before);
    before = process.cpuUsage();
    const sample: Sample = {
      host,
      cpuPercent: (used.user + used.system) / 10_000,
      memoryMb: process.memoryUsage().rss / 1_000_000,
      requests,
      errors: isFailing ? Math.ceil(requests / 2) : 0,
    };
    await producer.send({ topic: 'process-metrics', key: service, value: JSON.stringify(sample) });
    await pause(1_000);
  }
  await client.close();
}

void main();
