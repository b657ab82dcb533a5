/**
 * Chooses the groups that a turn of a share coordinator visits, so that a busy queue does not pay for the idle ones. A
 * turn visits all groups when a deadline may have passed, and at least once a second: groups share the read-ahead memory,
 * and a change of the wall clock moves their deadlines.
 */
const FULL_TURN_INTERVAL_MS = 1_000;

export class TurnAgenda {
  /** Undefined if any group may have work. */
  #groupIds: Set<string> | undefined;
  #fullTurnAtMs = -Infinity;
  #dueAtMs = Infinity;

  /** No group has an earlier deadline, in monotonic milliseconds. */
  get dueAtMs(): number {
    return this.#dueAtMs;
  }

  /** The group may have work. Undefined means any group. */
  add(groupId: string | undefined): void {
    if (groupId === undefined) this.#groupIds = undefined;
    else this.#groupIds?.add(groupId);
  }

  /** Returns the groups to visit, or undefined for all. */
  beginTurn(nowMs: number): ReadonlySet<string> | undefined {
    const groupIds = this.#groupIds;
    this.#groupIds = new Set();
    if (groupIds !== undefined && nowMs < Math.min(this.#dueAtMs, this.#fullTurnAtMs)) return groupIds;
    this.#fullTurnAtMs = nowMs + FULL_TURN_INTERVAL_MS;
    this.#dueAtMs = Infinity;
    return undefined;
  }

  /** Takes the earliest deadline of the visited groups. */
  endTurn(dueAtMs: number): void {
    this.#dueAtMs = Math.min(this.#dueAtMs, dueAtMs);
  }
}
