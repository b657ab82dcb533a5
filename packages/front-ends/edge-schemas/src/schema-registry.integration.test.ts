/** Tests the Confluent-compatible Schema Registry REST API on a node with password authentication. */
import { ruleKey } from '@barnabas/broker';
import { BarnabasClient } from '@barnabas/client';
import { startTestNode } from '../../../../test/support/test-node.js';
import type { RunningNode } from '../../../../test/support/test-node.js';

let node: RunningNode;
let client: BarnabasClient;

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
  client = new BarnabasClient({
    bootstrap: node.bootstrap ?? '',
    route: 'bootstrap',
    security: { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.username': 'admin', 'sasl.password': 'a' },
  });
  const rule = { resourceType: 'TOPIC', patternType: 'LITERAL', resourceName: 'orders', host: '*' } as const;
  const key = ruleKey({ ...rule, principal: 'User:ann', operation: 'WRITE' });
  const ops = [{ key, value: 'ALLOW' }];
  await client.admin().incrementalAlterConfigs([{ resource: { type: 'acl', name: '' }, ops }]);
});
afterAll(async () => {
  await client.close(1_000);
  await node.stop(2_000);
});

/** `callApi('PUT /config', { compatibility: 'FULL' })` returns the status and the body. */
async function callApi(what: string, body?: object | string, user = 'admin:a'): Promise<readonly [number, unknown]> {
  const [method = '', route = ''] = what.split(' ');
  const response = await fetch(`http://127.0.0.1:${node.http?.port}${route}`, {
    method,
    headers: {
      ...(user !== '' && { authorization: `Basic ${Buffer.from(user).toString('base64')}` }),
      'content-type': 'application/vnd.schemaregistry.v1+json',
      connection: 'close',
    },
    ...(body !== undefined && { body: typeof body === 'string' ? body : JSON.stringify(body) }),
  });
  expect(response.headers.get('content-type')).toBe('application/vnd.schemaregistry.v1+json');
  return [response.status, await response.json()];
}

const schemaText = (...fields: readonly string[]): string =>
  JSON.stringify({ type: 'record', name: 'Order', fields: fields.map((name) => ({ name, type: 'int' })) });
const schema = schemaText();

test('registers, looks up and deletes schemas through the REST API', async () => {
  const subjectPath = '/subjects/orders-value';
  expect(await callApi(`POST ${subjectPath}/versions`, { schema })).toEqual([200, { id: 1, version: 1 }]);
  expect(await callApi(`POST ${subjectPath}/versions?normalize=true`, { schema })).toMatchObject([200, { id: 1 }]);
  const entity = { subject: 'orders-value', version: 1, id: 1, schema };
  expect(await callApi(`POST ${subjectPath}`, { schema })).toEqual([200, entity]);
  expect(await callApi(`GET ${subjectPath}/versions/latest`)).toEqual([200, entity]);
  expect(await callApi(`GET ${subjectPath}/versions/1/schema`)).toEqual([200, JSON.parse(schema)]);
  expect(await callApi('GET /schemas/ids/1?fetchMaxId=false&subject=orders-value')).toEqual([200, { schema }]);
  expect(await callApi('GET /schemas/ids/1/versions')).toEqual([200, [{ subject: 'orders-value', version: 1 }]]);
  expect(await callApi('GET /schemas/ids/1/subjects')).toEqual([200, ['orders-value']]);
  expect(await callApi('GET /schemas/types')).toEqual([200, ['JSON', 'PROTOBUF', 'AVRO']]);
  expect(await callApi('GET /schemas?latestOnly=true')).toEqual([200, [entity]]);

  const references = [{ name: 'Order', subject: 'orders-value', version: 1 }];
  const user = { schema: '["null","Order"]', references };
  expect(await callApi('POST /subjects/more%2Fnames/versions', user)).toMatchObject([200, { id: 2 }]);
  expect(await callApi(`GET ${subjectPath}/versions/1/referencedby`)).toEqual([200, [2]]);
  expect(await callApi(`DELETE ${subjectPath}/versions/1`)).toMatchObject([422, { error_code: 42206 }]);
  expect(await callApi('GET /subjects')).toEqual([200, ['more/names', 'orders-value']]);
  expect(await callApi('DELETE /subjects/more%2Fnames')).toEqual([200, [1]]);
  expect(await callApi('GET /subjects?deletedOnly=true')).toEqual([200, ['more/names']]);
  expect(await callApi('DELETE /subjects/more%2Fnames?permanent=true')).toEqual([200, [1]]);
  expect(await callApi(`GET ${subjectPath}/versions`)).toEqual([200, [1]]);
});

