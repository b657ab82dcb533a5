/**
 * Rereads a share group's records: from their partition or, if they were redriven, from their dead letters. If a
 * letter has been deleted, its original takes its place.
 */
import type { Logger } from '@barnabas/common';
import type { MetadataImage } from '@barnabas/metadata';
import type { v1 } from '@barnabas/protocol';
import { originalOffset } from './core/index.js';
import type { SharePartition } from './core/index.js';
import { isStateHeader, withoutSpentState } from './delivery-headers.js';
import { parseLetter, redrivenHeaders } from './letter-format.js';
import { copyOf } from './record-cache.js';
import type { QueuedRecord } from './record-conversion.js';
import type { LookupTarget, RecordLookup } from './record-lookup.js';

type OnRecord = (record: QueuedRecord) => void;

export class QueuedRecords {
  constructor(
    readonly lookup: RecordLookup,
    private readonly image: () => MetadataImage,
    private readonly logger: Logger,
  ) {}

  topicOf({ sharePartition }: SharePartition): string {
    return this.image().topics.withId(sharePartition.topicId)?.name ?? '';
  }

  /** Returns the records by offset. Missing ones have been deleted. Rejects on a read error. */
  async find(partition: SharePartition, offsets: readonly number[]): Promise<Map<number, QueuedRecord>> {
    const found = new Map<number, QueuedRecord>();
    const [originals] = await Promise.all([
      this.lookup.find(this.#targetOf(partition), originalsAmong(partition, offsets)),
      this.#visitRedriven(partition, offsets, (record) => found.set(record.offset, copyOf(record))),
    ]);
    for (const [offset, record] of originals) found.set(offset, this.#unspent(partition, record));
    return found;
  }

  /** Like `find`, but passes on each record as it arrives, so that they need not all be in memory. */
  async visit(partition: SharePartition, offsets: readonly number[], onRecord: OnRecord): Promise<void> {
    const onOriginal: OnRecord = (record) => onRecord(this.#unspent(partition, record));
    await Promise.all([
      this.lookup.visit(this.#targetOf(partition), originalsAmong(partition, offsets), onOriginal),
      this.#visitRedriven(partition, offsets, onRecord),
    ]);
  }

  #unspent({ sharePartition }: SharePartition, record: v1.ConsumedRecord): v1.ConsumedRecord {
    return withoutSpentState(record, this.image().topics.withId(sharePartition.topicId)?.mirror?.topic);
  }

  #targetOf(partition: SharePartition): LookupTarget {
    const { topicId, partition: number } = partition.sharePartition;
    return { topic: this.topicOf(partition), topicId, partition: number };
  }

  async #visitRedriven(source: SharePartition, offsets: readonly number[], onRecord: OnRecord): Promise<void> {
    const { groupId, partition } = source.sharePartition;
    const reads = new Map<string, LookupTarget & { readonly byLetter: Map<number, readonly [number, number]> }>();
    /** The times of the redrives whose originals can be read instead, by offset. */
    const unread = new Map<number, number>();
    for (const offset of offsets) {
      const redriven = source.progress.redriven.get(offset);
      if (redriven !== undefined && originalOffset(offset) === offset) unread.set(offset, redriven.redrivenMs);
      const topic = redriven && this.image().topics.withId(redriven.letterTopicId);
      if (redriven === undefined || topic === undefined) continue;
      const key = `${topic.id}/${redriven.letterPartition}`;
      const target = { topic: topic.name, topicId: topic.id, partition: redriven.letterPartition };
      const read = reads.get(key) ?? { ...target, byLetter: new Map<number, readonly [number, number]>() };
      reads.set(key, read);
      read.byLetter.set(redriven.letterOffset, [offset, redriven.redrivenMs]);
    }
    const topic = this.topicOf(source);
    for (const { byLetter, ...target } of reads.values()) {
      await this.lookup.visit(target, [...byLetter.keys()], (record: v1.ConsumedRecord) => {
        const [offset = 0, timestampMs = 0] = byLetter.get(record.offset) ?? [];
        const letter = parseLetter(groupId, record);
        // After a truncation or a failover to a mirror, the offset may hold another letter.
        if (letter?.partition !== partition || letter.offset !== originalOffset(offset)) return;
        unread.delete(offset);
        const headers = redrivenHeaders(letter);
        onRecord({ ...record, topic, partition, offset, timestampMs, headers, letterTimestampMs: record.timestampMs });
      });
    }
    if (unread.size === 0) return;
    this.logger.warn('Dead letters of redriven records have been deleted; reading their original offsets instead', {
      groupId,
      topic,
      partition,
      offsets: [...unread.keys()].join(),
      action: "raise the dead letter topic's retention; in a recreated topic, these offsets hold other records",
    });
    await this.lookup.visit(this.#targetOf(source), [...unread.keys()], (record) => {
      const headers = this.#unspent(source, record).headers.filter((header) => !isStateHeader(header));
      const timestampMs = unread.get(record.offset) ?? 0;
      onRecord({ ...record, timestampMs, headers, letterTimestampMs: record.timestampMs });
    });
  }
}

function originalsAmong({ progress }: SharePartition, offsets: readonly number[]): number[] {
  return offsets.filter((offset) => !progress.redriven.has(offset) && originalOffset(offset) === offset);
}
