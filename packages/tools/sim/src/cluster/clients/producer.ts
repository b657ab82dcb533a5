/**
 * A program that writes with the real producer, and compares the results with the committed log. The outcome of a
 * failed send is unknown, but an acknowledged record must be committed.
 */
import type { Acks, Producer, RecordMetadata, TopicPartition } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';
import { tagOf } from '../truth/record-tags.js';
import type { ClusterEnvironment } from '../environment.js';
import { ClientProcess } from './client-process.js';

interface Style {
  readonly acks: Acks;
  readonly isIdempotent: boolean;
  readonly maxIdleMs: number;
  readonly maxPending: number;
  readonly maxPaddingBytes: number;
}

/**
 * Errors that may fail a batch only in these cases: the topic is deleted and recreated; it may lose or has lost
 * records; records were deleted (a replica that was emptied and starts at a later offset has no earlier producer
 * state); or the producer abandoned an earlier batch for the partition, which may or may not be in the log.
 */
const STATE_LOSS_ERRORS = new Set([
  'UNKNOWN_TOPIC_OR_PARTITION',
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'UNKNOWN_PRODUCER_ID',
  'INVALID_PRODUCER_EPOCH',
]);

const LARGE_RECORD_CHANCE = 0.05;

export class ClusterProducer {
  readonly #style: Style;
  readonly #process: ClientProcess;
  readonly #producer: Producer;
  /** The partition that receives every second record, so that it always has a request in flight. */
  readonly #hotPartition: number;
  /** By partition. */
  readonly #created = new Map<string, number>();
  /** Partitions in which a record has failed. */
  readonly #uncertain = new Set<string>();
  #largeRecordsLeft: number;
  #pending = 0;
  #isDone = false;

