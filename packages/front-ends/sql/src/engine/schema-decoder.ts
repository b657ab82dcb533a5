/** Decodes record values with their registered schemas. Each schema is fetched once. */
import type { BarnabasClient } from '@barnabas/client';
import { headerOf, SchemaSerde } from '@barnabas/schemas';
import type { SchemaReader } from '@barnabas/schemas';
import type { SchemaDecoder } from '../planning/formats.js';

export function schemaDecoder(client: BarnabasClient): SchemaDecoder {
  const serde = new SchemaSerde(client);
  const cache = new Map<number, SchemaReader | Error>();
  return {
    ready(bytes) {
      const id = headerOf(bytes)?.id;
      if (id === undefined || cache.has(id)) return undefined;
      return serde.reader(id).then(
        (reader) => void cache.set(id, reader),
        (error: Error) => void cache.set(id, error),
      );
    },
    decode(bytes, options) {
      const id = headerOf(bytes)?.id;
      if (id === undefined) throw new Error('the record does not start with the ID of a registered schema');
      const reader = cache.get(id);
      if (reader === undefined || reader instanceof Error)
        throw reader ?? new Error(`schema ${id} has not been loaded yet`);
      return reader.decode(bytes, { ...options, hasPlainUnions: true });
    },
    fields(bytes) {
      const reader = cache.get(headerOf(bytes)?.id ?? -1);
      return reader instanceof Error ? undefined : reader?.fields?.(bytes);
    },
  };
}
