/** Transactions in one partition, which its leader commits: as a single batch or by a marker, and what fails. */
import { readBatchHeader } from '@barnabas/protocol';
import type { Producer } from '../producer/producer.js';
import type { Transaction } from './transaction.js';
import { Harness, onMethod, refuseEntries, times, watchBatches } from '../testing/index.js';

let harness: Harness;
let producer: Producer;
/** Calls to the coordinator since the last look. */
let asked: string[];
let batches: ReturnType<typeof watchBatches>;

beforeEach(async () => {
  harness = new Harness({ topics: { out: 1, other: 1 } });
  producer = harness.client.producer({
    transactionalId: 'x',
    lingerMs: 0,
    requestTimeoutMs: 1_000,
    deliveryTimeoutMs: 3_000,
  });
  // The coordinator hears of the producer by its first transaction.
  await transact('first');
  asked = [];
  harness.cluster.intercept(({ method }) => {
    if (method.endsWith('Transaction') || method.endsWith('Transactions')) asked.push(method);
    return undefined;
  });
  batches = watchBatches(harness.cluster);
});

afterEach(() => harness.close());

function transact(...values: string[]): Promise<void> {
  return harness.run(
    producer.transaction(async (open) => {
      for (const value of values) void open.send({ topic: 'out', value });
    }),
  );
}

test('records that are sent and committed at once are one batch, and no call to the coordinator', async () => {
  await transact('a', 'b');
  await transact('c');
  expect(asked).toEqual([]);
  expect(batches).toMatchObject([
    { isTransactional: false, recordCount: 2, baseSequence: 0 },
    { isTransactional: false, recordCount: 1, baseSequence: 2 },
  ]);
  expect(new Set(batches.map(({ producerEpoch }) => producerEpoch)).size).toBe(1);
});

const inBoth = async (open: Transaction) => {
  void open.send({ topic: 'out', value: 'a' });
  void open.send({ topic: 'other', value: 'b' });
};

test('with two partitions the coordinator ends the transaction, and the next one may do without it again', async () => {
  await transact('before');
  await harness.run(producer.transaction(inBoth));
  expect(asked).toEqual(['EndTransaction']);
  expect(batches[1]).toMatchObject({ isTransactional: true });
  await transact('behind');
  expect(asked).toEqual(['EndTransaction']);
  expect(batches.at(-1)).toMatchObject({ isTransactional: false, baseSequence: 0 });
});

test.each<[string, (open: Transaction) => Promise<unknown>, number]>([
  ['a record that is awaited', (open) => open.send({ topic: 'out', value: 'a' }), 1],
  [
    'records behind one that was awaited',
    async (open) => [await open.send({ topic: 'out', value: 'a' }), open.send({ topic: 'out', value: 'b' })],
    2,
  ],
  [
    'a record on a condition',
    async (open) => void open.send({ topic: 'out', value: 'a' }, { expectedEndOffset: 2 }),
    1,
  ],
])('%s: a marker behind the batches commits at the leader, and sequences go on', async (_, work, count) => {
  await transact('before');
  await harness.run(producer.transaction(async (open) => void (await work(open))));
  await transact('behind');
  expect(asked).toEqual([]);
  const written = harness.cluster
    .partition('out', 0)
    .batches.slice(1)
    .map((bytes) => readBatchHeader(bytes));
  expect(written.map(({ isTransactional, isControl }) => [isTransactional, isControl])).toEqual([
    [false, false],
    ...Array.from({ length: count }, () => [true, false]),
    [true, true],
    [false, false],
  ]);
  expect(written.map(({ baseSequence }) => baseSequence)).toEqual(written.map((_header, index) => index));
  expect(new Set(written.map(({ producerEpoch }) => producerEpoch)).size).toBe(1);
});

test('records without keys stay in one partition, whatever number of batches they are', async () => {
  await harness.close();
  harness = new Harness({ topics: { out: 8 } });
  producer = harness.client.producer({ transactionalId: 'x', lingerMs: 0, batchSize: 100 });
  await transact('first');
  const written = watchBatches(harness.cluster);
  const ended: string[] = [];
  harness.cluster.intercept(({ method }) => {
    if (method === 'EndTransaction') ended.push(method);
    return undefined;
  });
  const partitions = new Set<number>();
  for (let count = 0; count < 20; count++) {
    const sent = await harness.run(
      producer.transaction((open) =>
        Promise.all(Array.from({ length: 10 }, () => open.send({ topic: 'out', value: Buffer.alloc(80) }))),
      ),
    );
    expect(new Set(sent.map(({ partition }) => partition)).size).toBe(1);
    partitions.add(sent[0]?.partition ?? -1);
  }
  expect(ended).toEqual([]);
  expect(written.length).toBeGreaterThan(40);
  expect(partitions.size).toBeGreaterThan(4);
});

