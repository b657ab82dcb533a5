/** Streams and tables, which are topics with named columns. Their definitions are stored in `_sql`. */
import type { RelationKind } from '../language/ast.js';
import type { NamedType } from '../values/types.js';

/** How values are written: a JSON object, one text, or by a registered schema. */
export const VALUE_FORMATS = ['json', 'text', 'schema'] as const;
export type ValueFormat = (typeof VALUE_FORMATS)[number];
/** How keys are written: as people read them, as JSON, or by the serializers of Kafka's clients for numbers. */
export const KEY_FORMATS = ['text', 'json', 'kafka'] as const;
export type KeyFormat = (typeof KEY_FORMATS)[number];

export interface RelationColumn extends NamedType {
  /** Read from the record's key. */
  readonly isKey: boolean;
}

export interface Relation {
  readonly name: string;
  readonly kind: RelationKind;
  readonly topic: string;
  readonly columns: readonly RelationColumn[];
  readonly valueFormat: ValueFormat;
  /** The version of the topic's schema by which rows are written; undefined: the latest. */
  readonly schemaVersion?: number | undefined;
  readonly keyFormat: KeyFormat;
  /** A column that tells the time of each record instead of the time that the log has. */
  readonly timestamp: string | undefined;
  /** Of the topic. */
  readonly partitions: number;
}

export type Catalog = (name: string) => Relation | undefined;
