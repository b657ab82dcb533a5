/** The table of ports. Each entry generates a request that is valid in structure, and sometimes corrupts its bytes. */
import { gzipSync } from 'node:zlib';
import { otlp } from '@barnabas/protocol';
import { framed } from '../../support/raw-grpc-client.js';
import {
  grpcRequest,
  KAFKA_APIS,
  kafkaBody,
  kafkaFrame,
  METHODS,
  otlpMethod,
  randomValues,
  randomVersion,
  SIGNALS,
} from './messages.js';
import { NUMBERS, WORDS } from './mutator.js';
import type { Mutator } from './mutator.js';
import type { Request } from './probed-node.js';
import {
  JSON_RECORD,
  mutatedParameter,
  mutatedSchema,
  mutatedSql,
  POSTGRES_TYPES,
  SCHEMA_TYPES,
  TOPIC,
} from './samples.js';

/** These calls name other hosts, or remove the only broker or the topic that the other cases need. */
const EXCLUDED = /internal|AlterMirrors|Voter|Decommission|Unregister|DeleteTopics/;
/** A corrupted count in these calls can be a valid request for thousands of partitions. */
const NOT_CORRUPTED = /CreateTopics|CreatePartitions/;
export const GRPC_METHODS = [...METHODS.keys()].filter((name) => !EXCLUDED.test(name));
export const KAFKA_REQUESTS: typeof KAFKA_APIS = KAFKA_APIS.filter(({ name }) => !EXCLUDED.test(name));
export const JSON_TYPE = { 'content-type': 'application/json' };

const corrupted = (random: Mutator, bytes: Buffer, name = ''): Buffer =>
  random.oneIn(6) && !NOT_CORRUPTED.test(name) ? random.bytes(bytes) : bytes;

function urlPart(random: Mutator, ...usual: string[]): string {
  if (!random.oneIn(5)) return random.pick(usual);
  return random.oneIn(8)
    ? '%ff%'
    : encodeURIComponent(Buffer.from(String(random.pick([...WORDS, ...NUMBERS]))).toString());
}

const query = (random: Mutator, names: string): string =>
  random.several(2, () => `${random.pick(names.split(' '))}=${urlPart(random, '0', '1', 'true')}`).join('&');

function httpRequest(random: Mutator, name: string, headers: Record<string, string>, body: string | Buffer): Request {
  if (!random.oneIn(8)) return { port: 'http', name, headers, body };
  return {
    port: 'http',
    name,
    headers: { ...headers, 'content-encoding': 'gzip' },
    body: corrupted(random, gzipSync(body)),
  };
}

const int = (bytes: 2 | 4, value: number): Buffer => Buffer.from(Int32Array.of(value).buffer, 0, bytes).reverse();

export function postgresMessage(type: string, ...parts: (string | Buffer)[]): Buffer {
  const body = Buffer.concat(parts.map((part) => (typeof part === 'string' ? Buffer.from(`${part}\0`) : part)));
  return Buffer.concat([Buffer.from(type), int(4, body.length + 4), body]);
}

export const postgresSession = (messages: readonly Buffer[]): Buffer =>
  Buffer.concat([postgresMessage('', int(4, 3 << 16), 'user', 'fuzz', ''), ...messages, postgresMessage('X')]);

function extendedQuery(random: Mutator, sql: string): Buffer[] {
  const format = random.below(2);
  const parameter = mutatedParameter(random, format === 1);
  const one = int(2, 1);
  const messages: [string, ...(string | Buffer)[]][] = [
    ['P', '', sql, one, int(4, random.pick(POSTGRES_TYPES))],
    ['B', '', '', one, int(2, format), one, int(4, parameter.length), parameter, one, int(2, random.below(2))],
    ['D', random.pick(['P', 'S'])],
    ['E', '', int(4, random.pick(NUMBERS))],
    ['C', random.pick(['P', 'S'])],
    ['S'],
  ];
  return messages.map((message) => postgresMessage(...(random.oneIn(12) ? random.pick(messages) : message)));
}

