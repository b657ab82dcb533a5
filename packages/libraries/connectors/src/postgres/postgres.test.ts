import type { Schema, SinkRecord } from '@barnabas/connect';
import { isListed } from './catalog';
import { uncapturedWarnings } from './uncaptured-tables';
import type { Relation } from './uncaptured-tables';
import { Confirmations } from './confirmations';
import { withRemedy } from './connection';
import { formatLsn, parseLsn, readLogicalMessage, readStreamMessage, statusUpdate } from './pgoutput';
import type { LogicalMessage, StreamMessage } from './pgoutput';
import { slotOf } from './logical-source';
import { pollStatement } from './polling';
import { TableEvents } from '../tables/events';
import { identityOf } from '../tables/row-identity';
import { groups, lastOfEach, rowOf } from '../tables/rows';
import { createTable, insertRows, parseTableName } from '../tables/sql';
import { topicOf } from '../tables/topics';
import { seenBy } from './snapshot';
import { columnType, postgres, quoteName, quoteTable, quoteText } from './sql';
import { UpcomingRows } from './toast-values';
import { SOURCE_FIELDS, eventColumn, originOf, valueOf } from './values';

test('quotes PostgreSQL identifiers and strings, and rejects invalid table names', () => {
  expect(quoteName('a"; DROP TABLE b --')).toBe('"a""; DROP TABLE b --"');
  expect(() => quoteName('a\0')).toThrow('not a valid PostgreSQL identifier');
  expect(quoteText("it's \\ here")).toBe("E'it''s \\\\ here'");
  expect(parseTableName('shop.orders')).toEqual({ schema: 'shop', name: 'orders' });
  expect(quoteTable(parseTableName('"my.shop"."a""b"'))).toBe('"my.shop"."a""b"');
  for (const text of ['', 'a.b.c', 'a.', '.b', 'a"b']) expect(() => parseTableName(text)).toThrow('Invalid table name');
});

test('derives PostgreSQL column types from schemas, and ignores unknown type names in records', () => {
  const columnTypeOf = (type: string) => columnType({ type: 'string', parameters: { 'postgres.type': type } });
  expect([
    columnTypeOf('numeric(10,2)'),
    columnTypeOf('character varying(5)[]'),
    columnTypeOf('timestamp(3) without time zone'),
  ]).toEqual(['numeric(10,2)', 'character varying(5)[]', 'timestamp(3) without time zone']);
  expect([columnTypeOf('text; DROP TABLE a'), columnTypeOf('text DEFAULT secret()')]).toEqual(['text', 'text']);
  const key = { name: 'id', type: 'bigint', isNullable: false };
  const other = { name: 'n', type: 'text', isNullable: true };
  expect(createTable(postgres, '"t"', [key, other], ['id'])).toBe(
    'CREATE TABLE IF NOT EXISTS "t" ("id" bigint NOT NULL, "n" text, PRIMARY KEY ("id"))',
  );
  expect(insertRows(postgres, '"t"', [key, other], 2, 'upsert', ['id'])).toBe(
    'INSERT INTO "t" ("id", "n") VALUES ($1::bigint, $2::text), ($3::bigint, $4::text) ON CONFLICT ("id") DO UPDATE SET "n" = EXCLUDED."n"',
  );
});

test('preserves the precision of PostgreSQL values', () => {
  expect([valueOf(20, '9007199254740993'), valueOf(20, '5'), valueOf(16, 't'), valueOf(17, '\\xff00')]).toEqual([
    9007199254740993n,
    5,
    true,
    Buffer.from([255, 0]),
  ]);
  expect(valueOf(1184, '2026-01-31 10:00:00.123456+00')).toBe('2026-01-31T10:00:00.123456Z');
  expect(valueOf(1700, '0.10')).toBe('0.10');
});

test('a polling query resumes after the last row read, even among rows with the same timestamp', () => {
  const columns = { incrementing: 'id', timestamps: [{ name: 'at' }] };
  const { text, values } = pollStatement(
    '"t"',
    { ...columns, mode: 'timestamp' },
    { timestamp: 'x', place: '(0,1)' },
    'now',
    5,
  );
  expect(text).toContain('("at" = $1::timestamptz AND ctid > $2::tid)');
  expect(values).toEqual(['x', '(0,1)', 'now', 5]);
});

