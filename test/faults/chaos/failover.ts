/**
 * `npm run failover -- --mode kill|machine|shutdown --runs N --partitions P`: measures how long writes pause when the broker
 * that leads all partitions is killed or shut down gracefully under load.
 *
 * kill: the time from SIGKILL to the first acknowledgement of a record sent after it, for the first and the last
 * partition. The time is split at the moment the controller fences the broker, according to the controller's log.
 *
 * machine: the same after SIGSTOP of that broker and a controller, which resets no connection. The controller is the
 * active one in every second run. In both modes, fencing a running broker is a failure.
 *
 * shutdown: the latency of every record from SIGTERM until the process exits, and the errors that clients received.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { present } from '@barnabas/common';
import { endWith } from '../../support/suite-helpers.js';
import { ProcessCluster } from '../../support/process-cluster.js';
import type { ClusterNode } from '../../support/process-cluster.js';
import { Latencies } from './latencies.js';
import { FailoverLoad } from './failover-load.js';

const TOPIC = 'failover';
const BROKERS = 3;
const REPLICAS = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2],
];
const READY_MS = 180_000;
const SETTLE_MS = 2_000;
const POLL_MS = 100;

interface Options {
  readonly mode: 'kill' | 'machine' | 'shutdown';
  readonly runs: number;
  readonly partitions: number;
  readonly recordsPerSecond: number;
  readonly set: Readonly<Record<string, string | number>>;
  readonly logLevel: string;
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      mode: { type: 'string', default: 'kill' },
      runs: { type: 'string', default: '20' },
      partitions: { type: 'string', default: '1000' },
      rate: { type: 'string', default: '500' },
      set: { type: 'string', multiple: true, default: [] },
      'log-level': { type: 'string', default: 'info' },
    },
  });
  const assignments = values.set.map((assignment) => assignment.split(/=(.*)/s).slice(0, 2) as [string, string]);
  const dataDir = mkdtempSync(path.join(os.tmpdir(), 'barnabas-failover-'));
  const set = {
    'broker.session.timeout.ms': 1_000,
    // Disables automatic leader rebalancing, so that leaders stay where a run puts them.
    'auto.leader.rebalance.enable': 'false',
    ...Object.fromEntries(assignments),
  };
  const options: Options = {
    mode: values.mode === 'shutdown' || values.mode === 'machine' ? values.mode : 'kill',
    runs: Number(values.runs),
    partitions: Number(values.partitions),
    recordsPerSecond: Number(values.rate),
    set,
    logLevel: values['log-level'],
  };
  console.log(
    `fail-over, ${options.mode}: ${options.runs} runs, ${options.partitions} partitions led by one of ${BROKERS} brokers, RF 3, min.insync.replicas 2, ${options.recordsPerSecond} records/s, session timeout ${set['broker.session.timeout.ms']} ms`,
  );
  const cluster = await ProcessCluster.start({
    shape: { controllers: 3, brokers: BROKERS, gateways: 1 },
    dataDir,
    set,
    logLevel: options.logLevel,
    isDirect: true,
    onUnexpectedExit: (node, how) => {
      console.log(`PROBLEM ${node.name} ${how}`);
      process.exitCode = 1;
    },
  });
  try {
    await new Failover(cluster, dataDir, options).run();
  } finally {
    await cluster.close();
    if (process.exitCode === undefined) rmSync(dataDir, { recursive: true, force: true });
    else console.log(`data and logs in ${dataDir}`);
  }
  return Number(process.exitCode ?? 0);
}

class Failover {
  readonly #client: BarnabasClient;
  readonly #load: FailoverLoad;
  /** Keyed by measurement. */
  readonly #results = new Map<string, Latencies>();

  constructor(
    private readonly cluster: ProcessCluster,
    private readonly dataDir: string,
    private readonly options: Options,
  ) {
    const { partitions, recordsPerSecond } = options;
    this.#client = new BarnabasClient({ bootstrap: cluster.bootstrap, clientId: 'failover' });
    this.#load = new FailoverLoad({ bootstrap: cluster.bootstrap, topic: TOPIC, partitions, recordsPerSecond });
  }

  async run(): Promise<void> {
    const { partitions, runs, mode } = this.options;
    const assignments = Array.from({ length: partitions }, () => REPLICAS[0] ?? []);
    const configs = { 'min.insync.replicas': '2' };
    await this.#client.admin().createTopics([{ name: TOPIC, assignments, configs }]);
    await this.#client.router.view.ensureTopic(TOPIC, { timeoutMs: READY_MS, allowAutoTopicCreation: false });
    const loading = this.#load.run();
    // The first record of a partition is slower than later ones, on any leader.
    await this.#load.measure(performance.now());
    for (let run = 1; run <= runs; run++) {
      const leader = await this.#ready();
      await sleep(SETTLE_MS);
      const lost = mode === 'machine' ? [leader, await this.#controller(run % 2 === 0)] : [leader];
      const line = mode === 'shutdown' ? await this.#shutdown(leader) : await this.#lose(lost);
      console.log(`run ${run}: ${lost.map(({ name }) => name).join(' and ')}: ${line}`);
      await Promise.all(lost.map((node) => this.cluster.startNode(node)));
    }
    this.#load.stop();
    await loading;
    await this.#client.close();
    for (const [name, latencies] of this.#results) console.log(`${name}: ${latencies.toString()}`);
    const errors = [...this.#load.errors].map(([name, count]) => `${count} ${name}`).join(', ') || 'none';
    console.log(`${this.#load.acknowledged} acknowledged; errors that clients received: ${errors}`);
    const falseFencings = Math.max(0, this.#fencingTimes().length - runs);
    if (mode !== 'shutdown') console.log(`running brokers that were fenced: ${falseFencings}`);
    if (this.#load.errors.size > 0 || falseFencings > 0) process.exitCode = 1;
  }

  /** All replicas in sync, and one broker leading everything. */
  async #ready(): Promise<ClusterNode> {
    const startMs = performance.now();
    const admin = this.#client.admin();
    for (;;) {
      const partitions = this.#client.router.view.topic(TOPIC)?.partitions ?? [];
      const outOfSync = partitions.filter(({ isr }) => isr.length < BROKERS).length;
      const leaders = new Map<number, number>();
      for (const { leader } of partitions) leaders.set(leader, (leaders.get(leader) ?? 0) + 1);
      const [id = -1, led = 0] = [...leaders].sort(([, a], [, b]) => b - a)[0] ?? [];
      const node = this.cluster.broker(id);
      if (outOfSync === 0 && led === partitions.length && node?.isRunning === true) return node;
      if (performance.now() - startMs > READY_MS) {
        throw new Error(
          `after ${READY_MS} ms ${outOfSync} partitions are out of sync; leaders: ${JSON.stringify([...leaders])}`,
        );
      }
      // After a run, leadership is spread over two brokers, or is on a non-preferred one.
      if (outOfSync === 0) await admin.electLeaders('preferred').catch(() => {});
      await sleep(POLL_MS);
    }
  }

  async #controller(isActive: boolean): Promise<ClusterNode> {
    const { leaderId } = await this.#client.admin().describeQuorum();
    const controller = this.cluster.of('controller').find(({ id }) => (id === leaderId) === isActive);
    return present(controller, 'a controller');
  }

  async #lose(nodes: readonly ClusterNode[]): Promise<string> {
    const killAll = (): Promise<unknown> => Promise.all(nodes.map((node) => this.cluster.kill(node)));
    const isSilent = this.options.mode === 'machine';
    const [killedAt, killedMs] = [Date.now(), performance.now()];
    if (isSilent) for (const node of nodes) node.process?.signal('SIGSTOP');
    else await killAll();
    const { firstMs, lastMs } = await this.#load.measure(killedMs);
    if (isSilent) await killAll();
    const fencedMs = Math.max(...this.#fencingTimes()) - killedAt;
    this.#add('first partition', firstMs);
    this.#add('last partition', lastMs);
    this.#add('of which detection', fencedMs);
    this.#add('first partition, after detection', firstMs - fencedMs);
    this.#add('last partition, after detection', lastMs - fencedMs);
    return `fenced after ${fencedMs} ms, first acknowledged write after ${Math.round(firstMs)} ms, every partition after ${Math.round(lastMs)} ms`;
  }

  async #shutdown(leader: ClusterNode): Promise<string> {
    const latencies = this.#load.collect();
    const startMs = performance.now();
    await this.cluster.stop(leader);
    const stoppedMs = performance.now() - startMs;
    // The new leader acknowledges the records that were sent just before the end.
    await sleep(1_000);
    this.#load.endCollecting();
    this.#add('p99 of a shutdown', latencies.percentile(0.99));
    this.#add('worst of a shutdown', latencies.percentile(1));
    return `stopped after ${Math.round(stoppedMs)} ms; produce latency ${latencies.toString()}`;
  }

  /** The times at which a controller fenced a broker, from the logs, in epoch milliseconds. */
  #fencingTimes(): number[] {
    return this.cluster.of('controller').flatMap(({ name }) =>
      readFileSync(path.join(this.dataDir, 'logs', `${name}.log`), 'utf8')
        .split('\n')
        .filter((line) => line.includes('Fenced a broker'))
        .map((line) => Date.parse((JSON.parse(line) as { time: string }).time)),
    );
  }

  #add(name: string, ms: number): void {
    const existing = this.#results.get(name) ?? new Latencies();
    this.#results.set(name, existing);
    existing.add(ms);
  }
}

endWith(main);
