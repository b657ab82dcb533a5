import { partitionForKey } from '@barnabas/client';
import { VirtualTime } from '@barnabas/common';
import { BarnabasError, errorFromProto, errorToProto, readBatchHeader, v1 } from '@barnabas/protocol';
import fc from 'fast-check';
import { payloadOf } from './produce/entries.js';
import { produceOnce } from './request-ids.js';

const recordOf = (key: string, index: number) => ({ key: Buffer.from(key), value: Buffer.from(`${index}`) });

/** A key in this one of 4 partitions. */
const keyIn = (partition: number) =>
  [...'abcdefghijklmnopqrstuvwxyz'].find((key) => partitionForKey(Buffer.from(key), 4) === partition) as string;

/** Partitions that deduplicate one request, as logs do. */
class Partitions {
  readonly batches = new Map<number, { baseSequence: number; records: number }>();

  inFlight: (() => unknown) | undefined;

  get size(): number {
    return [...this.batches.values()].reduce((sum, { records }) => sum + records, 0);
  }

  /** The `silent` partitions store their batches, but time out. A write to a `late` one times out in flight. */
  async attempt(
    records: readonly ReturnType<typeof recordOf>[],
    counts: readonly number[],
    { unavailable = [], silent = [], late = [] }: Partial<Record<'unavailable' | 'silent' | 'late', number[]>> = {},
  ) {
    const entries = [{ topic: 't', payload: { $case: 'records' as const, records: { records: [...records] } } }];
    const { results } = await produceOnce(v1.ProduceRequest.create({ requestId: 'one', entries }), {
      partitionsOf: async () => counts,
      principal: 'User:a',
      now: () => 0,
      timers: new VirtualTime(),
      produce: async (request) => ({
        results: request.entries.map((sent, entry) => {
          const { partition = 0 } = sent;
          const isLate = late.includes(partition) && sent.payload?.$case === 'batch';
          if (isLate) this.inFlight = () => this.#append(partition, sent);
          const append = () => (isLate ? 'REQUEST_TIMED_OUT' : this.#append(partition, sent));
          const rejection = unavailable.includes(partition) ? 'LEADER_NOT_AVAILABLE' : append();
          const name = rejection ?? (silent.includes(partition) ? 'REQUEST_TIMED_OUT' : undefined);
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

const some = fc.array(fc.nat(5), { maxLength: 3 });
const steps = fc.array(fc.record({ added: fc.nat(2), unavailable: some, silent: some }), {
  minLength: 1,
  maxLength: 4,
});
const keys = fc.array(fc.string({ minLength: 1, maxLength: 2 }), { minLength: 1, maxLength: 8 });

test('partial attempts and added partitions, in any order, store each record of a request once', async () => {
  await fc.assert(
    fc.asyncProperty(keys, steps, async (keys, steps) => {
      const [partitions, counts, records] = [new Partitions(), [2], keys.map(recordOf)];
      for (const { added, ...faults } of steps) {
        await partitions.attempt(records, counts, faults);
        if (added > 0) counts.unshift((counts[0] as number) + added);
      }
      const results = await partitions.attempt(records, counts);
      expect(results.flatMap(({ error }) => error ?? [])).toEqual([]);
      expect(partitions.size).toBe(keys.length);
      expect(results.map(({ partition }) => partition).sort()).toEqual([...partitions.batches.keys()].sort());
    }),
    { numRuns: 3000 },
  );
});

test('a producer that retries only its failed records, as those of Python and Go do, stores each once', async () => {
  await fc.assert(
    fc.asyncProperty(keys, steps, async (keys, steps) => {
      const [partitions, counts] = [new Partitions(), [2]];
      let records = keys.map(recordOf);
      for (const { added, ...faults } of [...steps, { added: 0 }]) {
        if (records.length === 0) break;
        const failed = (await partitions.attempt(records, counts, faults)).filter(({ error }) => error !== undefined);
        expect(failed.filter(({ error }) => !errorFromProto(error as v1.Error).retriable)).toEqual([]);
        records = records.filter((_, index) =>
          failed.some(({ recordIndexes }) => recordIndexes.length === 0 || recordIndexes.includes(index)),
        );
        if (added > 0) counts.unshift((counts[0] as number) + added);
      }
      expect([records.length, partitions.size]).toEqual([0, keys.length]);
    }),
    { numRuns: 3000 },
  );
});

test('an id that is reused for another record is rejected in an added partition', async () => {
  const partitions = new Partitions();
  const key = keyIn(2);
  await partitions.attempt([recordOf(key, 0)], [4, 2]);
  const [result] = await partitions.attempt([recordOf(key, 1)], [4, 2]);
  expect([result?.error?.message, partitions.size]).toEqual([expect.stringContaining('A different request'), 1]);
});

test('a write by an earlier count that arrives late is not repeated by the current one', async () => {
  const partitions = new Partitions();
  const records = [keyIn(2), keyIn(3)].map(recordOf);
  await partitions.attempt(records, [2], { unavailable: [1], silent: [0] });
  const results = await partitions.attempt(records, [4, 2], { late: [1] });
  const indexes = results.flatMap(({ error, recordIndexes }) => (error === undefined ? [] : recordIndexes));
  await partitions.attempt(
    records.filter((_, index) => indexes.includes(index)),
    [4, 2],
  );
  partitions.inFlight?.();
  expect(partitions.size).toBe(records.length);
});
