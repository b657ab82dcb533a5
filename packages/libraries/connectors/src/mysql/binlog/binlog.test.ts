/** `mariadb-events.json` holds the events of MariaDB 10.11 for an insert, update and delete with every column type. */
import fs from 'node:fs';
import path from 'node:path';
import zlib from 'node:zlib';
import fc from 'fast-check';
import { compress } from '@barnabas/protocol';
import { FIRST_STEP, offsetOf, resumePointOf } from '../resume-point';
import { loggedColumn, readColumn } from '../values';
import { BinlogError } from './bytes';
import { columnContent, eventContent } from './compressed';
import { EventReader } from './events';
import type { BinlogEvent, LoggedEvent } from './events';
import { MysqlGtids, parseGtids } from './gtids';
import { changedJsonText, jsonText } from './json';
import { BufferedRows } from './buffered-rows';
import { readRows } from './rows';
import type { RowChange } from './rows';
import { dumpRequest } from './stream';
import { TYPE, readTableMap } from './table-map';
import type { TableMap } from './table-map';
import { Transactions } from './transactions';

const texts = JSON.parse(fs.readFileSync(path.join(__dirname, 'mariadb-events.json'), 'utf8')) as string[];
const packets = texts.map((text) => Buffer.from(text, 'base64'));

function changesOf(events: readonly LoggedEvent[]): { readonly table: TableMap; readonly change: RowChange }[] {
  let table: TableMap | undefined;
  return events.flatMap(({ event }) => {
    if (event.kind === 'table') table = readTableMap(event.body, true);
    if (event.kind !== 'rows' || table === undefined) return [];
    const described = table;
    return [...readRows(event.change, event.body, table)].map((change) => ({ table: described, change }));
  });
}

const read = (): LoggedEvent[] => {
  const reader = new EventReader();
  return packets.map((packet) => reader.read(packet));
};

test('decodes binlog values of all column types', () => {
  const [inserted, updated, deleted] = changesOf(read());
  if (inserted === undefined) throw new Error('no row was inserted');
  const { table, change } = inserted;
  const charsets = new Map([
    [8, 'latin1'],
    [45, 'utf8mb4'],
    [46, 'utf8mb4'],
  ]);
  const now: Readonly<Record<string, string>> = { b: 'tinyint(1)', u: 'uuid', i6: 'inet6', i4: 'inet4', g: 'point' };
  const columns = table.columns.map((column, index) => {
    const name = table.names?.[index] ?? '';
    return loggedColumn(name, column, now[name], table.key.includes(index), charsets);
  });
  const row = change.after?.map((value, index) => (value === null ? null : columns[index]?.valueOf(value)));
  const hex = (text: string): Buffer => Buffer.from(text, 'hex');
  expect(Object.fromEntries(columns.map(({ name }, index) => [name, row?.[index]]))).toEqual({
    id: 3,
    b: true,
    ti: -5,
    tu: 250,
    si: -30000,
    su: 65000,
    mi: -8000000,
    mu: 16000000,
    i: -2000000000,
    iu: 4000000000,
    bi: -9007199254740993n,
    y: 2026,
    f: 0.1,
    d: 1.5e300,
    dc: '-12345678901234.000123',
    dn: '-99999',
    dt: '2026-01-31',
    t0: '-838:59:59',
    t3: '-01:02:03.004',
    t6: '12:00:00.000001',
    d0: '2026-01-31T10:11:12',
    d6: '2026-01-31T10:11:12.123456',
    ts: '2026-01-31T10:11:12Z',
    ts3: '2026-01-31T10:11:12.123Z',
    c: 'ab',
    cb: hex('006100'),
    vc: 'grün€',
    vb: hex('ff00'),
    tx: 'text ü ?',
    lb: hex('0001'),
    j: '{"a": [1, 2.50, "ü"]}',
    e: 'ü,x',
    s: 'p,r',
    b1: true,
    b12: '101000000001',
    u: '123e4567-e89b-12d3-a456-426655440000',
    i6: '2001:db8::ff00:42:8329',
    i4: '10.1.2.3',
    g: hex('000000000101000000000000000000f03f0000000000000040'),
    vg: -1999999999,
    sg: -1999999998,
    big: 'wide',
  });
  expect(columns.filter(({ isKey }) => isKey).map(({ name }) => name)).toEqual(['id']);
  const columnIndex = (name: string): number => table.names?.indexOf(name) ?? -1;
  expect([updated?.change.before?.[columnIndex('i')], updated?.change.after?.[columnIndex('i')]]).toEqual([
    -2000000000, 5,
  ]);
  expect([deleted?.change.before?.[columnIndex('vc')], deleted?.change.after]).toEqual([null, undefined]);
});

