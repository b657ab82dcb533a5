/** The syntax tree of statements and expressions. `at` is a node's start position in the text. */
import type { SqlType } from '../values/types.js';

interface Placed {
  readonly at: number;
}

export type Expression =
  | (Placed & {
      readonly kind: 'literal';
      readonly value: unknown;
      readonly type: SqlType;
      /** Where the value came beside the text. */
      readonly parameter?: Parameter | undefined;
    })
  | (Placed & {
      readonly kind: 'column';
      readonly source: string | undefined;
      readonly name: string;
      /** Which one, where * stands for several of this name. */
      readonly place?: number;
    })
  | (Placed & { readonly kind: 'unary'; readonly operator: '-' | 'NOT'; readonly of: Expression })
  | (Placed & {
      readonly kind: 'binary';
      readonly operator: BinaryOperator;
      readonly left: Expression;
      readonly right: Expression;
    })
  | (Placed & { readonly kind: 'is-null'; readonly of: Expression })
  | (Placed & { readonly kind: 'in'; readonly of: Expression; readonly among: readonly Expression[] })
  /** `x = ANY (…)` and `x <> ALL (…)`, of an array or of a query with one column; so are IN and NOT IN with a query. */
  | (Placed & {
      readonly kind: 'quantified';
      readonly operator: Comparison;
      readonly of: Expression;
      readonly isAll: boolean;
      readonly among: Expression | Query;
    })
  /** ARRAY[a, b]. A row such as (a, b) is only compared, and its values may be of different types. */
  | (Placed & { readonly kind: 'array'; readonly items: readonly Expression[]; readonly isRow: boolean })
  /** SCALAR: the one value of its row. ARRAY: the values of its column. */
  | (Placed & { readonly kind: 'subquery'; readonly form: 'SCALAR' | 'EXISTS' | 'ARRAY'; readonly query: Query })
  | (Placed & {
      readonly kind: 'like';
      readonly of: Expression;
      readonly pattern: Expression;
      /** Takes the meaning of the next character; a backslash unless ESCAPE has another one. */
      readonly escape?: string;
    })
  | (Placed & {
      readonly kind: 'case';
      readonly branches: readonly { readonly when: Expression; readonly then: Expression }[];
      readonly otherwise: Expression | undefined;
    })
  | (Placed & {
      readonly kind: 'cast';
      readonly of: Expression;
      readonly type: SqlType;
      /** Digits behind the point of NUMERIC(10, 2), and characters of VARCHAR(10). */
      readonly size?: number;
    })
  | (Placed & {
      readonly kind: 'call';
      /** In capitals. */
      readonly name: string;
      readonly given: readonly Expression[];
      readonly isDistinct: boolean;
      /** COUNT(*). */
      readonly isStar: boolean;
      /** FILTER (WHERE …) of an aggregate. */
      readonly filter?: Expression;
      /** In which order an aggregate takes its values. */
      readonly orderBy?: readonly OrderItem[];
      readonly over?: WindowOfRows;
    })
  | (Placed & { readonly kind: 'field'; readonly of: Expression; readonly name: string })
  | (Placed & { readonly kind: 'index'; readonly of: Expression; readonly index: Expression });

/** A value for `$1`, `$2` and so on. */
export interface Parameter {
  readonly value: unknown;
  /** NULL for a text that is of whatever type its place has. */
  readonly type: SqlType;
  /** Told the type of its place, where `type` is NULL. */
  readonly onType?: ((type: SqlType) => void) | undefined;
  /** Reads a text without a type in that of its place; undefined for what is none. Default: as CAST does. */
  readonly read?: ((type: SqlType) => unknown) | undefined;
}

export type Comparison = '=' | '<>' | '<' | '<=' | '>' | '>=';
export type BinaryOperator = 'OR' | 'AND' | Comparison | '+' | '-' | '*' | '/' | '%' | '||';

export type Call = Extract<Expression, { kind: 'call' }>;

/** OVER (…): the rows among which a function looks. */
export interface WindowOfRows {
  readonly partitionBy: readonly Expression[];
  readonly orderBy: readonly OrderItem[];
}

export type SelectItem =
  | { readonly kind: 'star'; readonly source: string | undefined; readonly at: number }
  | {
      readonly kind: 'expression';
      readonly expression: Expression;
      readonly name: string | undefined;
      /** The name stands in quotes, and so keeps its capitals in PostgreSQL. */
      readonly isQuoted?: boolean;
    };

export interface Source extends Placed, SourceContent {
  readonly name: string;
  /** By which its columns are called; its name unless AS says otherwise. */
  readonly alias: string;
}

/** What is read instead of a stream or table: one of these. */
export interface SourceContent {
  readonly select?: Query;
  /** VALUES. Without FROM: one row that has no columns. */
  readonly rows?: readonly (readonly Expression[])[];
  /** A function that gives rows. */
  readonly call?: Call;
  /** WITH ORDINALITY: the rows of `call` are numbered. */
  readonly isNumbered?: boolean;
  readonly recursion?: Recursion;
  /** The rows that the last step of this recursion has found. */
  readonly stepOf?: number;
  /** `pg_catalog` or `information_schema`, where that is written. */
  readonly schema?: string;
  /** Other names of its columns, from the first one on. */
  readonly columnNames?: readonly string[];
}

/** WITH RECURSIVE: `step` reads what `base`, and then itself, has found last, until it finds nothing. */
export interface Recursion {
  readonly id: number;
  readonly base: Query;
  readonly step: Query;
  /** UNION without ALL: rows that were there already are left out. */
  readonly isDistinct: boolean;
}

