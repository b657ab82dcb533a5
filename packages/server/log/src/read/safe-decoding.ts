/**
 * Decodes stored batches for background work. Mirrors and earlier releases store batches without decoding them, so a
 * batch with a valid CRC may still have malformed records. Such a batch must not stop retention or compaction.
 */
import { BarnabasError, decodeRecords } from '@barnabas/protocol';
import type { StoredRecord } from '@barnabas/protocol';

/** For errors thrown while a batch in memory is decoded. */
export function isDecodeError(error: unknown): error is BarnabasError {
  return error instanceof BarnabasError;
}

/** Undefined if any record of the batch cannot be decoded. */
export function tryDecodeRecords(batch: Buffer): StoredRecord[] | undefined {
  try {
    return decodeRecords(batch);
  } catch (error) {
    if (isDecodeError(error)) return undefined;
    throw error;
  }
}
