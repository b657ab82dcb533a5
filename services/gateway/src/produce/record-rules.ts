/**
 * Validates records against topic-level configuration, which is all that a gateway knows for certain. Broker defaults
 * are known only to the broker. It rejects batches that violate them, and record-queues.ts then finds the offending
 * record.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { Record as BatchRecord } from '@barnabas/protocol';

/** The limit for messages between nodes, less a margin for the rest of the request. */
const MAX_BATCH_BYTES = 15 * 1024 * 1024;

export interface RecordRules {
  /** The maximum size of a batch, and therefore of a record. */
  readonly maxBatchBytes: number;
  /** The name of that limit, for error messages. */
  readonly limitName: string;
  /** Returns the error to reject the record with, or undefined if the topic accepts it. */
  refusal(record: BatchRecord, now: number): BarnabasError | undefined;
}

/** `own` holds the topic-level overrides, and `messageMaxBytes` is the gateway's message.max.bytes. */
export function recordRules(topic: string, own: ReadonlyMap<string, string>, messageMaxBytes: number): RecordRules {
  const needsKey = own.get('cleanup.policy')?.split(',').includes('compact') === true;
  // Without this override the limits may not apply, because the broker's default may be LogAppendTime.
  const isTimed = own.get('message.timestamp.type') === 'CreateTime';
  const timestampError = isTimed ? timeLimits(topic, own) : undefined;
  const { maxBatchBytes, limitName } = sizeLimit(topic, own.get('max.message.bytes'), messageMaxBytes);
  return {
    maxBatchBytes,
    limitName,
    refusal: (record, now) => {
      if (needsKey && record.key === null) {
        return new BarnabasError('INVALID_RECORD', `Topic ${topic} is compacted, so every record must have a key`, {
          topic,
        });
      }
      return timestampError?.(record.timestamp, now);
    },
  };
}

function sizeLimit(
  topic: string,
  own: string | undefined,
  messageMaxBytes: number,
): Pick<RecordRules, 'maxBatchBytes' | 'limitName'> {
  const maxBatchBytes = own === undefined ? messageMaxBytes : Number(own);
  if (maxBatchBytes > MAX_BATCH_BYTES) return { maxBatchBytes: MAX_BATCH_BYTES, limitName: 'the maximum message size' };
  const limitName = own === undefined ? "this gateway's message.max.bytes" : `topic ${topic}'s max.message.bytes`;
  return { maxBatchBytes, limitName };
}

function timeLimits(
  topic: string,
  own: ReadonlyMap<string, string>,
): (timestamp: number, now: number) => BarnabasError | undefined {
  const limitOf = (key: string): number => Number(own.get(key) ?? Number.POSITIVE_INFINITY);
  const [before, after] = ['message.timestamp.before.max.ms', 'message.timestamp.after.max.ms'] as const;
  const [beforeMs, afterMs] = [limitOf(before), limitOf(after)];
  return (timestamp, now) => {
    const isEarly = now - timestamp > beforeMs;
    if (timestamp === -1 || (!isEarly && timestamp - now <= afterMs)) return undefined;
    const [key, limit] = isEarly ? [before, beforeMs] : [after, afterMs];
    return new BarnabasError(
      'INVALID_TIMESTAMP',
      `Timestamp ${timestamp} is more than ${limit} ms ${isEarly ? 'before' : 'after'} the current time (${now}), which violates ${key} of topic ${topic}. Correct the timestamp, or raise the limit.`,
      { topic, timestamp, now },
    );
  };
}