const REGISTRY_ROUTES = [
  ...['subjects/S/versions', 'subjects/S/versions', 'subjects/S', 'compatibility/subjects/S/versions/N'].map(
    (route) => `POST /${route}`,
  ),
  ...['subjects', 'subjects/S/versions/N', 'subjects/S/metadata', 'schemas', 'schemas/ids/N', 'config/S'].map(
    (route) => `GET /${route}`,
  ),
  ...['PUT /config/S', 'PUT /mode/S', 'DELETE /subjects/S', 'DELETE /subjects/S/versions/N'],
];

export const PORT_TARGETS: Readonly<Record<string, (random: Mutator, topicId: string) => Request>> = {
  'port-grpc'(random, topicId) {
    const name = random.pick(
      random.oneIn(4) ? GRPC_METHODS.filter((method) => method.includes('.LogService')) : GRPC_METHODS,
    );
    const message = (): Buffer => framed(corrupted(random, grpcRequest(name, randomValues(random, topicId)), name));
    const body = Buffer.concat(random.several(/(?:Stream|Fetch|Subscribe|ShareConsume)$/.test(name) ? 3 : 1, message));
    const port = random.pick(['gateway', 'gateway', 'gateway', 'broker', 'broker', 'controller'] as const);
    return { port, name, body: random.oneIn(4) ? corrupted(random, body, name) : body };
  },
  'port-kafka'(random, topicId) {
    const api = random.pick(KAFKA_REQUESTS);
    const version = randomVersion(random, api);
    const body = corrupted(random, kafkaBody(api, version, randomValues(random, topicId)), api.name);
    return {
      port: 'kafka',
      name: `${api.name} v${version}`,
      body: kafkaFrame(api.key, random.oneIn(30) ? random.below(20) - 1 : version, body),
    };
  },
  'port-http'(random) {
    if (random.oneIn(3)) return httpRequest(random, 'POST /v1/sql', {}, mutatedSql(random));
    const route = `/v1/topics/${urlPart(random, TOPIC, 'other')}/records?${query(random, 'key partition offset since limit from isolation')}`;
    if (random.oneIn(3)) return { port: 'http', name: `GET ${route}`, body: '' };
    const lines = random.several(3, () => random.json(JSON_RECORD)).join('\n');
    return httpRequest(
      random,
      `POST ${route}`,
      random.oneIn(4) ? JSON_TYPE : { 'content-type': 'application/x-ndjson' },
      lines,
    );
  },
  'port-otlp'(random) {
    const signal = random.pick(SIGNALS);
    const valid = grpcRequest(otlpMethod(signal), randomValues(random));
    if (random.oneIn(3)) return { port: 'gateway', name: otlpMethod(signal), body: framed(corrupted(random, valid)) };
    const name = `POST /v1/${signal}`;
    if (random.oneIn(2))
      return httpRequest(random, name, { 'content-type': 'application/x-protobuf' }, corrupted(random, valid));
    return httpRequest(random, name, JSON_TYPE, random.json(JSON.parse(otlp.toOtlpJson(signal, valid))));
  },
  'port-postgres'(random) {
    const sql = random.oneIn(3) ? 'SELECT $1' : mutatedSql(random);
    const messages = sql.includes('$1') || random.oneIn(4) ? extendedQuery(random, sql) : [postgresMessage('Q', sql)];
    return { port: 'postgres', name: sql, body: corrupted(random, postgresSession(messages)) };
  },
  'port-registry'(random) {
    const schemaType = random.pick(SCHEMA_TYPES);
    const route = random
      .pick(REGISTRY_ROUTES)
      .replace(/\/[SN]/g, (part) => `/${part === '/S' ? urlPart(random, schemaType) : urlPart(random, '1', 'latest')}`);
    const references = random.oneIn(6) ? [{ name: 'a', subject: schemaType, version: 1 }] : [];
    const body = route.startsWith('PUT')
      ? { compatibility: random.pick(['NONE', 'FULL_TRANSITIVE']), mode: 'READWRITE' }
      : { schemaType, schema: mutatedSchema(random, schemaType), references, metadata: { properties: { a: 'b' } } };
    const name = `${route}?${query(random, 'normalize deleted permanent verbose offset limit format')}`;
    return httpRequest(random, name, JSON_TYPE, random.oneIn(3) ? random.json(body) : JSON.stringify(body));
  },
};