test('snapshot rows have the same types as binlog rows', () => {
  const column = (type: string, text: string) => readColumn('a', type, false).valueOf(Buffer.from(text));
  expect([
    column('tinyint(1)', '1'),
    column('float', '0.10000000149011612'),
    column('bigint', '9007199254740993'),
  ]).toEqual([true, 0.1, 9007199254740993n]);
  expect([column('decimal(9,2)', '000012.50'), column('timestamp(3)', '2026-01-31 10:11:12.123')]).toEqual([
    '12.50',
    '2026-01-31T10:11:12.123Z',
  ]);
  expect(readColumn('a', 'bit(12)', false).valueOf(Buffer.from([0x0a, 0x01]))).toBe('101000000001');
  const types = ['int', 'int unsigned', 'mediumint unsigned', 'smallint unsigned', 'varbinary(3)', 'enum'];
  expect(types.map((type) => readColumn('a', type, false).schema.type)).toEqual([
    ...['int32', 'int64', 'int32', 'int32', 'bytes', 'string'],
  ]);
});

test('maps TINYINT(1) to a boolean, except in keys, and warns of values other than 0 and 1', () => {
  const warnings: string[] = [];
  const read = (isKey: boolean) => readColumn('a', 'tinyint(1)', isKey, (name) => void warnings.push(name));
  const tiny = { type: TYPE.tiny, size: 0, scale: 0, isUnsigned: false, collation: 0, values: [] };
  const logged = (isKey: boolean) =>
    loggedColumn('b', tiny, 'tinyint(1)', isKey, new Map(), undefined, (name) => void warnings.push(name));
  expect(['0', '1', '3'].map((text) => read(true).valueOf(Buffer.from(text)))).toEqual([0, 1, 3]);
  expect([0, 1, 3].map((value) => logged(true).valueOf(value))).toEqual([0, 1, 3]);
  expect([read(true).schema.type, logged(true).schema.type, warnings]).toEqual(['int16', 'int16', []]);
  expect(['0', '1', '3'].map((text) => read(false).valueOf(Buffer.from(text)))).toEqual([false, true, true]);
  expect([0, 1, -3].map((value) => logged(false).valueOf(value))).toEqual([false, true, true]);
  expect(warnings).toEqual(['a', 'b']);
});

test('the binlog reader tracks transactions and the binlog position to resume from', () => {
  const transactions = new Transactions({ file: 'a', position: 4, gtids: '0-7-6' }, true);
  const seen = read().flatMap((event) => {
    transactions.next(event);
    const { current } = transactions;
    return event.event.kind === 'rows' && current !== undefined
      ? [[current.gtid, current.start.gtids, current.events]]
      : [];
  });
  expect(seen).toEqual([
    ['0-7-7', '0-7-6', 1],
    ['0-7-8', '0-7-7', 1],
    ['0-7-9', '0-7-8', 1],
  ]);
  expect([transactions.current, transactions.position.gtids]).toEqual([undefined, '0-7-9']);
  const start = { file: 'log.000009', position: 500 };
  const one = { start, gtid: undefined, timeMs: 0, events: 0 };
  const positions = [
    { file: 'log.000010', position: 4 },
    { file: 'log.000009', position: 500 },
  ];
  expect(positions.map((place) => transactions.isBefore(one, place))).toEqual([true, false]);
});

