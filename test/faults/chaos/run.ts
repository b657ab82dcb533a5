/**
 * One chaos run, from cluster startup to the result.
 *
 *   start -> write and read -> sequential or overlapping faults -> heal -> every partition accepts
 *   writes again -> writers stop -> readers reach the end -> read everything -> check
 */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { SeededRandom } from '@barnabas/common';
import { canFindSocketOwners } from '../../support/socket-owner.js';
import { isMetInTime, waitFor, waitForEnd } from '../../support/until.js';
import { check } from './checker.js';
import { ProcessCluster } from '../../support/process-cluster.js';
import type { Shape } from '../../support/process-cluster.js';
import { injectFaults, clock } from './inject-faults.js';
import { begin } from './faults.js';
import type { FaultContext } from './faults.js';
import { fullDisks } from './full-disks.js';
import type { FullDisks } from './full-disks.js';
import { KafkaGroupReader, KafkaWriter } from './kafka-clients.js';
import { describe, planFaults } from './plan.js';
import type { FaultKind, PlannedFault, Span } from './plan.js';
import { DirectWriter, ThinStreamWriter, ThinWriter } from './producers.js';
import type { Writer } from './producers.js';
import { DirectReader, endOffsets, readEverything, ThinReader } from './readers.js';
import type { Reader } from './readers.js';
import { Recorder } from './recorder.js';
import { SHORT_TIMES, TIME_SCALE } from '../../support/short-timeouts.js';
import { tally, formatCounts } from './tally.js';
import { createTopics } from './topics.js';
import { TRANSACTIONS_TOPIC, TransactionsLoad } from './transactions-load.js';

export interface RunOptions {
  readonly seed: number;
  readonly faultMs: number;
  readonly kinds: readonly FaultKind[];
  readonly shape: Shape;
  readonly replication: number;
  readonly minInsync: number;
  readonly partitions: number;
  readonly recordsPerSecond: number;
  readonly set: Readonly<Record<string, string>>;
  readonly dataDir: string | undefined;
  readonly logLevel: string;
  readonly isExplanation: boolean;
}

const TOPIC = 'chaos';
const SESSION_TIMEOUT = 'broker.session.timeout.ms';
const SETTINGS = {
  ...SHORT_TIMES,
  'log.segment.bytes': 1024 * 1024,
  'transaction.state.log.num.partitions': 6,
  'offsets.topic.num.partitions': 6,
};
interface CheckResult {
  readonly anomalies: readonly { readonly kind: string; readonly detail: string }[];
  readonly declared: readonly { readonly kind: string }[];
}

/** How long a fault waits for the one before it. */
const RECOVERY_TIMEOUT_MS = 120_000;
const MAX_SHOWN_ANOMALIES = 20;
/** The share of records that are written in transactions. */
const TRANSACTIONAL = 0.3;

export async function run(options: RunOptions): Promise<number> {
  const { seed, kinds, faultMs, shape } = options;
  const random = new SeededRandom(seed);
  const sessionMs = Number(options.set[SESSION_TIMEOUT] ?? SETTINGS[SESSION_TIMEOUT]) / TIME_SCALE;
  // The machine stays away until writes should have resumed, so that the pause shows the failover.
  const durationOf = (kind: FaultKind): Span | undefined =>
    kind === 'lose-machine' || kind === 'kill-machine' ? { min: sessionMs + 5_000, max: sessionMs + 9_000 } : undefined;
  const plan = kinds.length === 0 ? [] : planFaults({ random, totalMs: faultMs, kinds, durationOf });
  if (options.isExplanation) {
    for (const fault of plan) console.log(describe(fault));
    return 0;
  }
  if (!canFindSocketOwners) {
    console.log('chaos needs Linux, where /proc shows which process owns a connection. Nothing was run.');
    return 0;
  }
  const dataDir = options.dataDir ?? mkdtempSync(path.join(os.tmpdir(), 'barnabas-chaos-'));
  mkdirSync(dataDir, { recursive: true });
  if (readdirSync(dataDir).length > 0) {
    console.log(`${dataDir} is not empty: every run bootstraps a new cluster`);
    return 1;
  }
  const { controllers, brokers, gateways } = shape;
  console.log(
    `chaos, seed ${seed}: ${controllers} controllers, ${brokers} brokers, ${gateways} gateways, RF ${options.replication}, min.insync.replicas ${options.minInsync}, ${plan.length} faults in ${faultMs / 60_000} minutes, data in ${dataDir}`,
  );
  const disks = kinds.includes('disk-full') ? fullDisks(dataDir) : undefined;
  if (kinds.includes('disk-full')) {
    if (disks === undefined) throw new Error('disk-full needs root and mkfs.ext4, or prlimit. Omit it from --faults.');
    console.log(`disk-full: ${disks.how}`);
  }
  const result = await new Run(options, dataDir, plan, random, disks).run();
  if (result === 0 && options.dataDir === undefined) rmSync(dataDir, { recursive: true, force: true });
  return result;
}

