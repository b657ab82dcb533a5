import { createConnector } from '@barnabas/rpc';
import type { ServiceClient } from '@barnabas/rpc';
import { forEachBatch, v1 } from '@barnabas/protocol';
import { until } from '../../../../test/support/until.js';
import {
  RecordedStream,
  batchEntry,
  batchOf,
  credit,
  errorCodeOf,
  produceRequest,
  recordsEntry,
  subscribe,
  unsubscribe,
} from '../test-kit/requests.js';
import { TestBroker, WITHOUT_JOURNAL } from '../test-kit/test-broker.js';

const KiB = 1024;
const MiB = 1024 * KiB;

let broker: TestBroker;

beforeEach(async () => {
  broker = await TestBroker.start({ config: WITHOUT_JOURNAL });
});
afterEach(() => broker.stop());

type Fetched = RecordedStream<v1.FetchResponse, v1.FetchRequest>;

function open(log: ServiceClient<typeof v1.LogServiceDefinition> = broker.log): Fetched {
  return new RecordedStream(log.fetch());
}

function send(fetched: Fetched, ...requests: v1.FetchRequest[]): Fetched {
  for (const request of requests) fetched.stream.write(request);
  return fetched;
}

async function produce(topic: string, batches: readonly Buffer[], partition = 0): Promise<void> {
  for (const batch of batches) {
    const { results } = await broker.log.produce(produceRequest([batchEntry(topic, batch, partition)]));
    expect(results[0]?.error).toBeUndefined();
  }
}

/** Returns the base offsets of all batches received for a subscription. */
function offsetsOf(fetched: Fetched, subscriptionId = 1): number[] {
  const offsets: number[] = [];
  for (const message of fetched.messages) {
    if (message.subscriptionId !== subscriptionId) continue;
    forEachBatch(message.batches, (header) => offsets.push(header.baseOffset));
  }
  return offsets;
}

const hasReached =
  (nextOffset: number, subscriptionId = 1) =>
  (message: v1.FetchResponse) =>
    message.subscriptionId === subscriptionId && message.nextOffset >= nextOffset;
const isEndOf =
  (subscriptionId = 1) =>
  (message: v1.FetchResponse) =>
    message.subscriptionId === subscriptionId && message.ended;

/** Returns the name of the error that ended a subscription. */
async function endOf(fetched: Fetched, subscriptionId = 1): Promise<string | undefined> {
  return errorCodeOf((await fetched.find(isEndOf(subscriptionId))).error);
}

/** Waits until all in-flight messages have arrived. */
async function settle(): Promise<void> {
  for (let round = 0; round < 20; round++) await new Promise((resolve) => setImmediate(resolve));
}

