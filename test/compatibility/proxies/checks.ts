/** What must work through a proxy: for a client without any help from a library, and for the TypeScript client. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import http2 from 'node:http2';
import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders } from 'node:http2';
import { setTimeout as sleep } from 'node:timers/promises';
import type { BarnabasClient } from '@barnabas/client';
import { v1 } from '@barnabas/protocol';
import { until } from '../../support/until.js';
import { framed, outcomeOf } from '../../support/raw-grpc-client.js';

export interface Route {
  readonly address: string;
  readonly ca: string;
  readonly authorization: string;
  /** Prefix of this route's topics and groups. */
  readonly name: string;
  /** Authenticates by SCRAM, and uses only the proxy. */
  readonly client: BarnabasClient;
}

const LOG = '/barnabas.v1.LogService';
const ORIGIN = 'https://app.example.com';
const WAIT = { timeoutMs: 150_000, intervalMs: 100 };
const MB = 1_000_000;

/** Plain HTTP/2, which neither asks for heartbeats nor sends any. */
async function withSession(route: Route, work: (session: ClientHttp2Session) => Promise<void>): Promise<void> {
  const session = http2.connect(`https://${route.address}`, { ca: route.ca }).on('error', () => {});
  await work(session).finally(() => session.destroy());
}

function open(session: ClientHttp2Session, route: Route, path: string, headers: object = {}): ClientHttp2Stream {
  const grpc = { 'content-type': 'application/grpc', te: 'trailers', authorization: route.authorization };
  return session.request({ ':method': 'POST', ':path': path, ...grpc, ...headers }).on('error', () => {});
}

const produceRequest = (topic: string, value: Buffer): v1.ProduceRequest =>
  v1.ProduceRequest.create({ entries: [{ topic, payload: { $case: 'records', records: { records: [{ value }] } } }] });

async function createTopic({ client, name }: Route, suffix: string, partitions = 1): Promise<string> {
  const topic = `${name}-${suffix}`;
  await client.admin().createTopics([{ name: topic, partitions, configs: { 'max.message.bytes': String(8 * MB) } }]);
  return topic;
}

export async function largeRequests(route: Route): Promise<void> {
  const topic = await createTopic(route, 'large');
  await withSession(route, async (session) => {
    const large = framed(v1.ProduceRequest.encode(produceRequest(topic, Buffer.alloc(4 * MB))).finish());
    const unary = await outcomeOf(open(session, route, `${LOG}/Produce`).end(large));
    assert.equal(unary.status, 0, unary.text);
    assert.equal(v1.ProduceResponse.decode(unary.messages[0] ?? Buffer.alloc(0)).results[0]?.baseOffset, 0);

    const stream = open(session, route, `${LOG}/ProduceStream`);
    const outcome = outcomeOf(stream);
    for (let correlationId = 1; correlationId <= 16; correlationId++) {
      const message = { correlationId, request: produceRequest(topic, Buffer.alloc(MB / 2)), answerEarly: false };
      stream.write(framed(v1.ProduceStreamRequest.encode(message).finish()));
    }
    stream.end();
    const { status, messages } = await outcome;
    const offsets = messages.map(
      (message) => v1.ProduceStreamResponse.decode(message).response?.results[0]?.baseOffset ?? -1,
    );
    assert.deepEqual([status, offsets.length, Math.min(...offsets), Math.max(...offsets)], [0, 16, 1, 16]);
  });
}

export function errorDetails(route: Route): Promise<void> {
  return withSession(route, async (session) => {
    const request = framed(v1.ConsumeRequest.encode(v1.ConsumeRequest.create({ topic: 'missing' })).finish());
    assert.equal(
      (await outcomeOf(open(session, route, `${LOG}/Consume`).end(request))).error,
      'UNKNOWN_TOPIC_OR_PARTITION',
    );
  });
}

