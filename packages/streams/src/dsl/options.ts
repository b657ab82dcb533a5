/** What callers may say about each operator, under Kafka Streams' names. Everything is optional unless a type needs it. */
import type { TimestampExtractor } from '../topology/nodes.js';
import type { BufferLimit, Suppression } from '../processors/suppress.js';
import type { Serde } from '../serdes.js';

/** How keys and values are read or written where they leave the process. */
export interface SerdePair<K, V> {
  readonly key?: Serde<K> | undefined;
  readonly value?: Serde<V> | undefined;
}

interface Named {
  /** Names the operator in descriptions and internal topics, so that these stay when the topology changes around it. */
  readonly name?: string | undefined;
}

export type Logging = boolean | Readonly<Record<string, string>>;

/** Of a source. Without serdes, keys and values are text. */
export interface Consumed<K, V> extends Named {
  readonly key: Serde<K>;
  readonly value: Serde<V>;
  readonly timestampExtractor?: TimestampExtractor | undefined;
  readonly offsetReset?: 'earliest' | 'latest' | undefined;
}

/** The options of a source as callers give them. A serde that is left out is that of text. */
export interface SourceSettings<K, V> extends SerdePair<K, V>, Omit<Consumed<K, V>, 'key' | 'value'> {}

/** Of a sink. Without serdes, those of the stream; without them, text and bytes as they are and the rest as JSON. */
export interface Produced<K, V> extends SerdePair<K, V>, Named {
  readonly partitioner?: ((topic: string, key: K, value: V | null, partitions: number) => number) | undefined;
}

/** Of a grouping, whose records may pass through a repartition topic. Without serdes, text as it is and the rest as JSON. */
export interface Grouped<K, V> extends SerdePair<K, V>, Named {}

/**
 * Of a state store. Without serdes, those of the stream; without them, text as it is and the rest as JSON. A filtered,
 * mapped or joined table has a store of its own only if it is named.
 */
export interface Materialized<K, V> extends SerdePair<K, V> {
  /** Also the name by which the store is queried. */
  readonly name?: string | undefined;
  /** How long windows are kept, at least their size and grace, which is the default. */
  readonly retentionMs?: number | undefined;
  /**
   * Keeps earlier values of each key for so long: a versioned table. A stream that is joined with it meets the value of
   * each record's time, and late updates change no newer result.
   */
  readonly historyRetentionMs?: number | undefined;
  /** False: no changelog topic; a lost store begins empty. Or topic configuration that a new changelog gets. */
  readonly logging?: Logging | undefined;
  /** False: each update leaves at once, also where `statestoreCacheMaxBytes` lets those of other tables wait. */
  readonly caching?: boolean | undefined;
}

/** Of a join: serdes for what is repartitioned or kept for the other side. */
export interface Joined<K, V1, V2> extends Named {
  readonly key?: Serde<K> | undefined;
  readonly value?: Serde<V1> | undefined;
  readonly otherValue?: Serde<V2> | undefined;
  /**
   * With a versioned table: a record waits for so long, in stream time, and then meets the value of its own time, with
   * updates that came late. At most the table's `historyRetentionMs`.
   */
  readonly gracePeriodMs?: number | undefined;
}

/** Of records that are printed. */
export interface Printed<K, V> extends Named {
  /** Stands before each record; the operator's name if absent. */
  readonly label?: string | undefined;
  /** Default: key and value, with a comma between them. */
  readonly keyValueMapper?: ((key: K, value: V) => string) | undefined;
  /** Default: the standard output. */
  readonly write?: ((line: string) => void) | undefined;
}

/** Of a join of tables by foreign key. */
export interface TableJoined extends Named {}

export interface Repartitioned<K, V> extends Produced<K, V> {
  /** Partitions of the topic; as many as the largest source topic if absent. */
  readonly partitions?: number | undefined;
}

const UNBOUNDED: BufferLimit = { whenFull: 'shut-down' };

/** When a suppressed table lets its updates out. */
export const Suppressed = {
  /** One final result for each window, once it takes no more records. */
  untilWindowCloses: (limit: BufferLimit = UNBOUNDED, name?: string): Omit<Suppression, 'waitMs'> => ({
    kind: 'window-closes',
    limit,
    name,
  }),
  /** The newest update of each key, at most one within this time. */
  untilTimeLimit: (waitMs: number, limit: BufferLimit = { whenFull: 'emit-early' }, name?: string): Suppression => ({
    kind: 'time-limit',
    waitMs,
    limit,
    name,
  }),
};
