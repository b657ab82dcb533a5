/**
 * `npm run restarts`: performs a rolling restart of all nodes, in the order given in docs/operations.md, while clients
 * write through the gateways, and prints the longest pauses. Exits with status 1 if a request failed, an acknowledged record
 * was lost, or a partition accepted no writes while a node was down. Sessions never expire, and proxies hide the closed
 * ports from the controller, so only a controlled shutdown can move a broker's leaderships.
 *
 *   --pause-ms N      benchmark: use direct connections and the default timeouts, and fail after a longer pause
 *   --rate N          records per second (default 2000)
 *   --catch-up-mb N   first, a broker loses its disk and re-replicates this many MB
 */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import type { Admin } from '@barnabas/client';
import { endWith } from '../../support/suite-helpers.js';
import { waitFor } from '../../support/until.js';
import { NO_BROKER_TIMEOUTS } from '../../support/short-timeouts.js';
import { check } from './checker.js';
import { ProcessCluster } from '../../support/process-cluster.js';
import type { ClusterNode } from '../../support/process-cluster.js';
import { DirectWriter } from './producers.js';
import { endOffsets, readEverything } from './readers.js';
import { Recorder } from './recorder.js';
import { formatCounts } from './tally.js';

const TOPIC = 'restarts';
const BULK = 'bulk';
const BULK_VALUE = 100_000;
const WRITERS = 4;
/** Time for clients to reach a steady state. */
const SETTLE_MS = 3_000;
const POLL_MS = 100;
/** Long enough for a controlled shutdown on a busy machine. */
const GRACE_MS = 120_000;

interface Options {
  readonly rate: number;
  readonly partitions: number;
  readonly catchUpMb: number;
  readonly pauseMs: number | undefined;
}

class Restarts {
  #worstMs = 0;

  constructor(
    private readonly options: Options,
    private readonly cluster: ProcessCluster,
    private readonly recorder: Recorder,
    private readonly admin: Admin,
  ) {}

  async run(): Promise<void> {
    const { cluster, recorder, options } = this;
    const writers = Array.from({ length: WRITERS }, (_, n) => {
      const { bootstrap } = cluster;
      const name = `writer-${n}`;
      const recordsPerSecond = options.rate / WRITERS;
      return new DirectWriter({ name, recorder, bootstrap, topic: TOPIC, recordsPerSecond, route: 'bootstrap' }, true);
    });
    const writing = Promise.all(writers.map((writer) => writer.run()));
    await Promise.all([sleep(SETTLE_MS), this.#waitForWrites('at the start')]);
    recorder.takeLongestPauseMs();
    await this.#watch('nothing happens', () => sleep(SETTLE_MS));
    this.#worstMs = 0;
    const [lost, ...brokers] = cluster.of('broker').toReversed();
    if (lost !== undefined) {
      const isEmpty = options.catchUpMb > 0;
      const description = isEmpty ? `${lost.name} comes back empty` : lost.name;
      await this.#watch(description, () => this.#restartBroker(lost, isEmpty));
    }
    for (const broker of brokers) await this.#watch(broker.name, () => this.#restartBroker(broker, false));
    const { leaderId } = await this.admin.describeQuorum();
    const controllers = cluster
      .of('controller')
      .toSorted((a, b) => Number(a.id === leaderId) - Number(b.id === leaderId));
    for (const controller of controllers) await this.#watch(controller.name, () => this.#restartController(controller));
    for (const gateway of cluster.of('gateway')) {
      await this.#watch(gateway.name, async () => {
        await this.#stop(gateway);
        await cluster.startNode(gateway);
      });
    }
    await this.#watch('afterwards', () => this.#waitForWrites('after the last restart'));
    for (const writer of writers) writer.stop();
    await writing;
  }

  get worstMs(): number {
    return this.#worstMs;
  }

  async #watch(what: string, act: () => Promise<unknown>): Promise<void> {
    const startMs = performance.now();
    await act();
    const pauseMs = this.recorder.takeLongestPauseMs();
    this.#worstMs = Math.max(this.#worstMs, pauseMs);
    const elapsedMs = performance.now() - startMs;
    console.log(`${what}: ${Math.round(elapsedMs)} ms, longest pause of a partition ${Math.round(pauseMs)} ms`);
  }

  async #stop(node: ClusterNode): Promise<void> {
    await this.cluster.stop(node);
    await this.#waitForWrites(`while ${node.name} is down`);
  }

  /** Waits until every partition has acknowledged a record that is sent from now on. */
  async #waitForWrites(when: string): Promise<void> {
    const { history, partitions } = this.recorder;
    const first = history.length;
    const written = () =>
      new Set(
        history.slice(first).flatMap((item) => (item.kind === 'send' && item.outcome === 'ok' ? item.partition : [])),
      );
    await waitFor(`writes to every partition ${when}`, () => written().size === partitions, { intervalMs: POLL_MS });
  }

  async #restartBroker(broker: ClusterNode, isEmpty: boolean): Promise<void> {
    const { cluster } = this;
    await this.#stop(broker);
    // Waits first: the writers run in this process, and any delay in sending would count as a pause.
    if (isEmpty) await rm(cluster.dataDirOf(broker), { recursive: true, force: true });
    await cluster.startNode(broker);
    await isReady(broker);
  }

  /** The leader transfers leadership first. */
  async #restartController(controller: ClusterNode): Promise<void> {
    const { cluster, admin } = this;
    const options = { intervalMs: POLL_MS, retryErrors: true };
    const isStandby = async (): Promise<boolean> => {
      const { leaderId, voters } = await admin.describeQuorum();
      const other = voters.find(({ id }) => id !== controller.id);
      if (leaderId === controller.id && other !== undefined) await admin.transferQuorumLeadership(other.id);
      return leaderId !== controller.id;
    };
    await waitFor(`${controller.name} to be a standby`, isStandby, options);
    await this.#stop(controller);
    await cluster.startNode(controller);
    const hasCaughtUp = async (): Promise<boolean> => {
      const voter = (await admin.describeQuorum()).voters.find(({ id }) => id === controller.id);
      return voter !== undefined && voter.lag === 0 && voter.lastContactMs < SETTLE_MS;
    };
    await waitFor(`${controller.name} to catch up`, hasCaughtUp, options);
  }
}

