/**
 * 10,000 partitions on one broker, with 1 KiB records offered at 5,000 a second, first to a tenth of the partitions and
 * then to all, and a consumer reading along. Measures latency, memory and open files, and then the time from a restart
 * after `kill -9` until every partition has accepted a record. Takes about two minutes, and needs Linux.
 */
import { BarnabasClient } from '@barnabas/client';
import type { Producer } from '@barnabas/client';
import { SeededRandom } from '@barnabas/common';
import fs from 'node:fs';
import path from 'node:path';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { Server } from '../support/server.js';
import { median, MiB, residentBytes, timed } from './measure.js';
import type { Bench } from './result-table.js';

const TOPIC = 'wide';
const RECORD_BYTES = 1024;
const RECORDS_PER_SECOND = 5_000;
/** Long enough for the journal to fill, so that the measurement includes flushes to the partitions. */
const MEASURED_MS = 30_000;
const WARM_UP_MS = 10_000;
const SETUP_TIMEOUT_MS = 900_000;

export async function benchPartitions({ rows, directory, scale }: Bench): Promise<void> {
  const partitions = 10_000 * scale;
  const dataDir = path.join(directory, 'partitions');
  const add = (name: string, value: number, unit: string): void =>
    rows.add({ name: `${partitions} partitions: ${name}`, value, unit });
  let server = await Server.start({ dataDir });
  try {
    await withClient(server, async (client) => {
      await client.admin().createTopics([{ name: TOPIC, partitions }]);
      add('first record in each', await timed(() => writeToEach(client, partitions)), 's');
      for (const active of [partitions / 10, partitions]) {
        const latencies = await steadyLoad(client, partitions, active, scale);
        add(`${active} active, read`, latencies.length / ((MEASURED_MS * scale) / 1000), 'records/s');
        add(`${active} active, p50 latency`, median(latencies), 'ms');
        add(`${active} active, p99 latency`, latencies[Math.floor(latencies.length * 0.99)] ?? NaN, 'ms');
        add(`${active} active, resident memory`, (residentBytes(server.pid) ?? NaN) / MiB, 'MiB');
        add(`${active} active, open`, fs.readdirSync(`/proc/${server.pid}/fd`).length, 'files');
      }
    });
    await server.kill();
    const ready = await timed(async () => {
      server = await Server.start({ dataDir });
    });
    add('restart after kill -9, until ready', ready, 's');
    const written = await timed(() => withClient(server, (client) => writeToEach(client, partitions)));
    add('restart after kill -9, until each has a new record', ready + written, 's');
  } finally {
    await server.kill();
  }
}

async function withClient({ bootstrap }: Server, work: (client: BarnabasClient) => Promise<void>): Promise<void> {
  const client = new BarnabasClient({ bootstrap, clientId: 'bench' });
  try {
    await work(client);
  } finally {
    await client.close(0);
  }
}

async function writeToEach(client: BarnabasClient, partitions: number): Promise<void> {
  const producer = client.producer({ deliveryTimeoutMs: SETUP_TIMEOUT_MS, maxBlockMs: SETUP_TIMEOUT_MS });
  await Promise.all(
    Array.from({ length: partitions }, (_, partition) => producer.send({ topic: TOPIC, partition, value: '' })),
  );
  await producer.close();
}

/**
 * Offers the load to the first `active` partitions for a fixed time. Returns the sorted latencies of the records that
 * were read after the warm-up, in milliseconds from the time at which each was due to be sent.
 */
async function steadyLoad(
  client: BarnabasClient,
  partitions: number,
  active: number,
  scale: number,
): Promise<number[]> {
  const consumer = client.consumer({ autoOffsetReset: 'latest' });
  await consumer.assign(Array.from({ length: partitions }, (_, partition) => ({ topic: TOPIC, partition })));
  // A record in the last partition shows that the consumer has started.
  const producer = client.producer();
  do await producer.send({ topic: TOPIC, partition: partitions - 1, value: '' });
  while ((await consumer.poll(1_000)).length === 0);
  const fromMs = performance.now() + WARM_UP_MS * scale;
  const untilMs = fromMs + MEASURED_MS * scale;
  const latencies: number[] = [];
  const read = async (): Promise<void> => {
    while (performance.now() < untilMs) {
      const records = await consumer.poll(100);
      const nowMs = performance.now();
      if (nowMs < fromMs) continue;
      for (const { value } of records)
        if (value?.length === RECORD_BYTES) latencies.push(nowMs - value.readDoubleBE(0));
    }
  };
  await Promise.all([read(), writeSteadily(producer, active, untilMs)]);
  await Promise.all([consumer.close(), producer.close(0)]);
  return latencies.sort((one, other) => one - other);
}

async function writeSteadily(producer: Producer, active: number, untilMs: number): Promise<void> {
  const random = new SeededRandom(1);
  const startMs = performance.now();
  for (let number = 0; performance.now() < untilMs; number++) {
    const dueMs = startMs + (number * 1000) / RECORDS_PER_SECOND;
    const waitMs = dueMs - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    if (!producer.writable) await Promise.race([producer.drained(), sleep(100)]);
    const value = Buffer.alloc(RECORD_BYTES);
    value.writeDoubleBE(dueMs);
    // A record that fails, or is still buffered at the end, lowers the rate that is read.
    producer.send({ topic: TOPIC, partition: random.below(active), value }).catch(() => undefined);
  }
}
