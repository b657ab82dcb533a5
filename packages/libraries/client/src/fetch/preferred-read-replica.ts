/**
 * Decides whether to read a partition from its leader or from a closer replica that the leader selected (KIP-392). The
 * logic is pure; the fetch session performs the switch.
 *
 * Invariants:
 *   NR1  a replica is used only in the leader epoch in which it was selected, and for at most LEASE_MS, because it
 *        could silently fall behind or lose contact with its leader
 *   NR2  a replica that rejected a fetch or failed is not retried for RECHECK_MS in the same leader epoch, because the
 *        leader would keep selecting it until it noticed the problem
 */

/** How long to wait before asking the leader again, after it selected no replica or one that failed. */
const RECHECK_MS = 30_000;
/** Equals Kafka's metadata.max.age.ms, which is how long its consumer sticks to a replica. */
const LEASE_MS = 300_000;

export class PreferredReadReplica {
  readonly #rack: string;
  #leaderEpoch = -1;
  #selected: { readonly brokerId: number; readonly untilMs: number } | undefined;
  #recheckAtMs = 0;

  /** With an empty rack, the reader always reads from leaders. */
  constructor(rack: string) {
    this.#rack = rack;
  }

  /** When to ask the leader for a replica next; infinity for never. */
  get recheckAtMs(): number {
    if (this.#rack === '') return Number.POSITIVE_INFINITY;
    return this.#selected?.untilMs ?? this.#recheckAtMs;
  }

  /** Returns the replica that the leader of this epoch selected. */
  forLeaderEpoch(leaderEpoch: number, nowMs: number): number | undefined {
    const isExpired = this.#selected !== undefined && nowMs >= this.#selected.untilMs;
    if (leaderEpoch !== this.#leaderEpoch || isExpired) {
      this.#leaderEpoch = leaderEpoch;
      this.#selected = undefined;
      this.#recheckAtMs = 0;
    }
    return this.#selected?.brokerId;
  }

  /**
   * Returns the rack to send to the leader and records the request. Returns an empty string if it is too early to ask.
   */
  recheckWithLeader(nowMs: number): string {
    if (nowMs < this.recheckAtMs) return '';
    this.#recheckAtMs = nowMs + RECHECK_MS;
    return this.#rack;
  }

  /** The rack to send to a selected replica. Followers serve only readers that specify a rack. */
  get rack(): string {
    return this.#rack;
  }

  /** Records the replica that the leader of that epoch selected. */
  named(brokerId: number, leaderEpoch: number, nowMs: number): void {
    if (leaderEpoch === this.#leaderEpoch) this.#selected = { brokerId, untilMs: nowMs + LEASE_MS };
  }

  /** The replica failed: return to the leader, and use no other replica for a while. */
  failed(nowMs: number): void {
    this.#selected = undefined;
    this.#recheckAtMs = nowMs + RECHECK_MS;
  }
}