describe('Fetch', () => {
  beforeEach(() => broker.topic('orders', 2));

  it('Fetch reports the partition’s offsets first, and sends batches once the client grants credit', async () => {
    await produce('orders', [batchOf(['a', 'b']), batchOf(['c'])]);
    const fetched = send(open(), subscribe());
    expect(await fetched.find(() => true)).toMatchObject({
      subscriptionId: 1,
      highWatermark: 3,
      logStartOffset: 0,
      lastStableOffset: 3,
      leaderEpoch: 0,
      nextOffset: 0,
      ended: false,
    });
    await settle();
    expect(fetched.messages).toHaveLength(1);
    send(fetched, credit(MiB));
    expect(await fetched.find(hasReached(3))).toMatchObject({ highWatermark: 3, nextOffset: 3 });
    expect(offsetsOf(fetched)).toEqual([0, 2]);
    fetched.stream.cancel();
  });

  it('Fetch pushes newly appended batches in order, without further requests', async () => {
    const fetched = send(open(), subscribe(), credit(MiB));
    for (let offset = 0; offset < 5; offset++) {
      await produce('orders', [batchOf([`value ${offset}`])]);
      await fetched.find(hasReached(offset + 1));
    }
    expect(offsetsOf(fetched)).toEqual([0, 1, 2, 3, 4]);
    fetched.stream.cancel();
  });

  it('Fetch starts at the batch that contains the requested offset', async () => {
    await produce('orders', [batchOf(['a', 'b']), batchOf(['c', 'd', 'e']), batchOf(['f'])]);
    const fetched = send(open(), subscribe({ offset: 3 }), credit(MiB));
    await fetched.find(hasReached(6));
    expect(offsetsOf(fetched)).toEqual([2, 5]);
    fetched.stream.cancel();
  });

  it('Fetch never sends records at or above the high watermark', async () => {
    const topicId = await broker.topic('slow');
    await produce('slow', [batchOf(['a'])]);
    const fetched = send(open(), subscribe({ topic: 'slow' }), credit(MiB));
    await fetched.find(hasReached(1));
    const release = broker.store(topicId).stallWrites();
    const response = broker.log.produce(produceRequest([recordsEntry('slow', ['b'])], v1.Acks.ALL));
    await until(() => broker.metrics.total('barnabas_messages_in_total') === 2, 'the second is appended');
    // A consumer that subscribes now, from the start of the log, also sees only the first batch.
    const late = send(open(), subscribe({ topic: 'slow' }), credit(MiB));
    await late.find(hasReached(1));
    await settle();
    expect([offsetsOf(fetched), offsetsOf(late)]).toEqual([[0], [0]]);
    release();
    await response;
    await Promise.all([fetched.find(hasReached(2)), late.find(hasReached(2))]);
    expect([offsetsOf(fetched), offsetsOf(late)]).toEqual([
      [0, 1],
      [0, 1],
    ]);
    fetched.stream.cancel();
    late.stream.cancel();
  });

  it('a fetch exceeds the client’s flow-control credit by at most one message', async () => {
    await produce(
      'orders',
      Array.from({ length: 6 }, () => batchOf([Buffer.alloc(KiB)])),
    );
    const fetched = send(open(), subscribe(), credit(1));
    await fetched.find(hasReached(1));
    await settle();
    expect(offsetsOf(fetched)).toEqual([0]);
    // New credit first pays off the overdraft.
    send(fetched, credit(100));
    await settle();
    expect(offsetsOf(fetched)).toEqual([0]);
    send(fetched, credit(KiB));
    await fetched.find(hasReached(2));
    await settle();
    expect(offsetsOf(fetched)).toEqual([0, 1]);
    fetched.stream.cancel();
  });

  it('Fetch keeps messages within max_bytes, but sends an oversized batch in its own message', async () => {
    await produce('orders', [
      batchOf([Buffer.alloc(5 * KiB)]),
      ...Array.from({ length: 6 }, () => batchOf([Buffer.alloc(KiB)])),
    ]);
    const fetched = send(open(), subscribe({ maxBytes: 3 * KiB }), credit(MiB));
    await fetched.find(hasReached(7));
    const counts = fetched.messages.map(({ batches }) => {
      let count = 0;
      forEachBatch(batches, () => (count += 1));
      return count;
    });
    expect(counts).toEqual([0, 1, 2, 2, 2]);
    fetched.stream.cancel();
  });

  it('Fetch delays batches until min_bytes have accumulated', async () => {
    const batch = batchOf([Buffer.alloc(KiB)]);
    await produce('orders', [batch]);
    const longWait = { minBytes: 3 * batch.length, maxWaitMs: 600_000 };
    const fetched = send(open(), subscribe(longWait), credit(MiB));
    await fetched.find(() => true);
    await produce('orders', [batch]);
    await settle();
    expect(offsetsOf(fetched)).toEqual([]);
    await produce('orders', [batch]);
    await fetched.find(hasReached(3));
    expect(fetched.messages).toHaveLength(2);
    await produce('orders', [batch, batch]);
    await settle();
    expect(fetched.messages).toHaveLength(2);
    await produce('orders', [batch]);
    await fetched.find(hasReached(6));
    expect(fetched.messages).toHaveLength(3);
    fetched.stream.cancel();
  });

  it('Fetch waits for min_bytes no longer than max_wait_ms', async () => {
    await produce('orders', [batchOf(['a'])]);
    const fetched = send(open(), subscribe({ minBytes: MiB, maxWaitMs: 20 }), credit(MiB));
    await fetched.find(hasReached(1));
    await produce('orders', [batchOf(['b'])]);
    await fetched.find(hasReached(2));
    fetched.stream.cancel();
  });

  it('Fetch serves the subscriptions of a stream in round-robin order', async () => {
    const batches = Array.from({ length: 8 }, () => batchOf([Buffer.alloc(10 * KiB)]));
    await produce('orders', batches, 0);
    await produce('orders', batches, 1);
    const fetched = send(
      open(),
      subscribe({ subscriptionId: 1, partition: 0, maxBytes: 11 * KiB }),
      subscribe({ subscriptionId: 2, partition: 1, maxBytes: 11 * KiB }),
    );
    await fetched.until((messages) => messages.length === 2);
    send(fetched, credit(MiB));
    await Promise.all([fetched.find(hasReached(8, 1)), fetched.find(hasReached(8, 2))]);
    const turns = fetched.messages
      .filter(({ batches: sent }) => sent.length > 0)
      .map((message) => message.subscriptionId);
    // Neither is ever two messages ahead of the other.
    let ahead = 0;
    for (const id of turns) {
      ahead += id === 1 ? 1 : -1;
      expect(Math.abs(ahead)).toBeLessThanOrEqual(1);
    }
    expect(turns).toHaveLength(16);
    fetched.stream.cancel();
  });

  it('Fetch sends nothing more after an unsubscribe', async () => {
    const fetched = send(open(), subscribe(), credit(MiB));
    await produce('orders', [batchOf(['a'])]);
    await fetched.find(hasReached(1));
    send(fetched, unsubscribe(1), unsubscribe(1), unsubscribe(77));
    expect(await endOf(fetched)).toBeUndefined();
    const before = fetched.messages.length;
    await produce('orders', [batchOf(['b'])]);
    await settle();
    expect(fetched.messages).toHaveLength(before);
    // The subscription id can be reused.
    send(fetched, subscribe({ offset: 1 }));
    await fetched.find(hasReached(2));
    fetched.stream.cancel();
  });

  it('Fetch keeps sending after the client half-closes the stream, until the credit is used up', async () => {
    await produce('orders', [batchOf([Buffer.alloc(KiB)])]);
    const fetched = send(open(), subscribe(), credit(KiB + 200));
    fetched.stream.end();
    await fetched.find(hasReached(1));
    expect(fetched.closed).toBeUndefined();
    await produce('orders', [batchOf([Buffer.alloc(KiB)])]);
    expect(await fetched.end()).toBeUndefined();
    expect(offsetsOf(fetched)).toEqual([0, 1]);
  });
});

