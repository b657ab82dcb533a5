/** How HTTP requests map to calls of LogService, against a stub. http-api.integration.test.ts uses a real node. */
import { BarnabasError, errorToProto, v1 } from '@barnabas/protocol';
import { SiteServer } from '../../../../test/support/edge-http-server.js';
import { HttpApi } from './http-api.js';

const LINES = { 'content-type': 'application/x-ndjson' };
const RECORDS = '/v1/topics/orders/records';
const produce = jest.fn<Promise<v1.ProduceResponse>, [v1.ProduceRequest]>();
const consume = jest.fn<unknown, [v1.ConsumeRequest]>();
const execute = jest.fn<unknown, []>();
const site = new SiteServer({ produce, consume, execute }, (localServer) => [new HttpApi({ localServer, hosts: [] })]);

beforeAll(() => site.listen());
afterAll(() => site.close());
beforeEach(() => {
  produce.mockReset();
  consume.mockReset();
});
afterEach(() => expect(site.openConnectors).toBe(0));

function streamOf(messages: readonly object[], error?: Error): unknown {
  return {
    cancel() {},
    handle({ onMessage, onClose }: { onMessage(message: unknown): void; onClose(error?: Error): void }) {
      messages.forEach(onMessage);
      onClose(error);
    },
  };
}

test('a POST body is the value of one record, written with acks=all under the idempotency key', async () => {
  produce.mockResolvedValue(v1.ProduceResponse.create({ results: [{ entry: 0, partition: 2, baseOffset: 7 }] }));
  const response = await site.request('POST', `${RECORDS}?key=k&partition=2`, 'hello', { 'idempotency-key': 'one' });
  expect([response.status, JSON.parse(response.text)]).toEqual([200, { topic: 'orders', partition: 2, offset: 7 }]);
  const record = { key: Buffer.from('k'), value: Buffer.from('hello') };
  expect(produce.mock.calls[0]?.[0]).toMatchObject({
    acks: v1.Acks.ALL,
    requestId: 'one',
    entries: [{ topic: 'orders', partition: 2, payload: { records: { records: [record] } } }],
  });
});

test('each line of a JSON Lines request body gets its own result, in order', async () => {
  const error = errorToProto(new BarnabasError('MESSAGE_TOO_LARGE', 'too large'));
  const results = [
    { entry: 1, error },
    { entry: 0, partition: 1, baseOffset: 4 },
  ];
  produce.mockResolvedValue(v1.ProduceResponse.create({ results }));
  const response = await site.request('POST', RECORDS, '{"value":"a"}\n\n{"value":"b"}\n', LINES);
  expect(JSON.parse(response.text)).toMatchObject({
    records: [{ partition: 1, offset: 4 }, { error: 'MESSAGE_TOO_LARGE' }],
  });
});

test.each([
  ['a line that is not JSON', RECORDS, '{"value":"a"}\n{', 'line 2'],
  ['no records', RECORDS, '\n', 'no records'],
  ['too many records', RECORDS, '{}\n'.repeat(10_001), '10000'],
  ['a negative partition', `${RECORDS}?partition=-1`, '{}', 'partition'],
  ['a broken escape in the topic', '/v1/topics/%E0/records', '{}', 'percent-encoded'],
])('an HTTP request with %s is rejected, and nothing is written', async (_, url, body, message) => {
  expect(await site.request('POST', url, body, LINES)).toMatchObject({
    status: 400,
    text: expect.stringContaining(message),
  });
  expect(produce).not.toHaveBeenCalled();
});

test.each([
  ['', { stopAtEnd: true, start: { position: { $case: 'earliest' } } }],
  ['?follow=true', { stopAtEnd: false, start: { position: { $case: 'latest' } } }],
  ['?partition=1&offset=5&limit=2', { partitions: [1], maxRecords: 2, start: { position: { offset: 5 } } }],
  ['?isolation=read_committed', { isolationLevel: v1.IsolationLevel.READ_COMMITTED }],
])('GET with "%s" starts the matching Consume call', async (query, request) => {
  const records = [{ topic: 'orders', partition: 1, offset: 5, value: Buffer.from('a') }];
  consume.mockReturnValue(streamOf([v1.ConsumeResponse.create({ records })]));
  const response = await site.request('GET', RECORDS + query);
  expect(JSON.parse(response.text)).toMatchObject({ partition: 1, offset: 5, value: 'a' });
  expect(consume.mock.calls[0]?.[0]).toMatchObject({ topic: 'orders', ...request });
});

test('an error before the first consumed record sets the HTTP status, and a later error aborts the response', async () => {
  const error = new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', 'no such topic');
  consume.mockReturnValue(streamOf([], error));
  expect((await site.request('GET', RECORDS)).status).toBe(404);
  consume.mockReturnValue(streamOf([v1.ConsumeResponse.create({ records: [{ topic: 'orders' }] })], error));
  await expect(site.request('GET', RECORDS)).rejects.toMatchObject({ code: 'ECONNRESET' });
});

test('requests with an unknown path, an unsupported method or a cross-site origin never reach a gRPC service', async () => {
  expect((await site.request('GET', '/v1/topics')).status).toBe(404);
  expect((await site.request('DELETE', RECORDS)).status).toBe(405);
  expect((await site.request('POST', RECORDS, 'a', { origin: 'https://other.example' })).status).toBe(403);
  expect([produce.mock.calls, consume.mock.calls]).toEqual([[], []]);
});

test('a SQL error before the first row sets the HTTP status, and a later one is the last line', async () => {
  const error = new BarnabasError('POLICY_VIOLATION', 'memory limit');
  const text = '{"error":"POLICY_VIOLATION","message":"memory limit"}';
  const columns = v1.ExecuteResponse.create({ columns: [{ name: 'n' }] });
  execute.mockReturnValue(streamOf([columns], error));
  expect(await site.request('POST', '/v1/sql', 'SELECT n FROM t')).toEqual({ status: 400, text });
  execute.mockReturnValue(streamOf([columns, v1.ExecuteResponse.create({ rows: [{ json: '{"n":1}' }] })], error));
  await expect(site.request('POST', '/v1/sql', 'SELECT n FROM t')).rejects.toMatchObject({
    code: 'ECONNRESET',
    text: `{"n":1}\n${text}\n`,
  });
});
