/** Record and batch header types. The binary format is described in docs/protocols/record-batch.md. */
import type { CompressionType } from '../compression/types.js';

/** A record header. Names may repeat, and order is preserved. */
export interface RecordHeader {
  /** The header's name, which need not be unique. */
  readonly key: string;
  /** The header's bytes, or null if it has no value. */
  readonly value: Uint8Array | null;
}

/** A record as a producer writes it. */
export interface Record {
  /** The record's key, or null if it has none. */
  readonly key: Uint8Array | null;
  /** null is a tombstone in a compacted topic. */
  readonly value: Uint8Array | null;
  /** The record's headers. */
  readonly headers: readonly RecordHeader[];
  /** Milliseconds since the Unix epoch; -1 for none. */
  readonly timestamp: number;
}

/** A record as stored in the log. Its key, value and header values are views of the decoded batch. */
export interface StoredRecord extends Record {
  /** The record's offset in its partition. */
  readonly offset: number;
}

/** Whether a batch's timestamps were set by the producer or by the broker. */
export type TimestampType = 'CreateTime' | 'LogAppendTime';

/** The 61-byte header that precedes a batch's records. */
export interface BatchHeader {
  /** The first offset of the batch. */
  readonly baseOffset: number;
  /** The size of the batch, including its header. */
  readonly sizeInBytes: number;
  /** The leader's epoch, or -1 until a leader has appended the batch. */
  readonly partitionLeaderEpoch: number;
  /** The CRC32C of all bytes after the CRC field. */
  readonly crc: number;
  /** The compression codec of the batch. */
  readonly compression: CompressionType;
  /** Whether the timestamps come from the producer or from the broker. */
  readonly timestampType: TimestampType;
  /** Whether the batch belongs to a transaction. */
  readonly isTransactional: boolean;
  /** The batch holds a transaction marker or another control record, not user data. */
  readonly isControl: boolean;
  /** baseTimestamp is the time at which compaction may drop the batch's tombstones. */
  readonly hasDeleteHorizon: boolean;
  /** The batch's last offset, relative to `baseOffset`. */
  readonly lastOffsetDelta: number;
  /** The time to which record timestamps are relative, in milliseconds since the Unix epoch. */
  readonly baseTimestamp: number;
  /**
   * The largest record timestamp, or -1 if there is none. Later than every record's timestamp if the batch has a
   * delayed record (see delayed-records.ts).
   */
  readonly maxTimestamp: number;
  /**
   * The producer id, or -1 if the producer is not idempotent, in which case producerEpoch and baseSequence are also -1.
   */
  readonly producerId: number;
  /** The producer's epoch. A higher epoch fences the lower ones. */
  readonly producerEpoch: number;
  /** The first record's sequence number. Also -1 in a coordinator's control batches. */
  readonly baseSequence: number;
  /** The number of records. After compaction, it may be less than lastOffsetDelta + 1, or even 0. */
  readonly recordCount: number;
  /** baseOffset + lastOffsetDelta. */
  readonly lastOffset: number;
}

/** The producer fields of a batch, set when the batch is closed or renumbered. */
export interface ProducerState {
  /** The producer's id. */
  readonly producerId: number;
  /** The producer's epoch. A higher epoch fences the lower ones. */
  readonly producerEpoch: number;
  /** The sequence number of the batch's first record. */
  readonly baseSequence: number;
}

/** The producer state of a batch whose producer is not idempotent. */
export const NO_PRODUCER: ProducerState = Object.freeze({ producerId: -1, producerEpoch: -1, baseSequence: -1 });
