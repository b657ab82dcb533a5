/** The most expensive requests within the request limits: one for each list of each method, and a table of others. */
import { BatchBuilder, DELIVER_AT_HEADER, otlp, REQUEST_LIMITS, v1 } from '@barnabas/protocol';
import type { CompressionType, RecordHeader } from '@barnabas/protocol';
import { framed } from '../../support/raw-grpc-client.js';
import { grpcRequest, kafkaBody, kafkaFrame, otlpMethod, validBatch } from './messages.js';
import type { Values } from './messages.js';
import { GRPC_METHODS, JSON_TYPE, KAFKA_REQUESTS, postgresMessage, postgresSession } from './port-targets.js';
import type { Request } from './probed-node.js';
import { TOPIC } from './samples.js';

/** The last request is measured. Earlier ones prepare for it. */
export type LargeCase = (topicId: string) => Request | Request[];

const MiB = 1024 * 1024;
const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, index) => make(index));

/** A plain request with `length` items in one list. They all name the same existing thing, or different missing ones. */
function listValues(list: string, length: number, isDistinct: boolean, topicId = ''): Values {
  let next = 0;
  const varies = (path: string): boolean => isDistinct && `${path}.`.startsWith(`${list}.`);
  return {
    count(path) {
      if (path === list) return length;
      if (list.startsWith(`${path}.`)) return 1;
      if (/\.batch$/.test(path)) return Number(list === '.entries');
      const isNeeded =
        /\.(?:name|topics?|topicIds?|topicName|partitions?|partitionData|partitionIndex(?:es)?|index|records|acks|groupId|key|resource|resourceName|resourceType|type|timeoutMs|maxBytes|validateOnly)$/;
      return Number(isNeeded.test(path));
    },
    number(path) {
      if (/(?:timeoutMs|maxBytes)$/.test(path)) return 30_000;
      if (/(?:type|acks|validateOnly)$/i.test(path)) return path.endsWith('resourceType') ? 2 : 1;
      return varies(path) ? next++ : 0;
    },
    // The names are not valid for topics, so that none is created.
    text: (path) => (/(?:topicIds?|uuid)$/i.test(path) ? topicId : varies(path) ? `n!${next++}` : TOPIC),
    bytes: (path) => (/(?:batch|records)$/.test(path) ? validBatch() : Buffer.alloc(1)),
  };
}

export function listCases(length: number): Record<string, LargeCase> {
  const cases: Record<string, LargeCase> = {};
  const add = (name: string, request: (values: Values) => Request): void => {
    const lists: string[] = [];
    const count = (path: string, isList: boolean): number => {
      if (isList) lists.push(path);
      return Number(path.split('.').length < 5);
    };
    request({ ...listValues('', 0, false), count });
    for (const list of lists) {
      for (const kind of ['same', 'distinct']) {
        cases[`list ${name}${list} ${kind}`] = (topicId) =>
          request(listValues(list, length, kind === 'distinct', topicId));
      }
    }
  };
  for (const name of GRPC_METHODS.filter((method) => method.startsWith('barnabas'))) {
    add(`grpc ${name.split('/')[1]}`, (values) => ({ port: 'gateway', name, body: framed(grpcRequest(name, values)) }));
  }
  for (const api of KAFKA_REQUESTS) {
    const {
      name,
      key,
      versions: [, version],
    } = api;
    add(`kafka ${name}`, (values) => ({
      port: 'kafka',
      name,
      body: kafkaFrame(key, version, kafkaBody(api, version, values)),
    }));
  }
  return cases;
}

function batchOf(
  compression: CompressionType,
  records: number,
  valueBytes = 0,
  headerCount = 0,
  header: RecordHeader = { key: 'h', value: null },
): Buffer {
  const builder = new BatchBuilder({ compression, maxBytes: 64 * MiB, maxBatchBytes: 64 * MiB });
  const headers = times(headerCount, () => header);
  const record = {
    key: null,
    value: valueBytes === 0 ? null : Buffer.alloc(valueBytes),
    headers,
    timestamp: Date.now(),
  };
  for (let index = 0; index < records; index++) builder.tryAppend(record);
  return builder.build();
}

