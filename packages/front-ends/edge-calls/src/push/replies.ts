/** Writes a target's response as the reply to a request. */
import type { ProducerRecord } from '@barnabas/client';
import { messageOf } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { METADATA_HEADER_PREFIX, REPLY_HEADERS, REQUEST_HEADERS, replyTopicOf } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { TargetResponse } from '../targets/target.js';
import { headerOf } from './delivery-headers.js';

const MAX_MESSAGE_LENGTH = 4_096;

/** Replies go only to the queue's own reply topic. Otherwise a producer could write anywhere with the owner's rights. */
export const isRequest = (record: v1.ConsumedRecord): boolean =>
  headerOf(record, REQUEST_HEADERS.replyTo)?.toString() === replyTopicOf(record.topic);

export const acceptsFailure = (record: v1.ConsumedRecord): boolean =>
  headerOf(record, REQUEST_HEADERS.acceptsFailure) !== undefined;

export class ReplyWriter {
  #isFailing = false;

  constructor(
    private readonly send: (record: ProducerRecord) => Promise<unknown>,
    private readonly logger: Logger,
  ) {}

  /** Resolves with whether the response was written. If it was not, the caller is told so if possible. */
  async write(request: v1.ConsumedRecord, response: TargetResponse): Promise<boolean> {
    let problem = response.message;
    try {
      if (response.outcome !== 'ok' || response.body !== undefined) {
        await this.send(replyOf(request, response));
        this.#isFailing = false;
        return true;
      }
    } catch (error) {
      problem = messageOf(error);
    }
    if (!this.#isFailing) {
      this.logger.warn('Cannot write the reply to a delivered request', {
        partition: request.partition,
        offset: request.offset,
        problem,
        action: `check that ${replyTopicOf(request.topic)} exists, that the owner may write to it, and its max.message.bytes`,
      });
    }
    this.#isFailing = true;
    if (response.outcome === 'ok' && acceptsFailure(request)) {
      // A caller would retry RESOURCE_EXHAUSTED or UNAVAILABLE, although the target has succeeded.
      const message = `The target succeeded, but its response cannot be returned: ${problem}`;
      await this.send(replyOf(request, { outcome: 'final', code: 'INTERNAL', message })).catch(() => undefined);
    }
    return false;
  }
}

function replyOf(request: v1.ConsumedRecord, response: TargetResponse): ProducerRecord {
  const { correlationId, callId } = REQUEST_HEADERS;
  const headers: { key: string; value: Buffer | string }[] = [
    { key: correlationId, value: headerOf(request, correlationId) ?? '' },
  ];
  if (response.outcome !== 'ok') {
    headers.push(
      { key: REPLY_HEADERS.failureCode, value: response.code },
      { key: REPLY_HEADERS.failureMessage, value: response.message.slice(0, MAX_MESSAGE_LENGTH) },
    );
  }
  for (const { key, value } of response.trailers ?? []) headers.push({ key: METADATA_HEADER_PREFIX + key, value });
  const key = headerOf(request, callId) ?? null;
  return { topic: replyTopicOf(request.topic), key, value: response.body ?? '', headers };
}
