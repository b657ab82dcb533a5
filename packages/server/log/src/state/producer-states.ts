/**
 * The state of idempotent producers, which ensures that a retried batch is stored only once. Pure.
 *
 * Owns each producer id's epoch and last five batches, and the four ways in which a sequence is rejected. Transactions
 * belong to log-transactions.ts. A coordinator's marker bumps the producer's epoch, which fences late batches of the
 * ended transaction and restarts sequences at 0. A producer's own marker carries the next sequence number and is
 * validated like any other batch. A Kafka producer that keeps its epoch continues its sequence numbers across markers
 * instead (`Continuation`).
 *
 * The state is derived from batch headers in offset order, and every segment end stores a copy. Expiry counts from this
 * broker's last append for the producer rather than from record timestamps, so a producer that replays old data does
 * not expire between two batches.
 */
import {
  BarnabasError,
  FIRST_CONTENT_SEQUENCE,
  REQUEST_MEMORY_MS,
  isCoordinatorsMarker,
  isRequestProducer,
} from '@barnabas/protocol';
import { expiryTime } from '../api/cleanup-time.js';
import type { CleanupTime } from '../api/cleanup-time.js';
import type { BatchHeader } from '@barnabas/protocol';

/** Kafka's limit of requests in flight for an idempotent producer. */
const NUM_BATCHES_TO_RETAIN = 5;
const SEQUENCE_RANGE = 2 ** 31;

export interface ProducedBatch {
  readonly baseSequence: number;
  readonly lastSequence: number;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly timestamp: number;
}

export interface ProducerEntry {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly lastSeenMs: number;
  /** Oldest first, all of this epoch; empty after a control batch raised the epoch. */
  readonly batches: readonly ProducedBatch[];
}

/** A producer whose first batch in this epoch continues the sequence numbers of its earlier transactions. */
export interface Continuation {
  readonly producerId: number;
  /** Batches of earlier epochs were written by a previous producer. */
  readonly sinceEpoch: number;
  /** Whether the log stores the producer's timestamps, which then tell a retry from a new batch. */
  readonly hasCreateTime: boolean;
}

interface OpenTransactions {
  isOpen(producerId: number): boolean;
}

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] };

/** Sequences wrap from 2^31-1 to 0. */
function sequenceAfter(baseSequence: number, records: number): number {
  return (baseSequence + records) % SEQUENCE_RANGE;
}

export class ProducerStates {
  /** Whether an entry has expired since the last segment end, and no checkpoint has been requested for that. */
  hasUnstoredExpiry = false;
  readonly #entries = new Map<number, ProducerEntry>();
  /** Each producer's entry as of its last transaction with batches in this log. Segment ends do not store it. */
  readonly #ended = new Map<number, ProducerEntry>();
  /** The offset of each producer's last coordinator marker that this object has applied. */
  readonly #markerOffsets = new Map<number, number>();
  /** Caches `expiredRequestsEndOffset`. Appends cannot lower it. */
  #expiredRequestsEndOffset: number | undefined;
  /**
   * Requests from this offset on may be recent, even if a later one of their series has replaced their entry. Only
   * expiry advances it. Otherwise:
   *   1. The leader has requests 1 and 2 of a series, and reports everything before request 2 as expired.
   *   2. A follower copies request 1, forgets it, and is elected without request 2.
   *   3. A late copy of request 1 is appended again.
   * It is not stored, so a restored state starts at its oldest entry. Infinity until there is a request.
   */
  #recentRequestsOffset: number;

  constructor(entries: Iterable<ProducerEntry> = [], ended: Iterable<ProducerEntry> = []) {
    for (const entry of ended) this.#ended.set(entry.producerId, entry);
    for (const entry of entries) this.#entries.set(entry.producerId, copyOf(entry));
    this.#recentRequestsOffset = this.#oldestRequestOffset();
  }

  get size(): number {
    return this.#entries.size;
  }

  /** The next append may modify these entries, and the one that `entry` returns. */
  entries(): Iterable<ProducerEntry> {
    return this.#entries.values();
  }

  endedEntries(): Iterable<ProducerEntry> {
    return this.#ended.values();
  }

  entry(producerId: number): ProducerEntry | undefined {
    return this.#entries.get(producerId);
  }

  /** The entry with the producer's last batches before its current epoch, if it is known. */
  endedEntry(producerId: number): ProducerEntry | undefined {
    return this.#ended.get(producerId);
  }

