/** A producer's ordered queue of batches for one partition. The first few may be in flight. */
import type { v1 } from '@barnabas/protocol';
import { makeBatch } from './batches.js';
import type { BatchPlan } from './batches.js';
import type { Session } from './history.js';
import type { TopicPlan } from './topics.js';

export interface PendingBatch {
  readonly writer: PartitionWriter;
  readonly firstNumber: number;
  readonly records: number;
  /** The batch's index within its writer. */
  readonly index: number;
  readonly bytes: Buffer;
  inFlight: boolean;
}

/** `<session>/<topic-partition>/<first number>+<records>` */
export function describeBatch({ writer, firstNumber, records }: PendingBatch): string {
  return `${writer.session.id}/${writer.name}/${firstNumber}+${records}`;
}

/** The parameters of a producer's batches. */
export type BatchStyle = Pick<BatchPlan, 'records' | 'paddingBytes' | 'timestamp' | 'compression'>;

export class PartitionWriter {
  readonly name: string;
  /** The unacknowledged batches, in sequence order. */
  readonly pending: PendingBatch[] = [];
  #sequence = 0;
  #created = 0;

  constructor(
    readonly topic: TopicPlan,
    readonly partition: number,
    /** The id of the topic incarnation that the writer was created for. */
    readonly topicId: string,
    readonly session: Session,
    readonly producerId: number | undefined,
  ) {
    this.name = `${topic.name}-${partition}`;
  }

  make(style: BatchStyle): void {
    const firstNumber = this.session.made.get(this.name) ?? 0;
    const producer =
      this.producerId === undefined
        ? undefined
        : { producerId: this.producerId, producerEpoch: 0, baseSequence: this.#sequence };
    const bytes = makeBatch({ ...style, session: this.session.id, topicPartition: this.name, firstNumber, producer });
    this.#sequence += style.records;
    this.session.made.set(this.name, firstNumber + style.records);
    this.pending.push({
      writer: this,
      firstNumber,
      records: style.records,
      index: this.#created,
      bytes,
      inFlight: false,
    });
    this.#created += 1;
  }

  /**
   * Returns the batches that may be sent now. The window starts at the oldest unacknowledged batch, even if later ones
   * were acknowledged. The log remembers five batches, so a sixth would evict the first and make it impossible to
   * retry.
   */
  sendable(window: number): PendingBatch[] {
    const [oldest] = this.pending;
    if (oldest === undefined) return [];
    return this.pending.filter((batch) => !batch.inFlight && batch.index < oldest.index + window);
  }

  done(batch: PendingBatch): void {
    const index = this.pending.indexOf(batch);
    if (index !== -1) this.pending.splice(index, 1);
  }

  entry(batch: PendingBatch): v1.ProduceEntry {
    const { topic, partition } = this;
    return { topic: topic.name, partition, payload: { $case: 'batch', batch: batch.bytes } };
  }
}
