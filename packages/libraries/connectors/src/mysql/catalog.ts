/** Queries a server's metadata: settings, character sets, tables, columns and keys. */
import { nameMatches } from '../file/find.js';
import type { TableColumn } from '../tables/sink.js';
import type { LogPosition } from './binlog/transactions.js';
import { codeOf } from './connection.js';
import type { Connection } from './connection.js';
import { quoteTable } from './sql.js';

export interface Table {
  readonly schema: string;
  readonly name: string;
  /** Quoted, with its schema. */
  readonly sql: string;
  /** SCHEMA.NAME, as used in patterns and topic names. */
  readonly fullName: string;
}

export interface CatalogColumn extends TableColumn {
  readonly isKey: boolean;
  /** Whether the column holds the end of a row's validity. See system-versioning.ts. */
  readonly isRowEnd: boolean;
}

export const tableOf = (schema: string, name: string): Table => ({
  schema,
  name,
  sql: quoteTable({ schema, name }),
  fullName: `${schema}.${name}`,
});

/** Whether SCHEMA.NAME, or NAME in the connection's database, matches one of the patterns (`*` and `?`). */
export function matches({ schema, name, fullName }: Table, patterns: readonly string[], database: string): boolean {
  return patterns.some(
    (pattern) => nameMatches(fullName, pattern) || (schema === database && nameMatches(name, pattern)),
  );
}

export async function findTables(
  { query }: Connection,
  patterns: readonly string[],
  database: string,
): Promise<Table[]> {
  const { rows } = await query(
    `SELECT table_schema, table_name FROM information_schema.tables
     WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')
       AND table_schema NOT IN ('information_schema', 'mysql', 'performance_schema', 'sys') ORDER BY 1, 2`,
  );
  return rows
    .map(([schema, name]) => tableOf(schema ?? '', name ?? ''))
    .filter((table) => matches(table, patterns, database));
}