test('determines which transactions a PostgreSQL snapshot includes, across transaction id wraparound', () => {
  const seen = seenBy('4294967290:4294967300:4294967292,4294967297');
  const ids = [4294967289, 4294967290, 4294967292, 4294967295, 0, 1, 3, 4, 5];
  expect(ids.map((id) => seen(id))).toEqual([true, true, false, true, true, false, true, false, false]);
  expect([...'0123'].map((id) => seenBy('1:2:')(Number(id)))).toEqual([true, true, false, false]);
});

describe('pgoutput', () => {
  const nullTerminated = (value: string) => Buffer.from(`${value}\0`);
  const numbers = (bytes: number, ...values: number[]) =>
    Buffer.concat(
      values.map((value) => {
        const buffer = Buffer.alloc(bytes);
        buffer.writeIntBE(value, 0, Math.min(bytes, 6));
        return buffer;
      }),
    );
  const column = (value: string | null | undefined) =>
    value === null
      ? Buffer.from('n')
      : value === undefined
        ? Buffer.from('u')
        : Buffer.concat([Buffer.from('t'), numbers(4, Buffer.byteLength(value)), Buffer.from(value)]);
  const tuple = (...values: (string | null | undefined)[]) =>
    Buffer.concat([numbers(2, values.length), ...values.map(column)]);

  test('decodes pgoutput messages', () => {
    const relation = Buffer.concat([
      Buffer.from('R'),
      numbers(4, 77),
      nullTerminated('public'),
      nullTerminated('orders'),
      Buffer.from('d'),
      numbers(2, 2),
      Buffer.from([1]),
      nullTerminated('id'),
      numbers(4, 23, -1),
      Buffer.from([0]),
      nullTerminated('größe'),
      numbers(4, 25, -1),
    ]);
    expect(readLogicalMessage(relation)).toEqual({
      kind: 'relation',
      id: 77,
      schema: 'public',
      name: 'orders',
      columns: [
        { name: 'id', isKey: true, typeOid: 23, typeModifier: -1 },
        { name: 'größe', isKey: false, typeOid: 25, typeModifier: -1 },
      ],
    });
    const change = (kind: string, ...parts: (string | Buffer)[]) =>
      readLogicalMessage(Buffer.concat([Buffer.from(kind), numbers(4, 77), ...parts.map((part) => Buffer.from(part))]));
    expect(change('U', 'K', tuple('1', null), 'N', tuple('2', undefined))).toEqual({
      kind: 'update',
      relation: 77,
      before: ['1', null],
      after: ['2', undefined],
    });
    expect(change('D', 'K', tuple('é', null))).toMatchObject({ kind: 'delete', before: ['é', null] });
  });

  test('parses PostgreSQL LSNs and replication keepalives, and encodes standby status updates', () => {
    expect(formatLsn(parseLsn('16/B374D848'))).toBe('16/B374D848');
    const status = statusUpdate(parseLsn('1/2'), Date.UTC(2000, 0, 1, 0, 0, 1));
    expect([status.readBigUInt64BE(9), status.readBigInt64BE(25)]).toEqual([(1n << 32n) + 2n, 1_000_000n]);
    const keepalive = Buffer.concat([
      Buffer.from('k'),
      Buffer.alloc(7),
      Buffer.from([9]),
      Buffer.alloc(8),
      Buffer.from([1]),
    ]);
    expect(readStreamMessage(keepalive)).toEqual({ kind: 'keepalive', endLsn: 9n, wantsReply: true });
  });
});

test('the PostgreSQL source confirms the WAL only up to the first transaction with a record not yet written to its topic', () => {
  const confirmations = new Confirmations();
  confirmations.finished(undefined, 10n);
  expect(confirmations.confirmed).toBe(10n);
  confirmations.finished({ lsn: 15n, index: 1 }, 20n);
  confirmations.finished({ lsn: 25n, index: 0 }, 30n);
  confirmations.idle(40n);
  confirmations.stored({ lsn: 15n, index: 0 });
  expect(confirmations.confirmed).toBe(10n);
  confirmations.stored({ lsn: 15n, index: 1 });
  expect(confirmations.confirmed).toBe(20n);
  confirmations.stored({ lsn: 25n, index: 0 });
  expect(confirmations.confirmed).toBe(40n);
});

