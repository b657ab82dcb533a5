/**
 * Kafka's VerifiableProducer writes a topic, its TransactionalMessageCopier copies it, and a VerifiableConsumer of each
 * group protocol reads one of the two. Meanwhile the brokers get SIGKILL in turn. Half restart immediately, and the
 * others after the programs have made progress without them. kills-checker.ts checks the result.
 */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Cluster } from './cluster.js';
import { checkKills } from './kills-checker.js';
import type { History, Stretch, TopicHistory } from './kills-checker.js';
import { END, TransactionalCopier, VerifiableConsumer, VerifiableProducer } from './verifiable.js';
import { isMetInTime, waitFor } from '../../support/until.js';

export interface KillOptions {
  readonly at: 'brokers' | 'gateways';
  /** Each broker is killed at least once. */
  readonly minutes: number;
}

const [ORIGINAL, COPY] = ['original', 'copy'];
const PARTITIONS = 6;
const RECORDS_PER_SECOND = 50;
/** Small enough that the copier lags behind the producer, so a kill hits an open transaction. */
const SMALL_TRANSACTION = 2;
const LARGE_TRANSACTION = 5_000;
/** The time with all brokers up before the next kill. */
const PAUSE_BETWEEN_KILLS_MS = 3_000;
const CONFIG = { 'offsets.topic.num.partitions': 6, 'transaction.state.log.num.partitions': 6 };

export async function killBrokers(
  step: (text: string) => void,
  { at, minutes }: KillOptions,
): Promise<readonly string[]> {
  const cluster = new Cluster(at, { canKill: true, config: CONFIG });
  await cluster.start();
  step(`kills: logs are in ${cluster.directory}`);
  const topic = { partitions: PARTITIONS, replicationFactor: 3, configs: { 'min.insync.replicas': '2' } };
  await cluster.client.admin().createTopics([ORIGINAL, COPY].map((name) => ({ name, ...topic })));
  const programs = new Programs(cluster);
  const stretches = [await programs.work('before the first kill')];
  const end = performance.now() + minutes * 60_000;
  const { brokers } = cluster;
  const isStuck = () => stretches.some(({ done }) => Object.values(done).includes(0));
  for (let kill = 0; (kill < brokers.length || performance.now() < end) && !isStuck(); kill += 1) {
    const [id = -1, startedAt] = [brokers[kill % brokers.length], performance.now()];
    await cluster.killBroker(id);
    if (kill % 2 === 0) {
      await cluster.untilInSync(brokers.length - 1);
      stretches.push(await programs.work(`without broker ${id}, after kill ${kill + 1}`));
    }
    await cluster.startBroker(id);
    await pause(PAUSE_BETWEEN_KILLS_MS);
    await cluster.untilInSync(brokers.length);
    stretches.push(await programs.work(`with broker ${id} back, after kill ${kill + 1}`));
    // Otherwise the next broker to be killed might lead no partition.
    await cluster.client.admin().electLeaders('preferred');
    const seconds = ((performance.now() - startedAt) / 1_000).toFixed(0);
    step(`kills: ${kill + 1}, of broker ${id}, over in ${seconds} s: ${JSON.stringify(programs.progress())}`);
    await pause(PAUSE_BETWEEN_KILLS_MS);
  }
  const history = { ...(await programs.finish()), stretches };
  const { acknowledged, original, copy } = history;
  step(`kills: ${acknowledged.length} acknowledged, ${original.stored.length} stored, ${copy.stored.length} copied`);
  const problems = [...programs.problems.slice(0, 5), ...checkKills(history)];
  if (problems.length === 0) await cluster.close();
  else fs.writeFileSync(path.join(cluster.directory, 'history.json'), JSON.stringify(history));
  return problems.map((problem) => `kills: ${problem}`);
}

class Programs {
  readonly problems: string[] = [];
  readonly #producer: VerifiableProducer;
  readonly #reader: VerifiableConsumer;
  readonly #copyReader: VerifiableConsumer;
  readonly #copiers: TransactionalCopier[] = [];
  readonly #copying: Promise<void>;
  #isFinishing = false;

  constructor(private readonly cluster: Cluster) {
    this.#producer = new VerifiableProducer(cluster, ORIGINAL, RECORDS_PER_SECOND);
    this.#reader = new VerifiableConsumer(cluster, ORIGINAL, 'readers', 'classic');
    this.#copyReader = new VerifiableConsumer(cluster, COPY, 'copy-readers', 'consumer');
    this.#copying = this.#keepCopying();
  }

  progress(): Readonly<Record<string, number>> {
    return {
      producer: this.#producer.progress(),
      reader: this.#reader.progress(),
      copier: this.#copiers.reduce((sum, copier) => sum + copier.progress(), 0),
      copyReader: this.#copyReader.progress(),
    };
  }

  /** Waits until each program has made progress or timed out. */
  async work(name: string): Promise<Stretch> {
    const before = this.progress();
    const done = () => Object.entries(this.progress()).map(([who, now]) => [who, now - (before[who] ?? 0)] as const);
    await isMetInTime(() => done().every(([, count]) => count > 0));
    return { name, done: Object.fromEntries(done()) };
  }

  async finish(): Promise<Omit<History, 'stretches'>> {
    await this.#producer.end();
    this.problems.push(...this.#producer.problems);
    this.#isFinishing = true;
    await this.#copiers.at(-1)?.end();
    await this.#copying;
    let isCopied = false;
    void this.#copy(LARGE_TRANSACTION).then(() => (isCopied = true));
    await waitFor('the end of the last copier', () => isCopied);
    const [original, copy] = await Promise.all([
      this.#readToEnd(ORIGINAL, this.#reader),
      this.#readToEnd(COPY, this.#copyReader),
    ]);
    return { acknowledged: this.#producer.acknowledged, original, copy };
  }

  async #keepCopying(): Promise<void> {
    while (!this.#isFinishing) await this.#copy(SMALL_TRANSACTION);
  }

  async #copy(recordsPerTransaction: number): Promise<void> {
    const copier = new TransactionalCopier(this.cluster, ORIGINAL, COPY, recordsPerTransaction);
    this.#copiers.push(copier);
    const code = await copier.ended;
    const wasStopped = this.#isFinishing && recordsPerTransaction === SMALL_TRANSACTION;
    if (code !== 0 && !wasStopped) this.problems.push(`a copier exited with ${code}: see copier.log`);
  }

  async #readToEnd(topic: string, reader: VerifiableConsumer): Promise<TopicHistory> {
    const producer = this.cluster.client.producer();
    for (let partition = 0; partition < PARTITIONS; partition += 1)
      await producer.send({ topic, partition, value: END });
    await producer.close();
    const witness = new VerifiableConsumer(this.cluster, topic, `${topic}-witness`, 'consumer');
    for (const consumer of [witness, reader]) {
      await waitFor(`a consumer at the end of ${topic}`, () => {
        consumer.progress();
        return consumer.finished.size === PARTITIONS;
      });
      await consumer.end();
    }
    return { stored: witness.records, consumed: reader.events };
  }
}
