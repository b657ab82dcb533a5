/**
 * Takes snapshots of the local state machine, one at a time, once enough log has accumulated since the last one. Log
 * writes continue meanwhile.
 */
import { assert } from '@barnabas/common';
import type { EventQueue } from '@barnabas/common';
import { entryBytes } from '../core/index.js';
import type { Configuration, Entry, SnapshotMark } from '../core/index.js';
import type { RaftStorage } from '../storage/raft-storage.js';
import type { RaftConfig } from '../types.js';

export class Snapshotter {
  #bytesSince = 0;
  #inProgress: Promise<void> | undefined;
  #stopped = false;

  constructor(
    readonly storage: RaftStorage,
    /** The queue of this node's writes. */
    readonly writeQueue: EventQueue,
    readonly config: RaftConfig,
    /** Called once the snapshot is in effect, so the core can discard the entries that it covers. */
    readonly onCreated: (mark: SnapshotMark) => void,
    readonly onFault: (error: unknown) => void,
  ) {}

  applied(entries: readonly Entry[]): void {
    for (const entry of entries) this.#bytesSince += entryBytes(entry);
  }

  get due(): boolean {
    return this.#inProgress === undefined && !this.#stopped && this.#bytesSince >= this.config.snapshotAfterBytes;
  }

  /** The configuration is the one as of the mark. */
  begin(mark: SnapshotMark, configuration: Configuration, records: Iterable<Uint8Array>): void {
    this.#bytesSince = 0;
    this.#inProgress = this.#make(mark, configuration, records)
      .catch(this.onFault)
      .finally(() => {
        this.#inProgress = undefined;
      });
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#inProgress;
  }

  async #make(mark: SnapshotMark, configuration: Configuration, records: Iterable<Uint8Array>): Promise<void> {
    const writer = this.storage.stage(mark, configuration, this.config.snapshotChunkBytes);
    for (const record of records) {
      // A record must fit in one message, so it has the same size limit as a command.
      const size = record.length;
      assert(size <= this.config.maxCommandBytes, 'a snapshot record must not exceed the maximum command size', {
        size,
      });
      await writer.add(record);
      if (this.#stopped) return;
    }
    const pointer = await writer.finish();
    if (this.#stopped) return;
    // Share the log's write queue, so that two snapshot switches cannot interleave.
    const current = await this.writeQueue.push(() => this.storage.adopt(pointer));
    if (!current) return;
    this.onCreated(mark);
    await this.storage.removeCompacted();
  }
}
