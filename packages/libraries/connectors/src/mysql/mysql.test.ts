import { createTable, deleteRows, insertRows } from '../tables/sql';
import { matches, plainType, tableOf } from './catalog';
import { connectionKeys, databaseOf, tlsOptions } from './connection';
import { historyOf, rowOfNow } from './system-versioning';
import { isDone, offsetOf, resumePointOf } from './resume-point';
import { columnType, mysql, quoteName, valueFor } from './sql';
import { unloggedChange } from './unlogged-changes';
import { decode } from './values';

test('generates MySQL statements with quoted identifiers', () => {
  expect(quoteName('a`; DROP TABLE b')).toBe('`a``; DROP TABLE b`');
  const key = { name: 'id', type: 'bigint', isNullable: false };
  const other = { name: 'n', type: 'longtext', isNullable: true };
  expect(createTable(mysql, '`t`', [key, other], ['id'])).toBe(
    'CREATE TABLE IF NOT EXISTS `t` (`id` bigint NOT NULL, `n` longtext, PRIMARY KEY (`id`)) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin',
  );
  expect(insertRows(mysql, '`t`', [key, other], 2, 'upsert', ['id'])).toBe(
    'INSERT INTO `t` (`id`, `n`) VALUES (?, ?), (?, ?) ON DUPLICATE KEY UPDATE `n` = VALUES(`n`)',
  );
  expect(insertRows(mysql, '`t`', [key], 1, 'upsert', ['id'])).toContain('UPDATE `id` = VALUES(`id`)');
  expect(deleteRows(mysql, '`t`', [key], 2)).toBe('DELETE FROM `t` WHERE (`id`) IN ((?), (?))');
});

test('derives MySQL column types from schemas, and ignores unknown type names in records', () => {
  const columnTypeOf = (type: string, isKey = false) =>
    columnType({ type: 'string', parameters: { 'mysql.type': type } }, isKey);
  expect([
    columnTypeOf('decimal(10,2) unsigned'),
    columnTypeOf('varchar(20)'),
    columnTypeOf('tinyint(1)'),
    columnTypeOf('timestamp(6)'),
  ]).toEqual([...['decimal(10,2) unsigned', 'varchar(20)', 'tinyint(1)', 'timestamp(6)']]);
  expect([
    columnTypeOf('int DEFAULT secret()'),
    columnTypeOf('text; DROP TABLE a'),
    columnTypeOf('text', true),
  ]).toEqual([...['longtext', 'longtext', 'varchar(255)']]);
  const types = ['int(11) unsigned zerofill', 'TINYINT(1)', 'tinyint(4)', "enum('a(b','c')", 'varchar(20)', 'year(4)'];
  expect(types.map(plainType)).toEqual(['int unsigned', 'tinyint(1)', 'tinyint', 'enum', 'varchar(20)', 'year']);
});

test('converts values for their MySQL column types', () => {
  expect(valueFor('2026-01-31T10:00:00.123456Z', 'datetime(6)')).toBe('2026-01-31 10:00:00.123456');
  expect(valueFor('2026-01-31 10:00:00.5+02', 'timestamp(6)')).toBe('2026-01-31 08:00:00.5');
  expect(valueFor(new Date(0), 'datetime(6)')).toBe('1970-01-01 00:00:00.000');
  expect(valueFor(1_712_150_000, 'datetime(6)')).toBe('2024-04-03 13:13:20.000');
  expect([valueFor(1_712_150_000_000, 'date'), valueFor(1_712_150_000, 'bigint')]).toEqual([
    '2024-04-03',
    '1712150000',
  ]);
  expect(valueFor('20260131120000', 'datetime(6)')).toBe('20260131120000');
  expect([valueFor(new Date(0), 'date'), valueFor(new Date(1), 'time(6)')]).toEqual(['1970-01-01', '00:00:00.001']);
  expect([valueFor('0101', 'bit(4)'), valueFor(10, 'bit(4)'), valueFor(true, 'bit(1)')]).toEqual([5n, 10n, 1]);
  expect(valueFor(true, 'tinyint(1)')).toBe(1);
  expect([valueFor('a', 'json'), valueFor('{"a":1}', 'json'), valueFor({ a: 1n }, 'longtext')]).toEqual([
    ...['"a"', '{"a":1}', '{"a":1}'],
  ]);
});

test('decodes binlog strings with the same character sets as the server', () => {
  expect([decode(Buffer.from([0x80, 0xfc, 0x81]), 'latin1'), decode(Buffer.from([0xcf]), 'koi8r')]).toEqual([
    ...['€ü\x81', 'о'],
  ]);
  const characters = new Map([['hp8', `${'?'.repeat(0xc5)}é`]]);
  expect([decode(Buffer.from([0xc5]), 'hp8', characters), decode(Buffer.from([0xc7, 0xd1]), 'euckr')]).toEqual([
    ...['é', '한'],
  ]);
  expect(decode(Buffer.from('000000e90001f600', 'hex'), 'utf32')).toBe('é😀');
  expect(() => decode(Buffer.from('a'), 'hp8')).toThrow('utf8mb4');
});

