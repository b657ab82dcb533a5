/** Queries PostgreSQL's catalog for tables and their columns and keys. */
import type { Client } from 'pg';
import { nameMatches } from '../file/find.js';
import type { Column, TableName } from '../tables/sql.js';
import { quoteTable } from './sql.js';

export interface TableColumn extends Column {
  readonly oid: number;
  /** The type without its length. A cast to `varchar(5)` would truncate a long string that the column should reject. */
  readonly cast: string;
  readonly isKey: boolean;
  /** Whether the column is part of the replica identity. */
  readonly isIdentity: boolean;
  /** Whether it is a generated column, which the log omits. */
  readonly isGenerated: boolean;
}

export interface Table extends TableName {
  readonly schema: string;
  /** Quoted, with its schema. */
  readonly sql: string;
  /** SCHEMA.NAME, as used in patterns and topic names. */
  readonly fullName: string;
  /** Tables that inherit from an ordinary table are treated as separate tables. Partitions are not. */
  readonly isPartitioned: boolean;
  /** Whether it has a replica identity, which PostgreSQL requires to update or delete published rows. */
  readonly hasIdentity: boolean;
  /** Whether the user may read its rows. */
  readonly isReadable: boolean;
}

/** Whether table `p` has a replica identity, by the rules of RelationGetReplicaIndex. */
const HAS_IDENTITY = `CASE p.relreplident WHEN 'f' THEN true WHEN 'n' THEN false ELSE EXISTS (
  SELECT FROM pg_index i WHERE i.indrelid = p.oid AND i.indisvalid AND i.indimmediate
    AND CASE p.relreplident WHEN 'i' THEN i.indisreplident ELSE i.indisprimary END) END`;

/** Whether SCHEMA.NAME, or NAME in the schema public, matches one of the patterns (`*` and `?`). */
export const isListed = (fullName: string, patterns: readonly string[]): boolean =>
  [fullName, ...(fullName.startsWith('public.') ? [fullName.slice('public.'.length)] : [])].some((name) =>
    patterns.some((pattern) => nameMatches(name, pattern)),
  );

/** Resolves a domain to its base type, as PostgreSQL does in query results. Both arguments are SQL. */
const baseType = (oid: string, modifier: string): string => `(WITH RECURSIVE types AS (
    SELECT ${oid} AS oid, ${modifier} AS modifier
    UNION ALL SELECT t.typbasetype, t.typtypmod FROM types JOIN pg_type t ON t.oid = types.oid AND t.typtype = 'd')
  SELECT oid, modifier FROM types WHERE NOT EXISTS (SELECT FROM pg_type t WHERE t.oid = types.oid AND t.typtype = 'd'))`;

/** Resolves the type OIDs of columns in the log or a query. */
export async function typesOf(
  client: Client,
  columns: readonly { readonly oid: number; readonly modifier: number }[],
): Promise<{ readonly oid: number; readonly type: string }[]> {
  const { rows } = await client.query<{ oid: string; type: string }>(
    `SELECT b.oid::text AS oid, format_type(b.oid, b.modifier) AS type
     FROM unnest($1::oid[], $2::int[]) WITH ORDINALITY AS t(oid, modifier, place), LATERAL ${baseType('t.oid', 't.modifier')} b
     ORDER BY place`,
    [columns.map(({ oid }) => oid), columns.map(({ modifier }) => modifier)],
  );
  return rows.map(({ oid, type }) => ({ oid: Number(oid), type }));
}

/** Returns the tables that match `isListed`. */
export async function findTables(client: Client, patterns: readonly string[]): Promise<Table[]> {
  const { rows } = await client.query<{
    schema: string;
    name: string;
    identity: string;
    readable: string;
    kind: string;
  }>(
    `SELECT n.nspname AS schema, c.relname AS name, c.relkind::text AS kind,
       (has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT'))::text AS readable,
       (NOT EXISTS (SELECT FROM pg_class p WHERE p.oid IN (SELECT relid FROM pg_partition_tree(c.oid) WHERE isleaf UNION SELECT c.oid WHERE c.relkind = 'r')
         AND NOT ${HAS_IDENTITY}))::text AS identity
     FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
     WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND c.relpersistence = 'p'
       AND n.nspname NOT IN ('pg_catalog', 'information_schema') AND n.nspname !~ '^pg_(toast|temp)' ORDER BY 1, 2`,
  );
  return rows
    .filter(({ schema, name }) => isListed(`${schema}.${name}`, patterns))
    .map(({ schema, name, identity, readable, kind }) => ({
      ...tableOf(schema, name),
      hasIdentity: identity === 'true',
      isReadable: readable === 'true',
      isPartitioned: kind === 'p',
    }));
}

/** The error message for an unreadable table, including the GRANT that fixes it. */
export const unreadable = ({ user = '' }: Client, { fullName, sql }: Table): string =>
  `The user lacks permission to read ${fullName}. Run: GRANT SELECT ON ${sql} TO "${user.replaceAll('"', '""')}"`;

export type NamedTable = Pick<Table, 'schema' | 'name' | 'sql' | 'fullName'>;

export function tableOf(schema: string, name: string): NamedTable {
  return { schema, name, sql: quoteTable({ schema, name }), fullName: `${schema}.${name}` };
}

/** Returns the columns of a table or view, or undefined if it does not exist. `sql` is its quoted name. */
export async function columnsOf(client: Client, sql: string): Promise<TableColumn[] | undefined> {
  const { rows } = await client.query<{
    name: string;
    type: string;
    cast: string;
    oid: string;
    required: string;
    key: string;
    identity: string;
    generated: string;
    numbered: string;
  }>(
    `SELECT a.attname AS name, format_type(b.oid, b.modifier) AS type, format_type(b.oid, -1) AS cast,
       b.oid::text AS oid,
       a.attnotnull::text AS required, (a.attgenerated <> '')::text AS generated, (a.attidentity = 'a')::text AS numbered,
       COALESCE(a.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1]), false)::text AS key,
       CASE WHEN c.relreplident = 'i' AND r.indexrelid IS NOT NULL THEN a.attnum = ANY ((r.indkey::int2[])[0:r.indnkeyatts - 1])
         WHEN i.indexrelid IS NOT NULL THEN a.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1])
         ELSE c.relreplident = 'f' END::text AS identity
     FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid
       LEFT JOIN pg_index i ON i.indrelid = a.attrelid AND i.indisprimary
       LEFT JOIN pg_index r ON r.indrelid = a.attrelid AND r.indisreplident
       CROSS JOIN LATERAL ${baseType('a.atttypid', 'a.atttypmod')} b
     WHERE a.attrelid = to_regclass($1) AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`,
    [sql],
  );
  if (rows.length === 0) return undefined;
  return rows.map(({ name, type, cast, oid, required, key, identity, generated, numbered }) => ({
    name,
    type,
    cast,
    oid: Number(oid),
    isNullable: required !== 'true',
    isKey: key === 'true',
    isIdentity: identity === 'true',
    isGenerated: generated === 'true',
    isNumbered: numbered === 'true',
  }));
}
