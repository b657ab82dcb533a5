/** The types of the message schemas that scripts/kafka-messages.mjs generates (table.ts). */

/** A request that brokers answer, with what it and its answer consist of. */
export interface MessageFacts {
  readonly key: number;
  readonly name: string;
  /** The oldest and the newest that Kafka serves. */
  readonly versions: readonly [oldest: number, newest: number];
  /** From this version on the form is the "flexible" one. */
  readonly flexible: number | undefined;
  readonly request: readonly FieldFacts[];
  readonly response: readonly FieldFacts[];
}

export type FieldFacts = readonly [
  name: string,
  type: FieldType | `[]${FieldType}`,
  facts?: {
    /** The versions that have the field; all unless given. */
    readonly from?: number;
    readonly to?: number;
    /** From this version on it may be null. */
    readonly nullable?: number;
    /** The number of a tagged field. */
    readonly tag?: number;
    /** Unless given: 0, false, or what is empty. */
    readonly default?: string | number | boolean | null;
  },
  fields?: readonly FieldFacts[],
];

export type FieldType =
  | 'bool'
  | 'int8'
  | 'int16'
  | 'uint16'
  | 'int32'
  | 'int64'
  | 'float64'
  | 'string'
  | 'uuid'
  | 'bytes'
  | 'records'
  | 'struct';
