/**
 * Upgrades brokers whose batches are in the shared files of 0.4.0. Each is killed while it dissolves them. The first is
 * also killed before its upgrade, which leaves shared batches in its journal, and the second is rolled back halfway.
 * Afterwards no shared file may remain, and every replica must have every record without having repaired any.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import { MiB } from '@barnabas/common';
import type { ClusterNode } from '../../support/process-cluster.js';
import { until, waitForEnd } from '../../support/until.js';
import { TIMEOUT_MS } from './mixed-cluster.js';
import type { MixedCluster } from './mixed-cluster.js';

const [KEPT, DELETED] = ['shared', 'shared-deleted'];
const PARTITIONS = 20;
const RECORD_BYTES = 32 * 1024;
/** Enough for several steps of dissolving. */
const ROUNDS = 240;
const WAIT = { timeoutMs: TIMEOUT_MS, retryErrors: true };

const valueOf = (partition: number, offset: number): Buffer =>
  createHash('shake128', { outputLength: RECORD_BYTES }).update(`${partition}/${offset}`).digest();

export async function dissolveSharedFiles(cluster: MixedCluster): Promise<void> {
  const { processes, client } = cluster;
  const [admin, brokers] = [client.admin(), processes.of('broker')];
  const logsOf = (broker: ClusterNode): string => path.join(processes.dataDirOf(broker), 'broker');
  const sharedBytes = (broker: ClusterNode): number => {
    const folder = path.join(logsOf(broker), 'shared');
    const sizeOf = (name: string): number => statSync(path.join(folder, name), { throwIfNoEntry: false })?.size ?? 0;
    return readdirSync(folder).reduce((sum, name) => sum + sizeOf(name), 0);
  };
  const inSync = (): Promise<unknown> =>
    until(
      async () => (await admin.describeTopics([KEPT]))[0]?.partitions.every(({ isr }) => isr.length === 3) === true,
      {
        what: 'three in-sync replicas',
        ...WAIT,
      },
    );

  const configs = { 'min.insync.replicas': '2', 'file.delete.delay.ms': '0' };
  await admin.createTopics(
    [KEPT, DELETED].map((name) => ({ name, partitions: PARTITIONS, replicationFactor: 3, configs })),
  );
  const producer = client.producer({ maxBlockMs: TIMEOUT_MS });
  let rounds = 0;
  const write = async (count: number, topics: readonly string[]): Promise<void> => {
    for (const end = rounds + count; rounds < end; rounds += 4) {
      const records = Array.from({ length: 4 * PARTITIONS }, (_, index) => {
        const partition = index % PARTITIONS;
        return { partition, value: valueOf(partition, rounds + Math.floor(index / PARTITIONS)) };
      });
      await Promise.all(topics.flatMap((topic) => records.map((record) => producer.send({ topic, ...record }))));
    }
  };
  await write(ROUNDS, [KEPT]);
  await cluster.restart(
    cluster.nodes.filter((node) => !brokers.includes(node)),
    'new',
  );
  await write(12, [KEPT, DELETED]);

  for (const [index, broker] of brokers.entries()) {
    await processes[index === 0 ? 'kill' : 'stop'](broker);
    const before = sharedBytes(broker);
    assert(before > 80 * MiB, `${broker.name} has only ${before} bytes in shared files`);
    // The others have yet to remove its batches from their shared files when they are upgraded.
    if (index === 0) await admin.deleteTopics([DELETED]);
    await cluster.startAndKill(broker, `${broker.name} to start dissolving`, () => sharedBytes(broker) < before);
    const left = sharedBytes(broker);
    assert(left > 0, `${broker.name} was not killed in time`);
    console.log(`${broker.name} was killed with ${left} of ${before} bytes left in shared files`);
    if (index === 1) {
      await cluster.restart([broker], 'old');
      await inSync();
      await write(8, [KEPT]);
      await scrub(cluster);
    }
    await cluster.restart([broker], 'new');
    await inSync();
    await write(4, [KEPT]);
  }
  await producer.close();

  const leftovers = (): string[] =>
    brokers.flatMap((broker) =>
      readdirSync(logsOf(broker), { recursive: true, encoding: 'utf8' }).filter((name) =>
        /\.(shared|unclaimed|extents)$/.test(name),
      ),
    );
  await until(() => leftovers().length === 0, { what: 'the last shared file to be removed', ...WAIT });
  await scrub(cluster);
  await readAll(cluster, rounds);
  await cluster.verifyStoredRecords();
  console.log(`no shared file remains, and all ${rounds * PARTITIONS} large records were read back`);
}

/** A repair would hide a loss from the consumer. */
async function scrub({ client, processes }: MixedCluster): Promise<void> {
  const admin = client.admin();
  await admin.startScrub();
  const disks = async () => (await admin.describeScrub()).flatMap((node) => node.disks);
  await until(async () => (await disks()).every(({ isRunning }) => !isRunning), { what: 'the scrub', ...WAIT });
  assert.deepEqual(
    (await disks()).flatMap(({ problems }) => problems),
    [],
  );
  for (const { name, httpPort } of processes.of('broker')) {
    const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
    assert.doesNotMatch(metrics, /^barnabas_log_repaired_bytes_total\S* [1-9]/m, `${name} has repaired batches`);
  }
  for (const broker of processes.of('broker')) {
    const names = readdirSync(path.join(processes.dataDirOf(broker), 'broker'));
    assert(!names.some((name) => name.includes('.damaged-')), `${broker.name} has copied a whole replica`);
  }
}

async function readAll({ client }: MixedCluster, rounds: number): Promise<void> {
  const consumer = client.consumer({ autoOffsetReset: 'earliest' });
  await consumer.assign(Array.from({ length: PARTITIONS }, (_, partition) => ({ topic: KEPT, partition })));
  let missing = rounds * PARTITIONS;
  const read = async (): Promise<void> => {
    for await (const { partition, offset, value } of consumer) {
      assert(value !== null && valueOf(partition, offset).equals(value), `record ${offset} of ${partition} is wrong`);
      if (--missing === 0) return;
    }
  };
  await waitForEnd('the large records to be read', read(), { progress: () => missing }).finally(() => consumer.close());
}
