/** A request joins only the transaction that was open when it arrived, however late the coordinator responds. */
import { VirtualTime } from '@barnabas/common';
import { BarnabasError, BatchBuilder, readBatchHeader, v1 } from '@barnabas/protocol';
import { FixedEpochBatches } from './fixed-epoch-batches.js';
import { FixedEpochProducers } from './fixed-epoch-producers.js';
import type { Coordinator } from './fixed-epoch-producers.js';

const producer = { transactionalId: 'pay', producerId: 8, producerEpoch: 0 };
const PLACE = 'orders/0';

/** The transaction of epoch 3 opens at `openedAtMs`. Requests arrive at 1,000 ms. The coordinator takes `delayMs`. */
function setUp(openedAtMs: number, delayMs: number) {
  const time = new VirtualTime();
  time.advance(1_000);
  const endTransaction = jest.fn(async () => v1.EndTransactionResponse.create());
  const describeTransactions = async () => {
    time.advance(delayMs);
    const transaction = v1.DescribedTransaction.create({
      ...producer,
      producerEpoch: 3,
      beganEpoch: 0,
      keptProducer: producer,
      state: v1.TransactionState.ONGOING,
      partitions: [{ topic: 'orders', partition: 0 }],
      openMicros: 1000 * (time.monotonic() - openedAtMs),
    });
    return { transactions: [transaction] };
  };
  const coordinator = { describeTransactions, endTransaction } as unknown as Coordinator;
  const kept = new FixedEpochProducers(time);
  const batches = new FixedEpochBatches({ kept, coordinator: () => coordinator, connection: 1 });
  const sent: string[] = [];
  /** This node last saw the transaction of epoch 2, which the leader rejects. */
  const write = (baseSequence: number, leaderError?: BarnabasError) => {
    const builder = new BatchBuilder({ maxBytes: 100 });
    builder.tryAppend({ key: null, value: null, headers: [], timestamp: 1 });
    const records = builder.build({ producerId: 8, producerEpoch: 0, baseSequence, isTransactional: true });
    const cached = { producerId: 8, producerEpoch: 2, partitions: new Set([PLACE]), groups: [] };
    return batches.write({ producer, place: PLACE, records, cached, arrivedAtMs: 1_000 }, async (batch) => {
      const header = readBatchHeader(batch);
      if (header.producerEpoch < 3) throw new BarnabasError('INVALID_PRODUCER_EPOCH', 'stale');
      if (leaderError !== undefined) throw leaderError;
      sent.push(`${header.producerEpoch}/${header.baseSequence}`);
      return v1.ProduceResult.create();
    });
  };
  return { write, sent, endTransaction, commit: () => kept.end(coordinator, producer, true, 1_000) };
}

test('pipelined batches reach the open transaction in order, with their own sequence numbers', async () => {
  const { write, sent } = setUp(999, 5_000);
  await Promise.all([write(7), write(8), write(9)]);
  expect(sent).toEqual(['3/7', '3/8', '3/9']);
});

test('a pipelined batch is not written if the batch before it has failed', async () => {
  const { write, sent } = setUp(999, 1);
  const results = await Promise.all([write(7, new BarnabasError('REQUEST_TIMED_OUT', 'late')), write(8)]);
  expect(results).toMatchObject([{ errorName: 'REQUEST_TIMED_OUT' }, { errorName: 'NOT_ENOUGH_REPLICAS' }]);
  expect(sent).toEqual([]);
});

test('a batch or commit is rejected if the open transaction began after the request arrived', async () => {
  const { write, sent, commit, endTransaction } = setUp(1_001, 5_000);
  expect(await write(7)).toMatchObject({ errorName: 'COORDINATOR_NOT_AVAILABLE' });
  await expect(commit()).rejects.toMatchObject({ errorName: 'COORDINATOR_NOT_AVAILABLE' });
  expect([sent, endTransaction.mock.calls]).toEqual([[], []]);
});