  constructor(
    private readonly env: ClusterEnvironment,
    private readonly session: number,
  ) {
    const { rng } = env;
    const acks: Acks = rng.chance(0.85) && !env.plan.isAcksOne ? 'all' : 1;
    this.#style = {
      acks,
      isIdempotent: acks === 'all' && rng.chance(0.75),
      maxIdleMs: rng.pick([30, 100, 300]),
      maxPending: rng.between(1, 30),
      maxPaddingBytes: rng.pick([0, 100, 400]),
    };
    const { largeRecords } = env.plan.load;
    this.#largeRecordsLeft = largeRecords?.count ?? 0;
    this.#hotPartition = rng.below(1000);
    this.#process = new ClientProcess(env, this.name);
    this.#producer = this.#process.client.producer({
      acks,
      enableIdempotence: this.#style.isIdempotent,
      lingerMs: rng.pick([0, 5, 30]),
      batchSize: rng.pick([1, 500]),
      maxInFlight: rng.pick([1, 5]),
      allowAutoCreateTopics: false,
      requestTimeoutMs: 1500,
      deliveryTimeoutMs: rng.between(2000, 20_000),
      maxBlockMs: 5000,
      ...(largeRecords?.isCompressed === true && { compressionType: 'lz4', maxRequestSize: largeRecords.bytes + 1024 }),
    });
    this.#scheduleSend();
  }

  get name(): string {
    return `producer-${this.session}`;
  }

  /** Whether nothing is in flight, and a record was acknowledged in each partition after all faults were healed. */
  get isDone(): boolean {
    return this.#isDone && this.#pending === 0;
  }

  /** Sends to each partition until a record is acknowledged. */
  finish(partitions: readonly { readonly topic: string; readonly partition: number }[]): void {
    Promise.all(partitions.map(({ topic, partition }) => this.#sendUntilAcknowledged(topic, partition))).then(
      () => (this.#isDone = true),
      (error: unknown) => this.env.fail(error),
    );
  }

  describe(): string {
    return `${this.name} waits for ${this.#pending}`;
  }

  async #sendUntilAcknowledged(topic: string, partition: number): Promise<void> {
    // A delayed deletion may take effect now, and the topic may be recreated with fewer partitions.
    const exists = () => this.env.partitions().some((item) => item.topic === topic && item.partition === partition);
    while (exists() && !(await this.#send(topic, partition))) await this.#process.scope.delay(100, 'retries');
  }

  #scheduleSend(): void {
    const { scheduler, rng } = this.env;
    scheduler.after(rng.between(1, this.#style.maxIdleMs), `${this.name} wakes up`, () => {
      if (this.env.isWindingDown) return;
      if (this.#pending < this.#style.maxPending) {
        const { topic, partition } = this.#target();
        const count = rng.between(1, 3);
        for (let index = 0; index < count; index++) void this.#send(topic, partition);
      }
      this.#scheduleSend();
    });
  }

  #target(): TopicPartition {
    const partitions = this.env.partitions();
    const hotPartition = partitions[this.#hotPartition % partitions.length];
    return hotPartition !== undefined && this.env.rng.chance(0.5) ? hotPartition : this.env.rng.pick(partitions);
  }

  /** Returns whether the record was acknowledged. Never rejects. */
  async #send(topic: string, partition: number): Promise<boolean> {
    const { counters } = this.env;
    const topicPartition = `${topic}-${partition}`;
    const number = this.#created.get(topicPartition) ?? 0;
    this.#created.set(topicPartition, number + 1);
    const tag = tagOf(this.session, this.#style.isIdempotent, topicPartition, number);
    const value = `${tag} ${'x'.repeat(this.#paddingBytes())}`;
    this.#pending += 1;
    try {
      this.#onAcknowledged(tag, await this.#producer.send({ topic, partition, value }));
      return true;
    } catch (error) {
      this.#onFailed(tag, topic, error);
      return false;
    } finally {
      this.#pending -= 1;
      counters.count('records settled');
    }
  }

  #paddingBytes(): number {
    const { rng, plan, counters } = this.env;
    const { largeRecords } = plan.load;
    if (largeRecords === undefined || this.#largeRecordsLeft === 0 || !rng.chance(LARGE_RECORD_CHANCE))
      return rng.between(0, this.#style.maxPaddingBytes);
    this.#largeRecordsLeft -= 1;
    counters.count('large records sent');
    return largeRecords.bytes;
  }

  #onAcknowledged(tag: string, { topic, partition, offset }: RecordMetadata): void {
    const { trace, counters, truth } = this.env;
    trace.note(`  ${this.name}: ${tag} at ${offset}`);
    counters.count(`records acknowledged`);
    // Only acks=all guarantees durability, and the offset of a duplicate may be unknown.
    if (this.#style.acks !== 'all' || offset < 0) return;
    this.env.runCheck(() => truth.checkReported('acknowledged', `${topic}-${partition}`, offset, tag));
  }

  #onFailed(tag: string, topic: string, error: unknown): void {
    const { trace, counters, truth } = this.env;
    if (!(error instanceof BarnabasError)) return this.env.fail(error);
    trace.note(`  ${this.name}: ${tag} failed: ${error.errorName} ${error.message}`);
    counters.count(`records failed with ${error.errorName}`);
    const plan = this.env.plan.topics.find(({ name }) => name === topic);
    const topicPartition = tag.slice(0, tag.lastIndexOf('/'));
    const name = topicPartition.slice(topicPartition.indexOf('/') + 1);
    const mayLose =
      truth.deletable(name) > 0 ||
      truth.hasLost(name) ||
      this.#uncertain.has(topicPartition) ||
      plan?.isDeletable === true ||
      plan?.isRelaxed === true ||
      plan?.isUnclean === true;
    this.#uncertain.add(topicPartition);
    // A retriable error was retried until the timeout expired.
    const isRetriable = error.retriable && error.action !== 'retry-briefly';
    if (isRetriable || (mayLose && STATE_LOSS_ERRORS.has(error.errorName))) return;
    this.env.fail(error);
  }
}
