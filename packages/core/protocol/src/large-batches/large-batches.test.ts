import { runSliced } from '@barnabas/common';
import { systemTimers } from '@barnabas/common/node';
import { TaskThread } from '@barnabas/common/task-thread';
import {
  BatchBudget,
  BatchBuilder,
  consumedRecords,
  ConsumedRecordsEncoder,
  filterBatches,
  filterBatchesInSteps,
  patchBatch,
  SHORT_DECOMPRESSED_BYTES,
  v1,
} from '../index.js';
import type { CompressionType } from '../index.js';
import { decompressInWorker, decompressUnlessClosed, filterInWorker } from './index.js';

const inThread = jest.spyOn(TaskThread.prototype, 'run');
const taskResults = () => Promise.all(inThread.mock.results.map(({ value }) => value));
beforeEach(() => void inThread.mockClear());
afterAll(() => new TaskThread('').release());

/** A large batch between two small ones, with two records each. */
function batchesOf(compression: CompressionType): Buffer {
  const batches = [1, SHORT_DECOMPRESSED_BYTES, 1].map((bytes, index) => {
    const builder = new BatchBuilder({ compression, maxBytes: 1 << 25, maxBatchBytes: 1 << 25 });
    builder.tryAppend({ key: null, value: Buffer.alloc(bytes), headers: [], timestamp: 1 });
    builder.tryAppend({
      key: Buffer.from('k'),
      value: null,
      headers: [{ key: 'h', value: Buffer.from('v') }],
      timestamp: 1,
    });
    const batch = builder.build();
    patchBatch(batch, 0, { baseOffset: 2 * index, partitionLeaderEpoch: 0 });
    return batch;
  });
  return Buffer.concat(batches);
}

async function offsetsIn(batches: Buffer, decompress = decompressInWorker(systemTimers)): Promise<number[]> {
  const offsets: number[] = [];
  const wanted = { topic: 't', partition: 0, from: 0, until: Infinity };
  for (const { records, ready } of consumedRecords(wanted, batches, { checkCrcs: true, decompress })) {
    offsets.push(...records.map(({ offset }) => offset));
    await ready;
  }
  return offsets;
}

test.each(['gzip', 'snappy', 'lz4', 'zstd'] as const)(
  'only a large %s batch goes to the thread, and keeps its place',
  async (type) => {
    expect(await offsetsIn(batchesOf(type))).toEqual([0, 1, 2, 3, 4, 5]);
    expect((await taskResults()).length).toBe(1);
  },
);

test('a batch is read even if the thread fails, but not for a closed reader', async () => {
  inThread.mockRejectedValueOnce(new Error('too little memory'));
  expect(await offsetsIn(batchesOf('gzip'))).toHaveLength(6);
  await expect(
    offsetsIn(
      batchesOf('gzip'),
      decompressUnlessClosed(systemTimers, () => true),
    ),
  ).rejects.toThrow('closed');
});

test('the position of an encoder does not pass a postponed batch', async () => {
  const encoder = new ConsumedRecordsEncoder({
    batches: batchesOf('gzip'),
    from: 0,
    nextOffset: 6,
    decompress: decompressInWorker(systemTimers),
  });
  const positions: number[] = [];
  for (; !encoder.isDone; await encoder.ready)
    positions.push(
      encoder.next({ tag: 10, headBytes: 0, tailBytes: 0 }, { maxRecords: 9, maxBytes: Infinity }).nextOffset,
    );
  expect(positions).toEqual([2, 3, 6]);
});

test('a postponed batch counts once against the limits of a produce request', async () => {
  const [batches, plain, postponed] = [batchesOf('gzip'), new BatchBudget(), new BatchBudget()];
  await runSliced({}, plain.checkInSteps(batches));
  expect(
    await runSliced(systemTimers, postponed.checkInSteps(batches, undefined, decompressInWorker(systemTimers))),
  ).toBeUndefined();
  expect([postponed.decompressedBytes, (await taskResults()).length]).toEqual([plain.decompressedBytes, 1]);
});

test.each(['v', 'other'])('a filter for the header value %s has the same result in the thread', async (value) => {
  const batches = batchesOf('gzip');
  const filter = v1.RecordFilter.create({ key: Buffer.from('k'), headers: [{ key: 'h', value: Buffer.from(value) }] });
  const filtered = await runSliced(
    systemTimers,
    filterBatchesInSteps(batches, filter, true, (batch) => filterInWorker(systemTimers, batch, filter)),
  );
  expect(filtered).toEqual(filterBatches(batches, filter, true));
  expect((await taskResults()).length).toBe(1);
});
