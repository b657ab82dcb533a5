/**
 * Benchmarks of distant clusters. Mirroring runs over plain loopback. Latency is added by the chaos suite's proxy
 * network, which is in the path even when it adds no delay, so the differences are the meaningful figures.
 */
import { BarnabasClient } from '@barnabas/client';
import type * as hdr from 'hdr-histogram-js';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ProcessCluster, CLIENTS } from '../support/process-cluster.js';
import { Line } from '../faults/mirrors/wan-link.js';
import { Site } from '../faults/mirrors/datacenter.js';
import { Server } from '../support/server.js';
import { cpuSeconds, MiB, timed } from './measure.js';
import { PARTITIONS, Workload } from './workload.js';

const RATE = 200;
const POLL_MS = 20;

export interface CopyFigures {
  /** Bytes per second. */
  readonly byClient: number;
  readonly byMirror: number;
  /** Reported in a note. */
  readonly cores: string;
}

/** Compares mirroring a topic with copying it through a consumer and a producer. */
export async function copies(directory: string, totalBytes: number): Promise<CopyFigures> {
  const servers = [];
  for (const name of ['source', 'target']) servers.push(await Server.start({ dataDir: path.join(directory, name) }));
  const [source, target] = servers as [Server, Server];
  const clients = servers.map(({ bootstrap }) => new BarnabasClient({ bootstrap, clientId: 'bench' }));
  const [from, to] = clients as [BarnabasClient, BarnabasClient];
  try {
    const workload = new Workload(from, { serverPids: () => [source.pid], replicationFactor: 1 });
    const shape = { acks: 'all' as const, recordBytes: 1024, totalBytes, fsync: true };
    const { topic, records, bytes } = await workload.produce(shape);
    await to.admin().createTopics([{ name: 'copy', partitions: PARTITIONS, replicationFactor: 1 }]);
    const copied = await timed(() => copy(from, to, topic, records));
    await to.admin().deleteTopics(['copy']);

    const cpu = () => [source, target].map(({ pid }) => cpuSeconds(pid) ?? 0);
    const before = cpu();
    const mirrored = await timed(async () => {
      const entries = { 'bootstrap.servers': source.bootstrap, topics: topic, 'topic.prefix': 'mirror.' };
      const ops = Object.entries(entries).map(([key, value]) => ({ key, value }));
      await to.admin().incrementalAlterConfigs([{ resource: { type: 'mirror', name: 'bench' }, ops }]);
      await untilMirrored(to, `mirror.${topic}`, records);
    });
    const [sourceCores = 0, targetCores = 0] = cpu().map(
      (seconds, index) => (seconds - (before[index] ?? 0)) / mirrored,
    );
    const cores = `source ${sourceCores.toFixed(2)} cores, target ${targetCores.toFixed(2)}`;
    return { byClient: bytes / copied, byMirror: bytes / mirrored, cores };
  } finally {
    await Promise.all(clients.map((client) => client.close()));
    await Promise.all(servers.map((server) => server.stop()));
    for (const name of ['source', 'target']) fs.rmSync(path.join(directory, name), { recursive: true, force: true });
  }
}

async function copy(from: BarnabasClient, to: BarnabasClient, topic: string, records: number): Promise<void> {
  const consumer = from.consumer();
  const topicPartitions = Array.from({ length: PARTITIONS }, (_, partition) => ({ topic, partition }));
  await consumer.assign(topicPartitions.map((place) => ({ ...place, position: 'earliest' as const })));
  const producer = to.producer({ lingerMs: 5, batchSize: 256 * 1024, bufferMemory: 16 * MiB, maxRequestSize: 4 * MiB });
  let failure: unknown;
  let seen = 0;
  for await (const batch of consumer.batches()) {
    for (const { key, value, timestamp } of batch) {
      producer.send({ topic: 'copy', partition: batch.partition, key, value, timestamp }).catch((error: unknown) => {
        failure ??= error;
      });
      seen += 1;
      if (!producer.writable) await producer.drained();
    }
    if (seen >= records) break;
  }
  await producer.close();
  await consumer.close();
  if (failure !== undefined) throw failure instanceof Error ? failure : new Error(String(failure));
}

async function untilMirrored(client: BarnabasClient, topic: string, records: number): Promise<void> {
  const offsetQueries = Array.from({ length: PARTITIONS }, (_, partition) => ({
    topic,
    partition,
    spec: 'latest' as const,
  }));
  for (let ends = 0; ends < records; await sleep(POLL_MS)) {
    const offsets = await client
      .admin()
      .listOffsets(offsetQueries)
      .catch(() => []);
    ends = offsets.reduce((sum, { offset }) => sum + offset, 0);
  }
}

/** One cluster with a broker and a controller in each of three zones; clients are in the leader's. */
export async function zoneDelay(directory: string, delayMs: number, seconds: number): Promise<hdr.Histogram> {
  const dataDir = path.join(directory, 'zones');
  const cluster = await ProcessCluster.start({
    shape: { controllers: 3, brokers: 3, gateways: 0 },
    dataDir,
    set: {},
    logLevel: 'error',
    onUnexpectedExit: (node, how) => console.error(`PROBLEM ${node.name} ${how}`),
  });
  const client = new BarnabasClient({
    bootstrap: cluster.of('broker').map(({ address }) => address),
    clientId: 'bench',
  });
  try {
    const configs = { 'min.insync.replicas': '2' };
    const workload = new Workload(client, { serverPids: () => [], replicationFactor: 3, configs });
    for (const node of cluster.nodes) {
      for (const other of cluster.nodes) {
        if (node.id !== other.id) cluster.network.link(node.name, other.name).slow(withDelay(delayMs));
      }
    }
    return await workload.endToEnd(RATE, seconds, true, async (topic) => {
      const [partition] = await client.admin().describeReplicas({ topics: [{ topic }] });
      for (const { id, name } of cluster.of('broker')) {
        if (id === partition?.leader) continue;
        for (const link of [cluster.network.link(CLIENTS, name), cluster.network.link(name, CLIENTS)]) {
          link.slow(withDelay(delayMs));
        }
      }
      return client;
    });
  } finally {
    await client.close();
    await cluster.close();
    fs.rmSync(dataDir, { recursive: true, force: true });
  }
}

/** The latency from writing to one cluster until reading from its mirror. */
export async function mirrorDelay(directory: string, delayMs: number, seconds: number): Promise<hdr.Histogram> {
  const onProblem = (problem: string) => console.error(`PROBLEM ${problem}`);
  const sites: Site[] = [];
  try {
    for (const name of ['west', 'east']) {
      sites.push(await Site.start({ name, brokers: 1, dataDir: directory, onProblem }));
    }
    const [west, east] = sites as [Site, Site];
    new Line(east, west).delay(delayMs);
    await east.run(
      ['mirrors', 'create', 'to-west', '--source', west.bootstrap, '--set', 'refresh.interval.ms=200'],
      true,
    );
    const workload = new Workload(west.client('bench'), { serverPids: () => [], replicationFactor: 1 });
    return await workload.endToEnd(RATE, seconds, true, async (topic) => {
      const reader = east.client('reader');
      while (!(await reader.admin().listTopics()).some(({ name }) => name === topic)) await sleep(POLL_MS);
      return reader;
    });
  } finally {
    await Promise.all(sites.map((site) => site.close()));
    for (const name of ['west', 'east']) fs.rmSync(path.join(directory, name), { recursive: true, force: true });
  }
}

function withDelay(delayMs: number) {
  return { delayMs, bytesPerSecond: Number.POSITIVE_INFINITY };
}
