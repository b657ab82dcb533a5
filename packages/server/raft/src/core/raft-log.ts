/**
 * The core's in-memory log, and the indexes up to which it is persisted, committed and taken for applying. Performs no
 * I/O: the driver persists the entries in (stableIndex, lastIndex].
 *
 *   base          snapshot        taken      commit
 *    |---------------|--------------|-----------|-------------|  lastIndex
 *    entries kept for lagging followers    stableIndex is anywhere from taken to lastIndex
 *
 * Invariants:
 *   RL1  base <= snapshot <= taken <= commit <= lastIndex
 *   RL2  taken <= stableIndex <= lastIndex: only entries on this node's disk are applied
 *   RL3  indexes have no gaps, and terms never decrease from one entry to the next
 *   RL4  commit never decreases, and no committed entry is ever replaced
 *   RL5  the current configuration is that of the last change in the log, or else the one at the base
 * Protocol: docs/protocols/raft.md, section 3.
 */
import { assert, present } from '@barnabas/common';
import { Configurations, NO_MEMBERS } from './configuration.js';
import type { Configuration, Entry, SnapshotMark } from './types.js';

/** The approximate size of an entry in memory and on the wire, excluding its command. */
const ENTRY_OVERHEAD_BYTES = 64;

export const entryBytes = (entry: Entry): number => entry.command.length + ENTRY_OVERHEAD_BYTES;

export class RaftLog {
  /** The entry before the first one in memory; initially {0, 0}. */
  #base: SnapshotMark;
  #snapshot: SnapshotMark;
  #entries: Entry[];
  #stableIndex: number;
  /** The last index that the in-flight group will make stable. Lowered if its entries are replaced meanwhile. */
  #storingIndex = 0;
  #commitIndex: number;
  #takenIndex: number;
  readonly #configurations: Configurations;

  /**
   * Creates a log from recovered state. All entries are stable, and the snapshot's contents are committed and applied.
   * `configuration` is the configuration as of the snapshot.
   */
  constructor(snapshot: SnapshotMark, entries: readonly Entry[], configuration: Configuration = NO_MEMBERS) {
    this.#configurations = new Configurations(snapshot.index, configuration);
    this.#base = snapshot;
    this.#snapshot = snapshot;
    this.#entries = [];
    this.#commitIndex = snapshot.index;
    this.#takenIndex = snapshot.index;
    this.#stableIndex = snapshot.index;
    for (const entry of entries) this.#push(entry);
    this.#stableIndex = this.lastIndex;
  }

