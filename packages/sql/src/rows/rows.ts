/**
 * The rows that a batch query reads and returns. Rows from the first source of a SELECT are streamed as they are
 * read. All other inputs are loaded beforehand, so that expressions and joins can access them in memory.
 */
import type { Connection } from '../catalog/connection.js';
import type { Column, Compiled, Row } from '../expressions/scope.js';
import type { Expression, Query } from '../language/ast.js';
import type { SchemaDecoder } from '../planning/formats.js';
import type { Naming } from '../planning/items.js';
import type { Catalog, Relation } from '../planning/relation.js';
import { sizeOf } from './memory.js';
import type { Memory, Turns } from './memory.js';

export interface Rows {
  readonly columns: readonly Column[];
  /** What its rows depend on beside the topics: rows of queries around it, and steps of a recursion. */
  readonly depends: ReadonlySet<object>;
  /** Reads what `now` needs. */
  prepare(): Promise<void>;
  /** Its rows for what it depends on as that is now. */
  now(): Iterable<Row>;
  /** Its rows as they are read. Called once. */
  stream(): AsyncGenerator<Row, void>;
}

export interface InputRecord {
  readonly topic: string;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly timestamp: number;
}

/** The query around one, for its columns. */
export interface Outer {
  /** Whose row they are of. */
  readonly cell: object;
  /** Undefined where it has no such column. */
  column(expression: Extract<Expression, { kind: 'column' }>): Compiled | undefined;
}

export interface QueryContext {
  readonly catalog: Catalog;
  readonly schemas: SchemaDecoder | undefined;
  /** What a topic has now, in the order of time; of a table the newest record of each key, or of one key. */
  readonly records: (relation: Relation, key?: Buffer) => AsyncIterable<InputRecord>;
  readonly memory: Memory;
  readonly turns: Turns;
  /** Of the columns of the result. */
  readonly naming: Naming;
  /** On which the query runs; without one there is no catalog. */
  readonly connection: Connection | undefined;
  /** A record that cannot be read is left out. */
  readonly onFailure: (error: Error) => void;
  readonly open: (query: Query, outer?: Outer) => Rows;
  /** What the steps of a recursion read, by its id. */
  readonly steps: Map<number, Rows>;
}

/** Rows that are always the same: they are read once, and kept. */
class KeptRows implements Rows {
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
    const found: Row[] = [];
    for await (const row of this.rows.stream()) {
      this.memory.take(sizeOf(row));
      found.push(row);
    }
    this.#rows = found;
  }

  now(): readonly Row[] {
    return this.#rows ?? [];
  }

  stream(): AsyncGenerator<Row, void> {
    return this.rows.stream();
  }
}

/** For rows that are needed again and again. */
export const kept = (rows: Rows, memory: Memory): Rows =>
  rows.depends.size === 0 && !(rows instanceof KeptRows) ? new KeptRows(rows, memory) : rows;

/** An array of rows; the same one where they are kept. */
export const listOf = (rows: Iterable<Row>): readonly Row[] =>
  Array.isArray(rows) ? (rows as readonly Row[]) : [...rows];

/** Rows that are at hand. */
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
