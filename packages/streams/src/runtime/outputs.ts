/**
 * Sends output records to the cluster and commits them. They are either acknowledged before the input offsets are
 * committed (at-least-once), or committed in the same transaction as the offsets (exactly-once).
 */
import { createHash } from 'node:crypto';
import type { ConsumerGroupMetadata, Producer, ProducerRecord, RecordMetadata, TopicPartition } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';

export type Offsets = readonly (TopicPartition & { readonly offset: number })[];

/** The cluster does not take such a record, however often it is sent. */
const OF_A_RECORD = ['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE', 'INVALID_RECORD', 'INVALID_TIMESTAMP'];
/** Nor any other one for its topic. */
const OF_A_TOPIC = ['INVALID_TOPIC_EXCEPTION', 'TOPIC_AUTHORIZATION_FAILED'];

/** A transaction had records that the cluster does not take. Sent again, they are judged at once, and not sent. */
export class RecordsRefused extends Error {}

export class Outputs {
  /** By what identifies a record: why the cluster has refused it in a transaction that was taken back. */
  readonly #refused = new Map<string, Error>();
  #hasRefused = false;
  #producer: Producer;
  #underWay = 0;
  #failure: Error | undefined;
  #waiting: (() => void)[] = [];
  #isOpen = false;

  constructor(
    private readonly makeProducer: () => Producer,
    readonly isTransactional: boolean,
  ) {
    this.#producer = makeProducer();
  }

  /** Ends what an earlier life of this instance has left open. */
  async begin(): Promise<void> {
    if (this.isTransactional) await this.#producer.initTransactions();
  }

  /** `onRefused` is asked about a record that the cluster does not take: true leaves it out. */
  send(
    record: ProducerRecord,
    onSent?: (metadata: RecordMetadata) => void,
    onRefused?: (error: Error) => boolean,
  ): void {
    const known = this.#refused.size === 0 ? undefined : this.#refused.get(identityOf(record));
    if (known !== undefined && onRefused !== undefined) {
      onRefused(known);
      return;
    }
    if (this.isTransactional && !this.#isOpen) this.#open();
    this.#underWay += 1;
    this.#producer.send(record).then(
      (metadata) => {
        onSent?.(metadata);
        this.#settle();
      },
      (thrown: unknown) => {
        const error = thrown instanceof Error ? thrown : new Error(String(thrown));
        if (onRefused === undefined || !this.#isOfTheRecord(error)) this.#failure ??= error;
        else if (this.isTransactional) {
          this.#refused.set(identityOf(record), error);
          this.#hasRefused = true;
        } else if (!onRefused(error)) this.#failure ??= error;
        this.#settle();
      },
    );
  }

  /** False: the producer's memory is full; go on after `drained`. */
  get writable(): boolean {
    return this.#producer.writable;
  }

  drained(): Promise<void> {
    return this.#producer.drained();
  }

  /**
   * Resolves when everything sent so far is written for good, and with a transaction the positions too. Rejects with
   * the first failure; then nothing of it counts, or, at least once, nothing of it may be committed. `committer` says
   * which member commits a transaction, or throws.
   */
  async commit(committer: () => ConsumerGroupMetadata, offsets: Offsets): Promise<void> {
    // Positions come after the records. Otherwise:
    //   1. A sends positions to its transaction; its changelog records are still on their way.
    //   2. The group gives the partition to B, which sees the end of the changelog and restores up to there.
    //   3. The records arrive, the transaction is committed, and B goes on behind records that its state lacks.
    await this.#producer.flush();
    if (this.#underWay > 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    if (this.#hasRefused) throw new RecordsRefused('The cluster rejected records in the transaction');
    if (this.#failure !== undefined) throw this.#failure;
    if (!this.isTransactional || (!this.#isOpen && offsets.length === 0)) return;
    const member = committer();
    if (!this.#isOpen) this.#open();
    if (offsets.length > 0) await this.#producer.sendOffsetsToTransaction(offsets, member);
    await this.#producer.commitTransaction();
    this.#isOpen = false;
    this.#refused.clear();
  }

  /** Takes back what was sent since the last commit. */
  async abort(): Promise<void> {
    if (this.#isOpen) await this.#producer.abortTransaction().catch(() => undefined);
    if (this.#underWay > 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    this.#isOpen = false;
    this.#failure = undefined;
    this.#hasRefused = false;
    try {
      await this.#producer.initTransactions();
    } catch (error) {
      if (!(error instanceof BarnabasError) || error.errorName !== 'PRODUCER_FENCED') throw error;
      // The cluster has ended a transaction that took too long: that producer is over.
      await this.#producer.close(0).catch(() => undefined);
      this.#producer = this.makeProducer();
      await this.#producer.initTransactions();
    }
  }

  /** Of a transaction that has failed, each record has the failure of the first one as its cause. */
  #isOfTheRecord(error: Error): boolean {
    if (!(error instanceof BarnabasError) || error.cause instanceof BarnabasError) return false;
    return OF_A_RECORD.includes(error.errorName) || (!this.isTransactional && OF_A_TOPIC.includes(error.errorName));
  }

  #open(): void {
    this.#producer.beginTransaction();
    this.#isOpen = true;
  }

  #settle(): void {
    this.#underWay -= 1;
    if (this.#underWay > 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resolve of waiting) resolve();
  }
}

/** The same for a record that is made again of the same input. */
function identityOf({ topic, key, value }: ProducerRecord): string {
  const hash = createHash('sha1');
  for (const part of [topic, key ?? '', value ?? '']) hash.update(`${part.length} `).update(part);
  return hash.digest('hex');
}
