/** The TypeScript library as a party of the matrix. */
import assert from 'node:assert/strict';
import type { BarnabasClient } from '@barnabas/client';
import { SchemaSerde } from '@barnabas/schemas';
import type { EventSerde } from '@barnabas/schemas';
import { topicOf } from './cases.js';
import type { Case, Written } from './cases.js';

export async function typescriptParty(
  client: BarnabasClient,
  cases: readonly Case[],
  action: 'write' | 'read',
  records: readonly Written[],
): Promise<readonly Written[]> {
  const serde = new SchemaSerde(client);
  const eventSerdes = new Map<Case, EventSerde>();
  for (const own of cases.filter(({ variant }) => variant === 'events')) {
    eventSerdes.set(
      own,
      await serde.events(
        topicOf(own, 'typescript'),
        own.writerTypes.map(({ schema }) => schema),
      ),
    );
  }
  const handle = async (record: Written): Promise<Written> => {
    const own = cases[record.case];
    const sample = own?.samples[record.sample];
    assert(own !== undefined && sample !== undefined);
    const [writer, reader, events] = [own.writerTypes[sample.type], own.readerTypes[sample.type], eventSerdes.get(own)];
    assert(writer !== undefined && reader !== undefined);
    const [written, value] = [sample.written.typescript, sample.read.typescript];
    if (action === 'write') {
      const options = { schema: writer.schema, message: writer.name };
      const bytes = await (events?.encode(writer.name, written) ??
        serde.encode(`${topicOf(own, 'typescript')}-value`, written, options));
      return { ...record, hex: bytes.toString('hex') };
    }
    const bytes = Buffer.from(record.hex, 'hex');
    assert.deepEqual(withTimesAsText(await serde.decode(bytes)), written);
    assert.deepEqual(withTimesAsText(await serde.decode(bytes, { schema: reader.schema })), value);
    if (events !== undefined)
      assert.deepEqual(withTimesAsText(await events.decode(bytes)), { type: reader.name, value });
    return record;
  };
  const results: Written[] = [];
  for (const record of records)
    results.push(await handle(record).catch((error: unknown) => ({ ...record, error: String(error) })));
  return results;
}

function withTimesAsText(value: unknown): unknown {
  if (value instanceof Date) return value.toISOString();
  if (Array.isArray(value)) return value.map(withTimesAsText);
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, withTimesAsText(item)]));
}
