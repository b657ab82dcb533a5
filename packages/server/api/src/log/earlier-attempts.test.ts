import { VirtualTime } from '@barnabas/common';
import { BarnabasError, errorToProto, readBatchHeader, v1 } from '@barnabas/protocol';
import fc from 'fast-check';
import { payloadOf } from './produce/entries.js';
import { produceOnce } from './request-ids.js';

/** Partitions that deduplicate one request, as logs do. */
class Partitions {
  readonly batches = new Map<number, { baseSequence: number; records: number }>();

  async attempt(keys: readonly string[], counts: readonly number[], unavailable: readonly number[] = []) {
    const records = keys.map((key, index) => ({ key: Buffer.from(key), value: Buffer.from(`${index}`) }));
    const entries = [{ topic: 't', payload: { $case: 'records' as const, records: { records } } }];
    const { results } = await produceOnce(v1.ProduceRequest.create({ requestId: 'one', entries }), {
      partitionsOf: async () => counts,
      principal: 'User:a',
      now: () => 0,
      timers: new VirtualTime(),
      produce: async (request) => ({
        results: request.entries.map((sent, entry) => {
          const { partition = 0 } = sent;
          const name = unavailable.includes(partition) ? 'LEADER_NOT_AVAILABLE' : this.#append(partition, sent);
          return v1.ProduceResult.create({
            entry,
            partition,
            error: name && errorToProto(new BarnabasError(name, name)),
          });
        }),
      }),
    });
    return results;
  }

  #append(partition: number, sent: v1.ProduceEntry) {
    const { baseSequence, lastOffsetDelta } = readBatchHeader((payloadOf(sent) as { batch: Buffer }).batch);
    const stored = this.batches.get(partition);
    if (stored !== undefined) return stored.baseSequence === baseSequence ? undefined : 'OUT_OF_ORDER_SEQUENCE_NUMBER';
    if (sent.payload?.$case === 'conditional') return 'APPEND_CONFLICT';
    this.batches.set(partition, { baseSequence, records: lastOffsetDelta + 1 });
    return undefined;
  }
}

test('partial attempts and added partitions, in any order, store each record of a request once', async () => {
  const step = fc.record({ added: fc.nat(2), unavailable: fc.array(fc.nat(5), { maxLength: 3 }) });
  const keys = fc.array(fc.string({ minLength: 1, maxLength: 2 }), { minLength: 1, maxLength: 6 });
  await fc.assert(
    fc.asyncProperty(keys, fc.array(step, { minLength: 1, maxLength: 4 }), async (keys, steps) => {
      const [partitions, counts] = [new Partitions(), [2]];
      for (const { added, unavailable } of steps) {
        await partitions.attempt(keys, counts, unavailable);
        if (added > 0) counts.unshift((counts[0] as number) + added);
      }
      const results = await partitions.attempt(keys, counts);
      expect(results.flatMap(({ error }) => error ?? [])).toEqual([]);
      expect([...partitions.batches.values()].reduce((sum, { records }) => sum + records, 0)).toBe(keys.length);
      expect(results.map(({ partition }) => partition).sort()).toEqual([...partitions.batches.keys()].sort());
    }),
    { numRuns: 3000 },
  );
});