  /** Records an appended batch. `header` has its final offsets. */
  appended(header: BatchHeader, now: number): void {
    if (header.producerId === -1) return;
    const entry = this.#entries.get(header.producerId);
    if (entry === undefined || !advanceInPlace(entry, header, now)) {
      if (isCoordinatorsMarker(header) && entry !== undefined && entry.batches.length > 0) {
        this.#ended.set(header.producerId, entry);
      }
      if (isCoordinatorsMarker(header)) this.#markerOffsets.set(header.producerId, header.baseOffset);
      if (header.baseOffset < this.#recentRequestsOffset && isRequestProducer(header.producerId)) {
        this.#recentRequestsOffset = header.baseOffset;
      }
      this.#entries.set(header.producerId, entryAfter(entry, header, now));
    }
  }

  /** Expires inactive producers, except those with an open transaction. */
  expire(time: CleanupTime, expirationMs: number, transactions?: OpenTransactions): void {
    const [requestsBeforeMs, othersBeforeMs] = [Math.min(expirationMs, REQUEST_MEMORY_MS), expirationMs].map(
      (lifetimeMs) => expiryTime(time, lifetimeMs) - lifetimeMs,
    ) as [number, number];
    for (const [producerId, entry] of this.#entries) {
      const beforeMs = isRequestProducer(producerId) ? requestsBeforeMs : othersBeforeMs;
      if (entry.lastSeenMs > beforeMs || transactions?.isOpen(producerId) === true) continue;
      this.#remove(entry);
    }
  }

  /**
   * Restores the ages that a replay has lost, since it counts every batch as just appended. `known` are the entries that
   * the same log had at `endOffset`. A producer that had written by then and is not among them had expired.
   */
  restoreAges(known: Iterable<ProducerEntry>, endOffset: number, transactions: OpenTransactions): void {
    const before = new Map(Array.from(known, (entry) => [entry.producerId, entry]));
    for (const [producerId, entry] of this.#entries) {
      const earlier = before.get(producerId);
      const lastOffset = Math.max(entry.batches.at(-1)?.lastOffset ?? -1, this.#markerOffsets.get(producerId) ?? -1);
      // An entry without an offset comes from a segment end, which has its age and may be later than `known`.
      if (lastOffset < 0 || lastOffset >= endOffset || transactions.isOpen(producerId)) continue;
      if (earlier === undefined) this.#remove(entry);
      else this.#entries.set(producerId, { ...entry, lastSeenMs: Math.min(entry.lastSeenMs, earlier.lastSeenMs) });
    }
  }

  #remove({ producerId, batches }: ProducerEntry): void {
    this.hasUnstoredExpiry = true;
    this.#entries.delete(producerId);
    this.#ended.delete(producerId);
    this.#markerOffsets.delete(producerId);
    if (isRequestProducer(producerId)) this.#requestExpired(batches.at(-1)?.lastOffset ?? -1);
  }

  /** An offset below which all request ids have expired. */
  expiredRequestsEndOffset(logEndOffset: number): number {
    this.#expiredRequestsEndOffset ??= Math.min(logEndOffset, this.#recentRequestsOffset, this.#oldestRequestOffset());
    return this.#expiredRequestsEndOffset;
  }

  #oldestRequestOffset(): number {
    let offset = Infinity;
    for (const { producerId, batches } of this.#entries.values()) {
      if (isRequestProducer(producerId)) offset = Math.min(offset, batches[0]?.baseOffset ?? offset);
    }
    return offset;
  }

  /**
   * Expires a request id whose batches all lie below the leader's `expiredRequestsEndOffset`. A replica that catches up
   * cannot tell their age itself, because clients choose the timestamps.
   */
  expireRequest({ producerId, isTransactional }: BatchHeader, endOffset: number): void {
    if (!isRequestProducer(producerId) || isTransactional) return;
    const entry = this.#entries.get(producerId);
    if (entry !== undefined && (entry.batches.at(-1)?.lastOffset ?? endOffset) < endOffset) this.#remove(entry);
  }

  /** All earlier batches are at least as old as the expired one. */
  #requestExpired(lastOffset: number): void {
    this.#recentRequestsOffset = Math.max(this.#recentRequestsOffset, lastOffset + 1);
    this.#expiredRequestsEndOffset = undefined;
  }

  /** Returns a checker that validates the batches of one append in order, without changing this state. */
  checker(continuation?: Continuation, isOldestUnacknowledged?: boolean): ProducerChecker {
    return new ProducerChecker(this, continuation, isOldestUnacknowledged);
  }
}

