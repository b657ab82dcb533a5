/** The TransactStream RPC, in which each stream is one transaction, and the unary Transact RPC. */
import { TRANSACTION_VERSION } from '@barnabas/metadata';
import { v1 } from '@barnabas/protocol';
import { RecordedStream } from '../test-kit/requests.js';
import { BROKER_ADDRESS, TestBroker } from '../test-kit/test-broker.js';

let broker: TestBroker;

beforeEach(async () => {
  broker = await TestBroker.start({
    config: { 'transaction.state.log.num.partitions': 1, 'transaction.two.phase.commit.enable': true },
  });
  await broker.controller.setFeatureLevel(TRANSACTION_VERSION, 4);
  await broker.topic('orders');
});
afterEach(() => broker.stop());

type Request = Partial<v1.TransactRequest>;

const BEGIN: Request = { transactionalId: 'thin' };
const COMMIT: Request = { commit: true };

function records(...values: string[]): Request {
  const created = values.map((value) => v1.Record.create({ value: Buffer.from(value) }));
  return { records: [v1.TransactRecords.create({ topic: 'orders', partition: 0, records: created })] };
}

function offsets(offset: number): Request {
  const position = v1.SubscribePosition.create({ topic: 'orders', partition: 0, offset });
  return { offsets: [v1.TransactOffsets.create({ groupId: 'g', positions: [position] })] };
}

async function transact(...requests: Request[]): Promise<string | boolean | undefined> {
  const client = broker.connector.channel(BROKER_ADDRESS).client(v1.TransactionServiceDefinition);
  const stream = client.transactStream();
  const recorded = new RecordedStream(stream);
  for (const request of requests) stream.write(v1.TransactRequest.create(request));
  stream.end();
  const error = await recorded.end();
  return error?.errorName ?? recorded.messages[0]?.committed;
}

async function committed(): Promise<[string[], number | undefined]> {
  const request = v1.ConsumeRequest.create({
    topic: 'orders',
    stopAtEnd: true,
    isolationLevel: v1.IsolationLevel.READ_COMMITTED,
    start: { position: { $case: 'earliest', earliest: true } },
  });
  const consumed = new RecordedStream<v1.ConsumeResponse, never>(broker.log.consume(request));
  await consumed.end();
  const partitions = [{ topic: 'orders', topicId: '', partition: 0 }];
  const found = await broker.groups.fetchOffsets(v1.FetchOffsetsRequest.create({ groupId: 'g', partitions }));
  const values = consumed.messages.flatMap((message) => message.records.map(({ value }) => String(value)));
  return [values, found.offsets[0]?.offset];
}

test('a streaming Transact call commits its records together with its consumer offsets', async () => {
  expect(await transact(BEGIN, records('a', 'b'), offsets(7), records('c'), COMMIT)).toBe(true);
  expect(await committed()).toEqual([['a', 'b', 'c'], 7]);
});

test('a unary Transact call commits records and consumer offsets together', async () => {
  const client = broker.connector.channel(BROKER_ADDRESS).client(v1.TransactionServiceDefinition);
  const request = v1.TransactRequest.create({ ...BEGIN, ...records('a'), ...offsets(3) });
  expect(await client.transact(request)).toMatchObject({ committed: true });
  expect(await committed()).toEqual([['a'], 3]);
  await expect(client.transact(v1.TransactRequest.create())).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
});

test('consecutive single-partition transactions write no markers after the first', async () => {
  const client = broker.connector.channel(BROKER_ADDRESS).client(v1.TransactionServiceDefinition);
  const send = (value: string, more: Request = {}) =>
    client.transact(v1.TransactRequest.create({ ...BEGIN, ...records(value), ...more }));
  for (const value of ['a', 'b', 'c', 'd']) await send(value);
  const ends = async () => {
    const partitions = [{ topic: 'orders', partition: 0 }];
    return (await client.describeProducers({ partitions })).partitions[0]?.producers[0];
  };
  // The first transaction has a marker. The others share an epoch and continue its sequence numbers.
  expect(await ends()).toMatchObject({ lastSequence: 2, transactionStartOffset: -1 });
  // Another producer takes the transactional id, so the next call re-initializes and writes once.
  await client.initTransactions(v1.InitTransactionsRequest.create({ transactionalId: 'thin' }));
  await send('e');
  await send('f', offsets(5));
  await send('g');
  expect(await committed()).toEqual([['a', 'b', 'c', 'd', 'e', 'f', 'g'], 5]);
});

