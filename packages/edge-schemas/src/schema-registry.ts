/**
 * The REST interface of Confluent's Schema Registry, so that serializers of Kafka clients work as they are. Its paths,
 * fields and numbers are Confluent's; what is behind them is SchemaService, called as the caller who is let in by
 * local-server.ts. Requests that another site makes a browser send are refused (guards.ts).
 *
 * Left out: contexts, associations, GUIDs, and rules of data contracts on the server's side.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { HttpSite } from '@barnabas/common/node';
import { BarnabasError, parseJson, stringifyJson, toBarnabasError, v1 } from '@barnabas/protocol';
import type { ServiceClient } from '@barnabas/rpc';
import type { LocalServer } from '@barnabas/edge/local-server';
import { OriginGuard, Parameters, readBody, send, statusOf, textOf } from '@barnabas/edge/http';

export interface SchemaRegistrySitesOptions {
  readonly localServer: LocalServer;
  /** Host names that callers may use, beside IP addresses and localhost. */
  readonly hosts: readonly string[];
}

type Schemas = ServiceClient<v1.SchemaServiceDefinition>;
type Method = 'GET' | 'POST' | 'PUT' | 'DELETE';

interface Asked {
  readonly schemas: Schemas;
  /** Of the path, decoded: the parts that `*` stands for. */
  readonly names: readonly string[];
  readonly given: Parameters;
  readonly body: () => Promise<Fields>;
}

type Fields = Readonly<Record<string, unknown>>;
type Route = readonly [method: Method, path: string, answer: (asked: Asked) => Promise<unknown>];

/** An answer that is no JSON in itself: a schema alone. */
class Text {
  constructor(readonly text: string) {}
}

const ROOTS = ['/subjects', '/schemas', '/compatibility', '/config', '/mode', '/contexts'];
const CONTENT_TYPE = 'application/vnd.schemaregistry.v1+json';
const CLIENT_ID = 'schema-registry';
const MAX_BODY_BYTES = 4 * 1024 * 1024;
const TIMEOUT_MS = 30_000;
const TYPES = ['AVRO', 'JSON', 'PROTOBUF'] as const;
/** Confluent's numbers for what has none of its own, by HTTP status. */
const CODES: Readonly<Record<number, number>> = { 400: 400, 401: 40101, 403: 40301, 404: 404, 429: 42901, 503: 50002 };

/** One for each path that the interface has. */
export function schemaRegistrySites({ localServer, hosts }: SchemaRegistrySitesOptions): readonly HttpSite[] {
  const guard = new OriginGuard(hosts);
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    response.setHeader('x-content-type-options', 'nosniff');
    try {
      guard.checkSite(request);
      const answered = await answerOf(localServer, request);
      const text = answered instanceof Text ? answered.text : stringifyJson(answered);
      send(response, 200, CONTENT_TYPE, Buffer.from(text));
    } catch (error) {
      fail(response, toBarnabasError(error));
    }
  };
  return ROOTS.map((path) => ({ path, answer }));
}

async function answerOf(localServer: LocalServer, request: IncomingMessage): Promise<unknown> {
  const { method = '', url = '' } = request;
  const [path = '', query = ''] = url.split('?');
  const parts = path.replace(/\/$/, '').split('/');
  const matching = ROUTES.filter(([, pattern]) => isMatch(pattern.split('/'), parts));
  const route = matching.find(([allowed]) => allowed === (method === 'HEAD' ? 'GET' : method));
  if (route === undefined) {
    const served = matching.map(([allowed]) => allowed).join(', ');
    const why = served === '' ? `nothing is served at ${path}` : `${method} is not served at ${path}, but ${served}`;
    throw new BarnabasError('RESOURCE_NOT_FOUND', why, { registryCode: served === '' ? 404 : 405 });
  }
  const [, pattern, answer] = route;
  const names = pattern.split('/').flatMap((part, at) => (part === '*' ? [decoded(parts[at] ?? '')] : []));
  const { channel, connector } = await localServer.admit(request, CLIENT_ID);
  try {
    return await answer({
      schemas: channel.client(v1.SchemaServiceDefinition),
      names,
      given: new Parameters(new URLSearchParams(query)),
      body: () => fieldsOf(request),
    });
  } finally {
    connector.close();
  }
}

