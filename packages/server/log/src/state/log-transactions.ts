/**
 * A log's transaction state: the open transactions, the decided ones whose markers are not yet committed, and the
 * aborted ones. Pure, and derived from batches in offset order. Protocol: docs/protocols/transactions.md, section 4.
 *
 * Readers treat a transaction as undecided until its marker is below the high watermark. The last stable offset is the
 * first offset of the earliest undecided transaction.
 *
 * Aborted transactions are listed in the segment end of the segment that contains their markers. Memory holds the list
 * for the active segment and, for each older segment, the location of its list and the lowest offset that it covers.
 */
import { firstNotBefore } from '@barnabas/common';
import { RecordReader, isCoordinatorsMarker, readControlRecord } from '@barnabas/protocol';
import type { BatchHeader, TransactionOutcome } from '@barnabas/protocol';

export interface OpenTransaction {
  readonly producerId: number;
  readonly firstOffset: number;
}

export interface AbortedTransaction extends OpenTransaction {
  /** The offset of the transaction's marker. */
  readonly lastOffset: number;
}

/** A closed segment with markers of aborted transactions. */
export interface AbortedSegment {
  readonly endOffset: number;
  /** The lowest first offset of those transactions, which may be in an earlier segment. */
  readonly firstOffset: number;
}

/** The transaction state stored in a segment end. */
export interface TransactionsAtEnd {
  readonly open: readonly OpenTransaction[];
  /** The aborted transactions whose markers are in this segment. */
  readonly aborted: readonly AbortedTransaction[];
  /** The segments with aborted transactions, up to and including this one. */
  readonly segments: readonly AbortedSegment[];
}

export type TransactionLists = Pick<TransactionsAtEnd, 'open' | 'aborted'>;

/** The whole transaction state. `aborted` lists those of the active segment. */
export interface TransactionsSnapshot extends TransactionsAtEnd {
  readonly decided: readonly AbortedTransaction[];
}

/** The number of closed segments whose lists stay in memory, because their segment ends may still be in flight. */
const MAX_CACHED_LISTS = 16;

export class LogTransactions {
  /** First offsets by producer, the lowest first. */
  readonly #open = new Map<number, number>();
  /** Decided transactions whose markers may not be committed yet, in marker order. */
  #decided: AbortedTransaction[] = [];
  #aborted: AbortedTransaction[] = [];
  #segments: AbortedSegment[];
  readonly #lists = new Map<number, readonly AbortedTransaction[]>();

  constructor(end?: TransactionsAtEnd) {
    for (const { producerId, firstOffset } of end?.open ?? []) this.#open.set(producerId, firstOffset);
    this.#segments = [...(end?.segments ?? [])];
  }

  static from(snapshot: TransactionsSnapshot): LogTransactions {
    const transactions = new LogTransactions(snapshot);
    transactions.#decided = [...snapshot.decided];
    transactions.#aborted = [...snapshot.aborted];
    return transactions;
  }

