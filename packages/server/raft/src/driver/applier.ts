/**
 * Applies committed entries to the state machine in order, and restores it from snapshots. Entries committed during a
 * restore wait until it completes.
 *
 * Invariant: between two restores, the state machine sees each index exactly once, without gaps.
 */
import { asBuffer, assert } from '@barnabas/common';
import type { Entry, SnapshotMark } from '../core/index.js';
import type { AppliedEntry, StateMachine, StoredSnapshot } from '../types.js';

type Task = { readonly restore: SnapshotMark } | { readonly entries: readonly Entry[] };

export class Applier {
  #applied: SnapshotMark;
  readonly #tasks: Task[] = [];
  #restoring = false;
  /** Whether entries are skipped until a newer snapshot is restored. */
  #outdated = false;

  constructor(
    readonly stateMachine: StateMachine,
    applied: SnapshotMark,
    readonly readSnapshot: () => StoredSnapshot,
    readonly onRestored: () => void,
    readonly onFault: (error: unknown) => void,
  ) {
    this.#applied = applied;
  }

  /** The last entry that the state machine has seen. */
  get applied(): SnapshotMark {
    return this.#applied;
  }

  /** Whether nothing is queued and no restore is in progress, so a snapshot can be taken. */
  get idle(): boolean {
    return !this.#restoring && this.#tasks.length === 0;
  }

  restore(mark: SnapshotMark): void {
    // The snapshot covers all queued work.
    this.#tasks.length = 0;
    this.#tasks.push({ restore: mark });
  }

  apply(entries: readonly Entry[]): void {
    if (entries.length > 0) this.#tasks.push({ entries });
  }

  /** Runs queued tasks until the queue is empty or a restore is in progress. */
  run(): void {
    for (let task = this.#next(); task !== undefined; task = this.#next()) {
      if ('entries' in task) this.#apply(task.entries);
      else this.#restore(task.restore).catch(this.onFault);
    }
  }

  #next(): Task | undefined {
    return this.#restoring ? undefined : this.#tasks.shift();
  }

  #apply(entries: readonly Entry[]): void {
    const [first, last] = [entries[0], entries.at(-1)];
    if (first === undefined || last === undefined || this.#outdated) return;
    assert(first.index === this.#applied.index + 1, 'applied indexes must be consecutive', {
      index: first.index,
      applied: this.#applied.index,
    });
    this.stateMachine.apply(entries.map(appliedEntry));
    this.#applied = { index: last.index, term: last.term };
  }

  async #restore(mark: SnapshotMark): Promise<void> {
    this.#restoring = true;
    const snapshot = this.readSnapshot();
    // A newer snapshot may have taken effect during an earlier restore. Its restore will follow, and it covers all
    // entries in between.
    this.#outdated = snapshot.index !== mark.index;
    if (!this.#outdated) {
      await this.stateMachine.restore(snapshot);
      this.#applied = mark;
    }
    this.#restoring = false;
    this.onRestored();
  }
}

function appliedEntry({ index, term, kind, command }: Entry): AppliedEntry {
  return { index, term, command: kind === 'command' ? asBuffer(command) : null };
}