test('the PostgreSQL source omits an unavailable, unchanged TOAST value from both the row and the row’s schema', () => {
  const columns = [eventColumn('id', 23, 'integer', true), eventColumn('body', 25, 'text', false)];
  const table = { schema: 'public', name: 't', topic: 't', columns, sourceFields: SOURCE_FIELDS };
  const namesOf = (schema: Schema | undefined) => schema?.fields?.map(({ name }) => name);
  const rows = new TableEvents(table, 'rows');
  const [partial] = rows.events('u', undefined, rows.row(['1', undefined]), originOf('0/1', 7, 5));
  expect([partial?.value, namesOf(partial?.valueSchema)]).toEqual([{ id: 1 }, ['id']]);
  const [whole] = rows.events('u', undefined, rows.row(['1', null]), originOf('0/1', 7, 5));
  expect([whole?.value, namesOf(whole?.valueSchema)]).toEqual([{ id: 1, body: null }, ['id', 'body']]);
  const changes = new TableEvents(table, 'changes');
  const [change] = changes.events('u', undefined, changes.row(['1', undefined]), originOf('0/1', 7, 5));
  expect(change?.value).toMatchObject({ after: { id: 1 } });
  expect(namesOf(change?.valueSchema?.fields?.find(({ name }) => name === 'after')?.schema)).toEqual(['id']);
});

test('the PostgreSQL source detects rows that are changed again by later replication messages', () => {
  const columns = [eventColumn('id', 23, 'integer', true), eventColumn('n', 25, 'text', false)];
  const table = { schema: 'public', name: 't', topic: 't', columns, sourceFields: SOURCE_FIELDS };
  const update = (id: string, before?: string) => ({
    kind: 'update' as const,
    relation: 1,
    after: [id, undefined],
    ...(before === undefined ? {} : { before: [before, null] }),
  });
  const data = (message: LogicalMessage): StreamMessage => ({ kind: 'data', message });
  const rows = new UpcomingRows(() => table);
  const batch = [data(update('1')), data(update('2')), data(update('1'))];
  rows.record(batch, 0);
  expect([rows.isChangedAfter(update('1'), 0), rows.isChangedAfter(update('2'), 1)]).toEqual([true, false]);
  rows.record([data(update('3', '2'))], batch.length);
  expect([rows.isChangedAfter(update('2'), 1), rows.isChangedAfter(update('1'), 2)]).toEqual([true, false]);
});

test('adds a remedy to PostgreSQL replication errors', () => {
  const explain = (message: string) => withRemedy(new Error(message), 'shop').message;
  expect(explain('must be superuser or replication role to start walsender')).toContain(
    'ALTER ROLE "shop" REPLICATION',
  );
  expect(explain('logical decoding requires wal_level >= logical')).toContain('SET wal_level = logical');
  expect(explain('syntax error')).toBe('syntax error');
});

test('the PostgreSQL source emits a tombstone and a new row when a primary key changes', () => {
  const columns = [eventColumn('id', 23, 'integer', true), eventColumn('n', 25, 'text', false)];
  const table = { schema: 'public', name: 't', topic: 't', columns, sourceFields: SOURCE_FIELDS };
  const rows = new TableEvents(table, 'rows');
  const origin = originOf('0/1', 7, 5);
  const [before, after] = [rows.row(['1', null]), rows.row(['2', 'x'])];
  const explain = rows.events('u', before, after, origin).map(({ key, value }) => [key, value]);
  expect(explain).toEqual([
    [{ id: 1 }, undefined],
    [{ id: 2 }, { id: 2, n: 'x' }],
  ]);
  expect(rows.events('u', after, { ...after, n: 'y' }, origin)).toHaveLength(1);
  const [change, tombstone] = new TableEvents(table, 'changes').events('d', after, undefined, origin);
  expect(change?.value).toMatchObject({ op: 'd', before: { id: 2 }, after: null, source: { txId: 7 } });
  expect(tombstone).toEqual({ topic: 't', timestampMs: 5, key: { id: 2 }, keySchema: change?.keySchema });
});