const isMatch = (pattern: readonly string[], parts: readonly string[]): boolean =>
  pattern.length === parts.length && pattern.every((part, at) => part === '*' || part === parts[at]);

const options = { timeoutMs: TIMEOUT_MS };

const ROUTES: readonly Route[] = [
  ['GET', '/subjects', subjects],
  ['GET', '/subjects/*/versions', async (asked) => (await versions(asked)).map(({ version }) => version)],
  ['POST', '/subjects/*/versions', register],
  ['POST', '/subjects/*', lookup],
  ['DELETE', '/subjects/*', async (asked) => (await remove(asked)).versions],
  ['GET', '/subjects/*/versions/*', async (asked) => entity(await versionOf(asked))],
  ['GET', '/subjects/*/versions/*/schema', async (asked) => new Text((await versionOf(asked)).schema?.text ?? '')],
  ['GET', '/subjects/*/versions/*/referencedby', async (asked) => ids((await versionOf(asked)).referencedBy)],
  ['DELETE', '/subjects/*/versions/*', async (asked) => (await remove(asked)).versions[0]],
  ['GET', '/schemas', allSchemas],
  ['GET', '/schemas/types', async () => ['JSON', 'PROTOBUF', 'AVRO']],
  ['GET', '/schemas/ids/*', async (asked) => content((await byId(asked)).schema)],
  ['GET', '/schemas/ids/*/schema', async (asked) => new Text((await byId(asked)).schema?.text ?? '')],
  ['GET', '/schemas/ids/*/subjects', async (asked) => [...new Set((await used(asked)).map(({ subject }) => subject))]],
  [
    'GET',
    '/schemas/ids/*/versions',
    async (asked) => (await used(asked)).map(({ subject, version }) => ({ subject, version })),
  ],
  ['GET', '/contexts', async () => ['.']],
  ['POST', '/compatibility/subjects/*/versions', check],
  ['POST', '/compatibility/subjects/*/versions/*', check],
  ...(['config', 'mode'] as const).flatMap((kind): Route[] =>
    [`/${kind}`, `/${kind}/*`].flatMap((path): Route[] => [
      ['GET', path, (asked) => setting(kind, asked)],
      ['PUT', path, (asked) => configure(kind, asked)],
      ['DELETE', path, (asked) => unset(kind, asked)],
    ]),
  ),
];

// --- subjects ---

async function subjects({ schemas, given }: Asked): Promise<unknown> {
  const isDeletedOnly = flag(given, 'deletedOnly');
  const request = {
    prefix: given.optional('subjectPrefix') ?? '',
    includeDeleted: flag(given, 'deleted') || isDeletedOnly,
  };
  const listed = await schemas.listSubjects(request, options);
  const current = new Set(listed.versions.filter(({ deleted }) => !deleted).map(({ subject }) => subject));
  const names = [...new Set(listed.versions.map(({ subject }) => subject))];
  return page(given, isDeletedOnly ? names.filter((name) => !current.has(name)) : names);
}

async function versions({ schemas, names: [subject = ''], given }: Asked): Promise<readonly v1.SchemaVersion[]> {
  const isDeletedOnly = flag(given, 'deletedOnly');
  const includeDeleted = flag(given, 'deleted') || isDeletedOnly;
  // Says which error it is where there are none.
  await schemas.getSchemaVersion({ subject, includeDeleted, serialized: false }, options);
  const listed = await schemas.listSubjects({ prefix: subject, includeDeleted }, options);
  return page(
    given,
    listed.versions.filter((one) => one.subject === subject && (!isDeletedOnly || one.deleted)),
  );
}

async function register({ schemas, names: [subject = ''], body }: Asked): Promise<unknown> {
  const fields = await body();
  const { version } = await schemas.registerSchema(
    { subject, schema: schemaOf(fields), id: imported(fields['id']), version: imported(fields['version']) },
    options,
  );
  // Without the schema: clients in Python would keep what they get for what they sent.
  return { id: version?.id, version: version?.version };
}

async function lookup({ schemas, names: [subject = ''], given, body }: Asked): Promise<unknown> {
  const request = { subject, schema: schemaOf(await body()), includeDeleted: flag(given, 'deleted') };
  return entity(await schemas.lookupSchema(request, options));
}

function remove({ schemas, names: [subject = '', version], given }: Asked): Promise<v1.DeleteSchemasResponse> {
  const chosen = version === undefined ? undefined : versionNumber(version);
  return schemas.deleteSchemas({ subject, version: chosen, permanent: flag(given, 'permanent') }, options);
}

