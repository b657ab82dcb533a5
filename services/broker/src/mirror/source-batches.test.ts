import {
  BatchBuilder,
  fillerBatch,
  patchBatch,
  readBatchHeader,
  splitBatches,
  validateBatch,
} from '@barnabas/protocol';
import { mapProducers, mappedProducerId, producerNamespace } from './producer-id-mapping.js';
import { continuationOf, fillers } from './source-batches.js';

function batch(baseOffset: number, values: readonly string[], partitionLeaderEpoch = 0, producerId = -1): Buffer {
  const builder = new BatchBuilder({ maxBytes: 10_000 });
  for (const value of values) builder.tryAppend({ key: null, value: Buffer.from(value), headers: [], timestamp: 1 });
  const [producerEpoch, baseSequence] = producerId === -1 ? [-1, -1] : [0, 0];
  const built = builder.build({ producerId, producerEpoch, baseSequence });
  patchBatch(built, 0, { baseOffset, partitionLeaderEpoch });
  return built;
}

function rangesIn(batches: Buffer): readonly string[] {
  return [...splitBatches(batches)].map(
    ({ header }) => `${header.baseOffset}-${header.lastOffset}${header.recordCount === 0 ? ' empty' : ''}`,
  );
}

describe('batches from a source cluster', () => {
  test('a mirror appends contiguous batches unchanged, and reports where leader epochs begin', () => {
    const sent = Buffer.concat([batch(5, ['a', 'b'], 3), batch(7, ['c'], 4), batch(8, ['d'], 4)]);
    const { batches, endOffset, epochs } = continuationOf(sent, 5, 3);
    expect(batches).toEqual(sent);
    expect(endOffset).toBe(9);
    expect(epochs).toEqual([{ leaderEpoch: 4, startOffset: 7 }]);
  });

  test('a mirror fills compaction gaps with empty batches', () => {
    const merged = fillerBatch({ baseOffset: 2, lastOffset: 8, partitionLeaderEpoch: 0 });
    const sent = Buffer.concat([batch(0, ['seen']), merged, batch(12, ['a'])]);
    const { batches, endOffset } = continuationOf(sent, 5, 0);
    expect(rangesIn(batches)).toEqual(['5-8 empty', '9-11 empty', '12-12']);
    expect(endOffset).toBe(13);
  });

  test('a mirror rejects a non-empty batch that starts before the log end offset', () => {
    expect(() => continuationOf(batch(3, ['a', 'b', 'c']), 4, 0)).toThrow('batch that starts at offset 3');
  });

  test('a mirror fills a gap that is too large for one batch with several empty batches', () => {
    expect(rangesIn(fillers(1, 2 ** 31 + 5))).toEqual([`1-${2 ** 31} empty`, `${2 ** 31 + 1}-${2 ** 31 + 4} empty`]);
  });
});

describe('producer ids from a source cluster', () => {
  const [west, east, north] = ['west', 'east', 'north'] as const;

  test('a mirror remaps the source’s producer ids, and mirroring back restores them', () => {
    const sent = Buffer.concat([batch(0, ['a'], 0, 1000), batch(1, ['b'])]);
    mapProducers(sent, producerNamespace(west, east));
    const ids = [...splitBatches(sent)].map(({ header }) => header.producerId);
    expect(ids[0]).toBeGreaterThan(2 ** 32);
    expect(ids[1]).toBe(-1);
    expect(validateBatch(sent, 0).recordCount).toBe(1);
    mapProducers(sent, producerNamespace(east, west));
    expect(readBatchHeader(sent, 0).producerId).toBe(1000);
  });

  test('a mirror rejects a corrupt batch instead of recomputing its checksum', () => {
    const sent = batch(0, ['a'], 0, 1000);
    sent.writeUInt8(sent.readUInt8(sent.length - 2) ^ 1, sent.length - 2);
    expect(() => mapProducers(sent, producerNamespace(west, east))).toThrow(
      expect.objectContaining({ errorName: 'CORRUPT_MESSAGE' }),
    );
  });

  test('a mirrored producer id is the same whether it is mirrored directly or through another cluster', () => {
    for (const id of [0, 4711, 2 ** 52 + 5, Number.MAX_SAFE_INTEGER]) {
      const over = mappedProducerId(
        mappedProducerId(id, producerNamespace(west, east)),
        producerNamespace(east, north),
      );
      expect(over).toBe(mappedProducerId(id, producerNamespace(west, north)));
      expect(Number.isSafeInteger(over)).toBe(true);
    }
  });

  test('a mirror rejects a source cluster that is the local cluster itself', () => {
    expect(() => producerNamespace(west, west)).toThrow('this cluster itself');
  });
});