test('the PostgreSQL source compares primary keys without losing digits or bytes', () => {
  expect(identityOf([9007199254740993n])).not.toBe(identityOf([9007199254740992n]));
  expect(identityOf([Buffer.from([0xff])])).not.toBe(identityOf([Buffer.from([0xfe])]));
  expect(identityOf([new Date(1)])).not.toBe(identityOf([new Date(2)]));
  expect([identityOf([1n]), identityOf(['1'])]).toEqual([identityOf([1]), identityOf([1])]);
  const table = { schema: 'public', name: 't', topic: 't', sourceFields: SOURCE_FIELDS };
  const rows = new TableEvents({ ...table, columns: [eventColumn('id', 20, 'bigint', true)] }, 'rows');
  const [one, next] = [rows.row(['9007199254740993']), rows.row(['9007199254740995'])];
  expect(rows.events('u', one, one, originOf('0/1', 7, 5))).toHaveLength(1);
  expect(rows.events('u', one, next, originOf('0/1', 7, 5))).toHaveLength(2);
});

test('the PostgreSQL source names topics after tables, and never maps two tables to one topic', () => {
  expect([topicOf('db.', 'shop.orders'), topicOf('', 'order items'), topicOf('', '订单')]).toEqual([
    ...['db.shop.orders', 'order_u0020items', '_u8ba2_u5355'],
  ]);
  const long = ['a', 'b'].map((end) => topicOf('', '订'.repeat(60) + end));
  expect([long.map(({ length }) => length), new Set(long).size]).toEqual([[249, 249], 2]);
});

test('the PostgreSQL sink collapses a row’s changes into at most one delete and one write, grouped by column set', () => {
  const options = { keyMode: 'record_key' as const, keyFields: ['id'], deletes: true, fields: [] };
  const change = (key: number, value: unknown) =>
    rowOf(
      {
        topic: 't',
        partition: 0,
        original: { topic: 't', partition: 0 },
        offset: 0n,
        timestampMs: 0,
        key,
        value,
        headers: [],
      } satisfies SinkRecord,
      options,
    );
  const last = lastOfEach([
    change(1, { a: 1 }),
    change(2, { a: 1 }),
    change(1, { b: 2 }),
    change(2, undefined),
    change(2, { b: 3 }),
    change(3, { a: 1 }),
    change(3, undefined),
  ]);
  const displayed = groups(last).map((group) =>
    group.map(({ row, keyValues }) =>
      row === undefined
        ? keyValues.get('id')?.value
        : Object.fromEntries([...row].map(([name, { value }]) => [name, value])),
    ),
  );
  expect(displayed).toEqual([[2, 3], [{ a: 1, b: 2, id: 1 }], [{ b: 3, id: 2 }]]);
  expect(() => change(1, 'text')).toThrow('must be a struct');
  expect(() => rowOf({ ...change(1, {}).record, value: null }, { ...options, deletes: false })).toThrow(
    'delete.enabled',
  );
});

test('the PostgreSQL source names its replication slot after the connector', () => {
  expect(slotOf('My orders-1')).toBe('barnabas_my_orders_1');
});

test('the PostgreSQL source warns of entries in table.include.list that it cannot capture', () => {
  const relation = (name: string, more: Partial<Relation> = {}): Relation => ({
    schema: 'public',
    name,
    kind: 'r',
    parent: null,
    isLogged: true,
    isFiltered: false,
    ...more,
  });
  const relations = [
    ...[relation('orders'), relation('orders_2024', { parent: 'orders' }), relation('sums', { kind: 'v' })],
    ...[relation('cache', { isLogged: false }), relation('users', { isFiltered: true })],
  ];
  expect(uncapturedWarnings(relations, ['orders'], 'ann')).toEqual([]);
  const explain = uncapturedWarnings(relations, ['*', 'sums', 'orders_2024', '"Items"'], 'ann').map((text) =>
    text.slice(0, 60),
  );
  expect(explain).toEqual([
    'public.orders_2024 is a partition. Its rows are captured thr',
    'public.sums is not captured: it is a view, which logical rep',
    'public.cache is UNLOGGED and is not captured. To capture it,',
    'Row-level security hides rows of public.users from the user,',
    'No table matches "Items" in table.include.list. Write names ',
  ]);
});

test('the PostgreSQL source selects tables by the patterns in table.include.list', () => {
  const matches = ['public.orders', 'public.items', 'shop.orders', 'shop.items'].filter((name) =>
    isListed(name, ['orders', 'shop.i*']),
  );
  expect(matches).toEqual(['public.orders', 'shop.items']);
});