describe('transactions without an ordinary commit', () => {
  const uuid = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
  const rowsEvent = (table: number): BinlogEvent => ({ kind: 'rows', change: 'insert', table, body: Buffer.alloc(0) });
  const statement = (text: string): BinlogEvent => ({ kind: 'statement', schema: 'shop', text });

  /** The table numbers of the emitted rows, each after the event that confirmed them. */
  function follow(...events: readonly BinlogEvent[]) {
    const transactions = new Transactions({ file: 'log.000001', position: 4, gtids: `${uuid}:1-5` }, false);
    const bufferedRows = new BufferedRows((text) => warnings.push(text), 10);
    const warnings: string[] = [];
    let end = 4;
    const found = events.flatMap((event) => {
      const before = transactions.current;
      transactions.next({ event, seconds: 1, size: 100, end: (end += 100) });
      return bufferedRows
        .next(event, transactions.current ?? before)
        .map((event) => (event.event.kind === 'rows' ? event.event.table : 0));
    });
    return { found, warnings, transactions };
  }
  const gtid: BinlogEvent = { kind: 'gtid', gtid: `${uuid}:6`, isOpen: false };
  const begin = statement('BEGIN');
  const commit: BinlogEvent = { kind: 'commit' };

  test('the binlog reader treats CREATE TABLE ... SELECT as one transaction', () => {
    const create = statement('CREATE TABLE `report` (\n  `id` int DEFAULT NULL\n) START TRANSACTION');
    const open = follow(gtid, create, rowsEvent(1));
    expect([open.found, open.transactions.current?.events]).toEqual([[], 1]);
    expect(follow(gtid, create, rowsEvent(1), commit).found).toEqual([1]);
    expect(follow(gtid, statement('CREATE TABLE a (id int)')).transactions.current).toBeUndefined();
  });

  test('omits binlog rows that were rolled back', () => {
    expect(follow(gtid, begin, rowsEvent(1), statement('ROLLBACK')).found).toEqual([]);
    const rollbackEvents = [statement('SAVEPOINT `a`'), rowsEvent(2), statement('ROLLBACK TO `a`'), rowsEvent(3)];
    expect(follow(gtid, begin, rowsEvent(1), ...rollbackEvents, commit).found).toEqual([1, 3]);
    expect(
      follow(gtid, begin, rowsEvent(1), ...rollbackEvents, statement('ROLLBACK TO `a`'), statement('COMMIT')).found,
    ).toEqual([1]);
  });

  test('the binlog reader warns when a transaction that was too large to buffer is rolled back', () => {
    const large: BinlogEvent = { kind: 'rows', change: 'insert', table: 1, body: Buffer.alloc(11) };
    const { found, warnings } = follow(gtid, begin, large, rowsEvent(2), statement('ROLLBACK'));
    expect([found, warnings.length]).toEqual([[1], 1]);
  });

  test('the binlog reader emits a prepared XA transaction’s rows only on commit, and holds its resume position until then', () => {
    const prepared = [gtid, statement("XA START X'61',X'',1"), rowsEvent(1), statement("XA END X'61',X'',1")];
    const { found, transactions } = follow(...prepared, { kind: 'prepare' });
    expect(found).toEqual([]);
    const position = { file: 'log.000001', position: 4, gtids: `${uuid}:1-5` };
    expect(transactions.position.prepared).toEqual({ "X'61',X'',1": position });
    expect(resumePointOf(offsetOf({ position: transactions.position, step: FIRST_STEP })).position).toEqual(
      transactions.position,
    );
    const decided = follow(...prepared, { kind: 'prepare' }, gtid, statement("XA ROLLBACK X'61',X'',1"));
    expect([decided.found, decided.transactions.position.prepared]).toEqual([[], undefined]);
    // XA COMMIT ... ONE PHASE.
    expect(follow(...prepared, commit).found).toEqual([1]);
  });
});

test('decodes MariaDB’s compressed binlog events and columns', () => {
  const packed = zlib.deflateSync(Buffer.from('a'.repeat(300)));
  const event = Buffer.concat([Buffer.from([0x82, 1, 44]), packed]);
  expect(eventContent(event).toString()).toBe('a'.repeat(300));
  const column = Buffer.concat([Buffer.from([0x8a, 1, 44]), zlib.deflateRawSync(Buffer.from('a'.repeat(300)))]);
  expect([columnContent(column).length, columnContent(Buffer.from('\0x')).toString()]).toEqual([300, 'x']);
  expect(() => columnContent(Buffer.from([0x90]))).toThrow(BinlogError);
});

test('decodes the binlog events of a compressed transaction', () => {
  const xid = Buffer.alloc(27);
  xid.writeUInt8(16, 4);
  xid.writeUInt32LE(27, 9);
  const payload = (type: number[], data: Buffer) => {
    const body = Buffer.concat([Buffer.from([2, type.length, ...type, 1, 1, data.length, 0]), data]);
    const packet = Buffer.concat([Buffer.alloc(19), body]);
    packet.writeUInt8(40, 4);
    packet.writeUInt32LE(packet.length, 9);
    packet.writeUInt32LE(500, 13);
    return new EventReader().read(packet).event;
  };
  const expected = {
    kind: 'transaction',
    events: [{ event: { kind: 'commit' }, end: 500 }, { event: { kind: 'commit' } }],
  };
  const concatenated = Buffer.concat([xid, xid]);
  expect(payload([252, 255, 0], concatenated)).toMatchObject(expected);
  expect(payload([0], compress('zstd', concatenated))).toMatchObject(expected);
});

