/**
 * Applies committed entries to the state machine in order, and restores it from snapshots. Entries committed during a
 * restore wait until it completes. A long run of entries, as after a restart, is spread over turns of the event loop.
 *
 * Invariant: between two restores, the state machine sees each index exactly once, without gaps.
 */
import { asBuffer, assert } from '@barnabas/common';
import type { TimeSlicer } from '@barnabas/common';
import { entryBytes } from '../core/index.js';
import type { Entry, SnapshotMark } from '../core/index.js';
import type { AppliedEntry, StateMachine, StoredSnapshot } from '../types.js';

type Task = { readonly restore: SnapshotMark } | { readonly entries: readonly Entry[] };

/** The state machine gets about this many bytes of entries in one call. */
const STEP_BYTES = 64 * 1024;

export class Applier {
  #applied: SnapshotMark;
  readonly #tasks: Task[] = [];
  #restoring = false;
  #isPaused = false;
  /** Whether entries are skipped until a newer snapshot is restored. */
  #outdated = false;

  constructor(
    readonly stateMachine: StateMachine,
    applied: SnapshotMark,
    readonly readSnapshot: () => StoredSnapshot,
    /** Called when `run` can continue, after a restore or a pause. */
    readonly onRunnable: () => void,
    readonly onFault: (error: unknown) => void,
    readonly slicer?: TimeSlicer,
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
    let first = 0;
    let bytes = 0;
    for (const [index, entry] of entries.entries()) {
      bytes += entryBytes(entry);
      if (bytes < STEP_BYTES && index < entries.length - 1) continue;
      this.#tasks.push({ entries: entries.slice(first, index + 1) });
      first = index + 1;
      bytes = 0;
    }
  }

  /** Runs queued tasks until the queue is empty, a restore is in progress, or the turn is used up. */
  run(): void {
    for (let task = this.#next(); task !== undefined; task = this.#next()) {
      if ('entries' in task) this.#apply(task.entries);
      else this.#restore(task.restore).catch(this.onFault);
      if (this.#tasks.length > 0 && !this.#restoring) this.#pauseIfDue();
    }
  }

  #pauseIfDue(): void {
    const pause = this.slicer?.pause();
    this.#isPaused = pause !== undefined;
    void pause?.then(() => {
      this.#isPaused = false;
      this.onRunnable();
    });
  }

  #next(): Task | undefined {
    return this.#restoring || this.#isPaused ? undefined : this.#tasks.shift();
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
    this.onRunnable();
  }
}

function appliedEntry({ index, term, kind, command }: Entry): AppliedEntry {
  return { index, term, command: kind === 'command' ? asBuffer(command) : null };
}
