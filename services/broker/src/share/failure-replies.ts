/**
 * Reports abandoned requests to their callers (see abandoned-writes.ts). A reply goes only to the reply topic of the
 * request's own topic. It is given up if that topic is missing, is a mirror or rejects it permanently.
 *
 * Any number of groups may consume a request. While the group that is named after the topic has consumers, they are
 * taken to be its workers, and the other groups' failures are not reported.
 */
import type { ClusterRouter } from '@barnabas/client/internals';
import { isMirror } from '@barnabas/metadata';
import { REPLY_HEADERS, REQUEST_HEADERS, replyTopicOf, toBarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { AbandonedWriter } from './abandoned-writes.js';
import { abandonedRecordsOf, lastReasonOf, needsReply } from './core/index.js';
import type { DeadLetter, SharePartition, SharePartitionId } from './core/index.js';
import { stillAbandoned } from './dead-letters.js';
import type { AbandonedWriterOptions, SendRecord } from './dead-letters.js';
import { headerIn } from './delivery-headers.js';
import { hasConsumersOf } from './other-groups.js';

const MAX_BATCH_RECORDS = 500;

export class FailureReplies implements AbandonedWriter {
  constructor(private readonly options: AbandonedWriterOptions & { readonly router: ClusterRouter }) {}

  async next(groupId: string): ReturnType<AbandonedWriter['next']> {
    const letters = await this.options.request((shard, _now, image) => ({
      records: [],
      response: abandonedRecordsOf([shard.group(groupId) ?? []].flat(), needsReply, MAX_BATCH_RECORDS, image),
    }));
    return { letters, hasMore: letters.length === MAX_BATCH_RECORDS };
  }

  warn(groupId: string, error: unknown): void {
    this.options.logger.warn('Failed to write failure replies; retrying every second', {
      groupId,
      error,
      action: "check that the queue's reply topic accepts writes",
    });
  }

  async write(sharePartition: SharePartitionId, letters: readonly DeadLetter[]): Promise<void> {
    const { shard, records, request, router } = this.options;
    const { groupId, topicId, partition } = sharePartition;
    const source = shard.group(groupId)?.partition(topicId, partition);
    const topic = source === undefined ? '' : records.topicOf(source);
    if (source !== undefined && topic !== '' && (groupId === topic || !(await hasConsumersOf(router, topic, topic))))
      await this.#send(source, replyTopicOf(topic), letters);
    await request(() => shard.markReplied(sharePartition, stillAbandoned(shard, letters)));
  }

  async #send(source: SharePartition, topic: string, letters: readonly DeadLetter[]): Promise<void> {
    const { records, send, image, logger } = this.options;
    const byOffset = new Map(letters.map((letter) => [letter.offset, letter]));
    const replies: Parameters<SendRecord>[1][] = [];
    await records.visit(source, [...byOffset.keys()], ({ offset, headers }) => {
      replies.push(replyTo(headers, byOffset.get(offset) as DeadLetter));
    });
    const results = await Promise.allSettled(replies.map((reply) => send(topic, reply)));
    const errors = results.flatMap((result) => (result.status === 'rejected' ? [toBarnabasError(result.reason)] : []));
    if (errors.length === 0) return;
    const known = image().topics.named(topic);
    const transient = errors.find(({ retriable }) => retriable);
    if (transient !== undefined && known !== undefined && !isMirror(known)) throw transient;
    logger.warn('Failure replies cannot be written, so their callers will time out', {
      groupId: source.sharePartition.groupId,
      topic,
      replies: errors.length,
      error: errors[0],
      action: 'check that the reply topic exists and accepts writes',
    });
  }
}

function replyTo(headers: readonly v1.Header[], letter: DeadLetter): Parameters<SendRecord>[1] {
  // A copy does not keep the request's batch in memory.
  const copyOf = (name: string): Buffer | undefined => {
    const value = headerIn(headers, name)?.value;
    return value && Buffer.from(value);
  };
  return {
    key: copyOf(REQUEST_HEADERS.callId),
    value: Buffer.alloc(0),
    headers: [
      { key: REQUEST_HEADERS.correlationId, value: copyOf(REQUEST_HEADERS.correlationId) },
      { key: REPLY_HEADERS.failureCode, value: Buffer.from(letter.failureCode ?? '') },
      { key: REPLY_HEADERS.failureMessage, value: Buffer.from(lastReasonOf(letter)) },
    ],
  };
}
