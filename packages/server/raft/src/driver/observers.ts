/**
 * Tracks when this node last heard from each peer, and which non-voters announced themselves recently. The core
 * tracks which nodes a leader replicates to.
 */
import type { Clock } from '@barnabas/common';
import type { Member, ReplicaId } from '../core/index.js';

export class Observers {
  readonly #lastContact = new Map<string, number>();
  readonly #announced = new Map<string, Member>();

  constructor(
    readonly clock: Clock,
    /** An observer that is silent for this long is no longer listed. */
    readonly sessionMs: number,
  ) {}

  recordContact(replica: ReplicaId): void {
    this.#lastContact.set(keyOf(replica), this.clock.monotonic());
  }

  add(member: Member): void {
    this.#announced.set(keyOf(member), member);
  }

  /** Milliseconds since the last contact, rounded, or -1 if there was none. */
  lastContactMs(replica: ReplicaId): number {
    const lastContact = this.#lastContact.get(keyOf(replica));
    return lastContact === undefined ? -1 : Math.max(0, Math.round(this.clock.monotonic() - lastContact));
  }

  hasResponded(replica: ReplicaId, withinMs: number): boolean {
    const elapsedMs = this.lastContactMs(replica);
    return elapsedMs >= 0 && elapsedMs <= withinMs;
  }

  /** For a new leader. Followers do not hear from each other, so an old contact does not show when a peer failed. */
  forgetSilentPeers(): void {
    for (const [key, atMs] of this.#lastContact) {
      if (this.clock.monotonic() - atMs <= this.sessionMs) continue;
      this.#announced.delete(key);
      this.#lastContact.delete(key);
    }
  }

  get announced(): readonly Member[] {
    for (const [key, member] of this.#announced) {
      if (this.lastContactMs(member) <= this.sessionMs) continue;
      this.#announced.delete(key);
      this.#lastContact.delete(key);
    }
    return [...this.#announced.values()];
  }
}

const keyOf = ({ id, directoryId }: ReplicaId): string => `${id}/${directoryId}`;