test('parses GTID sets, and encodes the binlog request for the transactions after a GTID set', () => {
  const server = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
  const gtids = new MysqlGtids(`${server.toUpperCase()}:1-5:7`);
  gtids.add(`${server}:6`);
  gtids.add(`${server}:9`);
  expect(gtids.toString()).toBe(`${server}:1-7:9`);
  expect([gtids.has(`${server}:7`), gtids.has(`${server}:8`)]).toEqual([true, false]);
  const request = dumpRequest({ file: 'log.000001', position: 4, gtids: `${server}:1-5` }, false, 258);
  expect(request.toString('hex')).toBe(
    `1e000002010000${'00000000'}0400000000000000${'30000000'}0100000000000000${server.replaceAll('-', '')}010000000000000001000000000000000600000000000000`,
  );
  const maria = parseGtids('0-1-5,1-1-9', true);
  maria.add('0-2-6');
  expect([maria.toString(), maria.has('0-1-6'), maria.has('0-1-7'), maria.has('2-1-1')]).toEqual([
    ...['0-2-6,1-1-9', true, false, false],
  ]);
});

test("decodes MySQL's binary JSON", () => {
  const json = (hex: string): string => jsonText(Buffer.from(hex.replaceAll(' ', ''), 'hex'));
  expect(json('00 0100 0c00 0b00 0100 05 0100 61')).toBe('{"a": 1}');
  // An array of null, true, -2, a string, 1.0, an empty object and the decimal 12.50.
  const array =
    '02 0700 2e00 04 0000 04 0100 05 feff 0c 1900 0b 1c00 00 2400 0f 2800' +
    '02 c3bc' +
    '000000000000f03f' +
    '0000 0400' +
    'f6 04 0402 8c32';
  expect(json(array)).toBe('[null, true, -2, "ü", 1.0, {}, 12.50]');
  expect(() => json('00 0100 0c00')).toThrow(BinlogError);
  const double = (number: number): string => {
    const bytes = Buffer.alloc(9, 11);
    bytes.writeDoubleLE(number, 1);
    return jsonText(bytes);
  };
  // The output of MySQL 9.6.
  expect([1e15, 1e14, 1234567890123456.5, 5e-324, -1e-15, -0, 0.000011].map(double)).toEqual([
    ...['1e15', '100000000000000.0', '1234567890123456.5', '5e-324', '-0.000000000000001', '-0.0', '0.000011'],
  ]);
});

test('applies MySQL’s partial JSON updates from the binlog', () => {
  // {"a": 1}
  const before = Buffer.from('0001000c000b00010005010061', 'hex');
  const change = (operation: number, path: string, value = '') => {
    const content = Buffer.from(value, 'hex');
    const length = operation === 2 ? [] : [content.length];
    return Buffer.concat([Buffer.from([operation, path.length]), Buffer.from(path), Buffer.from(length), content]);
  };
  const applyChanges = (...changes: readonly Buffer[]) => changedJsonText(before, Buffer.concat(changes));
  expect([applyChanges(), applyChanges(change(0, '$.a', '050200')), applyChanges(change(2, '$.a'))]).toEqual([
    ...['{"a": 1}', '{"a": 2}', '{}'],
  ]);
  expect(
    applyChanges(change(1, '$."b c"', '0200000400'), change(1, '$."b c"[0]', '0401'), change(1, '$.B', '0400')),
  ).toBe('{"B": null, "a": 1, "b c": [true]}');
  expect(applyChanges(change(0, '$', '0401'))).toBe('true');
});

test('reading a corrupt binlog event either succeeds or throws a BinlogError, never another error', () => {
  const positions = fc.array(fc.tuple(fc.nat(1e6), fc.nat(255)), { minLength: 1, maxLength: 4 });
  fc.assert(
    fc.property(fc.nat(packets.length - 1), positions, (index, changes) => {
      const reader = new EventReader();
      const events = packets.map((packet, itemIndex) => {
        const corrupted = Buffer.from(packet);
        // The size in the header is checked first, and would mask the other errors.
        if (itemIndex === index)
          for (const [place, byte] of changes) corrupted[13 + (place % (packet.length - 13))] = byte;
        return corrupted;
      });
      try {
        changesOf(events.map((event) => reader.read(event)));
      } catch (error) {
        if (!(error instanceof BinlogError)) throw error;
      }
    }),
    { seed: 1, numRuns: 1_000 },
  );
});
