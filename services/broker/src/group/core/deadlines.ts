/**
 * Named deadlines that can be extended. If the coordinator itself was paused (a stopped process, a suspended laptop),
 * deadlines expire while the heartbeats that would extend them sit in its sockets. They then get a short grace period.
 */
import { Purgatory } from '@barnabas/common';

/** A deadline of a group, or of one of its members. */
export interface Deadline {
  readonly groupId: string;
  /** Empty for the group's own deadline. */
  readonly memberId: string;
}

interface Entry extends Deadline {
  readonly deadline: number;
}

/** A check that runs later than this indicates that the coordinator itself was paused. */
const LATE_THRESHOLD_MS = 1_000;
const GRACE_MS = 5_000;

export class Deadlines {
  readonly #entries = new Map<string, Entry>();
  readonly #purgatory = new Purgatory<Entry>();

  get next(): number {
    return this.#purgatory.nextDeadline() ?? Infinity;
  }

  /** Sets the deadline, replacing any earlier one. */
  set(due: Deadline, deadline: number): void {
    this.drop(due);
    const entry = { ...due, deadline };
    this.#entries.set(idOf(due), entry);
    this.#purgatory.add(entry);
  }

  drop(due: Deadline): void {
    const entry = this.#entries.get(idOf(due));
    if (entry === undefined) return;
    this.#entries.delete(idOf(due));
    this.#purgatory.remove(entry);
  }

  /** Removes and returns the expired deadlines. */
  expire(now: number): readonly Deadline[] {
    const isLate = now - this.next > LATE_THRESHOLD_MS;
    const due = this.#purgatory.expire(now);
    for (const entry of due) this.#entries.delete(idOf(entry));
    if (!isLate) return due;
    for (const entry of due) this.set(entry, now + GRACE_MS);
    return [];
  }
}

const idOf = ({ groupId, memberId }: Deadline): string => `${groupId}\n${memberId}`;
