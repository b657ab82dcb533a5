import { MemoryBudget, present, VirtualTime } from '@barnabas/common';
import { BatchBuilder, NO_PRODUCER, readBatchHeader } from '@barnabas/protocol';
import { TailCache } from './tail-cache.js';

function batchAt(baseOffset: number, bytes: number): Buffer {
  const builder = new BatchBuilder({ maxBytes: 1e6 });
  builder.tryAppend({ key: null, value: Buffer.alloc(bytes, baseOffset), headers: [], timestamp: 1 });
  return builder.build({ ...NO_PRODUCER, baseOffset });
}

const from = (offset: number) => ({ offset, maxBytes: 1e9, maxOffset: 1e9, minOneBatch: true });

test('reads stay intact while the cache reuses the memory of evicted batches', () => {
  const cache = new TailCache(300_000, MemoryBudget.unlimited(new VirtualTime()));
  const logs = [0, 1].map(() => ({ tail: cache.newTail(), batches: [] as Buffer[] }));
  const reads: { actual: readonly Buffer[]; expected: Buffer[] }[] = [];
  for (let index = 0; index < 400; index++) {
    const { tail, batches } = present(logs[index % 3 === 0 ? 0 : 1], 'a log');
    const bytes = batchAt(batches.length, index % 50 === 0 ? 20_000 : (index * 997) % 8_000);
    batches.push(bytes);
    tail.append({ header: readBatchHeader(bytes), bytes });
    // The newest batch is not yet written, so a read combines all kinds.
    tail.written(batches.length - 1, true);
    if (index % 20 > 1) continue;
    const start = tail.startOffset ?? 0;
    reads.push({ actual: tail.read(from(start))?.batches ?? [], expected: batches.slice(start) });
  }
  expect(logs.map(({ tail }) => (tail.startOffset ?? 0) > 50)).toEqual([true, true]);
  for (const { actual, expected } of reads) expect(Buffer.concat(actual).equals(Buffer.concat(expected))).toBe(true);
});

test('a small batch does not keep its buffer alive once it is written', () => {
  const tail = new TailCache(1e6, MemoryBudget.unlimited(new VirtualTime())).newTail();
  const bytes = batchAt(0, 100);
  tail.append({ header: readBatchHeader(bytes), bytes });
  tail.written(1, true);
  bytes.fill(0);
  expect(tail.read(from(0))?.batches).toEqual([batchAt(0, 100)]);
});
