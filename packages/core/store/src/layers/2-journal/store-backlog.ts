/**
 * The puts of one store that the journal holds: which are pending in memory, and which a replay would write.
 * journaled-store.ts moves them to the database, and lists the invariants.
 */
import type { Entry, WriteOptions } from '../../api/key-value-store.js';
import type { FoundPuts } from './journal-content.js';
import type { Put } from './journal-records.js';
import { MIN_PUT_WEIGHT } from './journal.js';
import type { Journal, StoreName } from './journal.js';
import type { PendingPuts } from './pending-puts.js';

/** The size of one write to the database or the journal. */
export const SLICE_BYTES = 2 * 1024 * 1024;

export class StoreBacklog {
  /** The journal's puts below this sequence are no longer needed. */
  settledBelow = 0;
  /** The lowest key that a replay of the journal would write. */
  lowestKey: Buffer | undefined;
  /** The sequence of its last puts in the journal, or -1. */
  #lastSequence = -1;
  /** The lowest recovered key that may be only in the page cache. */
  #unsyncedKey: Buffer | undefined;

  constructor(
    readonly name: StoreName,
    readonly pending: PendingPuts,
    private readonly journal: Journal,
    /** The oldest pending put has changed, or there is none any more. */
    private readonly onChanged: () => void,
  ) {}

  /** An upper bound on the size that the pending puts account for in the journal. */
  get weight(): number {
    return this.pending.bytes + this.pending.length * MIN_PUT_WEIGHT;
  }

  /** Takes the puts that a previous process left in the journal. */
  recover(found: readonly FoundPuts[]): void {
    for (const put of inKeyOrder(found.flatMap(({ puts }) => puts))) this.pending.add(put, false);
    const unsynced = found.flatMap(({ puts, mayBeUnsynced }) => (mayBeUnsynced ? puts.slice(0, 1) : []));
    const [unsyncedKey] = unsynced.map(({ key }) => key).sort(Buffer.compare);
    this.#unsyncedKey = unsyncedKey && Buffer.from(unsyncedKey);
    this.#lastSequence = found.at(-1)?.sequence ?? -1;
    this.lowestKey = this.pending.firstKey;
    this.onChanged();
  }

  /** Resolves when the journal has synced the puts. They can be read at once. */
  append(puts: readonly Put[], { beginsStretch = false, isLast = false }: WriteOptions): Promise<void> {
    puts.forEach((put, index) => this.pending.add(put, beginsStretch && !isLast && index === 0));
    if (this.pending.length === puts.length) this.onChanged();
    this.lowestKey ??= this.pending.firstKey;
    this.#lastSequence = this.journal.nextSequence;
    return this.journal.put(this.name, puts);
  }

  /** Ensures that no replay writes the puts that were flushed (JS2). */
  async cancelFlushed(): Promise<void> {
    const { lowestKey, pending } = this;
    if (lowestKey === undefined || pending.firstKey?.equals(lowestKey) === true) return;
    await this.journal.settled(this.name, this.settledBelow);
    this.lowestKey = pending.firstKey;
  }

  /** Appends the pending puts to the journal again, so that a database that fails does not retain the older files. */
  async carryForward(): Promise<void> {
    const below = this.journal.nextSequence;
    await this.#journalAgain(0);
    this.settledBelow = below;
  }

  async #journalAgain(firstIndex: number): Promise<void> {
    const writes: Promise<void>[] = [];
    for (let from = firstIndex; from < this.pending.length; ) {
      const { puts } = this.pending.slice(from, this.pending.length - from, SLICE_BYTES);
      this.#lastSequence = this.journal.nextSequence;
      writes.push(this.journal.put(this.name, puts));
      from += puts.length;
    }
    await Promise.all(writes);
  }

  /** Drops the puts below a key, which the database has. Rejects if the journal cannot be written (SE3). */
  async resume(storedBelow: Buffer | undefined): Promise<void> {
    const { pending } = this;
    const flushed = storedBelow === undefined ? 0 : pending.countBelow(storedBelow);
    const synced = this.#unsyncedKey === undefined ? pending.length : pending.countBelow(this.#unsyncedKey);
    await this.#journalAgain(Math.max(flushed, synced));
    this.#unsyncedKey = undefined;
    pending.drop(flushed);
    if (pending.length === 0) this.#release(Math.max(this.settledBelow, this.#lastSequence + 1));
  }

  /** Runs a job that moves all puts which are pending now to the database, and syncs them there. */
  async settle(job: () => Promise<void>): Promise<void> {
    const below = this.journal.nextSequence;
    await job();
    this.#release(below);
    // Here the record only shortens a replay. The journal reports its own failure, and a change of keys tries again.
    await this.cancelFlushed().catch(() => undefined);
  }

  async discard(): Promise<void> {
    const below = this.journal.nextSequence;
    if (this.lowestKey !== undefined) await this.journal.settled(this.name, below);
    this.pending.drop(this.pending.length);
    this.lowestKey = undefined;
    this.#release(below);
  }

  #release(below: number): void {
    this.settledBelow = below;
    this.#unsyncedKey = undefined;
    this.onChanged();
  }
}

/** Puts that were journaled again appear twice, and out of order. The later copy counts. */
function inKeyOrder(puts: readonly Entry[]): readonly Entry[] {
  const isLastOfKey = ({ key }: Entry, index: number, all: readonly Entry[]): boolean =>
    (all[index + 1]?.key.compare(key) ?? 1) > 0;
  return puts.every(isLastOfKey) ? puts : [...puts].sort((a, b) => a.key.compare(b.key)).filter(isLastOfKey);
}