export interface Join extends Placed {
  readonly kind: 'INNER' | 'LEFT' | 'RIGHT' | 'FULL';
  readonly source: Source;
  /** Undefined: each row of one side meets each of the other, unless `using` has columns. */
  readonly on: Expression | undefined;
  /** Columns of this name on both sides are equal. */
  readonly using: readonly string[];
  /** How far apart records of two streams may be, in milliseconds. */
  readonly within:
    | { readonly beforeMs: number; readonly afterMs: number; readonly graceMs: number | undefined }
    | undefined;
}

export type WindowClause = Placed &
  (
    | { readonly kind: 'TUMBLING' | 'HOPPING'; readonly sizeMs: number; readonly advanceMs: number }
    | { readonly kind: 'SESSION'; readonly gapMs: number }
  ) & { readonly graceMs: number | undefined };

export interface Order {
  readonly isDescending: boolean;
  readonly areNullsFirst: boolean;
}

export interface OrderItem extends Order {
  readonly by: Expression;
}

export interface Select extends Placed {
  readonly items: readonly SelectItem[];
  readonly isDistinct: boolean;
  readonly from: Source;
  readonly joins: readonly Join[];
  readonly window: WindowClause | undefined;
  readonly where: Expression | undefined;
  readonly groupBy: readonly Expression[];
  readonly having: Expression | undefined;
  readonly partitionBy: readonly Expression[];
  readonly orderBy: readonly OrderItem[];
  readonly limit: number | undefined;
  /** How many rows are left out before the first one. */
  readonly offset: number;
  /** CHANGES: goes on with what is new. FINAL: each window once, when it is over. */
  readonly emit: 'CHANGES' | 'FINAL' | undefined;
}

/** The rows of several queries, by the columns of the first one. ORDER BY, EMIT and LIMIT are of them all. */
export interface Union extends Pick<Select, 'at' | 'orderBy' | 'limit' | 'offset'> {
  readonly parts: readonly Query[];
  /** How many parts, from the first one on, leave doubles out: UNION does, UNION ALL does not. */
  readonly distinctParts: number;
  /** Of two parts: rows of the first one that the second one has, or has not. */
  readonly comparison?: 'INTERSECT' | 'EXCEPT';
  readonly emit: 'CHANGES' | undefined;
}

export type Query = Select | Union;

export const isUnion = (query: Query): query is Union => 'parts' in query;

/** Without subqueries. */
export const selectsOf = (query: Query): readonly Select[] =>
  isUnion(query) ? query.parts.flatMap(selectsOf) : [query];

/** All sources that are read by their names, also those of subqueries. */
export const namedSources = (query: Query): readonly Source[] => sourcesIn(query).filter(isNamedSource);

/** Whether a query reads the last step of this recursion. */
export const readsStep = (query: Query, id: number): boolean => sourcesIn(query).some(({ stepOf }) => stepOf === id);

const sourcesIn = (query: Query): readonly Source[] => nodesIn(query).filter((node) => 'alias' in node) as Source[];

/** Everything that a query is made of. */
export function nodesIn(query: Query): readonly object[] {
  const found: object[] = [];
  // Long chains of operators are deeper than the stack.
  const waiting: unknown[] = [query];
  while (waiting.length > 0) {
    const part = waiting.pop();
    if (typeof part !== 'object' || part === null) continue;
    found.push(part);
    if (!('kind' in part && part.kind === 'literal')) waiting.push(...Object.values(part));
  }
  return found;
}

/** It is read by its name: a stream, a table or a topic. */
export const isNamedSource = ({ select, rows, call, recursion, stepOf }: Source): boolean =>
  [select, rows, call, recursion, stepOf].every((content) => content === undefined);

export type RelationKind = 'STREAM' | 'TABLE';

export interface ColumnDefinition extends Placed {
  readonly name: string;
  readonly type: SqlType;
  /** KEY or PRIMARY KEY. */
  readonly isKey: boolean;
}

export type Properties = ReadonlyMap<string, { readonly value: string; readonly at: number }>;

export type Statement = Placed &
  (
    | {
        readonly kind: 'create';
        readonly of: RelationKind;
        readonly name: string;
        readonly replaces: boolean;
        readonly ifNotExists: boolean;
        readonly columns: readonly ColumnDefinition[];
        readonly properties: Properties;
        readonly as: Query | undefined;
      }
    | {
        readonly kind: 'drop';
        readonly of: RelationKind;
        readonly name: string;
        readonly ifExists: boolean;
        readonly deletesTopic: boolean;
      }
    | {
        readonly kind: 'insert';
        readonly into: string;
        readonly columns: readonly string[];
        readonly rows: readonly (readonly Expression[])[];
      }
    | {
        /** Rows of a query are added to a stream, from now on. */
        readonly kind: 'insert-select';
        readonly into: string;
        readonly columns: readonly string[];
        readonly properties: Properties;
        readonly select: Query;
      }
    | { readonly kind: 'pause' | 'resume'; readonly name: string }
    | { readonly kind: 'terminate'; readonly name: string }
    | { readonly kind: 'describe'; readonly name: string }
    | { readonly kind: 'explain'; readonly select: Query }
    | { readonly kind: 'show'; readonly what: 'STREAMS' | 'TABLES' | 'QUERIES' | 'FUNCTIONS' }
    | { readonly kind: 'select'; readonly select: Query }
  );

/** A statement with its own text, without what stood before and behind it. */
export interface ParsedStatement {
  readonly statement: Statement;
  readonly text: string;
}
