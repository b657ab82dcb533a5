/**
 * Encodes decisions as record batches and decodes them. A decision that exceeds the batch size is split across batches,
 * which is safe because every prefix of its records is consistent.
 */
import { BarnabasError, BatchBuilder, RecordReader, forEachBatch } from '@barnabas/protocol';
import type { RecordHeader } from '@barnabas/protocol';
import type { RecordCodec } from './core/coordinator-shard.js';

/** One batch, and the records that are in it. */
export interface DecisionBatch<R> {
  readonly bytes: Buffer;
  readonly records: readonly R[];
}

/** Target batch size, so that a large decision does not delay the writes after it. */
const TYPICAL_BATCH_BYTES = 256 * 1024;
const NO_HEADERS: readonly RecordHeader[] = Object.freeze([]);

export interface EncodeOptions<R> {
  readonly codec: RecordCodec<R>;
  readonly maxBatchBytes: number;
  readonly timestamp: number;
  /** Buffer for the first batch, which is usually the only one. Do not reuse it while that batch is in use. */
  readonly scratch: Buffer;
}

/** Throws RECORD_LIST_TOO_LARGE if a record does not fit in any batch. Nothing may be appended in that case. */
export function encodeDecision<R>(records: readonly R[], options: EncodeOptions<R>): DecisionBatch<R>[] {
  const { codec, maxBatchBytes, timestamp, scratch } = options;
  const batches: DecisionBatch<R>[] = [];
  let builder = new BatchBuilder({ maxBytes: TYPICAL_BATCH_BYTES, maxBatchBytes, buffer: scratch });
  let first = 0;
  const close = (end: number): void => {
    batches.push({ bytes: builder.build(), records: records.slice(first, end) });
    first = end;
  };
  try {
    for (const [index, record] of records.entries()) {
      const { key, value } = codec.encode(record);
      const input = { key, value, headers: NO_HEADERS, timestamp };
      if (builder.tryAppend(input)) continue;
      close(index);
      builder = new BatchBuilder({ maxBytes: TYPICAL_BATCH_BYTES, maxBatchBytes });
      builder.tryAppend(input);
    }
  } catch (error) {
    if (!(error instanceof BarnabasError) || error.errorName !== 'MESSAGE_TOO_LARGE') throw error;
    throw new BarnabasError(
      'RECORD_LIST_TOO_LARGE',
      `The coordinator state for this request exceeds max.message.bytes of ${codec.topic} (${maxBatchBytes}). Use fewer topics, or raise the limit.`,
      { maxBatchBytes },
      { cause: error },
    );
  }
  if (first < records.length) close(records.length);
  return batches;
}

/** Decodes the records of stored batches in order. Throws CORRUPT_MESSAGE for unrecognized records. */
export function* decodeDecisions<R>(batches: readonly Buffer[], codec: RecordCodec<R>): Generator<R> {
  for (const bytes of batches) {
    const positions: number[] = [];
    forEachBatch(bytes, (_header, position) => void positions.push(position));
    for (const position of positions) yield* decodeBatch(bytes, position, codec);
  }
}

function* decodeBatch<R>(bytes: Buffer, position: number, codec: RecordCodec<R>): Generator<R> {
  const reader = new RecordReader(bytes, position, {});
  if (reader.header.isControl) return;
  for (let remaining = reader.header.recordCount; remaining > 0; remaining--) {
    const { key, value } = reader.read();
    if (key === null) throw new BarnabasError('CORRUPT_MESSAGE', `A record in ${codec.topic} has no key`);
    yield codec.decode({ key, value });
  }
  reader.finish();
}
