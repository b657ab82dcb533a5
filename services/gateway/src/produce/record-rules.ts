/**
 * What a topic says of its records, as far as a gateway surely knows it: what is set on the topic itself. A
 * broker's own defaults are known to that broker alone; it refuses what breaks those, and record-queues.ts finds
 * the record.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { Record as BatchRecord } from '@barnabas/protocol';

/** Nodes send each other no larger messages; a batch travels with a little beside it. */
const MAX_BATCH_BYTES = 15 * 1024 * 1024;

export interface RecordRules {
  /** No batch is larger, and so no record. */
  readonly maxBatchBytes: number;
  /** Whose limit that is, for messages. */
  readonly limitName: string;
  /** Why the topic does not take the record. */
  refusal(record: BatchRecord, now: number): BarnabasError | undefined;
}

/** `own` is the topic's own configuration; `messageMaxBytes` the gateway's message.max.bytes. */
export function recordRules(topic: string, own: ReadonlyMap<string, string>, messageMaxBytes: number): RecordRules {
  const needsKey = own.get('cleanup.policy')?.split(',').includes('compact') === true;
  // Elsewhere the limits may not hold: the topic may have LogAppendTime by its broker's default.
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
