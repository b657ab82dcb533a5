/** Records over plain HTTP, at a node whose clients log in with passwords. */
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

interface Asked {
  readonly user?: string;
  readonly body?: string | Buffer;
  readonly headers?: Readonly<Record<string, string>>;
}

const url = (place: string) => `http://127.0.0.1:${node.http?.port}/v1/topics/${place}`;
const login = (user: string) => `Basic ${Buffer.from(user).toString('base64')}`;

async function ask(place: string, { user = 'admin:a', body, headers = {} }: Asked = {}) {
  const response = await fetch(url(place), {
    method: body === undefined ? 'GET' : 'POST',
    headers: { ...(user !== '' && { authorization: login(user) }), connection: 'close', ...headers },
    ...(body !== undefined && { body }),
  });
  const text = await response.text();
  const lines = text.split('\n').filter((line) => line !== '');
  return { status: response.status, answers: lines.map((line) => JSON.parse(line) as Record<string, unknown>) };
}

const LINES = { 'content-type': 'application/x-ndjson' };

test('a body is the value of a record, and is written once for its idempotency key', async () => {
  const body = Buffer.from([0, 255, 10, 13]);
  const headers = { 'idempotency-key': 'one' };
  const first = { status: 200, answers: [{ topic: 'hooks', partition: 0, offset: 0 }] };
  expect(await ask('hooks/records?key=%C3%A4', { body, headers })).toEqual(first);
  expect(await ask('hooks/records?key=%C3%A4', { body, headers })).toEqual(first);
  const { answers } = await ask('hooks/records');
  expect(answers).toEqual([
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

test('what is read as lines can be written as lines', async () => {
  const records = [
    { timestamp: 1_700_000_000_000, key: 'k', value: 'ö', headers: [{ key: 'h', valueBase64: '/w==' }] },
    { timestamp: 1_700_000_000_001, key: null, value: null, headers: [] },
  ];
  const body = `${records.map((record) => JSON.stringify(record)).join('\r\n')}\r\n`;
  const written = await ask('hooks/records', { body, headers: LINES });
  expect(written.answers).toEqual([{ records: [1, 2].map((offset) => ({ partition: 0, offset })) }]);
  const { answers } = await ask('hooks/records?offset=1');
  expect(answers).toMatchObject(records);
  expect((await ask('hooks/records?offset=1&limit=1')).answers).toHaveLength(1);
  const wrong = await ask('hooks/records', { body: '{"value":"x"}\n{"value":1}\n', headers: LINES });
  expect(wrong).toMatchObject({
    status: 400,
    answers: [{ message: expect.stringMatching(/line 2 has 1 for value/) }],
  });
  expect((await ask('hooks/records?offset=1')).answers).toHaveLength(2);
});

test('a caller that follows a topic is sent new records until it leaves', async () => {
  const headers = { authorization: login('ann:b') };
  const lines = await new Promise<string>((resolve, reject) => {
    const following = request(url('hooks/records?follow=true&offset=3'), { headers }, (response) => {
      response.setEncoding('utf8').once('data', (text: string) => {
        following.destroy();
        resolve(text);
      });
      ask('hooks/records', { body: 'live' }).catch(reject);
    });
    following.on('error', reject).end();
  });
  expect(JSON.parse(lines)).toMatchObject({ value: 'live' });
});

test('what OpenTelemetry exports is in its topic, in records that this takes', async () => {
  const exported = async (user: string, ...texts: readonly string[]) => {
    const logRecords = texts.map((stringValue) => ({ body: { stringValue } }));
    const response = await fetch(`http://127.0.0.1:${node.http?.port}/v1/logs`, {
      method: 'POST',
      headers: { authorization: login(user), connection: 'close', 'content-type': 'application/json' },
      body: JSON.stringify({ resourceLogs: [{ scopeLogs: [{ logRecords }] }] }),
    });
    return [response.status, await response.json()];
  };
  const [small, large] = ['x'.repeat(900), 'y'.repeat(3_000)];
  expect(await exported('admin:a', small, small, small, large)).toEqual([
    200,
    { partialSuccess: { rejectedLogRecords: '1', errorMessage: expect.stringContaining('max.message.bytes') } },
  ]);
  const { answers } = await ask('otlp_logs/records');
  const values = answers.map(({ valueBase64 }) => Buffer.from(String(valueBase64), 'base64').toString('latin1'));
  expect(values.map((value) => value.split('x').length - 1)).toEqual([1_800, 900]);
  expect(await exported('ann:b', small)).toEqual([403, { message: expect.stringContaining('WRITE TOPIC otlp_logs') }]);
});

test.each<[string, number, string, Asked]>([
  ['without a password', 401, 'hooks/records', { user: '' }],
  ['with a wrong one', 401, 'hooks/records', { user: 'ann:x' }],
  ['without a rule', 403, 'hooks/records', { user: 'ann:b', body: 'x' }],
  ['for another site', 403, 'hooks/records', { headers: { origin: 'http://evil.example' }, body: 'x' }],
  ['for a topic that is not there', 404, 'none/records', {}],
  ['for a name that is none', 400, '%E4/records', {}],
  ['for something else', 404, 'hooks', {}],
])('refused: %s', async (_, status, place, asked) => {
  expect(await ask(place, asked)).toMatchObject({ status, answers: [{ message: expect.any(String) }] });
});

test('a compressed body is decoded or rejected, and never stored as it is', async () => {
  const post = async (encoding: string, body: Buffer) =>
    (await ask('packed/records?partition=0', { body, headers: { 'content-encoding': encoding } })).status;
  expect([await post('gzip', gzipSync('one')), await post('deflate', deflateSync('two'))]).toEqual([200, 200]);
  const bomb = gzipSync(Buffer.alloc(17 * 1024 * 1024));
  expect([await post('zstd', gzipSync('x')), await post('gzip', Buffer.from('x')), await post('gzip', bomb)]).toEqual([
    400, 400, 400,
  ]);
  expect((await ask('packed/records')).answers.map(({ value }) => value)).toEqual(['one', 'two']);
});

test('the key in the URL applies to lines without one, and parameters without an effect are reported', async () => {
  await ask('keyed/records?partition=0&key=a?b', { body: '{"value":"1"}\n{"key":"own","value":"2"}', headers: LINES });
  expect((await ask('keyed/records')).answers.map(({ key }) => key)).toEqual(['a?b', 'own']);
  const headers = { authorization: login('admin:a'), connection: 'close' };
  const response = await fetch(url('keyed/records?offset=0&since=5&limt=1'), { headers });
  await response.text();
  expect(response.headers.get('warning')).toBe('299 - "Ignored in this request: parameter since, parameter limt"');
});
