/**
 * Many calls wait for a server that is down. The nodes' memory must not grow with their number, the nodes must be nearly
 * idle, and all calls must then arrive in order. The limits are on heap and CPU time, so they hold on a busy machine.
 */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { MiB } from '@barnabas/common';
import { REQUEST_HEADERS } from '@barnabas/protocol';
import { reservePort } from '../../support/ports.js';
import { ProcessCluster } from '../../support/process-cluster.js';
import type { ClusterNode } from '../../support/process-cluster.js';
import { until } from '../../support/until.js';
import { goProgram, Running } from './programs.js';
import { register, report, SERVICE, untilDelivered, untilState } from './service.js';

const CUSTOMERS = 5_000;
const IDLE_MS = 10_000;
/** The allowed growth of the heap and buffers, from a tenth of the calls to all of them. */
const MAX_GROWTH_MIB = 32;
const MAX_IDLE_CPU_MS = IDLE_MS / 10;
const PROBE = path.join(__dirname, '..', '..', 'bench', 'counts', 'memory-probe.js');

/** An encoded `shop.v1.Order`, whose number is below 2^14. */
function orderOf(customer: string, number: number): Buffer {
  const varint = number < 128 ? [number] : [(number & 127) | 128, number >> 7];
  return Buffer.from([0x0a, customer.length, ...Buffer.from(customer), 0x10, ...varint]);
}

function cpuMsOf({ process }: ClusterNode): number {
  const fields = fs.readFileSync(`/proc/${process?.pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
  return 10 * (Number(fields[11]) + Number(fields[12]));
}

export async function runBacklog(dataDir: string, calls: number): Promise<boolean> {
  const go = goProgram();
  const problems: string[] = [];
  const cluster = await ProcessCluster.start({
    shape: { controllers: 1, brokers: 1, gateways: 1 },
    dataDir,
    set: { 'num.partitions': 6 },
    logLevel: 'info',
    isDirect: true,
    isDeferred: ({ role }) => role !== 'controller',
  });
  const nodes = [...cluster.of('broker'), ...cluster.of('gateway')];
  const fileOf = ({ name }: ClusterNode): string => path.join(dataDir, `${name}.memory`);
  const options = `NODE_OPTIONS=--require ${JSON.stringify(PROBE)}`;
  for (const node of nodes)
    await cluster.startNode(node, { launcher: ['env', options, `MEMORY_PROBE_FILE=${fileOf(node)}`] });
  const client = new BarnabasClient({ bootstrap: cluster.bootstrap });

  const memoryOf = async (node: ClusterNode): Promise<NodeJS.MemoryUsage> => {
    fs.rmSync(fileOf(node), { force: true });
    node.process?.signal('SIGUSR2');
    await until(() => fs.existsSync(fileOf(node)));
    return JSON.parse(fs.readFileSync(fileOf(node), 'utf8')) as NodeJS.MemoryUsage;
  };
  const baseline = new Map<ClusterNode, number>();
  const measure = async (node: ClusterNode, when: string): Promise<void> => {
    const { heapUsed, arrayBuffers, rss } = await memoryOf(node);
    const [heap, buffers, resident] = [heapUsed, arrayBuffers, rss].map((bytes) => Math.round(bytes / MiB));
    console.log(`${when}: ${node.name} has ${heap} MiB of heap, ${buffers} MiB of buffers, ${resident} MiB resident`);
    const used = (heapUsed + arrayBuffers) / MiB;
    const growth = Math.round(used - (baseline.get(node) ?? used));
    if (!baseline.has(node)) baseline.set(node, used);
    if (growth > MAX_GROWTH_MIB) problems.push(`${when}: the memory of ${node.name} has grown by ${growth} MiB`);
  };
  const watchIdle = async (node: ClusterNode, when: string): Promise<void> => {
    // Compaction of the new records ends first.
    await sleep(IDLE_MS);
    const before = cpuMsOf(node);
    await sleep(IDLE_MS);
    const text = `${when}: ${node.name} used ${cpuMsOf(node) - before} ms of CPU time in ${IDLE_MS} ms`;
    if (cpuMsOf(node) - before > MAX_IDLE_CPU_MS) problems.push(text);
    console.log(text);
    await measure(node, when);
  };

  try {
    const target = `127.0.0.1:${await reservePort()}`;
    await register(cluster.bootstrap.join(','), target);
    await untilState(client, 'TARGET_DOWN');
    const producer = client.producer({ lingerMs: 5 });
    const headers = { [REQUEST_HEADERS.method]: `${SERVICE}/Place` };
    const keys = Array.from({ length: CUSTOMERS }, (_, index) => `customer-${index}`);
    const rounds = Math.ceil(calls / CUSTOMERS);
    for (let number = 1; number <= rounds; number++) {
      await Promise.all(
        keys.map((key) => producer.send({ topic: SERVICE, key, value: orderOf(key, number), headers })),
      );
      if (number === Math.ceil(rounds / 10) || number === rounds)
        await Promise.all(nodes.map((node) => watchIdle(node, `${number * CUSTOMERS} calls waiting`)));
    }

    const cpuBefore = nodes.map(cpuMsOf);
    const latest = new Map<string, number>();
    let deliveries = 0;
    const server = new Running([go, 'server', target], (line) => {
      const [, customer = '', number] = line.split(' ');
      const next = (latest.get(customer) ?? 0) + 1;
      deliveries += 1;
      if (Number(number) === next) latest.set(customer, next);
      else if (Number(number) > next) problems.push(`out-of-order: ${line}`);
    });
    const all = rounds * CUSTOMERS;
    await until(() => deliveries >= all / 2, { progress: () => deliveries, intervalMs: 200 });
    for (const node of nodes) await measure(node, 'half delivered');
    await untilDelivered(client, () => deliveries);
    await server.kill();
    const missing = keys.reduce((sum, key) => sum + rounds - (latest.get(key) ?? 0), 0);
    if (missing > 0) problems.push(`lost: ${missing} calls`);
    const cpu = nodes.map((node, index) => `${node.name} ${cpuMsOf(node) - (cpuBefore[index] ?? 0)} ms`).join(', ');
    console.log(`${all - missing} calls delivered, with ${deliveries - all + missing} duplicates; CPU time: ${cpu}`);
    for (const node of nodes) await measure(node, 'all delivered');
    return report(problems);
  } finally {
    await client.close(0);
    await cluster.close();
  }
}
