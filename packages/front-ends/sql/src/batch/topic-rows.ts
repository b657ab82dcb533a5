/** Reads the current rows of a stream or table. */
import type { Column, Row } from '../expressions/scope.js';
import { valueReader, keySerde } from '../planning/formats.js';
import { ROWTIME } from '../planning/intermediate-result.js';
import type { Relation } from '../planning/relation.js';
import { rowOf } from '../planning/sources.js';
import { TIMESTAMP } from '../values/types.js';
import type { QueryContext, Rows } from './rows.js';

export class TopicRows implements Rows {
  readonly depends: ReadonlySet<object> = new Set();
  readonly columns: readonly Column[];
  /** The key, if only one row is needed. */
  key: Buffer | undefined;

  constructor(
    readonly relation: Relation,
    private readonly context: QueryContext,
  ) {
    const isTable = relation.kind === 'TABLE';
    const ownColumns = relation.columns.map(({ name, type, isKey }) => ({
      name,
      type,
      source: '',
      isKey: isTable && isKey,
    }));
    this.columns = [...ownColumns, { name: ROWTIME, type: TIMESTAMP, source: '', isHidden: true }];
  }

  /** A caller that needs the rows more than once must cache them. */
  prepare(): Promise<void> {
    return Promise.reject(new Error('a topic can be read only once'));
  }

  now(): never {
    throw new Error('a topic can be read only once');
  }

  async *stream(): AsyncGenerator<Row, void> {
    const { relation, context, key } = this;
    const keyColumns = relation.columns.filter(({ isKey }) => isKey);
    const keys = keySerde(keyColumns, relation.keyFormat);
    const reader = valueReader(relation, context.schemas);
    const timeAt = relation.columns.findIndex(({ name }) => name === relation.timestamp);
    for await (const record of context.records(relation, key)) {
      const value = record.value && (reader.frame?.(record.value, record.headers ?? []) ?? record.value);
      const waiting = value === null ? undefined : reader.ready?.(value);
      if (waiting !== undefined) await waiting;
      let row: unknown[];
      try {
        const keyValues = record.key === null || keyColumns.length === 0 ? null : keys.deserialize(record.key);
        row = rowOf(relation, reader, keyValues, value);
      } catch (error) {
        context.onFailure(error as Error);
        continue;
      }
      const rowTime = timeAt === -1 ? null : row[timeAt];
      row.push(typeof rowTime === 'number' && rowTime >= 0 ? rowTime : record.timestamp);
      yield row;
    }
  }
}
