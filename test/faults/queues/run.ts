/**
 * One run, from cluster startup to the result.
 *
 *   start -> send and process -> sequential or overlapping faults -> heal -> the queue is empty -> check
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { SeededRandom } from '@barnabas/common';
import { SHARE_GROUP_STATE_TOPIC, coordinatorPartition } from '@barnabas/protocol';
import { injectFaults, clock } from '../chaos/inject-faults.js';
import { ProcessCluster } from '../../support/process-cluster.js';
import { begin, choose, kill, pause } from '../chaos/faults.js';
import type { FaultContext, RunningFault } from '../chaos/faults.js';
import { planFaults } from '../chaos/plan.js';
import type { PlannedFault } from '../chaos/plan.js';
import { tally, formatCounts } from '../chaos/tally.js';
import type { Program } from '../../support/examples.js';
import { watchStalls } from '../../support/load-clock.js';
import { readLog } from '../../support/read-log.js';
import { waitFor } from '../../support/until.js';
import { onCoordinatorChange } from '../chaos/coordinator-changes.js';
import { TIME_SCALE } from '../../support/short-timeouts.js';
import { WorkerPool } from './worker-pool.js';
import { readFailures } from './failed-deliveries.js';
import { checkResults } from './checker.js';
import type { Anomaly, Interruption, DeadLetter, QueueHistory, Sent, FaultPeriod, Worked } from './checker.js';
import { QUEUE_OPTIONS } from './options.js';
import { Reminders } from './delays-beyond-retention.js';

export const QUEUE_FAULTS = [
  ...(['kill-worker', 'pause-worker', 'kill-coordinator', 'pause-coordinator'] as const),
  ...(['kill-leader', 'stop-broker', 'kill-gateway', 'pause-broker', 'partition-followers', 'slow-link'] as const),
] as const;
export type QueueFault = (typeof QUEUE_FAULTS)[number];

export interface RunOptions {
  readonly seed: number;
  readonly faultMs: number;
  /** The shortest delay of a reminder. */
  readonly delayMs: number;
  readonly kinds: readonly QueueFault[];
  readonly programs: ReadonlyMap<string, Program>;
  readonly workers: number;
  readonly recordsPerSecond: number;
  readonly dataDir: string;
}

const QUEUE = 'jobs';
const DEAD = `${QUEUE}.dead`;
const PARTITIONS = 6;
const KEYS = 400;
/** One record in this many fails at every worker. */
const BAD_EVERY = 50;
/** Short enough for many elections per run, and long enough that a busy machine does not keep fencing brokers. */
const SETTINGS = {
  'broker.session.timeout.ms': 6_000 * TIME_SCALE,
  'broker.heartbeat.interval.ms': 1_000,
  'controller.quorum.election.timeout.ms': 1_000 * TIME_SCALE,
  'replica.lag.time.max.ms': 5_000 * TIME_SCALE,
  'replica.socket.timeout.ms': 2_000 * TIME_SCALE,
  'share.coordinator.state.topic.num.partitions': 3,
  'log.retention.check.interval.ms': 1_000,
  // Failed deliveries are counted in the whole of the coordinators' log: see failed-deliveries.ts.
  'log.cleaner.min.compaction.lag.ms': 86_400_000,
};
/** The time after a node recovers for streams to reopen, locks to expire and metadata to propagate. */
const RECOVERY_MS = 15_000 * TIME_SCALE;
/** Sending pauses at this backlog, so that a busy machine can still finish. */
const MAX_BACKLOG = 2_000 / TIME_SCALE;
const RECOVERY_TIMEOUT_MS = 60_000;
const MAX_SHOWN = 20;
/** The number of unacknowledged records that a worker holds, in every language. */
const WORKER_CONCURRENCY = 10;

export async function run(options: RunOptions): Promise<number> {
  const problems: string[] = [];
  const startedMs = performance.now();
  const reportProblem = (text: string): void => void problems.push(`${clock(startedMs)} ${text}`);
  const cluster = await ProcessCluster.start({
    shape: { controllers: 1, brokers: 3, gateways: 2 },
    dataDir: options.dataDir,
    set: SETTINGS,
    logLevel: 'info',
    onUnexpectedExit: (node, how) => reportProblem(`${node.name} ${how}`),
  });
  const client = new BarnabasClient({ bootstrap: cluster.bootstrap, clientId: 'sender', requestTimeoutMs: 10_000 });
  const theRun = new Run(options, cluster, client, reportProblem);
  try {
    await theRun.run();
  } finally {
    await theRun.pool.close();
    await client.close(0);
    await cluster.close();
  }
  return theRun.checkResults(problems);
}

class Run {
  readonly pool: WorkerPool;
  readonly #sent: Sent[] = [];
  /** Records that wait for a worker. */
  readonly #waiting = new Set<number>();
  readonly #worked: Worked[] = [];
  readonly #letters: DeadLetter[] = [];
  readonly #faultPeriods: FaultPeriod[] = [];
  readonly #interruptions: Interruption[] = [];
  #failuresOf: QueueHistory['failuresOf'] = () => 0;
  #faults: ReadonlyMap<QueueFault, number> = new Map();
  #isSending = true;
  #reminded: readonly Anomaly[] = [];

