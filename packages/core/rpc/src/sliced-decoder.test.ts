import { isDeepStrictEqual } from 'node:util';
import { v1 } from '@barnabas/protocol';
import { Writer } from 'protobufjs/minimal.js';
import { ManualSlicer } from '../../../../test/support/manual-slicer.js';
import { decodeRequestSliced, encodeMessageSliced } from './codec.js';

const field = (number: number, ...content: Uint8Array[]): Uint8Array =>
  Writer.create()
    .uint32(number * 8 + 2)
    .bytes(Buffer.concat(content))
    .finish();
const record = (headers: number) => ({
  value: Buffer.alloc(120),
  timestampMs: 1,
  headers: new Array(headers).fill({ key: 'name' }),
});
const records = (count: number, headers: number): Uint8Array =>
  v1.ProduceEntry.encode(
    v1.ProduceEntry.create({
      topic: 't',
      payload: { $case: 'records', records: { records: new Array(count).fill(record(headers)) } },
    }),
  ).finish();
const many = records(5_000, 10);
const decode = (bytes: Uint8Array, slicer: ManualSlicer) =>
  decodeRequestSliced({ slicer }, v1.ProduceRequest, bytes, 'barnabas.v1.LogService/Produce');

test.each([
  ['many records between other entries', [field(3, records(1, 1)), field(3, many), field(3, records(1, 5_000))]],
  ['a payload that a batch replaces', [field(3, many, field(3, Buffer.from('batch')))]],
  ['a payload that a smaller one replaces', [field(3, many, records(1, 1))]],
])('decodes %s in slices, like the generated decoder', async (_, entries) => {
  const bytes = Buffer.concat([Buffer.from('0801', 'hex'), ...entries, field(4, Buffer.from('id')), field(99)]);
  const slicer = new ManualSlicer();
  const decoded = decode(bytes, slicer);
  expect(slicer.finish()).toBeGreaterThan(50);
  expect(isDeepStrictEqual(await decoded, v1.ProduceRequest.decode(bytes))).toBe(true);
});

test('decodes a request with few items synchronously', () => {
  expect(decode(field(3, records(10_000, 0)), new ManualSlicer())).toHaveProperty('entries');
});

test('rejects a request whose decoding fails in a later slice', async () => {
  const slicer = new ManualSlicer();
  const timestampBeyond53Bits = Buffer.from('20ffffffffffffffff7f', 'hex');
  const decoded = decode(Buffer.concat([field(3, many), field(3, field(4, field(1, timestampBeyond53Bits)))]), slicer);
  slicer.finish();
  await expect(decoded).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
});

test('a response with a long list is encoded in steps, within the size limit', async () => {
  const slicer = new ManualSlicer();
  const topics = Array.from({ length: 650 }, (_, index) => ({ name: `t${index}` }));
  const message = v1.GetMetadataResponse.create({ clusterId: 'c', topics, brokers: [{}] });
  const whole = v1.GetMetadataResponse.encode(message).finish();
  const fitting = encodeMessageSliced({ slicer }, v1.GetMetadataResponse, message, whole.length);
  const tooLarge = encodeMessageSliced({ slicer }, v1.GetMetadataResponse, message, whole.length - 1);
  expect(slicer.finish()).toBe(14);
  await expect(tooLarge).rejects.toMatchObject({ errorName: 'MESSAGE_TOO_LARGE' });
  expect(v1.GetMetadataResponse.decode(await fitting)).toEqual(v1.GetMetadataResponse.decode(whole));
});
