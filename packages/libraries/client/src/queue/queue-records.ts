/** Queue record types, and the headers that implement queue features on top of the log. */
import { BarnabasError, REQUEST_HEADERS } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { ConsumerRecord, ProducerHeaders, ProducerRecord, RecordBytes } from '../records/records.js';

/** The names of the record headers that queues interpret. */
export const QUEUE_HEADERS = {
  deliverAt: 'barnabas.deliver.at.ms',
  expiresAt: 'barnabas.expires.at.ms',
  replyTo: REQUEST_HEADERS.replyTo,
  correlationId: REQUEST_HEADERS.correlationId,
  /** Restricts the record to one share group. Other groups skip it. */
  groupId: 'barnabas.group.id',
  /**
   * The number of deliveries before the record was rewritten to keep retention from deleting it before its next
   * delivery.
   */
  deliveryCount: 'barnabas.delivery.count',
} as const;

/** A record to send to a queue. */
export interface QueueMessage {
  /** The payload. A string is encoded as UTF-8. */
  readonly value: RecordBytes | null;
  /** Records with the same key are processed one at a time, in order. */
  readonly key?: RecordBytes | null;
  /** The record's headers. */
  readonly headers?: ProducerHeaders;
  /**
   * Delays delivery by this many milliseconds, by the cluster's clock. The record is kept even if the delay exceeds the
   * topic's retention.
   */
  readonly delayMs?: number;
  /** The earliest delivery time, in milliseconds since the Unix epoch. */
  readonly deliverAt?: number;
  /** After this many milliseconds the record is no longer delivered and becomes a dead letter. */
  readonly expiresInMs?: number;
}

/** A record received from a queue. */
export interface QueueRecord extends ConsumerRecord {
  /** 1 for the first delivery. */
  readonly deliveryCount: number;
}

export function toProducerRecord(
  topic: string,
  { value, key = null, headers = [], delayMs, deliverAt, expiresInMs }: QueueMessage,
  nowMs: number,
): ProducerRecord {
  const given = headerList(headers);
  if (deliverAt === undefined && delayMs === undefined && expiresInMs === undefined) {
    return { topic, key, value, headers: given };
  }
  const due = deliverAt ?? (delayMs === undefined ? undefined : nowMs + delayMs);
  const times: [string, number | undefined][] = [
    [QUEUE_HEADERS.deliverAt, due],
    [QUEUE_HEADERS.expiresAt, expiresInMs === undefined ? undefined : nowMs + expiresInMs],
  ];
  const added = times.flatMap(([name, at]) => (at === undefined ? [] : [{ key: name, value: timeText(name, at) }]));
  // An option replaces a header that was forwarded from another record.
  const kept = given.filter((header) => !added.some(({ key: name }) => name === header.key));
  return { topic, key, value, headers: [...kept, ...added] };
}

export function headerList(
  headers: QueueMessage['headers'] = [],
): readonly { readonly key: string; readonly value: RecordBytes | null }[] {
  return Array.isArray(headers)
    ? (headers as readonly { readonly key: string; readonly value: RecordBytes | null }[])
    : Object.entries(headers as Readonly<Record<string, RecordBytes | null>>).map(([name, text]) => ({
        key: name,
        value: text,
      }));
}

function timeText(name: string, at: number): string {
  const time = Math.ceil(at);
  if (Number.isSafeInteger(time) && time > 0) return String(time);
  throw new BarnabasError(
    'INVALID_REQUEST',
    `${name} must be a timestamp in milliseconds since the Unix epoch, not ${String(at)}`,
  );
}

export function toQueueRecord({ record, deliveryCount }: v1.SharedRecord): QueueRecord | undefined {
  if (record === undefined) return undefined;
  const { topic, partition, offset, timestampMs, key = null, value = null, headers } = record;
  return {
    topic,
    partition,
    offset,
    timestamp: timestampMs,
    key,
    value,
    deliveryCount,
    headers: headers.map((header) => ({ key: header.key, value: header.value ?? null })),
  };
}

/** Returns a header's value as a string, or undefined if there is none. */
export function headerOf({ headers }: Pick<ConsumerRecord, 'headers'>, name: string): string | undefined {
  const value = headers.find(({ key }) => key === name)?.value;
  return value === undefined || value === null ? undefined : Buffer.from(value).toString();
}
