import { partitionForKey } from '@barnabas/client';
import { deferred, VirtualTime } from '@barnabas/common';
import { BarnabasError, decodeRecords, ERRORS, internal, v1 } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import { until } from '../../../../test/support/until.js';
import { batchEntry, batchOf, Inbox, recordsEntry, request, settled, TestCluster } from '../test-kit/index.js';

const code = (name: ErrorName) => ERRORS[name].code;
const codes = (response: v1.ProduceResponse) => response.results.map(({ error }) => error?.code ?? 0);

const AUTO_CREATION = { 'auto.create.topics.enable': true, 'num.partitions': 2 };

let cluster: TestCluster;
afterEach(() => cluster.close());

async function twoBrokers(config: Record<string, unknown> = {}, time?: VirtualTime): Promise<void> {
  cluster = await TestCluster.start({ config, time });
  await cluster.controller.createTopic('clicks', [1, 2]);
}

describe('producing batches', () => {
  test('a gateway forwards batches to their partition leaders', async () => {
    await twoBrokers();
    const batch = batchOf('a', 'b');
    const response = await cluster.log.produce(request(batchEntry('clicks', 0, batch), batchEntry('clicks', 1, batch)));
    expect(response.results).toMatchObject([
      { entry: 0, topic: 'clicks', partition: 0, baseOffset: 0, recordIndexes: [] },
      { entry: 1, topic: 'clicks', partition: 1, baseOffset: 0, recordIndexes: [] },
    ]);
    expect(codes(response)).toEqual([0, 0]);
    expect(await cluster.broker(1).values('clicks', 0)).toEqual(['a', 'b']);
    expect(await cluster.broker(2).values('clicks', 1)).toEqual(['a', 'b']);
    expect(await cluster.broker(1).values('clicks', 1)).toEqual([]);
  });

  test('a gateway keeps the order of a stream’s batches across retries', async () => {
    await twoBrokers();
    let rejections = 3;
    cluster.broker(1).appendError = () =>
      rejections-- > 0 ? new BarnabasError('NOT_LEADER_OR_FOLLOWER', 'not yet') : undefined;
    const inbox = new Inbox(cluster.log.produceStream());
    const sent = Array.from({ length: 50 }, (_, index) => `value ${index}`);
    sent.forEach((value, index) =>
      inbox.stream.write({
        correlationId: index,
        answerEarly: false,
        request: request(batchEntry('clicks', 0, batchOf(value))),
      }),
    );
    await inbox.until(() => inbox.messages.length === sent.length);
    inbox.stream.end();
    expect(await inbox.closed).toBeUndefined();
    expect(inbox.messages.map(({ error }) => error)).toEqual(sent.map(() => undefined));
    expect(inbox.messages.flatMap(({ response }) => (response === undefined ? [-1] : codes(response)))).toEqual(
      sent.map(() => 0),
    );
    expect(await cluster.broker(1).values('clicks', 0)).toEqual(sent);
  });

  test('a gateway waits for a leader election, and sends the batch to the new leader', async () => {
    await twoBrokers();
    await cluster.moveLeader('clicks', 0, -1);
    const response = cluster.log.produce(request(batchEntry('clicks', 0, batchOf('x'))));
    await settled();
    await cluster.moveLeader('clicks', 0, 2);
    expect(codes(await response)).toEqual([0]);
    expect(await cluster.broker(2).values('clicks', 0)).toEqual(['x']);
  });

  test('a gateway rejects every record if message.max.bytes is 0', async () => {
    await twoBrokers({ 'message.max.bytes': 0 });
    const response = await cluster.log.produce(request(recordsEntry('clicks', ['a'], { partition: 0 })));
    expect(codes(response)).toEqual([code('MESSAGE_TOO_LARGE')]);
  });

  test('a gateway fails with REQUEST_TIMED_OUT if the partition gets no leader in time', async () => {
    await twoBrokers({}, new VirtualTime());
    await cluster.moveLeader('clicks', 0, -1);
    const response = await cluster.run(
      cluster.log.produce({ ...request(batchEntry('clicks', 0, batchOf('x'))), timeoutMs: 50 }),
    );
    expect(codes(response)).toEqual([code('REQUEST_TIMED_OUT')]);
  });

  test('a gateway returns a non-retriable error at once', async () => {
    await twoBrokers();
    cluster.broker(1).appendError = () => new BarnabasError('MESSAGE_TOO_LARGE', 'too large');
    const response = await cluster.log.produce(request(batchEntry('clicks', 0, batchOf('x'))));
    expect(codes(response)).toEqual([code('MESSAGE_TOO_LARGE')]);
    expect(response.results[0]).toMatchObject({ baseOffset: -1, logStartOffset: -1, partition: 0 });
  });

  test('a gateway does not retry a non-idempotent batch whose outcome is unknown', async () => {
    await twoBrokers();
    const broker = cluster.broker(1);
    broker.hold();
    const response = cluster.log.produce(request(batchEntry('clicks', 0, batchOf('once'))));
    await until(async () => (await broker.values('clicks', 0)).length === 1);
    broker.node.disconnect();
    expect(codes(await response)).toEqual([code('NETWORK_EXCEPTION')]);
    broker.node.connect();
    await settled();
    expect(await broker.values('clicks', 0)).toEqual(['once']);
  });

  test('a gateway sends no response for acks=0 on a stream', async () => {
    await twoBrokers();
    const inbox = new Inbox(cluster.log.produceStream());
    const unanswered = { ...request(batchEntry('clicks', 0, batchOf('quiet'))), acks: v1.Acks.NONE };
    inbox.stream.write({ correlationId: 1, answerEarly: false, request: unanswered });
    inbox.stream.write({ correlationId: 2, answerEarly: false, request: { ...unanswered, entries: [] } });
    inbox.stream.write({
      correlationId: 3,
      answerEarly: false,
      request: request(batchEntry('clicks', 0, batchOf('loud'))),
    });
    await inbox.until(() => inbox.messages.length === 1);
    inbox.stream.end();
    await inbox.closed;
    expect(inbox.messages.map(({ correlationId }) => correlationId)).toEqual([3]);
    await until(async () => (await cluster.broker(1).values('clicks', 0)).length === 2);
  });
});

