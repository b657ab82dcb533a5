/** Which producers go on at a gateway that has not seen them begin. */
import { BarnabasError, errorToProto, v1 } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import type { ServiceClient } from '@barnabas/rpc';
import { coded } from '../listener/apis.js';
import { KafkaTransactions } from './transactions.js';

/** Gives each transaction the next epoch, up to the last. */
const service = {
  initTransactions: async () => v1.InitTransactionsResponse.create({ producerId: 8, producerEpoch: 0 }),
  endTransaction: async ({ producerId, producerEpoch }: v1.EndTransactionRequest) =>
    v1.EndTransactionResponse.create({ producerId, producerEpoch: producerEpoch === 9 ? -1 : producerEpoch + 1 }),
} as unknown as ServiceClient<v1.TransactionServiceDefinition>;

const fenced = /another producer/i;
const learning = { commit: true, learns: true };

test('a client that learns its epochs goes on at any gateway', async () => {
  const [one, other] = [new KafkaTransactions(), new KafkaTransactions()];
  await one.init(service, 'pay', 1_000);
  expect(await one.end(service, 'pay', one.get('pay', 8, 0), learning)).toMatchObject({ clientId: 8, clientEpoch: 1 });
  expect(await other.end(service, 'pay', other.get('pay', 8, 1), learning)).toMatchObject({ clientEpoch: 2 });
  // The answer was lost: the coordinator hears the same again.
  expect(other.get('pay', 8, 1)).toMatchObject({ producerId: 8, epoch: 1 });
  expect(() => other.get('pay', 8, 0)).toThrow(fenced);
  expect(one.get('pay', 8, 5)).toMatchObject({ producerId: 8, epoch: 5 });
  // No epoch is left: it goes on as another producer.
  expect(await one.end(service, 'pay', one.get('pay', 8, 9), learning)).toMatchObject({ clientId: 8, clientEpoch: 0 });
});

test('a client that keeps its epoch is known by that', async () => {
  const transactions = new KafkaTransactions();
  await transactions.init(service, 'pay', 1_000);
  const ended = await transactions.end(service, 'pay', transactions.get('pay', 8, 0), { commit: true, learns: false });
  expect(ended).toMatchObject({ clientEpoch: 0, epoch: 1 });
  expect(transactions.get('pay', 8, 0)).toBe(ended);
  expect(() => transactions.get('pay', 7, 3)).toThrow(fenced);
});

test('what one claims to be refuses no other', async () => {
  const transactions = new KafkaTransactions();
  await transactions.init(service, 'pay', 1_000);
  expect(transactions.get('pay', 99, 0)).toMatchObject({ producerId: 99 });
  expect(transactions.get('pay', 8, 0)).toMatchObject({ producerId: 8, epoch: 0 });
  const elsewhere = new KafkaTransactions();
  elsewhere.get('pay', 99, 0);
  expect(elsewhere.get('pay', 8, 0)).toMatchObject({ producerId: 8, epoch: 0 });
});

describe('the coordinator tells whether a producer may write', () => {
  const codeOf = async (found: Partial<v1.DescribedTransaction>, producerEpoch: number) => {
    const transactions = [v1.DescribedTransaction.create({ transactionalId: 'pay', ...found })];
    const coordinator = { describeTransactions: async () => v1.DescribeTransactionsResponse.create({ transactions }) };
    const producer = { transactionalId: 'pay', producerId: 8, producerEpoch };
    return await coded(() => new KafkaTransactions().check(coordinator, producer));
  };
  const ending = { producerId: 8, producerEpoch: 3, beganEpoch: 0 };
  const failed = (name: ErrorName) => ({ error: errorToProto(new BarnabasError(name, 'so')) });

  test.each([
    ['one that has just begun', { producerId: 8, producerEpoch: 0, beganEpoch: 0 }, 0, 'NONE'],
    ['one that keeps its epoch', { producerId: 8, producerEpoch: 3, beganEpoch: 0 }, 0, 'NONE'],
    ['one that learns its epochs', { producerId: 8, producerEpoch: 3, beganEpoch: 0 }, 3, 'NONE'],
    ['one that is replaced', { producerId: 8, producerEpoch: 3, beganEpoch: 3 }, 0, 'PRODUCER_FENCED'],
    ['one whose transaction has timed out', { producerId: 8, producerEpoch: 1 }, 0, 'PRODUCER_FENCED'],
    ['one with another id', { producerId: 9, producerEpoch: 0, beganEpoch: 0 }, 0, 'INVALID_PRODUCER_ID_MAPPING'],
    ['one that has never begun', failed('TRANSACTIONAL_ID_NOT_FOUND'), 0, 'INVALID_PRODUCER_ID_MAPPING'],
    ['one without access', failed('TRANSACTIONAL_ID_AUTHORIZATION_FAILED'), 0, 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'],
    [
      'any, while the coordinator is loading',
      failed('COORDINATOR_LOAD_IN_PROGRESS'),
      0,
      'COORDINATOR_LOAD_IN_PROGRESS',
    ],
    [
      'one whose commit markers are being written',
      { ...ending, state: v1.TransactionState.PREPARE_COMMIT },
      0,
      'CONCURRENT_TRANSACTIONS',
    ],
    [
      'one whose abort markers are being written',
      { ...ending, state: v1.TransactionState.PREPARE_ABORT },
      0,
      'CONCURRENT_TRANSACTIONS',
    ],
  ] as const)('%s', async (_, found, producerEpoch, expected) => {
    expect(v1.ErrorCode[await codeOf(found, producerEpoch)]).toBe(expected);
  });
});

test('a client that has not heard of its commit is not told that it has aborted', async () => {
  let state = v1.TransactionState.COMPLETE_COMMIT;
  const describeTransactions = async () => ({
    transactions: [v1.DescribedTransaction.create({ producerId: 8, producerEpoch: 1, beganEpoch: 0, state })],
  });
  const coordinator = { ...service, describeTransactions };
  const abortAfter = async (between: (transactions: KafkaTransactions) => unknown): Promise<number> => {
    const transactions = new KafkaTransactions();
    await transactions.init(coordinator, 'pay', 1_000);
    const end = (commit: boolean) =>
      transactions.end(coordinator, 'pay', transactions.get('pay', 8, 0), { commit, learns: false });
    await end(true);
    await between(transactions);
    return coded(async () => void (await end(false)));
  };
  expect(await abortAfter(() => {})).toBe(v1.ErrorCode.INVALID_TXN_STATE);
  const producer = { transactionalId: 'pay', producerId: 8, producerEpoch: 0 };
  expect(await abortAfter((transactions) => transactions.check(coordinator, producer))).toBe(0);
  // It has begun the next one at another node.
  expect(await abortAfter(() => (state = v1.TransactionState.ONGOING))).toBe(0);
});
