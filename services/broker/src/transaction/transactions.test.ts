/** Transactions through the RPCs of one broker: isolation, fencing and timeouts. */
import { TRANSACTION_VERSION } from '@barnabas/metadata';
import { BatchBuilder, internal, markerRecord, v1 } from '@barnabas/protocol';
import type { ServiceClient } from '@barnabas/rpc';
import { until } from '../../../../test/support/until.js';
import { RecordedStream, batchEntry, errorCodeOf, produceRequest } from '../test-kit/requests.js';
import { BROKER_ADDRESS, TestBroker } from '../test-kit/test-broker.js';

const { READ_COMMITTED, READ_UNCOMMITTED } = v1.IsolationLevel;

let broker: TestBroker;
let topicId: string;
let transactions: ServiceClient<typeof v1.TransactionServiceDefinition>;

beforeEach(async () => {
  broker = await TestBroker.start({ config: { 'transaction.state.log.num.partitions': 2 } });
  await broker.controller.setFeatureLevel(TRANSACTION_VERSION, 2);
  topicId = await broker.topic('orders', 2);
  transactions = broker.connector.channel(BROKER_ADDRESS).client(v1.TransactionServiceDefinition);
});
afterEach(() => broker.stop());

/** A minimal transactional producer that uses the RPCs directly. */
class WireProducer {
  producerId = -1;
  producerEpoch = -1;
  readonly sequences = new Map<number, number>();

  constructor(readonly transactionalId: string) {}

  async init(timeoutMs = 0): Promise<this> {
    const request = { transactionalId: this.transactionalId, transactionTimeoutMs: timeoutMs };
    const response = await withRetries(() =>
      transactions.initTransactions(v1.InitTransactionsRequest.create({ ...request })),
    );
    this.#take(response);
    return this;
  }

  async send(
    value: string,
    partition = 0,
    change: { producerEpoch?: number; isTransactional?: boolean; isControl?: boolean } = {},
    registersPartitions = false,
  ): Promise<string | undefined> {
    const baseSequence = this.sequences.get(partition) ?? 0;
    this.sequences.set(partition, baseSequence + 1);
    const builder = new BatchBuilder({ maxBytes: 10_000 });
    const timestamp = Date.now();
    builder.tryAppend(
      change.isControl === true
        ? markerRecord({ outcome: 'commit', coordinatorEpoch: -1, timestamp })
        : { key: null, value: Buffer.from(value), headers: [], timestamp },
    );
    const { producerId, producerEpoch, transactionalId } = this;
    const producer = { producerId, producerEpoch, baseSequence, isTransactional: true, ...change };
    const entries = [batchEntry('orders', builder.build(producer), partition)];
    const request = { ...produceRequest(entries), transactionalId, registersPartitions };
    const { results } = await broker.log.produce(request);
    return errorCodeOf(results[0]?.error);
  }

  /** Sends a record in a transaction that the partition leader may commit. */
  sendTo(partition: number, value: string): Promise<string | undefined> {
    return this.send(value, partition, {}, true);
  }

  commitAt(partition: number): Promise<string | undefined> {
    return this.send('', partition, { isControl: true }, true);
  }

  async end(commit: boolean, keepsPartitions = false): Promise<string | undefined> {
    const { transactionalId, producerId, producerEpoch } = this;
    const request = { transactionalId, producerId, producerEpoch, commit, keepsPartitions };
    const response = await transactions.endTransaction(request);
    if (response.error === undefined) this.#take(response);
    return errorCodeOf(response.error);
  }

  #take({ producerId, producerEpoch, error }: v1.InitTransactionsResponse): void {
    expect(error).toBeUndefined();
    Object.assign(this, { producerId, producerEpoch });
    this.sequences.clear();
  }
}

/** Retries a call while the coordinator is loading. */
async function withRetries<T extends { error: v1.Error | undefined }>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    const response = await call();
    if (errorCodeOf(response.error) !== 'COORDINATOR_LOAD_IN_PROGRESS') return response;
    await new Promise((resolve) => setImmediate(resolve));
  }
}

async function read(isolationLevel: v1.IsolationLevel, partition = 0): Promise<string[]> {
  const start: v1.StartPosition = { position: { $case: 'earliest', earliest: true } };
  const request = { topic: 'orders', partitions: [partition], start, stopAtEnd: true, isolationLevel };
  const consumed = new RecordedStream<v1.ConsumeResponse, never>(
    broker.log.consume(v1.ConsumeRequest.create({ ...request })),
  );
  expect(await consumed.end()).toBeUndefined();
  return consumed.messages.flatMap(({ records }) => records.map(({ value }) => String(value)));
}

