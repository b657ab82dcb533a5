/**
 * Stores a node's log, hard state and snapshot in a key-value store. The caller must await each write before it starts
 * the next. Snapshot chunks that are not yet referenced may be written concurrently.
 *
 * Invariants:
 *   RS1  a group is one atomic, synced write
 *   RS2  a snapshot's content is synced to disk before anything refers to it
 *   RS3  the disk always holds either a snapshot and the entries after it, or all entries
 *   RS4  a snapshot is kept until its last reader finishes, even if newer snapshots replace it
 * See layout.ts for the byte layout and recovery.ts for startup.
 */
import { assert, DISPOSABLE } from '@barnabas/common';
import type { DestructionPermit, Logger } from '@barnabas/common';
import { deletion } from '@barnabas/store';
import type { KeyValueStore, StoreOperation } from '@barnabas/store';
import type { Configuration, PersistGroup, RecoveredState, SnapshotMark } from '../core/index.js';
import type { StoredSnapshot } from '../types.js';
import * as layout from './layout.js';
import type { Identity, SnapshotPointer } from './layout.js';
import { compactedEntries, damaged, intact, recover } from './recovery.js';
import { SnapshotWriter } from './snapshot-writer.js';

const READ_BYTES = 1 << 18;

export class RaftStorage {
  #pointer: SnapshotPointer;
  /** The previous snapshot, kept until the next switch for readers that have already started. */
  #previous: SnapshotPointer | undefined;
  /** The last entry on disk. */
  #lastIndex: number;
  #nextSnapshotId: number;
  /** The number of readers of each snapshot, by its id; and the snapshots to remove after their last reader. */
  readonly #readers = new Map<number, number>();
  readonly #pendingDeletion = new Set<number>();

  private constructor(
    readonly store: KeyValueStore,
    readonly identity: Identity,
    pointer: SnapshotPointer,
    lastIndex: number,
    nextSnapshotId: number,
  ) {
    this.#pointer = pointer;
    this.#lastIndex = lastIndex;
    this.#nextSnapshotId = nextSnapshotId;
  }

  static async open(
    store: KeyValueStore,
    expected: Pick<Identity, 'clusterId' | 'nodeId'>,
    logger: Logger,
  ): Promise<{ readonly storage: RaftStorage; readonly recovered: RecoveredState }> {
    // The previous process's writes may not be durable if its sync failed, yet this node will rely on all that it
    // reads, above all its vote. The sync must also precede any removal: otherwise a crash could roll back the current
    // snapshot after the entries that it replaced are gone.
    await store.sync();
    const { hardState, pointer, entries, nextSnapshotId, identity } = await recover(store, expected, logger);
    const lastIndex = entries.at(-1)?.index ?? pointer.mark.index;
    const storage = new RaftStorage(store, identity, pointer, lastIndex, nextSnapshotId);
    const { mark: snapshot, configuration } = pointer;
    return { storage, recovered: { hardState, snapshot, configuration, entries } };
  }

  /** The current snapshot, with index 0 if there is none. */
  get snapshot(): SnapshotMark {
    return this.#pointer.mark;
  }

  get lastIndex(): number {
    return this.#lastIndex;
  }

