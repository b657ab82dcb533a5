/** Routes records to tables, following the rules of Iceberg's own sink. */
import { JavaPattern } from '@barnabas/common/java-regex';
import type { ConnectorConfig, SinkRecord } from '@barnabas/connect';

export type Router = (record: SinkRecord) => readonly string[];

export interface Routes {
  readonly route: Router;
  /** Tables that are known before the first record arrives. */
  readonly fixedTables: readonly string[];
  /** Whether each record names its table. A missing table is then a record error. */
  readonly isDynamic?: boolean;
}

export interface RouteOptions {
  readonly tables: readonly string[];
  /** A field of the value, with dots for nested fields. */
  readonly field: string | undefined;
  /** The field holds the table's name. */
  readonly isDynamic: boolean;
}

const TOPIC = '${topic}';

export function routesOf({ tables, field, isDynamic }: RouteOptions, config: ConnectorConfig): Routes {
  if (isDynamic && field !== undefined) {
    const route: Router = (record) => {
      const value = fieldOf(record.value, field);
      return value === undefined ? [] : [value.toLowerCase()];
    };
    return { route, fixedTables: [], isDynamic };
  }
  // A dot would turn the first part of the topic name into a namespace.
  const expandTableName = (table: string, record: SinkRecord): string =>
    table.replaceAll(TOPIC, record.topic.replaceAll('.', '_'));
  const fixedTables = tables.filter((table) => !table.includes(TOPIC));
  if (field === undefined)
    return { route: (record) => tables.map((table) => expandTableName(table, record)), fixedTables };
  const patterns = tables.flatMap((table): [string, JavaPattern][] => {
    const pattern = config[`iceberg.table.${table}.route-regex`];
    return pattern === undefined ? [] : [[table, new JavaPattern(pattern)]];
  });
  const route: Router = (record) => {
    const value = fieldOf(record.value, field);
    if (value === undefined) return [];
    return patterns.flatMap(([table, pattern]) => (pattern.test(value) ? [expandTableName(table, record)] : []));
  };
  return { route, fixedTables };
}

function fieldOf(value: unknown, path: string): string | undefined {
  let found = value;
  for (const name of path.split('.')) {
    if (typeof found !== 'object' || found === null || !Object.hasOwn(found, name)) return undefined;
    found = (found as Readonly<Record<string, unknown>>)[name];
  }
  return found === undefined || found === null ? undefined : String(found);
}
