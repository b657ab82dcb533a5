/**
 * Splits fetched records into chunks (one message each) while there is credit, serving partitions round-robin.
 *
 * With at-most-once delivery, a chunk consumes its credit and is held until the position after it is committed. Only
 * then is it pushed. The amount held is bounded regardless of the credit.
 *
 * Invariants:
 *   PU1  a record is pushed at most once per generation of its partition, in offset order
 *   PU2  nothing is pushed for a partition that is paused, revoked, or not yet announced to the client
 *   PU3  with at-most-once delivery, a record is pushed only after its position is committed
 */
import { toBarnabasError } from '@barnabas/protocol';
import type { OwnedPartition } from './owned-partition.js';
import type { SessionState } from './session-state.js';
import type { FetchedRecords, RecordChunk, Push } from './types.js';
import type { BarnabasError } from '@barnabas/protocol';

/** The limit on bytes that wait for a commit at one time. */
const MAX_HELD_BYTES = 1024 * 1024;
const MAX_HELD_CHUNKS = 256;

export interface PushingPorts {
  /** A batch is unreadable, so the partition delivers no more records. */
  onUnreadable(owned: OwnedPartition, error: BarnabasError): void;
  /** All that was fetched has been pushed. */
  onDrained(owned: OwnedPartition, nowMs: number): void;
}

export class Pushing {
  readonly #state: SessionState;
  readonly #ports: PushingPorts;
  /** The partitions that have fetched records. */
  #line: OwnedPartition[] = [];

  constructor(state: SessionState, ports: PushingPorts) {
    this.#state = state;
    this.#ports = ports;
  }

  add(owned: OwnedPartition, records: FetchedRecords): void {
    owned.fetched.push(records);
    this.enter(owned);
  }

  /** Queues a partition that has received records, or may resume. */
  enter(owned: OwnedPartition): void {
    if (owned.isInLine || !mayPush(owned) || owned.fetched.length === 0) return;
    owned.isInLine = true;
    this.#line.push(owned);
  }

  /** Drops the partition's fetched records. */
  discard(owned: OwnedPartition): void {
    for (const records of owned.fetched) this.#state.emit({ kind: 'drop', records });
    owned.fetched = [];
  }

  /** The next chunk to write, if there is one now. */
  next(nowMs: number): Push | undefined {
    if (this.#state.isAtMostOnce) return this.#nextHeld(nowMs);
    for (;;) {
      const owned = this.#nextPartition();
      if (owned === undefined) return undefined;
      const chunk = this.#take(owned);
      if (chunk === undefined) continue;
      return this.#push(owned, chunk, nowMs);
    }
  }

  /** With at-most-once delivery: holds the next records whose position can be committed. */
  hold(): void {
    let { bytes, chunks } = this.#heldInAll();
    while (bytes < MAX_HELD_BYTES && chunks < MAX_HELD_CHUNKS) {
      const owned = this.#nextPartition();
      if (owned === undefined) return;
      const chunk = this.#take(owned);
      if (chunk === undefined) continue;
      owned.held.push({ chunk, isCommitted: false });
      bytes += chunk.bytes;
      chunks += 1;
    }
  }

  #nextHeld(nowMs: number): Push | undefined {
    for (const owned of this.#state.partitions) {
      const [held] = owned.held;
      if (held?.isCommitted !== true || !mayPush(owned)) continue;
      owned.held.shift();
      return this.#push(owned, held.chunk, nowMs);
    }
    return undefined;
  }

  #push(owned: OwnedPartition, chunk: RecordChunk, nowMs: number): Push {
    this.#state.pushed(owned, chunk, nowMs);
    if (owned.fetched.length === 0 && owned.held.length === 0) this.#ports.onDrained(owned, nowMs);
    return { partition: owned, chunk };
  }

  /** The next partition to serve; undefined while there is no credit. */
  #nextPartition(): OwnedPartition | undefined {
    while (this.#state.credits.isOpen && !this.#state.isClosing) {
      const owned = this.#line.shift();
      if (owned === undefined) return undefined;
      owned.isInLine = false;
      if (mayPush(owned) && owned.fetched.length > 0 && owned.fetched[0]?.isDecompressing !== true) return owned;
    }
    return undefined;
  }

  #take(owned: OwnedPartition): RecordChunk | undefined {
    const records = owned.fetched[0] as FetchedRecords;
    let chunk: RecordChunk | undefined;
    try {
      chunk = records.take(this.#state.credits.limits);
    } catch (error) {
      // Invariant violations propagate. A named error comes from the log.
      const rejection = namedError(error);
      this.discard(owned);
      this.#ports.onUnreadable(owned, rejection);
      return undefined;
    }
    this.#state.credits.take(chunk);
    owned.position = chunk.nextOffset;
    owned.positionEpoch = chunk.leaderEpoch;
    if (records.isDone) {
      owned.fetched.shift();
      this.#state.emit({ kind: 'drop', records });
    }
    this.enter(owned);
    return chunk;
  }

  #heldInAll(): { bytes: number; chunks: number } {
    let bytes = 0;
    let chunks = 0;
    for (const owned of this.#state.partitions) {
      bytes += owned.heldBytes;
      chunks += owned.held.length;
    }
    return { bytes, chunks };
  }
}

function mayPush(owned: OwnedPartition): boolean {
  return owned.isAnnounced && !owned.isPaused && owned.revocation === undefined;
}

function namedError(error: unknown): BarnabasError {
  const named = toBarnabasError(error);
  if (named !== error) throw error;
  return named;
}
