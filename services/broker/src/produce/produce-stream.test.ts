import { createConnector } from '@barnabas/rpc';
import { v1 } from '@barnabas/protocol';
import { until } from '../../../../test/support/until.js';
import {
  RecordedStream,
  batchEntry,
  batchOf,
  errorCodeOf,
  produceRequest,
  recordsEntry,
} from '../test-kit/requests.js';
import { TestBroker } from '../test-kit/test-broker.js';

const KiB = 1024;

let broker: TestBroker;

afterEach(() => broker.stop());

type Responses = RecordedStream<v1.ProduceStreamResponse, v1.ProduceStreamRequest>;

function open(log = broker.log): Responses {
  return new RecordedStream(log.produceStream());
}

function send(responses: Responses, correlationId: number, request: v1.ProduceRequest | undefined): boolean {
  return responses.stream.write({ correlationId, request, answerEarly: false });
}

const responseTo = (responses: Responses, correlationId: number) =>
  responses.find((message) => message.correlationId === correlationId);

async function endOf(topic: string): Promise<number | undefined> {
  const spec = { $case: 'latest' as const, latest: true };
  const request = v1.ListOffsetsRequest.create({ entries: [{ topic, partition: 0, spec }] });
  return (await broker.log.listOffsets(request)).results[0]?.offset;
}

describe('ProduceStream', () => {
  beforeEach(async () => {
    broker = await TestBroker.start();
    await broker.topic('orders');
  });

  it('ProduceStream appends requests in order, even before the log is open, and responds by correlation id', async () => {
    const responses = open();
    for (let id = 0; id < 20; id++) send(responses, id, produceRequest([recordsEntry('orders', ['a', 'b'])]));
    for (let id = 0; id < 20; id++) {
      const { response } = await responseTo(responses, id);
      expect(response?.results[0]).toMatchObject({ baseOffset: id * 2, error: undefined });
    }
    responses.stream.end();
    expect(await responses.end()).toBeUndefined();
  });

  it('ProduceStream responds with an error to an invalid request, and keeps the stream open', async () => {
    const responses = open();
    send(responses, 1, undefined);
    send(responses, 2, produceRequest([]));
    send(responses, 3, produceRequest([batchEntry('orders', Buffer.from('no batch'))]));
    send(responses, 4, produceRequest([recordsEntry('orders', ['a'])]));
    const good = await responseTo(responses, 4);
    expect(good.response?.results[0]).toMatchObject({ baseOffset: 0, error: undefined });
    expect(errorCodeOf((await responseTo(responses, 1)).error)).toBe('INVALID_REQUEST');
    expect(errorCodeOf((await responseTo(responses, 2)).error)).toBe('INVALID_REQUEST');
    const bad = await responseTo(responses, 3);
    expect(bad.error).toBeUndefined();
    expect(errorCodeOf(bad.response?.results[0]?.error)).toBe('CORRUPT_MESSAGE');
  });

  it('with answer_early, ProduceStream responds to completed entries while other entries wait for replicas', async () => {
    await broker.controller.createTopic('waiting', [{ leader: 1, replicas: [1, 2], isr: [1, 2] }]);
    const responses = open();
    const request = produceRequest([recordsEntry('waiting', ['a']), recordsEntry('orders', ['b'])]);
    responses.stream.write({ correlationId: 1, request, answerEarly: true });
    const { response, more } = await responseTo(responses, 1);
    expect(more).toBe(true);
    expect(response?.results).toMatchObject([{ entry: 1, topic: 'orders', baseOffset: 0, error: undefined }]);
  });

  it('ProduceStream sends no response for acks=none, even on failure', async () => {
    const responses = open();
    send(responses, 1, produceRequest([recordsEntry('orders', ['a'])], v1.Acks.NONE));
    send(responses, 2, produceRequest([recordsEntry('missing', ['a'])], v1.Acks.NONE));
    send(responses, 3, produceRequest([], v1.Acks.NONE));
    send(responses, 4, produceRequest([recordsEntry('orders', ['b'])]));
    expect((await responseTo(responses, 4)).response?.results[0]?.baseOffset).toBe(1);
    responses.stream.end();
    await responses.end();
    expect(responses.messages.map((message) => message.correlationId)).toEqual([4]);
  });

  it('ProduceStream responds to all requests before it ends a stream that the client has half-closed', async () => {
    const responses = open();
    for (let id = 0; id < 5; id++) send(responses, id, produceRequest([recordsEntry('orders', ['a'])]));
    responses.stream.end();
    expect(await responses.end()).toBeUndefined();
    expect(responses.messages).toHaveLength(5);
  });

  it('ProduceStream keeps the fully received requests of a client that cancels its stream', async () => {
    const responses = open();
    send(responses, 1, produceRequest([recordsEntry('orders', ['a'])]));
    await responseTo(responses, 1);
    send(responses, 2, produceRequest([recordsEntry('orders', ['b'])]));
    await until(() => broker.metrics.total('barnabas_messages_in_total') === 2, 'the second is appended');
    responses.stream.cancel();
    await responses.end();
    expect(await endOf('orders')).toBe(2);
    const { results } = await broker.log.produce(produceRequest([recordsEntry('orders', ['c'])]));
    expect(results[0]).toMatchObject({ baseOffset: 2, error: undefined });
    expect(broker.metrics.sample('barnabas_queued_request_bytes')).toBe(0);
  });

  it('ProduceStream keeps serving after a client cancels its gRPC call', async () => {
    const connector = createConnector();
    const channel = connector.channel(await broker.serveGrpc());
    const responses = open(channel.client(v1.LogServiceDefinition));
    send(responses, 1, produceRequest([recordsEntry('orders', ['a'])]));
    await responseTo(responses, 1);
    send(responses, 2, produceRequest([batchEntry('orders', batchOf([Buffer.alloc(500 * KiB)]))]));
    responses.stream.cancel();
    expect(await responses.end()).toBeDefined();
    connector.close();
    const { results } = await broker.log.produce(produceRequest([recordsEntry('orders', ['c'])]));
    expect(results[0]).toMatchObject({ error: undefined });
  });
});

