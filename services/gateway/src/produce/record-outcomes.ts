/**
 * What becomes of the records of one entry, which may go to several partitions, in batches with others: gathers
 * their fates, and answers when all are known, or with what is known when the client's time is over.
 */
import type { Timer, Timers } from '@barnabas/common';
import type { AppendResult } from '@barnabas/client/internals';
import type { Receipt, WriteOutcome, WrittenPart } from '@barnabas/log-service';
import { BarnabasError } from '@barnabas/protocol';

interface Part extends WrittenPart {
  outcome: WriteOutcome;
  readonly recordIndexes: number[];
}

export class RecordOutcomes {
  readonly #count: number;
  readonly #recordCount: number;
  readonly #receipt: Receipt;
  readonly #timer: Timer;
  /** By partition, and failures by their error. */
  readonly #parts = new Map<number | string, Part>();
  #settled = 0;
  #hasResponded = false;
  /** Of the leader of the first record: what a time-out is really about. */
  lastRefusal: (() => BarnabasError | undefined) | undefined;

  /** `requested`: the partition that the entry names, or -1. */
  constructor(
    count: number,
    requested: number,
    receipt: Receipt,
    timers: Timers,
    timeoutMs: number,
    /** Of the request, where it is traced. */
    readonly traceparent: string | undefined,
  ) {
    this.#count = count;
    this.#recordCount = requested;
    this.#receipt = receipt;
    this.#timer = timers.after(Math.max(0, timeoutMs), () => this.#timeOut(timeoutMs));
    // A batch keeps trying for delivery.timeout.ms, whatever its client has been told.
    receipt.appended();
  }

  /** The record at `index` is the one at `position` of an appended batch. */
  appended(index: number, partition: number, result: AppendResult, position: number): void {
    const known = this.#parts.get(partition);
    const first = known?.recordIndexes[0] ?? this.#count;
    if (known === undefined || index < first) {
      const baseOffset = result.baseOffset < 0 ? -1 : result.baseOffset + position;
      // The log start is of another time than the answer to all of the records.
      const { logAppendTimeMs } = result;
      const outcome = { kind: 'appended', baseOffset, logAppendTimeMs, logStartOffset: -1 } as const;
      if (known === undefined) this.#parts.set(partition, { partition, outcome, recordIndexes: [index] });
      else {
        // Two batches may be answered in another order than they were appended.
        known.outcome = outcome;
        known.recordIndexes.unshift(index);
      }
    } else known.recordIndexes.push(index);
    this.#settle();
  }

  failed(index: number, error: BarnabasError): void {
    this.#fail(index, error);
    this.#settle();
  }

  #fail(index: number, error: BarnabasError): void {
    const known = this.#parts.get(error.errorName);
    if (known !== undefined) known.recordIndexes.push(index);
    else {
      const outcome = { kind: 'refused', error } as const;
      this.#parts.set(error.errorName, { partition: this.#recordCount, outcome, recordIndexes: [index] });
    }
  }

  #settle(): void {
    this.#settled += 1;
    if (this.#settled < this.#count) return;
    this.#timer.cancel();
    this.#receipt.written();
    this.#answer();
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
    this.#answer();
  }

  #answer(): void {
    if (this.#hasResponded) return;
    this.#hasResponded = true;
    const parts = [...this.#parts.values()];
    if (parts.length === 1) {
      this.#receipt.answerParts(parts.map(whole));
      return;
    }
    for (const { recordIndexes } of parts) if (recordIndexes.length > 1) recordIndexes.sort(ascending);
    this.#receipt.answerParts(parts.sort(byFirstRecord));
  }
}

const ascending = (one: number, other: number): number => one - other;
const byFirstRecord = (one: Part, other: Part): number => (one.recordIndexes[0] ?? 0) - (other.recordIndexes[0] ?? 0);

/** All records went one way, which needs no list of them. */
function whole({ partition, outcome }: Part): WrittenPart {
  return { partition, outcome, recordIndexes: [] };
}
