/** Tests the console's API on a node with password authentication: access control, reading records and input validation. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { ruleKey } from '@barnabas/broker';
import { BarnabasClient } from '@barnabas/client';
import { startTestNode } from '../../../../test/support/test-node.js';
import type { RunningNode } from '../../../../test/support/test-node.js';
import { until } from '../../../../test/support/until.js';

const HTML = '<img src=x onerror="alert(1)">';
let node: RunningNode;

beforeAll(async () => {
  node = await startTestNode({
    config: {
      'gateway.listeners': 'GATE://127.0.0.1:0',
      'listener.security.protocol.map': 'GATE:SASL_PLAINTEXT',
      'barnabas.sasl.plain.users': 'admin:a,ann:b',
      'authorizer.class.name': 'StandardAuthorizer',
      'super.users': 'User:admin',
      'console.allowed.hosts': 'console.example',
    },
  });
  const client = new BarnabasClient({
    bootstrap: node.bootstrap ?? '',
    route: 'bootstrap',
    security: { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.username': 'admin', 'sasl.password': 'a' },
  });
  const admin = client.admin();
  await admin.createTopics([{ name: 'open', partitions: 2 }, { name: 'secret' }]);
  const key = ruleKey({
    resourceType: 'TOPIC',
    patternType: 'LITERAL',
    resourceName: 'open',
    principal: 'User:ann',
    host: '*',
    operation: 'READ',
  });
  const ops = [{ key, value: 'ALLOW' }];
  await admin.incrementalAlterConfigs([{ resource: { type: 'acl', name: '' }, ops }]);
  const producer = client.producer();
  for (let index = 0; index < 10; index += 1) {
    await producer.send({
      topic: 'open',
      partition: index % 2,
      key: `k${index}`,
      value: `v${index}`,
      timestamp: 1_000 + index,
    });
  }
  const headers = [{ key: HTML, value: Buffer.from(HTML) }];
  await producer.send({ topic: 'open', partition: 0, key: HTML, value: HTML, headers, timestamp: 2_000 });
  await producer.send({ topic: 'open', partition: 1, key: null, value: Buffer.from([0, 255]), timestamp: 2_001 });
  await producer.send({ topic: 'open', partition: 1, key: 'long', value: 'ä'.repeat(5_000), timestamp: 2_002 });
  await client.close(1_000);
});
afterAll(async () => {
  await node.stop(2_000);
});

interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly text: string;
}

/** Sends a request, authenticated as ann unless other headers are given. */
function get(
  route: string,
  headers: Readonly<Record<string, string>> = basicAuth('ann', 'b'),
  method = 'GET',
  body?: unknown,
): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    const call = request({ host: '127.0.0.1', port: node.http?.port, path: `/console/${route}`, headers, method });
    call.on('response', (response) => {
      const chunks: Buffer[] = [];
      response.on('data', (chunk: Buffer) => chunks.push(chunk));
      response.on('end', () => {
        const text = Buffer.concat(chunks).toString();
        resolve({ status: response.statusCode ?? 0, headers: response.headers, text });
      });
    });
    call.on('error', reject);
    call.end(body === undefined ? undefined : JSON.stringify(body));
  });
}

