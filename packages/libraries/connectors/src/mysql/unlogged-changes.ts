/** Detects binary log statements that changed a table without logging row events. Pure. */
import { tableOf } from './catalog.js';
import type { Table } from './catalog.js';

const NAME = '(?:`(?:[^`]|``)+`|[^\\s`.(;,]+)';
const TABLE = `(${NAME}(?:\\s*\\.\\s*${NAME})?)`;
const TRUNCATE = new RegExp(`^TRUNCATE\\s+(?:TABLE\\s+)?${TABLE}`, 'i');
const DROP = new RegExp(`^DROP\\s+TABLE\\s+(?:IF\\s+EXISTS\\s+)?${TABLE}`, 'i');
const PARTITION = new RegExp(`^ALTER\\s+TABLE\\s+${TABLE}\\s.*?\\b(TRUNCATE|DROP|EXCHANGE)\\s+PARTITION\\b`, 'is');
const MODIFIERS = '(?:\\s+(?:IGNORE|LOW_PRIORITY|HIGH_PRIORITY|DELAYED))*';
const CHANGE = new RegExp(
  `^(?:UPDATE${MODIFIERS}|(?:INSERT|REPLACE)${MODIFIERS}(?:\\s+INTO)?|DELETE\\b.*?\\bFROM|LOAD\\s+DATA\\b.*?\\bINTO\\s+TABLE)\\s+${TABLE}`,
  'is',
);

function parseTableName(text: string, schema: string): Table {
  const names = [...text.matchAll(new RegExp(NAME, 'g'))].map(([name]) =>
    name.startsWith('`') ? name.slice(1, -1).replaceAll('``', '`') : name,
  );
  return names.length > 1 ? tableOf(names[0] ?? '', names[1] ?? '') : tableOf(schema, names[0] ?? '');
}

/** `schema` is the session's default schema. */
export function unloggedChange(
  statement: string,
  schema: string,
): { readonly table: Table; readonly description: string } | undefined {
  const text = statement.replace(/^(\s|\/\*.*?\*\/)+/s, '');
  const findTable = (pattern: RegExp): Table | undefined => {
    const name = pattern.exec(text)?.[1];
    return name === undefined ? undefined : parseTableName(name, schema);
  };
  const emptied = findTable(TRUNCATE);
  if (emptied !== undefined) return { table: emptied, description: 'was truncated, but its rows remain in the topic' };
  const dropped = findTable(DROP);
  if (dropped !== undefined) return { table: dropped, description: 'was dropped, but its rows remain in the topic' };
  const partitionChange = findTable(PARTITION);
  if (partitionChange !== undefined)
    return {
      table: partitionChange,
      description: 'had a partition removed or changed, but its rows remain in the topic',
    };
  const changed = findTable(CHANGE);
  if (changed === undefined) return undefined;
  return {
    table: changed,
    description:
      'was modified by a change logged in statement format, which is not captured. A session still uses binlog_format=STATEMENT and must reconnect.',
  };
}