describe('producing records', () => {
  test('a gateway partitions records by key as Kafka’s clients do', async () => {
    cluster = await TestCluster.start();
    await cluster.controller.createTopic('orders', [1, 1, 1, 1]);
    const keys = ['a', 'b', 'c', 'd', 'e', 'f'].map((key) => Buffer.from(key));
    const records = keys.map((key) => v1.Record.create({ key, value: key }));
    const entry = {
      topic: 'orders',
      partition: undefined,
      payload: { $case: 'records' as const, records: { records } },
    };
    const response = await cluster.log.produce(request(entry));
    expect(codes(response).every((item) => item === 0)).toBe(true);
    for (const { partition, recordIndexes } of response.results) {
      for (const index of recordIndexes) expect(partitionForKey(keys[index] as Buffer, 4)).toBe(partition);
    }
    const placed = response.results.flatMap(({ recordIndexes }) => recordIndexes);
    expect(placed.sort()).toEqual(keys.map((_, index) => index));
    for (const [partition] of [0, 1, 2, 3].entries()) {
      for (const value of await cluster.broker(1).values('orders', partition)) {
        expect(partitionForKey(Buffer.from(value), 4)).toBe(partition);
      }
    }
  });

  test('a gateway preserves null values, headers, timestamps and order in an explicit partition', async () => {
    await twoBrokers();
    const headers = [
      { key: 'h', value: Buffer.from('1') },
      { key: 'h', value: undefined },
    ];
    const records = [
      v1.Record.create({ value: Buffer.from('first'), headers, timestampMs: 1234 }),
      v1.Record.create({ key: Buffer.from('k') }),
      v1.Record.create({ value: Buffer.from('last') }),
    ];
    const entry = { topic: 'clicks', partition: 1, payload: { $case: 'records' as const, records: { records } } };
    const response = await cluster.log.produce(request(entry));
    expect(response.results).toMatchObject([
      { entry: 0, partition: 1, baseOffset: 0, recordIndexes: [], error: undefined },
    ]);
    const stored = (await cluster.broker(2).batches('clicks', 1)).flatMap((batch) => decodeRecords(batch));
    expect(stored.map(({ value }) => value && Buffer.from(value).toString())).toEqual(['first', null, 'last']);
    expect(stored[0]?.timestamp).toBe(1234);
    expect(stored[0]?.headers.map(({ key, value }) => [key, value && Buffer.from(value).toString()])).toEqual([
      ['h', '1'],
      ['h', null],
    ]);
    expect(stored[2]?.timestamp).toBeGreaterThan(1_600_000_000_000);
  });

  test('a gateway batches the records of concurrent calls together', async () => {
    await twoBrokers();
    const broker = cluster.broker(1);
    await cluster.log.produce(request(recordsEntry('clicks', ['warm up'], { partition: 0 })));
    const before = (await broker.batches('clicks', 0)).length;
    const calls = Array.from({ length: 200 }, (_, index) =>
      cluster.log.produce(request(recordsEntry('clicks', [`${index}`], { partition: 0 }))),
    );
    const responses = await Promise.all(calls);
    expect(responses.flatMap(codes)).toEqual(calls.map(() => 0));
    expect((await broker.batches('clicks', 0)).length - before).toBeLessThan(50);
    expect((await broker.values('clicks', 0)).slice(1)).toEqual(calls.map((_, index) => `${index}`));
  });

  test('a gateway sends keyless records to one sticky partition', async () => {
    cluster = await TestCluster.start();
    await cluster.controller.createTopic('logs', [1, 1, 1]);
    const { results } = await cluster.log.produce(request(recordsEntry('logs', ['a', 'b', 'c'])));
    expect(results).toHaveLength(1);
  });

  test('a gateway returns the log append time only if the leader sets it', async () => {
    await twoBrokers();
    const unstamped = await cluster.log.produce(request(recordsEntry('clicks', ['a'], { partition: 0 })));
    await cluster.controller.setConfig('clicks', 'message.timestamp.type', 'LogAppendTime');
    const stamped = await cluster.log.produce(request(recordsEntry('clicks', ['b'], { partition: 0 })));
    const [, stored] = (await cluster.broker(1).batches('clicks', 0)).flatMap((batch) => decodeRecords(batch));
    const times = [...unstamped.results, ...stamped.results].map(({ logAppendTimeMs }) => logAppendTimeMs);
    expect(times).toEqual([-1, stored?.timestamp]);
  });

  test('a gateway fails with REQUEST_TIMED_OUT when the request timeout expires', async () => {
    await twoBrokers({}, new VirtualTime());
    cluster.broker(1).hold();
    const response = await cluster.run(
      cluster.log.produce({
        ...request(recordsEntry('clicks', ['late'], { partition: 0 })),
        timeoutMs: 50,
      }),
    );
    expect(codes(response)).toEqual([code('REQUEST_TIMED_OUT')]);
    cluster.broker(1).release();
  });

  test('a gateway returns NOT_ENOUGH_REPLICAS after a few retries, then without retries while the replica shortage persists', async () => {
    await twoBrokers({}, new VirtualTime());
    let attempts = 0;
    cluster.broker(1).appendError = () => {
      attempts += 1;
      return new BarnabasError('NOT_ENOUGH_REPLICAS', 'one is not enough');
    };
    for (const expected of [3, 4]) {
      const response = await cluster.run(cluster.log.produce(request(recordsEntry('clicks', ['a'], { partition: 0 }))));
      expect([codes(response), attempts]).toEqual([[code('NOT_ENOUGH_REPLICAS')], expected]);
      expect(response.results[0]?.error?.message).toBe('one is not enough');
    }
  });

  test('a gateway returns NOT_ENOUGH_REPLICAS for records queued after a batch that the leader has not answered', async () => {
    await twoBrokers({}, new VirtualTime());
    const broker = cluster.broker(1);
    broker.hold(1);
    const send = (timeoutMs: number) =>
      cluster.run(cluster.log.produce({ ...request(recordsEntry('clicks', ['a'], { partition: 0 })), timeoutMs }));
    expect(codes(await send(50))).toEqual([code('REQUEST_TIMED_OUT')]);
    broker.appendError = () => new BarnabasError('NOT_ENOUGH_REPLICAS', 'one is not enough');
    for (let time = 0; time < 3; time++) expect(codes(await send(20_000))).toEqual([code('NOT_ENOUGH_REPLICAS')]);
    broker.appendError = undefined;
    const otherRequest = request(recordsEntry('clicks', ['b'], { partition: 0 }));
    expect(codes(await cluster.run(cluster.client('other').produce(otherRequest)))).toEqual([0]);
    broker.release();
    await until(async () => codes(await send(20_000))[0] === 0);
    expect(await broker.values('clicks', 0)).toEqual(['a', 'b', 'a']);
  });

  test('a gateway keeps the order in one partition while another partition lacks replicas', async () => {
    await twoBrokers();
    const [underReplicated, healthy] = [cluster.broker(1), cluster.broker(2)];
    const inbox = new Inbox(cluster.log.produceStream());
    const send = (partition: number, value: string) =>
      inbox.stream.write({
        correlationId: 1,
        answerEarly: false,
        request: request(recordsEntry('clicks', [value], { partition })),
      });
    // The gateway backs off before it retries `first`.
    healthy.appendError = () => new BarnabasError('LEADER_NOT_AVAILABLE', 'wait for it');
    send(1, 'first');
    await until(() => healthy.produceRequests >= 3);
    underReplicated.hold(1);
    send(0, 'held');
    await until(() => underReplicated.produceRequests === 1);
    underReplicated.appendError = () => new BarnabasError('NOT_ENOUGH_REPLICAS', 'one is not enough');
    send(0, 'refused');
    await inbox.until(() => inbox.messages.length === 1);
    healthy.appendError = undefined;
    send(1, 'second');
    await inbox.until(() => inbox.messages.length === 3);
    underReplicated.release();
    inbox.stream.end();
    await inbox.closed;
    expect(await healthy.values('clicks', 1)).toEqual(['first', 'second']);
  });

  test('a gateway includes the last retriable error in the timeout message', async () => {
    await twoBrokers({}, new VirtualTime());
    cluster.broker(1).appendError = () => new BarnabasError('LEADER_NOT_AVAILABLE', 'wait for it');
    const produceRequest = request(recordsEntry('clicks', ['a'], { partition: 0 }));
    const response = await cluster.run(cluster.log.produce(produceRequest, { timeoutMs: 1_000 }));
    expect(codes(response)).toEqual([code('REQUEST_TIMED_OUT')]);
    expect(response.results[0]?.error?.message).toMatch(
      /within \d+ ms.* The last error was LEADER_NOT_AVAILABLE: wait/,
    );
  });

  test('a gateway auto-creates the topic if allowed, and keeps the order of the produce stream', async () => {
    cluster = await TestCluster.start({ own: { brokers: 1, controllerConfig: AUTO_CREATION } });
    const inbox = new Inbox(cluster.log.produceStream());
    for (const value of ['a', 'b', 'c']) {
      inbox.stream.write({
        correlationId: 1,
        answerEarly: false,
        request: request(batchEntry('fresh', 0, batchOf(value))),
      });
    }
    await inbox.until(() => inbox.messages.length === 3);
    inbox.stream.end();
    await inbox.closed;
    expect(await cluster.broker(1).values('fresh', 0)).toEqual(['a', 'b', 'c']);
  });
});