function versionOf({ schemas, names: [subject = '', version = ''], given }: Asked) {
  const includeDeleted = flag(given, 'deleted');
  const request = { subject, version: versionNumber(version), includeDeleted, serialized: isSerialized(given) };
  return schemas.getSchemaVersion(request, options);
}

const ids = (of: readonly v1.SchemaVersion[]): readonly number[] => [...new Set(of.map(({ id }) => id))];

// --- schemas ---

function byId({ schemas, names: [id = ''], given }: Asked): Promise<v1.GetSchemaResponse> {
  if (!/^\d{1,9}$/.test(id)) {
    throw new BarnabasError('RESOURCE_NOT_FOUND', `${JSON.stringify(id)} is the id of no schema`, {
      registryCode: 40403,
    });
  }
  return schemas.getSchema({ id: Number(id), serialized: isSerialized(given) }, options);
}

async function used(asked: Asked): Promise<readonly v1.SchemaVersion[]> {
  const found = await byId(asked);
  return found.versions.filter(({ deleted }) => !deleted || flag(asked.given, 'deleted'));
}

async function allSchemas({ schemas, given }: Asked): Promise<unknown> {
  const request = { prefix: given.optional('subjectPrefix') ?? '', includeDeleted: flag(given, 'deleted') };
  const listed = await schemas.listSubjects(request, options);
  const isLatestOnly = flag(given, 'latestOnly');
  const chosen = listed.versions.filter(
    ({ subject }, at) => !isLatestOnly || listed.versions[at + 1]?.subject !== subject,
  );
  const found = page(given, chosen).map(({ subject, version }) =>
    schemas.getSchemaVersion({ subject, version, includeDeleted: true, serialized: false }, options),
  );
  return (await Promise.all(found)).map(entity);
}

async function check({ schemas, names: [subject = '', version], given, body }: Asked): Promise<unknown> {
  const chosen = version === undefined ? undefined : versionNumber(version);
  const request = { subject, schema: schemaOf(await body()), version: chosen };
  const { compatible, problems } = await schemas.checkCompatibility(request, options);
  return { is_compatible: compatible, ...(flag(given, 'verbose') ? { messages: problems } : {}) };
}

// --- settings ---

async function setting(kind: 'config' | 'mode', { schemas, names: [subject = ''], given }: Asked): Promise<unknown> {
  const found = await schemas.getSchemaConfig({ subject }, options);
  const { compatibility, mode, hasCompatibility, hasMode } = found;
  const isSet = subject === '' || flag(given, 'defaultToGlobal') || (kind === 'config' ? hasCompatibility : hasMode);
  if (!isSet) {
    const what = kind === 'config' ? 'compatibility level' : 'mode';
    const registryCode = kind === 'config' ? 40408 : 40409;
    throw new BarnabasError('RESOURCE_NOT_FOUND', `subject ${subject} has no ${what} of its own`, { registryCode });
  }
  return kind === 'config' ? { compatibilityLevel: compatibility } : { mode };
}

async function configure(
  kind: 'config' | 'mode',
  { schemas, names: [subject = ''], given, body }: Asked,
): Promise<unknown> {
  const fields = await body();
  const name = kind === 'config' ? 'compatibility' : 'mode';
  const value = fields[name];
  // Confluent's other settings, such as `normalize`, have no effect here. Refuse them: no client may rely on them.
  const other = Object.keys(fields).find((key) => key !== name && fields[key] !== null);
  if (typeof value !== 'string' || value === '' || other !== undefined) {
    const registryCode = kind === 'config' ? 42203 : 42204;
    throw new BarnabasError('INVALID_REQUEST', `{"${name}": "…"} is expected, and nothing else`, { registryCode });
  }
  const change = kind === 'config' ? { compatibility: value } : { mode: value };
  await schemas.alterSchemaConfig({ subject, force: flag(given, 'force'), ...change }, options);
  return { [name]: value.toUpperCase() };
}

/** Answers with what was set. */
async function unset(kind: 'config' | 'mode', asked: Asked): Promise<unknown> {
  const { schemas, names } = asked;
  const before = await setting(kind, asked);
  const subject = names[0] ?? '';
  const change = kind === 'config' ? { compatibility: '' } : { mode: '' };
  await schemas.alterSchemaConfig({ subject, force: false, ...change }, options);
  return before;
}

