/** Tests the HTTP records API on a node with password authentication. */
import { request } from 'node:http';
import { deflateSync, gzipSync } from 'node:zlib';
import { ruleKey } from '@barnabas/broker';
import { BarnabasClient } from '@barnabas/client';
import { startTestNode } from '../../../../test/support/test-node.js';
import type { RunningNode } from '../../../../test/support/test-node.js';

let node: RunningNode;

beforeAll(async () => {
  node = await startTestNode({
    config: {
      'gateway.listeners': 'GATE://127.0.0.1:0',
      'listener.security.protocol.map': 'GATE:SASL_PLAINTEXT',
      'barnabas.sasl.plain.users': 'admin:a,ann:b',
      'authorizer.class.name': 'StandardAuthorizer',
      'super.users': 'User:admin',
    },
  });
  const client = new BarnabasClient({
    bootstrap: node.bootstrap ?? '',
    route: 'bootstrap',
    security: { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.username': 'admin', 'sasl.password': 'a' },
  });
  const admin = client.admin();
  await admin.createTopics([{ name: 'hooks' }, { name: 'otlp_logs', configs: { 'max.message.bytes': '2000' } }]);
  const key = ruleKey({
    resourceType: 'TOPIC',
    patternType: 'LITERAL',
    resourceName: 'hooks',
    principal: 'User:ann',
    host: '*',
    operation: 'READ',
  });
  const ops = [{ key, value: 'ALLOW' }];
  await admin.incrementalAlterConfigs([{ resource: { type: 'acl', name: '' }, ops }]);
  await client.close(1_000);
});
afterAll(async () => {
  await node.stop(2_000);
});

interface RequestOptions {
  readonly user?: string;
  readonly body?: string | Buffer;
  readonly headers?: Readonly<Record<string, string>>;
}

const url = (route: string) => `http://127.0.0.1:${node.http?.port}/v1/topics/${route}`;
const login = (user: string) => `Basic ${Buffer.from(user).toString('base64')}`;

async function callApi(route: string, { user = 'admin:a', body, headers = {} }: RequestOptions = {}) {
  const response = await fetch(url(route), {
    method: body === undefined ? 'GET' : 'POST',
    headers: { ...(user !== '' && { authorization: login(user) }), connection: 'close', ...headers },
    ...(body !== undefined && { body }),
  });
  const text = await response.text();
  const lines = text.split('\n').filter((line) => line !== '');
  return { status: response.status, results: lines.map((line) => JSON.parse(line) as Record<string, unknown>) };
}

const LINES = { 'content-type': 'application/x-ndjson' };

test('a POST body becomes a record value, and is written only once per idempotency key', async () => {
  const body = Buffer.from([0, 255, 10, 13]);
  const headers = { 'idempotency-key': 'one' };
  const first = { status: 200, results: [{ topic: 'hooks', partition: 0, offset: 0 }] };
  expect(await callApi('hooks/records?key=%C3%A4', { body, headers })).toEqual(first);
  expect(await callApi('hooks/records?key=%C3%A4', { body, headers })).toEqual(first);
  const { results } = await callApi('hooks/records');
  expect(results).toEqual([
    {
      topic: 'hooks',
      partition: 0,
      offset: 0,
      timestamp: expect.any(Number),
      key: 'ä',
      valueBase64: 'AP8KDQ==',
      headers: [],
    },
  ]);
});

test('records round-trip as JSON Lines, and an invalid line rejects the whole request', async () => {
  const records = [
    { timestamp: 1_700_000_000_000, key: 'k', value: 'ö', headers: [{ key: 'h', valueBase64: '/w==' }] },
    { timestamp: 1_700_000_000_001, key: null, value: null, headers: [] },
  ];
  const body = `${records.map((record) => JSON.stringify(record)).join('\r\n')}\r\n`;
  const written = await callApi('hooks/records', { body, headers: LINES });
  expect(written.results).toEqual([{ records: [1, 2].map((offset) => ({ partition: 0, offset })) }]);
  const { results } = await callApi('hooks/records?offset=1');
  expect(results).toMatchObject(records);
  expect((await callApi('hooks/records?offset=1&limit=1')).results).toHaveLength(1);
  const invalid = await callApi('hooks/records', { body: '{"value":"x"}\n{"value":1}\n', headers: LINES });
  expect(invalid).toMatchObject({
    status: 400,
    results: [{ message: expect.stringMatching(/line 2 has 1 for value/) }],
  });
  expect((await callApi('hooks/records?offset=1')).results).toHaveLength(2);
});

test('a GET with follow=true streams new records as they are produced', async () => {
  const headers = { authorization: login('ann:b') };
  const lines = await new Promise<string>((resolve, reject) => {
    const following = request(url('hooks/records?follow=true&offset=3'), { headers }, (response) => {
      response.setEncoding('utf8').once('data', (text: string) => {
        following.destroy();
        resolve(text);
      });
      callApi('hooks/records', { body: 'live' }).catch(reject);
    });
    following.on('error', reject).end();
  });
  expect(JSON.parse(lines)).toMatchObject({ value: 'live' });
});

test('an OTLP log export is split into records that fit the topic’s max.message.bytes', async () => {
  const exportLogs = async (user: string, ...texts: readonly string[]) => {
    const logRecords = texts.map((stringValue) => ({ body: { stringValue } }));
    const response = await fetch(`http://127.0.0.1:${node.http?.port}/v1/logs`, {
      method: 'POST',
      headers: { authorization: login(user), connection: 'close', 'content-type': 'application/json' },
      body: JSON.stringify({ resourceLogs: [{ scopeLogs: [{ logRecords }] }] }),
    });
    return [response.status, await response.json()];
  };
  const [small, large] = ['x'.repeat(900), 'y'.repeat(3_000)];
  expect(await exportLogs('admin:a', small, small, small, large)).toEqual([
    200,
    { partialSuccess: { rejectedLogRecords: '1', errorMessage: expect.stringContaining('max.message.bytes') } },
  ]);
  const { results } = await callApi('otlp_logs/records');
  const values = results.map(({ valueBase64 }) => Buffer.from(String(valueBase64), 'base64').toString('latin1'));
  expect(values.map((value) => value.split('x').length - 1)).toEqual([1_800, 900]);
  expect(await exportLogs('ann:b', small)).toEqual([
    403,
    { message: expect.stringContaining('WRITE TOPIC otlp_logs') },
  ]);
});

test.each<[string, number, string, RequestOptions]>([
  ['without a password', 401, 'hooks/records', { user: '' }],
  ['with a wrong password', 401, 'hooks/records', { user: 'ann:x' }],
  ['without a matching ACL', 403, 'hooks/records', { user: 'ann:b', body: 'x' }],
  ['from another origin', 403, 'hooks/records', { headers: { origin: 'http://evil.example' }, body: 'x' }],
  ['for an unknown topic', 404, 'none/records', {}],
  ['with a malformed topic name', 400, '%E4/records', {}],
  ['for an unknown path', 404, 'hooks', {}],
])('the HTTP API rejects a request %s', async (_, status, route, request) => {
  expect(await callApi(route, request)).toMatchObject({ status, results: [{ message: expect.any(String) }] });
});

test('a compressed request body is decompressed or rejected, and never stored compressed', async () => {
  const post = async (encoding: string, body: Buffer) =>
    (await callApi('packed/records?partition=0', { body, headers: { 'content-encoding': encoding } })).status;
  expect([await post('gzip', gzipSync('one')), await post('deflate', deflateSync('two'))]).toEqual([200, 200]);
  const bomb = gzipSync(Buffer.alloc(17 * 1024 * 1024));
  expect([await post('zstd', gzipSync('x')), await post('gzip', Buffer.from('x')), await post('gzip', bomb)]).toEqual([
    400, 400, 400,
  ]);
  expect((await callApi('packed/records')).results.map(({ value }) => value)).toEqual(['one', 'two']);
});

test('the key in the URL applies to JSON lines without a key, and unused parameters are reported', async () => {
  await callApi('keyed/records?partition=0&key=a?b', {
    body: '{"value":"1"}\n{"key":"own","value":"2"}',
    headers: LINES,
  });
  expect((await callApi('keyed/records')).results.map(({ key }) => key)).toEqual(['a?b', 'own']);
  const headers = { authorization: login('admin:a'), connection: 'close' };
  const response = await fetch(url('keyed/records?offset=0&since=5&limt=1'), { headers });
  await response.text();
  expect(response.headers.get('warning')).toBe('299 - "Ignored in this request: parameter since, parameter limt"');
});