test('parses MySQL URLs, TLS modes and table patterns', () => {
  const validate = (url: string) => connectionKeys[0]?.validate?.(url, {});
  expect([validate('jdbc:mariadb://db/shop'), validate('mysql://db'), validate('http://db/shop')]).toEqual([
    ...[undefined, 'must name a database: mysql://HOST:PORT/DATABASE', 'must start with mysql:// or mariadb://'],
  ]);
  expect(databaseOf('mysql://db:3306/my%20shop?sslMode=REQUIRED')).toBe('my shop');
  const tls = (query: string) => tlsOptions(new URLSearchParams(query));
  expect([tls(''), tls('ssl-mode=required'), tls('sslMode=verify-full')]).toEqual([
    ...[undefined, { rejectUnauthorized: false }, { rejectUnauthorized: true, verifyIdentity: true }],
  ]);
  expect(() => tls('sslMode=maybe')).toThrow('VERIFY_IDENTITY');
  expect(matches(tableOf('shop', 'orders'), ['ord*'], 'shop')).toBe(true);
  expect(matches(tableOf('other', 'orders'), ['ord*'], 'shop')).toBe(false);
  expect(matches(tableOf('other', 'orders'), ['other.*'], 'shop')).toBe(true);
});

test('detects statements that change a table without row events in the binlog', () => {
  const describeChange = (text: string) => {
    const change = unloggedChange(text, 'shop');
    return change === undefined ? undefined : `${change.table.fullName} ${change.description.slice(0, 13)}`;
  };
  expect([
    describeChange('TRUNCATE `a b`.`c``d`'),
    describeChange('/* app */ truncate table items'),
    describeChange('DROP TABLE `items` /* x */'),
  ]).toEqual([...['a b.c`d was truncated', 'shop.items was truncated', 'shop.items was dropped, ']]);
  expect(describeChange('ALTER TABLE log.visits DROP PARTITION p0')).toBe('log.visits had a partiti');
  const changes = [
    'INSERT INTO items VALUES (1)',
    'UPDATE items SET n = (SELECT 1 FROM a)',
    'DELETE FROM items',
    'REPLACE items VALUES (1)',
  ];
  expect(changes.map(describeChange)).toEqual(changes.map(() => 'shop.items was modified '));
  expect([
    describeChange('ALTER TABLE items ADD n int'),
    describeChange('BEGIN'),
    describeChange('CREATE TABLE items (id int)'),
  ]).toEqual([...[undefined, undefined, undefined]]);
});

test('after a restart, the MySQL source writes only the records that are missing from the topic', () => {
  const start = { file: 'log.000001', position: 100, gtids: '0-1-5' };
  const resumePoint = resumePointOf(
    JSON.parse(JSON.stringify(offsetOf({ position: start, step: { event: 2, index: 1 }, gtid: '0-1-6' }))),
  );
  const done = (gtid: string | undefined, event: number, index: number, position = 100) =>
    isDone(resumePoint, { start: { ...start, position }, gtid, timeMs: 0, events: event }, { event, index });
  expect([done('0-1-6', 1, 9), done('0-1-6', 2, 1), done('0-1-6', 2, 2), done('0-1-6', 3, 0)]).toEqual([
    ...[true, true, false, false],
  ]);
  // On another server, the same transaction has a different position, and this position may hold another one.
  expect([done('0-1-6', 1, 0, 700), done('0-1-7', 1, 0)]).toEqual([true, false]);
  expect([done(undefined, 1, 0), done(undefined, 1, 0, 700)]).toEqual([true, false]);
  expect(() => resumePointOf({ lsn: '0/1' })).toThrow('not a binary log position');
});

test('the MySQL source omits the history rows of a system-versioned table', () => {
  const forever = '2038-01-19 03:14:07.999999';
  const hidden = historyOf(['id', 'row_start', 'row_end'], [0, 2], new Map([['id', { isRowEnd: false }]]));
  expect(hidden).toEqual({ end: 2, shown: 1 });
  expect([rowOfNow([1, 'a', forever], hidden), rowOfNow([1, 'a', '2026-01-31 10:00:00.000001'], hidden)]).toEqual([
    ...[[1, 'a', forever], undefined],
  ]);
  const own = new Map(['id', 'until'].map((name) => [name, { isRowEnd: name === 'until' }]));
  expect(historyOf(['until', 'id'], [0, 1], own)).toEqual({ end: 0, shown: 2 });
  const plain = new Map(['id', 'row_start', 'row_end'].map((name) => [name, { isRowEnd: false }]));
  expect(historyOf(['id', 'row_start', 'row_end'], [0, 2], plain)).toBeUndefined();
});
