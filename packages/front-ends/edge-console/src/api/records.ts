/** Console API for viewing one record in full and for producing one record manually. */
import { createHash } from 'node:crypto';
import { startOfNewestRecords } from '@barnabas/client/internals';
import { BarnabasError, errorFromProto, v1 } from '@barnabas/protocol';
import { z } from 'zod';
import type { CallerView } from '../gateway-access.js';
import { change } from '../pages.js';
import type { Change, Page } from '../pages.js';
import { readOne, readRecords } from '../search.js';
import { PREVIEW, NO_TRUNCATION, showBytes } from '../record-json.js';
import type { Cell } from '../record-json.js';

export const pages: Readonly<Record<string, Page>> = {
  record: (view, parameters) => {
    const location = { topic: parameters.text('topic'), partition: parameters.integer('partition') };
    return readOne(view, { ...location, offset: parameters.integer('offset') }, NO_TRUNCATION);
  },
  'hot-keys': (view, parameters) => hotKeys(view, parameters.text('topic'), parameters.integer('partition')),
};

const SAMPLED_RECORDS = 5_000;
const SAMPLED_BYTES = 32 * 1024 * 1024;
const HOT_KEYS = 10;

/** The most frequent keys among the newest records of a partition. */
async function hotKeys(view: CallerView, topic: string, partition: number) {
  const specs = ['earliest', 'latest'] as const;
  const [start, end] = await view.client.admin().listOffsets(specs.map((spec) => ({ topic, partition, spec })));
  const to = end?.offset ?? 0;
  const range = { topic, partition, from: start?.offset ?? 0, to };
  const from = await startOfNewestRecords(view.client.admin(), range, SAMPLED_RECORDS);
  const counts = new Map<string, { readonly key: Cell; records: number }>();
  let [sampled, bytes] = [0, 0];
  const accept = ({ key, value }: v1.ConsumedRecord): boolean => {
    const id = key === undefined ? '' : createHash('sha256').update(key).digest('base64');
    const counted = counts.get(id) ?? { key: showBytes(key, PREVIEW), records: 0 };
    counts.set(id, counted);
    counted.records += 1;
    sampled += 1;
    bytes += (key?.length ?? 0) + (value?.length ?? 0);
    return bytes > SAMPLED_BYTES;
  };
  const sample = { ...range, from, to: Math.min(to, from + SAMPLED_RECORDS) };
  if (from < to) await readRecords(view, sample, accept, new AbortController().signal);
  return { sampled, keys: [...counts.values()].sort((a, b) => b.records - a.records).slice(0, HOT_KEYS) };
}

/** Text, bytes in hexadecimal, or null for a Kafka null. */
const bytes = z.union([
  z.strictObject({ text: z.string() }),
  z.strictObject({ hex: z.string().regex(/^([0-9a-f]{2})*$/i, 'must be an even number of hexadecimal digits') }),
  z.null(),
]);
const WRITE_MS = 10_000;

export const changes: Readonly<Record<string, Change>> = {
  produce: change(
    z.strictObject({
      topic: z.string().min(1),
      partition: z.int().min(0).optional(),
      key: bytes,
      value: bytes,
      headers: z.array(z.strictObject({ name: z.string().min(1), value: bytes })).default([]),
    }),
    async ({ log }, { topic, partition, key, value, headers }) => {
      const record = v1.Record.create({
        key: bufferOf(key),
        value: bufferOf(value),
        headers: headers.map((header) => ({ key: header.name, value: bufferOf(header.value) })),
      });
      const payload = { $case: 'records' as const, records: { records: [record] } };
      const request = v1.ProduceRequest.create({
        acks: v1.Acks.ALL,
        timeoutMs: WRITE_MS,
        entries: [{ topic, partition, payload }],
      });
      const [result] = (await log.produce(request, { timeoutMs: WRITE_MS })).results;
      if (result === undefined)
        throw new BarnabasError('UNKNOWN_SERVER_ERROR', 'The gateway returned no result for the record');
      if (result.error !== undefined) throw errorFromProto(result.error);
      return { partition: result.partition, offset: result.baseOffset };
    },
  ),
};

function bufferOf(input: z.infer<typeof bytes>): Buffer | undefined {
  if (input === null) return undefined;
  return 'text' in input ? Buffer.from(input.text) : Buffer.from(input.hex, 'hex');
}
