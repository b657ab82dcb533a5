/** Streams that share fetches, in front of brokers that know nothing about sharing. */
import { VirtualTime } from '@barnabas/common';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { batchOf, Inbox, settled, TestCluster } from '../test-kit/index.js';

let cluster: TestCluster;
let time: VirtualTime;
beforeEach(async () => {
  time = new VirtualTime();
  cluster = await TestCluster.start({ config: { 'barnabas.fetch.stream.buffer.bytes': 65_536 }, time });
  await cluster.controller.createTopic('clicks', [1, 1]);
});
afterEach(() => cluster.close());

function consume(more: Partial<v1.ConsumeRequest> = {}) {
  const start: v1.StartPosition = { position: { $case: 'earliest', earliest: true } };
  return new Inbox(cluster.log.consume(v1.ConsumeRequest.create({ topic: 'clicks', start, ...more })));
}
type Reader = ReturnType<typeof consume>;

const recordsOf = (reader: Reader) => reader.messages.flatMap(({ records }) => records);
const offsetsOf = (reader: Reader, wanted = 0) =>
  recordsOf(reader)
    .filter(({ partition }) => partition === wanted)
    .map(({ offset }) => offset);
const upTo = (length: number) => Array.from({ length }, (_, offset) => offset);

/** Appends a batch, and returns how often the broker sent it. */
async function append(batch: Buffer, partition = 0): Promise<number> {
  await settled();
  const before = cluster.broker(1).bytesSent;
  await cluster.broker(1).append('clicks', partition, batch);
  await settled();
  return (cluster.broker(1).bytesSent - before) / batch.length;
}

test('readers share the fetch and the message, and the fetch ends with the last of them', async () => {
  const readers = upTo(5).map(() => consume());
  expect([await append(batchOf('a')), await append(batchOf('b'))]).toEqual([1, 1]);
  for (const reader of readers) expect(offsetsOf(reader)).toEqual([0, 1]);
  expect(new Set(readers.map(({ messages }) => messages.at(-1))).size).toBe(1);
  for (const { stream } of readers) stream.cancel();
  expect(await append(batchOf('c'))).toBe(0);
});

test('a single reader keeps its own fetch', async () => {
  consume({ partitions: [0] });
  await append(batchOf('a'));
  expect(cluster.broker(1).subscribed).toEqual(['clicks-0@0']);
});

test('record limits apply only to the reader that set them', async () => {
  const [small, few, plain] = [consume({ maxRecordBytes: 10 }), consume({ maxRecords: 2 }), consume()];
  await append(batchOf('a'));
  expect(await append(batchOf(Buffer.alloc(100), 'c'))).toBe(1);
  const sizes = [small, few, plain].map((reader) => recordsOf(reader).map(({ value }) => value?.length));
  expect(sizes).toEqual([
    [1, undefined, 1],
    [1, 100],
    [1, 100, 1],
  ]);
});

test('a stalled reader delays nobody, holds one buffer, and rejoins after catching up', async () => {
  const [slow, fast] = [consume(), consume()];
  slow.stream.pause();
  const batch = batchOf(Buffer.alloc(30_000));
  for (let count = 0; count < 100; count++) expect(await append(batch)).toBe(1);
  expect(offsetsOf(fast)).toEqual(upTo(100));
  const held = Number(/^barnabas_gateway_fetch_buffered_bytes (\d+)/m.exec(await cluster.metrics.expose())?.[1]);
  expect(held).toBeLessThan(65_536 + batch.length);
  slow.stream.resume();
  await slow.until(() => offsetsOf(slow).length >= 100);
  await append(batchOf('a'));
  expect(await append(batchOf('b'))).toBe(1);
  expect(offsetsOf(slow)).toEqual(upTo(102));
});

test('many readers get one message per round, and one that joins between rounds gets no duplicate', async () => {
  const readers = upTo(20).map(() => consume());
  await append(batchOf('at once'));
  await append(batchOf('a'));
  const late = consume();
  expect([await append(batchOf('b')), await append(batchOf('c'), 1)]).toEqual([1, 1]);
  time.advance(25);
  await settled();
  for (const { messages } of readers) expect(messages.map(({ records }) => records.length)).toEqual([1, 3]);
  expect([offsetsOf(late), offsetsOf(late, 1)]).toEqual([[0, 1, 2], [0]]);
});

test('readers continue on their own fetches if the gateway may not read, and share again later', async () => {
  const readers = [consume(), consume()];
  await append(batchOf('a'));
  cluster.broker(1).endSubscriptions(new BarnabasError('TOPIC_AUTHORIZATION_FAILED', 'denied'));
  expect(await append(batchOf('b'))).toBe(2);
  time.advance(30_000);
  await append(batchOf('c'));
  expect(await append(batchOf('d'))).toBe(1);
  for (const reader of readers) expect(offsetsOf(reader)).toEqual(upTo(4));
});

test.each([1, 2, 3])('every reader gets each record once through stalls and disconnects (seed %i)', async (seed) => {
  let state = seed;
  const below = (bound: number): number => {
    state = (state * 48_271) % 2_147_483_647;
    return state % bound;
  };
  const broker = cluster.broker(1);
  const readers = upTo(15).map(() => consume());
  for (let step = 0; step < 400; step++) {
    await broker.append('clicks', below(2), batchOf('a', Buffer.alloc(below(30_000))));
    if (below(40) === 0) readers.push(consume());
    if (below(15) === 0) readers[below(readers.length)]?.stream.pause();
    if (below(10) === 0) readers[below(readers.length)]?.stream.resume();
    if (below(150) === 0) {
      broker.node.disconnect();
      broker.node.connect();
    }
    if (below(2) === 0) await settled();
    if (below(3) === 0) time.advance(below(100));
  }
  const expected = await Promise.all(
    [0, 1].map(async (partition) => upTo(2 * (await broker.batches('clicks', partition)).length)),
  );
  for (const reader of readers) {
    reader.stream.resume();
    await cluster.run(reader.until(() => recordsOf(reader).length >= 800));
    expect([offsetsOf(reader), offsetsOf(reader, 1)]).toEqual(expected);
  }
});

test('an idle topic on one leader does not slow down the shared fetches from another', async () => {
  for (const _ of upTo(2)) consume();
  await append(batchOf('idle from now on'));
  const leader = cluster.broker(2);
  await cluster.controller.createTopic('busy', [2]);
  await settled();
  const readers = upTo(20).map(() => consume({ topic: 'busy' }));
  for (const _ of upTo(30)) {
    await settled();
    await leader.append('busy', 0, batchOf('a'));
  }
  await settled();
  time.advance(25);
  await settled();
  for (const reader of readers) expect(offsetsOf(reader)).toEqual(upTo(30));
});

test('the unused credit for a shared partition does not slow down the reader’s other partitions', async () => {
  const other = cluster.broker(2);
  await cluster.controller.createTopic('wide', [1, 2]);
  await settled();
  consume({ topic: 'wide', partitions: [0] });
  consume({ topic: 'wide' });
  const batch = batchOf('a');
  await settled();
  await other.append('wide', 1, batch);
  await settled();
  const { creditMessages } = other;
  await other.append('wide', 1, ...upTo(30).map(() => batch));
  await settled();
  expect([other.bytesSent / batch.length, other.creditMessages]).toEqual([31, creditMessages]);
});
