/**
 * Decodes stored batches for background work. Mirrors and earlier releases store batches without decoding them, so a
 * batch with a valid CRC may still have malformed records. Such a batch must not stop retention or compaction.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { DecodeOptions, StoredRecord } from '@barnabas/protocol';
import { RECORDS_PER_STEP, scanBatch, WITHOUT_HEADERS } from './sliced-decoding.js';
import type { Slicing } from './sliced-decoding.js';

/** For errors thrown while a batch in memory is decoded. */
export function isDecodeError(error: unknown): error is BarnabasError {
  return error instanceof BarnabasError;
}

/** Like `scanBatch`. Returns false if a record cannot be decoded, possibly after visiting earlier ones. */
export async function tryScanBatch(
  timers: Slicing,
  batch: Buffer,
  visit: (record: StoredRecord) => void,
  options?: DecodeOptions,
): Promise<boolean> {
  try {
    await scanBatch(timers, batch, (record) => void visit(record), options);
    return true;
  } catch (error) {
    if (isDecodeError(error)) return false;
    throw error;
  }
}

/** Like `scanBatch` without headers, but visits nothing unless the whole batch can be decoded. */
export async function scanIfValid(
  timers: Slicing,
  batch: Buffer,
  visit: (record: StoredRecord) => boolean,
): Promise<StoredRecord | undefined> {
  const first: StoredRecord[] = [];
  const collect = (record: StoredRecord): void => {
    if (first.length <= RECORDS_PER_STEP) first.push(record);
  };
  if (!(await tryScanBatch(timers, batch, collect, WITHOUT_HEADERS))) return undefined;
  // Many records are decoded again, which is cheaper than keeping them.
  return first.length <= RECORDS_PER_STEP ? first.find(visit) : scanBatch(timers, batch, visit, WITHOUT_HEADERS);
}
