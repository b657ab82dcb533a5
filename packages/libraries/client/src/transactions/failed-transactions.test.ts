/** A failed transaction can only be aborted, and unsent batches must not delay the abort. */
import type { ErrorName } from '@barnabas/protocol';
import type { Producer } from '../producer/producer.js';
import { Harness, times } from '../testing/index.js';
import type { Interception } from '../testing/index.js';

let harness: Harness;
let producer: Producer;

beforeEach(() => {
  harness = new Harness({ topics: { out: 1, other: 1 } });
  producer = harness.client.producer({ transactionalId: 'x', batchSize: 200, lingerMs: 0 });
});

afterEach(() => harness.close());

/** The outcome of each record: an error name, or undefined if it was written. */
function sendMany(topic: string, count: number): Promise<(ErrorName | undefined)[]> {
  const sent = Array.from({ length: count }, (_, index) =>
    producer.send({ topic, value: `${index}`.padEnd(150) }).then(
      () => undefined,
      (error: { readonly errorName: ErrorName }) => error.errorName,
    ),
  );
  return Promise.all(sent);
}

const reject = (error: ErrorName): Interception => ({ kind: 'entries', error: () => error });

test.each<ErrorName>(['INVALID_TXN_STATE', 'PRODUCER_FENCED', 'INVALID_PRODUCER_EPOCH', 'TOPIC_AUTHORIZATION_FAILED'])(
  'after %s, the transaction and its queued batches fail immediately',
  async (error) => {
    const { time } = harness.environment;
    await harness.run(producer.initTransactions());
    producer.beginTransaction();
    harness.cluster.intercept(times(1, ({ method }) => (method === 'ProduceStream' ? reject(error) : undefined)));
    const startedMs = time.monotonic();
    const outcomes = sendMany('out', 50);
    await expect(harness.run(producer.commitTransaction())).rejects.toMatchObject({ errorName: error });
    const names = await harness.run(outcomes);
    expect(new Set(names.slice(10))).toEqual(new Set([error]));
    // Later records are not sent either, not even to other partitions.
    expect(await harness.run(sendMany('other', 1))).toEqual([error]);
    expect(time.monotonic() - startedMs).toBeLessThan(1_000);

    await harness.run(producer.abortTransaction());
    producer.beginTransaction();
    const next = sendMany('out', 50);
    await harness.run(producer.commitTransaction());
    expect(new Set(await next)).toEqual(new Set([undefined]));
  },
);
