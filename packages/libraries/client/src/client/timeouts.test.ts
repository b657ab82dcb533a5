/** Every client call ends within its timeout, even if no node responds. */
import type { BarnabasClient } from './barnabas-client.js';
import type { Consumer } from '../consumer/consumer.js';
import { Harness, settle } from '../testing/index.js';

const TIMEOUT_MS = 2_000;
/** Allowance for the timers of consecutive steps. */
const TOLERANCE_MS = 300;

const T0 = { topic: 't', partition: 0 };
const NEW = { topic: 'unknown', partition: 0 };

let harness: Harness;

afterEach(() => harness.close());

interface Fixture {
  readonly client: BarnabasClient;
  /** A member of a group that owns T0. */
  readonly member: Consumer;
  /** A consumer without a subscription. */
  readonly consumer: Consumer;
}

type Call = (requested: Fixture) => Promise<unknown>;

const CALLS: readonly [string, Call][] = [
  ['commit', ({ member }) => member.commit([{ ...T0, offset: 1 }])],
  [
    'a commit queued after another',
    ({ member }) => {
      member.commitAsync([{ ...T0, offset: 1 }], () => undefined);
      return member.commit([{ ...T0, offset: 1 }]);
    },
  ],
  ['committed', ({ member }) => member.committed([T0])],
  ['assign', ({ consumer }) => consumer.assign([T0])],
  ['assign of an unknown topic', ({ consumer }) => consumer.assign([NEW])],
  ['beginningOffsets', ({ consumer }) => consumer.beginningOffsets([T0])],
  ['offsetsForTimes', ({ consumer }) => consumer.offsetsForTimes([{ ...T0, timestamp: 5 }])],
  ['endOffsets of an unknown topic', ({ consumer }) => consumer.endOffsets([NEW])],
  ['unsubscribe', ({ member }) => member.unsubscribe()],
  ['partitionsFor', ({ client }) => client.producer({ maxBlockMs: TIMEOUT_MS }).partitionsFor('unknown')],
  ['listTopics', ({ client }) => client.admin().listTopics()],
  ['listOffsets', ({ client }) => client.admin().listOffsets([{ ...T0, spec: 'latest' }])],
  ['deleteRecords', ({ client }) => client.admin().deleteRecords([{ ...T0, beforeOffset: 1 }])],
  ['listGroups', ({ client }) => client.admin().listGroups()],
  ['describeGroups', ({ client }) => client.admin().describeGroups(['g'])],
  ['listGroupOffsets', ({ client }) => client.admin().listGroupOffsets('g')],
  ['alterGroupOffsets', ({ client }) => client.admin().alterGroupOffsets('g', [{ ...T0, offset: 1 }])],
  ['groupLag', ({ client }) => client.admin().groupLag(['g'])],
];

async function loseTheCluster(): Promise<Fixture> {
  harness = new Harness({
    topics: { t: 1 },
    client: { defaultApiTimeoutMs: TIMEOUT_MS, requestTimeoutMs: TIMEOUT_MS },
  });
  const { client, cluster } = harness;
  await harness.run(client.producer().send({ topic: 't', value: 'v' }));
  const options = { groupId: 'g', autoOffsetReset: 'earliest', defaultApiTimeoutMs: TIMEOUT_MS } as const;
  const member = client.consumer(options);
  member.subscribe('t');
  await harness.run(member[Symbol.asyncIterator]().next());
  cluster.stopBroker(1);
  await settle();
  return { client, member, consumer: client.consumer({ defaultApiTimeoutMs: TIMEOUT_MS }) };
}

async function timeOf(promise: Promise<unknown>): Promise<number> {
  const startedMs = harness.environment.time.monotonic();
  await harness.run(promise.catch(() => undefined));
  return harness.environment.time.monotonic() - startedMs;
}

test.each(CALLS)('%s ends within its timeout when no node responds', async (_, call) => {
  expect(await timeOf(call(await loseTheCluster()))).toBeLessThanOrEqual(TIMEOUT_MS + TOLERANCE_MS);
});

test('closing the client ends within its timeout despite unacknowledged records, a pending commit and a group membership', async () => {
  const { client, member } = await loseTheCluster();
  const failed = client
    .producer()
    .send({ topic: 't', value: 'lost' })
    .catch(() => undefined);
  member.commitAsync([{ ...T0, offset: 1 }], () => undefined);
  expect(await timeOf(client.close(1_000))).toBeLessThanOrEqual(1_000 + TOLERANCE_MS);
  await failed;
});

test('closing the client waits for the records that running consumer handlers send', async () => {
  harness = new Harness({ topics: { t: 1, out: 1 } });
  const { client } = harness;
  const producer = client.producer({ lingerMs: 60_000 });
  const first = producer.send({ topic: 't', value: 'v' });
  await harness.run(Promise.all([first, producer.flush()]));
  const consumer = client.consumer();
  await harness.run(consumer.assign([{ ...T0, position: 'earliest' }]));
  const handled = consumer.run({
    eachRecord: async () => {
      const closing = client.close(10_000);
      await settle();
      void producer.send({ topic: 'out', value: 'of the handler' });
      void closing;
    },
  });
  await harness.run(handled);
  await harness.run(client.close());
  expect(harness.cluster.records('out')).toHaveLength(1);
});

test('timeouts beyond 32 bits are accepted, and do not overflow the fields of requests', async () => {
  const longMs = 30 * 86_400_000;
  harness = new Harness({ topics: { t: 1 }, client: { requestTimeoutMs: longMs, defaultApiTimeoutMs: longMs } });
  const sent = new Map<string, unknown>();
  harness.cluster.intercept(({ method, message }) => {
    const { timeoutMs, request } = message as { timeoutMs?: number; request?: { timeoutMs?: number } };
    sent.set(method, timeoutMs ?? request?.timeoutMs);
    return undefined;
  });
  const options = { maxBlockMs: longMs, requestTimeoutMs: longMs, deliveryTimeoutMs: 2 * longMs };
  await harness.run(harness.client.producer(options).send({ ...T0, value: 'v' }));
  await harness.run(harness.client.admin().deleteTopics(['t']));
  expect([sent.get('ProduceStream'), sent.get('DeleteTopics')]).toEqual([2 ** 31 - 1, 2 ** 31 - 1]);
});

test("a consumer's call ends at its client's timeout, and a table's write at the table's", async () => {
  harness = new Harness({ topics: { stock: 1 }, client: { defaultApiTimeoutMs: 1_000 } });
  const table = await harness.run(harness.client.table('stock', { timeoutMs: 1_000 }));
  harness.cluster.setReachable(1, false);
  const startedMs = harness.environment.time.monotonic();
  const ends = harness.client.consumer().endOffsets([{ topic: 'stock', partition: 0 }]);
  const results = await harness.run(Promise.allSettled([ends, table.set('a', '1'), table.update('b', () => '2')]));
  expect(results.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected']);
  expect(harness.environment.time.monotonic() - startedMs).toBeLessThan(1_500);
});
