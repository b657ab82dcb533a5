/**
 * Writes given-up records to their group's dead letter topic (see abandoned-writes.ts).
 *
 * Also rewrites records that retention would delete before their next delivery. They are appended to their own topic
 * and wait there.
 */
import type { Logger } from '@barnabas/common';
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { AbandonedWriter } from './abandoned-writes.js';
import { isStillAbandoned } from './core/index.js';
import type { DeadLetter, SharePartitionId, ShareShard } from './core/index.js';
import { toLetter, toReference } from './letter-format.js';
import type { QueuedRecords } from './queued-records.js';
import { toWaiting } from './record-conversion.js';
import type { RereadMemory } from './reread-memory.js';
import type { Decide } from './retrying-writes.js';

/** Appends a record to a topic. Resolves once all in-sync replicas have acknowledged it. */
export type SendRecord = (
  topic: string,
  record: Pick<v1.ConsumedRecord, 'key' | 'value' | 'headers'>,
  partition?: number,
) => Promise<void>;

export interface AbandonedWriterOptions {
  readonly shard: ShareShard;
  /** Resolves once the decision is committed. */
  readonly request: <T>(decide: Decide<T>) => Promise<T>;
  readonly records: QueuedRecords;
  readonly send: SendRecord;
  readonly image: () => MetadataImage;
  readonly logger: Logger;
}

const MAX_BATCH_RECORDS = 500;
const MAX_BATCH_BYTES = 16 * 1024 * 1024;
/** The assumed size of the records in a partition that this coordinator has not read. */
const UNKNOWN_RECORD_BYTES = 1024 * 1024;

export class DeadLetters implements AbandonedWriter {
  constructor(private readonly options: AbandonedWriterOptions & { readonly memory: RereadMemory }) {}

  /** The letters' sizes are not stored, so each counts as its partition's largest record. */
  async next(groupId: string): ReturnType<AbandonedWriter['next']> {
    const all = await this.options.request((shard, _now, image) => ({
      records: [],
      response: shard.deadLetters(MAX_BATCH_RECORDS, image, groupId),
    }));
    let bytes = 0;
    const letters = all.filter(({ sharePartition }) => {
      const fits = bytes < MAX_BATCH_BYTES;
      bytes += this.#recordBytes(sharePartition);
      return fits;
    });
    return { letters, hasMore: all.length === MAX_BATCH_RECORDS || letters.length < all.length };
  }

  warn(groupId: string, error: unknown): void {
    this.options.logger.warn('Failed to write dead letters; retrying every second', {
      groupId,
      error,
      action: 'check that the dead letter topic exists and accepts writes',
    });
  }

  #recordBytes({ groupId, topicId, partition }: SharePartitionId): number {
    return this.options.shard.group(groupId)?.partition(topicId, partition)?.maxRecordBytes || UNKNOWN_RECORD_BYTES;
  }

  async write(sharePartition: SharePartitionId, letters: readonly DeadLetter[]): Promise<void> {
    const { shard, records, send, request, memory } = this.options;
    const { groupId, topicId, partition } = sharePartition;
    const group = shard.group(groupId);
    const deadLetterTopic = group?.settings.deadLetterTopic ?? '';
    const source = group?.partition(topicId, partition);
    const wanted = letters.filter(({ dueMs }) => dueMs > 0 || deadLetterTopic !== '');
    if (wanted.length > 0 && source !== undefined && records.topicOf(source) !== '') {
      await memory.during(wanted.length * this.#recordBytes(sharePartition), async () => {
        const result = await records.find(
          source,
          wanted.map(({ offset }) => offset),
        );
        await Promise.all(
          wanted.map(async (letter) => {
            const record = result.get(letter.offset);
            if (record === undefined) return;
            if (letter.dueMs > 0 && record.error === undefined) {
              await send(record.topic, toWaiting(record, { ...letter, groupId }), partition);
            } else if (deadLetterTopic !== '') await this.#sendLetter(deadLetterTopic, record, letter);
          }),
        );
      });
    }
    await request(() => shard.markDeadLettered(sharePartition, stillAbandoned(shard, letters)));
  }

  /** A record that the topic cannot take is replaced by a reference to it, because retrying would hold up the others. */
  async #sendLetter(topic: string, record: v1.ConsumedRecord, letter: DeadLetter): Promise<void> {
    const { send, logger } = this.options;
    let reason = record.error?.message;
    try {
      if (reason === undefined) return await send(topic, toLetter(record, letter));
    } catch (error) {
      if (!(error instanceof BarnabasError) || error.errorName !== 'MESSAGE_TOO_LARGE') throw error;
      reason = error.message;
    }
    logger.warn('Dead letter is too large, so only a reference to it is written', {
      topic: record.topic,
      partition: record.partition,
      offset: record.offset,
      action: `read the record from its topic before retention deletes it, and raise max.message.bytes of ${topic}`,
    });
    await send(topic, toReference(record, letter, reason));
  }
}

/** The offsets of the letters that may be marked as written. */
export function stillAbandoned(shard: ShareShard, letters: readonly DeadLetter[]): number[] {
  return letters
    .filter((letter) => isStillAbandoned(shard.group(letter.sharePartition.groupId), letter))
    .map(({ offset }) => offset);
}
