/** Inferred columns never change a value, and the catalog describes every topic. */
import { BarnabasClient } from '@barnabas/client';
import { SchemaSerde } from '@barnabas/schemas';
import { startTestNode } from '../support/test-node.js';
import type { RunningNode } from '../support/test-node.js';
import { until } from '../support/until.js';

let node: RunningNode;
let client: BarnabasClient;

beforeAll(async () => {
  node = await startTestNode();
  client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
});
afterAll(async () => {
  await client.close(1_000);
  await node.stop(2_000);
});

/** The rows and messages, as lines of JSON. */
async function sql(text: string): Promise<readonly string[]> {
  const url = `http://127.0.0.1:${node.http?.port}/v1/sql`;
  const response = await fetch(url, { method: 'POST', body: text, headers: { connection: 'close' } });
  return (await response.text()).split('\n').filter(Boolean);
}

async function fill(topic: string, values: readonly (string | Buffer)[]): Promise<void> {
  await client.admin().createTopics([{ name: topic, partitions: 1 }]);
  const producer = client.producer();
  await Promise.all(values.map((value) => producer.send({ topic, value })));
}

const repeatValue = (count: number, value: string): string[] => Array.from({ length: count }, () => value);
const typesOf = async (topic: string): Promise<readonly unknown[]> =>
  (await sql(`DESCRIBE ${topic}`)).flatMap((line) => (JSON.parse(line) as { type?: string }).type ?? []);

test('SQL refines the column types inferred from a topic’s newest records by reading older ones', async () => {
  await fill('refined', ['{"a":0.75,"b":5,"c":9007199254740993}', ...repeatValue(200, '{"a":1,"b":null,"c":0.5}')]);
  expect(await typesOf('refined')).toEqual(['DOUBLE', 'BIGINT', 'JSON']);
  expect(await sql('SELECT * FROM refined LIMIT 1')).toEqual(['{"a":0.75,"b":5,"c":9007199254740993}']);
});

test('a value of the wrong type is reported only by queries that read its column', async () => {
  await fill('long', ['{"a":0.75,"b":[1]}', '{"a":"007","b":[1.5]}', ...repeatValue(10_100, '{"a":1,"b":[1]}')]);
  const skippedWarning = (count: number): unknown =>
    expect.stringMatching(`skipped ${count} record.*(fraction|an array)`);
  expect(await sql('SELECT sum(a) AS total FROM long')).toEqual(['{"total":10100}', skippedWarning(2)]);
  expect(await sql('SELECT sum(b[1]) AS total FROM long')).toEqual(['{"total":10101}', skippedWarning(1)]);
  expect(await sql('SELECT count(*) AS n FROM long')).toEqual(['{"n":10102}']);
});

test('a push query reports a skipped record at once', async () => {
  await fill('pushed', ['{"a":1}']);
  await sql('CREATE STREAM pushed');
  for (const value of ['{"a":0.75}', '{"a":2}']) await client.producer().send({ topic: 'pushed', value });
  const seen: unknown[] = [];
  const options = { fromBeginning: true, onMessage: (text: string) => void seen.push(text) };
  for await (const row of client.sql<{ a: number }>('SELECT a FROM pushed EMIT CHANGES LIMIT 2', options))
    seen.push(row.a);
  expect(seen).toEqual(expect.arrayContaining([1, 2, expect.stringMatching(/^skipped a record.*fraction/)]));
});

test('a persistent SQL query reports a fraction in an integer column instead of truncating it', async () => {
  await fill('stored', repeatValue(3, '{"a":1}'));
  await sql('CREATE STREAM stored; CREATE STREAM copied AS SELECT a FROM stored');
  await client.producer().send({ topic: 'stored', value: '{"a":0.75}' });
  await until(async () => (await sql('SHOW QUERIES')).join().includes('a number with a fraction'));
  expect(await sql('SELECT a FROM copied WHERE a = 0')).not.toContain('{"a":0}');
  await sql('DROP STREAM copied');
});

test.each([
  [
    'AVRO',
    '{"type":"record","name":"r","fields":[{"name":"a","type":"double"},{"name":"b","type":["null","long"],"default":null}]}',
  ],
  ['JSON', '{"type":"object","properties":{"a":{"type":"number"},"b":{"type":["integer","null"]}}}'],
  ['PROTOBUF', 'syntax = "proto3"; message R { double a = 1; optional int64 b = 2; }'],
] as const)(
  'a %s schema determines a topic’s SQL column types, even before the topic has records',
  async (type, text) => {
    const topic = `typed_${type.toLowerCase()}`;
    await fill(topic, []);
    await client.admin().schemas().register(`${topic}-value`, { type, text });
    expect(await typesOf(topic)).toEqual(['DOUBLE', 'BIGINT']);
    await client.producer().send({ topic, value: await new SchemaSerde(client).encode(`${topic}-value`, { a: 2 }) });
    expect(await typesOf(topic)).toEqual(['DOUBLE', 'BIGINT']);
  },
);

test('the SQL catalog lists the columns of every topic that a query can return', async () => {
  const names = Array.from({ length: 105 }, (_, index) => `many_${index}`);
  await client.admin().createTopics(names.map((name) => ({ name, partitions: 1 })));
  const producer = client.producer();
  await Promise.all(names.map((topic) => producer.send({ topic, value: '{"id":1}' })));
  const count = (where: string) => sql(`SELECT count(*) AS n FROM information_schema.columns WHERE ${where}`);
  expect(await count("table_name LIKE 'many%' AND table_name <> 'many_0'")).toEqual(['{"n":104}']);
  expect(await count("table_name IN ('many_1', 'many_2')")).toEqual(['{"n":2}']);
});

test.each([
  'SELECT * FROM pg_catalog.pg_enum WHERE 1 <> 1 LIMIT 1',
  'SELECT p.oid AS poid, p.*, d.description FROM pg_proc p LEFT JOIN pg_description d ON d.objoid = p.oid ORDER BY p.proname',
  'SELECT * FROM pg_policies',
  "SELECT oid FROM pg_type WHERE typreceive = 0 OR (typinput = 'pg_catalog.array_in'::regproc) <> (typelem > 0)",
])('the PostgreSQL catalog query %s returns no rows', async (text) => {
  expect(await sql(text)).toEqual([]);
});
