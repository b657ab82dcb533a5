/** Feeds records into an in-memory query. */
import type { v1 } from '@barnabas/protocol';
import { framedValue } from '@barnabas/schemas';
import type { SchemaDecoder } from '../planning/formats.js';
import type { Relation } from '../planning/relation.js';
import type { InputRecord } from '../batch/rows.js';
import type { Change, MemoryQuery } from './memory-query.js';
import type { TopicSelection } from './partition-records.js';

/** Work that runs longer than this yields to the event loop. */
const TIME_SLICE_MS = 5;

export const partitionsOf = ({ topic, partitions }: Relation): readonly TopicSelection[] =>
  Array.from({ length: partitions }, (_, partition) => ({ topic, partition, from: 'earliest', stopsAtEnd: true }));

export function inputOf({ topic, key, value, timestampMs, headers }: v1.ConsumedRecord): InputRecord {
  const bytes = (of: Uint8Array | undefined): Buffer | null =>
    of === undefined ? null : Buffer.from(of.buffer, of.byteOffset, of.byteLength);
  return { topic, key: bytes(key), value: bytes(value), timestamp: timestampMs, headers };
}

export async function take(
  query: MemoryQuery,
  record: v1.ConsumedRecord,
  schemas: SchemaDecoder,
): Promise<readonly Change[]> {
  const input = inputOf(record);
  const value =
    input.value !== null && query.hasSchemas(input.topic) ? framedValue(input.value, record.headers) : undefined;
  const waiting = value && schemas.ready(value);
  if (waiting !== undefined) await waiting;
  const changes = query.take(value === undefined ? input : { ...input, value });
  return query.isPending ? query.settled() : changes;
}

/** Returns a function to call between records, which yields to the event loop if the time slice is used up. */
export function createYielder(): () => Promise<void> | void {
  let since = performance.now();
  return () => {
    if (performance.now() - since < TIME_SLICE_MS) return undefined;
    return new Promise<void>((resolve) => setImmediate(resolve)).then(() => void (since = performance.now()));
  };
}
