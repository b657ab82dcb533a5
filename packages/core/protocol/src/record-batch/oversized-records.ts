/**
 * Placeholders for records that are too large to send. A compressed batch that is within max.message.bytes can hold a
 * record of any size, and one such record must not keep a client from reading those after it.
 */
import { DecompressionPostponed, DEFAULT_MAX_DECOMPRESSED_BYTES } from '../compression/index.js';
import type { Decompress } from '../compression/index.js';
import { BarnabasError, errorToProto } from '../errors.js';
import type * as v1 from '../messages/v1.js';
import { RecordReader } from './records.js';
import type { BatchHeader } from './types.js';

/** Leaves space for other messages in a stream's send buffer of 64 MiB. */
const MAX_RECORD_BYTES = 60 * 1024 * 1024;

/** Returns the limit that a request asks for, or undefined if the client does not accept placeholders. */
export function checkMaxRecordBytes(requested = 0): number | undefined {
  if (requested >= 0 && requested <= MAX_RECORD_BYTES) return requested || undefined;
  throw new BarnabasError('INVALID_REQUEST', `max_record_bytes must be 0 to ${MAX_RECORD_BYTES}, not ${requested}`);
}

/** The placeholder for one record. Its topic and partition are empty. */
export function oversizedRecord(offset: number, timestampMs: number, bytes: number, limit: number): v1.ConsumedRecord {
  return placeholder(
    offset,
    timestampMs,
    `The record at offset ${offset} has ${bytes} bytes, above the limit of ${limit}`,
  );
}

/** Opens a batch. If it is too large to decompress and the client accepts placeholders, returns one for all of it. */
export function openOrPlaceholder(
  batches: Buffer,
  at: number,
  { baseOffset, lastOffset, baseTimestamp }: BatchHeader,
  acceptsPlaceholders: boolean,
  decompress?: Decompress,
): RecordReader | v1.ConsumedRecord | DecompressionPostponed {
  try {
    return new RecordReader(batches, at, { decompress });
  } catch (error) {
    if (error instanceof DecompressionPostponed) return error;
    if (!acceptsPlaceholders || !(error instanceof BarnabasError) || error.errorName !== 'MESSAGE_TOO_LARGE')
      throw error;
    const description = `The batch at offsets ${baseOffset} to ${lastOffset} decompresses to more than ${DEFAULT_MAX_DECOMPRESSED_BYTES} bytes`;
    return placeholder(lastOffset, baseTimestamp, description);
  }
}

function placeholder(offset: number, timestampMs: number, what: string): v1.ConsumedRecord {
  const error = errorToProto(new BarnabasError('MESSAGE_TOO_LARGE', `${what}. Read it with a Kafka client.`));
  return { topic: '', partition: 0, offset, timestampMs, key: undefined, value: undefined, headers: [], error };
}
