/**
 * Rewrites batches for compaction. Offsets never change: as in Kafka, a batch keeps its base and last offset when
 * records are removed. A run of fully compacted batches becomes one empty batch spanning the same offsets, so the log
 * never has gaps.
 *
 * A batch that keeps all its records is left untouched. Otherwise, it keeps its compression, its producer fields, and
 * the exact bytes of the remaining records, whose deltas are relative to the unchanged base offset and timestamp.
 */
import { assert, KEEP_TURN, runToEnd, waitFor } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
import type { CompressionType } from '../compression/index.js';
import { compress } from '../compression/index.js';
import { computeCrc, patchBatch, writeProducerState } from './header.js';
import * as layout from './layout.js';
import { RecordReader } from './records.js';
import type { DecodeOptions } from './records.js';
import { NO_PRODUCER } from './types.js';
import type { BatchHeader, StoredRecord } from './types.js';
import { keptUntilMs } from './delayed-records.js';

const STEP_BYTES = 64 * 1024;
/** Compressing this much takes at most about 50 ms. */
const MAX_SHORT_BYTES = 1024 * 1024;

/** Returns a batch with only the retained records: the same batch if all are retained, or undefined if none is. */
export function retainRecords(
  batch: Buffer,
  isRetained: (record: StoredRecord) => boolean,
  options: DecodeOptions = {},
): Buffer | undefined {
  return runToEnd(retainRecordsInSteps(batch, new RecordReader(batch, 0, options), isRetained));
}

/** Like `retainRecords`, for `runSliced`. `reader` is a new reader of the batch. */
export function* retainRecordsInSteps(
  batch: Buffer,
  reader: RecordReader,
  isRetained: (record: StoredRecord) => boolean,
  compressLarge?: (type: CompressionType, data: Uint8Array) => Promise<Uint8Array>,
): Steps<Buffer | undefined> {
  const { header, content, position: start } = reader;
  /** Allocated when the first record is removed. */
  let kept: Buffer | undefined;
  let [count, bytes, maxTimestamp] = [0, 0, -1];
  for (let stepEnd = STEP_BYTES; reader.remaining > 0; ) {
    const from = reader.position;
    if (from >= stepEnd) {
      stepEnd = from + STEP_BYTES;
      yield KEEP_TURN;
    }
    const record = reader.read();
    if (isRetained(record)) {
      if (kept !== undefined) content.copy(kept, bytes, from, reader.position);
      bytes += reader.position - from;
      count += 1;
      maxTimestamp = Math.max(maxTimestamp, record.timestamp, keptUntilMs(record));
    } else if (kept === undefined) {
      kept = Buffer.allocUnsafe(bytes + content.length - reader.position);
      content.copy(kept, 0, start, from);
    }
  }
  reader.finish();
  if (kept === undefined) return batch;
  if (count === 0) return undefined;
  let stored: Uint8Array = kept.subarray(0, bytes);
  if (header.compression !== 'none') {
    stored =
      compressLarge !== undefined && bytes > MAX_SHORT_BYTES
        ? yield* waitFor(compressLarge(header.compression, stored))
        : compress(header.compression, stored);
  }
  const rest = Buffer.concat([batch.subarray(0, layout.RECORDS_AT), stored]);
  layout.writeInt64(rest, maxTimestamp, layout.MAX_TIMESTAMP_AT);
  rest.writeInt32BE(count, layout.RECORD_COUNT_AT);
  return sealed(rest);
}

/** Returns the batch without its records, keeping only its producer fields and offsets. */
export function emptyBatch(batch: Buffer): Buffer {
  const empty = Buffer.from(batch.subarray(0, layout.RECORDS_AT));
  const attributes = empty.readUInt16BE(layout.ATTRIBUTES_AT) & ~layout.COMPRESSION_MASK;
  empty.writeUInt16BE(attributes, layout.ATTRIBUTES_AT);
  layout.writeInt64(empty, -1, layout.BASE_TIMESTAMP_AT);
  layout.writeInt64(empty, -1, layout.MAX_TIMESTAMP_AT);
  empty.writeInt32BE(0, layout.RECORD_COUNT_AT);
  return sealed(empty);
}

/** Builds a filler batch, which has no producer or records and spans a range of removed offsets. */
export function fillerBatch(at: {
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly partitionLeaderEpoch: number;
}): Buffer {
  assert(at.lastOffset - at.baseOffset <= MAX_OFFSET_DELTA, 'the offset deltas of a batch fit in 31 bits', at);
  const filler = Buffer.alloc(layout.RECORDS_AT);
  patchBatch(filler, 0, at);
  filler.writeInt8(layout.MAGIC, layout.MAGIC_AT);
  filler.writeInt32BE(at.lastOffset - at.baseOffset, layout.LAST_OFFSET_DELTA_AT);
  layout.writeInt64(filler, -1, layout.BASE_TIMESTAMP_AT);
  layout.writeInt64(filler, -1, layout.MAX_TIMESTAMP_AT);
  writeProducerState(filler, 0, NO_PRODUCER);
  return sealed(filler);
}

/** The largest difference between a batch's last offset and base offset. */
export const MAX_OFFSET_DELTA = 2 ** 31 - 1;

/** Whether the batch is a filler, which only spans offsets. */
export function isFiller(header: BatchHeader): boolean {
  return header.recordCount === 0 && header.producerId === -1 && !header.isControl;
}

/** Sets the length and the checksum of a batch whose content has changed. */
export function sealed(batch: Buffer): Buffer {
  batch.writeInt32BE(batch.length - layout.LENGTH_OVERHEAD_BYTES, layout.BATCH_LENGTH_AT);
  batch.writeUInt32BE(computeCrc(batch, 0, batch.length), layout.CRC_AT);
  return batch;
}
