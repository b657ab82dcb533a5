/**
 * The definitions stored in `_sql`: streams, tables, and the queries that populate them. Each is one record, keyed by
 * its lowercase name.
 */
import type { StateOfRecords } from '@barnabas/client';
import { parseJson, stringifyJson } from '@barnabas/protocol';
import { readType } from '../language/expressions.js';
import { TokenReader } from '../language/token-reader.js';
import type { Relation } from '../planning/relation.js';
import { quotedName, typeText } from '../values/types.js';

/** A query that runs until it is dropped. */
export interface RunningQuery {
  /**
   * Its text, from SELECT on. Nodes that would write it otherwise must not run it: of what older ones do not know this is
   * the whole statement, in which they find no query.
   */
  readonly select: string;
  /**
   * Its text where rows of one group travel together to their state. Older nodes would count such a batch as one row, and
   * find no query in `select` then.
   */
  readonly batched?: string | undefined;
  /** Names its group and its internal topics; another one begins again. */
  readonly id: string;
  readonly isPaused: boolean;
  /** Where it begins in topics that it has not read. */
  readonly from: 'earliest' | 'latest';
  /** Names of what it reads, in small letters. */
  readonly reads: readonly string[];
}

/** Stands where older nodes look for a query that they must not run. */
export const NOT_FOR_OLDER_NODES = 'SHOW QUERIES';

export const textOfQuery = ({ select, batched }: RunningQuery): string => batched ?? select;

export interface Definition {
  /** Where a query adds to a stream that is there without it: that stream, by the name of the query. */
  readonly relation: Relation;
  /** The name of that stream, in small letters; undefined for streams and tables. */
  readonly into?: string | undefined;
  /** As it was written. */
  readonly statement: string;
  readonly principal: string;
  readonly query: RunningQuery | undefined;
}

/** The statement that would define the relation without a query. */
export function statementOf({ name, kind, topic, columns, valueFormat, keyFormat }: Relation): string {
  const key = kind === 'TABLE' ? ' PRIMARY KEY' : ' KEY';
  const list = columns.map((one) => `${quotedName(one.name)} ${typeText(one.type)}${one.isKey ? key : ''}`);
  return `CREATE ${kind} ${quotedName(name)} (${list.join(', ')}) WITH (topic='${topic}', format='${valueFormat}', key_format='${keyFormat}')`;
}

export const keyOf = (name: string): string => name.toLowerCase();

export function recordOf(definition: Definition): { readonly key: string; readonly value: string } {
  const { relation, ...rest } = definition;
  const columns = relation.columns.map(({ type, ...column }) => ({ ...column, type: typeText(type) }));
  return { key: keyOf(relation.name), value: stringifyJson({ ...rest, relation: { ...relation, columns } }) };
}

interface Stored extends Omit<Definition, 'relation'> {
  readonly relation: Omit<Relation, 'columns'> & {
    readonly columns: readonly { readonly name: string; readonly type: string; readonly isKey: boolean }[];
  };
}

export class Definitions implements StateOfRecords {
  readonly #all = new Map<string, Definition>();

  get all(): readonly Definition[] {
    return [...this.#all.values()].sort((a, b) => (a.relation.name < b.relation.name ? -1 : 1));
  }

  /** A stream, a table, or a query that adds to a stream: no two have one name. */
  named(name: string): Definition | undefined {
    return this.#all.get(keyOf(name));
  }

  /** A stream or a table. */
  relation(name: string): Relation | undefined {
    const found = this.named(name);
    return found?.into === undefined ? found?.relation : undefined;
  }

  apply(key: Buffer, value: Buffer | null): void {
    if (value === null) {
      this.#all.delete(key.toString());
      return;
    }
    const { relation, ...rest } = parseJson(value.toString()) as Stored;
    const columns = relation.columns.map(({ type, ...column }) => ({
      ...column,
      type: readType(new TokenReader(type)),
    }));
    this.#all.set(key.toString(), {
      ...rest,
      query: rest.query,
      relation: { ...relation, timestamp: relation.timestamp, columns },
    });
  }
}
