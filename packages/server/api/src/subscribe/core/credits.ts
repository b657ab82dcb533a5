/**
 * Tracks the credit for pushing to a client, in records and in bytes.
 *
 * Invariant: while credit is open, the byte credit is overdrawn by at most one record, and the record credit is never
 * overdrawn. The caller of `take` must stay within `limits`.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { CreditAmount, TakeLimits } from './types.js';

export class Credits {
  #records: number;
  #bytes: number;

  constructor({ records, bytes }: CreditAmount) {
    this.#records = records;
    this.#bytes = bytes;
  }

  get records(): number {
    return this.#records;
  }

  /** Below 0 after an overdraft. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether there is credit to push. */
  get isOpen(): boolean {
    return this.#records > 0 && this.#bytes > 0;
  }

  get limits(): TakeLimits {
    return { maxRecords: this.#records, maxBytes: this.#bytes };
  }

  take({ records, bytes }: CreditAmount): void {
    this.#records -= records;
    this.#bytes -= bytes;
  }

  add({ records, bytes }: CreditAmount): void {
    this.#records += records;
    this.#bytes += bytes;
  }

  /**
   * Adds credit, with no upper limit: a client that counts only records grants ample bytes with each one. Throws
   * INVALID_REQUEST for nonsensical amounts.
   */
  grant({ records, bytes }: CreditAmount): void {
    if (records < 0 || bytes < 0) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        `Credit must not be negative, but got ${records} records and ${bytes} bytes. Credit is cumulative and cannot be withdrawn.`,
        { records, bytes },
      );
    }
    this.add({ records, bytes });
  }
}