/** Identifies a batch as new, or returns the offsets that a duplicate was originally assigned. */
export type SequenceVerdict = { readonly kind: 'new' } | { readonly kind: 'duplicate'; readonly of: ProducedBatch };

export class ProducerChecker {
  /** The producers' entries after the checked batches, except the last one. Most appends have only one batch. */
  #pending: Map<number, ProducerEntry> | undefined;
  #last: BatchHeader | undefined;

  constructor(
    private readonly states: ProducerStates,
    private readonly continuation?: Continuation,
    private readonly isOldestUnacknowledged = false,
  ) {}

  /**
   * Throws INVALID_PRODUCER_EPOCH, OUT_OF_ORDER_SEQUENCE_NUMBER or UNKNOWN_PRODUCER_ID if the batch must be rejected.
   */
  check(header: BatchHeader): SequenceVerdict {
    if (header.producerId === -1) return { kind: 'new' };
    this.#applyLast();
    const entry = this.#entry(header.producerId);
    const duplicate = entry === undefined ? undefined : findDuplicate(entry, header);
    if (duplicate !== undefined) return { kind: 'duplicate', of: duplicate };
    if (entry !== undefined) checkEpoch(entry, header);
    if (!isCoordinatorsMarker(header)) {
      const { continuation } = this;
      const isFirstOfEpoch = entry?.producerEpoch !== header.producerEpoch || entry.batches.length === 0;
      if (continuation?.producerId === header.producerId && isFirstOfEpoch) {
        checkContinuation(this.states.endedEntry(header.producerId), header, continuation);
      } else if (entry !== undefined) checkSequence(entry, header);
      else if (!this.isOldestUnacknowledged || header.baseSequence < 0) checkFirst(header);
    }
    this.#last = header;
    return { kind: 'new' };
  }

  #entry(producerId: number): ProducerEntry | undefined {
    return this.#pending?.get(producerId) ?? this.states.entry(producerId);
  }

  #applyLast(): void {
    const last = this.#last;
    if (last === undefined) return;
    this.#last = undefined;
    this.#pending ??= new Map();
    this.#pending.set(last.producerId, entryAfter(this.#entry(last.producerId), last, 0));
  }
}

function entryAfter(entry: ProducerEntry | undefined, header: BatchHeader, now: number): ProducerEntry {
  const { producerId, producerEpoch } = header;
  const before = entry !== undefined && entry.producerEpoch === producerEpoch ? entry.batches : [];
  if (isCoordinatorsMarker(header)) return { producerId, producerEpoch, lastSeenMs: now, batches: before };
  const batch: ProducedBatch = {
    baseSequence: header.baseSequence,
    lastSequence: sequenceAfter(header.baseSequence, header.lastOffsetDelta),
    baseOffset: header.baseOffset,
    lastOffset: header.lastOffset,
    timestamp: header.maxTimestamp,
  };
  // Unlike push, concat allocates no spare slots, which would add a third to the entry's memory.
  const batches = before.length === 0 ? [batch] : before.slice(1 - NUM_BATCHES_TO_RETAIN).concat(batch);
  return { producerId, producerEpoch, lastSeenMs: now, batches };
}

/**
 * Reuses the oldest batch of a full entry for the newest. New objects would live long enough to reach V8's old
 * generation, and a broker with many partitions appends a batch for nearly every record.
 */
function advanceInPlace(entry: Mutable<ProducerEntry>, header: BatchHeader, now: number): boolean {
  const batches = entry.batches as Mutable<ProducedBatch>[];
  const batch = batches[0];
  if (batch === undefined || batches.length < NUM_BATCHES_TO_RETAIN) return false;
  if (entry.producerEpoch !== header.producerEpoch || isCoordinatorsMarker(header)) return false;
  for (let index = 1; index < batches.length; index++) batches[index - 1] = batches[index] ?? batch;
  batches[batches.length - 1] = batch;
  batch.baseSequence = header.baseSequence;
  batch.lastSequence = sequenceAfter(header.baseSequence, header.lastOffsetDelta);
  batch.baseOffset = header.baseOffset;
  batch.lastOffset = header.lastOffset;
  batch.timestamp = header.maxTimestamp;
  entry.lastSeenMs = now;
  return true;
}