class Run {
  readonly #options: RunOptions;
  readonly #dataDir: string;
  readonly #plan: readonly PlannedFault[];
  readonly #random: SeededRandom;
  readonly #recorder: Recorder;
  #faultsByKind: ReadonlyMap<FaultKind, number> = new Map();
  #startedMs = performance.now();
  #transactions: TransactionsLoad | undefined;
  #kafkaGroup: KafkaGroupReader | undefined;

  constructor(
    options: RunOptions,
    dataDir: string,
    plan: readonly PlannedFault[],
    random: SeededRandom,
    private readonly disks: FullDisks | undefined,
  ) {
    this.#options = options;
    this.#dataDir = dataDir;
    this.#plan = plan;
    this.#random = random;
    this.#recorder = new Recorder(options.partitions);
  }

  async run(): Promise<number> {
    const cluster = await ProcessCluster.start({
      shape: this.#options.shape,
      dataDir: this.#dataDir,
      set: { ...SETTINGS, ...this.#options.set },
      logLevel: this.#options.logLevel,
      withKafka: true,
      onUnexpectedExit: (node, how) => this.#recorder.problem(`${this.#clock()} ${node.name} ${how}`),
      prepareDisk: (dir) => this.disks?.prepare(dir),
    });
    const client = new BarnabasClient({ bootstrap: cluster.bootstrap, clientId: 'chaos', requestTimeoutMs: 10_000 });
    try {
      await this.#createTopic(client);
      const transactions = this.#transactionsOn(cluster);
      const writers = this.#writers(cluster);
      const readers = this.#readers(cluster);
      const writing = Promise.all(writers.map((writer) => writer.run()));
      const readLoop = Promise.all(readers.map((reader) => reader.run()));
      transactions.begin();
      this.#startedMs = performance.now();
      await this.#injectFaults(cluster, client);
      console.log(`${this.#clock()} all is healed`);
      await Promise.all([
        this.#waitForRecovery(this.#recorder, TOPIC),
        this.#waitForRecovery(transactions.recorder, TRANSACTIONS_TOPIC),
      ]);
      await waitFor('a write of kafkajs', () =>
        writers.some((writer) => writer instanceof KafkaWriter && writer.hasWritten),
      );
      for (const writer of writers) writer.stop();
      await Promise.all([
        this.#recorder.waitForEnd('the outcome of every send', writing),
        transactions.recorder.waitForEnd('the outcome of every transaction', transactions.stopWriting()),
      ]);
      const ends = await endOffsets(cluster.bootstrap, TOPIC, this.#options.partitions);
      for (const reader of readers) reader.drain(ends);
      await this.#recorder.waitForEnd('the readers to reach the end', readLoop);
      for (const reader of readers) reader.stop();
      const { bootstrap } = cluster;
      const final = readEverything({ bootstrap, recorder: this.#recorder, topic: TOPIC }, ends);
      // Without the whole log, the checker would report the unread records as lost.
      await waitForEnd('the end of the log', final, { progress: () => this.#recorder.polled });
      const progress = (): number => transactions.recorder.polled;
      await waitForEnd('the end of the committed records', transactions.readToEnd(), { progress });
      transactions.stop();
      await cluster.stopAll();
    } finally {
      await client.close(0);
      await cluster.close();
      this.disks?.close();
    }
    return this.#checkResults();
  }

  async #createTopic(client: BarnabasClient): Promise<void> {
    const { partitions, replication, minInsync } = this.#options;
    const configs = { 'min.insync.replicas': String(minInsync) };
    const topics = [TOPIC, TRANSACTIONS_TOPIC].map((name) => ({
      name,
      partitions,
      replicationFactor: replication,
      configs,
    }));
    await createTopics(client, topics);
  }

  #transactionsOn({ bootstrap }: ProcessCluster): TransactionsLoad {
    const recordsPerSecond = this.#options.recordsPerSecond * TRANSACTIONAL;
    const random = new SeededRandom(this.#random.below(2 ** 31));
    this.#transactions = new TransactionsLoad({
      bootstrap,
      partitions: this.#options.partitions,
      recordsPerSecond,
      random,
    });
    return this.#transactions;
  }

  #writers({ bootstrap, kafkaBootstrap }: ProcessCluster): readonly Writer[] {
    const recorder = this.#recorder;
    const recordsPerSecond = (this.#options.recordsPerSecond * (1 - TRANSACTIONAL)) / 6;
    const options = (name: string) => ({ name, recorder, bootstrap, topic: TOPIC, recordsPerSecond });
    return [
      new DirectWriter(options('idempotent-1'), true),
      new DirectWriter(options('idempotent-2'), true),
      new DirectWriter(options('plain'), false),
      new ThinWriter(options('thin')),
      new ThinStreamWriter(options('thin-stream')),
      new KafkaWriter({ ...options('kafka'), bootstrap: kafkaBootstrap }),
    ];
  }

  #readers({ bootstrap, kafkaBootstrap }: ProcessCluster): readonly Reader[] {
    const recorder = this.#recorder;
    const options = (name: string) => ({ name, recorder, bootstrap, topic: TOPIC });
    const random = () => new SeededRandom(this.#random.below(2 ** 31));
    this.#kafkaGroup = new KafkaGroupReader({ ...options('kafka-reader'), bootstrap: kafkaBootstrap }, 2);
    return [
      this.#kafkaGroup,
      new DirectReader(options('reader-1'), random()),
      new DirectReader(options('reader-2'), random()),
      new ThinReader(options('thin-reader')),
    ];
  }

  async #injectFaults(cluster: ProcessCluster, client: BarnabasClient): Promise<void> {
    const { partitions, faultMs } = this.#options;
    const context: FaultContext = {
      cluster,
      partitions,
      disks: this.disks,
      leaderOf: (partition) => client.router.view.topic(TOPIC)?.partitions[partition]?.leader ?? -1,
    };
    this.#faultsByKind = await injectFaults({
      plan: this.#plan,
      startedMs: this.#startedMs,
      totalMs: faultMs,
      timeScale: TIME_SCALE,
      recoveryTimeoutMs: RECOVERY_TIMEOUT_MS,
      begin: (fault) => {
        this.#recorder.takeLongestPauseMs();
        return begin(fault, context);
      },
      watch: () => {
        const before = [...this.#recorder.acknowledged];
        return () => before.every((count, partition) => count < (this.#recorder.acknowledged[partition] ?? 0));
      },
      figures: () =>
        `${this.#recorder.totalAcknowledged} acknowledged, longest pause of a partition ${Math.round(this.#recorder.takeLongestPauseMs())} ms`,
      onProblem: (text) => this.#recorder.problem(`${this.#clock()} ${text}`),
    });
    // Repairs anything that overlapping faults have left behind.
    for (const node of cluster.nodes) node.process?.signal('SIGCONT');
    await cluster.startAll();
  }

  /** Waits until every partition accepts writes again. */
  async #waitForRecovery({ acknowledged }: Recorder, topic: string): Promise<void> {
    const startMs = performance.now();
    const before = [...acknowledged];
    const stuck = () => before.flatMap((count, partition) => (acknowledged[partition] === count ? [partition] : []));
    if (!(await isMetInTime(() => stuck().length === 0, { intervalMs: 50, progress: () => stuck().length })))
      this.#recorder.problem(`partitions ${stuck().join(', ')} of ${topic} take no writes after everything was healed`);
    else
      console.log(
        `${this.#clock()} every partition of ${topic} takes writes, ${Math.round(performance.now() - startMs)} ms after`,
      );
  }

  #checkResults(): number {
    console.log(`faults: ${formatCounts(this.#faultsByKind)}`);
    const { missing = [], longestPauseMs = 0 } = this.#kafkaGroup ?? {};
    console.log(`the group of Kafka clients: longest pause of a partition ${Math.round(longestPauseMs)} ms`);
    if (missing.length > 0) {
      this.#recorder.problem(`the group of Kafka clients did not receive ${missing.length} records: ${missing[0]}, …`);
    }
    const results = [this.#report('records', this.#recorder, check(this.#recorder.history))];
    const transactions = this.#transactions;
    if (transactions !== undefined)
      results.push(this.#report('transactions', transactions.recorder, transactions.checkResults()));
    const hasPassed = results.every(Boolean);
    console.log(hasPassed ? 'GOOD' : `BAD (data, logs and histories in ${this.#dataDir})`);
    return hasPassed ? 0 : 1;
  }

  /** Reports on one history. Returns true if it has no anomalies. */
  #report(name: string, recorder: Recorder, { anomalies, declared }: CheckResult): boolean {
    const { problems, errors, sent, totalAcknowledged, polled } = recorder;
    console.log(
      `${name}: ${sent} sent, ${totalAcknowledged} acknowledged, ${polled} read, ${problems.length} problems, anomalies: ${tally(anomalies.map(({ kind }) => kind))}`,
    );
    console.log(`  errors that clients received: ${formatCounts(errors)}`);
    if (declared.length > 0) console.log(`  declared by the API: ${tally(declared.map(({ kind }) => kind))}`);
    for (const { kind, detail } of anomalies.slice(0, MAX_SHOWN_ANOMALIES)) console.log(`  ${kind}: ${detail}`);
    if (anomalies.length > MAX_SHOWN_ANOMALIES) console.log(`  and ${anomalies.length - MAX_SHOWN_ANOMALIES} more`);
    for (const problem of problems) console.log(`  problem: ${problem}`);
    const hasPassed = anomalies.length === 0 && problems.length === 0;
    if (!hasPassed) this.#writeHistory(name, recorder);
    return hasPassed;
  }

  #writeHistory(name: string, { history }: Recorder): void {
    const lines = history.map((operation) => JSON.stringify(operation));
    writeFileSync(path.join(this.#dataDir, `history-${name}.jsonl`), `${lines.join('\n')}\n`);
  }

  #clock(): string {
    return clock(this.#startedMs);
  }
}
