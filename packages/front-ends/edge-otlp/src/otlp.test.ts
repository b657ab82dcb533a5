/** Tests the OTLP gRPC services and HTTP endpoints against a stub LogService. */
import { createServer } from 'node:http';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { MemoryBudget, silentLogger } from '@barnabas/common';
import { PrometheusMetrics, systemClock, systemRandom, systemTimers } from '@barnabas/common/node';
import { BarnabasError, errorToProto, otlp, v1 } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { Handlers, ServiceRegistration } from '@barnabas/rpc';
import { LocalServer } from '@barnabas/edge/local-server';
import { otlpServices } from './otlp-service.js';
import type { OtlpSettings } from './otlp-service.js';
import { otlpSites } from './otlp-http.js';

const keyed: otlp.Signal[] = [];
const SETTINGS: OtlpSettings = {
  topics: { logs: 'logs', metrics: 'metrics', traces: '' },
  encoding: 'otlp_json',
  keyed,
};

interface Data {
  readonly resourceLogs: readonly { readonly scopeLogs: readonly { readonly logRecords: readonly Item[] }[] }[];
}
interface Item {
  readonly body: { readonly stringValue: string };
}

/** The log messages in each record that was written. */
const written: string[][] = [];
const topics = new Set<string>();
/** Returns the error with which the stub rejects a record that contains these messages. */
let rejectWith: (texts: readonly string[]) => BarnabasError | undefined;
let localServer: LocalServer;

const textsOf = ({ value }: v1.Record): string[] => {
  const { resourceLogs = [] } = JSON.parse(value?.toString() ?? '') as Partial<Data>;
  return resourceLogs.flatMap((resourceLog) =>
    resourceLog.scopeLogs.flatMap(({ logRecords }) => logRecords.map(({ body }) => body.stringValue)),
  );
};

const produce = async ({ acks, entries }: v1.ProduceRequest): Promise<v1.ProduceResponse> => {
  expect(acks).toBe(v1.Acks.ALL);
  const results = entries.flatMap(({ topic, payload }, entry) => {
    topics.add(topic);
    if (payload?.$case !== 'records') throw new Error('records are expected');
    return payload.records.records.map((record, index) => {
      const texts = textsOf(record);
      const error = rejectWith(texts);
      if (error === undefined) written.push(texts);
      return v1.ProduceResult.create({ entry, recordIndexes: [index], error: error && errorToProto(error) });
    });
  });
  return { results };
};

beforeEach(() => {
  written.length = 0;
  keyed.length = 0;
  topics.clear();
  rejectWith = () => undefined;
  const onFault = () => undefined;
  const handlers = { produce } as unknown as Handlers<v1.LogServiceDefinition>;
  const methods = { produce: v1.LogServiceDefinition.methods.produce };
  const log: ServiceRegistration = service({ ...v1.LogServiceDefinition, methods } as never, handlers as never);
  const services = [
    log,
    ...otlpServices({ settings: SETTINGS, clock: systemClock, localServer: () => localServer, onFault }),
  ];
  localServer = new LocalServer({ secure: (unchanged) => unchanged }, services, {
    clock: systemClock,
    timers: systemTimers,
    memory: MemoryBudget.unlimited(systemTimers),
    random: systemRandom,
    logger: silentLogger,
    metrics: new PrometheusMetrics({ processMetrics: false }),
  });
});
afterEach(() => localServer.close());

const logsOf = (...texts: readonly string[]) => ({
  resourceLogs: [{ scopeLogs: [{ logRecords: texts.map((stringValue) => ({ body: { stringValue } })) }] }],
});
const requestOf = (...texts: readonly string[]) => otlp.requestFromJson('logs', JSON.stringify(logsOf(...texts)));