function copyOf({ producerId, producerEpoch, lastSeenMs, batches }: ProducerEntry): ProducerEntry {
  return { producerId, producerEpoch, lastSeenMs, batches: batches.map((batch) => ({ ...batch })) };
}

function findDuplicate(entry: ProducerEntry, header: BatchHeader): ProducedBatch | undefined {
  if (isCoordinatorsMarker(header) || header.producerEpoch !== entry.producerEpoch) return undefined;
  if (header.baseSequence === nextSequence(entry)) return undefined;
  const lastSequence = sequenceAfter(header.baseSequence, header.lastOffsetDelta);
  return entry.batches.find(
    (batch) => batch.baseSequence === header.baseSequence && batch.lastSequence === lastSequence,
  );
}

// An unknown producer must start at sequence 0, unless the sender knows that no earlier batch can follow. Kafka accepts
// any sequence since KIP-360, but that would allow this:
//   1. A producer pipelines batches 0 and 1. Batch 0 arrives while there is no leader and is rejected.
//   2. The election ends. Batch 1 arrives and becomes this producer's first.
//   3. Batch 0 is retried, and is either rejected permanently or stored after batch 1 under another epoch.
function checkFirst(header: BatchHeader): void {
  const { producerId, baseSequence } = header;
  if (baseSequence === 0 || hasContentSequence(header)) return;
  throw new BarnabasError(
    'UNKNOWN_PRODUCER_ID',
    `Producer ${producerId} is unknown to this partition and sent sequence ${baseSequence} instead of 0. Retry after the preceding batch, or start over with a new epoch.`,
    { producerId, baseSequence },
  );
}

/** The batch of a request id is the only one of its epoch, and its sequence number is a checksum. */
function hasContentSequence({ producerId, baseSequence }: BatchHeader): boolean {
  return isRequestProducer(producerId) && baseSequence >= FIRST_CONTENT_SEQUENCE;
}

function checkEpoch(entry: ProducerEntry, header: BatchHeader): void {
  if (header.producerEpoch >= entry.producerEpoch) return;
  throw new BarnabasError(
    'INVALID_PRODUCER_EPOCH',
    `Producer ${header.producerId} with epoch ${header.producerEpoch} has been fenced by epoch ${entry.producerEpoch}. Restart the producer.`,
    { producerId: header.producerId, producerEpoch: header.producerEpoch, currentEpoch: entry.producerEpoch },
  );
}

function nextSequence({ batches }: ProducerEntry): number {
  const last = batches.at(-1);
  return last === undefined ? 0 : sequenceAfter(last.lastSequence, 1);
}

function checkSequence(entry: ProducerEntry, header: BatchHeader): void {
  if (header.producerEpoch > entry.producerEpoch && hasContentSequence(header)) return;
  const expected = header.producerEpoch === entry.producerEpoch ? nextSequence(entry) : 0;
  if (header.baseSequence !== expected) throw outOfOrder(header, expected);
}

/** Accepts any sequence if the producer's earlier batches are not known, as Kafka does. */
function checkContinuation(ended: ProducerEntry | undefined, header: BatchHeader, continuation: Continuation): void {
  if (ended === undefined || ended.producerEpoch < continuation.sinceEpoch) return;
  const expected = nextSequence(ended);
  if (header.baseSequence === expected) return;
  const earlier = ended.batches.find(({ baseSequence }) => baseSequence === header.baseSequence);
  if (earlier === undefined) throw outOfOrder(header, expected);
  // kafkajs reuses the sequence numbers of a batch whose response it did not get, even if the batch was written.
  if (continuation.hasCreateTime && earlier.timestamp !== header.maxTimestamp) return;
  throw new BarnabasError(
    'INVALID_TXN_STATE',
    `The batch of producer ${header.producerId} with sequence ${header.baseSequence} belongs to a transaction that has ended. Restart the producer if the batch is new.`,
    { producerId: header.producerId, baseSequence: header.baseSequence },
  );
}

function outOfOrder(header: BatchHeader, expected: number): BarnabasError {
  return new BarnabasError(
    'OUT_OF_ORDER_SEQUENCE_NUMBER',
    `Out-of-order sequence from producer ${header.producerId}: received ${header.baseSequence}, expected ${expected}. An earlier batch is missing.`,
    { producerId: header.producerId, baseSequence: header.baseSequence, expected },
  );
}
