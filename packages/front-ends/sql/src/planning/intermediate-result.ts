/** The intermediate result between two query steps: a stream or table of rows, with its columns and key. */
import type { KStream, KTable, Serde } from '@barnabas/streams';
import type { Column, Row } from '../expressions/scope.js';
import type { NamedType } from '../values/types.js';
import type { KeyValues } from './formats.js';

export interface FlowKey {
  readonly columns: readonly NamedType[];
  readonly serde: Serde<KeyValues>;
  /** The indexes of the key columns in the row, or undefined if any are missing. */
  readonly at: readonly number[] | undefined;
}

interface Common {
  readonly columns: readonly Column[];
  readonly key: FlowKey;
}

export type StreamFlow = Common & { readonly kind: 'STREAM'; readonly stream: KStream<KeyValues, Row> };
export type TableFlow = Common & { readonly kind: 'TABLE'; readonly table: KTable<KeyValues, Row> };
export type Flow = StreamFlow | TableFlow;

/** The record's time, at the end of the rows of a stream. */
export const ROWTIME = 'rowtime';
