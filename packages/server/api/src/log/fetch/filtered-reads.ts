/**
 * Adds record filters to a node's reads. Data that a leader has filtered already passes through.
 *
 * Invariants:
 *   FRE1  the client's credit pays only for the bytes that it receives
 *   FRE2  filtering gives up the event loop after TURN_BYTES, so a filter that matches nothing starves no other stream
 *   FRE3  a position that has only skipped records is reported within HOLD_MS, and before the subscription ends. The
 *         delay keeps a stream of small writes from causing a message each
 *   FRE4  while a large message is filtered in slices, later messages wait in order
 */
import { runSliced } from '@barnabas/common';
import type { ServerTimers, Steps, Timer } from '@barnabas/common';
import { checkFilter, filterBatchesInSteps } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { Caller, StreamMemory } from '@barnabas/rpc';
import type { SharedWork } from '../../fan-out/shared-work.js';
import type { LogReads, PartitionRead, PartitionReads, ReadSink } from './port.js';
import { filterInWorker } from '@barnabas/protocol/large-batches';

const TURN_BYTES = 256 * 1024;
const HOLD_MS = 500;
/** A reader that is catching up learns its position without the delay. */
const HOLD_BYTES = 64 * 1024;

interface Filtering {
  readonly filter: v1.RecordFilter;
  /** The latest message without records, which has not been sent yet. */
  held: v1.FetchResponse | undefined;
  /** The bytes scanned since the last message. */
  skippedBytes: number;
}

export class FilteredReads implements PartitionReads {
  readonly #reads: PartitionReads;
  readonly #sink: ReadSink;
  readonly #timers: ServerTimers;
  readonly #checkCrcs: boolean;
  readonly #filterings = new Map<number, Filtering>();
  /** Credit that was spent on removed records, and is returned in the next turn. */
  #refund = 0;
  #turnBytes = 0;
  #isSinkFull = false;
  /** The messages that are being filtered in slices, or wait for one that is (FRE4). */
  #suspended = 0;
  #isClosed = false;
  #nextTurn: Timer | undefined;
  #holdTimer: Timer | undefined;

  constructor(log: LogReads, sink: ReadSink, caller: Caller | undefined, memory: StreamMemory) {
    this.#sink = sink;
    this.#timers = log.timers;
    this.#checkCrcs = log.isRouted;
    this.#reads = log.open((message, release, work) => this.#receive(message, release, work), caller, memory);
  }

  get credit(): number {
    return this.#reads.credit + this.#refund;
  }

  read(request: v1.FetchSubscribe): PartitionRead {
    const { subscriptionId, filter } = request;
    if (filter === undefined) return this.#reads.read(request);
    checkFilter(filter);
    const filtering: Filtering = { filter, held: undefined, skippedBytes: 0 };
    this.#filterings.set(subscriptionId, filtering);
    const forget = (): void => {
      if (this.#filterings.get(subscriptionId) === filtering) this.#filterings.delete(subscriptionId);
    };
    try {
      const read = this.#reads.read(request);
      return {
        close: () => {
          forget();
          read.close();
        },
      };
    } catch (error) {
      forget();
      throw error;
    }
  }

  grant(bytes: number): void {
    this.#reads.grant(bytes);
  }

  drained(): void {
    this.#isSinkFull = false;
    if (this.#turnBytes < TURN_BYTES && this.#suspended === 0) this.#reads.drained();
  }

  close(): void {
    this.#isClosed = true;
    this.#nextTurn?.cancel();
    this.#holdTimer?.cancel();
    this.#filterings.clear();
    this.#reads.close();
  }

  #receive(message: v1.FetchResponse, release: (() => void) | undefined, work?: SharedWork): boolean {
    const filtering = this.#filterings.get(message.subscriptionId);
    if (filtering === undefined) return this.#send(message, release, work);
    const mayContinue = runSliced(this.#timers, this.#filter(filtering, message, release), this);
    if (typeof mayContinue === 'boolean') return mayContinue;
    this.#suspended += 1;
    void mayContinue.then(() => {
      this.#suspended -= 1;
      if (!this.#isSinkFull && !this.#isClosed) this.drained();
    });
    return false;
  }

  *#filter(filtering: Filtering, message: v1.FetchResponse, release: (() => void) | undefined): Steps<boolean> {
    const isOpen = (): boolean => this.#filterings.get(message.subscriptionId) === filtering;
    if (!isOpen()) return this.#discard(message, release);
    if (message.ended || message.batches.length === 0 || message.filtered === true) {
      if (message.ended) this.#filterings.delete(message.subscriptionId);
      this.#sendHeld(filtering);
      return this.#send(message, release);
    }
    const steps = filterBatchesInSteps(message.batches, filtering.filter, this.#checkCrcs, (batch, filter) =>
      filterInWorker(this.#timers, batch, filter),
    );
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) {
      yield step.value;
      if (!isOpen()) return this.#discard(message, release);
    }
    const { batches, isEmpty, scannedBytes } = step.value;
    const filtered = { ...message, batches, filtered: true };
    this.#refund += Math.max(0, message.batches.length - batches.length) + (filtering.held?.batches.length ?? 0);
    this.#turnBytes += scannedBytes;
    this.#nextTurn ??= this.#timers.after(0, () => this.#beginTurn());
    filtering.skippedBytes += scannedBytes;
    filtering.held = filtered;
    if (isEmpty && filtering.skippedBytes < HOLD_BYTES) {
      this.#holdTimer ??= this.#timers.after(HOLD_MS, () => {
        this.#holdTimer = undefined;
        for (const one of [...this.#filterings.values()]) this.#sendHeld(one);
      });
      release?.();
    } else this.#sendHeld(filtering, release);
    return !this.#isSinkFull && this.#turnBytes < TURN_BYTES;
  }

  /** The subscription was closed while its message was waiting. */
  #discard({ batches }: v1.FetchResponse, release: (() => void) | undefined): boolean {
    release?.();
    if (!this.#isClosed && batches.length > 0) this.#reads.grant(batches.length);
    return true;
  }

  #sendHeld(filtering: Filtering, release?: () => void): void {
    const { held } = filtering;
    if (held === undefined) return;
    filtering.held = undefined;
    filtering.skippedBytes = 0;
    this.#send(held, release);
  }

  #send(message: v1.FetchResponse, release: (() => void) | undefined, work?: SharedWork): boolean {
    if (!this.#sink(message, release, work)) this.#isSinkFull = true;
    return !this.#isSinkFull;
  }

  #beginTurn(): void {
    const [refund, wasPaused] = [this.#refund, this.#turnBytes >= TURN_BYTES];
    this.#nextTurn = undefined;
    this.#refund = 0;
    this.#turnBytes = 0;
    if (refund > 0) this.#reads.grant(refund);
    if (wasPaused && !this.#isSinkFull) this.drained();
  }
}