function basicAuth(user: string, password: string) {
  return { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` };
}

const CONSOLE_HEADERS = { 'content-type': 'application/json', 'x-barnabas-console': '1' };
const change = async (name: string, body: unknown, headers = basicAuth('admin', 'a')) => {
  const { status, text } = await get(`api/${name}`, { ...CONSOLE_HEADERS, ...headers }, 'POST', body);
  return { status, ...JSON.parse(text) };
};

const json = async (route: string, headers?: Readonly<Record<string, string>>) =>
  JSON.parse((await get(route, headers)).text);

interface FoundRecord {
  readonly offset: number;
  readonly partition: number;
  readonly value: { readonly text?: string } | null;
}

async function messages(query: string): Promise<{ found: FoundRecord[]; next: Record<string, number> }> {
  const { text } = await get(`api/messages?topic=open&${query}`);
  const events = text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
  return { found: events.flatMap(({ records = [] }) => records), next: events.at(-1).end.next };
}

const valuesOf = ({ found }: { found: readonly FoundRecord[] }) => found.map(({ value }) => value?.text?.slice(0, 3));

test('the console requires the same authentication as the gateway’s listener, and shows only authorized resources', async () => {
  const rejected = await get('api/me', {});
  expect([rejected.status, rejected.headers['www-authenticate']]).toEqual([401, expect.stringContaining('Basic')]);
  // The page has its own sign-in form, so the browser must not be prompted to open its Basic dialog.
  expect((await get('api/me', { 'x-barnabas-console': '1' })).headers['www-authenticate']).not.toContain('Basic');
  expect((await get('api/topics', basicAuth('ann', 'wrong'))).status).toBe(401);
  const page = await get('', {});
  expect([page.status, page.headers['content-security-policy']]).toEqual([
    200,
    expect.stringContaining("default-src 'none'"),
  ]);
  for (const file of page.text.match(/(?<=(?:src|href)=")[^"#]+/g) ?? []) expect((await get(file)).status).toBe(200);

  const visibleTopics = async (headers: Readonly<Record<string, string>>) =>
    (await json('api/topics', headers))
      .filter(({ internal }: { internal: boolean }) => !internal)
      .map(({ name }: { name: string }) => name);
  expect(await visibleTopics(basicAuth('ann', 'b'))).toEqual(['open']);
  expect(await visibleTopics(basicAuth('admin', 'a'))).toEqual(['open', 'secret']);
  expect((await get('api/messages?topic=secret')).status).not.toBe(200);
  expect((await json('api/access')).rules).toMatchObject({ error: 'CLUSTER_AUTHORIZATION_FAILED' });
  expect((await json('api/access', basicAuth('admin', 'a'))).rules.value).toMatchObject([{ principal: 'User:ann' }]);
});

test('the activity page has data on first load, and omits what the user is not authorized to see', async () => {
  const all = await json('api/activity', basicAuth('admin', 'a'));
  const names = (changes: readonly { topics: readonly string[]; text: string }[]) =>
    changes.flatMap(({ topics }) => topics).sort();
  expect(all.traffic.value).toMatchObject({ intervalMs: 10_000, recordsIn: expect.any(Array) });
  expect(all.topics.value).toMatchObject([{ topic: 'open' }]);
  expect(all.groups.value).toEqual({ shown: [], behind: 0, all: 0 });
  expect(names(all.changes.shown)).toEqual(['open', 'secret']);
  const ann = await json('api/activity?minutes=360');
  for (const part of ['traffic', 'disks', 'topics', 'groups']) {
    expect(ann[part]).toMatchObject({ error: 'CLUSTER_AUTHORIZATION_FAILED' });
  }
  expect(names(ann.changes.shown)).toEqual(['open']);
  expect((await get('api/activity?minutes=361')).status).toBe(400);
});

test('the console pages through records newest-first or oldest-first, without gaps or duplicates', async () => {
  const first = await messages('order=oldest&limit=7');
  expect(valuesOf(first)).toEqual(['v0', 'v1', 'v2', 'v3', 'v4', 'v5', 'v6']);
  const next = Object.entries(first.next).map((pair) => pair.join(':'));
  expect(valuesOf(await messages(`order=oldest&limit=4&next=${next.join()}`))).toEqual(['v7', 'v8', 'v9', '<im']);
  const newest = await messages('limit=4');
  expect(valuesOf(newest)).toEqual(['äää', undefined, '<im', 'v9']);
  const before = Object.entries(newest.next).map((pair) => pair.join(':'));
  const rest = await messages(`next=${before.join()}`);
  expect([valuesOf(rest), rest.next]).toEqual([['v8', 'v7', 'v6', 'v5', 'v4', 'v3', 'v2', 'v1', 'v0'], {}]);
});

test('the console finds records by partition, offset, time, key and content', async () => {
  expect(valuesOf(await messages('partition=1&offset=3&until=1970-01-01T00:00:02.000Z'))).toEqual(['v9', 'v7']);
  expect(valuesOf(await messages('since=1970-01-01T00:00:01.004Z&until=1970-01-01T00:00:01.007Z'))).toEqual([
    'v6',
    'v5',
    'v4',
  ]);
  expect(valuesOf(await messages('since=1970-01-01T00:00:09.999Z'))).toEqual([]);
  expect(valuesOf(await messages('key=k3'))).toEqual(['v3']);
  expect(valuesOf(await messages('text=v3&order=oldest'))).toEqual(['v3']);
  expect(valuesOf(await messages('text=ONERROR'))).toEqual(['<im']);
  expect(valuesOf(await messages(`where=${encodeURIComponent('key = K3')}`))).toEqual(['v3']);
  expect(valuesOf(await messages(`where=${encodeURIComponent('key > k7 and key <= k9')}`))).toEqual(['v9', 'v8']);
});

test('the console returns HTML in a record as text and binary data as hexadecimal, and truncates long previews', async () => {
  const { found } = await messages('limit=3');
  const cell = { size: HTML.length, text: HTML };
  expect(found).toMatchObject([
    { key: { text: 'long' }, value: { size: 10_000, text: 'ä'.repeat(1_000), cut: true } },
    { key: null, value: { size: 2, hex: '00ff' } },
    { key: cell, value: cell, headers: [[HTML, cell]] },
  ]);
  const fullRecord = await get(`api/record?topic=open&partition=1&offset=${found[0]?.offset}`);
  expect(JSON.parse(fullRecord.text).value).toEqual({ size: 10_000, text: 'ä'.repeat(5_000) });
  expect([fullRecord.headers['content-type'], fullRecord.headers['x-content-type-options']]).toEqual([
    'application/json; charset=utf-8',
    'nosniff',
  ]);
});

test('the console rejects cross-site requests, unknown Host headers and invalid parameters', async () => {
  const ann = basicAuth('ann', 'b');
  const statusOf = async (route: string, headers = {}, method = 'GET') =>
    (await get(route, { ...ann, ...headers }, method)).status;
  expect(await statusOf('', { host: 'attacker.example' })).toBe(403);
  expect(await statusOf('', { host: 'console.example:8443' })).toBe(200);
  expect(await statusOf('api/topics', { 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'no-cors' })).toBe(403);
  expect(await statusOf('api/topics', { origin: 'http://attacker.example' })).toBe(403);
  expect(await statusOf('api/topics', { 'sec-fetch-site': 'same-origin' })).toBe(200);
  expect(await statusOf('api/topics', {}, 'PUT')).toBe(405);
  expect(await statusOf('', {}, 'POST')).toBe(405);
  expect(await statusOf('../../package.json')).toBe(404);
  expect(await statusOf('api/__proto__')).toBe(404);
  expect(await statusOf('api/topic')).toBe(400);
  expect(await statusOf('api/topic?topic=a&topic=b')).toBe(400);
  expect(await statusOf('api/topic?topic=nowhere', basicAuth('admin', 'a'))).toBe(404);
  for (const bad of ['partition=-1', 'limit=1001', 'order=up', 'next=1', 'since=1e3', 'where=key']) {
    expect([bad, await statusOf(`api/messages?topic=open&${bad}`)]).toEqual([bad, 400]);
  }
  expect(await statusOf('api/messages?topic=open&partition=7')).toBe(404);
});

test('the console applies a change only if the request is same-origin and the user is authorized', async () => {
  const topic = { name: 'made', partitions: 1, configs: { 'retention.ms': '60000' } };
  const statusOf = async (headers: Readonly<Record<string, string>>) =>
    (await get('api/create-topic', { ...basicAuth('admin', 'a'), ...headers }, 'POST', topic)).status;
  expect(await statusOf({ 'content-type': 'application/json' })).toBe(403);
  expect(await statusOf({ ...CONSOLE_HEADERS, 'content-type': 'text/plain' })).toBe(403);
  expect(await statusOf({ ...CONSOLE_HEADERS, 'sec-fetch-site': 'same-site' })).toBe(403);
  expect(await change('create-topic', topic, basicAuth('ann', 'b'))).toMatchObject({
    error: 'TOPIC_AUTHORIZATION_FAILED',
  });
  expect(await change('create-topic', topic)).toMatchObject({ status: 200, name: 'made', partitions: 1 });
  expect(await change('create-topic', topic)).toMatchObject({ error: 'TOPIC_ALREADY_EXISTS' });

  const record = { topic: 'made', key: { text: HTML }, value: { hex: '00ff' }, headers: [] };
  expect(await change('produce', record, basicAuth('ann', 'b'))).toMatchObject({ status: 403 });
  expect(await change('produce', record)).toMatchObject({ partition: 0, offset: 0 });
  expect(await change('produce', { ...record, value: { hex: 'f' } })).toMatchObject({ status: 400 });
  expect(await change('produce', { ...record, partition: 'x' })).toMatchObject({
    message: expect.stringContaining('partition'),
  });
  expect(await json('api/record?topic=made&partition=0&offset=0', basicAuth('admin', 'a'))).toMatchObject({
    key: { text: HTML },
    value: { hex: '00ff' },
  });
  expect(await change('nothing', {})).toMatchObject({ status: 404 });
});

test('the console resets group offsets, sets quotas, and requires authorization to change connectors', async () => {
  const offsets = { group: HTML, topic: 'open', partition: 0, target: { to: 'latest' }, execute: false };
  const planned = await change('reset-offsets', offsets);
  expect(planned.offsets).toEqual([{ topic: 'open', partition: 0, offset: 6 }]);
  expect((await get(`api/group?group=${encodeURIComponent(HTML)}`, basicAuth('admin', 'a'))).status).toBe(404);
  await change('reset-offsets', { ...offsets, target: { to: 'shift', by: -2 }, execute: true });
  await change('reset-offsets', { ...offsets, target: { to: 'offset', offset: 2 }, execute: true });
  const lags = await json(`api/lags?groups=${encodeURIComponent(JSON.stringify([HTML]))}`, basicAuth('admin', 'a'));
  expect(lags).toEqual({ [HTML]: 4 });

  await change('set-quotas', { entity: { user: HTML }, quotas: { producer_byte_rate: '5kB' } });
  const { quotas } = await json('api/access', basicAuth('admin', 'a'));
  expect(quotas.value).toEqual([{ entity: { user: HTML }, quotas: { producer_byte_rate: 5_000 } }]);
  expect(await change('change-connector', { name: 'a', action: 'pause' }, basicAuth('ann', 'b'))).toMatchObject({
    status: 403,
  });
});

test('the console decodes records with a registered schema as JSON, and shows subjects only to authorized users', async () => {
  const headers = { ...basicAuth('admin', 'a'), 'content-type': 'application/json' };
  const registered = await fetch(`http://127.0.0.1:${node.http?.port}/subjects/typed-value/versions`, {
    method: 'POST',
    headers: { ...headers, connection: 'close' },
    body: JSON.stringify({ schema: '{"type":"record","name":"R","fields":[{"name":"html","type":"string"}]}' }),
  });
  expect(await registered.json()).toEqual({ id: 1, version: 1 });
  await change('create-topic', { name: 'typed', partitions: 1, configs: {} });
  const encoded = Buffer.concat([Buffer.from([0, 0, 0, 0, 1, HTML.length * 2]), Buffer.from(HTML)]).toString('hex');
  for (const hex of [encoded, '0000000001ff', '0000000009']) {
    await change('produce', { topic: 'typed', key: null, value: { hex }, headers: [] });
  }
  const decoded = { schema: 'typed-value 1', json: JSON.stringify({ html: HTML }) };
  const record = (offset: number) =>
    json(`api/record?topic=typed&partition=0&offset=${offset}`, basicAuth('admin', 'a'));
  expect((await record(0)).value).toMatchObject({ hex: encoded, decoded });
  // A record that does not match its schema, or has an unknown schema id, is shown undecoded.
  expect([(await record(1)).value, (await record(2)).value]).toEqual([
    { size: 6, hex: '0000000001ff' },
    { size: 5, hex: '0000000009' },
  ]);
  const { text } = await get('api/messages?topic=typed', basicAuth('admin', 'a'));
  expect(text).toContain(JSON.stringify(decoded));
  expect(await json('api/schemas', basicAuth('admin', 'a'))).toMatchObject([
    { subject: 'typed-value', version: 1, id: 1 },
  ]);
  expect(await json('api/schemas')).toEqual([]);
  expect(await json('api/schema?subject=typed-value', basicAuth('admin', 'a'))).toMatchObject({
    shown: { type: 'AVRO', version: 1 },
    settings: { value: { compatibility: 'BACKWARD' } },
  });
  expect((await get('api/schema?subject=typed-value')).status).toBe(403);
});

