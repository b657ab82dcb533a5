/**
 * `npm run suite -- repair`: three brokers run under load, and a different 4 KiB block of one partition is overwritten
 * on each. That happens while they run, while all are stopped, and after all were killed. Exits with status 1 unless
 * every acknowledged record is read back, all replicas verify clean, and no replica was copied as a whole.
 *
 *   --megabytes N    size of the partition before the first damage (default 32)
 *   --data-dir DIR   keep data and logs here
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { open, readdir } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import type { NodeScrub } from '@barnabas/client';
import { ProcessCluster } from '../../support/process-cluster.js';
import type { ClusterNode } from '../../support/process-cluster.js';
import { endWith, positive, withDataDirectory } from '../../support/suite-helpers.js';
import { until } from '../../support/until.js';

const TOPIC = 'orders';
const BLOCK_BYTES = 4096;
const RECORD_BYTES = 1024;
const WAIT = { timeoutMs: 120_000, retryErrors: true };

const bytesOf = (seed: number, outputLength: number): Buffer =>
  createHash('shake128', { outputLength }).update(String(seed)).digest();

class Drill {
  readonly client: BarnabasClient;
  readonly #producer: ReturnType<BarnabasClient['producer']>;
  acknowledged = 0;

  constructor(readonly cluster: ProcessCluster) {
    this.client = new BarnabasClient({ bootstrap: cluster.bootstrap });
    this.#producer = this.client.producer();
  }

  async write(count: number): Promise<void> {
    const values = Array.from({ length: count }, (_, at) => bytesOf(this.acknowledged + at, RECORD_BYTES));
    await Promise.all(values.map((value) => this.#producer.send({ topic: TOPIC, partition: 0, value })));
    this.acknowledged += count;
  }

  async underLoad(work: () => Promise<void>): Promise<void> {
    let isDone = false;
    const load = async (): Promise<void> => {
      while (!isDone) await Promise.all([this.write(64), sleep(100)]);
    };
    await Promise.all([load(), work().finally(() => (isDone = true))]);
  }

  async readAll(): Promise<void> {
    const count = this.acknowledged;
    const consumer = this.client.consumer();
    await consumer.assign([{ topic: TOPIC, partition: 0, position: { offset: 0 } }]);
    let next = 0;
    for await (const { offset, value } of consumer) {
      assert(offset === next && value !== null && bytesOf(next, RECORD_BYTES).equals(value), `record ${next} is wrong`);
      if (++next === count) break;
    }
    await consumer.close();
  }

  /**
   * Overwrites the block in which this record starts, so that the brokers' blocks hold different batches. Returns the
   * file, or undefined if no value file has the record.
   */
  async damage(broker: ClusterNode, record: number): Promise<string | undefined> {
    const root = path.join(this.cluster.dataDirOf(broker), 'broker');
    for (const name of await readdir(root, { recursive: true })) {
      if (!name.startsWith(`${TOPIC}-0.`) || !name.endsWith('.values')) continue;
      const file = await open(path.join(root, name), 'r+');
      const at = (await file.readFile()).indexOf(bytesOf(record, RECORD_BYTES));
      if (at >= 0) await file.write(bytesOf(-record, BLOCK_BYTES), 0, BLOCK_BYTES, at - (at % BLOCK_BYTES));
      await file.close();
      if (at >= 0) return path.join(root, name);
    }
    return undefined;
  }

  /** Fails unless the command exits with status 0. */
  async command(...args: readonly string[]): Promise<string> {
    const all = ['scripts/barnabas.cjs', ...args, '--bootstrap', this.cluster.bootstrap.join(',')];
    return (await promisify(execFile)(process.execPath, all)).stdout;
  }

  async metric({ httpPort }: ClusterNode, name: string): Promise<number> {
    const text = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
    return Number(new RegExp(`^${name}\\{.*\\} (\\S+)$`, 'm').exec(text)?.[1]);
  }

  async inSync(): Promise<void> {
    const isInSync = async (): Promise<boolean> =>
      (await this.client.admin().describeTopics([TOPIC]))[0]?.partitions[0]?.isr.length === 3;
    await until(isInSync, { what: 'three in-sync replicas', ...WAIT });
  }
}

