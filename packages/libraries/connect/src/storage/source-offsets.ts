/**
 * Source offsets in offset.storage.topic, in Kafka Connect's format: the key is ["connector", {partition}] and the
 * value is {offset}, both as JSON. A tombstone deletes an offset. A partition's fields are sorted by name, so that each
 * partition has exactly one key.
 */
import type { BarnabasClient, ProducerRecord } from '@barnabas/client';
import { sortKeys } from '@barnabas/common';
import { parseJson, stringifyJson } from '@barnabas/protocol';
import type { SourcePosition } from '../api.js';
import { isStructOrMap } from '../data/schema.js';
import { readToEnd } from './topics.js';

export interface SourceOffset {
  readonly partition: SourcePosition;
  readonly offset: SourcePosition;
}

/** Returns the string that identifies a source partition. */
export function partitionId(partition: SourcePosition): string {
  return stringifyJson(sortKeys(partition, isStructOrMap));
}

/** Builds an offset record. A null `offset` deletes the offset. */
export function offsetRecord(
  topic: string,
  connector: string,
  partition: SourcePosition,
  offset: SourcePosition | null,
): ProducerRecord {
  return {
    topic,
    key: `[${JSON.stringify(connector)},${partitionId(partition)}]`,
    value: offset === null ? null : stringifyJson(offset),
  };
}

/** Reads all committed offsets of a connector, keyed by partitionId. */
export async function readSourceOffsets(
  client: BarnabasClient,
  topic: string,
  connector: string,
): Promise<Map<string, SourceOffset>> {
  const found = new Map<string, SourceOffset>();
  const prefix = `[${JSON.stringify(connector)},`;
  await readToEnd(client, topic, ({ key, value }) => {
    const text = key?.toString('utf8') ?? '';
    if (!text.startsWith(prefix)) return;
    const id = text.slice(prefix.length, -1);
    const offset = value === null ? null : parseJson(value.toString('utf8'));
    const partition = parseJson(id);
    if (isStructOrMap(offset) && isStructOrMap(partition)) found.set(id, { partition, offset });
    else found.delete(id);
  });
  return found;
}
