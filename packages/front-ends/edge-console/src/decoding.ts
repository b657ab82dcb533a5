/**
 * Decodes keys and values with their registered schemas, to show JSON alongside the bytes. A search preloads the
 * schemas of the topic's own subjects, so that reading never waits for one. For given records, the schemas that they
 * reference are loaded.
 */
import type { BarnabasClient } from '@barnabas/client';
import { stringifyJson } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { framedValue, headerOf, SchemaSerde } from '@barnabas/schemas';
import type { SchemaReader } from '@barnabas/schemas';

export interface Decoded {
  /** `orders-value 3`: the subject and its version. */
  readonly schema: string;
  readonly json: string;
}

/** Returns undefined if the bytes have no known schema or do not match it. A value needs its record's headers. */
export type Decode = (bytes: Uint8Array | undefined, headers?: readonly v1.Header[]) => Decoded | undefined;

/** The maximum number of schemas preloaded from a topic's subjects. The newest are chosen. */
const MAX_LOADED = 50;

export async function decodingOfTopic(client: BarnabasClient, topic: string): Promise<Decode> {
  // Records must still be shown if the registry does not respond.
  const versions = await client
    .admin()
    .schemas()
    .list({ prefix: topic, includeDeleted: true })
    .catch(() => []);
  const topicVersions = versions.filter(({ subject }) => subject === `${topic}-value` || subject === `${topic}-key`);
  return createDecoder(client, new Set(topicVersions.slice(-MAX_LOADED).map(({ id }) => id)));
}

type Encoded = Pick<v1.ConsumedRecord, 'key' | 'value' | 'headers'>;

export function decodingOfRecords(client: BarnabasClient, records: readonly Encoded[]): Promise<Decode> {
  const ids = records
    .flatMap(({ key, value, headers }) => [key, value && framedValue(value, headers)])
    .flatMap((bytes) => (bytes === undefined ? [] : (headerOf(bytes)?.id ?? [])));
  return createDecoder(client, new Set(ids));
}

async function createDecoder(client: BarnabasClient, ids: ReadonlySet<number>): Promise<Decode> {
  const serde = new SchemaSerde(client);
  const readers = new Map<number, SchemaReader>();
  const load = async (id: number) => {
    const reader = await serde.reader(id).catch(() => undefined);
    if (reader !== undefined) readers.set(id, reader);
  };
  await Promise.all([...ids].map(load));
  return (stored, headers = []) => {
    const bytes = stored && framedValue(stored, headers);
    const reader = bytes === undefined ? undefined : readers.get(headerOf(bytes)?.id ?? -1);
    if (bytes === undefined || reader === undefined) return undefined;
    try {
      const { subject, version } = reader.schema;
      return { schema: `${subject} ${version}`, json: stringifyJson(reader.decode(bytes)) };
    } catch {
      return undefined;
    }
  };
}
