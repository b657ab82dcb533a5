/** Records that are small only while they are compressed: each harms only itself in Consume, Subscribe and queues. */
import { BarnabasClient } from '@barnabas/client';
import { BatchBudget, RecordReader, v1 } from '@barnabas/protocol';
import { appendBatch, compressedBatch } from '../support/compressed-record.js';
import { startTestNode } from '../support/test-node.js';
import type { RunningNode } from '../support/test-node.js';
import { until } from '../support/until.js';

const MAX_RECORD_BYTES = 3_000_000;
/** Offsets 1 to 3 are within the limit, above it, and too large to decompress. */
const EXPECTED = ['first', 'fits', 'MESSAGE_TOO_LARGE', 'MESSAGE_TOO_LARGE', 'last'];

let node: RunningNode;
let client: BarnabasClient;
let address: string;

beforeAll(async () => {
  // A leader rejects a batch that is too large to decompress, but earlier releases stored it without reading its records.
  jest.spyOn(BatchBudget.prototype, 'open').mockImplementation(() => new RecordReader(compressedBatch('small', 10), 0));
  node = await startTestNode();
  await node.ready;
  address = node.bootstrap ?? '';
  client = new BarnabasClient({ bootstrap: address });
  const small = { name: 'jobs.dead', partitions: 1, configs: { 'max.message.bytes': '1500' } };
  await client.admin().createTopics([{ name: 'jobs', partitions: 1 }, small]);
  await client.producer().send({ topic: 'jobs', value: 'first' });
  for (const [text, bytes] of [
    ['fits', 2_000_000],
    ['large', 17_000_000],
    ['huge', 70_000_000],
  ] as const) {
    await appendBatch(client, address, 'jobs', compressedBatch(text, bytes));
  }
  await client.producer().send({ topic: 'jobs', value: 'last' });
  jest.restoreAllMocks();
});

afterAll(async () => {
  await client.close();
  await node.stop(0);
});

const summaryOf = ({ error, value }: v1.ConsumedRecord): string =>
  error === undefined ? String(value?.subarray(0, 5)).trim() : (v1.ErrorCode[error.code] ?? '');

test('Consume sends placeholders for oversized records', async () => {
  const seen: string[] = [];
  const start = { position: { $case: 'earliest' as const, earliest: true } };
  const request = v1.ConsumeRequest.create({ topic: 'jobs', start, stopAtEnd: true, maxRecordBytes: MAX_RECORD_BYTES });
  const stream = client.router.channel(address).client(v1.LogServiceDefinition).consume(request);
  const error = await new Promise((onClose) =>
    stream.handle({ onMessage: ({ records }) => void seen.push(...records.map(summaryOf)), onClose }),
  );
  expect({ error, seen }).toEqual({ error: undefined, seen: EXPECTED });
});

test('Subscribe sends placeholders for oversized records', async () => {
  const seen: string[] = [];
  const stream = client.router.channel(address).client(v1.GroupServiceDefinition).subscribe();
  stream.handle({
    onMessage: ({ response }) => {
      if (response?.$case === 'records') seen.push(...response.records.records.map(summaryOf));
    },
    onClose() {},
  });
  const options = { autoOffsetReset: v1.AutoOffsetReset.EARLIEST, maxRecordBytes: MAX_RECORD_BYTES };
  stream.write({
    request: { $case: 'start', start: v1.SubscribeStart.create({ groupId: 'g', topics: ['jobs'], ...options }) },
  });
  await until(() => seen.includes('last'));
  stream.cancel();
  expect(seen).toEqual(EXPECTED);
});

test('a queue dead-letters a reference to a record that is too large to deliver or store', async () => {
  const accepted: number[] = [];
  const queue = client.queue('jobs', { groupId: 'workers', deliveryCountLimit: 1 });
  queue.process(({ offset }) => {
    if (offset === 1) throw new Error('fails');
    accepted.push(offset);
  });
  const letters = client.consumer();
  await letters.assign([{ topic: 'jobs.dead', partition: 0, position: 'earliest' }]);
  const keys: string[] = [];
  for await (const { key, headers } of letters) {
    expect(headers.map((header) => header.key)).toContain('__dlq.errors.omitted');
    if (keys.push(String(key)) === 3) break;
  }
  await until(() => accepted.length >= 2);
  expect([keys.sort(), accepted.sort()]).toEqual([
    ['jobs-0@1', 'jobs-0@2', 'jobs-0@3'],
    [0, 4],
  ]);
  expect(await client.admin().shareGroups().redrive('workers')).toBe(0);
});
