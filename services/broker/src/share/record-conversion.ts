/** Converts log records into the forms that share groups use: records for consumers, and metadata for the shard. */
import { murmur2, toPositive } from '@barnabas/client';
import { DELIVER_AT_HEADER, consumedRecords, matchesFilter, splitBatches } from '@barnabas/protocol';
import type { ConsumedChunk, Decompress, v1 } from '@barnabas/protocol';
import type { ReadRecord } from './core/index.js';
import {
  DELIVERIES_HEADER,
  EXPIRES_AT_HEADER,
  GROUP_HEADER,
  numberIn,
  wantsFailureReply,
  withSpentMarker,
} from './delivery-headers.js';

/** A larger record does not fit into a message to a consumer. It is decoded as a placeholder, which has `error`. */
const MAX_RECORD_BYTES = 15 * 1024 * 1024;

export interface ReadRecordOptions {
  readonly topic: string;
  readonly partition: number;
  readonly from: number;
  /** Exclusive. Unbounded by default. */
  readonly until?: number;
}

/** Decodes the records in the requested offset range, in order and lazily, because batches may be compressed. */
export function decodeBatches(
  { topic, partition, from, until = Infinity }: ReadRecordOptions,
  batches: Buffer,
  decompress?: Decompress,
): Generator<ConsumedChunk, void, undefined> {
  const wanted = { topic, partition, from, until };
  return consumedRecords(wanted, batches, { checkCrcs: true, maxRecordBytes: MAX_RECORD_BYTES, decompress });
}

const MAX_SHORT_BYTES = 512 * 1024;

/** Whether decoding may take long enough to be worth slicing. */
export function mayDecodeSlowly(batches: Buffer): boolean {
  if (batches.length > MAX_SHORT_BYTES) return true;
  for (const { header } of splitBatches(batches)) if (header.compression !== 'none') return true;
  return false;
}

export function isAddressedTo(groupId: string, { headers }: v1.ConsumedRecord): boolean {
  if (headers.length === 0) return true;
  const header = headers.find(({ key }) => key === GROUP_HEADER);
  return header?.value === undefined || header.value.toString() === groupId;
}

/** The placeholder of an oversized record has no key or headers to judge it by, so it becomes a dead letter. */
export function passesFilter(filter: v1.RecordFilter | undefined, record: v1.ConsumedRecord): boolean {
  return filter === undefined || record.error !== undefined || matchesFilter(filter, record);
}

const RECORD_OVERHEAD_BYTES = 64;

/** The approximate size of a record in a message. */
export function sizeOf(record: v1.ConsumedRecord | undefined): number {
  let bytes = RECORD_OVERHEAD_BYTES + (record?.key?.length ?? 0) + (record?.value?.length ?? 0);
  for (const { key, value } of record?.headers ?? []) bytes += key.length + (value?.length ?? 0);
  return bytes;
}

/** A record that a group has read, without spent state. */
export interface QueuedRecord extends v1.ConsumedRecord {
  /** Set for a redriven record: the timestamp of its dead letter. */
  readonly letterTimestampMs?: number;
}

export function toReadRecord(record: QueuedRecord, ordersByKey: boolean): ReadRecord {
  const { offset, timestampMs, key, headers } = record;
  return {
    offset,
    timestampMs,
    keyHash: key === undefined || !ordersByKey ? -1 : toPositive(murmur2(key)),
    deliverAtMs: numberIn(headers, DELIVER_AT_HEADER) ?? 0,
    expiresAtMs: numberIn(headers, EXPIRES_AT_HEADER) ?? Infinity,
    earlierDeliveries: numberIn(headers, DELIVERIES_HEADER) ?? 0,
    bytes: sizeOf(record),
    letterTimestampMs: record.letterTimestampMs,
    wantsFailureReply: headers.length > 0 && wantsFailureReply(record.topic, headers),
  };
}

/** Builds the copy of an unfinished record that is rewritten to its topic, addressed only to its group. */
export function toWaiting(
  record: v1.ConsumedRecord,
  { groupId, dueMs, deliveries }: { readonly groupId: string; readonly dueMs: number; readonly deliveries: number },
): v1.ConsumedRecord {
  const added = [
    [DELIVER_AT_HEADER, dueMs],
    [GROUP_HEADER, groupId],
    [DELIVERIES_HEADER, deliveries],
  ] as const;
  const retainedHeaders = record.headers.filter(({ key }) => added.every(([name]) => name !== key));
  const headers = added.map(([key, value]) => ({ key, value: Buffer.from(String(value)) }));
  return withSpentMarker({ ...record, headers: [...retainedHeaders, ...headers] }, record.topic);
}
