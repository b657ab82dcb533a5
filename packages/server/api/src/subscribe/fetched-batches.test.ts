import { deferred, MemoryBudget } from '@barnabas/common';
import { systemTimers } from '@barnabas/common/system';
import { TaskThread } from '@barnabas/common/task-thread';
import { BatchBuilder, decompress, patchBatch, v1 } from '@barnabas/protocol';
import { UNMETERED } from '@barnabas/rpc';
import { FetchedBatches, encodeHeader } from './fetched-batches.js';
import type { EncodedResponse } from './wire.js';
import { SharedWork } from '../fan-out/shared-work.js';
import { decompressInWorker } from '@barnabas/protocol/large-batches';

const NO_LIMITS = { maxRecords: Infinity, maxBytes: Infinity };

function fetchedBatches(topic: string, values: readonly string[], from = 5): FetchedBatches {
  const builder = new BatchBuilder({ compression: 'none', maxBytes: 1 << 20, maxBatchBytes: 1 << 20 });
  for (const value of values) {
    builder.tryAppend({ key: Buffer.from('k'), value: Buffer.from(value), headers: [], timestamp: 1_000 });
  }
  const batches = builder.build();
  patchBatch(batches, 0, { baseOffset: 5, partitionLeaderEpoch: 7 });
  const state = { highWatermark: 900, lastStableOffset: 900, logStartOffset: 2, leaderEpoch: 7 };
  const data = { batches, nextOffset: 5 + values.length, ...state, release: () => undefined };
  const header = encodeHeader({ topic, topicId: 'id', partition: 300 });
  return new FetchedBatches(header, data, from, 900, undefined, UNMETERED, undefined, { decompress, onReady() {} });
}

/** The declared length of a message, and the bytes that follow. */
function framed(bytes: Buffer): { readonly stated: number; readonly actual: number } {
  let position = 1;
  let stated = 0;
  for (let shift = 0; ; shift += 7) {
    const byte = bytes[position++] ?? 0;
    stated |= (byte & 0x7f) << shift;
    if (byte < 0x80) break;
  }
  return { stated, actual: bytes.length - position };
}

test.each([1, 10, 200, 5_000])('encodes %i fetched records as one complete message', (count) => {
  const values = Array.from({ length: count }, (_, index) => `value ${index}`);
  for (const topic of ['t', 'x'.repeat(249)]) {
    const { payload, ...chunk } = fetchedBatches(topic, values).take(NO_LIMITS);
    const { bytes } = payload as EncodedResponse;
    const { stated, actual } = framed(bytes);
    expect(stated).toBe(actual);
    const { response } = v1.SubscribeResponse.decode(bytes);
    if (response?.$case !== 'records') throw new Error('records are expected');
    const { records, ...rest } = response.records;
    expect(rest).toEqual({
      topic,
      partition: 300,
      highWatermark: 900,
      logStartOffset: 2,
      position: { topic, topicId: 'id', partition: 300, offset: 5 + count, leaderEpoch: 7, metadata: '' },
    });
    expect(records.map(({ value }) => value?.toString())).toEqual(values);
    expect(chunk).toEqual({ records: count, bytes: chunk.bytes, nextOffset: 5 + count, leaderEpoch: 7 });
  }
});

test('a fetch message without records advances the consumer’s position', () => {
  const records = fetchedBatches('t', ['a'], 6);
  const { payload, records: count } = records.take(NO_LIMITS);
  expect(count).toBe(0);
  const { response } = v1.SubscribeResponse.decode((payload as EncodedResponse).bytes);
  expect(response).toMatchObject({ $case: 'records', records: { records: [], position: { offset: 6 } } });
  expect(framed((payload as EncodedResponse).bytes)).toMatchObject({ stated: expect.any(Number) as number });
});

test('a large batch of a shared fetch is delivered once the worker thread has decompressed it', async () => {
  const builder = new BatchBuilder({ compression: 'gzip', maxBytes: 1 << 25, maxBatchBytes: 1 << 25 });
  builder.tryAppend({ key: null, value: Buffer.alloc(9_000_000), headers: [], timestamp: 1 });
  const batches = builder.build();
  patchBatch(batches, 0, { baseOffset: 0, partitionLeaderEpoch: 7 });
  const state = { highWatermark: 1, lastStableOffset: 1, logStartOffset: 0, leaderEpoch: 7 };
  const data = { batches, nextOffset: 1, ...state, release: () => undefined };
  const ready = deferred<void>();
  const decompression = { decompress: decompressInWorker(systemTimers), onReady: () => ready.resolve() };
  const header = encodeHeader({ topic: 't', topicId: 'id', partition: 0 });
  const records = new FetchedBatches(
    header,
    data,
    0,
    1,
    1 << 24,
    UNMETERED,
    new SharedWork(7, MemoryBudget.unlimited(systemTimers).holder('responses')),
    decompression,
  );
  expect([records.isDecompressing, records.isDone]).toEqual([true, false]);
  await ready.promise;
  expect(records.take(NO_LIMITS)).toMatchObject({ records: 1, bytes: 9_000_000, nextOffset: 1 });
  await new TaskThread('').release();
});