/** A server stream and a bidirectional one, both silent on the client's side. */
export async function idleStreams(route: Route, idleMs: number): Promise<void> {
  const topic = await createTopic(route, 'idle');
  await withSession(route, async (session) => {
    const consume = open(session, route, `${LOG}/Consume`);
    consume.end(framed(v1.ConsumeRequest.encode(v1.ConsumeRequest.create({ topic })).finish()));
    const subscribe = open(session, route, '/barnabas.v1.GroupService/Subscribe');
    const start = v1.SubscribeStart.create({ groupId: topic, topics: [topic] });
    subscribe.write(framed(v1.SubscribeRequest.encode({ request: { $case: 'start', start } }).finish()));
    const ends = Object.entries({ consume, subscribe }).map(
      async ([name, one]) => `${name}: ${(await outcomeOf(one)).text}`,
    );
    assert.equal(await Promise.race([...ends, sleep(idleMs, 'open')]), 'open');
  });
}

export async function grpcWeb(route: Route): Promise<void> {
  const topic = await createTopic(route, 'web');
  await withSession(route, async (session) => {
    const checks = {
      'access-control-request-method': 'POST',
      'access-control-request-headers': 'authorization,content-type,x-grpc-web',
    };
    const preflight = session.request({ ':method': 'OPTIONS', ':path': `${LOG}/Produce`, origin: ORIGIN, ...checks });
    const [allowed] = (await once(preflight.end(), 'response')) as [IncomingHttpHeaders];
    assert.equal(allowed['access-control-allow-origin'], ORIGIN);
    assert.match(String(allowed['access-control-allow-headers']), /authorization/i);

    const web = { 'content-type': 'application/grpc-web+proto', 'x-grpc-web': '1', origin: ORIGIN, te: undefined };
    const written = framed(v1.ProduceRequest.encode(produceRequest(topic, Buffer.from('from a page'))).finish());
    const { messages } = await outcomeOf(open(session, route, `${LOG}/Produce`, web).end(written));
    // gRPC-Web has the trailers in the last frame of the body.
    assert.match(String(messages.at(-1)), /grpc-status: ?0/i);

    // The stream stays open, so the record arrives only if the proxy does not buffer the response.
    const request = v1.ConsumeRequest.create({ topic, start: { position: { $case: 'earliest', earliest: true } } });
    let body = '';
    const stream = open(session, route, `${LOG}/Consume`, web).on(
      'data',
      (chunk: Buffer) => (body += chunk.toString()),
    );
    stream.end(framed(v1.ConsumeRequest.encode(request).finish()));
    await until(() => body.includes('from a page'), WAIT);
  });
}

/**
 * Sends `count` records of 1 KB with the TypeScript client; a group reads each once and in order. `pause` runs halfway.
 */
export async function pipeline(
  route: Route,
  suffix: string,
  count: number,
  pause: () => Promise<unknown>,
): Promise<void> {
  const topic = await createTopic(route, suffix);
  const producer = route.client.producer();
  const consumer = route.client.consumer({ groupId: topic, autoOffsetReset: 'earliest' });
  consumer.subscribe([topic]);
  const write = async (): Promise<void> => {
    for (const first of [0, count / 2]) {
      if (first > 0) await pause();
      const keys = Array.from({ length: count / 2 }, (_, index) => String(first + index));
      await Promise.all(keys.map((key) => producer.send({ topic, key, value: randomBytes(1_000) })));
    }
  };
  const read = async (): Promise<void> => {
    let next = 0;
    for await (const { key } of consumer) {
      assert.equal(String(key), String(next++));
      if (next === count) return;
    }
  };
  await Promise.all([write(), read()]);
  await Promise.all([producer.close(), consumer.close()]);
}

/** Acknowledgements of more than 1 MiB in total: their long reasons make up for the small number of records. */
export async function queueAcknowledgements(route: Route): Promise<void> {
  const topic = await createTopic(route, 'jobs');
  const queue = route.client.queue(topic, { deadLetterTopic: '' });
  const count = 300;
  await Promise.all(Array.from({ length: count }, (_, index) => queue.send({ value: String(index) })));
  const consumer = queue.consumer({ maxRecords: 20 });
  const acknowledged: Promise<void>[] = [];
  for await (const record of consumer) {
    assert.equal(record.deliveryCount, 1, `record ${record.offset} was delivered again`);
    const acknowledgement = consumer.acknowledge(record, 'ACCEPT', String(record.offset).padEnd(5_000));
    acknowledgement.catch(() => {});
    if (acknowledged.push(acknowledgement) === count) break;
  }
  await Promise.all(acknowledged);
  await queue.close();
}
