/**
 * Measures the time to scrape the metrics of a node with 1,000 non-empty partitions and a group that lags on all of
 * them.
 */
import { Latencies } from '../faults/chaos/latencies.js';
import { Subject } from './barnabas.js';
import { atMost } from './result-table.js';
import type { Bench } from './result-table.js';

const PARTITIONS = 1_000;
const SCRAPES = 30;
const GOAL_MS = 100;
const TOPIC = 'scraped';

export async function benchScrape({ rows, directory, scale }: Bench): Promise<void> {
  // Only a smoke run has fewer.
  const partitions = Math.round(PARTITIONS * Math.min(1, 10 * scale));
  console.error(`A scrape of ${partitions} partitions, all roles in one process`);
  const subject = await Subject.start(directory);
  try {
    const { client, server } = subject;
    const { http = '' } = server.ready;
    await client.admin().createTopics([{ name: TOPIC, partitions, replicationFactor: 1 }]);
    const producer = client.producer();
    const all = Array.from({ length: partitions }, (_, partition) => ({ topic: TOPIC, partition }));
    await Promise.all(all.map((item) => producer.send({ ...item, value: 'a record' })));
    const positions = all.map((item) => ({ ...item, offset: 0 }));
    await client.admin().alterGroupOffsets('readers', positions);
    const latencies = new Latencies();
    for (let n = 0; n < SCRAPES; n++) {
      const startMs = performance.now();
      await (await fetch(`http://${http}/metrics`)).text();
      latencies.add(performance.now() - startMs);
    }
    const value = latencies.percentile(0.5);
    const goal = atMost(value, GOAL_MS, `${GOAL_MS} ms`);
    rows.add({ name: `scrape of ${partitions} partitions`, value, unit: 'ms', note: String(latencies), goal });
  } finally {
    await subject.stop();
  }
}
