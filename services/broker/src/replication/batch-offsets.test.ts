import { BatchBuilder, fillerBatch, patchBatch, validateBatch } from '@barnabas/protocol';
import { alignBatchTo } from './batch-offsets.js';

const FILLER = fillerBatch({ baseOffset: 15, lastOffset: 24, partitionLeaderEpoch: 3 });

function records(baseOffset: number): Buffer {
  const builder = new BatchBuilder({ maxBytes: 1_000 });
  for (const value of ['a', 'b'])
    builder.tryAppend({ key: null, value: Buffer.from(value), headers: [], timestamp: 1 });
  const batch = builder.build();
  patchBatch(batch, 0, { baseOffset, partitionLeaderEpoch: 3 });
  return batch;
}

test('the leader sends a batch unchanged if it starts at the follower’s log end offset', () => {
  const batch = records(19);
  expect(alignBatchTo(19, batch)).toBe(batch);
  expect(alignBatchTo(15, FILLER)).toBe(FILLER);
});

test('the leader trims an empty batch left by compaction to start at the follower’s log end offset', () => {
  const rest = alignBatchTo(19, FILLER) ?? Buffer.alloc(0);
  const { baseOffset, lastOffset, partitionLeaderEpoch, recordCount } = validateBatch(rest, 0);
  expect({ baseOffset, lastOffset, partitionLeaderEpoch, recordCount }).toEqual({
    baseOffset: 19,
    lastOffset: 24,
    partitionLeaderEpoch: 3,
    recordCount: 0,
  });
});

test('the leader does not trim a batch with records, or a batch that does not contain the offset', () => {
  expect(alignBatchTo(20, records(19))).toBeUndefined();
  expect(alignBatchTo(14, FILLER)).toBeUndefined();
  expect(alignBatchTo(25, FILLER)).toBeUndefined();
});