  constructor(
    private readonly options: RunOptions,
    private readonly cluster: ProcessCluster,
    private readonly client: BarnabasClient,
    private readonly onProblem: (text: string) => void,
  ) {
    this.pool = new WorkerPool({
      programs: options.programs,
      size: options.workers,
      bootstrap: cluster.bootstrap,
      queue: QUEUE,
      logs: options.dataDir,
      onProblem,
      onWorked: (worked) => {
        this.#worked.push(worked);
        this.#waiting.delete(worked.number);
      },
    });
  }

  async run(): Promise<void> {
    await this.client.admin().createTopics(
      [QUEUE, DEAD].map((name) => ({
        name,
        partitions: PARTITIONS,
        replicationFactor: 3,
        configs: { 'min.insync.replicas': '2' },
      })),
    );
    const queue = this.client.queue(QUEUE, QUEUE_OPTIONS);
    // The group's configuration overrides the defaults that the example workers send.
    await this.client.admin().shareGroups().alterConfig(QUEUE, QUEUE_OPTIONS);
    const first = queue.consumer({ maxRecords: 1 });
    await waitFor('the group to exist', () => first.lockDurationMs > 0, { intervalMs: 20 });
    await first.close();
    // A new coordinator knows no locks.
    await onCoordinatorChange(this.client, SHARE_GROUP_STATE_TOPIC, QUEUE, () =>
      this.#onUnplannedFault(performance.now() - RECOVERY_MS),
    );
    const endWatch = watchStalls((fromMs) => this.#onUnplannedFault(fromMs));
    this.pool.start();
    const reminders = new Reminders(this.client, this.options.delayMs);
    await reminders.start();
    const sending = this.#send();
    await this.#injectFaults();
    for (const { process } of this.cluster.nodes) process?.signal('SIGCONT');
    await this.cluster.startAll();
    this.#isSending = false;
    reminders.stop();
    await sending;
    await this.#waitUntilEmpty();
    endWatch();
    await this.#readLetters();
    this.#failuresOf = await readFailures(this.client, QUEUE);
    this.#reminded = await reminders.end();
  }

  checkResults(problems: readonly string[]): number {
    const [sent, worked, letters] = [this.#sent, this.#worked, this.#letters];
    const { deliveryCountLimit } = QUEUE_OPTIONS;
    const [faultPeriods, interruptions, failuresOf] = [this.#faultPeriods, this.#interruptions, this.#failuresOf];
    const history = { sent, worked, letters, faultPeriods, interruptions, failuresOf, deliveryCountLimit };
    const anomalies = [...checkResults(history), ...this.#reminded];
    console.log(`faults: ${formatCounts(this.#faults)}`);
    console.log(
      `workers: ${this.pool.workers.map(({ name, incarnations }) => `${name} (${incarnations} processes)`).join(', ')}`,
    );
    for (const { kind, detail } of anomalies.slice(0, MAX_SHOWN)) console.log(`  ${kind}: ${detail}`);
    for (const text of problems) console.log(`  problem: ${text}`);
    const hasPassed = anomalies.length === 0 && problems.length === 0;
    const duplicateCount = worked.length - new Set(worked.map(({ number }) => number)).size;
    console.log(
      `${hasPassed ? 'GOOD' : `BAD (data and logs in ${this.options.dataDir})`}: ${sent.length} sent, ${sent.filter(({ offset }) => offset !== undefined).length} acknowledged, ${worked.length} worked on, ${duplicateCount} of them again, ${letters.length} dead letters, anomalies: ${tally(anomalies.map(({ kind }) => kind))}`,
    );
    return hasPassed ? 0 : 1;
  }

  async #send(): Promise<void> {
    const queue = this.client.queue(QUEUE, QUEUE_OPTIONS);
    const pending = new Set<Promise<void>>();
    const pauseMs = 1_000 / this.options.recordsPerSecond;
    const startMs = performance.now();
    for (let number = 0; this.#isSending; number++) {
      const isBad = number % BAD_EVERY === BAD_EVERY - 1;
      // Failing records have unique keys, because other records with the same key would wait for all their retries.
      const key = isBad ? `bad ${number}` : `key ${number % KEYS}`;
      const sentRecord: Sent = { number, key, isBad, offset: undefined };
      this.#sent.push(sentRecord);
      if (!isBad) this.#waiting.add(number);
      const sending = queue.send({ key, value: isBad ? `bad ${number}` : String(number) }).then(
        ({ partition, offset }) => void (sentRecord.offset = { partition, offset }),
        () => void this.#waiting.delete(number),
      );
      pending.add(sending);
      void sending.then(() => pending.delete(sending));
      const aheadMs = number * pauseMs - (performance.now() - startMs);
      if (aheadMs > 0) await sleep(aheadMs);
      else if (pending.size > 1_000) await Promise.race(pending);
      while (this.#isSending && this.#waiting.size > MAX_BACKLOG) await sleep(50);
    }
    await Promise.all(pending);
  }

  async #injectFaults(): Promise<void> {
    const { options, cluster, client } = this;
    const { seed, kinds, faultMs } = options;
    const random = new SeededRandom(seed);
    const context: FaultContext = {
      cluster,
      partitions: PARTITIONS,
      disks: undefined,
      leaderOf: (partition) => client.router.view.topic(QUEUE)?.partitions[partition]?.leader ?? -1,
    };
    this.#faults = await injectFaults({
      plan: kinds.length === 0 ? [] : planFaults({ random, totalMs: faultMs, kinds }),
      startedMs: performance.now(),
      totalMs: faultMs,
      timeScale: TIME_SCALE,
      recoveryTimeoutMs: RECOVERY_TIMEOUT_MS,
      begin: (fault) => this.#begin(fault, context),
      watch: () => {
        const before = this.#worked.length;
        return () => this.#worked.length > before;
      },
      figures: () => `${this.#sent.length} sent, ${this.#worked.length} worked on`,
      onProblem: this.onProblem,
    });
  }

  async #begin(fault: PlannedFault<QueueFault>, context: FaultContext): Promise<RunningFault | undefined> {
    const { kind } = fault;
    if (kind === 'kill-worker' || kind === 'pause-worker') return this.#block(kind, fault);
    const period: FaultPeriod = { fromMs: performance.now(), untilMs: Infinity };
    this.#faultPeriods.push(period);
    const running = await this.#startNodeFault(fault, kind, context);
    const endFault = (): void => void (period.untilMs = performance.now() + RECOVERY_MS);
    if (running === undefined) endFault();
    return running && { victim: running.victim, undo: () => running.undo().finally(endFault) };
  }