describe('the marker', () => {
  /** One record is written; what happens then happens to the marker. */
  const commitAfter = (happens: () => void) =>
    harness.run(
      producer.transaction(async (open) => {
        await open.send({ topic: 'out', value: 'a' });
        happens();
      }),
    );

  test('is known again where its answer is lost once', async () => {
    await commitAfter(() =>
      harness.cluster.intercept(times(1, onMethod('ProduceStream', { kind: 'disconnect-after' }))),
    );
    expect(harness.cluster.partition('out', 0).batches).toHaveLength(3);
    expect(asked).toEqual([]);
  });

  test('without a clear answer leaves the outcome unknown, until the epoch is raised', async () => {
    let stop = (): void => undefined;
    const committed = commitAfter(() => {
      stop = harness.cluster.intercept(onMethod('ProduceStream', { kind: 'drop-answer' }));
    });
    await expect(committed).rejects.toThrow(/may or may not have been committed/);
    stop();
    expect(asked).toEqual([]);
    await transact('b');
    expect(asked).toEqual(['InitTransactions']);
  });

  test('is refused where the transaction was aborted meanwhile, and the next one goes on', async () => {
    const { producerId = 0 } = readBatchHeader(harness.cluster.partition('out', 0).batches[0] as Buffer);
    const committed = commitAfter(() => harness.cluster.partition('out', 0).bumpProducerEpoch(producerId));
    await expect(committed).rejects.toMatchObject({ errorName: 'INVALID_TXN_STATE' });
    expect(asked).toEqual(['InitTransactions']);
    await transact('b');
    expect(asked).toEqual(['InitTransactions']);
  });

  test('commits nothing where a batch before it was refused', async () => {
    harness.cluster.intercept(refuseEntries(1, 'TOPIC_AUTHORIZATION_FAILED'));
    const failed = producer.transaction(async (open) => {
      open.send({ topic: 'out', value: 'a' }, { expectedEndOffset: 1 }).catch(() => undefined);
      void open.send({ topic: 'out', value: 'b' });
    });
    await expect(harness.run(failed)).rejects.toMatchObject({ errorName: 'TOPIC_AUTHORIZATION_FAILED' });
    expect(asked).toEqual(['EndTransaction']);
    expect(harness.cluster.partition('out', 0).batches).toHaveLength(1);
  });
});

test('a batch that its topic refuses for its size is split, in a transaction', async () => {
  harness.cluster.intercept(refuseEntries(1, 'MESSAGE_TOO_LARGE'));
  await transact('a', 'b');
  const kinds = batches.map(({ isTransactional, recordCount }) => [isTransactional, recordCount]);
  expect(kinds).toEqual([
    [false, 2],
    [true, 1],
    [true, 1],
  ]);
  expect(asked).toEqual(['EndTransaction']);
});

test('what is refused for good is aborted, and the next transaction goes on', async () => {
  harness.cluster.intercept(refuseEntries(1, 'TOPIC_AUTHORIZATION_FAILED'));
  await expect(transact('a')).rejects.toMatchObject({ errorName: 'TOPIC_AUTHORIZATION_FAILED' });
  expect(asked).toEqual(['EndTransaction']);
  await transact('b');
  expect(batches.at(-1)).toMatchObject({ isTransactional: false, baseSequence: 0 });
});

test('without a clear answer the outcome is unknown, and nothing is sent before the epoch is raised', async () => {
  const stop = harness.cluster.intercept(onMethod('ProduceStream', { kind: 'drop-answer' }));
  await expect(transact('a')).rejects.toThrow(/may or may not have been committed/);
  stop();
  expect(asked).toEqual([]);
  const { producerEpoch = 0 } = batches[0] ?? {};
  await transact('b');
  expect(asked).toEqual(['InitTransactions']);
  expect(batches.at(-1)?.producerEpoch).toBeGreaterThan(producerEpoch);
});

test('an answer that is lost once costs nothing: the leader knows the batch', async () => {
  harness.cluster.intercept(times(1, onMethod('ProduceStream', { kind: 'disconnect-after' })));
  await transact('a');
  expect(harness.cluster.partition('out', 0).batches).toHaveLength(2);
  expect(asked).toEqual([]);
});

test('after a long pause, when logs may have forgotten the producer, its sequences begin again', async () => {
  await transact('a');
  harness.environment.time.advance(600_001);
  await transact('b');
  expect(asked).toEqual(['InitTransactions']);
  expect(batches.at(-1)).toMatchObject({ baseSequence: 0 });
});