test('gets and sets the schema registry’s compatibility levels and modes', async () => {
  const [first, second] = [{ schema: schemaText() }, { schema: schemaText('count') }];
  await callApi('POST /subjects/c-value/versions', first);
  const verdict = { is_compatible: false, messages: [expect.stringContaining('field count of the new schema')] };
  expect(await callApi('POST /compatibility/subjects/c-value/versions/latest?verbose=true', second)).toEqual([
    200,
    verdict,
  ]);
  expect(await callApi('POST /subjects/c-value/versions', second)).toMatchObject([409, { error_code: 409 }]);
  expect(await callApi('GET /config/c-value')).toMatchObject([404, { error_code: 40408 }]);
  expect(await callApi('GET /config/c-value?defaultToGlobal=true')).toEqual([200, { compatibilityLevel: 'BACKWARD' }]);
  expect(await callApi('PUT /config/c-value', { compatibility: 'FORWARD' })).toEqual([
    200,
    { compatibility: 'FORWARD' },
  ]);
  expect(await callApi('POST /compatibility/subjects/c-value/versions', second)).toEqual([
    200,
    { is_compatible: true },
  ]);
  expect(await callApi('DELETE /config/c-value')).toEqual([200, { compatibilityLevel: 'FORWARD' }]);
  expect(await callApi('PUT /mode/c-value', { mode: 'READONLY' })).toEqual([200, { mode: 'READONLY' }]);
  expect(await callApi('POST /subjects/c-value/versions', second)).toMatchObject([422, { error_code: 42205 }]);
  expect(await callApi('GET /mode')).toEqual([200, { mode: 'READWRITE' }]);
});

test('data contracts, formats and the default context work as in Confluent’s API', async () => {
  const subjectPath = '/subjects/d-value';
  const defaultMetadata = { properties: { major: '1' } };
  const config = { compatibilityGroup: 'major', defaultMetadata };
  expect(await callApi('PUT /config/d-value', { ...config, alias: null })).toEqual([200, config]);
  expect(await callApi('GET /config/d-value')).toEqual([200, config]);
  const first = { schema: schemaText('d'), version: 1, metadata: defaultMetadata };
  expect(await callApi(`POST ${subjectPath}/versions`, { schema: schemaText('d') })).toMatchObject([200, first]);
  const references = [{ name: 'Order', subject: 'd-value', version: 1 }];
  const second = { schema: '["null","Order"]', references, metadata: { properties: { major: '2' } } };
  expect(await callApi(`POST ${subjectPath}/versions`, second)).toMatchObject([200, { version: 2 }]);
  expect(await callApi(`GET ${subjectPath}/metadata?key=major&value=1`)).toMatchObject([200, first]);
  expect(await callApi(`GET ${subjectPath}/metadata?key=major&value=3`)).toMatchObject([404, { error_code: 40403 }]);
  expect(await callApi(`GET ${subjectPath}/versions/2/schema?format=resolved`)).toEqual([
    200,
    ['null', JSON.parse(schemaText('d'))],
  ]);
  expect(await callApi('DELETE /contexts/:.:/subjects/:.:d-value/versions/2')).toEqual([200, 2]);
  expect(await callApi(`GET ${subjectPath}/versions?deleted=true&deletedAsNegative=true`)).toEqual([200, [1, -2]]);
  expect(await callApi('GET /subjects?subjectPrefix=:*:d-')).toEqual([200, ['d-value']]);
  const invalid = await callApi(`POST /compatibility${subjectPath}/versions?verbose=true`, { schema: '{' });
  expect(invalid).toMatchObject([200, { is_compatible: false }]);
  expect(await callApi('DELETE /config/d-value')).toEqual([200, config]);
  expect(await callApi('DELETE /config/d-value')).toMatchObject([404, { error_code: 40401 }]);
});

