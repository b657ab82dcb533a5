/** Runs the same statements on the PostgreSQL listener and in PostgreSQL. All values must have the same text. */
import type { BarnabasClient } from '@barnabas/client';
import { stringifyJson, parseJson } from '@barnabas/protocol';
import type { Client } from 'pg';
import { COLUMNS, MIXED_QUERIES, ZONES } from './expression-forms.js';
import { RandomQueries } from './random-queries.js';

const FACTS = 200;
const NAMES = 4;
const MIXED_TOPICS = 3;
/** Sums of fractions may differ in their last digits, and PostgreSQL has more of them. */
const DIGITS = 9;

export interface Comparison {
  /** Statements that PostgreSQL accepted. Those that it rejects are not compared. */
  readonly compared: number;
  readonly differences: readonly string[];
}

const columns = (of: 'type' | 'postgres'): string =>
  Object.entries(COLUMNS)
    .map(([name, column]) => `${name} ${column[of]}`)
    .join(', ');

async function fill(random: RandomQueries, barnabas: BarnabasClient, postgres: Client): Promise<void> {
  await barnabas.admin().createTopics([
    { name: 'facts', partitions: 3 },
    { name: 'names', configs: { 'cleanup.policy': 'compact' } },
  ]);
  const producer = barnabas.producer();
  for (const [table, count] of [
    ['facts', FACTS],
    ['names', NAMES],
  ] as const) {
    await postgres.query(`CREATE TABLE ${table} (${columns('postgres')})`);
    for (let id = 0; id < count; id++) {
      const row = random.row(id);
      const values = Object.values({ ...row, j: row.j === null ? null : JSON.stringify(row.j) });
      await postgres.query(
        `INSERT INTO ${table} VALUES (${values.map((_, index) => `$${index + 1}`).join(', ')})`,
        values,
      );
      await producer.send({ topic: table, key: `${id}`, value: JSON.stringify(row) });
    }
  }
  const create = `CREATE STREAM facts (${columns('type')});
    CREATE TABLE names (${columns('type').replace('BIGINT', 'BIGINT PRIMARY KEY')})`;
  for await (const _row of barnabas.sql(create));
}

async function fillMixed(
  table: string,
  random: RandomQueries,
  barnabas: BarnabasClient,
  postgres: Client,
): Promise<void> {
  await barnabas.admin().createTopics([{ name: table, partitions: 2 }]);
  const rows = random.mixedRows();
  const producer = barnabas.producer();
  await Promise.all(
    rows.map((row) => producer.send({ topic: table, partition: row.id % 2, value: JSON.stringify(row) })),
  );
  await postgres.query(`CREATE TABLE ${table} (id bigint, v float8, l float8[])`);
  await postgres.query(`INSERT INTO ${table} SELECT * FROM json_populate_recordset(NULL::${table}, $1)`, [
    JSON.stringify(rows),
  ]);
}

/** The rounding error left by subtracting equal doubles. */
const NOISE = 1e-12;

/** Compares numbers by value, and JSON ignoring whitespace. */
function plain(value: string | null): string | null {
  if (value === null || /^(NaN|-?Infinity)$/.test(value)) return value;
  if (/^-?\d+(\.\d+)?(e[+-]\d+)?$/.test(value)) {
    const number = Number(Number(value).toPrecision(DIGITS));
    return String(Math.abs(number) < NOISE ? 0 : number);
  }
  if (!/^[[{"]/.test(value)) return value;
  try {
    return stringifyJson(sortDeep(parseJson(value)));
  } catch {
    return value;
  }
}

function sortDeep(value: unknown): unknown {
  if (typeof value === 'string') return plain(value);
  if (Array.isArray(value)) return value.map(sortDeep);
  if (typeof value !== 'object' || value === null) return value;
  const members = Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1));
  return Object.fromEntries(members.map(([name, member]) => [name, sortDeep(member)]));
}

async function rowsOf(client: Client, text: string): Promise<readonly string[] | Error> {
  try {
    const types = { getTypeParser: () => (value: unknown) => value };
    const { rows } = await client.query<(string | null)[]>({ text, types: types as never, rowMode: 'array' });
    return rows.map((row) => JSON.stringify(row.map(plain))).sort();
  } catch (error) {
    return error as Error;
  }
}

export interface QuerySet {
  readonly seed: number;
  readonly queries: number;
}

export async function compareWithPostgres(
  { seed, queries }: QuerySet,
  clients: { readonly barnabas: BarnabasClient; readonly own: Client; readonly postgres: Client },
): Promise<Comparison> {
  const { own, postgres } = clients;
  const random = new RandomQueries(seed);
  await postgres.query("SET TIME ZONE 'UTC'");
  await fill(random, clients.barnabas, postgres);
  const differences: string[] = [];
  let compared = 0;
  const compare = async (text: string, mustRun = false): Promise<void> => {
    const expectedRows = await rowsOf(postgres, text);
    if (expectedRows instanceof Error) {
      if (mustRun) differences.push(`${text}\n  PostgreSQL: ${expectedRows.message}`);
      return;
    }
    compared += 1;
    const rows = await rowsOf(own, text);
    if (rows instanceof Error) {
      differences.push(`${text}\n  here: ${rows.message}`);
      return;
    }
    if (JSON.stringify(rows) === JSON.stringify(expectedRows)) return;
    const [here, there] = [
      rows.find((row) => !expectedRows.includes(row)),
      expectedRows.find((row) => !rows.includes(row)),
    ];
    differences.push(
      `${text}\n  here:       ${here ?? `${rows.length} rows`}\n  PostgreSQL: ${there ?? `${expectedRows.length} rows`}`,
    );
  };
  for (const text of random.forms()) await compare(text);
  for (let index = 0; index < queries; index++) await compare(random.query());
  for (let index = 0; index < MIXED_TOPICS; index++) {
    await fillMixed(`mixed_${index}`, random, clients.barnabas, postgres);
    for (const text of MIXED_QUERIES) await compare(text.replace('{table}', `mixed_${index}`), true);
  }
  for (const zone of ZONES) {
    await Promise.all([own, postgres].map((client) => client.query(`SET TIME ZONE '${zone}'`)));
    await compare('SHOW TIME ZONE', true);
    for (const text of random.zoned()) await compare(`${text} /* in ${zone} */`, true);
  }
  return { compared, differences };
}
