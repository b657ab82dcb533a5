/** Decodes record values with their registered schemas. Each schema is fetched once. */
import type { BarnabasClient } from '@barnabas/client';
import { headerOf, readCallFrame, SchemaSerde } from '@barnabas/schemas';
import type { SchemaReader } from '@barnabas/schemas';
import type { SchemaDecoder } from '../planning/formats.js';

/** The column with the method of a registered service's call. A request often has a field named `method`. */
const METHOD_COLUMN = 'rpc_method';

const methodOf = (bytes: Buffer): string | undefined =>
  readCallFrame(headerOf(bytes)?.payload ?? bytes)?.method.split('/')[1];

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
      const value = reader.decode(bytes, { ...options, hasPlainUnions: true });
      const method = reader.schema.type === 'PROTOBUF' ? methodOf(bytes) : undefined;
      return method === undefined ? value : Object.assign(value as object, { [METHOD_COLUMN]: method });
    },
    fields(bytes) {
      const reader = cache.get(headerOf(bytes)?.id ?? -1);
      if (reader instanceof Error) return undefined;
      const fields = reader?.fields?.(bytes);
      const isCall = reader?.schema.type === 'PROTOBUF' && methodOf(bytes) !== undefined;
      return isCall ? new Map([[METHOD_COLUMN, 'string'], ...(fields ?? [])]) : fields;
    },
  };
}
