/**
 * Conditional appends as seen by their clients, and the rules for those that are in the log, regardless of the response
 * that the client received:
 *
 *   end-condition   a record is at the end offset that its append expected
 *   key-condition   the previous record with the same key is at the expected offset
 *   conflict        APPEND_CONFLICT reports an offset other than the expected one, and none of that append is stored
 *   key-history     a key's history has all records of that key, in order, and no others
 */
import { Violation } from '../../kernel/violation.js';
import type { RecordLocation } from '../ledger.js';

export interface Attempt {
  readonly tag: string;
  readonly partition: string;
  readonly key: string;
  readonly expectedEndOffset?: number;
  readonly expectedLastOffset?: number;
}

export interface HistoryEntry {
  readonly offset: number;
  readonly tag: string;
}

interface StoredAttempt {
  readonly offset: number;
  readonly attempt: Attempt;
}

export class Attempts {
  readonly #all = new Map<string, Attempt>();
  readonly #rejected = new Set<Attempt>();
  /** Offsets acknowledged to clients, by partition and key. */
  readonly #acknowledged = new Map<string, Set<number>>();

  begin(attempt: Attempt): void {
    this.#all.set(attempt.tag, attempt);
  }

  acknowledged(attempt: Attempt, offset: number): void {
    // The offset of a duplicate may be unknown.
    if (offset >= 0) this.#acknowledgedOf(attempt).add(offset);
  }

  rejected(attempt: Attempt, actualOffset: number): void {
    this.#rejected.add(attempt);
    const expected = attempt.expectedEndOffset ?? attempt.expectedLastOffset;
    if (actualOffset === expected)
      throw new Violation('conflict', 'an append was rejected although its condition held', {
        ...attempt,
        actualOffset,
      });
  }

  /** Returns the offsets acknowledged so far, which any history requested later must include. */
  known(partition: string, key: string): ReadonlySet<number> {
    return new Set(this.#acknowledgedOf({ partition, key }));
  }

  history(partition: string, key: string, entries: readonly HistoryEntry[], existing: ReadonlySet<number>): void {
    const facts = { partition, key, offsets: entries.map(({ offset }) => offset).join(' ') };
    entries.forEach(({ offset, tag }, index) => {
      const attempt = this.#all.get(tag);
      const isInOrder = offset > (entries[index - 1]?.offset ?? -1);
      if (isInOrder && attempt?.key === key && attempt.partition === partition) return;
      throw new Violation('key-history', 'a key history has a record that is out of order or belongs to another key', {
        ...facts,
        tag,
      });
    });
    const given = new Set(entries.map(({ offset }) => offset));
    for (const offset of existing) {
      if (!given.has(offset))
        throw new Violation('key-history', 'a key history is missing a record', { ...facts, offset });
    }
  }

  /** `found` holds all records in the logs, from start to end. */
  verify(found: ReadonlyMap<string, readonly RecordLocation[]>): void {
    for (const stored of this.#byPartition(found).values()) {
      const last = new Map<string, number>();
      for (const { offset, attempt } of stored) {
        this.#verifyOne(offset, attempt, last.get(attempt.key) ?? -1);
        last.set(attempt.key, offset);
      }
    }
  }

  /** Yields each key's expected final history. */
  *histories(found: ReadonlyMap<string, readonly RecordLocation[]>) {
    for (const [partition, stored] of this.#byPartition(found)) {
      for (const key of new Set(stored.map(({ attempt }) => attempt.key))) {
        const offsets = stored.filter(({ attempt }) => attempt.key === key).map(({ offset }) => offset);
        yield { partition, key, offsets: new Set(offsets) };
      }
    }
  }

  #verifyOne(offset: number, attempt: Attempt, lastOffset: number): void {
    const { expectedEndOffset, expectedLastOffset } = attempt;
    const facts = { ...attempt, offset, lastOffset };
    if (this.#rejected.has(attempt)) throw new Violation('conflict', 'a rejected append is in the log', facts);
    if (expectedEndOffset !== undefined && expectedEndOffset !== offset)
      throw new Violation('end-condition', 'a record was appended at a different end offset than expected', facts);
    if (expectedLastOffset !== undefined && expectedLastOffset !== lastOffset)
      throw new Violation('key-condition', 'a record was appended although its key had a different last offset', facts);
  }

  #byPartition(found: ReadonlyMap<string, readonly RecordLocation[]>): ReadonlyMap<string, readonly StoredAttempt[]> {
    const partitions = new Map<string, StoredAttempt[]>();
    for (const [tag, places] of found) {
      const attempt = this.#all.get(tag);
      if (attempt === undefined) continue;
      const stored = partitions.get(attempt.partition) ?? [];
      partitions.set(attempt.partition, stored);
      for (const { offset } of places) stored.push({ offset, attempt });
    }
    for (const stored of partitions.values()) stored.sort((a, b) => a.offset - b.offset);
    return partitions;
  }

  #acknowledgedOf({ partition, key }: Pick<Attempt, 'partition' | 'key'>): Set<number> {
    const name = `${partition}/${key}`;
    const offsets = this.#acknowledged.get(name) ?? new Set();
    this.#acknowledged.set(name, offsets);
    return offsets;
  }
}
