/** Decodes stored batches without holding the event loop. A small batch can expand to 64 MiB or a million records. */
import { KEEP_TURN, runSliced, waitFor } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
import { BarnabasError, DecompressionPostponed, RecordReader } from '@barnabas/protocol';
import type { DecodeOptions, StoredRecord } from '@barnabas/protocol';
import { decompressInWorker } from '@barnabas/protocol/large-batches';
import type { Slicing } from '@barnabas/protocol/large-batches';

export type { Slicing };

export const WITHOUT_HEADERS: DecodeOptions = { headerNames: [] };
export const RECORDS_PER_STEP = 2_000;
const STEP_BYTES = 64 * 1024;
/** A batch that expands to more waits for its turn, so that concurrent readers do not each hold one (SLI3). */
const MAX_SMALL_BYTES = 256 * 1024;

/** Runs the steps for one of many batches, which may each be too short to yield. */
export async function runPaced<Result>(timers: Slicing, steps: Steps<Result>): Promise<Result> {
  const pause = timers.slicer.pause();
  if (pause !== undefined) await pause;
  return runSliced(timers, steps);
}

/** Returns undefined if the batch is compressed and expands to more than `maxDecompressedBytes`. */
export function openWithin(
  batch: Buffer,
  maxDecompressedBytes: number,
  options?: DecodeOptions,
): RecordReader | undefined {
  try {
    return new RecordReader(batch, 0, { ...options, maxDecompressedBytes });
  } catch (error) {
    if (error instanceof BarnabasError && error.errorName === 'MESSAGE_TOO_LARGE') return undefined;
    throw error;
  }
}

export function* openInSteps(timers: Slicing, batch: Buffer, options?: DecodeOptions): Steps<RecordReader> {
  const small = openWithin(batch, MAX_SMALL_BYTES, options);
  if (small !== undefined) return small;
  yield;
  try {
    return new RecordReader(batch, 0, { ...options, decompress: decompressInWorker(timers) });
  } catch (error) {
    if (!(error instanceof DecompressionPostponed)) throw error;
    return new RecordReader(batch, 0, { ...options, decompress: yield* waitFor(error.ready) });
  }
}

/** Visits records until `visit` returns true, and returns that record. Rejects on reaching a malformed one. */
export function scanBatch(
  timers: Slicing,
  batch: Buffer,
  visit: (record: StoredRecord) => boolean | void,
  options?: DecodeOptions,
): Promise<StoredRecord | undefined> {
  return runPaced(timers, scanInSteps(openInSteps(timers, batch, options), visit));
}

function* scanInSteps(
  open: Steps<RecordReader>,
  visit: (record: StoredRecord) => boolean | void,
): Steps<StoredRecord | undefined> {
  const reader = yield* open;
  for (let stepEnd = STEP_BYTES; reader.remaining > 0; ) {
    const record = reader.read();
    if (visit(record) === true) return record;
    if (reader.position < stepEnd) continue;
    stepEnd = reader.position + STEP_BYTES;
    yield KEEP_TURN;
  }
  reader.finish();
  return undefined;
}
