/**
 * Transaction markers. A marker is the single record of a control batch, and gives the outcome of a producer's
 * transaction. A coordinator's marker has no sequence number. A producer may commit a single-partition transaction
 * itself, with a marker that has the next sequence number.
 *
 *   key   => version int16 (0), type int16
 *   value => version int16 (0), coordinatorEpoch int32
 */
import { BarnabasError } from '../errors.js';
import { BatchBuilder } from './builder.js';
import type { BatchBuilderOptions } from './builder.js';
import { SMALLEST_RECORD_BYTES } from './layout.js';
import type { Record } from './types.js';

/** The way in which a transaction ended. */
export type TransactionOutcome = 'abort' | 'commit';

/** A parsed control record. `other` is unrelated to transactions, and readers skip it. */
export type ControlRecord =
  | { readonly kind: TransactionOutcome; readonly coordinatorEpoch: number }
  | { readonly kind: 'other'; readonly type: number };

/** The contents of the control batch that ends a transaction in a partition. */
export interface TransactionMarker {
  /** Whether the transaction is committed or aborted. */
  readonly outcome: TransactionOutcome;
  /** The epoch of the coordinator that decided the outcome. */
  readonly coordinatorEpoch: number;
  /** The producer's id. */
  readonly producerId: number;
  /** The producer's epoch. A higher epoch fences the lower ones. */
  readonly producerEpoch: number;
  /** The marker's timestamp, in milliseconds since the Unix epoch. */
  readonly timestamp: number;
  /** The first offset of the batch. */
  readonly baseOffset?: number;
  /** The epoch of the leader that appends the batch. */
  readonly partitionLeaderEpoch?: number;
}

const ABORT = 0;
const COMMIT = 1;
const KEY_BYTES = 4;
const VALUE_BYTES = 6;
const BATCH_BYTES = 61 + SMALLEST_RECORD_BYTES + KEY_BYTES + VALUE_BYTES;

/** The builder options for a marker batch, which holds one record. */
export const MARKER_BATCH: BatchBuilderOptions = { compression: 'none', maxBytes: BATCH_BYTES };

/** Returns the control record that commits or aborts a transaction. */
export function markerRecord({
  outcome,
  coordinatorEpoch,
  timestamp,
}: Pick<TransactionMarker, 'outcome' | 'coordinatorEpoch' | 'timestamp'>): Record {
  const key = Buffer.alloc(KEY_BYTES);
  key.writeInt16BE(outcome === 'commit' ? COMMIT : ABORT, 2);
  const value = Buffer.alloc(VALUE_BYTES);
  value.writeInt32BE(coordinatorEpoch, 2);
  return { key, value, headers: [], timestamp };
}

/** A control batch that ends a transaction in this partition. */
export function buildTransactionMarker(marker: TransactionMarker): Buffer {
  const builder = new BatchBuilder(MARKER_BATCH);
  builder.tryAppend(markerRecord(marker));
  return builder.build({
    producerId: marker.producerId,
    producerEpoch: marker.producerEpoch,
    baseSequence: -1,
    isTransactional: true,
    isControl: true,
    baseOffset: marker.baseOffset ?? 0,
    partitionLeaderEpoch: marker.partitionLeaderEpoch ?? -1,
  });
}

/** Parses a record from a control batch. */
export function readControlRecord(record: Pick<Record, 'key' | 'value'>): ControlRecord {
  const key = view(record.key, KEY_BYTES, 'key');
  const type = key.readInt16BE(2);
  if (key.readInt16BE(0) < 0) throw malformedError('its key has a negative version');
  if (type !== ABORT && type !== COMMIT) return { kind: 'other', type };
  const value = view(record.value, VALUE_BYTES, 'value');
  if (value.readInt16BE(0) < 0) throw malformedError('its value has a negative version');
  return { kind: type === COMMIT ? 'commit' : 'abort', coordinatorEpoch: value.readInt32BE(2) };
}

/** A later version may append fields, so trailing bytes are allowed. */
function view(bytes: Uint8Array | null, atLeast: number, field: string): Buffer {
  if (bytes === null || bytes.length < atLeast) throw malformedError(`its ${field} is truncated`);
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

function malformedError(reason: string): BarnabasError {
  return new BarnabasError('INVALID_RECORD', `Invalid control record: ${reason}`);
}
