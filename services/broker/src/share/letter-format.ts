/** The format of a dead letter: the original key, value and headers, followed by Kafka's `__dlq.errors.*` headers. */
import { REQUEST_HEADERS } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { originalOffset } from './core/index.js';
import type { DeadLetter } from './core/index.js';
import {
  EXPIRES_AT_HEADER,
  headerIn,
  isStateHeader,
  numberIn,
  ORIGINAL_TOPIC_HEADER,
  wantsFailureReply,
  withSpentMarker,
} from './delivery-headers.js';

const PREFIX = '__dlq.errors.';
/** Precedes the names of the dead letter headers that a record already had. A redrive removes it again. */
const EARLIER_PREFIX = 'barnabas.earlier.';

const textHeader = (name: string, value: string | number): v1.Header => ({
  key: PREFIX + name,
  value: Buffer.from(String(value)),
});

export function toLetter(record: v1.ConsumedRecord, letter: DeadLetter): v1.ConsumedRecord {
  const headers = withSpentMarker(record).headers.map(({ key, value }) => ({
    key: key.startsWith(PREFIX) || key.startsWith(EARLIER_PREFIX) ? EARLIER_PREFIX + key : key,
    value,
  }));
  return { ...record, headers: [...headers, ...headersOf(record.topic, letter)] };
}

/** A letter for a record that is too large. The `omitted` header, which Kafka does not have, gives the reason. */
export function toReference(record: v1.ConsumedRecord, letter: DeadLetter, reason: string): v1.ConsumedRecord {
  const key = Buffer.from(`${record.topic}-${record.partition}@${originalOffset(record.offset)}`);
  const headers = [...headersOf(record.topic, letter), textHeader('omitted', reason)];
  return { ...record, key, value: Buffer.alloc(0), headers };
}

function headersOf(topic: string, { sharePartition, offset, deliveries, deadReason }: DeadLetter): v1.Header[] {
  return [
    textHeader('topic', topic),
    textHeader('partition', sharePartition.partition),
    textHeader('offset', originalOffset(offset)),
    textHeader('group', sharePartition.groupId),
    textHeader('delivery.count', deliveries),
    textHeader('message', deadReason),
  ];
}

export interface ParsedLetter {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly attempts: number;
  readonly reason: string;
  /** Empty unless the letter is only a reference. */
  readonly omitted: string;
  /** The headers that the record had when it was abandoned. */
  readonly headers: readonly v1.Header[];
}

/** Returns undefined unless the record is a dead letter of this group. */
export function parseLetter(groupId: string, { headers }: v1.ConsumedRecord): ParsedLetter | undefined {
  // 0.3.0 appends a second set of headers to the dead letter of a dead letter.
  const first = headers.findLastIndex(({ key }) => key === ORIGINAL_TOPIC_HEADER);
  if (first < 0) return undefined;
  const added = headers.slice(first);
  const text = (name: string): string | undefined => headerIn(added, PREFIX + name)?.value?.toString();
  const [partition, offset] = [Number(text('partition')), Number(text('offset'))];
  const isValid = partition >= 0 && partition === (partition | 0) && offset >= 0 && Number.isSafeInteger(offset);
  if (text('group') !== groupId || !isValid) return undefined;
  return {
    topic: text('topic') ?? '',
    partition,
    offset,
    attempts: Number(text('delivery.count')) | 0,
    reason: text('message') ?? '',
    omitted: text('omitted') ?? '',
    headers: [...headers.slice(0, first), ...added.filter(({ key }) => !key.startsWith(PREFIX))].map(
      ({ key, value }) => ({ key: key.startsWith(EARLIER_PREFIX) ? key.slice(EARLIER_PREFIX.length) : key, value }),
    ),
  };
}

/** The headers with which a letter is redriven. */
export const redrivenHeaders = ({ headers }: ParsedLetter): v1.Header[] =>
  headers.filter((header) => !isStateHeader(header));

/** Whether the letter is a request that has expired or has had a failure reply. */
export function hasCallerGivenUp({ topic, headers }: ParsedLetter, nowMs: number): boolean {
  if (headerIn(headers, REQUEST_HEADERS.replyTo) === undefined) return false;
  return wantsFailureReply(topic, headers) || (numberIn(headers, EXPIRES_AT_HEADER) ?? Infinity) <= nowMs;
}
