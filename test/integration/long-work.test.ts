/** Work that moves to the worker thread, or reaches the CPU limit, keeps the guarantees of the features around it. */
import { BarnabasClient } from '@barnabas/client';
import { BatchBuilder, TopicPattern, v1 } from '@barnabas/protocol';
import { startTestNode } from '../support/test-node.js';
import type { RunningNode } from '../support/test-node.js';

let node: RunningNode;
let client: BarnabasClient;

beforeAll(async () => {
  node = await startTestNode({
    config: { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 },
  });
  client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
});
afterAll(async () => {
  await client.close(1_000);
  await node.stop(2_000);
});

async function sql(text: string): Promise<unknown[]> {
  const rows: unknown[] = [];
  for await (const row of client.sql(text)) rows.push(row);
  return rows;
}

async function fill(topic: string, rows: readonly object[]): Promise<void> {
  await client.admin().createTopics([{ name: topic, partitions: 1 }]);
  const producer = client.producer();
  await Promise.all(rows.map((row) => producer.send({ topic, value: JSON.stringify(row) })));
  await sql(`CREATE STREAM ${topic} (n BIGINT, s VARCHAR) WITH (topic = '${topic}')`);
}

async function committedIn(topic: string, count: number): Promise<unknown[]> {
  const consumer = client.consumer({ isolationLevel: 'read_committed' });
  await consumer.assign([{ topic, partition: 0, position: 'earliest' }]);
  const rows: unknown[] = [];
  for await (const { value } of consumer) if (rows.push(JSON.parse(String(value))) === count) break;
  await consumer.close();
  return rows;
}

test('small batches do not overtake a large one, and its retry is a duplicate', async () => {
  await client.admin().createTopics([{ name: 'ordered', partitions: 1, configs: { 'key.index.enable': 'true' } }]);
  const entries = [9_000_000, 1, 9_000_000, 1].map((bytes, baseSequence) => {
    const builder = new BatchBuilder({ compression: 'gzip', maxBytes: 1 << 25, maxBatchBytes: 1 << 25 });
    builder.tryAppend({ key: Buffer.from('k'), value: Buffer.alloc(bytes), headers: [], timestamp: Date.now() });
    const batch = builder.build({ producerId: 7_000, producerEpoch: 0, baseSequence, isTransactional: false });
    return { topic: 'ordered', partition: 0, payload: { $case: 'batch' as const, batch } };
  });
  const log = client.router.channel(node.bootstrap ?? '').client(v1.LogServiceDefinition);
  for (let attempt = 0; attempt < 2; attempt++) {
    const { results } = await log.produce(v1.ProduceRequest.create({ entries }), { timeoutMs: 60_000 });
    expect(results.map(({ error, baseOffset }) => error ?? baseOffset)).toEqual([0, 1, 2, 3]);
  }
});

test('a persistent query keeps the order of rows whose matches run in the worker thread', async () => {
  await fill(
    'texts',
    [10_000, 200, 1, 10_000, 200].map((length, n) => ({ n, s: 'a'.repeat(length) })),
  );
  await sql("CREATE STREAM matched AS SELECT n FROM texts WHERE s ~ '^a{200}'");
  expect(await committedIn('matched', 4)).toEqual([{ n: 0 }, { n: 1 }, { n: 3 }, { n: 4 }]);
});

test('a persistent query skips an aggregated row whose match reaches the CPU limit, and continues', async () => {
  await fill(
    'words',
    [1, 80, 2].map((length) => ({ s: 'a'.repeat(length) })),
  );
  const slow = `(?=a)${'(a|.)'.repeat(35)}(?!.)b`;
  await sql(`CREATE TABLE counted AS SELECT s, max(length(s)) AS n, max(s) ~ '${slow}' AS hit FROM words GROUP BY s`);
  expect(await committedIn('counted', 2)).toMatchObject([{ n: 1 }, { n: 2 }]);
  expect(JSON.stringify(await sql('SHOW QUERIES'))).toContain('within 100 ms of CPU time');
});

test('the CPU limit admits a subscription pattern that lists many topics, but not one with large repetitions', () => {
  const names = Array.from({ length: 60 }, (_, index) => `${(index * 7919).toString(36)}-orders.*`);
  expect(TopicPattern.fromRequest(names.join('|')).matches('0-orders-eu')).toBe(true);
  expect(() => TopicPattern.fromRequest('.{0,1000}'.repeat(99))).toThrow('too expensive');
});

test('a coordinator compiles a member’s pattern once, in steps', async () => {
  await fill('z12345678901', [{ n: 1 }]);
  const spies = [
    jest.spyOn(TopicPattern, 'fromRequestInSteps'),
    jest.spyOn(TopicPattern, 'fromRequest'),
    jest.spyOn(TopicPattern, 'compileInSteps'),
  ];
  const consumer = client.consumer({ groupId: 'patterns', autoOffsetReset: 'earliest' });
  consumer.subscribe(/.*z.{11}/);
  const topics: string[] = [];
  for await (const { topic } of consumer) if (topics.push(topic) === 1) break;
  await consumer.close();
  expect([topics, spies.map(({ mock }) => mock.calls.length)]).toEqual([['z12345678901'], [1, 0, 0]]);
});