describe('a retried Transact call', () => {
  const send = (request: Request) =>
    broker.connector
      .channel(BROKER_ADDRESS)
      .client(v1.TransactionServiceDefinition)
      .transact(v1.TransactRequest.create({ ...BEGIN, ...request }));
  const call = (value: string): Request => ({ ...records(value), requestId: value });

  test('a retried Transact call commits once, whether the producer is cached or new', async () => {
    expect((await send(call('a'))).duplicate).toBeUndefined();
    expect(await send(call('a'))).toMatchObject({ committed: true, duplicate: true });
    await send(call('b'));
    await send(call('c'));
    expect((await send(call('a'))).duplicate).toBe(true);
    expect((await send(call('c'))).duplicate).toBe(true);
    expect(await transact({ ...BEGIN, ...call('b') }, COMMIT)).toBe(true);
    expect(await transact({ ...BEGIN, ...call('b') }, records('more'), COMMIT)).toBe('INVALID_REQUEST');
    expect((await send({ ...call('a'), transactionalId: 'other' })).duplicate).toBeUndefined();
    expect((await committed())[0]).toEqual(['a', 'b', 'c', 'a']);
  });

  test('a retried Transact call commits once if the first attempt is still in flight', async () => {
    const responses = await Promise.all([send(call('a')), send(call('a')), send(call('a'))]);
    expect(responses.map(({ duplicate }) => duplicate)).toEqual([undefined, true, true]);
    expect((await committed())[0]).toEqual(['a']);
  });

  test('a retried Transact call is a duplicate if another producer committed it, even though its expected end offset is now stale', async () => {
    await send(call('a'));
    const [part] = records('b').records ?? [];
    const conditional = { requestId: 'b', records: [v1.TransactRecords.create({ ...part, expectedEndOffset: 2 })] };
    // A stream has its own producer, so the cached one does not learn of this commit.
    expect(await transact({ ...BEGIN, ...conditional, ...COMMIT })).toBe(true);
    expect((await send(conditional)).duplicate).toBe(true);
    expect((await committed())[0]).toEqual(['a', 'b']);
  });

  test('a retried Transact call is executed if the first attempt was aborted', async () => {
    expect(await transact({ ...BEGIN, ...call('a') })).toBe('INVALID_TXN_STATE');
    expect((await send(call('a'))).duplicate).toBeUndefined();
    expect((await committed())[0]).toEqual(['a']);
  });

  test('Transact recognizes a duplicate among the last 64 commits', async () => {
    for (let n = 0; n <= 64; n++) await send(call(`${n}`));
    await transact(BEGIN, COMMIT);
    expect((await send(call('1'))).duplicate).toBe(true);
    expect((await send(call('0'))).duplicate).toBeUndefined();
  });

  test('a repeated Transact call without a request id or a group member writes its records again', async () => {
    for (const _ of [1, 2]) await send({ ...records('a'), ...offsets(1) });
    expect((await committed())[0]).toEqual(['a', 'a']);
  });

  test('Transact rejects an invalid request id', async () => {
    for (const request of [{ requestId: '' }, { requestId: 'x'.repeat(256) }, { requestId: 'a', prepare: true }]) {
      await expect(send(request)).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
    }
    expect(await transact(BEGIN, { requestId: 'late' })).toBe('INVALID_REQUEST');
  });
});

test('a prepared transaction stays open until CompleteTransaction', async () => {
  const client = broker.connector.channel(BROKER_ADDRESS).client(v1.TransactionServiceDefinition);
  const prepare = async (value: string) => {
    const request = v1.TransactRequest.create({ ...BEGIN, ...records(value), ...offsets(3), prepare: true });
    return (await client.transact(request)).preparedState;
  };
  const complete = (state: string) => client.completeTransaction({ transactionalId: 'thin', state });
  const state = await prepare('a');
  expect(await committed()).toEqual([[], -1]);
  expect(await complete(state)).toEqual({ committed: true, error: undefined });
  expect(await committed()).toEqual([['a'], 3]);
  await prepare('b');
  expect(await transact(BEGIN, records('c'), COMMIT)).toBe('INVALID_TXN_STATE');
  // The external database has stored only the first state token.
  expect(await complete(state)).toEqual({ committed: false, error: undefined });
  expect(await transact(BEGIN, records('d'), COMMIT)).toBe(true);
  expect((await committed())[0]).toEqual(['a', 'd']);
});

test('Transact aborts the whole transaction if an expected end offset does not match', async () => {
  const onlyAt = (expectedEndOffset: number, value: string): Request => ({
    records: [...(records(value).records ?? [])].map((item) => ({ ...item, expectedEndOffset })),
  });
  expect(await transact(BEGIN, onlyAt(0, 'a'), records('b'), COMMIT)).toBe(true);
  expect(await transact(BEGIN, records('c'), onlyAt(2, 'd'), COMMIT)).toBe('APPEND_CONFLICT');
  expect((await committed())[0]).toEqual(['a', 'b']);
});

test('Transact aborts the transaction if the stream ends without a commit', async () => {
  expect(await transact(BEGIN, records('a'), offsets(7))).toBe('INVALID_TXN_STATE');
  expect(await transact({ ...BEGIN, ...records('b'), ...COMMIT })).toBe(true);
  expect(await committed()).toEqual([['b'], -1]);
});

test('Transact rejects a stream that begins no transaction, or begins two', async () => {
  expect(await transact(records('a'), COMMIT)).toBe('INVALID_REQUEST');
  expect(await transact(BEGIN, BEGIN)).toBe('INVALID_REQUEST');
});
