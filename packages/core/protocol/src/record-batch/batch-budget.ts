/**
 * Applies the request limits (request-limits.ts) to produced batches, whose contents are known only when a leader
 * decodes them. Uncompressed batches are limited individually, because the size of the request bounds their sum.
 *
 * A gateway sends the batches of many clients in one request. An entry therefore fails permanently only if it exceeds a
 * limit by itself. If earlier entries have used up the budget, the error is retriable.
 */
import { KEEP_TURN, waitFor } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
import { DecompressionPostponed, DEFAULT_MAX_DECOMPRESSED_BYTES } from '../compression/index.js';
import type { Decompress } from '../compression/index.js';
import { BarnabasError } from '../errors.js';
import { REQUEST_LIMITS, tooManyElements } from '../request-limits.js';
import { CHECKED_HEADERS, checkNextRecords, checkRecords, NO_RECORDS } from './check-records.js';
import type { RecordsSummary, RecordVisitor } from './check-records.js';
import { readBatchHeader } from './header.js';
import * as layout from './layout.js';
import { RecordReader } from './records.js';
import type { BatchHeader } from './types.js';

/** Starting a decompressor takes as long as decompressing about this many bytes. */
const MIN_CHARGED_BYTES = 8 * 1024;
/** The highest ratio of any codec: a zstd block of 4 bytes can repeat one byte for 128 KiB. */
const MAX_COMPRESSION_RATIO = 32 * 1024;
/** A request is checked without yielding up to this many records and decompressed bytes. */
const SHORT = { records: 50_000, bytes: 4 * 1024 * 1024 };
/** Opening a batch takes as long as checking about this many records. */
const RECORDS_PER_BATCH = 20;
const STEP_BYTES = 128 * 1024;

/** Counts the contents of the batches of one produce request against `REQUEST_LIMITS`. */
export class BatchBudget {
  #bytes = 0;
  #elements = 0;
  #bytesBeforeEntry = 0;
  #elementsBeforeEntry = 0;
  #shortRecords = 0;
  /** The outcomes of `checkInSteps`, by entry and position. */
  #checked: WeakMap<Buffer, Map<number, RecordsSummary | BarnabasError>> | undefined;

  /** Whether the entry is one small uncompressed batch, for which `checkInSteps` is not worth its cost. */
  static isTrivial(batches: Buffer): boolean {
    if (batches.length < layout.RECORDS_AT) return true;
    return (
      batches.length <= STEP_BYTES &&
      batches.readInt32BE(layout.BATCH_LENGTH_AT) + layout.LENGTH_OVERHEAD_BYTES === batches.length &&
      (batches.readUInt16BE(layout.ATTRIBUTES_AT) & layout.COMPRESSION_MASK) === 0
    );
  }

  /** The size of the compressed batches that have been checked, after decompression. */
  get decompressedBytes(): number {
    return this.#bytes;
  }

  /** Like `checkRecords`, within the limits. Returns or throws the outcome of `checkInSteps`, if there is one. */
  check(batches: Buffer, at: number, header: BatchHeader): RecordsSummary {
    const outcome = this.#checked?.get(batches)?.get(at);
    if (outcome instanceof BarnabasError) throw outcome;
    return outcome ?? checkRecords(batches, at, () => this.open(batches, at, header));
  }