test.each<[what: string, body: object | string | undefined, code: number]>([
  ['GET /subjects/none/versions', undefined, 40401],
  ['GET /subjects/orders-value/versions/99', undefined, 40402],
  ['GET /subjects/orders-value/versions/first', undefined, 42202],
  ['GET /schemas/ids/99999', undefined, 40403],
  ['GET /schemas/ids/x', undefined, 40403],
  ['GET /subjects/%zz/versions', undefined, 400],
  ['GET /schemas/other', undefined, 404],
  ['PATCH /subjects', undefined, 405],
  ['POST /subjects/orders-value/versions', '{', 400],
  ['POST /subjects/orders-value/versions', {}, 42201],
  ['POST /subjects/orders-value/versions', { schema: '{"type":"record"}' }, 42201],
  ['POST /subjects/orders-value/versions', { schema: '"int"', schemaType: 'XML' }, 42201],
  ['POST /subjects/orders-value/versions', { schema: '['.repeat(100_000) + ']'.repeat(100_000) }, 42201],
  ['PUT /config', { compatibility: 'SOME' }, 42203],
  ['PUT /mode', {}, 42204],
  ['PUT /config/orders-value', { alias: 'other' }, 42203],
  ['GET /subjects/:.other:orders-value/versions', undefined, 42208],
  ['GET /contexts/.other/subjects', undefined, 42208],
  ['GET /schemas/ids/1?subject=:.other:', undefined, 42208],
  ['GET /schemas/ids/1?format=ignore_extensions', undefined, 42205],
  ['POST /subjects/orders-value/versions', { schema, propagateSchemaTags: true }, 42205],
  ['POST /subjects/orders-value/versions', { schema, version: 1.5 }, 42201],
  ['POST /compatibility/subjects/none/versions/3', { schema }, 40402],
])('the schema registry request %s with %j is rejected with error code %i', async (what, body, code) => {
  expect(await callApi(what, body)).toMatchObject([Number(String(code).slice(0, 3)), { error_code: code }]);
});

test('registry requests require authentication and the ACLs of the subject’s topic', async () => {
  expect(await callApi('GET /subjects', undefined, '')).toMatchObject([401, { error_code: 40101 }]);
  expect(await callApi('GET /subjects', undefined, 'ann:b')).toEqual([200, ['orders-value']]);
  expect(await callApi('POST /subjects/orders-key/versions', { schema: '"long"' }, 'ann:b')).toMatchObject([200, {}]);
  expect(await callApi('POST /subjects/other-value/versions', { schema }, 'ann:b')).toMatchObject([
    403,
    { error_code: 40301 },
  ]);
  expect(await callApi('DELETE /subjects/orders-key', undefined, 'ann:b')).toMatchObject([403, {}]);
  expect(await callApi('PUT /config', { compatibility: 'NONE' }, 'ann:b')).toMatchObject([403, {}]);
});

test('a topic with schema validation rejects records that have no schema', async () => {
  const [, { id }] = (await callApi('POST /subjects/strict-value/versions', { schema })) as [number, { id: number }];
  await client.admin().createTopics([{ name: 'strict', configs: { 'value.schema.validation': 'subject' } }]);
  const producer = client.producer();
  const rejected = producer.send({ topic: 'strict', value: '{"id":17}' });
  await expect(rejected).rejects.toMatchObject({ errorName: 'INVALID_RECORD' });
  const value = Buffer.from([0, 0, 0, 0, id, 34]);
  expect(await producer.send({ topic: 'strict', value })).toMatchObject({ offset: 0 });
});