const post = (route: string, body: string | Buffer, headers: Record<string, string> = JSON_TYPE): Request => ({
  port: 'http',
  name: `POST ${route}`,
  headers,
  body,
});
const rpc = (method: string, message: { finish(): Uint8Array }, port: Request['port'] = 'gateway'): Request => ({
  port,
  name: `barnabas.v1.${method}`,
  body: framed(message.finish()),
});

function produce(
  port: Request['port'],
  topic: string,
  count: number,
  data: Buffer | v1.Record[],
  configs = {},
): Request[] {
  const payload = Buffer.isBuffer(data)
    ? ({ $case: 'batch', batch: data } as const)
    : ({ $case: 'records', records: { records: data } } as const);
  const entries = times(count, () => ({ ...v1.ProduceEntry.create({ topic, partition: 0 }), payload }));
  const topics = [{ name: topic, configs: { 'max.message.bytes': `${8 * MiB}`, ...configs } }];
  return [
    rpc('AdminService/CreateTopics', v1.CreateTopicsRequest.encode(v1.CreateTopicsRequest.create({ topics }))),
    rpc('LogService/Produce', v1.ProduceRequest.encode({ ...v1.ProduceRequest.create(), entries }), port),
  ];
}

function consume(topic: string, filter?: v1.RecordFilter): Request {
  const start = { position: { $case: 'earliest', earliest: true } } as const;
  return rpc(
    'LogService/Consume',
    v1.ConsumeRequest.encode(v1.ConsumeRequest.create({ topic, start, stopAtEnd: true, filter })),
  );
}

function produceRecords(requestId: string | undefined, payload: v1.ProduceEntry['payload']): Request[] {
  const topic = requestId ?? 'conditional';
  const entries = [{ ...v1.ProduceEntry.create({ topic, partition: 0 }), payload }];
  return [
    ...produce('gateway', topic, 1, validBatch(), { 'key.index.enable': 'true' }),
    rpc('LogService/Produce', v1.ProduceRequest.encode({ ...v1.ProduceRequest.create({ requestId }), entries })),
  ];
}

const keyedRecords = () => {
  const keyed = records(100_000, 8).map((record, index) => ({ ...record, key: Buffer.from(`${index}`) }));
  return { $case: 'records', records: { records: keyed } } as const;
};
const postgres = (text: string): Request => ({
  port: 'postgres',
  name: '',
  body: postgresSession([postgresMessage('Q', text)]),
});
const records = (count: number, headers = 0, timestampMs?: number): v1.Record[] =>
  new Array(count).fill(v1.Record.create({ timestampMs, headers: times(headers, () => ({ key: 'h' })) }));
const repeated = (count: number, batch: Buffer): Buffer => Buffer.concat(times(count, () => batch));
const lines = (count: number, line: object): Request =>
  post('/v1/topics/lines/records', `${JSON.stringify(line)}\n`.repeat(count), {
    'content-type': 'application/x-ndjson',
  });
const logs = (): Buffer =>
  grpcRequest(otlpMethod('logs'), listValues('.resourceLogs.scopeLogs.logRecords', 249_000, false));
const spans = (): string =>
  JSON.stringify({
    resourceSpans: [
      {
        scopeSpans: [
          {
            spans: times(100_000, (index) => ({
              traceId: `${index}`.padStart(32, '1'),
              name: 'a',
              attributes: [{ key: 'a', value: { intValue: 1 } }],
            })),
          },
        ],
      },
    ],
  });
const sql = (text: string): Request => post('/v1/sql', text, {});
/** Registers two versions, so that the second is checked for compatibility. */
const schemas = (subject: string, schemaType: string, count: number, schema: (count: number) => unknown): Request[] =>
  [count - 1, count]
    .map(schema)
    .map((each) =>
      post(
        `/subjects/${subject}/versions`,
        JSON.stringify({ schemaType, schema: typeof each === 'string' ? each : JSON.stringify(each) }),
      ),
    );
