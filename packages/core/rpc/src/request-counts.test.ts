import { REQUEST_LIMITS, v1 } from '@barnabas/protocol';
import { Writer } from 'protobufjs/minimal.js';
import { decodeRequest } from './codec.js';

const { entries, elements } = REQUEST_LIMITS;
const field = (number: number, ...content: Uint8Array[]): Buffer =>
  Buffer.from(
    Writer.create()
      .uint32(number * 8 + 2)
      .bytes(Buffer.concat(content))
      .finish(),
  );
const repeat = (count: number, bytes: Uint8Array): Buffer => Buffer.alloc(count * bytes.length, bytes);
const header = v1.Record.encode(v1.Record.create({ headers: [{}] })).finish();
const entry = (records: Buffer): Buffer => field(3, field(4, records));
const partitions = v1.ConsumeRequest.encode({
  ...v1.ConsumeRequest.create(),
  partitions: new Array<number>(elements + 1).fill(0),
}).finish();
/** The decoder reads ten bytes for `partition`. A reader that stopped after six would take the rest for another field. */
const overlongVarint = Buffer.from('108080808080007a808080', 'hex');

test.each<[string, string, Uint8Array]>([
  ['entries', 'Produce', repeat(entries + 1, field(3))],
  ['records in several entries', 'Produce', repeat(2, entry(repeat(elements / 2 + 1, field(1))))],
  ['headers', 'Produce', entry(field(1, repeat(elements, header)))],
  ['records after an overlong varint', 'Produce', field(3, overlongVarint, field(4, repeat(elements + 1, field(1))))],
  ['records on a stream', 'ProduceStream', field(2, entry(repeat(elements + 1, field(1))))],
  ['packed numbers', 'Consume', partitions],
])('a request with too many %s is rejected before it is decoded', (_, method, bytes) => {
  const type = { encode: jest.fn(), decode: jest.fn() };
  expect(() => decodeRequest(type, bytes, `barnabas.v1.LogService/${method}`)).toThrow('Split the request');
  expect(type.decode).not.toHaveBeenCalled();
});

test('a request at the limit is decoded, and the contents of a value are not counted', () => {
  const record = v1.Record.create({ value: repeat(elements, field(1)), timestampMs: -1 });
  const bytes = entry(Buffer.concat([repeat(elements - 1, field(1)), field(1, v1.Record.encode(record).finish())]));
  expect(decodeRequest({ decode: () => 'decoded' }, bytes, 'barnabas.v1.LogService/Produce')).toBe('decoded');
});

test('entries are counted after records that the scan skips', () => {
  const bytes = Buffer.concat([entry(repeat(100, field(1, header))), repeat(entries, field(3))]);
  expect(() => decodeRequest(v1.ProduceRequest, bytes, 'barnabas.v1.LogService/Produce')).toThrow(`${entries} entries`);
});
