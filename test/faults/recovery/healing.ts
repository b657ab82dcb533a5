/**
 * `npm run suite -- healing`: four real brokers under load. One is killed for good, and later a fifth is added. No
 * command is given. Prints how long healing took, and the producer's p99 latency before and during the moves.
 *
 * Exits with status 1, and keeps the data, if a write fails, an acknowledged record is lost, replication is not
 * restored, the new broker does not get its share, the copying exceeds its throttle, or `barnabas healing` misreports.
 *
 *   --megabytes N   records written before the kill (default 96)
 *   --throttle N    barnabas.healing.throttled.rate, in MB/s (default 5)
 *   --seconds N     how long latency is measured before the kill (default 10)
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { present } from '@barnabas/common';
import { command } from '../../support/command.js';
import { ProcessCluster } from '../../support/process-cluster.js';
import { waitFor } from '../../support/until.js';
import { endWith } from '../../support/suite-helpers.js';

const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '96' },
    throttle: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '10' },
  },
});
const [MEGABYTES, THROTTLE] = [Number(values.megabytes), Number(values.throttle)];
const DELAY_MS = 6_000;
const PARTITIONS = 16;
const TOPIC = 'orders';
const RECORDS_PER_SECOND = 100;

/** Sends small records at a fixed rate, whether or not earlier ones have been acknowledged. */
class Load {
  readonly failures: unknown[] = [];
  /** Values by `partition/offset`. */
  readonly acknowledged = new Map<string, string>();
  readonly #samples: { readonly atMs: number; readonly ms: number }[] = [];
  readonly #pending = new Set<Promise<unknown>>();
  readonly #timer: NodeJS.Timeout;

  constructor(client: BarnabasClient) {
    const producer = client.producer();
    let sent = 0;
    this.#timer = setInterval(() => {
      const [atMs, partition, value] = [performance.now(), sent % PARTITIONS, String(sent++).padEnd(200)];
      const sending: Promise<unknown> = producer
        .send({ topic: TOPIC, partition, value })
        .then(({ offset }) => {
          this.acknowledged.set(`${partition}/${offset}`, value);
          this.#samples.push({ atMs, ms: performance.now() - atMs });
        })
        .catch((error: unknown) => this.failures.push(error))
        .finally(() => this.#pending.delete(sending));
      this.#pending.add(sending);
    }, 1_000 / RECORDS_PER_SECOND);
  }

  p99(fromMs: number, toMs: number): string {
    const times = this.#samples.filter(({ atMs }) => atMs >= fromMs && atMs < toMs).map(({ ms }) => ms);
    return `${times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)]?.toFixed(0)} ms`;
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#pending);
  }
}

