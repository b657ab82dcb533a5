/** Resolves the names in an expression to columns of its input rows. */
import { SqlError } from '../errors.js';
import type { Connection } from '../catalog/connection.js';
import type { Expression, Parameter, Query } from '../language/ast.js';
import type { SqlType } from '../values/types.js';

/** Values in the order of the scope's columns. */
export type Row = readonly unknown[];

export interface Column {
  readonly name: string;
  readonly type: SqlType;
  /** The alias of the stream or table that it comes from. */
  readonly source: string;
  /** Not a part of `*`. */
  readonly isHidden?: boolean | undefined;
  /** Together with others of its source that are so, it has another value in each row. */
  readonly isKey?: boolean | undefined;
}

/** An expression that is ready to be computed. */
export interface Compiled {
  readonly type: SqlType;
  readonly evaluate: (row: Row) => unknown;
  /** It is this value, whose type comes from its place. */
  readonly untyped?: Parameter | undefined;
  /** It is this text, as it is written in the statement. */
  readonly text?: string | undefined;
  /** It gives an array, and behind SELECT a row for each element. */
  readonly isSet?: boolean | undefined;
}

/** What expressions of a query that ends have beside its own rows. */
export interface Surroundings {
  /** A column of a query around this one. */
  column(expression: Extract<Expression, { kind: 'column' }>): Compiled | undefined;
  query(query: Query, scope: Scope): InnerQuery;
  readonly connection: Connection | undefined;
}

/** A query inside of an expression. */
export interface InnerQuery {
  readonly types: readonly SqlType[];
  /** Its rows for a row of the query around it. They are the same array where they are always the same. */
  rows(around: Row): readonly Row[];
}

export interface Scope {
  readonly columns: readonly Column[];
  readonly around?: Surroundings | undefined;
  /** Sources that are always empty, and so have any column. */
  readonly open?: ReadonlySet<string>;
  /** Gives an expression as a whole another meaning: that of a group, for example. */
  readonly replace?: (expression: Expression) => Compiled | undefined;
}

const same = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();

export function findColumn({ columns }: Scope, expression: Extract<Expression, { kind: 'column' }>): number {
  const { name, source, place, at } = expression;
  if (place !== undefined) return place;
  const isMeant = (column: Column): boolean =>
    same(column.name, name) && (source === undefined || same(column.source, source));
  const found = columns.flatMap((column, index) => (isMeant(column) ? [index] : []));
  // Hidden columns are there for each source: the first one's are meant.
  const [first] = found;
  if (first !== undefined && (found.length === 1 || columns[first]?.isHidden === true)) return first;
  const shown = found.filter((index) => columns[index]?.isHidden !== true);
  if (shown.length === 1) return shown[0] as number;
  if (shown.length > 1) {
    const places = shown.map((index) => `${columns[index]?.source ?? ''}.${name}`).join(' or ');
    throw new SqlError(`column ${name} is ambiguous; write ${places}`, at);
  }
  if (source !== undefined && !columns.some((column) => same(column.source, source))) {
    // order.items->name is a field of a column, for people who write points.
    const isColumn = columns.some((column) => same(column.name, source));
    const why = isColumn ? `to access a field, write ${source}->${name}` : 'it does not appear in FROM or JOIN';
    throw new SqlError(`unknown table or alias ${source}; ${why}`, at, 'relation');
  }
  throw new SqlError(`column ${name} does not exist; available columns: ${listed(columns, source)}`, at, 'column');
}

function listed(columns: readonly Column[], source: string | undefined): string {
  const names = columns
    .filter((column) => column.isHidden !== true && (source === undefined || same(column.source, source)))
    .map(({ name }) => name);
  return names.length <= 20 ? names.join(', ') : `${names.slice(0, 20).join(', ')}, …`;
}
