/**
 * The fixture for every run of the groups harness: a cluster, a topic, writers, the members, the observer, and the
 * checker that receives all events. Starts them, waits for them, and stops them.
 */
import { createWriteStream, mkdirSync } from 'node:fs';
import type { WriteStream } from 'node:fs';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import type { GroupDescription } from '@barnabas/client';
import { ProcessCluster } from '../../support/process-cluster.js';
import { DirectWriter } from '../chaos/producers.js';
import { endOffsets } from '../chaos/readers.js';
import { Recorder } from '../chaos/recorder.js';
import { NO_BROKER_TIMEOUTS, SHORT_TIMES } from '../../support/short-timeouts.js';
import { example, LANGUAGES } from '../../support/examples.js';
import type { Program } from '../../support/examples.js';
import { isMetInTime } from '../../support/until.js';
import { loadClock, watchStalls } from '../../support/load-clock.js';
import { CONSUMER_OFFSETS_TOPIC } from '@barnabas/protocol';
import { onCoordinatorChange } from '../chaos/coordinator-changes.js';
import { GroupChecker } from './checker.js';
import { MemberPool, languageOf } from './member-pool.js';
import type { GroupEvent, Written } from './history.js';
import { Observer } from './observer.js';

export interface FixtureOptions {
  readonly members: number;
  readonly areStatic: boolean;
  readonly partitions: number;
  readonly brokers: number;
  readonly controllers: number;
  readonly gateways: number;
  readonly recordsPerSecond: number;
  readonly languages: readonly string[];
  readonly set: Readonly<Record<string, string | number>>;
  readonly dataDir: string;
  readonly logLevel: string;
  /** Routes nodes and members through a proxy network that can be cut and slowed down. */
  readonly isNetworkFaulty: boolean;
}

export const TOPIC = 'shared';
export const GROUP = 'members';
/** The TypeScript client connects directly to the leaders. The others use Subscribe through a gateway. */
const DIRECT = 'direct';
export const KNOWN_MEMBERS: readonly string[] = [DIRECT, ...LANGUAGES];
export const DEFAULT_MEMBERS: readonly string[] = [DIRECT, 'python', 'go', 'typescript'];

const REPLICATION = 3;
const MIN_INSYNC = 2;
const WRITERS = 2;
const SETTINGS = {
  ...SHORT_TIMES,
  'log.segment.bytes': 4 * 1024 * 1024,
  'offsets.topic.num.partitions': 3,
};
const POLL_MS = 50;
/** How long before its report an unplanned fault may have begun. */
const UNNOTICED_MS = 5_000;
const SETTLE_MS = 120_000;

/** Builds the named programs. */
export async function buildMembers(names: readonly string[]): Promise<ReadonlyMap<string, Program>> {
  const programs = new Map<string, Program>();
  for (const name of names) {
    if (name === DIRECT) {
      const member = path.join(__dirname, 'direct-member.js');
      programs.set(name, { command: process.execPath, args: [member], environment: {} });
      continue;
    }
    const language = LANGUAGES.find((known) => known === name);
    if (language === undefined) throw new Error(`there is no member ${name}: choose from ${KNOWN_MEMBERS.join(', ')}`);
    programs.set(name, await example(language, 'group'));
  }
  return programs;
}

export class Fixture {
  readonly recorder: Recorder;
  readonly checker: GroupChecker;
  readonly pool: MemberPool;
  readonly observer: Observer;
  readonly cluster: ProcessCluster;
  readonly client: BarnabasClient;
  readonly #options: FixtureOptions;
  readonly #history: WriteStream;
  readonly #writers: readonly DirectWriter[];
  readonly #listeners = new Set<(event: GroupEvent) => void>();
  #writing: Promise<unknown> = Promise.resolve();
  #observing: Promise<void> = Promise.resolve();
  #startedMs = performance.now();
  #endWatch: (() => void) | undefined;
  /** By language. */
  readonly #records = new Map<string, number>();

