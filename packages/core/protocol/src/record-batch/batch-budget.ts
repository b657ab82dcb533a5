/**
 * Applies the request limits (request-limits.ts) to produced batches, whose contents are known only when a leader
 * decodes them. Uncompressed batches are limited individually, because the size of the request bounds their sum.
 *
 * A gateway sends the batches of many clients in one request. An entry therefore fails permanently only if it exceeds a
 * limit by itself. If earlier entries have used up the budget, the error is retriable.
 */
import { DEFAULT_MAX_DECOMPRESSED_BYTES } from '../compression/index.js';
import { BarnabasError } from '../errors.js';
import { REQUEST_LIMITS, tooManyElements } from '../request-limits.js';
import { RecordReader } from './records.js';
import type { BatchHeader } from './types.js';

/** Starting a decompressor takes as long as decompressing about this many bytes. */
const MIN_CHARGED_BYTES = 8 * 1024;
/** The highest ratio of any codec: a zstd block of 4 bytes can repeat one byte for 128 KiB. */
const MAX_COMPRESSION_RATIO = 32 * 1024;

/** Counts the contents of the batches of one produce request against `REQUEST_LIMITS`. */
export class BatchBudget {
  #bytes = 0;
  #elements = 0;
  #bytesBeforeEntry = 0;
  #elementsBeforeEntry = 0;
  #batchElements = 0;
  #isCompressed = false;
  readonly #options = { onHeaders: (count: number): void => this.#chargeElements(count) };

  /**
   * Opens the batch at position `at` of an entry. Read an entry's batches in order, before those of another entry.
   * This method and the reader throw MESSAGE_TOO_LARGE or THROTTLING_QUOTA_EXCEEDED at a limit.
   */
  open(batches: Buffer, at: number, { compression, recordCount, sizeInBytes }: BatchHeader): RecordReader {
    if (at === 0) {
      this.#bytesBeforeEntry = this.#bytes;
      this.#elementsBeforeEntry = this.#elements;
    }
    this.#isCompressed = compression !== 'none';
    if (this.#isCompressed && isExhausted(this.#bytes, this.#elements)) throw this.#exhaustedError();
    this.#batchElements = 0;
    this.#chargeElements(recordCount);
    if (!this.#isCompressed) return new RecordReader(batches, at, this.#options);
    // A decompression that fails may have done this much work.
    let bytes = Math.min(DEFAULT_MAX_DECOMPRESSED_BYTES, sizeInBytes * MAX_COMPRESSION_RATIO);
    try {
      const reader = new RecordReader(batches, at, this.#options);
      bytes = Math.max(MIN_CHARGED_BYTES, reader.content.length);
      return reader;
    } finally {
      this.#bytes += bytes;
    }
  }

  #chargeElements(count: number): void {
    this.#batchElements += count;
    if (this.#batchElements > REQUEST_LIMITS.elements) throw tooManyElements();
    if (this.#isCompressed) this.#elements += count;
  }

  #exhaustedError(): BarnabasError {
    const { expandedBytes, compressedElements } = REQUEST_LIMITS;
    const text = `The compressed batches of the request exceed ${expandedBytes} bytes, or ${compressedElements} records and headers.`;
    return isExhausted(this.#bytes - this.#bytesBeforeEntry, this.#elements - this.#elementsBeforeEntry)
      ? new BarnabasError('MESSAGE_TOO_LARGE', `${text} Send fewer batches in one entry.`)
      : new BarnabasError('THROTTLING_QUOTA_EXCEEDED', `${text} This entry was not written. Retry it.`);
  }
}

function isExhausted(bytes: number, elements: number): boolean {
  return bytes >= REQUEST_LIMITS.expandedBytes || elements >= REQUEST_LIMITS.compressedElements;
}