describe('a topic that is being created', () => {
  test('a gateway keeps request order even if the topic appears in metadata before the creation response', async () => {
    cluster = await TestCluster.start({ own: { brokers: 1, controllerConfig: AUTO_CREATION } });
    const hasResponded = deferred<void>();
    cluster.controller.intercept(internal.ControllerServiceDefinition, (next) => ({
      autoCreateTopics: (...call) => next.autoCreateTopics(...call).finally(() => hasResponded.promise),
    }));
    const inbox = new Inbox(cluster.log.produceStream());
    const send = (value: string) =>
      inbox.stream.write({
        correlationId: 1,
        answerEarly: false,
        request: request(batchEntry('fresh', 0, batchOf(value))),
      });
    send('first');
    const known = { topics: [], allowAutoTopicCreation: false, brokersOnly: false };
    await until(async () => (await cluster.metadata.getMetadata(known)).topics.length > 0);
    send('second');
    await settled();
    hasResponded.resolve();
    await inbox.until(() => inbox.messages.length === 2);
    expect(await cluster.broker(1).values('fresh', 0)).toEqual(['first', 'second']);
    inbox.stream.cancel();
  });

  test('a gateway sends all waiting requests concurrently once the topic exists', async () => {
    cluster = await TestCluster.start({ own: { brokers: 1, controllerConfig: AUTO_CREATION } });
    const broker = cluster.broker(1);
    broker.hold();
    const inbox = new Inbox(cluster.log.produceStream());
    for (const partition of [0, 1]) {
      inbox.stream.write({
        correlationId: 1,
        answerEarly: false,
        request: request(batchEntry('fresh', partition, batchOf('x'))),
      });
    }
    // Both batches have reached the broker, although it has responded to neither.
    await until(
      async () => (await broker.values('fresh', 0)).length === 1 && (await broker.values('fresh', 1)).length === 1,
    );
    broker.release();
    await inbox.until(() => inbox.messages.length === 2);
    inbox.stream.cancel();
  });
});