  /**
   * Does the work of `check` for an entry in advance, because an append cannot yield. Stops at the first error, and
   * returns it. `visit` may see a record twice.
   */
  *checkInSteps(batches: Buffer, visit?: RecordVisitor, decompress?: Decompress): Steps<BarnabasError | undefined> {
    const outcomes = new Map<number, RecordsSummary | BarnabasError>();
    let failure: BarnabasError | undefined;
    let at = 0;
    try {
      while (at < batches.length) {
        if (outcomes.size === REQUEST_LIMITS.entryBatches) throw tooManyBatches();
        const header = readBatchHeader(batches, at);
        outcomes.set(
          at,
          this.#checkIfShort(batches, at, header, visit) ??
            (yield* this.#checkLong(batches, at, header, visit, decompress)),
        );
        at += header.sizeInBytes;
      }
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      failure = error;
      outcomes.set(at, error);
    }
    (this.#checked ??= new WeakMap()).set(batches, outcomes);
    return failure;
  }

  /** Returns undefined, and charges nothing, if the batch is too large to check at once or is not valid. */
  #checkIfShort(batches: Buffer, at: number, header: BatchHeader, visit?: RecordVisitor): RecordsSummary | undefined {
    const [bytes, elements] = [this.#bytes, this.#elements];
    this.#shortRecords += header.recordCount + RECORDS_PER_BATCH;
    if (this.#shortRecords > SHORT.records || bytes + batches.length > SHORT.bytes) return undefined;
    try {
      return checkNextRecords(() => this.open(batches, at, header, SHORT.bytes), NO_RECORDS, Infinity, visit);
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      [this.#bytes, this.#elements, this.#shortRecords] = [bytes, elements, Infinity];
      return undefined;
    }
  }

  *#checkLong(
    batches: Buffer,
    at: number,
    header: BatchHeader,
    visit?: RecordVisitor,
    decompress?: Decompress,
  ): Steps<RecordsSummary> {
    // Only the request whose turn it is holds a large decompressed batch (SLI3).
    yield;
    let reader: RecordReader | undefined;
    let source = decompress;
    const [bytes, elements] = [this.#bytes, this.#elements];
    const open = (): RecordReader => (reader ??= this.open(batches, at, header, undefined, source));
    for (let summary = NO_RECORDS; ; yield KEEP_TURN) {
      try {
        summary = checkNextRecords(open, summary, STEP_BYTES, visit);
      } catch (error) {
        if (!(error instanceof DecompressionPostponed)) throw error;
        [this.#bytes, this.#elements] = [bytes, elements];
        source = yield* waitFor(error.ready);
        continue;
      }
      if (open().remaining === 0) return summary;
    }
  }

  /**
   * Opens the batch at position `at` of an entry, for a check: the reader omits most headers. Read an entry's batches in
   * order. This method and the reader throw MESSAGE_TOO_LARGE or THROTTLING_QUOTA_EXCEEDED at a limit.
   */
  open(
    batches: Buffer,
    at: number,
    { compression, recordCount, sizeInBytes }: BatchHeader,
    maxDecompressedBytes = DEFAULT_MAX_DECOMPRESSED_BYTES,
    decompress?: Decompress,
  ): RecordReader {
    if (at === 0) {
      this.#bytesBeforeEntry = this.#bytes;
      this.#elementsBeforeEntry = this.#elements;
    }
    const isCompressed = compression !== 'none';
    if (isCompressed && isExhausted(this.#bytes, this.#elements)) throw this.#exhaustedError();
    let batchElements = 0;
    const charge = (count: number): void => {
      batchElements += count;
      if (batchElements > REQUEST_LIMITS.elements) throw tooManyElements();
      if (isCompressed) this.#elements += count;
    };
    charge(recordCount);
    const options = { onHeaders: charge, headerNames: CHECKED_HEADERS, maxDecompressedBytes, decompress };
    if (!isCompressed) return new RecordReader(batches, at, options);
    // A decompression that fails may have done this much work.
    let bytes = Math.min(maxDecompressedBytes, sizeInBytes * MAX_COMPRESSION_RATIO);
    try {
      const reader = new RecordReader(batches, at, options);
      bytes = Math.max(MIN_CHARGED_BYTES, reader.content.length);
      return reader;
    } finally {
      this.#bytes += bytes;
    }
  }

  #exhaustedError(): BarnabasError {
    const { expandedBytes, compressedElements } = REQUEST_LIMITS;
    const text = `The compressed batches of the request exceed ${expandedBytes} bytes, or ${compressedElements} records and headers.`;
    return isExhausted(this.#bytes - this.#bytesBeforeEntry, this.#elements - this.#elementsBeforeEntry)
      ? new BarnabasError('MESSAGE_TOO_LARGE', `${text} Send fewer batches in one entry.`)
      : new BarnabasError('THROTTLING_QUOTA_EXCEEDED', `${text} This entry was not written. Retry it.`);
  }
}

function tooManyBatches(): BarnabasError {
  const limit = REQUEST_LIMITS.entryBatches;
  return new BarnabasError(
    'RECORD_LIST_TOO_LARGE',
    `An entry can have at most ${limit} batches. Put more records in each batch, or split the entry.`,
    { limit },
  );
}

function isExhausted(bytes: number, elements: number): boolean {
  return bytes >= REQUEST_LIMITS.expandedBytes || elements >= REQUEST_LIMITS.compressedElements;
}
