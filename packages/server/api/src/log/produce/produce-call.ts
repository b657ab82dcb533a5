/**
 * One in-flight produce request. Collects the results of its entries, and charges each entry's memory to the caller
 * until the entry is written or rejected.
 */
import type { Clock, Span, Timer } from '@barnabas/common';
import { errorToProto } from '@barnabas/protocol';
import type { ErrorName, v1 } from '@barnabas/protocol';
import type { ByteAccount } from './write-budget.js';
import type { Receipt, WriteOutcome, Writer, WrittenPart } from './write-port.js';

export type Answer = (response: v1.ProduceResponse) => void;

/** The options for submitting a request. */
export interface Submission {
  readonly writer: Writer;
  readonly account: ByteAccount;
  /** The request came over the network, so no in-process caller holds its buffer and the log may retain it. */
  readonly ownsBuffers: boolean;
  /** Monotonic. */
  readonly startedMs: number;
  /** The time from `startedMs` until the response is due. Default: the request's timeout. */
  readonly timeoutMs?: number;
  /** Called once, when every entry has its result. */
  readonly done: Answer;
  /** Receives partial results once the request has become slow. */
  readonly early?: Answer | undefined;
  /** The trace context of the call. */
  readonly traceparent?: string | undefined;
}

/** Receives partial responses, and calls back when a request has become slow, no sooner than the next turn. */
export interface Early {
  readonly answer: Answer;
  whenSlow(then: () => void): Timer;
}

export interface ProduceMetrics {
  /**
   * Reports the result for `records` of one topic, which were written unless there is an error. `bytes` is the entry's
   * size.
   */
  recordEntryResponse(topic: string, error: ErrorName | undefined, bytes: number): void;
  /** The time from a request's arrival to its response. */
  recordRequestTime(ms: number): void;
  /** For a successful entry: the time until the local write, and from then until it was replicated. */
  recordEntryTime?(localMs: number, remoteMs: number): void;
}

export class ProduceCall {
  #results: v1.ProduceResult[] = [];
  #isSorted = true;
  #missing: number;
  /** Runs while there are partial results that the client would accept early. */
  #timer: Timer | undefined;

  constructor(
    entries: number,
    /** Called once, with all results that have not been passed to `early`. */
    private readonly done: Answer,
    private readonly early: Early | undefined,
  ) {
    this.#missing = entries;
  }

  add(result: v1.ProduceResult): void {
    const results = this.#results;
    if (results.length > 0 && result.entry < (results[results.length - 1] as v1.ProduceResult).entry)
      this.#isSorted = false;
    results.push(result);
  }

  /** All results of one more entry have been added. */
  entryDone(): void {
    this.#missing -= 1;
    if (this.#missing === 0) {
      this.#timer?.cancel();
      this.done(this.#take());
    } else {
      this.#timer ??= this.early?.whenSlow(() => {
        this.#timer = undefined;
        this.early?.answer(this.#take());
      });
    }
  }

  #take(): v1.ProduceResponse {
    const results = this.#results;
    if (!this.#isSorted) results.sort((one, other) => one.entry - other.entry);
    this.#results = [];
    this.#isSorted = true;
    return { results };
  }
}

/** One in-flight entry. Holds no reference to the request, which may be large. */
export class EntryReceipt implements Receipt {
  readonly #topic: string;
  readonly #partition: number;
  readonly #startedMs: number;
  #writtenMs: number | undefined;
  #isKept = false;

  constructor(
    private readonly call: ProduceCall,
    private readonly index: number,
    { topic, partition }: v1.ProduceEntry,
    private readonly bytes: number,
    private readonly account: ByteAccount,
    private readonly metrics: ProduceMetrics,
    private readonly clock: Pick<Clock, 'monotonic'>,
    private readonly span: Span | undefined,
  ) {
    this.#startedMs = clock.monotonic();
    this.#topic = topic;
    this.#partition = partition ?? -1;
    account.take(bytes);
  }

  appended(): void {
    this.#isKept = true;
  }

  written(): void {
    this.#writtenMs = this.clock.monotonic();
    this.account.release(this.bytes);
  }

  answer(outcome: WriteOutcome): void {
    this.#release();
    if (outcome.kind === 'appended') this.#took();
    this.span?.end(outcome.kind === 'refused' ? outcome.error.errorName : undefined);
    this.#count(outcome);
    this.call.add(this.#result(this.#partition, outcome, []));
    this.call.entryDone();
  }

  respondToParts(parts: readonly WrittenPart[]): void {
    this.#release();
    const failed = this.span && parts.find(({ outcome }) => outcome.kind === 'refused')?.outcome;
    this.span?.end(failed?.kind === 'refused' ? failed.error.errorName : undefined);
    let isCounted = false;
    for (const { partition, outcome, recordIndexes } of parts) {
      // The entry is written once, however many partitions its records went to.
      if (outcome.kind === 'refused' || !isCounted) this.#count(outcome);
      isCounted ||= outcome.kind === 'appended';
      this.call.add(this.#result(partition, outcome, recordIndexes as number[]));
    }
    this.call.entryDone();
  }

  #took(): void {
    const now = this.clock.monotonic();
    const writtenMs = this.#writtenMs ?? now;
    this.metrics.recordEntryTime?.(writtenMs - this.#startedMs, now - writtenMs);
    if (this.span === undefined || this.#writtenMs === undefined) return;
    this.span.part('write', this.#startedMs, writtenMs);
    if (now > writtenMs) this.span.part('replicate', writtenMs, now);
  }

  /** Memory that is retained after the response is released once the entry is written. */
  #release(): void {
    if (!this.#isKept) this.account.release(this.bytes);
  }

  #count(outcome: WriteOutcome): void {
    const error = outcome.kind === 'refused' ? outcome.error.errorName : undefined;
    this.metrics.recordEntryResponse(this.#topic, error, this.bytes);
  }

  #result(partition: number, outcome: WriteOutcome, recordIndexes: number[]): v1.ProduceResult {
    const error = outcome.kind === 'refused' ? outcome.error : undefined;
    const place = outcome.kind === 'refused' ? NOWHERE : outcome;
    return {
      entry: this.index,
      topic: this.#topic,
      partition,
      baseOffset: place.baseOffset,
      logAppendTimeMs: place.logAppendTimeMs,
      logStartOffset: place.logStartOffset,
      error: error && errorToProto(error),
      recordIndexes,
    };
  }
}

const NOWHERE = { baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1 };