const DELAY = { key: DELIVER_AT_HEADER, value: Buffer.from(`${Date.now() + 3_600_000}`) };
const NO_MATCH = v1.RecordFilter.create({ keyPrefix: Buffer.from('x') });
const { entryBatches, produceEntries } = REQUEST_LIMITS;

export const LARGE_CASES: Readonly<Record<string, LargeCase>> = {
  'produce records to a gateway': () => produce('gateway', 'p', 1, records(100_000, 8)),
  'produce invalid records to a gateway': () => produce('gateway', 'p', 1, records(100_000, 0, 2 ** 50)),
  'produce records to a broker': () => produce('broker', 'p', 1, records(999_000)),
  'produce with a request id': () => produceRecords('once', keyedRecords()),
  'produce with a condition': () =>
    produceRecords(undefined, {
      $case: 'conditional',
      conditional: {
        expectedEndOffset: undefined,
        keys: [{ key: Buffer.from('none'), lastOffset: -1 }],
        payload: keyedRecords(),
      },
    }),
  'produce entries to a gateway': () => produce('gateway', 'p', produceEntries, validBatch()),
  'produce entries to a broker': () => produce('broker', 'p', produceEntries, validBatch()),
  'produce small batches': () => produce('broker', 'p', 5, repeated(entryBatches, validBatch())),
  'produce too many batches': () => produce('broker', 'p', 1, repeated(100_000, validBatch())),
  'produce small gzip batches': () => produce('broker', 'p', 2, repeated(15_000, batchOf('gzip', 1, 200))),
  'produce gzip bytes': () => produce('broker', 'p', 4, batchOf('gzip', 60, MiB)),
  'produce gzip records': () => produce('broker', 'p', 4, batchOf('gzip', 999_000)),
  'produce gzip headers': () => produce('broker', 'p', 1, repeated(5, batchOf('gzip', 1_000, 0, 998))),
  'produce with recompression': () =>
    produce('broker', 'r', 4, batchOf('zstd', 60, MiB), { 'compression.type': 'gzip' }),
  'produce zstd bytes': () => produce('broker', 'p', 2, batchOf('zstd', 60, MiB)),
  'produce delayed records': () =>
    produce('broker', 'd', 1, batchOf('gzip', 400_000, 0, 1, DELAY), { 'message.timestamp.type': 'LogAppendTime' }),
  'produce with schema validation': () =>
    produce('broker', 'v', 4, batchOf('gzip', 999_000), { 'value.schema.validation': 'registered' }),
  'consume records': () => [...produce('broker', 'c1', 1, batchOf('gzip', 999_000)), consume('c1')],
  'consume bytes': () => [...produce('broker', 'c2', 4, batchOf('gzip', 60, MiB)), consume('c2')],
  'consume with a filter': () => [
    ...produce('broker', 'c3', 5, batchOf('gzip', 1_000, 0, 998)),
    consume('c3', NO_MATCH),
  ],
  'consume bytes with a filter': () => [
    ...produce('broker', 'c5', 1, batchOf('zstd', 60, MiB)),
    consume('c5', NO_MATCH),
  ],
  'index the keys of a large batch': () => [
    ...produce('broker', 'k', 1, batchOf('zstd', 60, MiB), { 'key.index.enable': 'true' }),
    consume('k', NO_MATCH),
  ],
  'http consume': () => [
    ...produce('broker', 'c4', 1, batchOf('gzip', 300_000)),
    { port: 'http', name: 'GET /v1/topics/c4/records', body: '' },
  ],
  'http lines': () => lines(produceEntries, { value: 'v', headers: times(60, () => ({ key: 'h', value: 'v' })) }),
  'otlp protobuf': () => ({ port: 'gateway', name: otlpMethod('logs'), body: framed(logs()) }),
  'otlp traces': () => post('/v1/traces', spans()),
  'otlp json': () => post('/v1/logs', otlp.toOtlpJson('logs', logs())),
  'sql list': () => sql(`SELECT 1 IN (${times(100_000, String)})`),
  'sql long text': () => sql(`SELECT 1 IN (${'1,'.repeat(2_000_000)}1)`),
  'sql columns': () => sql(`SELECT ${times(20_000, (index) => `1 AS c${index}`)}`),
  'sql star': () => sql(`SELECT * FROM (SELECT ${times(5_000, (index) => `1 AS c${index}`)}) t`),
  'sql insert': () => [
    sql("CREATE STREAM inserted (a INT, b VARCHAR) WITH (topic = 'inserted', partitions = 1)"),
    sql(`INSERT INTO inserted VALUES ${times(50_000, (index) => `(${index}, 'b')`)}`),
  ],
  'sql statements': () => sql('SELECT 1;'.repeat(10_000)),
  'sql sort': () =>
    sql('SELECT max(a) FROM (SELECT a FROM generate_series(1, 300000) AS a ORDER BY a * 7919 % 100003) t'),
  'sql regular expression': () => sql("SELECT repeat('ab', 70000) ~ '(a|b)*a(a|b){100}[cd]'"),
  'sql backtracking': () => sql(`SELECT repeat('a', 80) ~ '(?=a)${'(a|.)'.repeat(35)}(?!.)b'`),
  'sql many matches': () =>
    sql(`SELECT ${times(50, (index) => `repeat('ab', 3000) ~ '(a|b)*a(a|b){${50 + index}}[cd]' AS c${index}`)}`),
  'sql like': () => sql("SELECT repeat('a', 200000) LIKE '%' || repeat('a_', 1000) || 'b%'"),
  'postgres statements': () => postgres('SELECT 1;'.repeat(10_000)),
  'postgres long text': () => postgres(`SELECT 1 IN (${'1,'.repeat(2_000_000)}1)`),
  'postgres open comments': () => postgres(`SELECT 1 ${'/* '.repeat(300_000)}`),
  'postgres messages': () => ({
    port: 'postgres',
    name: '',
    body: postgresSession(times(10_000, () => postgresMessage('Q', 'SELECT 1'))),
  }),
  'schema avro fields': () =>
    schemas('a', 'AVRO', 15_000, (count) => ({
      type: 'record',
      name: 'R',
      fields: times(count, (index) => ({ name: `f${index}`, type: 'int', default: 0 })),
    })),
  'schema avro symbols': () =>
    schemas('b', 'AVRO', 60_000, (count) => ({
      type: 'enum',
      name: 'E',
      symbols: times(count, (index) => `s${index}`),
    })),
  'schema avro union': () =>
    schemas('c', 'AVRO', 10_000, (count) => times(count, (index) => ({ type: 'fixed', name: `F${index}`, size: 1 }))),
  'schema json properties': () =>
    schemas('d', 'JSON', 20_000, (count) => ({
      type: 'object',
      additionalProperties: false,
      required: times(19_000, (index) => `p${index}`),
      properties: Object.fromEntries(times(count, (index) => [`p${index}`, { type: 'string' }])),
    })),
  'schema json enum': () => schemas('e', 'JSON', 5_000, (count) => ({ enum: times(count, String) })),
  'schema json alternatives': () =>
    schemas('f', 'JSON', 2_000, (count) => ({ oneOf: times(count, (index) => ({ const: index })) })),
  'schema protobuf fields': () =>
    schemas(
      'g',
      'PROTOBUF',
      2_990,
      (count) =>
        `syntax = "proto3"; message M { ${times(count, (index) => `int32 f${index} = ${index + 1};`).join(' ')} }`,
    ),
  'schema protobuf messages': () =>
    schemas(
      'h',
      'PROTOBUF',
      10_000,
      (count) => `syntax = "proto3"; ${times(count, (index) => `message M${index} { M0 f = 1; }`).join(' ')}`,
    ),
};
