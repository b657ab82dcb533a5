/** Sends dispatched records to their consumers, once the state that they depend on is committed. */
import type { Clock, Logger } from '@barnabas/common';
import { toBarnabasError, v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import { endDelivery } from './core/index.js';
import type { Acknowledgement, Delivery, ShareMember, SharePartition, ShareShard } from './core/index.js';
import { withSpentMarker } from './delivery-headers.js';
import type { PartitionReadAhead } from './partition-read-ahead.js';
import type { QueuedRecords } from './queued-records.js';
import { passesFilter } from './record-conversion.js';
import type { RereadMemory } from './reread-memory.js';
import type { RetryingWrites } from './retrying-writes.js';
import type { ShareMetrics } from './share-metrics.js';

/** A consumer's stream. */
export interface ShareConsumer {
  /** Returns false if the stream accepts no more records until `unblocked` is called. */
  send(records: readonly v1.SharedRecord[]): boolean;
  end(error: BarnabasError): void;
}

export interface DeliveriesOptions {
  readonly shard: ShareShard;
  readonly consumers: ReadonlyMap<ShareMember, ShareConsumer>;
  readonly readings: ReadonlyMap<SharePartition, PartitionReadAhead>;
  readonly records: QueuedRecords;
  readonly memory: RereadMemory;
  readonly writes: RetryingWrites;
  /** Resolves once the coordinator's log is committed up to the offset. */
  readonly committed: (endOffset: number) => Promise<void>;
  readonly acknowledge: (groupId: string, member: ShareMember, requests: Acknowledgement[]) => Promise<unknown>;
  /** Called when the group's consumers may have capacity again. */
  readonly onCapacity: (groupId: string) => void;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: ShareMetrics;
}

export class Deliveries {
  constructor(private readonly options: DeliveriesOptions) {}

  /** Sends the records once the coordinator's log is committed up to `endOffset`. */
  sendAfter(endOffset: number, delivery: Delivery): void {
    if (delivery.entries.length === 0) return;
    this.#deliver(delivery, endOffset)
      .catch((error: unknown) => {
        // The undelivered records go to other consumers, and the client opens a new stream.
        this.options.consumers.get(delivery.member)?.end(toBarnabasError(error));
      })
      .finally(() => {
        if (endDelivery(delivery)) this.options.onCapacity(delivery.partition.sharePartition.groupId);
      });
  }

  async #deliver(delivery: Delivery, endOffset: number): Promise<void> {
    const { member, partition, entries } = delivery;
    const { consumers, readings, writes, memory } = this.options;
    // Snapshot the delivery counts, because the entries may be reassigned during the wait.
    const counts = new Map(entries.map(({ offset, deliveries }) => [offset, deliveries]));
    const readAhead = readings.get(partition);
    const records = new Map<number, v1.ConsumedRecord>();
    for (const offset of counts.keys()) {
      const record = readAhead?.take(offset);
      if (record !== undefined) records.set(offset, record);
    }
    await this.options.committed(endOffset);
    if (records.size === counts.size) return this.#send(delivery, counts, records);
    const reread = async (): Promise<void> => {
      if (!consumers.has(member)) return;
      const missing = [...counts.keys()].filter((offset) => !records.has(offset));
      const result = await this.options.records.find(partition, missing);
      for (const [offset, record] of result) records.set(offset, record);
      const removed = missing.filter((offset) => !result.has(offset));
      warnOfLostLetters(this.options, partition, removed);
      if (removed.length > 0)
        await writes.request((shard) => shard.markDeadLettered(partition.sharePartition, removed));
      await this.#send(delivery, counts, records);
    };
    const bytes = entries.reduce((sum, entry) => sum + entry.bytes, 0);
    await memory.during(bytes, reread, () => records.clear());
  }

  async #send(
    { member, partition, entries }: Delivery,
    counts: ReadonlyMap<number, number>,
    records: ReadonlyMap<number, v1.ConsumedRecord>,
  ): Promise<void> {
    const { metrics, consumers, shard, clock, writes } = this.options;
    const consumer = consumers.get(member);
    const settings = shard.group(partition.sharePartition.groupId)?.settings;
    if (consumer === undefined || settings === undefined || records.size === 0) return;
    // Locks start when the records are sent. Records that this consumer no longer holds are skipped.
    const lockedUntilMs = clock.monotonic() + settings.recordLockDurationMs;
    const shared: v1.SharedRecord[] = [];
    const filtered: number[] = [];
    for (const entry of entries) {
      const [record, deliveryCount = 0] = [records.get(entry.offset), counts.get(entry.offset)];
      const isHeld = entry.state === 'acquired' && entry.holder === member && entry.deliveries === deliveryCount;
      if (record === undefined || !isHeld) continue;
      // The filter may have changed since the record was read. A redrive overrides it.
      if (entry.letterTimestampMs === undefined && !passesFilter(settings.filter, record)) {
        filtered.push(entry.offset);
        continue;
      }
      partition.sent(entry, lockedUntilMs);
      shared.push({ record: withSpentMarker(record), deliveryCount });
    }
    const sendable = shared.filter(({ record }) => record?.error === undefined);
    if (sendable.length > 0) {
      metrics.delivered(sendable.length);
      if (!consumer.send(sendable)) member.isBlocked = true;
    }
    if (filtered.length > 0) {
      shard.group(partition.sharePartition.groupId)?.refund(member, filtered.length, clock.monotonic());
      await writes.request(() => shard.markDeadLettered(partition.sharePartition, filtered));
    }
    for (const { record } of shared) {
      if (record?.error !== undefined)
        await this.#rejectOversized(member, partition, record.offset, record.error.message);
    }
  }

  /** Rejects a record on behalf of the consumer that cannot receive it, which makes it a dead letter. */
  async #rejectOversized(member: ShareMember, target: SharePartition, offset: number, reason: string): Promise<void> {
    const { groupId, topicId, partition } = target.sharePartition;
    this.options.logger.warn('Share group rejected a record that is too large to deliver', {
      groupId,
      topic: this.options.records.topicOf(target),
      partition,
      offset,
      action: 'read the record from its topic, and make its producer send smaller records',
    });
    const type = v1.AcknowledgeType.REJECT;
    await this.options.acknowledge(groupId, member, [{ topicId, partition, offsets: [offset], type, reason }]);
  }
}

/** Logs the redriven records among offsets that could not be read, and returns them. */
export function warnOfLostLetters(
  { logger, records }: Pick<DeliveriesOptions, 'logger' | 'records'>,
  source: SharePartition,
  missing: readonly number[],
): number[] {
  const lost = missing.filter((offset) => source.progress.redriven.has(offset));
  if (lost.length === 0) return lost;
  logger.warn('Share group skipped redriven records whose dead letters and originals have been deleted', {
    groupId: source.sharePartition.groupId,
    topic: records.topicOf(source),
    partition: source.sharePartition.partition,
    offsets: lost.join(),
    action: "raise the dead letter topic's retention",
  });
  return lost;
}