  #startNodeFault(
    fault: PlannedFault<QueueFault>,
    kind: Exclude<QueueFault, 'kill-worker' | 'pause-worker'>,
    context: FaultContext,
  ): Promise<RunningFault | undefined> {
    if (kind === 'kill-coordinator') return kill(this.cluster, this.#coordinator());
    if (kind === 'pause-coordinator') return Promise.resolve(pause([this.#coordinator()]));
    return begin({ ...fault, kind }, context);
  }

  #block(kind: 'kill-worker' | 'pause-worker', fault: PlannedFault<QueueFault>): Promise<RunningFault | undefined> {
    const worker = choose(
      fault,
      this.pool.workers.filter(({ isBlocked }) => !isBlocked),
    );
    if (worker === undefined) return Promise.resolve(undefined);
    const { process } = worker;
    worker.isBlocked = true;
    worker.signal(kind === 'kill-worker' ? 'SIGKILL' : 'SIGSTOP');
    const startMs = performance.now();
    const undo = (): Promise<void> => {
      const lockMs = QUEUE_OPTIONS.recordLockDurationMs;
      // A paused worker is sent further records each time its locks expire, and processes them when it resumes.
      const pausedMs = kind === 'pause-worker' ? performance.now() - startMs : 0;
      this.#interruptions.push({
        worker: worker.name,
        fromMs: startMs - lockMs,
        untilMs: startMs + pausedMs + lockMs,
        maxRecords: WORKER_CONCURRENCY * (1 + Math.ceil(pausedMs / lockMs)),
      });
      if (kind === 'pause-worker') process?.kill('SIGCONT');
      if (worker.process === process && kind === 'pause-worker') worker.isBlocked = false;
      return Promise.resolve();
    };
    return Promise.resolve({ victim: worker.name, undo });
  }

  #coordinator() {
    return this.cluster.broker(this.#coordinating()?.leader ?? -1);
  }

  #coordinating() {
    const topic = this.client.router.view.topic(SHARE_GROUP_STATE_TOPIC);
    return topic?.partitions[coordinatorPartition(QUEUE, topic.partitions.length)];
  }

  #onUnplannedFault(fromMs: number): void {
    this.#faultPeriods.push({ fromMs, untilMs: performance.now() + RECOVERY_MS });
  }

  /** Throws if the queue stalls, because the checker would report the records that it still holds as lost. */
  async #waitUntilEmpty(): Promise<void> {
    let depth = -1;
    const isEmpty = async (): Promise<boolean> => {
      const [group] = await this.client.admin().shareGroups().describe([QUEUE]);
      if (group?.partitions.every((partition) => partition.depth >= 0) !== true) return false;
      depth = group.partitions.reduce((sum, partition) => sum + partition.depth, 0);
      return depth === 0;
    };
    await waitFor(`the queue to be empty (see ${this.options.dataDir})`, isEmpty, {
      retryErrors: true,
      progress: () => depth,
    });
  }

  async #readLetters(): Promise<void> {
    for (const { value, headers } of await readLog(this.client, DEAD)) {
      const deliveries = headers.find(({ key }) => key === '__dlq.errors.delivery.count')?.value;
      const number = Number((value?.toString() ?? '').replace('bad ', ''));
      this.#letters.push({ number, deliveries: Number(deliveries?.toString()) });
    }
  }
}