/** Returns a table's columns, or undefined if it does not exist. `sql` is its quoted name. */
export async function columnsOf({ query }: Connection, sql: string): Promise<CatalogColumn[] | undefined> {
  const [, schema, name] = /^(?:`((?:[^`]|``)+)`\.)?`((?:[^`]|``)+)`$/u.exec(sql) ?? [];
  const { rows } = await query(
    `SELECT column_name, column_type, is_nullable, column_key, extra, generation_expression FROM information_schema.columns
     WHERE table_schema = COALESCE(?, DATABASE()) AND table_name = ? ORDER BY ordinal_position`,
    [schema?.replaceAll('``', '`') ?? null, name?.replaceAll('``', '`')],
  );
  if (rows.length === 0) return undefined;
  return rows.map(([column, type, isNullable, key, extra, expression]) => {
    const plain = plainType(type ?? '');
    const isRowEnd = expression === 'ROW END';
    return {
      name: column ?? '',
      type: plain,
      cast: plain,
      isNullable: isNullable === 'YES',
      isKey: key === 'PRI' && !isRowEnd,
      isRowEnd,
      isGenerated: /\b(VIRTUAL|STORED|PERSISTENT) GENERATED\b/i.test(extra ?? ''),
    };
  });
}

/** Strips display attributes from a type: `int(11) unsigned zerofill` becomes `int unsigned`. */
export function plainType(type: string): string {
  const text = type.toLowerCase().replace(/ (zerofill|\/\*.*)$/, '');
  if (/^(enum|set)\(/.test(text)) return text.slice(0, text.indexOf('('));
  return text === 'tinyint(1)' ? text : text.replace(/^((tiny|small|medium|big)?int|year)\(\d+\)/, '$1');
}

/** The server's flavor and capabilities. The flavor matters because MySQL has renamed some features. */
export interface Server {
  readonly isMariaDb: boolean;
  /** Whether transactions have global ids. */
  readonly hasGtids: boolean;
  /** Character sets by collation id. */
  readonly charsets: ReadonlyMap<number, string>;
  /** For single-byte character sets, the character that each byte encodes. */
  readonly characters: ReadonlyMap<string, string>;
  /** Whether the log includes cascaded foreign key changes, as it does from MySQL 9.6. */
  readonly logsCascades: boolean;
}

/** The required binary log settings and their values. */
const REQUIRED_SETTINGS: readonly (readonly [name: string, value: string])[] = [
  ['binlog_format', 'ROW'],
  ['binlog_row_image', 'FULL'],
  ['binlog_row_metadata', 'FULL'],
];

export async function serverOf({ query }: Connection): Promise<Server> {
  const variables = await query('SHOW GLOBAL VARIABLES');
  const values = new Map(variables.rows.map(([name, value]) => [name, value ?? '']));
  const isMariaDb = (values.get('version') ?? '').toLowerCase().includes('mariadb');
  if (values.get('log_bin') !== 'ON') {
    throw new Error('Binary logging is disabled on the server. Start it with log_bin and a server_id.');
  }
  if (!values.has('binlog_row_metadata')) {
    throw new Error('The server is too old for change data capture. MariaDB 10.5 or MySQL 8.0 or later is required.');
  }
  const typeMismatch = REQUIRED_SETTINGS.filter(([name, value]) => values.get(name) !== value);
  if (typeMismatch.length > 0) {
    const set = typeMismatch.map(([name, value]) => `${name} = ${value}`).join(', GLOBAL ');
    throw new Error(
      `The server’s binary log settings do not support change data capture. Run: SET GLOBAL ${set}; and add the same settings to the server's configuration. Open sessions must then reconnect.`,
    );
  }
  const [table, id] = isMariaDb ? ['COLLATION_CHARACTER_SET_APPLICABILITY', 'id'] : ['COLLATIONS', 'id'];
  const collations = await query(`SELECT ${id}, character_set_name FROM information_schema.${table}`).catch(() =>
    query('SELECT id, character_set_name FROM information_schema.COLLATIONS WHERE id IS NOT NULL'),
  );
  return {
    isMariaDb,
    hasGtids: isMariaDb || values.get('gtid_mode') === 'ON',
    charsets: new Map(collations.rows.map(([number, name]) => [Number(number), name ?? ''])),
    characters: await charactersOf(query),
    logsCascades: values.get('innodb_native_foreign_keys') === 'OFF',
  };
}

const ALL_BYTES = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)).toString('hex');

/** Uses the server's own conversion, so that the log yields the same strings as a SELECT. */
async function charactersOf(query: Connection['query']): Promise<Map<string, string>> {
  const { rows } = await query(
    "SELECT character_set_name FROM information_schema.character_sets WHERE maxlen = 1 AND character_set_name NOT IN ('binary', 'ascii')",
  );
  const names = rows.map(([name]) => name ?? '').filter((name) => /^\w+$/.test(name));
  const converted = await query(
    `SELECT ${names.map((name) => `CONVERT(_${name} X'${ALL_BYTES}' USING utf8mb4)`).join(', ')}`,
  );
  return new Map(names.map((name, index) => [name, converted.rows[0]?.[index] ?? '']));
}

/** Maps each table (SCHEMA.NAME) whose rows foreign keys can change to the table whose deletes or updates cascade. */
export async function cascades({ query }: Connection): Promise<ReadonlyMap<string, string>> {
  const { rows } = await query(
    `SELECT constraint_schema, table_name, unique_constraint_schema, referenced_table_name
     FROM information_schema.referential_constraints
     WHERE delete_rule NOT IN ('RESTRICT', 'NO ACTION') OR update_rule NOT IN ('RESTRICT', 'NO ACTION')`,
  );
  return new Map(rows.map(([schema, table, otherSchema, other]) => [`${schema}.${table}`, `${otherSchema}.${other}`]));
}

/** Returns the current end of the binary log. */
export async function logEnd({ query }: Connection, { isMariaDb, hasGtids }: Server): Promise<LogPosition> {
  // MySQL 8.4 supports only the new statement name.
  const { rows } = await query('SHOW MASTER STATUS').catch((error: unknown) => {
    if (codeOf(error) !== 'ER_PARSE_ERROR') throw error;
    return query('SHOW BINARY LOG STATUS');
  });
  const [file, position, , , executed] = rows[0] ?? [];
  if (file === undefined || file === null) throw new Error('The server did not report its current binary log position');
  const place = { file, position: Number(position) };
  if (!hasGtids) return place;
  if (!isMariaDb) return { ...place, gtids: (executed ?? '').replaceAll('\n', '') };
  return withGtids(query, place);
}

/** Returns the MariaDB log position of the session's snapshot. */
export async function snapshotPosition({ query }: Connection): Promise<LogPosition> {
  const { rows } = await query("SHOW STATUS LIKE 'binlog\\_snapshot\\_%'");
  const values = new Map(rows.map(([name, value]) => [name?.toLowerCase(), value ?? '']));
  const file = values.get('binlog_snapshot_file');
  if (file === undefined || file === '')
    throw new Error('The server did not report the binary log position of the snapshot');
  return withGtids(query, { file, position: Number(values.get('binlog_snapshot_position')) });
}

async function withGtids(query: Connection['query'], place: LogPosition): Promise<LogPosition> {
  const { rows } = await query('SELECT BINLOG_GTID_POS(?, ?)', [place.file, place.position]);
  return { ...place, gtids: rows[0]?.[0] ?? '' };
}
