/** The in-process cluster harness: the nodes (see test-node.ts) and clients of a test. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import type { AllClientOptions } from '@barnabas/client';
import { formatAddress } from '@barnabas/common/config';
import { startTestNode } from './test-node.js';
import type { RoleName, RunningNode, TestNodeOptions } from './test-node.js';

export { reservePort, reservePorts } from './ports.js';
export { until } from './until.js';

export interface NodeSpec {
  /** Identifies the node, and names its directory. */
  readonly name: string;
  /** Default: all three roles. */
  readonly roles?: readonly RoleName[];
  readonly config?: Readonly<Record<string, unknown>>;
}

/** The nodes and clients of one test; `close` leaves nothing behind. */
export class Nodes {
  readonly root = mkdtempSync(path.join(tmpdir(), 'barnabas-cluster-'));
  readonly #running = new Map<string, RunningNode>();
  readonly #clients = new Set<BarnabasClient>();

  constructor(private readonly options: Pick<TestNodeOptions, 'productDefaults'> = {}) {}

  async start({ name, ...spec }: NodeSpec): Promise<RunningNode> {
    const node = await startTestNode({ ...this.options, ...spec, dataDir: this.directory(name) });
    this.#running.set(name, node);
    return node;
  }

  directory(name: string): string {
    return path.join(this.root, name);
  }

  async stop(name: string, graceMs = 5_000): Promise<void> {
    const node = this.#running.get(name);
    this.#running.delete(name);
    await node?.stop(graceMs);
  }

  client(node: Pick<RunningNode, 'bootstrap'>, options: Omit<AllClientOptions, 'bootstrap'> = {}): BarnabasClient {
    const client = new BarnabasClient({ bootstrap: node.bootstrap ?? '', ...options });
    this.#clients.add(client);
    return client;
  }

  /** Stops clients first, then gateways and brokers, and controllers last, because controlled shutdown needs them. */
  async close(): Promise<void> {
    await Promise.all([...this.#clients].map((client) => client.close(1_000)));
    const nodes = [...this.#running];
    const isController = (node: RunningNode) => node.addresses.has('controller');
    await Promise.all(nodes.filter(([, node]) => !isController(node)).map(([name]) => this.stop(name, 1_000)));
    await Promise.all(nodes.filter(([, node]) => isController(node)).map(([name]) => this.stop(name, 1_000)));
    rmSync(this.root, { recursive: true, force: true });
  }
}

export function addressOf(node: RunningNode, role: RoleName): string {
  const address = node.addresses.get(role);
  if (address === undefined) throw new Error(`the node has no ${role}`);
  return formatAddress(address);
}

/** Reads every record of the partitions up to their current end offsets, sorted by partition and offset. */
export async function readAll(client: BarnabasClient, topic: string, partitions: number): Promise<readonly Found[]> {
  const consumer = client.consumer({ autoOffsetReset: 'earliest' });
  const results: Found[] = [];
  try {
    const all = Array.from({ length: partitions }, (_, partition) => ({ topic, partition }));
    const ends = new Map((await consumer.endOffsets(all)).map(({ partition, offset }) => [partition, offset]));
    const starts = await consumer.beginningOffsets(all);
    await consumer.assign(starts.map(({ partition, offset }) => ({ topic, partition, position: { offset } })));
    const endOf = (partition: number): number => ends.get(partition) ?? 0;
    // The last offset may hold a transaction marker, so only the position shows that the end has been reached.
    while (all.some((item) => consumer.position(item) < endOf(item.partition))) {
      for (const { partition, offset, key, value } of await consumer.poll(100)) {
        if (offset >= endOf(partition)) continue;
        results.push({ partition, offset, key: key?.toString() ?? null, value: value?.toString() ?? null });
      }
    }
  } finally {
    await consumer.close();
  }
  return results.sort((left, right) => left.partition - right.partition || left.offset - right.offset);
}

export interface Found {
  readonly partition: number;
  readonly offset: number;
  readonly key: string | null;
  readonly value: string | null;
}

/** The value of a gauge, from the node's metrics endpoint. */
export async function metric(node: Pick<RunningNode, 'http'>, name: string): Promise<number> {
  const url = `http://${node.http === undefined ? '' : formatAddress(node.http)}/metrics`;
  const text = await (await fetch(url)).text();
  const line = text.split('\n').find((candidate) => candidate.startsWith(`${name} `));
  if (line === undefined) throw new Error(`there is no metric ${name}`);
  return Number(line.slice(name.length + 1));
}