describe('the end of a fetch subscription', () => {
  beforeEach(() => broker.topic('orders'));

  it('Fetch ends a subscription at once if it is invalid or this broker does not serve the partition', async () => {
    await broker.controller.createTopic('elsewhere', [{ leader: 2 }, { leader: -1, replicas: [2], isr: [2] }]);
    const rejected: [Partial<v1.FetchSubscribe>, string][] = [
      [{ topic: 'missing' }, 'UNKNOWN_TOPIC_OR_PARTITION'],
      [{ topic: 'no/slashes' }, 'INVALID_TOPIC_EXCEPTION'],
      [{ partition: 1 }, 'UNKNOWN_TOPIC_OR_PARTITION'],
      [{ topic: 'elsewhere' }, 'NOT_LEADER_OR_FOLLOWER'],
      [{ topic: 'elsewhere', partition: 1 }, 'LEADER_NOT_AVAILABLE'],
      [{ leaderEpoch: 7 }, 'UNKNOWN_LEADER_EPOCH'],
      [{ topicId: 'another', leaderEpoch: 7 }, 'INCONSISTENT_TOPIC_ID'],
      [{ topic: 'elsewhere', topicId: 'another' }, 'INCONSISTENT_TOPIC_ID'],
      [{ offset: 1 }, 'OFFSET_OUT_OF_RANGE'],
      [{ offset: -1 }, 'OFFSET_OUT_OF_RANGE'],
      [{ maxBytes: -1 }, 'INVALID_REQUEST'],
      [{ minBytes: -1 }, 'INVALID_REQUEST'],
      [{ maxWaitMs: -1 }, 'INVALID_REQUEST'],
    ];
    const fetched = open();
    for (const [index, [change, expected]] of rejected.entries()) {
      send(fetched, subscribe({ subscriptionId: index, ...change }));
      expect([change, await endOf(fetched, index)]).toEqual([change, expected]);
    }
    fetched.stream.cancel();
  });

  it('Fetch ends a subscription when the broker loses leadership, and fences an older leader epoch', async () => {
    const topicId = await broker.topic('moving');
    const fetched = send(open(), subscribe({ topic: 'moving' }));
    await fetched.find(() => true);
    await broker.controller.changePartition(topicId, 0, { leader: 1 });
    expect(fetched.messages).toHaveLength(1);
    send(fetched, subscribe({ subscriptionId: 2, topic: 'moving', leaderEpoch: 0 }));
    expect(await endOf(fetched, 2)).toBe('FENCED_LEADER_EPOCH');
    await broker.controller.changePartition(topicId, 0, { leader: -1 });
    expect(await endOf(fetched)).toBe('LEADER_NOT_AVAILABLE');
    fetched.stream.cancel();
  });

  it('Fetch ends a subscription with the diverging offset if the log differs from what the client has read', async () => {
    const topicId = await broker.topic('parted');
    await produce('parted', [batchOf(['a', 'b'])]);
    await broker.controller.changePartition(topicId, 0, { leader: 1 });
    await produce('parted', [batchOf(['c'])]);
    const fetched = open();
    const subscribeAt = (subscriptionId: number, offset: number, lastFetchedEpoch: number) =>
      send(fetched, subscribe({ subscriptionId, topic: 'parted', offset, lastFetchedEpoch }));
    // These positions match the log: each record is in the epoch in which it was read.
    subscribeAt(1, 2, 0);
    subscribeAt(2, 3, 1);
    subscribeAt(3, 0, -1);
    for (const id of [1, 2, 3]) await fetched.find(({ subscriptionId, ended }) => subscriptionId === id && !ended);
    // Offset 2 was read in epoch 0, but that epoch ends before offset 2.
    subscribeAt(4, 3, 0);
    const diverged = await fetched.find(({ subscriptionId, ended }) => subscriptionId === 4 && ended);
    expect(diverged.error?.code).toBe(v1.ErrorCode.OFFSET_OUT_OF_RANGE);
    expect(diverged.diverging).toEqual({ leaderEpoch: 0, endOffset: 2 });
    // The client read in an epoch that has started on this broker, but has no records in this log.
    await broker.controller.changePartition(topicId, 0, { leader: 1 });
    const later = open();
    send(later, subscribe({ subscriptionId: 5, topic: 'parted', offset: 3, lastFetchedEpoch: 2 }));
    expect((await later.find(({ subscriptionId, ended }) => subscriptionId === 5 && ended)).diverging).toEqual({
      leaderEpoch: 1,
      endOffset: 3,
    });
    fetched.stream.cancel();
    later.stream.cancel();
  });

  it('Fetch returns UNKNOWN_LEADER_EPOCH, not a divergence, if the last fetched epoch is newer than the broker’s', async () => {
    await broker.topic('behind');
    await produce('behind', [batchOf(['a', 'b'])]);
    const fetched = send(open(), subscribe({ subscriptionId: 1, topic: 'behind', offset: 7, lastFetchedEpoch: 1 }));
    const endMessage = await fetched.find((message) => message.ended);
    expect([endMessage.error?.code, endMessage.diverging]).toEqual([v1.ErrorCode.UNKNOWN_LEADER_EPOCH, undefined]);
    fetched.stream.cancel();
  });

  it('a lagging follower returns OFFSET_NOT_AVAILABLE, not a divergence', async () => {
    await broker.controller.createTopic('followed', [{ leader: 2, replicas: [1, 2], isr: [2] }]);
    const change = { subscriptionId: 1, topic: 'followed', offset: 3, lastFetchedEpoch: 0, rack: 'r1' };
    const fetched = send(open(), subscribe(change));
    const endMessage = await fetched.find((message) => message.ended);
    expect([endMessage.error?.code, endMessage.diverging]).toEqual([v1.ErrorCode.OFFSET_NOT_AVAILABLE, undefined]);
    fetched.stream.cancel();
  });

  it('Fetch ends a subscription when its topic is deleted, and serves a new topic with the same name', async () => {
    const topicId = await broker.topic('passing');
    await produce('passing', [batchOf(['a'])]);
    const fetched = send(open(), subscribe({ topic: 'passing' }), credit(MiB));
    await fetched.find(hasReached(1));
    await broker.controller.deleteTopic(topicId);
    expect(await endOf(fetched)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    await broker.topic('passing');
    await produce('passing', [batchOf(['new'])]);
    send(fetched, subscribe({ subscriptionId: 2, topic: 'passing' }));
    await fetched.find(hasReached(1, 2));
    fetched.stream.cancel();
  });

  it('Fetch ends a subscription with OFFSET_OUT_OF_RANGE when its next records have been deleted', async () => {
    await produce('orders', [batchOf(['a']), batchOf(['b'])]);
    const fetched = send(open(), subscribe());
    await fetched.find(() => true);
    await broker.log.deleteRecords({ entries: [{ topic: 'orders', partition: 0, beforeOffset: 1 }] });
    send(fetched, credit(MiB));
    expect(await endOf(fetched)).toBe('OFFSET_OUT_OF_RANGE');
    send(fetched, subscribe({ subscriptionId: 2, offset: 0 }));
    expect(await endOf(fetched, 2)).toBe('OFFSET_OUT_OF_RANGE');
    fetched.stream.cancel();
  });

  it('Fetch ends a subscription with KAFKA_STORAGE_ERROR when the log goes offline', async () => {
    const topicId = await broker.topic('broken');
    await produce('broken', [batchOf(['a'])]);
    const fetched = send(open(), subscribe({ topic: 'broken' }), credit(MiB));
    await fetched.find(hasReached(1));
    broker.store(topicId).failNextWrite();
    await broker.log.produce(produceRequest([recordsEntry('broken', ['b'])]));
    expect(await endOf(fetched)).toBe('KAFKA_STORAGE_ERROR');
    fetched.stream.cancel();
  });

  it('Fetch fails the whole stream for a duplicate subscription id or an empty message', async () => {
    const twice = send(open(), subscribe(), subscribe());
    expect(await twice.end()).toMatchObject({ errorName: 'INVALID_REQUEST' });
    const empty = send(open(), {});
    expect(await empty.end()).toMatchObject({ errorName: 'INVALID_REQUEST' });
  });

  it('closes fetch streams when the broker stops', async () => {
    const fetched = send(open(), subscribe());
    await fetched.find(() => true);
    await broker.role.stop(1000);
    // The whole stream ends, because a stopping server must not wait for its clients.
    expect(await fetched.end()).toMatchObject({ errorName: 'BROKER_NOT_AVAILABLE' });
  });
});

describe('a consumer that never reads', () => {
  const TOTAL = 24 * MiB;

  async function fill(): Promise<void> {
    await broker.topic('orders', 1, { 'flush.messages': '1000000' });
    const batch = batchOf([Buffer.alloc(512 * KiB)]);
    const entries = Array.from({ length: 8 }, () => batchEntry('orders', batch));
    for (let bytes = 0; bytes < TOTAL; bytes += 8 * 512 * KiB) await broker.log.produce(produceRequest(entries));
  }

  it('the broker buffers only a few messages for a consumer that never reads', async () => {
    await fill();
    const fetched = open();
    fetched.stream.pause();
    send(fetched, subscribe({ maxBytes: 512 * KiB }), credit(2 ** 31));
    await until(() => broker.metrics.total('barnabas_bytes_out_total') > 0, 'something is sent');
    await settle();
    const sent = broker.metrics.total('barnabas_bytes_out_total');
    const read = broker.metrics.total('barnabas_log_read_bytes_total');
    expect(sent).toBeLessThan(3 * MiB);
    expect(read - sent).toBeLessThanOrEqual(5 * MiB);
    fetched.stream.resume();
    await fetched.find(hasReached(TOTAL / (512 * KiB)));
    fetched.stream.cancel();
  });

  it('the broker sends a bounded amount over gRPC to a consumer that never reads', async () => {
    await fill();
    const connector = createConnector({ limits: { flowControlWindowBytes: MiB } });
    const fetched = open(connector.channel(await broker.serveGrpc()).client(v1.LogServiceDefinition));
    fetched.stream.pause();
    send(fetched, subscribe({ maxBytes: 512 * KiB }), credit(2 ** 31));
    await until(() => broker.metrics.total('barnabas_bytes_out_total') > 0, 'something is sent');
    for (let round = 0; round < 300; round++) await new Promise((resolve) => setImmediate(resolve));
    expect(broker.metrics.total('barnabas_bytes_out_total')).toBeLessThan(8 * MiB);
    fetched.stream.resume();
    await fetched.find(hasReached(TOTAL / (512 * KiB)));
    fetched.stream.cancel();
    connector.close();
  });

  it('applies backpressure to a consumer that keeps sending requests but never reads', async () => {
    await broker.stop();
    broker = await TestBroker.start({ writeHighWaterBytes: 4 * KiB });
    await broker.topic('orders');
    const fetched = open();
    fetched.stream.pause();
    let written = 0;
    while (written < 5_000 && fetched.stream.write(subscribe({ subscriptionId: written, topic: 'missing' }))) {
      written += 1;
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(written).toBeLessThan(5_000);
    fetched.stream.cancel();
  });
});
