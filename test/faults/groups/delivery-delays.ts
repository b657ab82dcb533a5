/**
 * Measures the time from a record's acknowledgement until a member receives it. Unlike a gap (delivery-gaps.ts), this
 * time does not grow when a writer, a disk or the whole machine stalls, so it is attributable to the group.
 */
import type { GroupEvent } from './history.js';

/** Marks a record that was delivered before its writer received the acknowledgement. */
const NEVER = Number.POSITIVE_INFINITY;

/** Must receive every event from the first record on. A missed delivery would look like an endless wait. */
export class Waits {
  /** The time since which each value has been waiting, by partition. */
  readonly #waiting: readonly Map<number, number>[];
  readonly #longestMs = new Map<number, number>();

  constructor(partitions: number) {
    this.#waiting = Array.from({ length: partitions }, () => new Map());
  }

  observe(event: GroupEvent): void {
    if (event.kind === 'acknowledged') this.#onAcknowledged(event);
    else if (event.kind === 'record') this.#onRecordDelivered(event);
  }

  /** Resets the longest waits. */
  begin(): void {
    this.#longestMs.clear();
  }

  /** The longest wait of a record in each of the partitions since `begin`; those that still wait count until now. */
  of(partitions: Iterable<number>, nowMs: number): readonly number[] {
    return [...partitions].map((partition) => {
      const since = Math.min(nowMs, ...(this.#waiting[partition]?.values() ?? []));
      return Math.max(this.#longestMs.get(partition) ?? 0, nowMs - since);
    });
  }

  #onAcknowledged({ partition, values, atMs }: GroupEvent & { readonly kind: 'acknowledged' }): void {
    const waiting = this.#waiting[partition];
    for (const value of values) if (waiting?.delete(value) === false) waiting.set(value, atMs);
  }

  #onRecordDelivered({ partition, value, atMs }: GroupEvent & { readonly kind: 'record' }): void {
    const waiting = this.#waiting[partition];
    const sinceMs = waiting?.get(value);
    if (sinceMs === undefined) waiting?.set(value, NEVER);
    else if (waiting?.delete(value)) {
      this.#longestMs.set(partition, Math.max(this.#longestMs.get(partition) ?? 0, atMs - sinceMs));
    }
  }
}
