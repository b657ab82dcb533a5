import { MemoryBudget, ReadAheadMemory, VirtualTime } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import { RecordCache } from './record-cache.js';

const MiB = 2 ** 20;
const inBatch = (offset: number, batch: Buffer): v1.ConsumedRecord =>
  v1.ConsumedRecord.create({ offset, value: batch.subarray(0, 10) });

test('the caches of a broker are limited by the buffers that their records keep alive, and release them all', () => {
  const memory = new ReadAheadMemory(MemoryBudget.unlimited(new VirtualTime()));
  const caches = Array.from({ length: 20 }, () => new RecordCache(memory));
  for (const cache of caches)
    for (let offset = 0; offset < 20; offset++) cache.add(inBatch(offset, Buffer.allocUnsafeSlow(MiB)));
  // Eight caches are full, and the other twelve hold one record each.
  expect(Math.round(memory.bytes / MiB)).toBe(128 + 12);
  expect([15, 16].map((offset) => caches[0]?.take(offset)?.offset)).toEqual([15, undefined]);
  for (const cache of caches) cache.close();
  caches[0]?.addCopy(inBatch(0, Buffer.alloc(10)));
  expect(memory.bytes).toBe(0);
});

test('a copied record does not keep its batch alive', () => {
  const memory = new ReadAheadMemory(MemoryBudget.unlimited(new VirtualTime()));
  const cache = new RecordCache(memory);
  const record = {
    ...inBatch(0, Buffer.alloc(MiB, 'value')),
    key: Buffer.from('key'),
    headers: [{ key: 'name', value: Buffer.from('header') }],
  };
  cache.addCopy(record);
  expect(memory.bytes).toBeLessThan(1_000);
  expect(cache.take(0)).toEqual(record);
});