async function run(cluster: ProcessCluster, client: BarnabasClient): Promise<void> {
  const admin = client.admin();
  const healingCommand = async (verb: string) =>
    (await command(['healing', verb], { bootstrap: cluster.broker(1)?.address ?? '' })).out;
  const partitions = async () => (await admin.listTopics()).flatMap((topic) => topic.partitions);
  const replicasOn = async (id: number) => (await partitions()).filter(({ replicas }) => replicas.includes(id)).length;
  const isSettled = async () =>
    (await partitions()).every(({ replicas, isr }) => replicas.length === 3 && isr.length === 3);
  /** Returns when the first move was seen, and when the goal was reached. */
  const moves = async (goal: string, isReached: () => Promise<boolean>): Promise<readonly [number, number]> => {
    let firstMs = Infinity;
    await waitFor(goal, async () => {
      const state = await admin.describeHealing();
      assert.ok(state.moves.length <= 4, 'too many partitions move at a time');
      if (state.moves.length > 0) firstMs = Math.min(firstMs, performance.now());
      return state.moves.length === 0 && (await isSettled()) && isReached();
    });
    return [firstMs, performance.now()];
  };

  await admin.createTopics([
    { name: TOPIC, partitions: PARTITIONS, replicationFactor: 3, configs: { 'min.insync.replicas': '2' } },
  ]);
  const filler = client.producer();
  for (let index = 0; index < 2 * MEGABYTES; index++)
    await filler.send({ topic: TOPIC, partition: index % PARTITIONS, value: Buffer.alloc(500_000) });
  const starts = await admin.listOffsets(
    (await partitions()).map(({ partition }) => ({ topic: TOPIC, partition, spec: 'latest' as const })),
  );
  assert.match(await healingCommand('pause'), /paused/);
  assert.match(await healingCommand('resume'), /is on/);

  const load = new Load(client);
  try {
    const startMs = performance.now();
    await sleep(1_000 * Number(values.seconds));
    const lostMegabytes = ((await replicasOn(4)) * MEGABYTES) / PARTITIONS;
    const killedMs = performance.now();
    await cluster.kill(present(cluster.broker(4), 'broker 4'));
    const repair = await moves('full replication', async () => (await replicasOn(4)) === 0);
    assert.match(await healingCommand('status'), /restores the replication factor/);
    // Each of three brokers may receive one second's worth at once, and overdraw by a message from each leader.
    const minSeconds = (lostMegabytes / 3 - THROTTLE - 2) / THROTTLE;
    assert.ok(repair[1] - killedMs > DELAY_MS + 1_000 * minSeconds, 'the moves began too early, or were not throttled');

    await cluster.startNode(present(cluster.broker(5), 'broker 5'));
    const addedMs = performance.now();
    const fill = await moves('the share of broker 5', async () => (await replicasOn(5)) >= (3 * PARTITIONS) / 4);
    await load.stop();
    const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;
    console.log(`before: p99 ${load.p99((startMs + killedMs) / 2, killedMs)}`);
    console.log(
      `repair of ${lostMegabytes} MB: done ${seconds(repair[1] - killedMs)} after the kill, p99 ${load.p99(...repair)}`,
    );
    console.log(
      `broker 5: ${await replicasOn(5)} of ${3 * PARTITIONS} replicas ${seconds(fill[1] - addedMs)} after its start, p99 ${load.p99(...fill)}`,
    );
  } finally {
    await load.stop();
  }
  assert.deepEqual(load.failures, []);

  const consumer = client.consumer();
  await consumer.assign(starts.map(({ partition, offset }) => ({ topic: TOPIC, partition, position: { offset } })));
  const found = new Map<string, string>();
  await waitFor('all records to be read', async () => {
    for (const { partition, offset, value } of await consumer.poll(200))
      found.set(`${partition}/${offset}`, String(value));
    return found.size >= load.acknowledged.size;
  });
  assert.deepEqual(found, load.acknowledged);
  console.log(`${found.size} writes: none failed, none lost`);
}

async function main(): Promise<void> {
  const dataDir = mkdtempSync(path.join(tmpdir(), 'barnabas-healing-'));
  const cluster = await ProcessCluster.start({
    shape: { controllers: 1, brokers: 5, gateways: 0 },
    dataDir,
    set: {
      'barnabas.healing.delay.ms': DELAY_MS,
      'barnabas.healing.throttled.rate': THROTTLE * 1e6,
      'barnabas.healing.disk.usage.percentage': 100,
    },
    logLevel: 'info',
    isDirect: true,
    isDeferred: ({ role, id }) => role === 'broker' && id === 5,
  });
  const client = new BarnabasClient({
    bootstrap: cluster
      .of('broker')
      .slice(0, 3)
      .map(({ address }) => address),
  });
  try {
    await run(cluster, client);
  } catch (error) {
    console.error(error, `\nThe data and logs are in ${dataDir}`);
    process.exitCode = 1;
  }
  await client.close(1_000);
  await cluster.close();
  if (process.exitCode !== 1) rmSync(dataDir, { recursive: true, force: true });
}

endWith(main);