describe('invalid produce requests', () => {
  test.each<[string, v1.ProduceEntry, ErrorName]>([
    ['an unknown topic', batchEntry('nowhere', 0, batchOf('x')), 'UNKNOWN_TOPIC_OR_PARTITION'],
    ['an invalid topic name', batchEntry('a/b', 0, batchOf('x')), 'INVALID_TOPIC_EXCEPTION'],
    ['an empty topic name', recordsEntry('', ['x']), 'INVALID_TOPIC_EXCEPTION'],
    ['a topic name that is too long', recordsEntry('x'.repeat(250), ['x']), 'INVALID_TOPIC_EXCEPTION'],
    ['an unknown partition', batchEntry('clicks', 9, batchOf('x')), 'UNKNOWN_TOPIC_OR_PARTITION'],
    ['a negative partition', batchEntry('clicks', -1, batchOf('x')), 'UNKNOWN_TOPIC_OR_PARTITION'],
    ['a batch without a partition', batchEntry('clicks', undefined, batchOf('x')), 'INVALID_REQUEST'],
    ['an empty batch', batchEntry('clicks', 0, Buffer.alloc(0)), 'INVALID_REQUEST'],
    [
      'bytes that are not a batch',
      batchEntry('clicks', 0, Buffer.from('not a batch at all, but long enough to be one, perhaps?')),
      'CORRUPT_MESSAGE',
    ],
    ['a truncated batch', batchEntry('clicks', 0, batchOf('x').subarray(0, 64)), 'CORRUPT_MESSAGE'],
    ['no payload', { topic: 'clicks', partition: 0, payload: undefined }, 'INVALID_REQUEST'],
    ['no records', recordsEntry('clicks', []), 'INVALID_REQUEST'],
    [
      'a future leader epoch',
      { ...batchEntry('clicks', 0, batchOf('x')), currentLeaderEpoch: 9 },
      'UNKNOWN_LEADER_EPOCH',
    ],
    ['a record that is too large', recordsEntry('clicks', ['x'.repeat(1_100_000)]), 'MESSAGE_TOO_LARGE'],
  ])('a gateway fails only the produce entry with %s, not the whole request', async (_what, bad, name) => {
    await twoBrokers();
    const response = await cluster.log.produce(request(bad, batchEntry('clicks', 0, batchOf('good'))));
    expect(codes(response)).toEqual([code(name), 0]);
    expect(response.results[0]?.error?.message).not.toBe('');
    expect(await cluster.broker(1).values('clicks', 0)).toEqual(['good']);
  });

  test.each<[string, v1.ProduceRequest, ErrorName]>([
    ['no entries', request(), 'INVALID_REQUEST'],
    [
      'too many entries',
      request(...new Array<v1.ProduceEntry>(10_001).fill(batchEntry('clicks', 0, batchOf('x')))),
      'INVALID_REQUEST',
    ],
    ['a negative timeout', { ...request(batchEntry('clicks', 0, batchOf('x'))), timeoutMs: -1 }, 'INVALID_REQUEST'],
    [
      'an invalid acks value',
      { ...request(batchEntry('clicks', 0, batchOf('x'))), acks: 7 as v1.Acks },
      'INVALID_REQUIRED_ACKS',
    ],
    ['too many records', request(recordsEntry('clicks', new Array<string>(11).fill('x'))), 'INVALID_REQUEST'],
    ['too many bytes', request(recordsEntry('clicks', ['x'.repeat(2_000_000)])), 'RECORD_LIST_TOO_LARGE'],
  ])('a gateway rejects a whole request with %s, and keeps the stream open', async (_what, bad, name) => {
    await twoBrokers({ 'barnabas.request.max.records': 10, 'socket.request.max.bytes': 1_500_000 });
    await expect(cluster.log.produce(bad)).rejects.toMatchObject({ errorName: name });
    const inbox = new Inbox(cluster.log.produceStream());
    inbox.stream.write({ correlationId: 7, answerEarly: false, request: bad });
    inbox.stream.write({ correlationId: 8, answerEarly: false, request: undefined });
    inbox.stream.write({
      correlationId: 9,
      answerEarly: false,
      request: request(batchEntry('clicks', 0, batchOf('after'))),
    });
    await inbox.until(() => inbox.messages.length === 3);
    expect(inbox.messages.map(({ correlationId, error }) => [correlationId, error?.code])).toEqual([
      [7, code(name)],
      [8, code('INVALID_REQUEST')],
      [9, undefined],
    ]);
    inbox.stream.cancel();
  });

  test('a higher barnabas.request.max.records raises the limit that applies before decoding', async () => {
    await twoBrokers({ 'barnabas.request.max.records': 110_000 });
    const log = await cluster.overGrpc();
    const record = v1.Record.create({ headers: new Array<object>(999).fill({}) });
    const produce = (count: number) => {
      const records = { records: new Array<v1.Record>(count).fill(record) };
      return log.produce(request({ topic: 'clicks', partition: 0, payload: { $case: 'records', records } }));
    };
    expect(new Set(codes(await produce(1_001)))).toEqual(new Set([0]));
    await expect(produce(1_101)).rejects.toThrow('more than 1100000 records');
  }, 60_000);

  test('a gateway writes the fully received requests of a client that cancels its stream', async () => {
    await twoBrokers();
    const log = await cluster.overGrpc();
    const broker = cluster.broker(1);
    broker.hold();
    const inbox = new Inbox(log.produceStream());
    for (let index = 0; index < 3; index += 1) {
      inbox.stream.write({
        correlationId: index,
        answerEarly: false,
        request: request(batchEntry('clicks', 0, batchOf(`${index}`))),
      });
    }
    await until(async () => (await broker.values('clicks', 0)).length > 0);
    inbox.stream.cancel();
    await inbox.closed;
    broker.release();
    await until(async () => (await broker.values('clicks', 0)).length === 3);
    const response = await log.produce(request(batchEntry('clicks', 0, batchOf('next'))));
    expect(codes(response)).toEqual([0]);
  });
});

