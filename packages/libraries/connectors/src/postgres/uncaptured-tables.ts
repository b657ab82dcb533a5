/** Describes what a logical source cannot capture from its configured tables, and how to fix it. */
import type { Client } from 'pg';
import { isListed } from './catalog.js';
import { quoteTable } from './sql.js';

/** A relation that rows are read from: a table, a partition or a view. */
export interface Relation {
  readonly schema: string;
  readonly name: string;
  /** PostgreSQL's relkind: r for table, p partitioned table, v view, m materialized view, f foreign table. */
  readonly kind: string;
  /** The partitioned table that it belongs to. */
  readonly parent: string | null;
  readonly isLogged: boolean;
  /** Whether row-level security hides rows from this user. */
  readonly isFiltered: boolean;
}

const WITHOUT_LOG: Readonly<Record<string, string>> = {
  v: 'a view',
  m: 'a materialized view',
  f: 'a foreign table',
};

/** Wildcard patterns may match relations unintentionally, whereas an exact name is deliberate. */
export function uncapturedWarnings(
  relations: readonly Relation[],
  patterns: readonly string[],
  user: string,
): readonly string[] {
  const names = patterns.filter((pattern) => !/[*?]/.test(pattern));
  const texts = relations.flatMap(({ schema, name, kind, parent, isLogged, isFiltered }): string[] => {
    const fullName = `${schema}.${name}`;
    const sql = quoteTable({ schema, name });
    const description = WITHOUT_LOG[kind];
    if (description !== undefined || parent !== null) {
      if (!isListed(fullName, names)) return [];
      if (description !== undefined)
        return [`${fullName} is not captured: it is ${description}, which logical replication does not support`];
      return [
        `${fullName} is a partition. Its rows are captured through ${parent}, which must be in table.include.list`,
      ];
    }
    if (!isListed(fullName, patterns)) return [];
    if (!isLogged) {
      return [`${fullName} is UNLOGGED and is not captured. To capture it, run: ALTER TABLE ${sql} SET LOGGED`];
    }
    if (!isFiltered) return [];
    return [
      `Row-level security hides rows of ${fullName} from the user, so these rows are captured only when they change. Run: ALTER ROLE "${user.replaceAll('"', '""')}" BYPASSRLS, and take a new snapshot`,
    ];
  });
  const missing = patterns.filter(
    (pattern) => !relations.some(({ schema, name }) => isListed(`${schema}.${name}`, [pattern])),
  );
  return [
    ...texts,
    ...missing.map((pattern) => {
      const hint = pattern.includes('"') ? '. Write names without quotation marks' : '';
      return `No table matches ${pattern} in table.include.list${hint}`;
    }),
  ];
}

export async function findUncaptured(client: Client, patterns: readonly string[]): Promise<readonly string[]> {
  const { rows } = await client.query<
    Record<'schema' | 'name' | 'kind' | 'logged' | 'filtered', string> & {
      parent: string | null;
    }
  >(
    `SELECT n.nspname AS schema, c.relname AS name, c.relkind::text AS kind, (c.relpersistence = 'p')::text AS logged,
       row_security_active(c.oid)::text AS filtered,
       CASE WHEN c.relispartition THEN pg_partition_root(c.oid)::regclass::text END AS parent
     FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
     WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND c.relpersistence <> 't'
       AND n.nspname NOT IN ('pg_catalog', 'information_schema') AND n.nspname !~ '^pg_(toast|temp)' ORDER BY 1, 2`,
  );
  const relations = rows.map(({ schema, name, kind, parent, logged, filtered }) => ({
    schema,
    name,
    kind,
    parent,
    isLogged: logged === 'true',
    isFiltered: filtered === 'true',
  }));
  return uncapturedWarnings(relations, patterns, client.user ?? 'USER');
}