test('browsing leaves no denial in the audit log, but a request for a hidden topic or for forbidden records does', async () => {
  await change('set-password', { name: 'vera', password: 'c' });
  await change('group-members', { group: 'viewers', add: ['vera'] });
  const rule = { resourceType: 'TOPIC', patternType: 'LITERAL', resourceName: 'open', host: '*' };
  await change('add-rule', { rule: { ...rule, principal: 'Group:viewers', operation: 'DESCRIBE' }, allow: true });
  const vera = basicAuth('vera', 'c');
  for (const name of [
    'overview',
    'activity',
    'topics',
    'groups',
    'queues',
    'schemas',
    'streams',
    'access',
    'consumers?topic=open',
  ])
    expect([name, (await get(`api/${name}`, vera)).status]).toEqual([name, 200]);
  expect((await json('api/topic?topic=open', vera)).forbidden).toEqual([
    'read',
    'produce',
    'add-partitions',
    'delete',
    'alter-configs',
  ]);
  expect((await json('api/me', vera)).forbidden).toEqual(expect.arrayContaining(['create-topic', 'view-audit']));
  expect((await json('api/me', basicAuth('admin', 'a'))).forbidden).toEqual([]);

  for (const name of ['messages?topic=secret', 'record?topic=open&partition=0&offset=0', 'audit'])
    expect([name, (await get(`api/${name}`, vera)).status]).toEqual([name, 403]);
  const denied = async (): Promise<string[]> => {
    const { events } = await json('api/audit?principal=vera&outcome=denied', basicAuth('admin', 'a'));
    return events.map(
      ({ action, resources }: { action: string; resources: string[] }) => `${action} ${resources.join()}`,
    );
  };
  await until(async () => (await denied()).includes('GetMetadata __audit_log'));
  expect(await denied()).toEqual(['GetMetadata __audit_log', 'Consume open', 'GetMetadata secret']);
});

test('the group editor rejects invalid names and unauthorized users', async () => {
  for (const group of ['a,b', ' ', '*', 'Group:a'])
    expect([group, (await change('group-members', { group, add: ['ann'] })).status]).toEqual([group, 400]);
  expect((await change('group-members', { group: 'a', add: ['ann'] }, basicAuth('ann', 'b'))).status).toBe(403);
});

test('the overview lists the copies of each directory, for a user who may describe the cluster', async () => {
  const path = join(node.dataDir, 'broker');
  const copies = async (headers = basicAuth('admin', 'a')) => (await json('api/overview', headers)).copies;
  expect(await copies()).toEqual([]);
  mkdirSync(join(path, 'journal.damaged'));
  writeFileSync(join(path, 'journal.damaged', '000001.journal'), 'records');
  await until(async () => (await copies()).length > 0);
  expect(await copies()).toEqual([{ role: 'broker', nodeId: expect.any(Number), path, count: 1, sizeBytes: 7 }]);
  expect(await copies(basicAuth('ann', 'b'))).toEqual([]);
});
