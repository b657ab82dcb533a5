/**
 * The TypeScript producer, group consumer, streams library and queue worker with keyed 1 KiB records. Each row gives
 * the rate with 100 partitions, and the median and the range of its ratio to the rate with one partition.
 */
import type { BarnabasClient } from '@barnabas/client';
import { deferred } from '@barnabas/common';
import { Streams, StreamsBuilder } from '@barnabas/streams';
import path from 'node:path';
import { Subject } from './barnabas.js';
import { median, timed } from './measure.js';
import type { Bench } from './result-table.js';

const RECORDS = 50_000;
const VALUE = 'v'.repeat(1024);

interface Trial {
  readonly subject: Subject;
  readonly topic: string;
  readonly records: number;
  readonly stateDir: string;
}

/** In this order: the producer writes the records that the others read. Each returns records per second. */
const WORKLOADS = { producer: produce, 'group consumer': consume, 'streams map': map, 'queue worker': work };

export async function benchLibraries({ rows, directory, scale }: Bench): Promise<void> {
  const subject = await Subject.start(directory, { name: 'libraries-node' });
  const measure = async (partitions: number): Promise<number[]> => {
    const topic = await subject.newTopic(true, partitions);
    // Creates the logs before the measurement.
    const ends = Array.from({ length: partitions }, (_, partition) => ({ topic, partition, spec: 'latest' as const }));
    await subject.client.admin().listOffsets(ends);
    const trial = { subject, topic, records: RECORDS * scale, stateDir: path.join(directory, 'state') };
    const rates: number[] = [];
    for (const workload of Object.values(WORKLOADS)) rates.push(await workload(trial));
    await subject.dropTopic(topic);
    return rates;
  };
  try {
    // Warms up the client and the server.
    await measure(100);
    const rounds: { readonly one: number[]; readonly many: number[] }[] = [];
    while (rounds.length < (scale < 1 ? 1 : 3)) rounds.push({ one: await measure(1), many: await measure(100) });
    Object.keys(WORKLOADS).forEach((name, index) => {
      const ratios = rounds.map(({ one, many }) => (many[index] ?? NaN) / (one[index] ?? NaN));
      const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
      rows.add({
        name: `${name}, 100 partitions`,
        value: median(rounds.map(({ many }) => many[index] ?? NaN)),
        unit: 'records/s',
        note: `${median(ratios).toFixed(2)} × one partition (${range})`,
      });
    });
  } finally {
    await subject.stop();
  }
}

async function produce({ subject, topic, records }: Trial): Promise<number> {
  const producer = subject.client.producer();
  const failures: unknown[] = [];
  const seconds = await timed(async () => {
    for (let number = 0; number < records; number++) {
      if (!producer.writable) await producer.drained();
      producer.send({ topic, key: String(number), value: VALUE }).catch((error: unknown) => failures.push(error));
    }
    await producer.close();
  });
  if (failures.length > 0) throw failures[0];
  return records / seconds;
}

function consume({ subject, topic, records }: Trial): Promise<number> {
  return readRate(subject.client, topic, records);
}

/** The rate from the first record to the last, which leaves out the time to join the group. */
async function readRate(client: BarnabasClient, topic: string, records: number): Promise<number> {
  const consumer = client.consumer({ groupId: `${topic}-readers`, autoOffsetReset: 'earliest' });
  consumer.subscribe([topic]);
  let first = 0;
  while (first === 0) first = (await consumer.poll(1_000)).length;
  const seconds = await timed(async () => {
    for (let seen = first; seen < records; ) seen += (await consumer.poll(1_000)).length;
  });
  await consumer.close();
  return (records - first) / seconds;
}

async function map({ subject, topic, records, stateDir }: Trial): Promise<number> {
  const output = await subject.newTopic(true, 1);
  const builder = new StreamsBuilder();
  builder
    .stream(topic)
    .mapValues((value) => value.toUpperCase())
    .to(output);
  const client = { bootstrap: subject.server.bootstrap };
  const streams = new Streams(builder.build(), { applicationId: `${topic}-map`, client, stateDir });
  const pendingRead = readRate(subject.client, output, records);
  await streams.start();
  const rate = await Promise.race([streams.failed, pendingRead]);
  await streams.close();
  await subject.dropTopic(output);
  return rate;
}

async function work({ subject, topic, records }: Trial): Promise<number> {
  const [first, last] = [deferred<void>(), deferred<void>()];
  let seen = 0;
  const handler = (): void => {
    seen += 1;
    if (seen === 1) first.resolve();
    if (seen === records) last.resolve();
  };
  const worker = subject.client.queue(topic).process(handler, { concurrency: 100 });
  await Promise.race([first.promise, worker.done]);
  const seconds = await timed(() => Promise.race([last.promise, worker.done]));
  await worker.close();
  return records / seconds;
}
