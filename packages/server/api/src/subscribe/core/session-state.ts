/**
 * The state that the parts of a subscription share: partitions, credit and pending effects. Makes no decisions itself.
 *
 * Invariant: each generation in `byGeneration` is the current generation of exactly one partition, the one it maps to.
 */
import { Credits } from './credits.js';
import type { OwnedPartition } from './owned-partition.js';
import { OwnedPartitions } from './owned-partitions.js';
import type { Effect, RecordChunk, ServerMessage, SubscriptionSettings } from './types.js';

export class SessionState {
  readonly partitions = new OwnedPartitions();
  readonly byGeneration = new Map<number, OwnedPartition>();
  readonly credits: Credits;
  memberEpoch = 0;
  /** The client has closed its side or was too slow, so nothing more is pushed. */
  isClosing = false;
  #effects: Effect[] = [];
  #generations = 0;
  #unacknowledgedRecords = 0;
  /** When the client last sent a message, or received a record while it had none outstanding. */
  lastSignMs = 0;

  constructor(readonly settings: SubscriptionSettings) {
    this.credits = new Credits(settings.credit);
  }

  get isAtMostOnce(): boolean {
    return this.settings.delivery === 'at-most-once';
  }

  get autoCommits(): boolean {
    return this.settings.autoCommitIntervalMs !== undefined;
  }

  get unacknowledgedRecords(): number {
    return this.#unacknowledgedRecords;
  }

  emit(effect: Effect): void {
    this.#effects.push(effect);
  }

  send(message: ServerMessage): void {
    this.#effects.push({ kind: 'send', message });
  }

  get hasEffects(): boolean {
    return this.#effects.length > 0;
  }

  takeEffects(): readonly Effect[] {
    if (this.#effects.length === 0) return NONE;
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /** Starts a new generation. Results from earlier generations are dropped from now on. */
  newGeneration(owned: OwnedPartition): number {
    this.endGeneration(owned);
    owned.generation = ++this.#generations;
    this.byGeneration.set(owned.generation, owned);
    return owned.generation;
  }

  endGeneration(owned: OwnedPartition): void {
    this.byGeneration.delete(owned.generation);
    owned.generation = 0;
  }

  /** Records that the chunk was sent and its credit consumed. */
  pushed(owned: OwnedPartition, chunk: RecordChunk, nowMs: number): void {
    if (this.#unacknowledgedRecords === 0) this.lastSignMs = nowMs;
    owned.pushedUntil = chunk.nextOffset;
    owned.unacknowledged.add(chunk, chunk.nextOffset);
    this.#unacknowledgedRecords += chunk.records;
  }

  acknowledge(owned: OwnedPartition, offset: number): void {
    this.#settle(owned.unacknowledged.acknowledge(offset));
  }

  /** The client will not acknowledge the partition's pushed records, and its held records will not be pushed. */
  forgetPushed(owned: OwnedPartition): void {
    this.#settle(owned.unacknowledged.clear());
    this.dropHeld(owned, () => true);
  }

  /** Drops held records, and gives back the credit that they took. */
  dropHeld(owned: OwnedPartition, isDropped: (held: { readonly isCommitted: boolean }) => boolean): void {
    for (const held of owned.held) {
      if (!isDropped(held)) continue;
      this.credits.add(held.chunk);
      owned.isCommittingAhead = true;
    }
    owned.held = owned.held.filter((held) => !isDropped(held));
  }

  #settle(amount: { readonly records: number; readonly bytes: number }): void {
    this.#unacknowledgedRecords -= amount.records;
    if (this.settings.creditMode === 'by-ack') this.credits.add(amount);
  }
}

const NONE: readonly Effect[] = [];