  get lastIndex(): number {
    return this.#base.index + this.#entries.length;
  }
  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#base.term;
  }
  get stableIndex(): number {
    return this.#stableIndex;
  }
  get commitIndex(): number {
    return this.#commitIndex;
  }
  get takenIndex(): number {
    return this.#takenIndex;
  }
  get snapshot(): SnapshotMark {
    return this.#snapshot;
  }
  /** The current configuration, committed or not. */
  get configuration(): Configuration {
    return this.#configurations.latest;
  }
  /** The index of the entry that introduced the current configuration. */
  get configurationIndex(): number {
    return this.#configurations.latestIndex;
  }
  /** The configuration at an index, which must not precede the snapshot. */
  configurationAt(index: number): Configuration {
    return this.#configurations.at(index);
  }
  /** The index of the first entry in memory, if there is one. */
  get firstIndex(): number {
    return this.#base.index + 1;
  }

  /** The term of an entry: 0 for index 0, and undefined for an index outside the log. */
  termAt(index: number): number | undefined {
    if (index === this.#base.index) return this.#base.term;
    return this.#entries[index - this.#base.index - 1]?.term;
  }

  holds(mark: SnapshotMark): boolean {
    return this.termAt(mark.index) === mark.term;
  }

  /** Whether a log with this last index and term is at least as up to date as this one. */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  /** Returns up to about maxBytes of entries starting at an index, and at least one entry if any exists. */
  slice(from: number, maxBytes: number): Entry[] {
    assert(from >= this.firstIndex, 'a slice must not start before the first index', { from });
    const first = from - this.#base.index - 1;
    let end = first;
    for (let bytes = 0; end < this.#entries.length; end++) {
      bytes += entryBytes(this.#entryAt(end));
      if (end > first && bytes > maxBytes) break;
    }
    return this.#entries.slice(first, end);
  }

  /**
   * The highest index up to `index` whose term is at most `term`: the last point where this log can match one that has
   * `term` at `index`. Returns the base if all entries in memory have higher terms.
   */
  lastIndexWithTermUpTo(index: number, term: number): SnapshotMark {
    let at = Math.min(index, this.lastIndex);
    while (at > this.#base.index && present(this.termAt(at), 'term') > term) at--;
    return { index: at, term: this.termAt(at) ?? 0 };
  }

  /** A leader can differ from committed entries only if voters have forgotten them; see overwrite-guard.ts. */
  checkAgrees(marks: readonly SnapshotMark[]): void {
    const conflict = marks.find(
      ({ index, term }) => index <= this.#commitIndex && (this.termAt(index) ?? term) !== term,
    );
    assert(
      conflict === undefined,
      'the leader must have every committed entry; restart this controller to set its log aside, or move its metadata directory aside if this recurs',
      { index: conflict?.index, commitIndex: this.#commitIndex },
    );
  }

  /** Appends an entry created by this node as leader. */
  append(entry: Entry): void {
    this.#push(entry);
  }

  /**
   * Accepts the leader's entries after a matching entry. Keeps the entries already present, and overwrites the log from
   * the first conflict. Returns the last index now known to match.
   */
  accept(prevIndex: number, entries: readonly Entry[]): number {
    for (const entry of entries) {
      if (entry.index > this.lastIndex) this.#push(entry);
      else if (entry.index > this.#base.index && this.termAt(entry.index) !== entry.term) {
        this.#truncateFrom(entry.index);
        this.#push(entry);
      }
    }
    return prevIndex + entries.length;
  }

  commitTo(index: number): void {
    if (index <= this.#commitIndex) return;
    assert(
      index <= this.lastIndex,
      'the log must contain every entry that it acknowledged to the leader, but this one has lost entries',
      { index, lastIndex: this.lastIndex },
    );
    this.#commitIndex = index;
  }

  /** Returns the entries that are not yet on disk. They are in flight until `stored` is called. */
  takeUnstable(): Entry[] {
    this.#storingIndex = this.lastIndex;
    return this.#entries.slice(this.#stableIndex - this.#base.index);
  }

  /** Records that the last group taken is on disk. */
  stored(): void {
    // Entries replaced during the write are not stable. Their replacements are written next.
    this.#stableIndex = Math.max(this.#stableIndex, this.#storingIndex);
    this.#storingIndex = 0;
  }

  /** Committed entries that are on this node's disk and have not been taken before. */
  takeCommitted(): Entry[] {
    const end = Math.min(this.#commitIndex, this.#stableIndex);
    if (end <= this.#takenIndex) return [];
    const takenEntries = this.#entries.slice(this.#takenIndex - this.#base.index, end - this.#base.index);
    this.#takenIndex = end;
    return takenEntries;
  }

  /** Discards the entries covered by a persisted local snapshot, except for about keepBytes of the newest. */
  compact(mark: SnapshotMark, keepBytes: number): void {
    if (mark.index <= this.#snapshot.index) return;
    assert(mark.index <= this.#takenIndex && this.holds(mark), 'a snapshot must contain only applied entries', {
      index: mark.index,
    });
    this.#snapshot = mark;
    let keepFrom = mark.index;
    for (let bytes = 0; keepFrom > this.#base.index && bytes < keepBytes; keepFrom--) {
      bytes += entryBytes(this.#entryAt(keepFrom - this.#base.index - 1));
    }
    const base = { index: keepFrom, term: present(this.termAt(keepFrom), 'term') };
    this.#entries = this.#entries.slice(keepFrom - this.#base.index);
    this.#base = base;
    this.#configurations.compactedTo(keepFrom);
  }

  /** Replaces the whole log with the leader's snapshot. */
  restore(mark: SnapshotMark, configuration: Configuration): void {
    assert(mark.index > this.#commitIndex, 'a restored snapshot must be ahead of the commit index', {
      index: mark.index,
      commitIndex: this.#commitIndex,
    });
    this.#base = mark;
    this.#snapshot = mark;
    this.#entries = [];
    this.#stableIndex = mark.index;
    this.#storingIndex = 0;
    this.#commitIndex = mark.index;
    this.#takenIndex = mark.index;
    this.#configurations.restored(mark.index, configuration);
  }

  checkInvariants(): void {
    const [base, snapshot, last] = [this.#base.index, this.#snapshot.index, this.lastIndex];
    const [taken, commit, stable] = [this.#takenIndex, this.#commitIndex, this.#stableIndex];
    const facts = { base, snapshot, taken, commit, stable, last };
    assert(base <= snapshot && snapshot <= taken && taken <= commit && commit <= last, 'RL1 must hold', facts);
    assert(taken <= stable && stable <= last, 'RL2 must hold', facts);
    assert(this.configurationIndex <= last, 'RL5 must hold', facts);
  }

  #entryAt(position: number): Entry {
    return present(this.#entries[position], 'entry', { position });
  }

  #push(entry: Entry): void {
    assert(entry.index === this.lastIndex + 1 && entry.term >= this.lastTerm, 'RL3 must hold', {
      index: entry.index,
      term: entry.term,
      lastIndex: this.lastIndex,
      lastTerm: this.lastTerm,
    });
    this.#entries.push(entry);
    this.#configurations.appended(entry);
  }

  #truncateFrom(index: number): void {
    assert(index > this.#commitIndex, 'a committed entry must not be replaced', {
      index,
      commitIndex: this.#commitIndex,
    });
    this.#entries.length = index - this.#base.index - 1;
    this.#stableIndex = Math.min(this.#stableIndex, index - 1);
    this.#storingIndex = Math.min(this.#storingIndex, index - 1);
    this.#configurations.truncatedFrom(index);
  }
}
