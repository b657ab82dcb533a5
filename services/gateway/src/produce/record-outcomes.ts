/**
 * Collects the outcomes of one entry's records, which may be spread over several partitions and share batches with
 * other records. It responds when all outcomes are known, or with those known so far when the client's timeout expires.
 */
import type { Timer, Timers } from '@barnabas/common';
import type { AppendResult } from '@barnabas/client/internals';
import type { Receipt, WriteOutcome, WrittenPart } from '@barnabas/api/log';
import { BarnabasError } from '@barnabas/protocol';

interface Part extends WrittenPart {
  outcome: WriteOutcome;
  readonly recordIndexes: number[];
}

export class RecordOutcomes {
  readonly #count: number;
  readonly #requestedPartition: number;
  readonly #receipt: Receipt;
  readonly #timer: Timer;
  /** Successes are keyed by partition, and failures by error name. */
  readonly #parts = new Map<number | string, Part>();
  #settled = 0;
  #hasResponded = false;
  /** Returns the last error from the first record's leader, which explains a timeout. */
  lastRefusal: (() => BarnabasError | undefined) | undefined;

  /** `requestedPartition` is the partition that the entry specifies, or -1. */
  constructor(
    count: number,
    requestedPartition: number,
    receipt: Receipt,
    timers: Timers,
    timeoutMs: number,
    /** The request's trace context, if it is traced. */
    readonly traceparent: string | undefined,
  ) {
    this.#count = count;
    this.#requestedPartition = requestedPartition;
    this.#receipt = receipt;
    this.#timer = timers.after(Math.max(0, timeoutMs), () => this.#timeOut(timeoutMs));
    // A batch is retried for delivery.timeout.ms, regardless of the response that its client has received.
    receipt.appended();
  }

  /** Reports that the record at `index` was appended at `position` within its batch. */
  appended(index: number, partition: number, result: AppendResult, position: number): void {
    if (this.#hasResponded) return this.#settle();
    const known = this.#parts.get(partition);
    const first = known?.recordIndexes[0] ?? this.#count;
    if (known === undefined || index < first) {
      const baseOffset = result.baseOffset < 0 ? -1 : result.baseOffset + position;
      // The log start offset is omitted, because it may be stale by the time all records have an outcome.
      const { logAppendTimeMs } = result;
      const outcome = { kind: 'appended', baseOffset, logAppendTimeMs, logStartOffset: -1 } as const;
      if (known === undefined) this.#parts.set(partition, { partition, outcome, recordIndexes: [index] });
      else {
        // Responses for two batches may arrive in a different order than the batches were appended.
        known.outcome = outcome;
        known.recordIndexes.unshift(index);
      }
    } else known.recordIndexes.push(index);
    this.#settle();
  }

  failed(index: number, error: BarnabasError): void {
    if (!this.#hasResponded) this.#fail(index, error);
    this.#settle();
  }

  #fail(index: number, error: BarnabasError): void {
    const known = this.#parts.get(error.errorName);
    if (known !== undefined) known.recordIndexes.push(index);
    else {
      const outcome = { kind: 'refused', error } as const;
      this.#parts.set(error.errorName, { partition: this.#requestedPartition, outcome, recordIndexes: [index] });
    }
  }

  #settle(): void {
    this.#settled += 1;
    if (this.#settled < this.#count) return;
    this.#timer.cancel();
    this.#receipt.written();
    this.#respond();
  }

  #timeOut(timeoutMs: number): void {
    const settled = new Set([...this.#parts.values()].flatMap(({ recordIndexes }) => recordIndexes));
    const last = this.lastRefusal?.();
    const reason = last === undefined ? '' : ` The last error was ${last.errorName}: ${last.message}`;
    const error = new BarnabasError(
      'REQUEST_TIMED_OUT',
      `The records were not acknowledged within ${Math.round(timeoutMs)} ms. They may or may not have been appended.${reason}`,
    );
    for (let index = 0; index < this.#count; index++) if (!settled.has(index)) this.#fail(index, error);
    this.#respond();
  }

  #respond(): void {
    if (this.#hasResponded) return;
    this.#hasResponded = true;
    const parts = [...this.#parts.values()];
    if (parts.length === 1) {
      this.#receipt.respondToParts(parts.map(whole));
      return;
    }
    // Order the parts by their first records. Sorting would cost more than the rest of the response.
    const byFirstRecord = new Array<Part | undefined>(this.#count);
    for (const part of parts) {
      if (!isAscending(part.recordIndexes)) part.recordIndexes.sort(ascending);
      byFirstRecord[part.recordIndexes[0] ?? 0] = part;
    }
    this.#receipt.respondToParts(byFirstRecord.filter((part) => part !== undefined));
  }
}

const ascending = (one: number, other: number): number => one - other;

function isAscending(indexes: readonly number[]): boolean {
  for (let at = 1; at < indexes.length; at++) if ((indexes[at] as number) < (indexes[at - 1] as number)) return false;
  return true;
}

/** All records had the same outcome, so their indexes can be omitted. */
function whole({ partition, outcome }: Part): WrittenPart {
  return { partition, outcome, recordIndexes: [] };
}
