/**
 * One run of the pipeline, from cluster startup to the result.
 *
 *   start -> write and process inputs -> faults -> heal -> inputs stop -> each has an output -> workers exit ->
 *   read everything -> check
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { SeededRandom } from '@barnabas/common';
import { CONSUMER_OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC } from '@barnabas/protocol';
import { injectFaults, clock } from '../chaos/inject-faults.js';
import { check } from '../chaos/checker.js';
import { ProcessCluster } from '../../support/process-cluster.js';
import type { Shape } from '../../support/process-cluster.js';
import { FINAL } from '../chaos/history.js';
import type { Poll } from '../chaos/history.js';
import { planFaults } from '../chaos/plan.js';
import type { PlannedFault } from '../chaos/plan.js';
import { DirectWriter } from '../chaos/producers.js';
import { DirectReader, endOffsets, readEverything } from '../chaos/readers.js';
import { Recorder } from '../chaos/recorder.js';
import { SHORT_TIMES, TIME_SCALE } from '../../support/short-timeouts.js';
import { tally, formatCounts } from '../chaos/tally.js';
import { createTopics } from '../chaos/topics.js';
import { isMetInTime } from '../../support/until.js';
import { loadClock } from '../../support/load-clock.js';
import { startPipelineFault, durationOf } from './faults.js';
import type { PipelineFaultKind } from './faults.js';
import { checkResults } from './checker.js';
import { printDiagnostics } from './diagnostics.js';
import { buildWorkers, Workers } from './workers.js';
import type { WorkerKind } from './workers.js';

export interface RunOptions {
  readonly seed: number;
  readonly shape: Shape;
  readonly faultMs: number;
  readonly kinds: readonly PipelineFaultKind[];
  readonly workers: readonly WorkerKind[];
  readonly slots: number;
  readonly partitions: number;
  readonly recordsPerSecond: number;
  readonly set: Readonly<Record<string, string>>;
  readonly dataDir: string;
  readonly logLevel: string;
}

const FROM = 'inputs';
/** Also the name of the group. */
const TO = 'outputs';
const SETTINGS = {
  ...SHORT_TIMES,
  'log.segment.bytes': 1024 * 1024,
  'transaction.state.log.num.partitions': 6,
  'offsets.topic.num.partitions': 6,
};
const RECOVERY_TIMEOUT_MS = 60_000;
/** The number of new outputs after which the pipeline counts as recovered. */
const PROGRESS = 100;
/** The programs process one batch per transaction, so this gives each transaction several records. */
const LINGER_MS = 300;
/** The maximum time without a new output while inputs remain. */
const SETTLE_MS = 60_000;
/** Diagnostics are printed after this long without a new output. */
const DIAGNOSE_AFTER_MS = 20_000;
/** Writing pauses at this backlog, so that a busy machine can still finish. */
const MAX_BACKLOG = 2_000;
const START_TIMEOUT_MS = 180_000;
const MAX_SHOWN_ANOMALIES = 20;

export function plan({ seed, kinds, faultMs }: Pick<RunOptions, 'seed' | 'kinds' | 'faultMs'>) {
  if (kinds.length === 0) return [];
  return planFaults({ random: new SeededRandom(seed), totalMs: faultMs, kinds, durationOf });
}

export async function run(options: RunOptions): Promise<number> {
  const { seed, slots, faultMs, dataDir, set, logLevel } = options;
  const programs = await buildWorkers(options.workers);
  const faults = plan(options);
  console.log(
    `exactly once, seed ${seed}: ${slots} workers (${[...programs.keys()].join(', ')}), ${faults.length} faults in ${faultMs / 60_000} minutes, data in ${dataDir}`,
  );
  const logs = path.join(dataDir, 'logs');
  mkdirSync(logs, { recursive: true });
  const inputs = new Recorder(options.partitions);
  const cluster = await ProcessCluster.start({
    shape: options.shape,
    dataDir,
    set: { ...SETTINGS, ...set },
    logLevel,
    onUnexpectedExit: (node, how) => inputs.problem(`${node.name} ${how}`),
  });
  const { bootstrap } = cluster;
  const workers = new Workers({ programs, slots, bootstrap, from: FROM, to: TO, logs });
  const theRun = new Run(options, { cluster, workers, inputs, faults });
  try {
    await theRun.run();
  } finally {
    await theRun.close();
  }
  return theRun.checkResults();
}

/** Tracks the inputs that have an output so far. */
class Outputs extends Recorder {
  readonly seen = new Set<number>();

  override poll(poll: Omit<Poll, 'kind'>): void {
    super.poll(poll);
    if (poll.process !== FINAL) for (const value of poll.values) this.seen.add(value);
  }
}