describe('backpressure', () => {
  test('a gateway pauses a stream while too many of its bytes are queued, and resumes once they are written', async () => {
    await twoBrokers({ 'barnabas.queued.max.stream.bytes': 200_000 });
    const broker = cluster.broker(1);
    broker.hold();
    const inbox = new Inbox(cluster.log.produceStream());
    const batch = batchOf(Buffer.alloc(50_000));
    const total = 100;
    let blockedAt = -1;
    for (let index = 0; index < total; index += 1) {
      const isTaken = inbox.stream.write({
        correlationId: index,
        answerEarly: false,
        request: request(batchEntry('clicks', 0, batch)),
      });
      if (!isTaken && blockedAt < 0) blockedAt = index;
      await settled();
      if (blockedAt >= 0) break;
    }
    // The writer gets backpressure after the per-stream limit plus one transport buffer.
    expect(blockedAt).toBeGreaterThan(0);
    expect(blockedAt).toBeLessThan(40);
    const samples = await cluster.metrics.expose();
    const queued = Number(/barnabas_gateway_queued_request_bytes (\d+)/.exec(samples)?.[1]);
    expect(queued).toBeGreaterThan(200_000);
    expect(queued).toBeLessThan(350_000);
    broker.release();
    await inbox.until(() => inbox.messages.length === blockedAt + 1);
    inbox.stream.end();
    expect(await inbox.closed).toBeUndefined();
  });

  test('a gateway rejects a call while queued.max.request.bytes is exceeded', async () => {
    await twoBrokers({ 'queued.max.request.bytes': 100_000 });
    const broker = cluster.broker(1);
    broker.hold();
    const batch = batchOf(Buffer.alloc(120_000));
    const first = cluster.log.produce(request(batchEntry('clicks', 0, batch)));
    await until(async () => (await broker.values('clicks', 0)).length === 1);
    await expect(cluster.log.produce(request(batchEntry('clicks', 0, batch)))).rejects.toMatchObject({
      errorName: 'THROTTLING_QUOTA_EXCEEDED',
    });
    broker.release();
    expect(codes(await first)).toEqual([0]);
    expect(codes(await cluster.log.produce(request(batchEntry('clicks', 0, batch))))).toEqual([0]);
  });

  test('a stopping gateway responds to accepted produce requests, and then ends the stream', async () => {
    await twoBrokers();
    const broker = cluster.broker(1);
    broker.hold();
    const inbox = new Inbox(cluster.log.produceStream());
    inbox.stream.write({
      correlationId: 1,
      answerEarly: false,
      request: request(batchEntry('clicks', 0, batchOf('last'))),
    });
    await until(async () => (await broker.values('clicks', 0)).length === 1);
    const stopped = cluster.gateway.stop(10_000);
    await settled();
    broker.release();
    expect(await inbox.closed).toBeUndefined();
    expect(inbox.messages).toHaveLength(1);
    await stopped;
    await expect(cluster.log.produce(request(batchEntry('clicks', 0, batchOf('late'))))).rejects.toMatchObject({
      errorName: 'BROKER_NOT_AVAILABLE',
    });
    expect((await new Inbox(cluster.log.fetch()).closed)?.errorName).toBe('BROKER_NOT_AVAILABLE');
  });

  test('a stopping gateway waits for pending produce requests no longer than the grace period', async () => {
    await twoBrokers();
    cluster.broker(1).hold();
    const inbox = new Inbox(cluster.log.produceStream());
    inbox.stream.write({
      correlationId: 1,
      answerEarly: false,
      request: request(batchEntry('clicks', 0, batchOf('x'))),
    });
    inbox.stream.write({
      correlationId: 2,
      answerEarly: false,
      request: request(recordsEntry('clicks', ['y'], { partition: 0 })),
    });
    await until(async () => (await cluster.broker(1).values('clicks', 0)).length === 2);
    await cluster.gateway.stop(30);
    expect(await inbox.closed).toBeUndefined();
    const hasResponded = inbox.messages.map(({ correlationId, response }) => [
      correlationId,
      codes(response ?? { results: [] }),
    ]);
    expect(hasResponded.sort()).toEqual([
      [1, [code('NETWORK_EXCEPTION')]],
      [2, [code('REQUEST_TIMED_OUT')]],
    ]);
  });
});
