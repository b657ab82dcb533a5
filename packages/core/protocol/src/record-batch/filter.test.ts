/** Filters on batches, compared with a filter on decoded records. */
import fc from 'fast-check';
import type * as v1 from '../messages/v1.js';
import { BatchBuilder } from './builder.js';
import { checkFilter, filterBatches } from './filter.js';
import { patchBatch, splitBatches, validateBatch } from './header.js';
import { decodeRecords } from './records.js';
import type { StoredRecord } from './types.js';

const bytes = fc.constantFrom('', 'a', 'ab', 'abc', 'b').map((text) => Buffer.from(text));
const name = fc.constantFrom('x', 'y');
const record = fc.record({
  key: fc.option(bytes),
  value: fc.option(bytes.map((item) => Buffer.from(item.toString().repeat(100)))),
  headers: fc.array(fc.record({ key: name, value: fc.option(bytes) }), { maxLength: 3 }),
  timestamp: fc.nat(),
});
const batch = fc.record({
  compression: fc.constantFrom('none' as const, 'gzip' as const),
  records: fc.array(record, { minLength: 1, maxLength: 10 }),
});
const optional = fc.option(bytes, { nil: undefined, freq: 2 });
const filter = fc.record({
  key: optional,
  keyPrefix: optional,
  headers: fc.array(fc.record({ key: name, value: optional }), { maxLength: 2 }),
  headerPrefix: fc.option(fc.record({ key: name, value: optional }), { nil: undefined, freq: 2 }),
});

const textOf = (data: Uint8Array | null | undefined) => (data ? Buffer.from(data).toString() : undefined);

function matchesFilter({ key, keyPrefix, headers, headerPrefix }: v1.RecordFilter, one: StoredRecord): boolean {
  const prefix = textOf(headerPrefix?.value);
  const named = one.headers.filter((header) => header.key === headerPrefix?.key);
  if (headerPrefix && !named.some(({ value }) => prefix === undefined || textOf(value)?.startsWith(prefix)))
    return false;
  if (key !== undefined && textOf(one.key) !== textOf(key)) return false;
  if (keyPrefix !== undefined && textOf(one.key)?.startsWith(keyPrefix.toString()) !== true) return false;
  const has = ({ key: wanted, value }: v1.Header) =>
    one.headers.some(
      (header) => header.key === wanted && (value === undefined || textOf(header.value) === textOf(value)),
    );
  return headers.every(has);
}

const recordsOf = (batches: Buffer) => [...splitBatches(batches)].flatMap((item) => decodeRecords(item.bytes));

test('a filtered read has exactly the matching records, valid checksums and the original last offset', () => {
  fc.assert(
    fc.property(fc.array(batch, { minLength: 1, maxLength: 4 }), filter, (batches, wanted) => {
      let baseOffset = 0;
      const built = batches.map(({ compression, records }, partitionLeaderEpoch) => {
        const builder = new BatchBuilder({ compression, maxBytes: 1_000_000 });
        for (const currentRecord of records) builder.tryAppend(currentRecord);
        const encoded = builder.build();
        patchBatch(encoded, 0, { baseOffset, partitionLeaderEpoch });
        baseOffset += records.length;
        return encoded;
      });
      const input = Buffer.concat(built);
      const result = filterBatches(input, wanted, true);
      const expected = recordsOf(input).filter((item) => matchesFilter(wanted, item));
      expect(recordsOf(result.batches)).toEqual(expected);
      expect(result.isEmpty).toBe(expected.length === 0);
      const headers = [...splitBatches(result.batches)].map((item) => validateBatch(item.bytes));
      expect(headers.at(-1)).toMatchObject({ lastOffset: baseOffset - 1, partitionLeaderEpoch: batches.length - 1 });
    }),
    { seed: 60, numRuns: 500 },
  );
});

test('a fetch filter passes a corrupt batch through without recomputing its checksum', () => {
  const builder = new BatchBuilder({ compression: 'none', maxBytes: 1_000_000 });
  for (const key of ['a', 'b'])
    builder.tryAppend({ key: Buffer.from(key), value: Buffer.from('value'), headers: [], timestamp: 1 });
  const corrupt = builder.build();
  corrupt.write('V', corrupt.indexOf('value'));
  expect(filterBatches(corrupt, { key: Buffer.from('a'), headers: [] }, true).batches).toEqual(corrupt);
});

test('rejects a filter that exceeds the key size or header count limit', () => {
  expect(() => checkFilter({ key: Buffer.alloc(4_096), headers: [] })).not.toThrow();
  expect(() => checkFilter({ key: Buffer.alloc(4_097), headers: [] })).toThrow(/4096 bytes/);
  expect(() => checkFilter({ headers: Array.from({ length: 17 }, () => ({ key: 'x' })) })).toThrow(/16 headers/);
});
