/** Marks the columns that a query never reads, so that their values cannot make it skip a record. */
import { nodesIn } from '../language/ast.js';
import type { Query } from '../language/ast.js';
import type { Catalog, Relation } from './relation.js';

export function withUnreadColumns(catalog: Catalog, query: Query): Catalog {
  const nodes: readonly Readonly<Record<string, unknown>>[] = nodesIn(query) as never;
  // A star and column aliases refer to columns without naming them.
  if (nodes.some(({ kind, columnNames }) => kind === 'star' || columnNames !== undefined)) return catalog;
  const names = nodes.flatMap(({ kind, name, using }) => (kind === 'column' ? [name] : ((using ?? []) as unknown[])));
  const read = new Set(names.map((name) => String(name).toLowerCase()));
  const marked = (relation: Relation): Relation => ({
    ...relation,
    columns: relation.columns.map((column) => {
      const isRead = column.isKey || column.name === relation.timestamp || read.has(column.name.toLowerCase());
      return isRead ? column : { ...column, isUnread: true };
    }),
  });
  return (name) => {
    const relation = catalog(name);
    return relation && marked(relation);
  };
}
