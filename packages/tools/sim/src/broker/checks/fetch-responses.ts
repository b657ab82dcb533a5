/**
 * Checks records as the broker serves them to consumers. They must be below the high watermark, contiguous, in order,
 * and identical to what was served before.
 */
import { present } from '@barnabas/common';
import type { v1 } from '@barnabas/protocol';
import { Violation } from '../../kernel/violation.js';
import { readBatches } from '../batches.js';
import type { ReadBatch } from '../batches.js';
import type { BrokerProcess } from '../broker-process.js';
import type { PartitionHistory } from '../partition-history.js';
import type { World } from '../world.js';
import { ProducerOrderCheck } from './producer-order.js';

/** One subscription as the broker serves it. */
export class ServedSubscription {
  readonly #order: ProducerOrderCheck;
  #topicId: string | undefined;

  constructor(
    private readonly world: World,
    private readonly topic: string,
    private readonly partition: number,
    /** Offset of the next record. */
    private position: number,
  ) {
    this.#order = new ProducerOrderCheck(world.history);
  }

  /** The topic id that the broker resolved the name to. Undefined before its first message. */
  get topicId(): string | undefined {
    return this.#topicId;
  }

  /** Checks a message at the moment when the broker writes it. */
  observe(broker: BrokerProcess, message: v1.FetchResponse): void {
    if (message.ended) return;
    const replica = present(broker.node?.driver.find(this.topic, this.partition), 'the replica that is served');
    const where = { partition: `${this.topic}-${this.partition}`, position: this.position };
    if ((this.#topicId ?? replica.topicId) !== replica.topicId) {
      throw new Violation('served', 'a subscription outlived its topic', where);
    }
    this.#topicId = replica.topicId;
    const batches = readBatches(message.batches);
    const end = batches.at(-1)?.header.lastOffset ?? -1;
    if (end >= replica.highWatermark || end >= message.highWatermark) {
      throw new Violation('served', 'a record at or above the high watermark was served', {
        ...where,
        offset: end,
        highWatermark: replica.highWatermark,
        said: message.highWatermark,
      });
    }
    const partition = this.world.history.partitionUnlessDeleted(replica.topicId, this.partition);
    for (const batch of batches) this.#take(batch, partition);
    if (message.nextOffset !== this.position) {
      throw new Violation('served', 'next_offset does not follow the last batch', {
        ...where,
        said: message.nextOffset,
      });
    }
  }

  #take({ header, records }: ReadBatch, partition: PartitionHistory | undefined): void {
    const { baseOffset, lastOffset } = header;
    if (baseOffset > this.position || lastOffset < this.position || records.length !== lastOffset - baseOffset + 1) {
      throw new Violation('dense', 'a consumer received a batch that does not continue from its position', {
        partition: `${this.topic}-${this.partition}`,
        position: this.position,
        baseOffset,
        lastOffset,
      });
    }
    this.position = lastOffset + 1;
    this.world.counters.count('records served', records.length);
    if (partition === undefined) return;
    for (const { offset, tag } of records) {
      this.world.history.recordReported(partition, offset, tag);
      this.#order.take(partition, offset, tag);
    }
  }
}