describe('ProduceStream with a slow disk', () => {
  const config = { 'queued.max.request.bytes': 400 * KiB, 'barnabas.queued.max.stream.bytes': 200 * KiB };
  const batch = () => batchOf([Buffer.alloc(10 * KiB)]);

  beforeEach(async () => {
    broker = await TestBroker.start({ config, writeHighWaterBytes: 50 * KiB });
  });

  it('ProduceStream pauses streams to bound queued bytes, and loses no request', async () => {
    const topicId = await broker.topic('orders');
    await broker.log.produce(produceRequest([batchEntry('orders', batch())]));
    const release = broker.store(topicId).stallWrites();
    const streams = Array.from({ length: 4 }, () => open());
    const counts = streams.map(() => 0);
    // Each client sends until it gets backpressure.
    streams.forEach((responses, index) => {
      while (counts[index] !== undefined && counts[index] < 100) {
        counts[index] += 1;
        if (!send(responses, counts[index], produceRequest([batchEntry('orders', batch())]))) break;
      }
    });
    const queuedBytes = () => broker.metrics.sample('barnabas_queued_request_bytes');
    await until(() => queuedBytes() > 0, 'bytes wait for the disk');
    for (let round = 0; round < 50; round++) await new Promise((resolve) => setImmediate(resolve));
    // Allow one message beyond the limit per stream, plus the messages in flight when it was paused.
    expect(queuedBytes()).toBeLessThanOrEqual(400 * KiB + 4 * (60 * KiB));
    release();
    for (const [index, responses] of streams.entries()) {
      const { response } = await responseTo(responses, counts[index] ?? 0);
      expect(response?.results[0]?.error).toBeUndefined();
      responses.stream.end();
      await responses.end();
      expect(responses.messages).toHaveLength(counts[index] ?? 0);
    }
    expect(queuedBytes()).toBe(0);
    expect(await endOf('orders')).toBe(1 + counts.reduce((sum, count) => sum + count, 0));
  });

  it('ProduceStream limits the queued bytes of one stream, while other streams continue', async () => {
    const slow = await broker.topic('slow');
    await broker.topic('orders');
    await broker.log.produce(produceRequest([batchEntry('slow', batch())]));
    const release = broker.store(slow).stallWrites();
    const greedy = open();
    for (let id = 0; id < 100; id++) send(greedy, id, produceRequest([batchEntry('slow', batch())]));
    await until(
      () => broker.metrics.sample('barnabas_queued_request_bytes') > 200 * KiB,
      'the greedy stream has its share',
    );
    const other = open();
    send(other, 1, produceRequest([batchEntry('orders', batch())]));
    expect((await responseTo(other, 1)).response?.results[0]).toMatchObject({ baseOffset: 0, error: undefined });
    expect(broker.metrics.sample('barnabas_queued_request_bytes')).toBeLessThanOrEqual(200 * KiB + 60 * KiB);
    release();
    await responseTo(greedy, 99);
    greedy.stream.cancel();
    other.stream.cancel();
  });

  it('ProduceStream stops reading from a client that does not read its responses', async () => {
    await broker.topic('orders');
    const responses = open();
    responses.stream.pause();
    const request = produceRequest(Array.from({ length: 500 }, () => recordsEntry('missing', ['a'])));
    let sent = 0;
    while (sent < 200 && send(responses, sent, request)) {
      sent += 1;
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(sent).toBeLessThan(200);
    responses.stream.resume();
    await responseTo(responses, sent);
    responses.stream.cancel();
  });
});
