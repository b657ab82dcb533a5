/** How the REST API maps to SchemaService, against a stub. schema-registry.integration.test.ts uses a real node. */
import { BarnabasError, v1 } from '@barnabas/protocol';
import { SiteServer } from '../../../../test/support/edge-http-server.js';
import { schemaRegistrySites } from './schema-registry.js';

const service = {
  registerSchema: jest.fn(),
  listSubjects: jest.fn(),
  getSchema: jest.fn(),
  getSchemaVersion: jest.fn(),
  alterSchemaConfig: jest.fn(),
};
const site = new SiteServer(service, (localServer) => schemaRegistrySites({ localServer, hosts: [] }));

beforeAll(() => site.listen());
afterAll(() => site.close());
beforeEach(() => Object.values(service).forEach((call) => call.mockReset()));
afterEach(() => expect(site.openConnectors).toBe(0));

async function call(method: string, url: string, body?: unknown): Promise<readonly [number, unknown]> {
  const { status, text } = await site.request(method, url, JSON.stringify(body));
  return [status, JSON.parse(text)];
}

test('a registration decodes the subject, defaults to Avro, and ignores the placeholders -1 and 0', async () => {
  service.registerSchema.mockResolvedValue({ version: { id: 9, version: 2 } });
  const body = { schema: '"int"', id: -1, version: 0 };
  expect(await call('POST', '/subjects/a%2Fb/versions', body)).toEqual([200, { id: 9, version: 2 }]);
  const request = {
    subject: 'a/b',
    schema: { type: v1.SchemaType.AVRO, text: '"int"' },
    id: undefined,
    version: undefined,
  };
  expect(service.registerSchema).toHaveBeenCalledWith(
    expect.objectContaining({ ...request, schema: expect.objectContaining(request.schema) }),
    expect.anything(),
  );
});

test.each([
  ['', ['a', 'b', 'c']],
  ['?offset=1&limit=1', ['b']],
  ['?limit=-1', ['a', 'b', 'c']],
  ['?deletedOnly=true', ['c']],
])('GET /subjects%s lists each matching subject once', async (query, names) => {
  const versions = ['a', 'a', 'b', 'c'].map((subject, index) => ({ subject, deleted: index === 0 || index === 3 }));
  service.listSubjects.mockResolvedValue({ versions });
  expect(await call('GET', `/subjects${query}`)).toEqual([200, names]);
});

test('the response for a schema version includes the schema type unless it is Avro, and /schema returns only the text', async () => {
  const version = { subject: 's', version: 3, id: 4 };
  const schemaVersion = (type: v1.SchemaType) => ({ version, schema: v1.Schema.create({ type, text: '{"a":1}' }) });
  service.getSchemaVersion.mockResolvedValue(schemaVersion(v1.SchemaType.AVRO));
  expect(await call('GET', '/subjects/s/versions/latest')).toEqual([200, { ...version, schema: '{"a":1}' }]);
  expect(service.getSchemaVersion).toHaveBeenCalledWith(expect.objectContaining({ version: -1 }), expect.anything());
  service.getSchemaVersion.mockResolvedValue(schemaVersion(v1.SchemaType.JSON));
  expect(await call('GET', '/subjects/s/versions/3')).toMatchObject([200, { schemaType: 'JSON' }]);
  expect(await call('GET', '/subjects/s/versions/3/schema')).toEqual([200, { a: 1 }]);
});

test.each([
  ['GET', '/schemas/ids/x', undefined, 404, 40403],
  ['GET', '/subjects/s/versions/0', undefined, 422, 42202],
  ['POST', '/subjects/s/versions', { schema: 1 }, 422, 42201],
  ['POST', '/subjects/s/versions', { schema: '{}', schemaType: 'XML' }, 422, 42201],
  ['POST', '/subjects/s/versions', { schema: '{}', references: [{ name: 'a' }] }, 422, 42201],
  ['POST', '/subjects/s/versions', [], 400, 400],
  ['PUT', '/mode', { mode: '' }, 422, 42204],
  ['PUT', '/subjects', {}, 405, 405],
  ['GET', '/subjects/s/other', undefined, 404, 404],
])('the request %s %s with %j is rejected before it reaches the registry', async (method, url, body, status, code) => {
  expect(await call(method, url, body)).toMatchObject([status, { error_code: code }]);
  expect(Object.values(service).flatMap(({ mock }) => mock.calls)).toEqual([]);
});

test('a schema registry error keeps its code and message in the HTTP response', async () => {
  service.getSchema.mockRejectedValue(new BarnabasError('RESOURCE_NOT_FOUND', 'no schema 5', { registryCode: 40403 }));
  expect(await call('GET', '/schemas/ids/5')).toEqual([
    404,
    { error_code: 40403, message: expect.stringContaining('no schema 5') },
  ]);
});