async function round(drill: Drill, how: 'running' | 'stop' | 'kill', firstRecord: number): Promise<void> {
  const { cluster } = drill;
  const brokers = cluster.of('broker');
  const count = firstRecord + 3072;
  await until(() => drill.acknowledged >= count, { what: 'more records', ...WAIT });
  if (how !== 'running') await Promise.all(brokers.map((broker) => cluster[how](broker)));
  for (const [index, broker] of brokers.entries()) {
    const record = firstRecord + 512 * (index + 1);
    assert(await drill.damage(broker, record), `Record ${record} is in no value file of ${broker.name}`);
  }
  if (how !== 'running') await Promise.all(brokers.map((broker) => cluster.startNode(broker)));
  await drill.readAll();
  await drill.inSync();
  await drill.command('scrub', 'start');
  const copied = await Promise.all(brokers.map((broker) => drill.metric(broker, 'barnabas_log_repaired_bytes_total')));
  const size = drill.acknowledged * RECORD_BYTES;
  console.log(`${how}: the brokers copied ${copied.join(', ')} bytes; the partition has ${size} bytes of records`);
  assert(
    copied.every((bytes) => bytes > 0 && bytes < size / 10),
    'each broker must copy only its damaged batches',
  );
}

async function verifyClean(drill: Drill): Promise<void> {
  const { cluster } = drill;
  await drill.readAll();
  const nodes = JSON.parse(await drill.command('scrub', 'start', '--json')) as NodeScrub[];
  assert.deepEqual(
    nodes.map(({ disks }) => disks[0]?.repairedBytes),
    [0, 0, 0, 0],
    'damage was left',
  );
  await drill.command('topics', 'verify-replicas', TOPIC);
  console.log(await drill.command('scrub', 'status'));
  for (const node of [...cluster.of('controller'), ...cluster.of('broker')]) {
    assert((await drill.metric(node, 'barnabas_scrub_last_verified_timestamp_seconds')) > 0);
    const names = await readdir(cluster.dataDirOf(node), { recursive: true });
    assert(!names.some((name) => name.includes('.damaged-')), `${node.name} has copied its whole replica`);
  }
}

async function run(dataDir: string, megabytes: number): Promise<number> {
  const cluster = await ProcessCluster.start({
    shape: { controllers: 1, brokers: 3, gateways: 1 },
    dataDir,
    logLevel: 'info',
    isDirect: true,
    set: { 'barnabas.scrub.bytes.per.second': 64 << 20, 'barnabas.log.tail.cache.bytes': 1 << 20 },
  });
  const drill = new Drill(cluster);
  try {
    await drill.client.admin().createTopics([{ name: TOPIC, partitions: 1, replicationFactor: 3 }]);
    while (drill.acknowledged * RECORD_BYTES < megabytes << 20) await drill.write(256);
    await drill.underLoad(async () => {
      await round(drill, 'running', 0);
      await round(drill, 'stop', 2048);
      // These records are in the file that is being written, which recovery must read.
      await round(drill, 'kill', drill.acknowledged);
    });
    await verifyClean(drill);
  } finally {
    await drill.client.close(0);
    await cluster.close();
  }
  console.log(`GOOD: all ${drill.acknowledged} acknowledged records were read back, and all replicas verify clean`);
  return 0;
}

endWith(() => {
  const { values } = parseArgs({
    options: { megabytes: { type: 'string', default: '32' }, 'data-dir': { type: 'string' } },
  });
  return withDataDirectory(values['data-dir'], 'repair', (dataDir) =>
    run(dataDir, positive(values.megabytes, 'megabytes')),
  );
});
