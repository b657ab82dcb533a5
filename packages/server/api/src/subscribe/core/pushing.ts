/**
 * Splits fetched records into parcels (one message each) while there is credit, serving partitions round-robin.
 *
 * With at-most-once delivery, a parcel consumes its credit and is held until the position after it is committed. Only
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
import type { FetchedRecords, Parcel, Push } from './types.js';
import type { BarnabasError } from '@barnabas/protocol';

/** The limit on bytes that wait for a commit at one time. */
const MAX_HELD_BYTES = 1024 * 1024;
const MAX_HELD_PARCELS = 256;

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

  /** The next parcel to write, if there is one now. */
  next(nowMs: number): Push | undefined {
    if (this.#state.isAtMostOnce) return this.#nextHeld(nowMs);
    for (;;) {
      const owned = this.#turn();
      if (owned === undefined) return undefined;
      const parcel = this.#take(owned);
      if (parcel === undefined) continue;
      return this.#push(owned, parcel, nowMs);
    }
  }

  /** With at-most-once delivery: holds the next records whose position can be committed. */
  hold(): void {
    let { bytes, parcels } = this.#heldInAll();
    while (bytes < MAX_HELD_BYTES && parcels < MAX_HELD_PARCELS) {
      const owned = this.#turn();
      if (owned === undefined) return;
      const parcel = this.#take(owned);
      if (parcel === undefined) continue;
      owned.held.push({ parcel, isCommitted: false });
      bytes += parcel.bytes;
      parcels += 1;
    }
  }

  #nextHeld(nowMs: number): Push | undefined {
    for (const owned of this.#state.partitions) {
      const [held] = owned.held;
      if (held?.isCommitted !== true || !mayPush(owned)) continue;
      owned.held.shift();
      return this.#push(owned, held.parcel, nowMs);
    }
    return undefined;
  }

  #push(owned: OwnedPartition, parcel: Parcel, nowMs: number): Push {
    this.#state.pushed(owned, parcel, nowMs);
    if (owned.fetched.length === 0 && owned.held.length === 0) this.#ports.onDrained(owned, nowMs);
    return { partition: owned, parcel };
  }

  /** The next partition to serve; undefined while there is no credit. */
  #turn(): OwnedPartition | undefined {
    while (this.#state.credits.isOpen && !this.#state.isClosing) {
      const owned = this.#line.shift();
      if (owned === undefined) return undefined;
      owned.isInLine = false;
      if (mayPush(owned) && owned.fetched.length > 0) return owned;
    }
    return undefined;
  }

  #take(owned: OwnedPartition): Parcel | undefined {
    const records = owned.fetched[0] as FetchedRecords;
    let parcel: Parcel | undefined;
    try {
      parcel = records.take(this.#state.credits.limits);
    } catch (error) {
      // Invariant violations propagate. A named error comes from the log.
      const refusal = namedError(error);
      this.discard(owned);
      this.#ports.onUnreadable(owned, refusal);
      return undefined;
    }
    this.#state.credits.take(parcel);
    owned.position = parcel.nextOffset;
    owned.positionEpoch = parcel.leaderEpoch;
    if (records.isDone) {
      owned.fetched.shift();
      this.#state.emit({ kind: 'drop', records });
    }
    this.enter(owned);
    return parcel;
  }

  #heldInAll(): { bytes: number; parcels: number } {
    let bytes = 0;
    let parcels = 0;
    for (const owned of this.#state.partitions) {
      bytes += owned.heldBytes;
      parcels += owned.held.length;
    }
    return { bytes, parcels };
  }
}

function mayPush(owned: OwnedPartition): boolean {
  return owned.isTold && !owned.isPaused && owned.revocation === undefined;
}

function namedError(error: unknown): BarnabasError {
  const named = toBarnabasError(error);
  if (named !== error) throw error;
  return named;
}