  private constructor(
    options: FixtureOptions,
    parts: { cluster: ProcessCluster; recorder: Recorder; programs: ReadonlyMap<string, Program> },
  ) {
    const { cluster, recorder, programs } = parts;
    const { dataDir, partitions, recordsPerSecond } = options;
    this.#options = options;
    this.cluster = cluster;
    this.recorder = recorder;
    this.checker = new GroupChecker(partitions);
    this.#history = createWriteStream(path.join(dataDir, 'history.jsonl'));
    const { bootstrap } = cluster;
    this.client = new BarnabasClient({ bootstrap, clientId: 'observer', requestTimeoutMs: 10_000 });
    const onEvent = (event: GroupEvent) => this.observe(event);
    this.observer = new Observer({ admin: this.client.admin(), group: GROUP, topic: TOPIC, onEvent });
    this.pool = new MemberPool({
      programs,
      slots: options.members,
      bootstrap,
      group: GROUP,
      topic: TOPIC,
      areStatic: options.areStatic,
      logs: path.join(dataDir, 'logs'),
      onEvent,
      onProblem: (text) => this.problem(text),
    });
    cluster.others = () => this.pool.names();
    const writer = { recorder, bootstrap, topic: TOPIC, recordsPerSecond: recordsPerSecond / WRITERS };
    this.#writers = Array.from(
      { length: WRITERS },
      (_, index) => new DirectWriter({ ...writer, name: `writer-${index + 1}` }, true),
    );
  }

  /** A cluster with a topic, without writers and readers yet. */
  static async open(options: FixtureOptions, programs: ReadonlyMap<string, Program>): Promise<Fixture> {
    const { controllers, brokers, gateways, dataDir, partitions } = options;
    mkdirSync(path.join(dataDir, 'logs'), { recursive: true });
    const recorder = new Recorder(partitions, ({ partition, values }) =>
      fixture.observe({ kind: 'acknowledged', atMs: loadClock.now(), partition, values }),
    );
    const cluster = await ProcessCluster.start({
      shape: { controllers, brokers, gateways },
      dataDir,
      set: { ...SETTINGS, ...options.set },
      logLevel: options.logLevel,
      isDirect: !options.isNetworkFaulty,
      onUnexpectedExit: (node, how) => recorder.problem(`${node.name} ${how}`),
    });
    const fixture = new Fixture(options, { cluster, recorder, programs });
    try {
      await fixture.#createTopic();
    } catch (error) {
      await fixture.close();
      throw error;
    }
    return fixture;
  }

  async #createTopic(): Promise<void> {
    const replicationFactor = Math.min(REPLICATION, this.#options.brokers);
    const configs = { 'min.insync.replicas': String(Math.min(MIN_INSYNC, replicationFactor)) };
    const { partitions } = this.#options;
    await this.client.admin().createTopics([{ name: TOPIC, partitions, replicationFactor, configs }]);
    await this.client.router.view.ensureTopic(TOPIC, { timeoutMs: SETTLE_MS, allowAutoTopicCreation: false });
  }

  /** Starts the members, and starts the writers once all partitions are assigned. */
  async begin(): Promise<void> {
    for (const slot of this.pool.slots) this.pool.start(slot);
    this.#observing = this.observer.run();
    await this.settled('when it began');
    await this.#watchUnplannedFaults();
    this.#writing = Promise.all(this.#writers.map((writer) => writer.run()));
    this.#startedMs = performance.now();
  }

  /** On a busy machine, the coordinator moves and the proxy network stalls without a planned fault. */
  async #watchUnplannedFaults(): Promise<void> {
    // Load cannot move a coordinator whose session never expires, so nothing excuses a move.
    if (this.#options.set['broker.session.timeout.ms'] === NO_BROKER_TIMEOUTS['broker.session.timeout.ms']) return;
    const report = (node: string): void => {
      const atMs = loadClock.now();
      this.observe({ kind: 'fault', atMs: atMs - UNNOTICED_MS, node });
      this.observe({ kind: 'fault-over', atMs, node });
    };
    if (this.#options.isNetworkFaulty) this.#endWatch = watchStalls(() => report('the proxy network'));
    await onCoordinatorChange(this.client, CONSUMER_OFFSETS_TOPIC, GROUP, () => report('the coordinator'));
  }

  /** Stops the writers, and waits for the outcomes of their writes. */
  async stopWriting(): Promise<void> {
    for (const writer of this.#writers) writer.stop();
    await this.recorder.waitForEnd('the outcome of every send', this.#writing);
  }

  /** Waits until every slot is a member that knows its assignment, and the group is stable and balanced. */
  async settled(when: string): Promise<void> {
    const explain = () => {
      const { description } = this.observer;
      if (description === undefined) return 'the group has not been seen';
      const { state, members } = description;
      const owned = members.map(({ assignment }) => assignment.length);
      const total = owned.reduce((sum, count) => sum + count, 0);
      const { members: slots, partitions } = this.#options;
      const isEven = Math.max(...owned) - Math.min(...owned) <= 1;
      const isShared = state === 'Stable' && members.length === slots && total === partitions && isEven;
      if (!isShared) return `${state}, ${members.length} members with ${owned.join('+')} partitions`;
      return this.#findMismatchedMember(members);
    };
    await this.until(explain, `the group was not stable ${when}`);
  }

  /** Finds a member whose assignment differs from the one that the coordinator reports. */
  #findMismatchedMember(members: GroupDescription['members']): string | undefined {
    for (const { memberName, memberId, owned } of this.pool.slots) {
      const actual = members.find((member) => member.memberId === memberId)?.assignment ?? [];
      if (actual.length === owned.size && actual.every(({ partition }) => owned.has(partition))) continue;
      const numbers = actual.map(({ partition }) => partition).join('+');
      return `${memberName} (${memberId}) says it owns ${[...owned].join('+')}, and it owns ${numbers || 'nothing'}`;
    }
    return undefined;
  }

  /** Waits until every record in the log has been delivered and committed. A record that is missing then is lost. */
  async drained(): Promise<void> {
    const ends = await endOffsets(this.cluster.bootstrap, TOPIC, this.#options.partitions);
    const explain = () => {
      const { committed } = this.checker;
      const laggingPartitions = ends.flatMap((end, partition) =>
        (committed[partition] ?? 0) < end ? [`${partition}: ${committed[partition]} of ${end}`] : [],
      );
      return laggingPartitions.length === 0 ? undefined : `committed offsets lag in ${laggingPartitions.join(', ')}`;
    };
    // Throws, because the checker would report the records that the group has not reached as lost.
    const progress = (): string => this.checker.committed.join();
    if (!(await isMetInTime(() => explain() === undefined, { intervalMs: POLL_MS, progress }))) {
      throw new Error(`The group has stalled before the end of the log: ${explain()}. See ${this.#options.dataDir}.`);
    }
  }

  /** Waits until no reason to wait remains, or records a problem on timeout. Returns the elapsed time. */
  async until(why: () => string | undefined, problem: string): Promise<number> {
    const startMs = performance.now();
    if (!(await isMetInTime(() => why() === undefined, { intervalMs: POLL_MS }))) this.problem(`${problem}: ${why()}`);
    return performance.now() - startMs;
  }

  observe(event: GroupEvent): void {
    this.checker.observe(event);
    if (event.kind === 'record') {
      const language = languageOf(event.member);
      this.#records.set(language, (this.#records.get(language) ?? 0) + 1);
    }
    this.#history.write(`${JSON.stringify(event)}\n`);
    for (const listener of this.#listeners) listener({ ...event, atMs: performance.now() });
  }

  /** Reports every event, with its wall-clock time, until the returned function is called. */
  listen(listener: (event: GroupEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  get partitions(): number {
    return this.#options.partitions;
  }

  /** The number of records delivered to members. */
  get records(): number {
    return [...this.#records.values()].reduce((sum, count) => sum + count, 0);
  }

  recordsOf(language: string): number {
    return this.#records.get(language) ?? 0;
  }

  problem(text: string): void {
    this.recorder.problem(`${this.clock()} ${text}`);
  }

  clock(): string {
    return `${((performance.now() - this.#startedMs) / 1000).toFixed(1)} s`;
  }

  get startedMs(): number {
    return this.#startedMs;
  }

  /** The writes and their outcomes, for the checker. */
  *written(): Iterable<Written> {
    for (const operation of this.recorder.history) {
      if (operation.kind !== 'send') continue;
      const { partition, values, outcome, offset } = operation;
      for (const value of values) yield { value, partition, isAcknowledged: outcome === 'ok', offset };
    }
  }

  /** Lets the members leave gracefully, polls the group once more, and stops everything. */
  async end(): Promise<void> {
    await this.pool.stopAll();
    this.observer.stop();
    await this.#observing;
    await this.observer
      .poll()
      .catch((error: unknown) => this.problem(`the group cannot be described: ${String(error)}`));
    const { description } = this.observer;
    if (description?.state !== 'Empty' && !this.#options.areStatic) {
      this.problem(`all members have left, and the group is ${description?.state}`);
    }
    await this.cluster.stopAll();
  }

  /** Stops everything, regardless of its state. */
  async close(): Promise<void> {
    this.#endWatch?.();
    this.observer.stop();
    await this.pool.close();
    await this.client.close(0);
    await this.cluster.close();
    await new Promise((resolve) => this.#history.end(resolve));
  }
}
