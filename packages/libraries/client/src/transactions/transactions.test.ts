/**
 * A transactional consume-transform-produce loop under faults. The application continues after any transaction
 * error, and each record must end up in exactly one committed transaction.
 */
import { decodeRecords, readBatchHeader } from '@barnabas/protocol';
import type { Consumer } from '../consumer/consumer.js';
import type { Producer } from '../producer/producer.js';
import { Harness, onMethod } from '../testing/index.js';
import type { HarnessOptions, Interception } from '../testing/index.js';

const TIMEOUT_MS = 2_000;

let harness: Harness;
let producer: Producer;
let consumer: Consumer;

/** Three records, each in a batch of its own. */
async function begin(options: HarnessOptions = {}): Promise<void> {
  harness = new Harness({ topics: { in: 1, out: 1 }, client: { requestTimeoutMs: TIMEOUT_MS / 2 }, ...options });
  const source = harness.client.producer({ lingerMs: 0 });
  for (const value of ['a', 'b', 'c']) await harness.run(source.send({ topic: 'in', value }));
  producer = harness.client.producer({ transactionalId: 'x', lingerMs: 0, maxBlockMs: TIMEOUT_MS });
  const timeouts = { defaultApiTimeoutMs: TIMEOUT_MS };
  consumer = harness.client.consumer({
    groupId: 'g',
    autoOffsetReset: 'earliest',
    enableAutoCommit: false,
    maxPartitionFetchBytes: 1,
    ...timeouts,
  });
  consumer.subscribe('in');
}

afterEach(() => harness.close());

/** Keeps consuming after any transaction error until all records are committed. Returns the number of attempts. */
async function processAll(onAttempt: (attempt: number) => void = () => undefined): Promise<number> {
  let attempts = 0;
  for await (const batch of consumer.batches()) {
    onAttempt(attempts++);
    const work = producer.transaction(async (transaction) => {
      await transaction.sendOffsets(consumer);
      for (const { value } of batch) void transaction.send({ topic: 'out', value });
    });
    await work.catch(() => undefined);
    if (harness.cluster.groups.committed('g', 'in') === 3 || attempts > 12) break;
  }
  return attempts;
}

/** The records that a read_committed consumer sees. */
function committed(): string {
  const { transactions } = harness.cluster;
  const batches = harness.cluster.partition('out', 0).batches;
  const seen = batches.filter((batch) => transactions.isCommitted(readBatchHeader(batch)));
  return seen.flatMap((batch) => decodeRecords(batch).map(({ value }) => String(value))).join('');
}

test('a consume-transform-produce loop commits each record in exactly one transaction', async () => {
  await begin();
  expect(await harness.run(processAll())).toBe(3);
  expect(committed()).toBe('abc');
});

/** A non-retriable error, for cases in which only one request should fail. */
const REJECTED: Interception = { kind: 'error', error: 'CLUSTER_AUTHORIZATION_FAILED' };

interface Fault {
  readonly method: string;
  readonly interception: Interception;
  /** The number of transactions that the fault lasts, after the first. */
  readonly turns: number;
}

test.each<[string, Fault[]]>([
  ['the offset commit is rejected', [{ method: 'CommitOffsets', interception: REJECTED, turns: 1 }]],
  ['a commit request is lost', [{ method: 'EndTransaction', interception: { kind: 'drop' }, turns: 1 }]],
  ['a commit response is lost', [{ method: 'EndTransaction', interception: { kind: 'drop-answer' }, turns: 1 }]],
  [
    'commit responses are lost repeatedly',
    [{ method: 'EndTransaction', interception: { kind: 'drop-answer' }, turns: 3 }],
  ],
  [
    'an abort is lost and the next transaction cannot begin',
    [
      { method: 'CommitOffsets', interception: REJECTED, turns: 1 },
      { method: 'EndTransaction', interception: { kind: 'drop' }, turns: 1 },
      { method: 'InitTransactions', interception: REJECTED, turns: 2 },
    ],
  ],
])('a consume-transform-produce loop skips no record and commits none twice when %s', async (_, faults) => {
  await begin();
  const stops = new Map<string, () => void>();
  await harness.run(
    processAll((attempt) => {
      for (const { method, interception, turns } of faults) {
        if (attempt === 1) stops.set(method, harness.cluster.intercept(onMethod(method, interception)));
        if (attempt === 1 + turns) stops.get(method)?.();
      }
    }),
  );
  expect(committed()).toBe('abc');
});

test('a transaction covers the record at which its loop ended with a break', async () => {
  await begin();
  for (let round = 0; round < 3; round++) {
    const work = producer.transaction(async (transaction) => {
      for await (const { value } of consumer) {
        void transaction.send({ topic: 'out', value });
        break;
      }
      await transaction.sendOffsets(consumer);
    });
    await harness.run(work);
  }
  expect([committed(), harness.cluster.groups.committed('g', 'in')]).toEqual(['abc', 3]);
});