test('read_committed consumers see a transaction only after its commit, in log order', async () => {
  const producer = await new WireProducer('p').init();
  expect([await producer.send('a'), await producer.send('b', 1), await producer.send('c')]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
  await broker.log.produce(produceRequest([batchEntry('orders', plainBatch('behind'))]));
  expect(await read(READ_UNCOMMITTED)).toEqual(['a', 'c', 'behind']);
  expect(await read(READ_COMMITTED)).toEqual([]);
  expect(await producer.end(true)).toBeUndefined();
  expect([await read(READ_COMMITTED), await read(READ_COMMITTED, 1)]).toEqual([['a', 'c', 'behind'], ['b']]);
});

test('read_committed consumers never see aborted records', async () => {
  const producer = await new WireProducer('p').init();
  await producer.send('no');
  expect(await producer.end(false)).toBeUndefined();
  await producer.send('yes');
  expect(await producer.end(true)).toBeUndefined();
  expect(await read(READ_UNCOMMITTED)).toEqual(['no', 'yes']);
  expect(await read(READ_COMMITTED)).toEqual(['yes']);
});

test('rejects a late record from an ended transaction, so that it cannot join the next one', async () => {
  const producer = await new WireProducer('p').init();
  await producer.send('in time');
  const { producerEpoch } = producer;
  expect(await producer.end(true)).toBeUndefined();
  expect(await producer.send('late', 0, { producerEpoch })).toMatch(/PRODUCER_FENCED|INVALID_PRODUCER_EPOCH/);
  producer.sequences.clear();
  expect(await producer.send('late elsewhere', 1, { producerEpoch })).toMatch(/PRODUCER_FENCED|INVALID_PRODUCER_EPOCH/);
  producer.sequences.clear();
  expect([await producer.send('next'), await producer.end(true)]).toEqual([undefined, undefined]);
  expect(await read(READ_UNCOMMITTED)).toEqual(['in time', 'next']);
});

test('a new producer fences the previous one and aborts its open transaction', async () => {
  const first = await new WireProducer('p').init();
  await first.send('left open');
  const second = await new WireProducer('p').init();
  expect(second.producerEpoch).toBeGreaterThan(first.producerEpoch);
  expect(await first.send('zombie')).toMatch(/PRODUCER_FENCED|INVALID_PRODUCER_EPOCH/);
  expect(await first.end(true)).toBe('PRODUCER_FENCED');
  await second.send('of the second');
  expect(await second.end(true)).toBeUndefined();
  expect(await read(READ_COMMITTED)).toEqual(['of the second']);
});

test('a retried commit returns the same response, and a later abort is rejected', async () => {
  const producer = await new WireProducer('p').init();
  await producer.send('a');
  const { transactionalId, producerId, producerEpoch } = producer;
  const call = (commit: boolean) => transactions.endTransaction({ transactionalId, producerId, producerEpoch, commit });
  const first = await call(true);
  expect(await call(true)).toEqual(first);
  expect(errorCodeOf((await call(false)).error)).toBe('INVALID_TXN_STATE');
  expect(await read(READ_COMMITTED)).toEqual(['a']);
});

test('aborts a transaction that exceeds its timeout', async () => {
  const producer = await new WireProducer('p').init(50);
  await producer.send('slow');
  let state: v1.TransactionState | undefined;
  const refreshState = async (): Promise<void> => {
    const { transactions: found } = await transactions.describeTransactions({ transactionalIds: ['p'] });
    state = found[0]?.state;
  };
  while (state !== v1.TransactionState.COMPLETE_ABORT) await refreshState();
  expect(await producer.end(true)).toBe('INVALID_TXN_STATE');
  expect(await read(READ_COMMITTED)).toEqual([]);
});

const partition = { topic: 'orders', topicId: '', partition: 0 };

/** Commits an offset of group g with the producer's transaction. */
async function commitOffset({ transactionalId, producerId, producerEpoch }: WireProducer, offset: number) {
  const request = v1.CommitOffsetsRequest.create({
    groupId: 'g',
    memberEpoch: -1,
    transaction: { transactionalId, producerId, producerEpoch },
    offsets: [{ partition, offset, leaderEpoch: undefined, metadata: '', rewinds: undefined }],
  });
  const { error, results } = await withRetries(() => broker.groups.commitOffsets(request));
  expect([errorCodeOf(error), errorCodeOf(results[0]?.error)]).toEqual([undefined, undefined]);
}

async function committedOffset(): Promise<number | undefined> {
  const request = v1.FetchOffsetsRequest.create({ groupId: 'g', partitions: [partition] });
  return (await broker.groups.fetchOffsets(request)).offsets[0]?.offset;
}

test('offsets become visible when their transaction commits, and are discarded when it aborts', async () => {
  const producer = await new WireProducer('p').init();
  await commitOffset(producer, 5);
  expect(await committedOffset()).toBe(-1);
  expect(await producer.end(true)).toBeUndefined();
  expect(await committedOffset()).toBe(5);
  await commitOffset(producer, 9);
  expect(await producer.end(false)).toBeUndefined();
  expect(await committedOffset()).toBe(5);
});

test('an operator can list, describe and abort a hanging transaction', async () => {
  const producer = await new WireProducer('p').init();
  await producer.send('hangs');
  const { transactions: listed } = await transactions.listTransactions(
    v1.ListTransactionsRequest.create({ states: [v1.TransactionState.ONGOING] }),
  );
  expect(listed).toMatchObject([{ transactionalId: 'p', producerId: producer.producerId, coordinatorId: 1 }]);
  const describe = async () =>
    (await transactions.describeProducers({ partitions: [{ topic: 'orders', partition: 0 }] })).partitions[0];
  expect((await describe())?.producers).toMatchObject([{ transactionStartOffset: 0 }]);
  expect((await transactions.abortTransaction(v1.AbortTransactionRequest.create({ transactionalId: 'p' }))).error).toBe(
    undefined,
  );
  await until(async () => ((await describe())?.producers[0]?.transactionStartOffset ?? 0) < 0);
  expect(await read(READ_COMMITTED)).toEqual([]);
});

test('a transactional producer’s batch without the transactional flag commits on its own, unless the producer is fenced', async () => {
  const singleBatch = { isTransactional: false };
  const earlyResult = await new WireProducer('p').init();
  expect(await earlyResult.send('too early', 0, singleBatch)).toBe('UNSUPPORTED_VERSION');
  await broker.controller.setFeatureLevel(TRANSACTION_VERSION, 4);
  const first = await new WireProducer('p').init();
  expect([await first.send('a', 0, singleBatch), await first.send('b', 0, singleBatch)]).toEqual([
    undefined,
    undefined,
  ]);
  expect(await read(READ_COMMITTED)).toEqual(['a', 'b']);
  // The sequence numbers continue in a regular transaction with the same epoch.
  await first.send('no');
  expect(await first.end(false)).toBeUndefined();
  expect(await first.send('c', 0, singleBatch)).toBeUndefined();
  const second = await new WireProducer('p').init();
  expect(await first.send('late', 0, singleBatch)).toMatch(/PRODUCER_FENCED|INVALID_PRODUCER_EPOCH/);
  expect(await second.send('d', 0, singleBatch)).toBeUndefined();
  expect(await read(READ_COMMITTED)).toEqual(['a', 'b', 'c', 'd']);
});

describe('transactions that a partition leader may commit', () => {
  const FENCED = /PRODUCER_FENCED|INVALID_PRODUCER_EPOCH/;
  const transactionState = async (): Promise<v1.TransactionState | undefined> =>
    (await transactions.describeTransactions({ transactionalIds: ['p'] })).transactions[0]?.state;
  const setFeatureLevel = async (to: number): Promise<void> => {
    await broker.controller.setFeatureLevel(TRANSACTION_VERSION, to);
  };

  test('committing a transaction at the partition leader requires transaction.version 5', async () => {
    await setFeatureLevel(4);
    const producer = await new WireProducer('p').init();
    expect(await producer.sendTo(0, 'too early')).toBe('UNSUPPORTED_VERSION');
  });

  test('the leader commits a single-partition transaction without the coordinator or an epoch bump', async () => {
    await setFeatureLevel(5);
    const producer = await new WireProducer('p').init();
    expect([await producer.sendTo(0, 'a'), await producer.sendTo(0, 'b')]).toEqual([undefined, undefined]);
    expect(await read(READ_COMMITTED)).toEqual([]);
    expect(await producer.commitAt(0)).toBeUndefined();
    expect(await read(READ_COMMITTED)).toEqual(['a', 'b']);
    expect(await producer.sendTo(0, 'c')).toBeUndefined();
    expect(await read(READ_COMMITTED)).toEqual(['a', 'b']);
    expect(await producer.commitAt(0)).toBeUndefined();
    expect(await read(READ_COMMITTED)).toEqual(['a', 'b', 'c']);
    expect(await transactionState()).toBe(v1.TransactionState.EMPTY);
  });

  test('the coordinator commits or aborts a multi-partition transaction', async () => {
    await setFeatureLevel(5);
    const producer = await new WireProducer('p').init();
    expect([await producer.sendTo(0, 'a'), await producer.sendTo(1, 'b')]).toEqual([undefined, undefined]);
    expect(await producer.end(true)).toBeUndefined();
    expect([await producer.sendTo(0, 'no'), await producer.sendTo(1, 'no')]).toEqual([undefined, undefined]);
    expect(await producer.end(false)).toBeUndefined();
    expect([await read(READ_COMMITTED), await read(READ_COMMITTED, 1)]).toEqual([['a'], ['b']]);
  });

  test('partitions stay registered for a producer’s next transaction, and a new producer fences the old one on them', async () => {
    await setFeatureLevel(5);
    const first = await new WireProducer('p').init();
    expect([await first.sendTo(0, 'a'), await first.end(true, true)]).toEqual([undefined, undefined]);
    const describeTransaction = async () =>
      (await transactions.describeTransactions({ transactionalIds: ['p'] })).transactions[0];
    expect(await describeTransaction()).toMatchObject({
      state: v1.TransactionState.COMPLETE_COMMIT,
      partitions: [{ topic: 'orders', partition: 0 }],
    });
    expect([await first.sendTo(0, 'b'), await first.sendTo(1, 'b')]).toEqual([undefined, undefined]);
    expect(await first.end(true, true)).toBeUndefined();
    await first.sendTo(1, 'left open');
    const second = await new WireProducer('p').init();
    expect([await first.sendTo(0, 'late'), await first.commitAt(1)]).toEqual([
      expect.stringMatching(FENCED),
      expect.stringMatching(FENCED),
    ]);
    expect([await second.sendTo(1, 'c'), await second.commitAt(1)]).toEqual([undefined, undefined]);
    expect([await read(READ_COMMITTED), await read(READ_COMMITTED, 1)]).toEqual([
      ['a', 'b'],
      ['b', 'c'],
    ]);
  });

  test('a repeated end-of-transaction request does not end the producer’s next transaction', async () => {
    await setFeatureLevel(5);
    const producer = await new WireProducer('p').init();
    expect([await producer.send('a'), await producer.end(true)]).toEqual([undefined, undefined]);
    await producer.send('b');
    const participants = broker.connector
      .channel(BROKER_ADDRESS)
      .client(internal.TransactionParticipantServiceDefinition);
    const request = internal.EndPartsRequest.create({
      producerId: producer.producerId,
      producerEpoch: producer.producerEpoch,
      committed: true,
      keepsPartitions: true,
      partitions: [{ topicId, partitions: [0, 1] }],
    });
    expect(await participants.endParts(request)).toMatchObject({ failures: [], kept: [{ topicId, partitions: [0] }] });
    expect(await read(READ_COMMITTED)).toEqual(['a']);
  });

  test('offsets commit in a group that stayed registered from the previous transaction, and abort at the transaction timeout', async () => {
    await setFeatureLevel(5);
    const producer = await new WireProducer('p').init(2_000);
    await commitOffset(producer, 5);
    expect(await producer.end(true, true)).toBeUndefined();
    await commitOffset(producer, 7);
    // The transaction coordinator was not involved.
    expect(await transactionState()).toBe(v1.TransactionState.COMPLETE_COMMIT);
    expect(await committedOffset()).toBe(5);
    expect(await producer.end(true, true)).toBeUndefined();
    expect(await committedOffset()).toBe(7);
    await commitOffset(producer, 9);
    while ((await transactionState()) !== v1.TransactionState.COMPLETE_ABORT);
    expect(await producer.end(true)).toBe('INVALID_TXN_STATE');
    expect(await committedOffset()).toBe(7);
  });

  test('a new producer aborts the open transaction, and a late commit marker is rejected', async () => {
    await setFeatureLevel(5);
    const first = await new WireProducer('p').init();
    await first.sendTo(0, 'left open');
    const second = await new WireProducer('p').init();
    expect(await first.commitAt(0)).toMatch(FENCED);
    expect([await second.sendTo(0, 'b'), await second.commitAt(0)]).toEqual([undefined, undefined]);
    expect(await read(READ_COMMITTED)).toEqual(['b']);
  });

  test('a transaction that only the partition leader tracks is aborted when it exceeds its timeout', async () => {
    await setFeatureLevel(5);
    const producer = await new WireProducer('p').init(50);
    await producer.sendTo(0, 'slow');
    while ((await transactionState()) !== v1.TransactionState.COMPLETE_ABORT);
    expect(await producer.commitAt(0)).toMatch(FENCED);
    expect(await read(READ_COMMITTED)).toEqual([]);
  });
});

test('rejects transactions with UNSUPPORTED_VERSION while transaction.version is 0', async () => {
  await broker.controller.setFeatureLevel(TRANSACTION_VERSION, 0);
  const { error } = await transactions.initTransactions(v1.InitTransactionsRequest.create({ transactionalId: 'p' }));
  expect(errorCodeOf(error)).toBe('UNSUPPORTED_VERSION');
});

function plainBatch(value: string): Buffer {
  const builder = new BatchBuilder({ maxBytes: 10_000 });
  builder.tryAppend({ key: null, value: Buffer.from(value), headers: [], timestamp: Date.now() });
  return builder.build();
}
