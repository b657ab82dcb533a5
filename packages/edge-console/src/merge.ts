/**
 * Merges the records of several partitions in timestamp order while the partitions are still being read. Pure.
 *
 * A record is emitted once no partition can yield one that precedes it; each cursor tracks the timestamp that it has
 * read up to. Records with equal timestamps have no defined order, so the partitions are interleaved, weighted by how
 * many such records each has.
 */
import type { ShownRecord } from './shapes.js';

export type Order = 'newest' | 'oldest';

/** One partition: offsets that are left to be read, and what was found and is not given yet. */
export interface Cursor {
  readonly partition: number;
  from: number;
  to: number;
  /** In the order of the search. */
  found: ShownRecord[];
  /** Time of the last record that was read; undefined: none was. */
  edgeMs: number | undefined;
  /** Of the time that is being given now: records that were given, and all that are known. */
  turns: number;
  ties: number;
}

/** Where the next record of a cursor stands among those of its time, from 0 to 1. */
const shareOf = ({ turns, ties }: Cursor): number => (turns + 0.5) / Math.max(1, ties);

export class Merge {
  #timeMs: number | undefined;

  constructor(
    private readonly cursors: readonly Cursor[],
    private readonly order: Order,
  ) {}

  /** At most so many. `inOrder` false: also what a partition that is behind in its reading may come before. */
  take(wanted: number, inOrder = true): ShownRecord[] {
    const taken: ShownRecord[] = [];
    this.#countTies();
    while (taken.length < wanted) {
      const cursor = this.#next();
      const record = cursor?.found[0];
      if (cursor === undefined || record === undefined) break;
      if (inOrder && this.#blocking(record.timestamp).length > 0) break;
      if (record.timestamp !== this.#timeMs) {
        this.#timeMs = record.timestamp;
        for (const one of this.cursors) one.turns = 0;
        this.#countTies();
      }
      cursor.turns += 1;
      cursor.found.shift();
      taken.push(record);
    }
    return taken;
  }

  /** Those that have to be read before more can be given. */
  get unread(): readonly Cursor[] {
    return this.#blocking(this.#next()?.found[0]?.timestamp);
  }

  /** Where each partition goes on after what was given; those that are done are left out. */
  get places(): readonly (readonly [partition: number, offset: number])[] {
    const isNewest = this.order === 'newest';
    return this.cursors
      .filter(({ from, to, found }) => from < to || found.length > 0)
      .map(({ partition, from, to, found: [first] }) => {
        if (first !== undefined) return [partition, isNewest ? first.offset + 1 : first.offset];
        return [partition, isNewest ? to : from];
      });
  }

  #countTies(): void {
    for (const cursor of this.cursors) {
      const others = cursor.found.findIndex(({ timestamp }) => timestamp !== this.#timeMs);
      cursor.ties = cursor.turns + (others < 0 ? cursor.found.length : others);
    }
  }

  /** The cursor whose first record comes next. */
  #next(): Cursor | undefined {
    let best: Cursor | undefined;
    for (const cursor of this.cursors) {
      const [record, other] = [cursor.found[0], best?.found[0]];
      if (record === undefined) continue;
      const lead = other === undefined ? 1 : this.#lead(record.timestamp, other.timestamp);
      if (lead > 0 || (lead === 0 && best !== undefined && shareOf(cursor) < shareOf(best))) best = cursor;
    }
    return best;
  }

  /** Undefined: nothing was found yet. */
  #blocking(timeMs: number | undefined): readonly Cursor[] {
    return this.cursors.filter(({ from, to, found, edgeMs }) => {
      if (found.length > 0 || from >= to) return false;
      return timeMs === undefined || edgeMs === undefined || this.#lead(edgeMs, timeMs) > 0;
    });
  }

  /** Above 0: the first time comes first. */
  #lead(oneMs: number, otherMs: number): number {
    return this.order === 'newest' ? oneMs - otherMs : otherMs - oneMs;
  }
}