interface Parts {
  readonly cluster: ProcessCluster;
  readonly workers: Workers;
  readonly inputs: Recorder;
  readonly faults: readonly PlannedFault<PipelineFaultKind>[];
}

class Run {
  readonly #outputs: Outputs;
  readonly #client: BarnabasClient;
  #faultsByKind: ReadonlyMap<PipelineFaultKind, number> = new Map();
  #startedMs = performance.now();

  constructor(
    private readonly options: RunOptions,
    private readonly parts: Parts,
  ) {
    this.#outputs = new Outputs(options.partitions);
    this.#client = new BarnabasClient({
      bootstrap: parts.cluster.bootstrap,
      clientId: 'run',
      requestTimeoutMs: 10_000,
    });
  }

  async run(): Promise<void> {
    const { workers, inputs, cluster } = this.parts;
    const { recordsPerSecond } = this.options;
    const { bootstrap } = cluster;
    await this.#createTopics();
    const isBacklogged = (): boolean => inputs.totalAcknowledged > this.#outputs.seen.size + MAX_BACKLOG;
    const to = { recorder: inputs, bootstrap, topic: FROM, recordsPerSecond, lingerMs: LINGER_MS, isBacklogged };
    const source = new DirectWriter({ ...to, name: 'source' }, true);
    const common = { recorder: this.#outputs, bootstrap, topic: TO, isCommittedOnly: true };
    const reader = new DirectReader({ ...common, name: 'reader' }, new SeededRandom(this.options.seed));
    const writing = source.run();
    const readLoop = reader.run();
    workers.startAll();
    await this.#waitForProgress();
    this.#startedMs = performance.now();
    await this.#injectFaults();
    console.log(`${this.#clock()} all is healed`);
    source.stop();
    await writing;
    await readEverything({ bootstrap, recorder: inputs, topic: FROM }, await this.#ends(FROM));
    await this.#allDone();
    reader.stop();
    await readLoop;
    await workers.close();
    await this.#writeLast();
    await readEverything(common, await this.#ends(TO));
    await this.#allEnded();
    await cluster.stopAll();
  }

  async close(): Promise<void> {
    const { workers, cluster } = this.parts;
    await workers.close();
    await this.#client.close(0);
    await cluster.close();
  }

  checkResults(): number {
    const { workers, inputs } = this.parts;
    const { seen, history } = this.#outputs;
    const sent = valuesOf(inputs);
    const outputs = valuesOf(this.#outputs).filter((value) => value > 0);
    const anomalies = [...check(inputs.history).anomalies, ...checkResults({ inputs: sent, outputs, seen })];
    const problems = [...inputs.problems, ...this.#outputs.problems];
    console.log(`faults: ${formatCounts(this.#faultsByKind)}`);
    const processes = workers.slots.map(
      ({ name, incarnations, failures }) => `${name} ${incarnations} (${failures} ended by an error)`,
    );
    console.log(`processes: ${processes.join(', ')}`);
    for (const { kind, detail } of anomalies.slice(0, MAX_SHOWN_ANOMALIES)) console.log(`  ${kind}: ${detail}`);
    for (const problem of problems) console.log(`  problem: ${problem}`);
    const hasPassed = anomalies.length === 0 && problems.length === 0;
    if (!hasPassed) {
      const lines = history.map((operation) => JSON.stringify(operation));
      writeFileSync(path.join(this.options.dataDir, 'outputs.jsonl'), `${lines.join('\n')}\n`);
    }
    console.log(
      `${hasPassed ? 'GOOD' : `BAD (data, logs and outputs.jsonl in ${this.options.dataDir})`}: ${sent.length} inputs, ${outputs.length} committed outputs, ${problems.length} problems, anomalies: ${tally(anomalies.map(({ kind }) => kind))}`,
    );
    return hasPassed ? 0 : 1;
  }

  async #createTopics(): Promise<void> {
    const { partitions } = this.options;
    const configs = { 'min.insync.replicas': '2' };
    const topics = [FROM, TO].map((name) => ({ name, partitions, replicationFactor: 3, configs }));
    await createTopics(this.#client, topics);
  }

  #ends(topic: string): Promise<readonly number[]> {
    return endOffsets(this.parts.cluster.bootstrap, topic, this.options.partitions);
  }

  async #injectFaults(): Promise<void> {
    const { cluster, workers, faults, inputs } = this.parts;
    const { view } = this.#client.router;
    // Their leaders are the coordinators.
    for (const topic of [CONSUMER_OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC])
      await view.ensureTopic(topic, { timeoutMs: START_TIMEOUT_MS, allowAutoTopicCreation: false });
    const leaderOf = (topic: string, partition: number) => view.topic(topic)?.partitions[partition]?.leader ?? -1;
    const context = {
      cluster,
      workers,
      disks: undefined,
      group: TO,
      partitions: this.options.partitions,
      leaderOf: (partition: number) => leaderOf(TO, partition),
      leaderOfInternal: (topic: string, partition: (partitions: number) => number) =>
        leaderOf(topic, partition(view.topic(topic)?.partitions.length ?? 1)),
    };
    this.#faultsByKind = await injectFaults({
      plan: faults,
      startedMs: this.#startedMs,
      totalMs: this.options.faultMs,
      timeScale: TIME_SCALE,
      recoveryTimeoutMs: RECOVERY_TIMEOUT_MS,
      begin: (fault) => startPipelineFault(fault, context),
      watch: () => {
        const before = this.#outputs.seen.size;
        return () => this.#outputs.seen.size >= before + PROGRESS;
      },
      figures: () => `${inputs.totalAcknowledged} inputs, ${this.#outputs.seen.size} outputs`,
      onProblem: (text) => inputs.problem(`${this.#clock()} ${text}`),
    });
    for (const node of cluster.nodes) node.process?.signal('SIGCONT');
    await cluster.startAll();
    for (const slot of workers.slots) workers.start(slot);
  }

  /** Waits until the workers have started. */
  async #waitForProgress(): Promise<void> {
    await this.#until(() => this.#outputs.seen.size >= PROGRESS, 'the pipeline does not begin', START_TIMEOUT_MS);
  }

  async #allDone(): Promise<void> {
    const startMs = performance.now();
    const inputs = new Set(valuesOf(this.parts.inputs));
    const { seen } = this.#outputs;
    await this.#until(() => seen.size >= inputs.size, 'inputs are left without an output');
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
    console.log(`${this.#clock()} ${seen.size} of ${inputs.size} inputs have an output, ${seconds} s after the last`);
  }

  /** Transactions left open by exiting workers time out and abort, and the committed offsets reach the end. */
  async #allEnded(): Promise<void> {
    const admin = this.#client.admin();
    let [openCount, laggingCount] = [-1, -1];
    const haveEnded = async (): Promise<boolean> => {
      openCount = (await admin.transactions().list({ states: ['Ongoing', 'PrepareCommit', 'PrepareAbort'] })).length;
      const [group] = await admin.groupLag([TO]);
      laggingCount = group?.partitions.filter(({ lag }) => lag !== 0).length ?? -1;
      return openCount === 0 && laggingCount === 0;
    };
    if (await isMetInTime(haveEnded, { intervalMs: 500, retryErrors: true })) return;
    this.parts.inputs.problem(
      `${openCount} transactions do not end; ${laggingCount} partitions have no offset at their end`,
    );
    await this.#printDiagnostics();
  }

  async #printDiagnostics(): Promise<void> {
    const { cluster, workers } = this.parts;
    const ids = workers.slots.map(({ name }) => name);
    await printDiagnostics(cluster.bootstrap[0] ?? '', TO, ids);
  }

  /** Gives up after a long time without new output. */
  async #until(holds: () => boolean, problem: string, timeoutMs = SETTLE_MS): Promise<void> {
    const { seen } = this.#outputs;
    let [before, sinceMs, hasDiagnosed] = [seen.size, loadClock.now(), false];
    for (; !holds(); await sleep(50)) {
      const nowMs = loadClock.now();
      if (seen.size > before) [before, sinceMs, hasDiagnosed] = [seen.size, nowMs, false];
      if (!hasDiagnosed && nowMs - sinceMs > DIAGNOSE_AFTER_MS) {
        console.log(`${this.#clock()} no new output for ${DIAGNOSE_AFTER_MS / 1000} s`);
        hasDiagnosed = true;
        await this.#printDiagnostics();
      }
      if (nowMs - sinceMs < timeoutMs) continue;
      this.parts.inputs.problem(`${problem}, and there is no new one for ${timeoutMs / 1000} s`);
      return;
    }
  }

  /** Once this record is readable, all earlier transactions have ended. */
  async #writeLast(): Promise<void> {
    const producer = this.#client.producer();
    for (let partition = 0; partition < this.options.partitions; partition++)
      await producer.send({ topic: TO, partition, value: '0 the last' });
    await producer.close();
  }

  #clock(): string {
    return clock(this.#startedMs);
  }
}

/** The outputs from the final read. */
function valuesOf({ history }: Recorder): readonly number[] {
  return history.flatMap((item) => (item.kind === 'poll' && item.process === FINAL ? item.values : []));
}
