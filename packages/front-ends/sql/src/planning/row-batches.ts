/**
 * Batches a stream's rows before they are written to the repartition topic: the rows of one group are sent as a single
 * record at the next commit. The group's resulting state is the same as if the rows had been processed one by one.
 *
 * Invariants:
 *   RBA1  a commit flushes the whole buffer, so any rows lost with the task are read again
 *   RBA2  the timestamps of buffered rows lie within the grace period of their windows, so no row becomes late because
 *         another row overtook it
 */
import type { Processor, ProcessorContext, Serde, StreamRecord, TimeWindows } from '@barnabas/streams';
import type { Batch } from '../expressions/aggregates.js';
import type { Row } from '../expressions/scope.js';
import { toJson } from '../values/convert.js';
import { BIGINT } from '../values/types.js';
import type { SqlType } from '../values/types.js';
import { rowSerde } from './formats.js';
import type { KeyValues } from './formats.js';
import type { Grouping } from './groups.js';
import { nameOf } from './memory-groups.js';

/** Maximum buffered groups and rows. Beyond these, batches are forwarded early. */
const MAX_GROUPS = 10_000;
const MAX_ROWS = 100_000;
/** Maximum values in the lists of one record, at about 20 bytes each. */
const MAX_LISTED = 8_000;

export interface Batches {
  readonly serde: Serde<Row>;
  /** Merges a batch into its group's state. */
  readonly merge: (key: KeyValues, batch: Row, states: Row) => Row;
  readonly parts: readonly Batch[];
  readonly keyLength: number;
  readonly windows: TimeWindows | undefined;
  /** The types of the rows' values. */
  readonly types: readonly SqlType[];
}

/** Returns undefined if any aggregate must receive its values one by one. */
export function batchesOfRows(
  { calls, inputs, keyLength }: Grouping,
  windows: TimeWindows | undefined,
): Batches | undefined {
  const parts = calls.flatMap(({ aggregate }) => aggregate.batch ?? []);
  if (parts.length < calls.length) return undefined;
  return {
    parts,
    keyLength,
    windows,
    types: inputs.map(({ type }) => type),
    serde: rowSerde([...parts, { type: BIGINT }]),
    merge: (_key, batch, states) => [
      ...parts.map(({ merge }, index) =>
        batch[index] === null ? states[index] : merge(states[index] as never, batch[index] as never),
      ),
      Number(states[parts.length]) + Number(batch[parts.length]),
    ],
  };
}

interface PendingBatch {
  readonly key: KeyValues;
  readonly values: unknown[];
  rows: number;
  last: StreamRecord<KeyValues, Row>;
  timestamp: number;
}

export class RowBatches implements Processor<KeyValues, Row, KeyValues, Row> {
  #context: ProcessorContext<KeyValues, Row> | undefined;
  #waiting = new Map<string, PendingBatch>();
  #rows = 0;
  #earliest = Number.POSITIVE_INFINITY;
  #latest = Number.NEGATIVE_INFINITY;
  readonly #maxRows: number;
  /** Columns whose values may fail to serialize. Only the affected row is then skipped. */
  readonly #doubtful: readonly number[];

  constructor(private readonly batches: Batches) {
    const lists = batches.parts.filter(({ isList }) => isList).length;
    this.#maxRows = lists === 0 ? MAX_ROWS : Math.ceil(MAX_LISTED / lists);
    this.#doubtful = batches.types.flatMap((type, index) => (isPlain(type) ? [] : [index]));
  }

  init(context: ProcessorContext<KeyValues, Row>): void {
    this.#context = context;
  }

  process(record: StreamRecord<KeyValues, Row>): void {
    const { parts, keyLength, types } = this.batches;
    const { value: row, timestamp } = record;
    for (const columnIndex of this.#doubtful) toJson(row[columnIndex], types[columnIndex] as SqlType);
    this.#flushIfFull(timestamp);
    const name = this.#windowOf(timestamp) + nameOf(row, keyLength);
    let group = this.#waiting.get(name);
    if (group === undefined) {
      const values = parts.map(({ empty }) => empty());
      group = { key: row.slice(0, keyLength), values, rows: 0, last: record, timestamp };
      this.#waiting.set(name, group);
    }
    for (let index = 0; index < parts.length; index++) {
      const value = row[keyLength + index];
      if (value !== null) group.values[index] = (parts[index] as Batch).add(group.values[index] as never, value);
    }
    group.rows += 1;
    group.last = record;
    group.timestamp = Math.max(group.timestamp, timestamp);
    this.#rows += 1;
    if (group.rows >= this.#maxRows) {
      this.#waiting.delete(name);
      this.#send(group);
    }
  }

  flush(): boolean {
    const waiting = this.#waiting;
    this.#rows = 0;
    this.#earliest = Number.POSITIVE_INFINITY;
    this.#latest = Number.NEGATIVE_INFINITY;
    if (waiting.size === 0) return false;
    this.#waiting = new Map();
    for (const group of waiting.values()) this.#send(group);
    return true;
  }

  #flushIfFull(timestamp: number): void {
    const { windows } = this.batches;
    const spanMs = Math.max(this.#latest, timestamp) - Math.min(this.#earliest, timestamp);
    const isTooLong = windows !== undefined && spanMs > windows.graceMs;
    if (isTooLong || this.#waiting.size >= MAX_GROUPS || this.#rows >= MAX_ROWS) this.flush();
    this.#earliest = Math.min(this.#earliest, timestamp);
    this.#latest = Math.max(this.#latest, timestamp);
  }

  /** Returns a string that is the same only for timestamps in the same windows. */
  #windowOf(timestamp: number): string {
    const windows = this.batches.windows?.windowsFor(timestamp);
    return windows === undefined ? '' : `${windows[0]?.start} ${windows.at(-1)?.start} `;
  }

  #send({ key, values, rows, last, timestamp }: PendingBatch): void {
    this.#context?.forward(
      last
        .withKey(key)
        .withValue([...values, rows])
        .withTimestamp(timestamp),
    );
  }
}

const isPlain = ({ kind }: SqlType): boolean =>
  kind !== 'TIMESTAMP' && kind !== 'ARRAY' && kind !== 'MAP' && kind !== 'STRUCT';