// --- bodies and fields ---

async function fieldsOf(request: IncomingMessage): Promise<Fields> {
  const text = textOf(await readBody(request, MAX_BODY_BYTES));
  let fields: unknown;
  try {
    fields = parseJson(text);
  } catch {
    // Said below.
  }
  if (typeof fields === 'object' && fields !== null && !Array.isArray(fields)) return fields as Fields;
  throw new BarnabasError('INVALID_REQUEST', 'the body must be a JSON object');
}

function schemaOf({ schema: text, schemaType, references, metadata, ruleSet }: Fields): v1.Schema {
  const type = TYPES.find((one) => one === (schemaType ?? 'AVRO'));
  if (typeof text !== 'string' || type === undefined) {
    const why = type === undefined ? `schemaType is one of ${TYPES.join(', ')}` : 'schema must be a text';
    throw new BarnabasError('INVALID_SCHEMA', why, { registryCode: 42201 });
  }
  const json = (value: unknown) => (value === undefined || value === null ? undefined : stringifyJson(value));
  return {
    type: v1.SchemaType[type],
    text,
    metadata: json(metadata),
    ruleSet: json(ruleSet),
    references: Array.isArray(references) ? references.map(referenceOf) : [],
  };
}

function referenceOf(given: unknown): v1.SchemaReference {
  const { name, subject, version } = (given ?? {}) as Fields;
  if (typeof name === 'string' && typeof subject === 'string' && typeof version === 'number') {
    return { name, subject, version };
  }
  throw new BarnabasError('INVALID_SCHEMA', 'a reference has name, subject and version', { registryCode: 42201 });
}

/** Some clients send -1 and 0 for none. */
const imported = (value: unknown): number | undefined => (typeof value === 'number' && value > 0 ? value : undefined);

function content(schema: v1.Schema | undefined): object {
  if (schema === undefined) return {};
  const { type, text, references, metadata, ruleSet } = schema;
  const name = TYPES.find((one) => v1.SchemaType[one] === type);
  return {
    ...(name === 'AVRO' ? {} : { schemaType: name }),
    ...(references.length === 0 ? {} : { references }),
    ...(metadata === undefined ? {} : { metadata: parseJson(metadata) }),
    ...(ruleSet === undefined ? {} : { ruleSet: parseJson(ruleSet) }),
    schema: text,
  };
}

function entity({ version: at, schema }: Pick<v1.GetSchemaVersionResponse, 'version' | 'schema'>): object {
  const { subject, version, id, deleted } = at ?? {};
  return { subject, version, id, ...content(schema), ...(deleted === true ? { deleted } : {}) };
}

/** -1: the latest. */
function versionNumber(text: string): number {
  if (text === 'latest' || text === '-1') return -1;
  if (/^\d{1,9}$/.test(text) && Number(text) > 0) return Number(text);
  const why = `${JSON.stringify(text)} is no version: a whole number from 1, or "latest"`;
  throw new BarnabasError('INVALID_REQUEST', why, { registryCode: 42202 });
}

/** What clients in Python ask for. */
const isSerialized = (given: Parameters): boolean => given.optional('format') === 'serialized';
const flag = (given: Parameters, name: string): boolean => given.optional(name)?.toLowerCase() === 'true';

function page<T>(given: Parameters, all: readonly T[]): readonly T[] {
  const offset = given.optionalInteger('offset') ?? 0;
  const limit = given.optional('limit') === '-1' ? undefined : given.optionalInteger('limit');
  return all.slice(offset, limit === undefined || limit === 0 ? undefined : offset + limit);
}

function decoded(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    throw new BarnabasError('INVALID_REQUEST', 'the path is not percent-encoded');
  }
}

function fail(response: ServerResponse, error: BarnabasError): void {
  const own = error.facts?.['registryCode'];
  const status = typeof own === 'number' ? Number(String(own).slice(0, 3)) : statusOf(error);
  if (status === 401) response.setHeader('www-authenticate', 'Basic realm="Barnabas"');
  // A body that was not read to its end would be taken for the next request.
  if (!response.req.complete) response.setHeader('connection', 'close');
  const body = { error_code: own ?? CODES[status] ?? 50001, message: error.message };
  send(response, status, CONTENT_TYPE, Buffer.from(JSON.stringify(body)));
}
