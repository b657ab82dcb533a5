/**
 * A program that writes with the real producer, and compares the results with the committed log. The outcome of a
 * failed send is unknown, but an acknowledged record must be committed.
 */
import type { Acks, Producer, RecordMetadata, TopicPartition } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';
import { markOf } from '../truth/marks.js';
import type { Surroundings } from '../surroundings.js';
import { ClientProcess } from './client-process.js';

interface Style {
  readonly acks: Acks;
  readonly isIdempotent: boolean;
  readonly thinkMs: number;
  readonly maxPending: number;
  readonly maxPaddingBytes: number;
}

/**
 * Errors that may fail a batch only in these cases: the topic is deleted and recreated; it may lose or has lost
 * records; records were deleted (a replica that was emptied and starts at a later offset has no earlier producer
 * state); or the producer abandoned an earlier batch for the partition, which may or may not be in the log.
 */
const UNLUCKY = new Set([
  'UNKNOWN_TOPIC_OR_PARTITION',
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'UNKNOWN_PRODUCER_ID',
  'INVALID_PRODUCER_EPOCH',
]);

export class ClusterProducer {
  readonly #style: Style;
  readonly #process: ClientProcess;
  readonly #producer: Producer;
  /** The partition that receives every second record, so that it always has a request in flight. */
  readonly #favourite: number;
  /** By partition. */
  readonly #made = new Map<string, number>();
  /** Partitions in which a record has failed. */
  readonly #uncertain = new Set<string>();
  #pending = 0;
  #isDone = false;

  constructor(
    private readonly around: Surroundings,
    private readonly session: number,
  ) {
    const { dice } = around;
    const acks: Acks = dice.chance(0.85) && !around.plan.isAcksOne ? 'all' : 1;
    this.#style = {
      acks,
      isIdempotent: acks === 'all' && dice.chance(0.75),
      thinkMs: dice.pick([30, 100, 300]),
      maxPending: dice.between(1, 30),
      maxPaddingBytes: dice.pick([0, 100, 400]),
    };
    this.#favourite = dice.below(1000);
    this.#process = new ClientProcess(around, this.name);
    this.#producer = this.#process.client.producer({
      acks,
      enableIdempotence: this.#style.isIdempotent,
      lingerMs: dice.pick([0, 5, 30]),
      batchSize: dice.pick([1, 500]),
      maxInFlight: dice.pick([1, 5]),
      allowAutoCreateTopics: false,
      requestTimeoutMs: 1500,
      deliveryTimeoutMs: dice.between(2000, 20_000),
      maxBlockMs: 5000,
    });
    this.#think();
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
    Promise.all(partitions.map(({ topic, partition }) => this.#insist(topic, partition))).then(
      () => (this.#isDone = true),
      (error: unknown) => this.around.fail(error),
    );
  }

  describe(): string {
    return `${this.name} waits for ${this.#pending}`;
  }

  async #insist(topic: string, partition: number): Promise<void> {
    // A delayed deletion may take effect now, and the topic may be recreated with fewer partitions.
    const isThere = () => this.around.partitions().some((one) => one.topic === topic && one.partition === partition);
    while (isThere() && !(await this.#send(topic, partition))) await this.#process.scope.delay(100, 'insists');
  }

  #think(): void {
    const { scheduler, dice } = this.around;
    scheduler.after(dice.between(1, this.#style.thinkMs), `${this.name} thinks`, () => {
      if (this.around.isEnding) return;
      if (this.#pending < this.#style.maxPending) {
        const { topic, partition } = this.#target();
        const count = dice.between(1, 3);
        for (let at = 0; at < count; at++) void this.#send(topic, partition);
      }
      this.#think();
    });
  }

  #target(): TopicPartition {
    const partitions = this.around.partitions();
    const favourite = partitions[this.#favourite % partitions.length];
    return favourite !== undefined && this.around.dice.chance(0.5) ? favourite : this.around.dice.pick(partitions);
  }

  /** Returns whether the record was acknowledged. Never rejects. */
  async #send(topic: string, partition: number): Promise<boolean> {
    const { dice, tally } = this.around;
    const topicPartition = `${topic}-${partition}`;
    const number = this.#made.get(topicPartition) ?? 0;
    this.#made.set(topicPartition, number + 1);
    const mark = markOf(this.session, this.#style.isIdempotent, topicPartition, number);
    const value = `${mark} ${'x'.repeat(dice.between(0, this.#style.maxPaddingBytes))}`;
    this.#pending += 1;
    try {
      this.#acknowledged(mark, await this.#producer.send({ topic, partition, value }));
      return true;
    } catch (error) {
      this.#failed(mark, topic, error);
      return false;
    } finally {
      this.#pending -= 1;
      tally.count('records settled');
    }
  }

  #acknowledged(mark: string, { topic, partition, offset }: RecordMetadata): void {
    const { trace, tally, truth } = this.around;
    trace.note(`  ${this.name}: ${mark} at ${offset}`);
    tally.count(`records acknowledged`);
    // Only acks=all guarantees durability, and the offset of a duplicate may be unknown.
    if (this.#style.acks !== 'all' || offset < 0) return;
    this.around.judge(() => truth.told('acknowledged', `${topic}-${partition}`, offset, mark));
  }

  #failed(mark: string, topic: string, error: unknown): void {
    const { trace, tally, truth } = this.around;
    if (!(error instanceof BarnabasError)) return this.around.fail(error);
    trace.note(`  ${this.name}: ${mark} failed: ${error.errorName} ${error.message}`);
    tally.count(`records failed with ${error.errorName}`);
    const plan = this.around.plan.topics.find(({ name }) => name === topic);
    const topicPartition = mark.slice(0, mark.lastIndexOf('/'));
    const name = topicPartition.slice(topicPartition.indexOf('/') + 1);
    const mayLose =
      truth.deletable(name) > 0 ||
      truth.hasLost(name) ||
      this.#uncertain.has(topicPartition) ||
      plan?.isMortal === true ||
      plan?.isRelaxed === true ||
      plan?.isUnclean === true;
    this.#uncertain.add(topicPartition);
    // A retriable error was retried until the timeout expired.
    const mayPass = error.retriable && error.action !== 'retry-briefly';
    if (mayPass || (mayLose && UNLUCKY.has(error.errorName))) return;
    this.around.fail(error);
  }
}
