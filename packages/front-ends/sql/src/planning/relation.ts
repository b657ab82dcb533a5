/** Streams and tables, which are topics with named columns. Their definitions are stored in `_sql`. */
import type { RelationKind } from '../language/ast.js';
import type { NamedType } from '../values/types.js';

/** Value formats: a JSON object, plain text, or a registered schema. */
export const VALUE_FORMATS = ['json', 'text', 'schema'] as const;
export type ValueFormat = (typeof VALUE_FORMATS)[number];
/** Key formats: plain text, JSON, or the numeric serializers of Kafka's clients. */
export const KEY_FORMATS = ['text', 'json', 'kafka'] as const;
export type KeyFormat = (typeof KEY_FORMATS)[number];

export interface RelationColumn extends NamedType {
  /** Read from the record's key. */
  readonly isKey: boolean;
  /** The type was inferred from records, so no conversion to it may change a value. */
  readonly isInferred?: boolean | undefined;
  /** The query that is being planned does not read the column. Never stored. */
  readonly isUnread?: boolean | undefined;
}

export interface Relation {
  readonly name: string;
  readonly kind: RelationKind;
  readonly topic: string;
  readonly columns: readonly RelationColumn[];
  readonly valueFormat: ValueFormat;
  /** The version of the topic's schema used to write rows. Default: the latest. */
  readonly schemaVersion?: number | undefined;
  readonly keyFormat: KeyFormat;
  /** The column that supplies each record's time, instead of its timestamp in the log. */
  readonly timestamp: string | undefined;
  /** The topic's partition count. */
  readonly partitions: number;
}

export type Catalog = (name: string) => Relation | undefined;
