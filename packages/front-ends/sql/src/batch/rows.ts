/**
 * The rows that a batch query reads and returns. Rows from the first source of a SELECT are streamed as they are
 * read. All other inputs are loaded beforehand, so that expressions and joins can access them in memory.
 */
import type { framedValue } from '@barnabas/schemas';
import type { Connection } from '../pg-catalog/connection.js';
import type { Column, Compiled, Row } from '../expressions/scope.js';
import type { Expression, Query } from '../language/ast.js';
import type { SchemaDecoder } from '../planning/formats.js';
import type { Naming } from '../planning/select-list.js';
import type { Catalog, Relation } from '../planning/relation.js';
import { sizeOf } from './resource-limits.js';
import type { Memory, Yielder } from './resource-limits.js';

/** Rows, and between them the promises of postponed matches, which the reader must wait for. */
export type RowSteps = Generator<Row | Promise<void>, void, void>;

/** For steps that are read inside `Yielder.attempt`, where a match postpones the whole attempt instead. */
export const withoutWaits = (steps: RowSteps): Iterable<Row> => steps as Iterable<Row>;

export interface Rows {
  readonly columns: readonly Column[];
  /** Dependencies other than topics: rows of outer queries, and iterations of a recursion. */
  readonly depends: ReadonlySet<object>;
  /** Loads the data that `now` needs. */
  prepare(): Promise<void>;
  /** Returns the rows for the current values of the dependencies. Read them inside `Yielder.attempt`. */
  now(): Iterable<Row>;
  /** Streams the rows as they are read. May be called only once. */
  stream(): AsyncGenerator<Row, void>;
}

export interface InputRecord {
  /** They name the schema of a registered service's call. */
  readonly headers?: Parameters<typeof framedValue>[1];
  readonly topic: string;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly timestamp: number;
}

/** The enclosing query, for resolving correlated columns. */
export interface Outer {
  /** Identifies the outer row that the columns belong to. */
  readonly cell: object;
  /** Returns undefined if there is no such column. */
  column(expression: Extract<Expression, { kind: 'column' }>): Compiled | undefined;
}

export interface QueryContext {
  readonly catalog: Catalog;
  readonly schemas: SchemaDecoder | undefined;
  /**
   * Reads a topic's current records in timestamp order. For a table, reads the latest record of each key, or of one
   * key.
   */
  readonly records: (relation: Relation, key?: Buffer) => AsyncIterable<InputRecord>;
  readonly memory: Memory;
  readonly yielder: Yielder;
  /** How the result columns are named. */
  readonly naming: Naming;
  /** The connection that the query runs on. Without one, there is no catalog. */
  readonly connection: Connection | undefined;
  /** Called for an unreadable record, which is skipped. */
  readonly onFailure: (error: Error) => void;
  readonly open: (query: Query, outer?: Outer) => Rows;
  /** The input of each recursion's next iteration, by recursion id. */
  readonly steps: Map<number, Rows>;
}

/** Rows that never change, which are read once and cached. */
class CachedRows implements Rows {
  readonly depends: ReadonlySet<object> = new Set();
  readonly columns: readonly Column[];
  #rows: readonly Row[] | undefined;

  constructor(
    private readonly rows: Rows,
    private readonly memory: Memory,
  ) {
    ({ columns: this.columns } = rows);
  }

  async prepare(): Promise<void> {
    if (this.#rows !== undefined) return;
    const rows: Row[] = [];
    for await (const row of this.rows.stream()) {
      this.memory.take(sizeOf(row));
      rows.push(row);
    }
    this.#rows = rows;
  }

  now(): readonly Row[] {
    return this.#rows ?? [];
  }

  stream(): AsyncGenerator<Row, void> {
    return this.rows.stream();
  }
}

/** Caches rows that are needed repeatedly. */
export const cached = (rows: Rows, memory: Memory): Rows =>
  rows.depends.size === 0 && !(rows instanceof CachedRows) ? new CachedRows(rows, memory) : rows;

/** Returns the rows as an array. Cached rows always yield the same array. */
export const listOf = (rows: Iterable<Row>): readonly Row[] =>
  Array.isArray(rows) ? (rows as readonly Row[]) : [...rows];

/** Rows that are already in memory. */
export class ListedRows implements Rows {
  readonly depends: ReadonlySet<object> = new Set();

  constructor(
    readonly columns: readonly Column[],
    public rows: readonly Row[] = [],
  ) {}

  prepare(): Promise<void> {
    return Promise.resolve();
  }

  now(): readonly Row[] {
    return this.rows;
  }

  async *stream(): AsyncGenerator<Row, void> {
    yield* this.rows;
  }
}