/** Waits until its replicas are in sync. */
async function isReady({ process, name }: ClusterNode): Promise<void> {
  const { http } = (await process?.ready) ?? {};
  if (http === undefined) throw new Error(`${name} serves no HTTP`);
  for (;;) {
    if (process?.hasExited !== false) throw new Error(`${name} has ended`);
    const response = await fetch(`http://${http}/readyz`).catch(() => undefined);
    if (response?.ok === true) return;
    await sleep(POLL_MS);
  }
}

/** Writes data to re-replicate. */
async function fill(client: BarnabasClient, megabytes: number): Promise<void> {
  await client.admin().createTopics([{ name: BULK, partitions: 6, replicationFactor: 3 }]);
  const producer = client.producer();
  const value = randomBytes(BULK_VALUE);
  for (let n = 0; n < (megabytes * 1e6) / BULK_VALUE; n++) {
    producer.send({ topic: BULK, partition: n % 6, value }).catch((error: unknown) => {
      throw error;
    });
    if (!producer.writable) await producer.drained();
  }
  await producer.flush();
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      rate: { type: 'string', default: '2000' },
      partitions: { type: 'string', default: '12' },
      'catch-up-mb': { type: 'string', default: '0' },
      'pause-ms': { type: 'string' },
      'data-dir': { type: 'string', default: os.tmpdir() },
    },
  });
  const options: Options = {
    rate: Number(values.rate),
    partitions: Number(values.partitions),
    catchUpMb: Number(values['catch-up-mb']),
    pauseMs: values['pause-ms'] === undefined ? undefined : Number(values['pause-ms']),
  };
  const isBenchmark = options.pauseMs !== undefined;
  const dataDir = mkdtempSync(path.join(values['data-dir'], 'barnabas-restarts-'));
  const recorder = new Recorder(options.partitions);
  const cluster = await ProcessCluster.start({
    shape: { controllers: 3, brokers: 3, gateways: 2 },
    dataDir,
    logLevel: 'info',
    isDirect: isBenchmark,
    set: { 'min.insync.replicas': 2, 'broker.http.port': 0, ...(isBenchmark ? {} : NO_BROKER_TIMEOUTS) },
    ...(isBenchmark ? {} : { graceMs: GRACE_MS }),
    onUnexpectedExit: (node, how) => recorder.problem(`${node.name} ${how}`),
  });
  const client = new BarnabasClient({ bootstrap: cluster.bootstrap, clientId: 'operator' });
  const restarts = new Restarts(options, cluster, recorder, client.admin());
  try {
    await client.admin().createTopics([{ name: TOPIC, partitions: options.partitions, replicationFactor: 3 }]);
    if (options.catchUpMb > 0) await fill(client, options.catchUpMb);
    await restarts.run();
    const ends = await endOffsets(cluster.bootstrap, TOPIC, options.partitions);
    await readEverything({ bootstrap: cluster.bootstrap, recorder, topic: TOPIC }, ends);
  } finally {
    await client.close(0);
    await cluster.close();
  }
  const failed = recorder.history.filter((item) => item.kind === 'send' && item.outcome !== 'ok').length;
  const { anomalies } = check(recorder.history);
  // No reader ran meanwhile, so that only the log counts.
  const wrong = anomalies.filter(({ kind }) => kind !== 'unseen');
  for (const { kind, detail } of wrong.slice(0, 20)) console.log(`  ${kind}: ${detail}`);
  const hasPassed =
    failed === 0 &&
    wrong.length === 0 &&
    recorder.problems.length === 0 &&
    restarts.worstMs <= (options.pauseMs ?? Infinity);
  console.log(
    `${hasPassed ? 'GOOD' : 'BAD'}: ${recorder.totalAcknowledged} records acknowledged, ${failed} failed (${formatCounts(recorder.errors)}), ${wrong.length} anomalies, longest pause of a partition ${Math.round(restarts.worstMs)} ms`,
  );
  if (hasPassed) rmSync(dataDir, { recursive: true, force: true });
  else console.log(`data and logs are in ${dataDir}`);
  return hasPassed ? 0 : 1;
}

endWith(main);
