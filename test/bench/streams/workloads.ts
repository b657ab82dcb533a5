/**
 * The workloads that both sides of the benchmark run (java/Bench.java is the Java equivalent). In every topology, each
 * record of `left` produces one output record. The rate is measured from the first observed output to the last.
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { JoinWindows, Serdes, Streams, StreamsBuilder } from '@barnabas/streams';
import type { StreamsOptions, Topology } from '@barnabas/streams';

export const KINDS = ['map', 'count', 'join'] as const;
export type Kind = (typeof KINDS)[number];

const PARTITIONS = 4;
const KEYS = 10_000;
const POLL_MS = 20;

export function topologyOf(kind: Kind, output: string): Topology {
  const builder = new StreamsBuilder();
  const leftStream = builder.stream('left');
  if (kind === 'map') leftStream.mapValues((value) => value.toUpperCase()).to(output);
  else if (kind === 'count') {
    leftStream.groupByKey().count().toStream().to(output, { key: Serdes.string, value: Serdes.long });
  } else {
    leftStream
      .join(builder.stream('right'), (a, b) => a + b, JoinWindows.ofTimeDifferenceAndGrace(500, 500))
      .to(output, { key: Serdes.string, value: Serdes.string });
  }
  return builder.build();
}

export async function createTopics(client: BarnabasClient, names: readonly string[]): Promise<void> {
  await client.admin().createTopics(names.map((name) => ({ name, partitions: PARTITIONS })));
}

export async function write(
  client: BarnabasClient,
  topics: readonly string[],
  records: number,
  keys = KEYS,
  value = 'v'.repeat(100),
): Promise<void> {
  const producer = client.producer({ lingerMs: 20, batchSize: 65_536 });
  const failed: unknown[] = [];
  const begin = Date.now() - records;
  for (let index = 0; index < records; index++) {
    for (const topic of topics) {
      producer
        .send({ topic, key: `k${index % keys}`, value, timestamp: begin + index })
        .catch((error) => failed.push(error));
    }
    if (!producer.writable) await producer.drained();
  }
  await producer.close();
  if (failed.length > 0) throw failed[0];
}

export async function endOf(client: BarnabasClient, topic: string): Promise<number> {
  const specs = Array.from({ length: PARTITIONS }, (_, partition) => ({ topic, partition, spec: 'latest' as const }));
  return (await client.admin().listOffsets(specs)).reduce((sum, { offset }) => sum + offset, 0);
}

/** Records per second for each workload. */
export async function measure(bootstrap: string, records: number, directory: string): Promise<Record<Kind, number>> {
  const client = new BarnabasClient({ bootstrap });
  const rates: Partial<Record<Kind, number>> = {};
  await createTopics(client, ['left', 'right', ...KINDS.map((kind) => `out-${kind}`)]);
  await write(client, ['left', 'right'], records);
  for (const kind of KINDS) {
    const output = `out-${kind}`;
    const streams = await start(topologyOf(kind, output), { applicationId: `bench-${kind}`, bootstrap, directory });
    rates[kind] = await Promise.race([streams.failed, rateOf(client, output, records)]);
    await streams.close();
  }
  await client.close();
  return rates as Record<Kind, number>;
}

export async function start(
  topology: Topology,
  {
    applicationId,
    bootstrap,
    directory,
    ...more
  }: { applicationId: string; bootstrap: string; directory: string } & Partial<StreamsOptions>,
): Promise<Streams> {
  const stateDir = path.join(directory, 'state');
  const streams = new Streams(topology, { applicationId, client: { bootstrap }, stateDir, ...more });
  await streams.start();
  return streams;
}

async function rateOf(client: BarnabasClient, topic: string, records: number): Promise<number> {
  let first: { readonly end: number; readonly atMs: number } | undefined;
  for (;;) {
    const end = await endOf(client, topic);
    if (end > 0) first ??= { end, atMs: performance.now() };
    if (first !== undefined && end >= records) {
      return Math.round(((end - first.end) * 1_000) / (performance.now() - first.atMs));
    }
    await sleep(POLL_MS);
  }
}
