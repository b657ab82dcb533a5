/**
 * Measures the read throughput of group members. A controller, a broker and a gateway run in separate processes, and
 * this process runs the members. The same records are read in three ways: without a group, by TypeScript group
 * consumers directly from the broker, and by Subscribe through the gateway, as a client in any language would.
 */
import { BarnabasClient } from '@barnabas/client';
import type { Consumer, TopicPartition } from '@barnabas/client';
import { errorFromProto, v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import fs from 'node:fs';
import path from 'node:path';
import { performance } from 'node:perf_hooks';
import { ProcessCluster } from '../support/process-cluster.js';
import { median } from './measure.js';
import { Workload } from './workload.js';

/** Enough for each of eight members to have one. */
const PARTITIONS = 8;
const RECORD_BYTES = 1024;

export interface ReaderFigures {
  /** Without a group. */
  readonly alone: number;
  /** One TypeScript consumer in a group. */
  readonly direct: number;
  /** Several consumers, keyed by their number. */
  readonly members: ReadonlyMap<number, number>;
  /** One member through the gateway. */
  readonly subscribed: number;
  /** The ratio of the gateway member to the direct member, per round. */
  readonly ratios: readonly number[];
}

/**
 * Records per second for each kind of reader. The direct member and the gateway member alternate, because the speed
 * of a shared machine varies. Each ratio is computed within one round.
 */
export async function groupReaders(
  directory: string,
  totalBytes: number,
  memberCounts: readonly number[],
  rounds: number,
): Promise<ReaderFigures> {
  const dataDir = fs.mkdtempSync(path.join(directory, 'readers-'));
  const cluster = await ProcessCluster.start({
    shape: { controllers: 1, brokers: 1, gateways: 1 },
    dataDir,
    set: {},
    logLevel: 'error',
    isDirect: true,
    onUnexpectedExit: (node, how) => {
      throw new Error(`${node.name} ${how}`);
    },
  });
  const client = new BarnabasClient({ bootstrap: cluster.bootstrap, clientId: 'bench' });
  try {
    const workload = new Workload(client, { serverPids: () => [], replicationFactor: 1 });
    const shape = { acks: 'all' as const, recordBytes: RECORD_BYTES, fsync: false, partitions: PARTITIONS };
    const { topic, records } = await workload.produce({ ...shape, totalBytes });
    // Warms up the JIT compiler and the page cache, as on a busy server.
    await workload.consume(topic, records, PARTITIONS);
    const alone = (await workload.consume(topic, records, PARTITIONS)).recordsPerSecond;
    const members = new Map<number, number>();
    for (const count of memberCounts) {
      members.set(count, await readInGroup(client, topic, records, { groupId: `bench-${count}`, count }));
    }
    const [gateway = ''] = cluster.bootstrap;
    await subscribe(gateway, 'warm', topic, records);
    const pairs: { readonly direct: number; readonly subscribed: number }[] = [];
    for (let round = 0; round < rounds; round++) {
      const direct = await readInGroup(client, topic, records, { groupId: `direct-${round}`, count: 1 });
      pairs.push({ direct, subscribed: await subscribe(gateway, `subscribed-${round}`, topic, records) });
    }
    return {
      alone,
      direct: median(pairs.map(({ direct }) => direct)),
      members,
      subscribed: median(pairs.map(({ subscribed }) => subscribed)),
      ratios: pairs.map(({ direct, subscribed }) => subscribed / direct),
    };
  } finally {
    await client.close();
    await cluster.close();
    fs.rmSync(dataDir, { recursive: true, force: true });
  }
}

/** Measured from when the partitions are assigned, which excludes the rebalance. */
async function readInGroup(
  client: BarnabasClient,
  topic: string,
  records: number,
  { groupId, count }: { readonly groupId: string; readonly count: number },
): Promise<number> {
  const shares = new Map<Consumer, readonly TopicPartition[]>();
  let onDivided: () => void = () => {};
  const divided = new Promise<void>((resolve) => (onDivided = resolve));
  let seen = 0;
  const members = Array.from({ length: count }, () => {
    const consumer = client.consumer({ groupId, autoOffsetReset: 'earliest' });
    const share = (partitions: readonly TopicPartition[]) => {
      shares.set(consumer, partitions);
      const isFair = [...shares.values()].every(({ length }) => length === PARTITIONS / count);
      if (shares.size === count && isFair) onDivided();
    };
    consumer.subscribe([topic], {
      onAssigned: (partitions) => {
        consumer.pause(partitions);
        share([...(shares.get(consumer) ?? []), ...partitions]);
      },
      onRevoked: (partitions) =>
        share((shares.get(consumer) ?? []).filter((item) => !includesPartition(partitions, item))),
    });
    return consumer;
  });
  const readLoops = members.map(async (consumer) => {
    for await (const batch of consumer.batches()) {
      for (const record of batch.records) if (record.value !== null) seen++;
      if (seen >= records) await Promise.all(members.map((member) => member.close()));
    }
  });
  await divided;
  const startedAt = performance.now();
  for (const [consumer, partitions] of shares) consumer.resume(partitions);
  await Promise.race(readLoops);
  const rate = records / ((performance.now() - startedAt) / 1000);
  await Promise.allSettled(readLoops);
  return rate;
}

/** A member on one Subscribe stream, measured from its first records. */
async function subscribe(gateway: string, groupId: string, topic: string, records: number): Promise<number> {
  const connector = createConnector();
  const stream = connector.channel(gateway).client(v1.GroupServiceDefinition).subscribe();
  const print = (request: NonNullable<v1.SubscribeRequest['request']>) => stream.write({ request });
  let seen = 0;
  let startedAt = 0;
  try {
    return await new Promise<number>((resolve, reject) => {
      stream.handle({
        onMessage: ({ response }) => {
          if (response?.$case === 'partitionError' || response?.$case === 'lost') {
            const { error } = response.$case === 'lost' ? response.lost : response.partitionError;
            reject(error === undefined ? new Error('the membership was lost') : errorFromProto(error));
          }
          if (response?.$case !== 'records') return;
          startedAt ||= performance.now();
          const { records: pushed, position } = response.records;
          for (const record of pushed) if (record.value !== undefined) seen++;
          if (position !== undefined) print({ $case: 'ack', ack: { positions: [position] } });
          if (seen >= records) resolve(records / ((performance.now() - startedAt) / 1000));
        },
        onClose: (error) => reject(error ?? new Error('the stream is over')),
      });
      const reset = v1.AutoOffsetReset.EARLIEST;
      print({ $case: 'start', start: v1.SubscribeStart.create({ groupId, topics: [topic], autoOffsetReset: reset }) });
    });
  } finally {
    stream.end();
    connector.close();
  }
}

function includesPartition(partitions: readonly TopicPartition[], { topic, partition }: TopicPartition): boolean {
  return partitions.some((candidate) => candidate.topic === topic && candidate.partition === partition);
}
