/** Valid inputs that the parser targets and the port targets both mutate. */
import { SeededRandom } from '@barnabas/common';
import { RandomQueries } from '../../compatibility/sql/random-queries.js';
import { internal } from './internal.js';
import type { Mutator } from './mutator.js';

/** The table that `RandomQueries` reads. */
export const TOPIC = 'facts';

const BATCH_INPUTS = 'core/protocol:record-batch/fuzz-inputs';
const corpus = internal(BATCH_INPUTS, 'makeCorpus')(new SeededRandom(1));
const makeInput = internal<Buffer>(BATCH_INPUTS, 'makeInput');
export const mutatedBatch = (random: Mutator): Buffer => makeInput(random, corpus);

export const VALUE = { id: 7, name: 'ann', tags: ['a', 'b'], counts: { a: 1 } };
export const JSON_RECORD = {
  key: 'k',
  value: JSON.stringify(VALUE),
  headers: [{ key: 'h', value: 'v' }],
  partition: 0,
  timestamp: 1_700_000_000_000,
};
export const PATTERNS = [
  'fa.*',
  '(a+)+b',
  '(?i)[a-z\\d]{1,20}(-v\\d+|\\.x)?$',
  '(?<n>\\p{Alpha}|\\Qa.\\E)*?[^b&&[a-c]]',
];

const AVRO = {
  type: 'record',
  name: 'Fact',
  namespace: 'a.b',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'name', type: 'string', aliases: ['n'] },
    { name: 'tags', type: { type: 'array', items: { type: 'enum', name: 'Tag', symbols: ['a', 'b'] } } },
    { name: 'counts', type: { type: 'map', values: 'int' } },
    { name: 'nulls', type: { type: 'array', items: 'null' }, default: [null] },
    { name: 'next', type: ['null', 'Fact', { type: 'fixed', name: 'F', size: 2 }], default: null },
  ],
};
const JSON_SCHEMA = {
  type: 'object',
  properties: {
    id: { type: 'integer', minimum: 0, multipleOf: 1 },
    name: { type: 'string', pattern: '^(a|n)+$', maxLength: 9 },
    tags: { type: 'array', items: { $ref: '#/definitions/tag' }, uniqueItems: true },
    next: { oneOf: [{ type: 'null' }, { $ref: '#' }] },
  },
  patternProperties: { '^c': { allOf: [{ type: 'object' }, { not: { const: 1 } }] } },
  required: ['id'],
  definitions: { tag: { enum: ['a', 'b'] } },
};
export const SCHEMAS = {
  AVRO: JSON.stringify(AVRO),
  JSON: JSON.stringify(JSON_SCHEMA),
  PROTOBUF:
    'syntax = "proto3"; package a.b; /* c */ message Fact { int64 id = 1; string name = 2 [deprecated = true]; repeated string tags = 3; map<string, int32> counts = 4; oneof o { Fact next = 5; E e = 6; } enum E { A = 0; } reserved 8 to 9; }',
};
export const SCHEMA_TYPES = ['AVRO', 'JSON', 'PROTOBUF'] as const;

export function mutatedSchema(random: Mutator, type: keyof typeof SCHEMAS): string {
  return type === 'PROTOBUF' ? random.text(SCHEMAS[type]) : random.json(JSON.parse(SCHEMAS[type]));
}

const STATEMENTS = [
  'SHOW TOPICS; DESCRIBE facts',
  "CREATE STREAM s (id BIGINT, l ARRAY<STRING>) WITH (KAFKA_TOPIC = 'facts', VALUE_FORMAT = 'JSON'); DROP STREAM s",
  'EXPLAIN SELECT s, count(*) FROM facts WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY s EMIT CHANGES',
  "SELECT repeat('ab', 3), lpad('a', 5, 'x'), round(1.5, 2), power(2, 3), 'aab' ~ '(a+)+$', 'ab' LIKE '%a_'",
  "SELECT '{1,2}'::int[], E'a\\n', $x$b$x$, interval '1 day', to_char(now(), 'YYYY-MM') /* c */ -- d",
  "BEGIN; SET TIME ZONE 'UTC'; DECLARE c CURSOR FOR SELECT 1; FETCH 1 FROM c; COMMIT",
  "COPY (SELECT 1) TO STDOUT WITH (FORMAT csv, HEADER true, DELIMITER ';')",
];

export function mutatedSql(random: Mutator): string {
  return random.text(random.oneIn(3) ? random.pick(STATEMENTS) : new RandomQueries(random.below(2 ** 31)).query());
}

/** bool, bytea, integers, text, JSON, floats, arrays, dates and times, numeric and uuid. */
export const POSTGRES_TYPES = [
  0, 16, 17, 20, 21, 23, 25, 114, 3802, 700, 701, 1007, 1009, 1082, 1114, 1184, 1186, 1700, 2950,
];
const BINARY_PARAMETERS = [
  '01',
  '00000007',
  '0000000000000007',
  '000200000000000200010d48',
  '00000001000000000000001700000001000000010000000400000007',
];

export function mutatedParameter(random: Mutator, isBinary: boolean): Buffer {
  if (isBinary) return random.bytes(Buffer.from(random.pick(BINARY_PARAMETERS), 'hex'));
  return Buffer.from(random.text(random.pick(['1', 't', '1.5e3', '{1,"2",NULL}', '2024-01-02 03:04:05+01', '\\x00'])));
}
