/**
 * Merges the records of several partitions in timestamp order while the partitions are still being read. Pure.
 *
 * A record is emitted once no partition can yield one that precedes it; each cursor tracks the timestamp that it has
 * read up to. Records with equal timestamps have no defined order, so the partitions are interleaved, weighted by how
 * many such records each has.
 */
import type { ShownRecord } from './record-json.js';

export type Order = 'newest' | 'oldest';

/** The state of one partition: the offsets left to read, and the matches that have not been emitted yet. */
export interface Cursor {
  readonly partition: number;
  from: number;
  to: number;
  /** In search order. */
  found: ShownRecord[];
  /** The timestamp of the last record read, or undefined if none has been read. */
  edgeMs: number | undefined;
  /** For the timestamp currently being emitted: the number of records emitted (`turns`) and known in total (`ties`). */
  turns: number;
  ties: number;
}

/** The relative position, from 0 to 1, of a cursor's next record among its records with the same timestamp. */
const shareOf = ({ turns, ties }: Cursor): number => (turns + 0.5) / Math.max(1, ties);

export class Merge {
  #timeMs: number | undefined;

  constructor(
    private readonly cursors: readonly Cursor[],
    private readonly order: Order,
  ) {}

  /**
   * Takes up to `count` records. If `inOrder` is false, does not wait for lagging partitions that may hold preceding
   * records.
   */
  take(count: number, inOrder = true): ShownRecord[] {
    const takenRecords: ShownRecord[] = [];
    this.#countTies();
    while (takenRecords.length < count) {
      const cursor = this.#next();
      const record = cursor?.found[0];
      if (cursor === undefined || record === undefined) break;
      if (inOrder && this.#blockingCursors(record.timestamp).length > 0) break;
      if (record.timestamp !== this.#timeMs) {
        this.#timeMs = record.timestamp;
        for (const cursor of this.cursors) cursor.turns = 0;
        this.#countTies();
      }
      cursor.turns += 1;
      cursor.found.shift();
      takenRecords.push(record);
    }
    return takenRecords;
  }

  /** The cursors that must be read further before more records can be emitted. */
  get unread(): readonly Cursor[] {
    return this.#blockingCursors(this.#next()?.found[0]?.timestamp);
  }

  /** The offset at which each partition resumes after the emitted records. Finished partitions are omitted. */
  get nextOffsets(): readonly (readonly [partition: number, offset: number])[] {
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
      const compareTimes = other === undefined ? 1 : this.#compareTimes(record.timestamp, other.timestamp);
      if (compareTimes > 0 || (compareTimes === 0 && best !== undefined && shareOf(cursor) < shareOf(best)))
        best = cursor;
    }
    return best;
  }

  /** `timeMs` is undefined if nothing has been found yet. */
  #blockingCursors(timeMs: number | undefined): readonly Cursor[] {
    return this.cursors.filter(({ from, to, found, edgeMs }) => {
      if (found.length > 0 || from >= to) return false;
      return timeMs === undefined || edgeMs === undefined || this.#compareTimes(edgeMs, timeMs) > 0;
    });
  }

  /** Positive if `aMs` comes first in the search order. */
  #compareTimes(aMs: number, bMs: number): number {
    return this.order === 'newest' ? aMs - bMs : bMs - aMs;
  }
}