describe('OTLP export over gRPC', () => {
  const send = async (request: otlp.ExportRequest) => {
    const { channel, connector } = await localServer.admit({ headers: {}, socket: {} }, '');
    return channel
      .client(otlp.LogsServiceDefinition)
      .export(request)
      .finally(() => connector.close());
  };

  it('writes an OTLP export request to the topic as one record', async () => {
    expect(await send(requestOf('a', 'b'))).toEqual({});
    expect([written, [...topics]]).toEqual([[['a', 'b']], ['logs']]);
  });

  it('accepts an empty OTLP export and writes nothing', async () => {
    expect(await send({ resources: [] })).toEqual({});
    expect(await send(requestOf())).toEqual({});
    expect(topics.size).toBe(0);
  });

  it('splits an oversized OTLP export into smaller records, and reports items that are still too large', async () => {
    rejectWith = (texts) =>
      texts.join('').length > 3 ? new BarnabasError('MESSAGE_TOO_LARGE', 'more than 3 bytes') : undefined;
    expect(await send(requestOf('a', 'b', 'long', 'c', 'd'))).toEqual({
      partialSuccess: { rejected: 1, errorMessage: 'more than 3 bytes' },
    });
    expect(written.flat().sort()).toEqual(['a', 'b', 'c', 'd']);
    await expect(send(requestOf('long'))).rejects.toMatchObject({ errorName: 'MESSAGE_TOO_LARGE' });
  });

  it('accepts an OTLP export with more resources than the entry limit of a produce request', async () => {
    rejectWith = (texts) => (texts[0] === '10500' ? new BarnabasError('INVALID_RECORD', 'not this one') : undefined);
    const resource = (text: number) => logsOf(String(text)).resourceLogs[0];
    const request = { resourceLogs: Array.from({ length: 10_501 }, (_, index) => resource(index)) };
    keyed.push('logs');
    const response = await send(otlp.requestFromJson('logs', JSON.stringify(request)));
    expect(response).toEqual({ partialSuccess: { rejected: 1, errorMessage: 'not this one' } });
    expect(new Set(written.flat()).size).toBe(10_500);
  });

  it('an OTLP export fails as a whole when any of its records gets a retriable error', async () => {
    rejectWith = (texts) => {
      if (texts.length > 1) return new BarnabasError('MESSAGE_TOO_LARGE', 'one by one');
      return texts[0] === 'b' ? new BarnabasError('NOT_ENOUGH_REPLICAS', 'wait') : undefined;
    };
    await expect(send(requestOf('a', 'b'))).rejects.toMatchObject({ errorName: 'NOT_ENOUGH_REPLICAS' });
  });
});

describe('OTLP export over HTTP', () => {
  let server: Server;
  beforeEach(async () => {
    const sites = otlpSites({ localServer, hosts: [], signals: ['logs'] });
    server = createServer((request, response) => void sites[0]?.handle(request, response));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  });
  afterEach(() => new Promise((resolve) => server.close(resolve)));

  async function post(type: string, body: string | Uint8Array, headers: Readonly<Record<string, string>> = {}) {
    const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/v1/logs`, {
      method: 'POST',
      headers: { 'content-type': type, connection: 'close', ...headers },
      body,
    });
    const answer = Buffer.from(await response.arrayBuffer());
    return { status: response.status, type: response.headers.get('content-type'), answer, headers: response.headers };
  }
  const JSON_TYPE = 'application/json';
  const PROTOBUF = 'application/x-protobuf';
  const encodeTexts = (...texts: readonly string[]) => otlp.encodeResources(requestOf(...texts).resources);

  it('OTLP over HTTP accepts JSON and gzipped Protocol Buffers, and responds with the request’s content type', async () => {
    const json = await post(JSON_TYPE, JSON.stringify(logsOf('a')));
    expect(json).toMatchObject({ status: 200, type: JSON_TYPE, answer: Buffer.from('{}') });
    const packed = await post(PROTOBUF, gzipSync(encodeTexts('b')), { 'content-encoding': 'gzip' });
    expect(packed).toMatchObject({ status: 200, type: PROTOBUF, answer: Buffer.alloc(0) });
    expect(written).toEqual([['a'], ['b']]);
  });

  it('OTLP over HTTP responds with 429 and Retry-After when the quota is exceeded', async () => {
    rejectWith = () => new BarnabasError('THROTTLING_QUOTA_EXCEEDED', 'too fast');
    const { status, headers, answer } = await post(JSON_TYPE, JSON.stringify(logsOf('a')));
    expect([status, headers.get('retry-after'), answer.toString()]).toEqual([429, '1', '{"message":"too fast"}']);
  });

  it.each<[string, number, string, string | Uint8Array, Record<string, string>]>([
    ['invalid JSON', 400, JSON_TYPE, '{', {}],
    ['an invalid Protocol Buffers message', 400, PROTOBUF, Buffer.from('hello'), {}],
    ['an unsupported content type', 400, 'text/plain', 'hello', {}],
    ['invalid gzip data', 400, JSON_TYPE, '{}', { 'content-encoding': 'gzip' }],
    ['an unsupported content encoding', 400, JSON_TYPE, '{}', { 'content-encoding': 'br' }],
    [
      'a body that is too large after decompression',
      413,
      PROTOBUF,
      gzipSync(Buffer.alloc(17 * 1024 * 1024)),
      { 'content-encoding': 'gzip' },
    ],
    ['a cross-site origin', 403, JSON_TYPE, '{}', { origin: 'http://other.example' }],
  ])('rejects an OTLP export with %s', async (_, status, type, body, headers) => {
    const rejections = await post(type, body, headers);
    expect(rejections).toMatchObject({ status, type: type === JSON_TYPE ? JSON_TYPE : PROTOBUF });
    expect(rejections.answer.length).toBeGreaterThan(10);
    expect(written).toEqual([]);
  });
});