  /** Starts writing a snapshot's content. */
  stage(mark: SnapshotMark, configuration: Configuration, chunkBytes: number): SnapshotWriter {
    return new SnapshotWriter(this.store, this.#nextSnapshotId++, mark, configuration, chunkBytes);
  }

  /** Persists a group. `received` is the content of its snapshot, if it has one. `permit` is for the entries that it replaces. */
  async persist(group: PersistGroup, received: SnapshotPointer | undefined, permit: DestructionPermit): Promise<void> {
    const operations: StoreOperation[] = [];
    let lastIndex = this.#lastIndex;
    if (group.snapshot !== undefined) {
      const { index, term } = group.snapshot;
      const isMatch = received?.mark.index === index && received.mark.term === term;
      assert(isMatch, "the content of a write group's snapshot must be on disk", { index, term });
      operations.push(putPointer(received));
      // Remove the old log's entries after the snapshot, so they do not become part of the new log.
      for (let index = received.mark.index + 1; index <= lastIndex; index++)
        operations.push(deletion(layout.entryKey(index), permit));
      lastIndex = received.mark.index;
    }
    const first = group.entries[0];
    for (const entry of group.entries) {
      operations.push({ type: 'put', key: layout.entryKey(entry.index), value: layout.encodeEntry(entry) });
    }
    if (first !== undefined) {
      const newLastIndex = first.index + group.entries.length - 1;
      for (let index = newLastIndex + 1; index <= lastIndex; index++)
        operations.push(deletion(layout.entryKey(index), permit));
      lastIndex = newLastIndex;
    }
    if (group.hardState !== undefined) {
      operations.push({ type: 'put', key: layout.HARD_STATE_KEY, value: layout.encodeHardState(group.hardState) });
    }
    if (operations.length === 0) return;
    await this.store.write(operations, { sync: true });
    this.#lastIndex = lastIndex;
    if (received !== undefined && group.snapshot !== undefined) await this.#switchTo(received);
  }

  /** Makes a local snapshot the current one. Returns false if one at least as new has arrived meanwhile. */
  async adopt(created: SnapshotPointer): Promise<boolean> {
    if (created.mark.index <= this.#pointer.mark.index) {
      await this.remove(created);
      return false;
    }
    await this.store.write([putPointer(created)], { sync: true });
    await this.#switchTo(created);
    return true;
  }

  /** The content of the current snapshot. It remains readable after the next one takes effect. */
  readSnapshot(): StoredSnapshot {
    return { ...this.#pointer.mark, records: this.#readRecords(this.#pointer) };
  }

  /** Removes the entries that the current snapshot covers. Safe during other writes, which never touch them. */
  async removeCompacted(): Promise<void> {
    const { range, permit } = compactedEntries(this.#pointer);
    await this.store.clear(range, permit);
    await this.store.compactRange(range);
  }

  /** Removes the content of a snapshot other than the current one. */
  async remove({ id }: { readonly id: number }): Promise<void> {
    if (this.#readers.has(id)) this.#pendingDeletion.add(id);
    else await this.store.clear({ gte: layout.chunkKey(id, 0), lt: layout.chunkKey(id + 1, 0) }, DISPOSABLE.derived);
  }

  async *#readRecords(pointer: SnapshotPointer): AsyncGenerator<readonly Buffer[], void, undefined> {
    const range = { gte: layout.chunkKey(pointer.id, 0), lt: layout.chunkKey(pointer.id + 1, 0) };
    let chunks = 0;
    this.#readers.set(pointer.id, (this.#readers.get(pointer.id) ?? 0) + 1);
    try {
      for await (const entries of this.store.read({ ...range, chunkBytes: READ_BYTES })) {
        for (const { key, value } of entries) {
          if (!key.equals(layout.chunkKey(pointer.id, chunks))) break;
          chunks++;
          yield intact(layout.decodeChunk(value), `chunk ${chunks} of the snapshot at ${pointer.mark.index}`);
        }
      }
      if (chunks !== pointer.chunks) throw damaged(`the snapshot at ${pointer.mark.index} is incomplete`);
    } finally {
      await this.#releaseReader(pointer.id);
    }
  }

  async #releaseReader(id: number): Promise<void> {
    const remaining = (this.#readers.get(id) ?? 1) - 1;
    if (remaining > 0) {
      this.#readers.set(id, remaining);
      return;
    }
    this.#readers.delete(id);
    if (this.#pendingDeletion.delete(id)) await this.remove({ id });
  }

  async #switchTo(pointer: SnapshotPointer): Promise<void> {
    const unread = this.#previous;
    this.#previous = this.#pointer;
    this.#pointer = pointer;
    if (unread !== undefined) await this.remove(unread);
  }
}

function putPointer(pointer: SnapshotPointer): StoreOperation {
  return { type: 'put', key: layout.SNAPSHOT_KEY, value: layout.encodeSnapshotPointer(pointer) };
}
