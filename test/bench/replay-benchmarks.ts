/**
 * A consumer replays a topic of 100 partitions that was written in batches of 16 KiB, Kafka's default, with and without
 * shared files. Writes to shared files bypass the page cache, so only their second replay finds the records in memory.
 */
import { BarnabasClient } from '@barnabas/client';
import fs from 'node:fs';
import path from 'node:path';
import { Server } from '../support/server.js';
import { cpuSeconds, median, noise, timed } from './measure.js';
import type { Bench } from './result-table.js';

const TOPIC = 'replayed';
const PARTITIONS = 100;
const RECORD_BYTES = 1024;
const BATCH_BYTES = 16 * 1024;
const BURST_RECORDS = PARTITIONS * (BATCH_BYTES / RECORD_BYTES - 1);
const ROUNDS = 3;
const PASSES = ['first', 'second'] as const;

interface Replay {
  readonly recordsPerSecond: number;
  readonly cpuMicrosPerRecord: number;
  /** The size of the shared files, relative to that of the values. */
  readonly sharedShare: number;
}

export async function benchReplay({ rows, directory, bytes }: Bench): Promise<void> {
  const records = Math.ceil(bytes / RECORD_BYTES);
  const rounds: { readonly shared: readonly Replay[]; readonly separate: readonly Replay[] }[] = [];
  const dataDir = path.join(directory, 'replay');
  while (rounds.length < ROUNDS)
    rounds.push({ shared: await measure(dataDir, records, true), separate: await measure(dataDir, records, false) });
  const share = median(rounds.map(({ shared }) => shared[0]?.sharedShare ?? NaN));
  rows.add({ name: 'replayed bytes that are in shared files', value: 100 * share, unit: '%' });
  for (const [index, pass] of PASSES.entries()) {
    const rateOf = (replays: readonly Replay[]): number => replays[index]?.recordsPerSecond ?? NaN;
    for (const files of ['shared', 'separate'] as const) {
      const name = `${pass} replay from ${files} files`;
      rows.add({ name, value: median(rounds.map((round) => rateOf(round[files]))), unit: 'records/s' });
      const cpu = median(rounds.map((round) => round[files][index]?.cpuMicrosPerRecord ?? NaN));
      rows.add({ name: `${name}, server's CPU time`, value: cpu, unit: 'µs/record' });
    }
    const ratios = rounds.map(({ shared, separate }) => rateOf(shared) / rateOf(separate));
    const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
    rows.add({ name: `${pass} replay, shared / separate files (${range})`, value: median(ratios), unit: 'times' });
  }
}

async function measure(dataDir: string, records: number, isShared: boolean): Promise<readonly Replay[]> {
  const server = await Server.start({ dataDir, set: { 'barnabas.log.shared.files.enable': String(isShared) } });
  const client = new BarnabasClient({ bootstrap: server.bootstrap, clientId: 'bench' });
  try {
    await client.admin().createTopics([{ name: TOPIC, partitions: PARTITIONS }]);
    await fill(client, records);
    const sharedShare = bytesIn(path.join(dataDir, 'broker', 'shared')) / (records * RECORD_BYTES);
    const replays: Replay[] = [];
    while (replays.length < PASSES.length) {
      const cpuBefore = cpuSeconds(server.pid) ?? NaN;
      const seconds = await timed(() => replay(client, records));
      const cpu = (cpuSeconds(server.pid) ?? NaN) - cpuBefore;
      replays.push({ recordsPerSecond: records / seconds, cpuMicrosPerRecord: (cpu * 1e6) / records, sharedShare });
    }
    return replays;
  } finally {
    await client.close(0);
    await server.kill();
    fs.rmSync(dataDir, { recursive: true, force: true });
  }
}

/** Each request has one batch for each partition, as those of Kafka's producer do. */
async function fill(client: BarnabasClient, records: number): Promise<void> {
  const producer = client.producer({ batchSize: BATCH_BYTES, lingerMs: 1_000 });
  const value = noise(RECORD_BYTES, 1);
  for (let first = 0; first < records; first += BURST_RECORDS) {
    const sent = Array.from({ length: Math.min(BURST_RECORDS, records - first) }, (_, number) =>
      producer.send({ topic: TOPIC, partition: number % PARTITIONS, value }),
    );
    await Promise.all([...sent, producer.flush()]);
  }
  await producer.close();
}

async function replay(client: BarnabasClient, records: number): Promise<void> {
  const consumer = client.consumer({ autoOffsetReset: 'earliest' });
  await consumer.assign(Array.from({ length: PARTITIONS }, (_, partition) => ({ topic: TOPIC, partition })));
  for (let read = 0; read < records; ) read += (await consumer.poll(1_000)).length;
  await consumer.close();
}

function bytesIn(folder: string): number {
  const sizeOf = (name: string) => fs.statSync(path.join(folder, name), { throwIfNoEntry: false })?.blocks ?? 0;
  return fs.existsSync(folder) ? fs.readdirSync(folder).reduce((sum, name) => sum + 512 * sizeOf(name), 0) : 0;
}