  snapshot(): TransactionsSnapshot {
    return { open: this.open, aborted: this.#aborted, segments: this.#segments, decided: this.#decided };
  }

  /** The open transactions, by ascending first offset. */
  get open(): readonly OpenTransaction[] {
    return [...this.#open].map(([producerId, firstOffset]) => ({ producerId, firstOffset }));
  }

  /** Whether the producer has a transaction open in this log. */
  isOpen(producerId: number): boolean {
    return this.#open.has(producerId);
  }

  /** The first offset of the producer's open transaction, or -1 if it has none. */
  startOf(producerId: number): number {
    return this.#open.get(producerId) ?? -1;
  }

  /** Records an appended batch. `outcome` is set for a marker. */
  appended({ producerId, baseOffset, isTransactional, isControl }: BatchHeader, outcome?: TransactionOutcome): void {
    if (!isTransactional) return;
    const firstOffset = this.#open.get(producerId);
    if (!isControl) {
      if (firstOffset === undefined) this.#open.set(producerId, baseOffset);
      return;
    }
    if (outcome === undefined || firstOffset === undefined) return;
    this.#open.delete(producerId);
    const ended = { producerId, firstOffset, lastOffset: baseOffset };
    this.#decided.push(ended);
    if (outcome === 'abort') this.#aborted.push(ended);
  }

  /** The exclusive upper bound for read_committed readers. */
  lastStableOffset(highWatermark: number): number {
    if (this.#open.size === 0 && this.#decided.length === 0) return highWatermark;
    const [firstOpen = highWatermark] = this.#open.values();
    let stable = Math.min(highWatermark, firstOpen);
    for (const { firstOffset, lastOffset } of this.#decided) {
      if (lastOffset >= highWatermark) stable = Math.min(stable, firstOffset);
    }
    return stable;
  }

  /** Forgets the markers below the new high watermark, which are committed. */
  committed(highWatermark: number): void {
    const first = this.#decided[0];
    if (first === undefined || first.lastOffset >= highWatermark) return;
    this.#decided = this.#decided.filter(({ lastOffset }) => lastOffset >= highWatermark);
  }

  /** Closes the active segment at the offset. Returns undefined if there is no state to store. */
  closeSegment(endOffset: number, logStartOffset: number): TransactionsAtEnd | undefined {
    const aborted = this.#aborted;
    this.#aborted = [];
    this.#segments = this.#segments.filter((segment) => segment.endOffset > logStartOffset);
    if (aborted.length > 0) {
      const firstOffset = aborted.reduce((lowest, one) => Math.min(lowest, one.firstOffset), endOffset);
      this.#segments.push({ endOffset, firstOffset });
      this.#lists.set(endOffset, aborted);
      const [oldest] = this.#lists.keys();
      if (this.#lists.size > MAX_CACHED_LISTS && oldest !== undefined) this.#lists.delete(oldest);
    }
    const { open } = this;
    if (open.length + this.#segments.length === 0) return undefined;
    return { open, aborted, segments: this.#segments };
  }

  /** Compaction has shortened the lists of these closed segments, given by end offset. */
  shortenLists(lists: ReadonlyMap<number, TransactionLists>): void {
    this.#segments = this.#segments.filter(({ endOffset }) => lists.get(endOffset)?.aborted.length !== 0);
    for (const endOffset of lists.keys()) this.#lists.delete(endOffset);
  }

  /**
   * Finds the aborted transactions that overlap the range. `known` are in memory; `onDisk` lists the segment ends
   * that hold the rest.
   */
  abortedIn(from: number, to: number): { readonly known: AbortedTransaction[]; readonly onDisk: number[] } {
    const known = overlapping(this.#aborted, from, to);
    const onDisk: number[] = [];
    for (const { endOffset, firstOffset } of this.#segments) {
      if (endOffset <= from || firstOffset >= to) continue;
      const list = this.#lists.get(endOffset);
      if (list === undefined) onDisk.push(endOffset);
      else for (const one of overlapping(list, from, to)) known.push(one);
    }
    return { known, onDisk };
  }
}

/** The transactions that overlap the range. The list is in marker order, so a read at its end visits few. */
function overlapping(aborted: readonly AbortedTransaction[], from: number, to: number): AbortedTransaction[] {
  return aborted
    .slice(firstNotBefore(aborted, ({ lastOffset }) => lastOffset < from))
    .filter(({ firstOffset }) => firstOffset < to);
}

/** Returns a predicate for batches of aborted transactions, efficient for many transactions and batches. */
export function abortedBatches(aborted: readonly AbortedTransaction[]): (header: BatchHeader) => boolean {
  const byProducer = new Map<number, AbortedTransaction[]>();
  for (const one of aborted) {
    const others = byProducer.get(one.producerId);
    if (others === undefined) byProducer.set(one.producerId, [one]);
    else others.push(one);
  }
  for (const transactions of byProducer.values()) transactions.sort((a, b) => a.lastOffset - b.lastOffset);
  return ({ producerId, baseOffset, isTransactional, isControl }) => {
    const transactions = isTransactional && !isControl ? byProducer.get(producerId) : undefined;
    if (transactions === undefined) return false;
    // Find the first marker after the batch. One producer's transactions never overlap.
    const next = transactions[firstNotBefore(transactions, ({ lastOffset }) => lastOffset <= baseOffset)];
    return (next?.firstOffset ?? Infinity) <= baseOffset;
  };
}

/** The outcome in a transaction marker, or undefined for any other batch. */
export function outcomeOf(header: BatchHeader, bytes: Buffer): TransactionOutcome | undefined {
  if (!header.isControl || !header.isTransactional || header.recordCount === 0) return undefined;
  const control = readControlRecord(new RecordReader(bytes).read());
  return control.kind === 'other' ? undefined : control.kind;
}

/**
 * Whether a producer's batch shows that its open transaction has ended without a marker in this log. A coordinator's
 * marker has the epoch after the transaction's, and later batches follow it.
 */
export function followsLostMarker(openEpoch: number, header: BatchHeader): boolean {
  return header.producerEpoch > openEpoch + (isCoordinatorsMarker(header) ? 1 : 0);
}
