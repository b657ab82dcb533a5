/** Reads the current contents of topics, for batch queries. */
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { Relation } from '../planning/relation.js';
import type { SharedMemory } from '../batch/resource-limits.js';
import { framedValue } from '@barnabas/schemas';
import type { QueryContext, InputRecord } from '../batch/rows.js';
import { Memory } from '../batch/resource-limits.js';
import { inputOf, partitionsOf } from '../running/feed-records.js';
import { inOrder } from '../running/partition-records.js';
import type { Caller } from './caller.js';

/** Approximate overhead of a buffered record, in addition to its bytes. */
const RECORD_BYTES = 200;

export const topicRecords =
  (caller: Caller, maxBytes: number, shared?: SharedMemory): QueryContext['records'] =>
  (relation, key) =>
    read(relation, key, caller, maxBytes, shared);

async function* read(
  relation: Relation,
  key: Buffer | undefined,
  caller: Caller,
  maxBytes: number,
  shared: SharedMemory | undefined,
): AsyncGenerator<InputRecord, void> {
  const { topic, kind } = relation;
  const only = key === undefined ? undefined : await newestOfKey(topic, key, caller);
  if (only !== undefined) {
    yield* only;
    return;
  }
  const records = inOrder({ log: caller.log, signal: caller.signal, shared }, partitionsOf(relation));
  if (kind === 'TABLE') {
    const memory = new Memory(maxBytes, shared);
    try {
      for (const record of await newest(records, memory, relation.valueFormat === 'schema')) yield inputOf(record);
    } finally {
      memory.releaseAll();
    }
    return;
  }
  for await (const record of records) yield inputOf(record);
}

/** A table's current rows: the latest record of each key, unless it is a tombstone. */
async function newest(
  records: AsyncIterable<v1.ConsumedRecord>,
  memory: Memory,
  hasSchemas: boolean,
): Promise<Iterable<v1.ConsumedRecord>> {
  const rows = new Map<string, v1.ConsumedRecord>();
  const sizeOf = ({ key, value }: v1.ConsumedRecord): number =>
    RECORD_BYTES + (key?.length ?? 0) + (value?.length ?? 0);
  for await (const record of records) {
    if (record.key === undefined) continue;
    const name = Buffer.from(record.key).toString('latin1');
    const before = rows.get(name);
    if (before !== undefined) memory.take(-sizeOf(before));
    if (record.value === undefined) rows.delete(name);
    else {
      // A view would keep its whole batch alive.
      const value = Buffer.from(hasSchemas ? framedValue(record.value, record.headers) : record.value);
      const row = { ...record, key: Buffer.from(record.key), value, headers: [] };
      rows.set(name, row);
      memory.take(sizeOf(row));
    }
  }
  return rows.values();
}

/** Returns undefined if the topic has no key index, in which case it must be scanned. */
async function newestOfKey(
  topic: string,
  key: Buffer,
  { client }: Caller,
): Promise<readonly InputRecord[] | undefined> {
  try {
    let last: InputRecord | undefined;
    for await (const { value, timestamp, headers } of client.history(topic, key)) {
      last = value === null ? undefined : { topic, key, value: Buffer.from(value), timestamp, headers };
    }
    return last === undefined ? [] : [last];
  } catch (error) {
    if (error instanceof BarnabasError && error.errorName === 'INVALID_REQUEST') return undefined;
    throw error;
  }
}
