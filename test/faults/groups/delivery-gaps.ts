/** Measures how long members and individual partitions go without receiving a record. */
import type { GroupEvent } from './history.js';

export class Gaps {
  readonly #lastMs = new Map<string, number>();
  readonly #longestMs = new Map<string, number>();

  /** Starts measuring now. If nothing is delivered, the gap is the whole period. */
  constructor(
    private readonly members: ReadonlySet<string>,
    partitions: Iterable<number>,
    nowMs: number,
  ) {
    for (const member of members) this.#lastMs.set(member, nowMs);
    for (const partition of partitions) this.#lastMs.set(nameOf(partition), nowMs);
  }

  observe(event: GroupEvent): void {
    if (event.kind !== 'record' || !this.members.has(event.member)) return;
    this.#recordDelivery(event.member, event.atMs);
    this.#recordDelivery(nameOf(event.partition), event.atMs);
  }

  /** The longest gap of each given member. */
  memberGaps(nowMs: number): readonly number[] {
    return [...this.members].map((member) => this.#longest(member, nowMs));
  }

  partitionGaps(partitions: Iterable<number>, nowMs: number): readonly number[] {
    return [...partitions].map((partition) => this.#longest(nameOf(partition), nowMs));
  }

  #recordDelivery(name: string, atMs: number): void {
    const lastMs = this.#lastMs.get(name);
    if (lastMs === undefined) return;
    this.#longestMs.set(name, Math.max(this.#longestMs.get(name) ?? 0, atMs - lastMs));
    this.#lastMs.set(name, atMs);
  }

  #longest(name: string, nowMs: number): number {
    return Math.max(this.#longestMs.get(name) ?? 0, nowMs - (this.#lastMs.get(name) ?? nowMs));
  }
}

function nameOf(partition: number): string {
  return `partition ${partition}`;
}
